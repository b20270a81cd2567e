//! Tests of the reports about buggy services. The service here is correct, so each scenario makes it look buggy,
//! and must fail.

use std::time::Duration;

use kvraft::Clerk;
use labrt::node::Node;
use labrunner::Lab;
use labsystem::lab;
use labtester::KvCluster;
use linearize::{Budget, CheckResult, check, format};
use raftapi::{ServerId, SnapshotWrite};

use crate::child::{again, report, root};

const LAB: Lab = lab("self", "a service that does wrong").kv(None);

/// Expects a scenario to fail, and the report to have this title and these phrases. Returns everything that was
/// printed.
#[expect(clippy::large_types_passed_by_value, reason = "tests write the lab in place")]
fn expect_report<S: Fn(&KvCluster) + Send + Sync + 'static>(
    lab: Lab,
    title: &str,
    phrases: &[&str],
    scenario: S,
) -> String {
    let output = again::<S>(&[], || lab.run_kv(scenario));
    let report = report(&output);
    assert_eq!(report.lines().next(), Some(title), "{report}");
    for phrase in phrases {
        assert!(crate::child::words(&report).contains(phrase), "no {phrase:?} in {report}");
    }
    String::from_utf8_lossy_owned(output.stdout)
}

/// The clerk panics on the scenario's own task.
#[test]
fn a_panic_of_the_students_is_not_the_testers() {
    expect_report(LAB, "a client panicked", &["kvraft/src/clerk.rs:"], |kv| {
        kv.client_with(&[]).get("x");
    });
}

/// A get returns a value that no recorded operation wrote. The report names it; and the history is written to a file,
/// and is refuted again when it is read from there.
#[test]
fn a_history_that_is_not_linearizable_is_explained_and_written() {
    let phrases = [r#"C0: get x → "2" cannot fit"#, r#"leaves x at "1"; the answer was "2""#];
    let title = "what clients saw is not linearizable";
    let printed = expect_report(LAB, title, &phrases, |kv| {
        let mut client = kv.client();
        client.put("x", "1");
        clerk_without_a_history(kv).put("x", "2");
        client.get("x");
    });
    let path = printed.lines().find_map(|line| line.strip_prefix("  history    "));
    let path = path.unwrap_or_else(|| panic!("no history in {printed}"));
    // The path is relative to the workspace.
    let path = root().join(path);
    let history = std::fs::read_to_string(path).unwrap();
    let history = format::parse(&history).unwrap();
    std::assert_matches!(check(&history, Budget::default()), CheckResult::NotLinearizable(_));
}

fn clerk_without_a_history(kv: &KvCluster) -> Clerk {
    let node = Node::new("C999");
    let ends =
        kv.servers().map(|server| kv.network().client_end(&node, &server.to_string())).collect();
    node.run(|| Clerk::new(ends)).unwrap()
}

#[test]
fn a_check_that_is_cut_off_fails_the_test() {
    let phrases = ["6 operations after 2 steps"];
    expect_report(LAB, "the history could not be checked", &phrases, |kv| {
        // Unique values would be checked without a search.
        let clients: Vec<_> = (0..5).map(|_| kv.client().begin(|c| c.append("x", "a"))).collect();
        clients.into_iter().for_each(labtester::kv::Begun::wait);
        kv.client().get("x");
        kv.expect_linearizable_within(Budget::of_steps(2));
    });
}

#[test]
fn an_operation_that_does_not_end_is_reported() {
    let phrases = ["within 10 s when all servers are up", "C0 called get x"];
    expect_report(LAB, "an operation takes too long", &phrases, |kv| {
        let mut client = kv.client();
        client.put("x", "1");
        client.reach(&[]);
        client.get("x");
    });
}

#[test]
fn a_minority_that_does_something_is_reported() {
    let phrases = ["a put of C0 had already completed"];
    expect_report(LAB, "a minority completed an operation", &phrases, |kv| {
        let put = kv.client().begin(|client| client.put("x", "1"));
        kv.sleep(Duration::from_secs(2));
        kv.expect_under_way(&put, "a put");
    });
}

#[test]
fn a_wrong_value_is_reported() {
    let phrases = [r#"the value of "x" is "2""#, r#"C0 got "1""#];
    expect_report(LAB, "a get did not return the value that the test expects", &phrases, |kv| {
        let mut client = kv.client();
        client.put("x", "1");
        client.expect("x", "2");
    });
}

const WRONG_APPENDS: &str = "an append was lost, repeated or misplaced";

#[test]
fn a_lost_append_is_reported() {
    expect_report(LAB, WRONG_APPENDS, &[r#""b" is not in the value"#], |kv| {
        kv.expect_once_and_in_order("ac", ["a", "b", "c"].map(String::from).into_iter());
    });
}

#[test]
fn a_repeated_append_is_reported() {
    expect_report(LAB, WRONG_APPENDS, &[r#""b" is in the value 2 times"#], |kv| {
        kv.expect_once_and_in_order("abb", ["a", "b"].map(String::from).into_iter());
    });
}

#[test]
fn a_misplaced_append_is_reported() {
    expect_report(LAB, WRONG_APPENDS, &[r#""b" comes before what the same client"#], |kv| {
        kv.expect_once_and_in_order("ba", ["a", "b"].map(String::from).into_iter());
    });
}

#[test]
fn a_snapshot_without_a_limit_is_reported() {
    let title = "a snapshot was taken although snapshots are disabled";
    expect_report(LAB, title, &["S1 saved a snapshot of 8 bytes"], |kv| {
        kv.persister(ServerId(1)).save(Vec::new(), SnapshotWrite::Replace(b"snapshot".to_vec()));
        kv.client().get("x");
    });
}

#[test]
fn a_log_above_the_limit_is_reported() {
    let phrases = ["never exceeds 80 bytes", "S1 saved 10"];
    expect_report(LAB.kv(Some(10)), "the saved Raft state is too large", &phrases, |kv| {
        kv.persister(ServerId(1)).save(vec![0; 1000], SnapshotWrite::Keep);
        kv.client().get("x");
    });
}

#[test]
fn slow_operations_are_reported() {
    let phrases = ["100 sequential operations"];
    expect_report(LAB, "operations are slow", &phrases, |kv| {
        kv.set_conditions(labrpc::Conditions {
            delay: labrpc::DelayRange::millis(6, 8),
            ..labrpc::Conditions::reliable()
        });
        kv.expect_speed(100);
    });
}

/// A task creates a channel each millisecond, and keeps them all.
#[test]
fn a_leak_of_what_requests_wait_for_is_reported() {
    let phrases = ["after 100 operations there are 1"];
    expect_report(LAB, "channels or condition variables pile up", &phrases, |kv| {
        labrt::thread::spawn(|| {
            let mut kept = Vec::new();
            loop {
                kept.push(labrt::channel::unbounded::<()>());
                labrt::time::sleep(Duration::from_millis(1));
            }
        });
        kv.expect_speed(100);
    });
}

/// Forty clients send as many requests as one that does not pause, but the limit is on one clerk's.
#[test]
fn requests_of_other_clients_do_not_count() {
    LAB.run_kv(|kv| {
        kv.expect_settled_leader();
        for _ in 0..40 {
            drop(kv.client().begin(|client| {
                loop {
                    client.get("x");
                }
            }));
        }
        kv.expect_few_requests_without_a_leader();
    });
}
