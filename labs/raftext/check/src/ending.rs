//! The final checks of every scripted graded test: requests must succeed once the faults are over, and the cluster must
//! not depend on any single server.
//!
//! A server may refuse any request while faults are active. Without these checks, a scenario could not tell a cautious
//! Raft from one that refuses everything.

use labrpc::Conditions;
use labrt::time::Duration;
use labtester::topic;
use raftapi::ServerId;

use crate::{ExtCluster, INSTANTLY, SLOW_TRANSFER};

/// The longest time that a scenario's messages may stay in flight.
pub(crate) const LATEST: Duration = Duration::from_secs(3);

/// The kinds of request that a scenario has made, whether or not they were refused.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Asked {
    pub(crate) transfer: bool,
    pub(crate) read: bool,
    pub(crate) change: bool,
}

/// Ends all faults, and checks that each kind of request that the scenario made can succeed.
pub(crate) fn play(cluster: &ExtCluster) {
    tracing::info!(target: topic::TEST, "the scenario is over, and so are its faults");
    let asked = cluster.history().asked;
    cluster.set_conditions(Conditions::reliable());
    for server in cluster.servers() {
        cluster.restart_if_down(server);
    }
    cluster.heal();
    cluster.connect_all();
    cluster.expect_recovery();
    if asked.change {
        cluster.expect_changes_to_end();
    }

    if asked.transfer {
        let mut leader = cluster.expect_calm();
        let term = cluster.term_of(leader);
        if asked.change || cluster.history().last_transfer_term >= term {
            // A late TimeoutNow could still replace the leader.
            cluster.sleep(LATEST);
            leader = cluster.expect_calm();
        }
        if let Some(target) = cluster.other_voters(leader).pop() {
            cluster.expect_transfer(leader, target, SLOW_TRANSFER);
        }
    }
    let reader = asked.read.then(|| cluster.expect_calm());
    if let Some(leader) = reader {
        cluster.expect_reads_outside_the_log(leader);
    }
    if asked.change {
        cluster.expect_new_voters_to_decide();
    } else {
        replace(cluster, reader.unwrap_or_else(|| cluster.expect_calm()), asked);
    }
}

/// Isolates the leader, and checks that the other servers make progress without it. Does nothing if they do not form a
/// majority.
fn replace(cluster: &ExtCluster, leader: ServerId, asked: Asked) {
    if !cluster.is_majority(&cluster.all_but(&[leader])) {
        return;
    }
    let read = || {
        if asked.read && cluster.leads(leader) {
            cluster.begin_read(leader);
            cluster.sleep(INSTANTLY);
        }
    };
    cluster.disconnect(leader);
    read();
    cluster.expect_progress_while("only the old leader is isolated");
    read();
}
