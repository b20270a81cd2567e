//! Part 4C: a layer between Raft and any state machine (Raft 7, 8). In every test, the
//! [ledger](crate::ledger) checks each operation that is executed, and each result of `submit`.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use labrt::rand::Rng;
use labrt::time::Instant;
use labrt::{sim, thread};
use labrun::Test;
use labstress::generated::OtherService;
use labtester::KvCluster;
use labtester::kv::Workload;
use labworld::text::at;
use labworld::{Begun, Failure, ServerId};
use rand::RngExt as _;

use crate::counters::{AFTER_STEPPING_DOWN, Counters, PATIENCE, Submit};
use crate::servers::{LIMIT, Shape, lab};
use crate::{generated, scenes};

const THREE: Shape = Shape::of(3);

#[track_caller]
const fn lab_4c(title: &'static str) -> Test {
    lab("4C", title, &["raft", "rsm"])
}

/// Every server executes each operation, and a follower accepts none (Raft 5.3, 8).
#[test]
fn basic() {
    lab_4c("one operation at a time").points(2).run(|world| {
        let counters = Counters::start(world, THREE);
        for _ in 0..10 {
            counters.expect_agreement();
        }
        let follower = counters.after(counters.expect_one_leader(), 1);
        let hint = "what submit does if start returns an error";
        counters.expect_return(&counters.submit(follower), PATIENCE, "on a follower", hint);
    });
}

/// Each of many concurrent calls gets the output of its own operation (Raft 8).
#[test]
fn concurrent() {
    lab_4c("50 concurrent operations").points(2).run(|world| {
        let counters = Counters::start(world, THREE);
        let begin = |_| {
            let counters = counters.clone();
            thread::spawn(move || counters.increment())
        };
        let callers: Vec<_> = (0..50).map(begin).collect();
        for caller in callers {
            caller.join().expect("a failure ends the run");
        }
        counters.expect_agreement();
    });
}

/// A new leader continues from the old one's state, and the old one catches up (Raft 5.4).
#[test]
fn leader_failure() {
    lab_4c("the leader is disconnected").points(2).run(|world| {
        let counters = Counters::start(world, THREE);
        counters.expect_agreement();
        let leader = counters.expect_one_leader();
        counters.disconnect(leader);
        counters.expect_agreement();
        counters.connect(leader);
        counters.expect_agreement();
    });
}

/// An isolated leader executes nothing. Once it learns of the new one, its callers return, although
/// nothing is applied at most of their indexes (Raft 5.3, 8).
#[test]
fn leader_partition() {
    lab_4c("100 calls on an isolated leader").points(3).run(|world| {
        let counters = Counters::start(world, THREE);
        counters.expect_agreement();
        let old = counters.expect_one_leader();
        let leading = counters.look(old);
        counters.disconnect(old);
        let stranded = counters.submit_many(old, 100);
        counters.expect_agreement();
        world.sleep(Duration::from_secs(1));
        expect_none_executed(&counters, &stranded);

        counters.connect(old);
        let deadline = Instant::now() + PATIENCE;
        while counters.look(old) == leading && Instant::now() < deadline {
            world.sleep(Duration::from_millis(10));
        }
        let when = "after its server has stopped leading";
        counters.expect_returns(&stranded, Duration::from_secs(1), when, AFTER_STEPPING_DOWN);
        counters.expect_agreement();
    });
}

fn expect_none_executed(counters: &Counters, submits: &[Submit]) {
    let mut records = submits.iter().map(|submit| counters.record(submit));
    let Some(record) = records.find(|record| record.count.is_some()) else { return };
    let failure = Failure::safety("an isolated leader executed an operation")
        .servers([record.server])
        .expected("an operation is executed only once a majority has stored it (Raft 5.3)")
        .observed(format!(
            "{} executed one that was submitted {}, while it was disconnected",
            record.server,
            at(record.submitted)
        ))
        .hint("that only the apply loop executes operations");
    counters.world().fail_given_the_faults(failure);
}

/// Without snapshots, a restarted server executes the whole log again (Raft 5.3).
#[test]
fn restart_replay() {
    lab_4c("all servers restart").points(2).run(|world| {
        increment_and_restart(&Counters::start(world, THREE));
    });
}

fn increment_and_restart(counters: &Counters) {
    for _ in 0..100 {
        counters.increment();
    }
    counters.expect_agreement();
    counters.restart_all();
    counters.expect_agreement();
}

