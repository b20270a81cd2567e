//! The random faults of a campaign are as hard as their docs promise.

use std::time::Duration;

use labsystem::lab;
use labworld::fault::Phase;
use labworld::group::driver::{Driver, Every};

use super::ms;

/// A fault that begins soon, and lasts until its phase ends.
const LASTING: Every =
    Every { interval: Duration::from_micros(100), length: Duration::from_hours(1000) };

#[test]
fn a_leader_that_a_partition_is_aimed_at_commits_nothing() {
    lab("self", "aimed partitions").servers(5).run(|cluster| {
        for round in 0..10 {
            cluster.expect_agreement_of(5);
            let (leader, phase) = (cluster.expect_settled_leader(), Phase::default());
            let driver = Driver::new(cluster, &phase, move || Some(leader));
            let mut rng = cluster.rng(&format!("round {round}"));
            phase.start("partitions", move || driver.partitions(LASTING, 1.0, &mut rng));
            cluster.sleep(ms(1));
            let entry = cluster.start(leader, &cluster.command()).unwrap();
            assert!(!cluster.applied_within(entry.index, 1, ms(100)));
            phase.end();
        }
    });
}

#[test]
fn some_crashed_servers_restart_immediately_and_others_stay_down() {
    lab("self", "crashes").run(|cluster| {
        let mut immediate_restarts = 0;
        for round in 0..50 {
            let (before, phase) = (cluster.restarts(), Phase::default());
            let driver = Driver::new(cluster, &phase, || None);
            let mut rng = cluster.rng(&format!("round {round}"));
            phase.start("crashes", move || driver.crashes(LASTING, 0.0, &mut rng));
            cluster.sleep(ms(50));
            assert_eq!(cluster.count_up(), cluster.len() - 1);
            immediate_restarts += cluster.restarts() - before;
            phase.end();
            cluster.sleep(ms(1));
        }
        assert!(immediate_restarts > 0);
    });
}
