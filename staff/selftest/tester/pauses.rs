//! A server is not blamed for a delay that the tester has caused.

use labrpc::Rpc;
use labrt::node::Node;
use labsystem::lab;
use labtester::Cluster;
use serde::{Deserialize, Serialize};

use super::ms;
use crate::child::{fails, report};

#[derive(Serialize, Deserialize)]
struct RequestVote;

impl Rpc for RequestVote {
    const METHOD: &'static str = "Raft.RequestVote";
    type Reply = ();
}

/// Sends a request for a vote in the name of a follower, 40 ms after it has answered its leader.
fn campaign_early(cluster: &Cluster, before: fn(&Node)) {
    let leader = cluster.expect_settled_leader();
    let follower = cluster.after(leader, 1);
    cluster.expect_agreement_of(3);
    cluster.disconnect(follower);
    let node = cluster.node(follower);
    before(&node);
    cluster.sleep(ms(40));
    node.resume();
    let end = cluster.network().client_end(&node, &leader.to_string());
    let _ = node.run(|| end.call(&RequestVote));
}

#[test]
fn a_server_that_was_just_paused_may_campaign() {
    lab("self", "paused").run(|cluster| campaign_early(cluster, Node::pause));
}

#[test]
fn a_server_that_was_not_paused_may_not() {
    let output = fails(lab("self", "not paused"), &[], |cluster| campaign_early(cluster, |_| {}));
    assert!(report(&output).starts_with("a server started an election although it heard"));
}