/// Calls that are waiting return when their server is killed.
#[test]
fn shutdown() {
    lab_4c("kill while calls are waiting").points(2).run(|world| {
        kill_while_calls_wait(&Counters::start(world, THREE));
    });
}

/// Kills the servers by their own `kill` alone, so nothing but the student's code can end the calls.
fn kill_while_calls_wait(counters: &Counters) {
    let leader = counters.expect_settled_leader();
    let mut submits = counters.submit_many(leader, 50);
    counters.sleep(Duration::from_millis(1));
    counters.disconnect(leader);
    submits.extend(counters.submit_many(leader, 50));
    counters.sleep(Duration::from_millis(20));
    counters.servers().for_each(|server| counters.kill_by_its_api(server));

    submits.push(counters.submit(leader));
    let hint = "that kill wakes every call of submit that is waiting, and that no later call waits";
    counters.expect_returns(&submits, PATIENCE, "after its server was killed", hint);
}

/// Operations that were waiting when the servers were killed are executed everywhere or nowhere.
#[test]
fn restart_submit() {
    lab_4c("restart, kill, and restart again").points(2).run(|world| {
        let counters = Counters::start(world, THREE);
        increment_and_restart(&counters);
        kill_while_calls_wait(&counters);
        counters.restart_all();
        counters.expect_agreement();
    });
}

/// Snapshots keep the log short, and a server restarts from its snapshot (Raft 7).
#[test]
fn snapshot() {
    lab_4c("snapshots, and a restart").points(2).run(|world| {
        let counters = Counters::start(world, THREE.snapshots());
        // Enough for a log of more than twice the limit, however small its entries are.
        for _ in 0..600 {
            counters.increment();
        }
        counters.expect_agreement();
        world.sleep(Duration::from_secs(1));
        expect_state_at_most(&counters, 2 * LIMIT);
        counters.restart_all();
        counters.expect_agreement();
    });
}

/// A log that has grown far beyond its limit becomes short again (Raft 7).
#[test]
fn snapshots_resume_after_a_burst() {
    lab_4c("a burst of operations").points(1).run(|world| {
        let counters = Counters::start(world, THREE.snapshots());
        // These are all in the log before the first is committed.
        let leader = counters.expect_settled_leader();
        counters.disconnect(leader);
        counters.submit_many(leader, 600);
        world.sleep(Duration::from_millis(10));
        counters.connect(leader);
        for _ in 0..600 {
            counters.increment();
        }
        counters.expect_agreement();
        world.sleep(Duration::from_secs(1));
        expect_state_at_most(&counters, 2 * LIMIT);
    });
}

fn expect_state_at_most(counters: &Counters, limit: usize) {
    let (bytes, server) = counters.largest_state();
    if bytes > limit {
        Failure::budget("the log is too large")
            .servers([server])
            .expected(format!(
                "an idle server holds at most {limit} bytes of Raft state, twice its limit (Raft 7)"
            ))
            .observed(format!("{server} holds {bytes} bytes, {}", at(sim::elapsed())))
            .hint("when the apply loop checks the size of the Raft state, on followers too")
            .raise();
    }
}

/// A server that has missed many operations gets their effect from a snapshot, and so do the calls
/// that still wait on it (Raft 7).
#[test]
fn an_old_leader_catches_up_by_a_snapshot() {
    lab_4c("a snapshot from Raft").points(2).run(|world| {
        let counters = Counters::start(world, THREE.snapshots());
        let old = counters.expect_settled_leader();
        // The others get some of its entries, and commit them. Some callers sleep through that.
        let deaf = counters.deafen(old);
        let until = Instant::now() + Duration::from_millis(5);
        generated::hold_up_tasks(world, move |dice| {
            let stops = Instant::now() < until && dice.random_bool(0.3);
            if stops { Duration::from_secs(4) } else { Duration::ZERO }
        });
        let mut stranded = counters.submit_many(old, 20);
        world.sleep(Duration::from_millis(300));
        counters.disconnect(old);
        drop(deaf);
        stranded.extend(counters.submit_many(old, 5));
        for _ in 0..300 {
            counters.increment();
        }
        counters.connect(old);
        let hint = "what happens to a call whose index is covered by a snapshot from Raft";
        counters.expect_returns(&stranded, PATIENCE, "after its server has stopped leading", hint);
        counters.expect_agreement();
    });
}

