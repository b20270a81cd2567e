//! Properties of the key/value service that the graded tests do not check.

use std::{thread, time::Instant};

use super::cluster::{Cluster, millis, on_many_seeds, within};
use kvraft::KvServer;

type Kv = Cluster<KvServer>;

/// On a healthy cluster an operation does not wait for a heartbeat. It takes a call by the clerk, and one to
/// each follower.
#[test]
fn an_operation_costs_two_round_trips() {
    on_many_seeds(|| {
        let cluster = Kv::of(3, None);
        let mut clerk = cluster.clerk();
        clerk.put("k", "");
        let (begin, before) = (Instant::now(), cluster.network.stats().requests);
        for _ in 0..50 {
            within(millis(5), "an append", || clerk.append("k", "x"));
            within(millis(5), "a get", || clerk.get("k"));
        }
        let calls = cluster.network.stats().requests - before;
        assert!(calls <= 310, "{calls} calls for 100 operations");
        assert!(begin.elapsed() < millis(160), "100 operations took {:?}", begin.elapsed());
    });
}

/// A killed server refuses requests immediately.
#[test]
fn clerks_of_a_killed_server_find_another_leader() {
    on_many_seeds(|| {
        let cluster = Kv::of(3, None);
        let mut clerk = cluster.clerk();
        clerk.put("k", "v");
        let killed = cluster.expect_leader();
        cluster.server(killed).kill(); // but it stays on the network
        assert_eq!(within(millis(3000), "a get", || clerk.get("k")), "v");
        assert!(!cluster.server(killed).raft().get_state().1);
    });
}

#[test]
fn a_clerk_leaves_an_isolated_leader_after_one_timeout() {
    on_many_seeds(|| {
        let cluster = Kv::of(3, None);
        let mut clerk = cluster.clerk();
        clerk.put("k", "");
        cluster.partition(&[cluster.expect_leader()]);
        thread::sleep(millis(3000));
        within(millis(550), "an append", || clerk.append("k", "x"));
        cluster.heal();
        assert_eq!(clerk.get("k"), "x");
    });
}
