//! Tests of `LAB_SPEC` and of the line `spec`.

use std::sync::Arc;

use labrpc::Service;
use labrunner::Lab;
use labsystem::SYSTEM;
use labtester::Failure;
use labtester::system::{RaftServer, System};
use raftapi::{EntryId, LogIndex, NotLeader, RaftView, Term};

use crate::child::{GRADED, fails, report, unwrapped};

/// The reference, but its view has match indexes that no follower has acknowledged. The tester does not check these.
struct Optimist(Arc<dyn RaftServer>);

impl RaftServer for Optimist {
    fn service(&self) -> Service {
        self.0.service()
    }

    fn get_state(&self) -> (Term, bool) {
        self.0.get_state()
    }

    fn start(&self, command: Vec<u8>) -> Result<EntryId, NotLeader> {
        self.0.start(command)
    }

    fn snapshot(&self, index: LogIndex, snapshot: Vec<u8>) {
        self.0.snapshot(index, snapshot);
    }

    fn view(&self) -> Option<RaftView> {
        let mut view = self.0.view()?;
        for follower in &mut view.followers {
            follower.match_index = follower.next_index;
        }
        Some(view)
    }

    fn kill(&self) {
        self.0.kill();
    }
}

const OPTIMISTS: System = System {
    raft: |peers, me, disk, apply| Arc::new(Optimist((SYSTEM.raft)(peers, me, disk, apply))),
    ..SYSTEM
};

const NEAREST: &str = "the nearest is HandleAppendEntriesResponse";

#[test]
fn a_refused_step_fails_the_test_on_request() {
    let variables = [("LAB_SPEC", "yes"), ("LAB_SHRINK", "yes")];
    let output = fails(Lab::new(OPTIMISTS, "self", "optimists"), &variables, |cluster| {
        cluster.disconnect(super::S1); // for shrinking to leave out
        cluster.expect_one_leader();
    });
    let report = unwrapped(&report(&output));
    assert!(report.starts_with("the specification permits no such step\n"), "{report}");
    assert!(report.contains("rerun      LAB_SPEC=yes LAB_SEED="), "{report}");
    let printed = unwrapped(&String::from_utf8_lossy(&output.stdout));
    assert!(report.contains(NEAREST) && !printed.contains("\n  spec "), "{printed}");
    assert!(printed.contains("replay     LAB_SPEC=yes LAB_REPLAY="), "{printed}");
}

#[test]
fn a_refused_step_fails_no_test_by_default() {
    Lab::new(OPTIMISTS, "self", "optimists").run(|cluster| {
        cluster.expect_one_leader();
    });
}

#[test]
fn the_report_of_another_failure_names_the_refused_step() {
    let output = fails(Lab::new(OPTIMISTS, "self", "optimists"), &[], |cluster| {
        let leader = cluster.expect_one_leader();
        Failure::safety("something else").servers([leader]).index(1_u64).raise()
    });
    let printed = unwrapped(&String::from_utf8_lossy(&output.stdout));
    let line = printed.lines().find(|line| line.starts_with("  spec "));
    assert!(line.is_some_and(|line| line.contains(NEAREST)), "{printed}");
}

/// These runs pause tasks in the middle of an election, so some states are never observed.
#[test]
fn the_reference_conforms_during_election_races() {
    let mut command = GRADED.command();
    command.args(["raft_3A::generated_runs", "--exact"]);
    let output = command.envs([("LAB_SPEC", "yes"), ("LAB_RUNS", "1")]).output().unwrap();
    assert!(output.status.success(), "{output:?}");
}

#[test]
fn a_test_that_passes_says_what_was_not_checked() {
    for (view, warnings) in [("yes", 0), ("no", 1)] {
        let mut command = GRADED.command();
        command.args(["raft_3C::persist_1", "--exact"]);
        command.envs([("LAB_SPEC", "yes"), ("LAB_RUNS", "2"), ("LAB_VIEW", view)]);
        let output = command.output().unwrap();
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(output.status.success(), "{printed}");
        assert_eq!(printed.matches("did not check").count(), warnings, "{printed}");
    }
}