/// A restarted server restores its snapshot before it executes anything, whichever of its tasks runs
/// first (Raft 7).
#[test]
fn a_server_restores_before_it_applies() {
    lab_4c("restarts with slow tasks").points(1).virtual_time_only().run(|world| {
        let counters = Counters::start(world, THREE.snapshots());
        for _ in 0..300 {
            counters.increment();
        }
        generated::hold_up_new_tasks(world);
        for _ in 0..20 {
            counters.start_again(counters.after(counters.expect_one_leader(), 1));
            counters.expect_agreement();
        }
    });
}

/// A call gets its output even if its entry is applied before it begins to wait (Raft 8).
#[test]
fn an_entry_may_be_applied_before_submit_waits() {
    lab_4c("tasks that are held up").points(2).virtual_time_only().run(|world| {
        let counters = Counters::start(world, THREE);
        generated::hold_up_tasks(world, |dice| {
            // Longer than a commit takes.
            if dice.random_bool(0.3) { Duration::from_millis(3) } else { Duration::ZERO }
        });
        for _ in 0..50 {
            counters.increment();
        }
    });
}

/// A call whose entry a new leader replaces does not get the output of the replacement (Raft 5.3, 8).
#[test]
fn a_call_gets_no_other_operations_output() {
    lab_4c("two leaders use the same indexes").points(3).virtual_time_only().run(|world| {
        const CALLS: usize = 4;
        let counters = Counters::start(world, THREE);
        for _ in 0..4 {
            let old = counters.expect_one_leader();
            counters.disconnect(old);
            let new = counters.expect_one_leader();

            // These are the first calls in the lives of both servers, so any ids that they count
            // are equal too. The old leader's calls have only just begun when it learns the truth.
            let mut submits = counters.submit_many(old, CALLS);
            submits.extend(counters.submit_many(new, CALLS));
            world.sleep(Duration::from_millis(5));
            counters.connect(old);
            submits.push(counters.submit(new));
            counters.expect_returns(
                &submits,
                PATIENCE,
                "on a connected server",
                AFTER_STEPPING_DOWN,
            );
            counters.restart_all();
        }
        counters.expect_agreement();
    });
}

/// All servers execute the same operations, and every call ends with its own output or a truthful
/// error, whatever happens to servers and messages (Raft 5, 7, 8).
#[test]
fn generated_runs() {
    lab_4c("generated runs").points(2).runs_per_seed(4).virtual_time_only().run(|world| {
        let counters = Counters::start(world, generated::shape(world));
        generated::run(&counters, &mut Callers(counters.clone()));
    });
}

/// The same holds if leaders are short-lived, servers return from far behind and then lead, and tasks
/// are stopped while Raft goes on (Raft 5.4, 7, 8).
#[test]
fn generated_scenes() {
    let lab = lab_4c("generated runs with aimed faults").points(2).runs_per_seed(30);
    lab.time_limit(Duration::from_mins(10))
        .virtual_time_only()
        .run(|world| scenes::play(world, OtherService::draw()));
}

/// Callers that submit to any server, and wait only briefly before they submit again.
struct Callers(Counters);

impl Workload for Callers {
    type Worker = Begun<Vec<Submit>>;

    fn start(
        &mut self,
        kv: &KvCluster,
        _: u64,
        stop: Arc<AtomicBool>,
        mut dice: Rng,
    ) -> Self::Worker {
        let counters = self.0.clone();
        kv.world().client().begin(move || {
            let mut submits = Vec::new();
            let mut server = ServerId(0);
            while !stop.load(Ordering::Relaxed) {
                let submit = counters.submit(server);
                submit.ends_by(Instant::now() + Duration::from_millis(100));
                let returned = counters.record(&submit).returned;
                // A server that keeps the call waiting may be an isolated leader, so stay with it.
                if returned.is_some_and(|returned| returned.result.is_err())
                    || !counters.is_up(server)
                {
                    server = ServerId(dice.random_range(0..counters.len()));
                }
                submits.push(submit);
                counters.sleep(Duration::from_millis(dice.random_range(0..60)));
            }
            submits
        })
    }

    fn finish(&mut self, _: &KvCluster, workers: Vec<Self::Worker>) {
        let submits: Vec<Submit> = workers.into_iter().flat_map(Begun::wait).collect();
        self.0.expect_returns(&submits, PATIENCE, "once the faults are over", AFTER_STEPPING_DOWN);
        self.0.expect_agreement();
    }
}
