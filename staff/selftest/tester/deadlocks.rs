//! Tests of the report of a deadlock between `apply` and `snapshot`.

use std::env;
use std::sync::Arc;

use labrpc::{Conditions, Service};
use labrt::channel::unbounded;
use labrun::Test;
use labrunner::{RAFT, start_cluster};
use labsystem::SYSTEM;
use labtester::cluster::{Boot, ServiceKind, Setup};
use labtester::system::{RaftServer, System};
use raftapi::{EntryId, LogIndex, NotLeader, RaftView, Term};

use crate::appliers;
use crate::child::{again, on_one_line};

const DESIGN: &str = "SELFTEST_DESIGN";

struct Deadlocking {
    raft: Arc<dyn RaftServer>,
    before_snapshot: Box<dyn Fn() + Send + Sync>,
}

impl RaftServer for Deadlocking {
    fn service(&self) -> Service {
        self.raft.service()
    }

    fn get_state(&self) -> (Term, bool) {
        self.raft.get_state()
    }

    fn start(&self, command: Vec<u8>) -> Result<EntryId, NotLeader> {
        self.raft.start(command)
    }

    fn snapshot(&self, index: LogIndex, snapshot: Vec<u8>) {
        (self.before_snapshot)();
        self.raft.snapshot(index, snapshot);
    }

    fn view(&self) -> Option<RaftView> {
        self.raft.view()
    }

    fn kill(&self) {
        self.raft.kill();
    }
}

const DEADLOCKING: System = System {
    raft: |peers, me, disk, apply| {
        let (send, committed) = unbounded();
        let before_snapshot = appliers::start(&env::var(DESIGN).unwrap(), committed, apply);
        Arc::new(Deadlocking { raft: (SYSTEM.raft)(peers, me, disk, send), before_snapshot })
    },
    ..SYSTEM
};

fn report<S: Fn()>(design: &str, _in_this_test: S) -> String {
    on_one_line(again::<S>(&[(DESIGN, design)], || {
        let test = Test::new("self", "a deadlock").solution(&["staff/selftest/solution"]);
        test.kit(&RAFT).run(|world| {
            let (conditions, service) =
                (Conditions::reliable(), ServiceKind::Tester { snapshots: true });
            let setup = Setup { system: DEADLOCKING, servers: 3, conditions, service };
            let cluster = start_cluster(world, "", &setup, Boot::of(&setup));
            let leader = cluster.expect_one_leader();
            for _ in 0..12 {
                cluster.propose(leader).unwrap();
            }
            cluster.expect_prompt_agreement_of(3);
        });
    }))
}

#[test]
fn a_deadlock_between_apply_and_snapshot_names_both_in_any_design() {
    for (design, wait) in [
        ("loop", "a message"),
        ("select", "a message"),
        ("lock", "a mutex"),
        ("woken", "a message"),
    ] {
        let report = report(design, || ());
        let (_, earlier) = report.split_once(" earlier ").expect(&report);
        let service = format!(
            "nobody reads `apply` while snapshot() waits for {wait} at \
             staff/selftest/solution/src/appliers.rs:"
        );
        assert!(earlier.contains(&service), "{design}: {report}");
        let blames_lock = report.contains("hint check which locks a task holds");
        assert_eq!(blames_lock, design == "lock", "{report}");
    }
}
