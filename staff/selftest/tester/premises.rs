//! Tests of what happens when a scenario ends without its premise.

use std::fs;
use std::path::Path;

use labrecord::{Record, Seed};
use labrun::Test;
use labsystem::lab;
use labtester::kv::premises::WRITE_SURVIVES_RESTART;
use labtester::{Cluster, KvCluster};
use labworld::{Failure, Premise, World};
use rand::RngExt as _;

use crate::child::{again, report, unwrapped};

const STARTED: Premise = Premise::new("a server starts", "the constructor");
const ANSWERED: Premise = Premise::new("a read is answered", "what a read waits for");

const TEST: Test = Test::new("self", "premises").worth(1, &[STARTED, ANSWERED]);

/// Runs a scenario on the seed 1, where it must fail, and returns the report.
fn report_of<F: Fn(&World) + Send + Sync + 'static>(more: &[(&str, &str)], scenario: F) -> String {
    let variables = [&[("LAB_SEED", "1"), ("LAB_TRACE", "never")], more].concat();
    unwrapped(&report(&again::<F>(&variables, || TEST.run(scenario))))
}

#[test]
fn a_premise_that_never_happens_fails_the_test() {
    let report = report_of(&[], |world| world.witness(STARTED));
    assert!(report.starts_with("this never happened: a read is answered\n"), "{report}");
    assert!(report.contains("in none of 20 runs"), "{report}");
    assert!(report.contains("check what a read waits for"), "{report}");
}

#[test]
fn a_premise_that_some_runs_miss_costs_nothing() {
    TEST.default_runs(50).run(|world| {
        world.witness(STARTED);
        if world.rng("read").random_bool(0.6) {
            world.witness(ANSWERED);
        }
    });
}

/// Returns whether a read after these faults shows that a write survives a restart.
fn is_read_after_a_restart(kv: &KvCluster, faults: impl FnOnce(&Cluster)) -> bool {
    kv.client().put("k", "v");
    faults(kv);
    kv.servers().for_each(|server| kv.bring_up(server));
    kv.settle();
    kv.client().expect("k", "v");
    kv.finish();
    kv.has_witnessed(WRITE_SURVIVES_RESTART)
}

#[test]
fn a_restart_of_all_servers_counts_whoever_crashes_them() {
    let lab = lab("self", "restarts").kv(None);
    lab.run_kv(|kv| {
        assert!(is_read_after_a_restart(kv, |cluster| {
            cluster.servers().for_each(|server| cluster.group().crash(server));
        }));
    });
    lab.run_kv(|kv| {
        assert!(!is_read_after_a_restart(kv, |cluster| {
            cluster.servers().for_each(|server| cluster.reboot(server));
        }));
    });
}

/// A grader takes a record with a seed that it did not order for a forgery.
#[test]
fn the_failure_of_a_further_run_is_recorded_under_the_first_seed() {
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join("further-run.jsonl");
    let _ = fs::remove_file(&file);
    let report = report_of(&[("LAB_RECORDS", file.to_str().unwrap())], |_| {
        if labrt::rand::seed() != 1 {
            Failure::safety("a stale read").raise();
        }
    });
    let record: Record = serde_json::from_str(&fs::read_to_string(&file).unwrap()).unwrap();
    assert_eq!(record.seed, Seed(1));
    assert!(report.contains(&format!("LAB_SEED={} ", Seed::derived("0x1", 1))), "{report}");
}
