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
use labtester::kv::{Lives, Workload};
use labworld::task::poll;
use labworld::text::{at, span};
use labworld::{Begun, Failure, ServerId};
use rand::RngExt as _;

use crate::counters::{AFTER_STEPPING_DOWN, Counters, PATIENCE, Submit};
use crate::premises::{
    CALL_IS_STRANDED, CALLS_OVERLAP, LOG_IS_REPLAYED, RESTORED_AT_START, RESTORED_FROM_RAFT,
    SUBMIT_SUCCEEDS, TWO_SERVERS_SUCCEED,
};
use crate::servers::{LIMIT, Shape, lab, restart_all};
use crate::{generated, scenes, slow_restore};

const THREE: Shape = Shape::of(3);

/// Enough increments for a log of more than twice the limit, however small its entries are.
const MANY: usize = 600;

/// The number of calls with which each of two leaders uses the same indexes.
const CALLS: usize = 4;

#[track_caller]
const fn lab_4c(title: &'static str) -> Test {
    lab("4C", title, &["raft", "rsm"])
}

/// Every server executes each operation, and a follower accepts none (Raft 5.3, 8).
#[test]
fn basic() {
    lab_4c("one operation at a time").worth(2, &[SUBMIT_SUCCEEDS]).run(|world| {
        let counters = Counters::start(world, THREE.as_in_go());
        for _ in 0..10 {
            counters.expect_agreement();
        }
        let follower = counters.after(counters.expect_one_leader(), 1);
        counters.expect_call_returns(&counters.submit(follower), PATIENCE, "on a follower");
        // This is the test of a first version, so no entry is lost.
        counters.end(|_| {});
    });
}

/// Each of many concurrent calls gets the output of its own operation (Raft 8).
#[test]
fn concurrent() {
    lab_4c("50 concurrent operations").worth(2, &[CALLS_OVERLAP]).run(|world| {
        Counters::play(world, THREE.as_in_go(), |counters| {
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
    });
}

/// A new leader continues from the old one's state, and the old one catches up (Raft 5.4).
#[test]
fn leader_failure() {
    lab_4c("the leader is disconnected").worth(2, &[TWO_SERVERS_SUCCEED]).run(|world| {
        Counters::play(world, THREE.as_in_go(), |counters| {
            counters.expect_agreement();
            let leader = counters.expect_one_leader();
            counters.disconnect(leader);
            counters.expect_agreement();
            counters.connect(leader);
            counters.expect_agreement();
        });
    });
}

/// An isolated leader executes nothing. Once it learns of the new one, its callers return, although
/// nothing is applied at most of their indexes (Raft 5.3, 8).
#[test]
fn leader_partition() {
    let premises = &[CALL_IS_STRANDED, TWO_SERVERS_SUCCEED];
    lab_4c("100 calls on an isolated leader").worth(3, premises).run(|world| {
        Counters::play(world, THREE.as_in_go(), |counters| {
            counters.expect_agreement();
            let old = counters.expect_one_leader();
            let leading = counters.look(old);
            counters.disconnect(old);
            let stranded = counters.strand(old, 100);
            counters.expect_agreement();
            world.sleep(Duration::from_secs(1));
            expect_none_executed(counters, &stranded);

            counters.connect(old);
            let mut has_stepped_down = false;
            poll(PATIENCE, Duration::from_millis(10), || {
                has_stepped_down = counters.look(old) != leading;
                has_stepped_down
            });
            let (when, hint) = if has_stepped_down {
                ("after its server has stopped leading".to_owned(), AFTER_STEPPING_DOWN)
            } else {
                (format!("after its server has been connected again for {}", span(PATIENCE)), "")
            };
            counters.expect_returns(&stranded, Duration::from_secs(1), &when, hint);
            counters.expect_agreement();
        });
    });
}

fn expect_none_executed(counters: &Counters, submits: &[Submit]) {
    let mut records = submits.iter().map(|submit| counters.record(submit));
    let Some(record) = records.find(|record| record.count.is_some()) else { return };
    let failure = Failure::safety("an isolated leader executed an operation")
        .servers([record.server])
        .expected("an operation is executed only once a majority has stored it (Raft 5.3)")
        .observed(format!(
            "{} executed an operation that was submitted {}, while it was disconnected",
            record.server,
            at(record.submitted)
        ))
        .hint("that only the apply loop executes operations");
    counters.world().fail_given_the_faults(failure);
}

/// Without snapshots, a restarted server executes the whole log again (Raft 5.3).
#[test]
fn restart_replay() {
    lab_4c("all servers restart").worth(2, &[LOG_IS_REPLAYED]).run(|world| {
        Counters::play(world, THREE.as_in_go(), increment_and_restart);
    });
}

fn increment_and_restart(counters: &Counters) {
    for _ in 0..100 {
        counters.increment();
    }
    counters.expect_agreement();
    restart_all(counters);
    counters.expect_agreement();
}

/// `kill` stops the Raft of a server on which calls are waiting.
#[test]
fn shutdown() {
    lab_4c("kill while calls are waiting").worth(1, &[CALL_IS_STRANDED]).run(|world| {
        Counters::play(world, THREE.as_in_go(), shut_down_and_restart);
    });
}

/// In the Go lab, a Raft that is killed closes its apply channel, which may be what ends the calls. Here it need not,
/// so the calls may go on waiting.
fn shut_down_and_restart(counters: &Counters) {
    kill_while_calls_wait(counters);
    restart_after_kill(counters);
}

fn restart_after_kill(counters: &Counters) {
    counters.expect_rafts_to_stop();
    restart_all(counters);
    // A server whose crash is left out stays killed.
    counters.world().rely_on_all_faults();
}

/// Kills the servers by their own `kill` alone, so nothing but the student's code can end the calls, which it returns.
fn kill_while_calls_wait(counters: &Counters) -> Vec<Submit> {
    let leader = counters.expect_settled_leader();
    let mut submits = counters.submit_many(leader, 50);
    counters.sleep(Duration::from_millis(1));
    counters.disconnect(leader);
    submits.extend(counters.strand(leader, 50));
    counters.sleep(Duration::from_millis(20));
    counters.servers().for_each(|server| counters.kill_by_its_api(server));
    submits
}

/// Operations that were waiting when the servers were killed are executed everywhere or nowhere.
#[test]
fn restart_submit() {
    let premises = &[CALL_IS_STRANDED, LOG_IS_REPLAYED];
    lab_4c("restart, kill, and restart again").worth(2, premises).run(|world| {
        Counters::play(world, THREE.as_in_go(), |counters| {
            increment_and_restart(counters);
            shut_down_and_restart(counters);
            counters.expect_agreement();
        });
    });
}

/// Snapshots keep the log short, and a server restarts from its snapshot (Raft 7).
#[test]
fn snapshot() {
    lab_4c("snapshots, and a restart").worth(2, &[RESTORED_AT_START]).run(|world| {
        Counters::play(world, THREE.as_in_go().snapshots(), |counters| {
            expect_short_logs_after_many_calls(counters);
            restart_all(counters);
            counters.expect_agreement();
        });
    });
}

/// Calls that are waiting return when their server is killed, whether or not Raft closes its apply channel.
#[test]
fn kill_ends_waiting_calls() {
    lab_4c("kill ends the calls that wait").worth(1, &[CALL_IS_STRANDED]).run(|world| {
        Counters::play(world, THREE, |counters| {
            let submits = kill_while_calls_wait(counters);
            counters.expect_all_return(&submits, PATIENCE, "after its server was killed");
            restart_after_kill(counters);
        });
    });
}

/// A log that has grown far beyond its limit becomes short again, and stays so if servers often restart (Raft 7).
#[test]
fn snapshots_resume_after_a_burst() {
    lab_4c("a burst of operations").worth(1, &[CALL_IS_STRANDED, RESTORED_AT_START]).run(|world| {
        Counters::play(world, THREE.snapshots(), |counters| {
            // These are all in the log before the first is committed.
            let leader = counters.expect_settled_leader();
            counters.disconnect(leader);
            counters.strand(leader, MANY);
            world.sleep(Duration::from_millis(10));
            counters.connect(leader);
            expect_short_logs_after_many_calls(counters);
            counters.expect_new_snapshots(Lives::Short);
            restart_all(counters);
        });
    });
}

fn expect_short_logs_after_many_calls(counters: &Counters) {
    for _ in 0..MANY {
        counters.increment();
    }
    counters.expect_agreement();
    counters.sleep(Duration::from_secs(1));
    let limit = 2 * LIMIT;
    let (bytes, server) = counters.largest_state();
    if bytes > limit {
        Failure::budget("the log is too large")
            .servers([server])
            .expected(format!(
                "an idle server holds at most {limit} bytes of Raft state, twice its limit (Raft 7)"
            ))
            .observed(format!("{server} holds {bytes} bytes, {}", at(sim::elapsed())))
            .raise();
    }
}

/// A server that has missed many operations gets their effect from a snapshot, and so do the calls
/// that still wait on it (Raft 7).
#[test]
fn an_old_leader_catches_up_by_a_snapshot() {
    lab_4c("a snapshot from Raft").worth(2, &[RESTORED_FROM_RAFT]).run(|world| {
        Counters::play(world, THREE.snapshots(), |counters| {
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
            for _ in 0..MANY {
                counters.increment();
            }
            // A Raft may keep entries in memory although its snapshot includes them.
            for server in counters.all_but(&[old]) {
                counters.start_again(server);
            }
            counters.increment();
            counters.connect(old);
            let when = "after its server was connected again";
            counters.expect_all_return(&stranded, PATIENCE, when);
            counters.expect_agreement();

            fall_behind_repeatedly(counters);
            counters.expect_agreement();
        });
    });
}

/// Lets snapshots and commands queue up for a follower, whose apply loop is still busy with the first snapshot.
fn fall_behind_repeatedly(counters: &Counters) {
    let slow = counters.after(counters.expect_one_leader(), 1);
    let _held = slow_restore::hold_up_at_a_snapshot(counters, slow);
    for _ in 0..3 {
        counters.disconnect(slow);
        counters.offer(8, LIMIT / 3);
        counters.connect(slow);
        counters.offer(2, 0);
        counters.sleep(Duration::from_millis(600));
    }
}

/// A restarted server restores its snapshot before it executes anything, whichever of its tasks runs
/// first (Raft 7).
#[test]
fn a_server_restores_before_it_applies() {
    let lab = lab_4c("restarts with slow tasks").worth(1, &[RESTORED_AT_START]).virtual_time_only();
    lab.run(|world| {
        Counters::play(world, THREE.snapshots(), |counters| {
            for _ in 0..MANY {
                counters.increment();
            }
            generated::hold_up_new_tasks(world);
            for _ in 0..20 {
                counters.start_again(counters.after(counters.expect_one_leader(), 1));
                counters.expect_agreement();
            }
        });
    });
}

/// A call gets its output even if its entry is applied before it begins to wait (Raft 8).
#[test]
fn an_entry_may_be_applied_before_submit_waits() {
    let lab = lab_4c("tasks that are held up").worth(2, &[SUBMIT_SUCCEEDS]).virtual_time_only();
    lab.run(|world| {
        Counters::play(world, THREE, |counters| {
            generated::hold_up_tasks(world, |dice| {
                // Longer than a commit takes.
                if dice.random_bool(0.3) { Duration::from_millis(3) } else { Duration::ZERO }
            });
            for _ in 0..50 {
                counters.increment();
            }
        });
    });
}

/// A call whose entry a new leader replaces does not get the output of the replacement (Raft 5.3, 8).
#[test]
fn a_call_gets_no_other_operations_output() {
    let premises = &[CALL_IS_STRANDED, TWO_SERVERS_SUCCEED];
    let lab = lab_4c("two leaders use the same indexes").worth(3, premises).virtual_time_only();
    lab.run(|world| {
        Counters::play(world, THREE, |counters| {
            for round in 0..5 {
                let old = counters.expect_one_leader();
                counters.disconnect(old);
                // With check-quorum, the old leader accepts calls only before the new one is elected.
                let mut submits = if round == 4 { counters.strand(old, CALLS) } else { Vec::new() };
                let new = counters.expect_one_leader();

                // These are the first calls in the lives of both servers, so any ids that they count
                // are equal too. The old leader's calls have only just begun when it learns the truth.
                submits.extend(counters.submit_many(new, CALLS));
                submits.extend(counters.strand(old, CALLS));
                world.sleep(Duration::from_millis(4));
                counters.connect(old);
                submits.push(counters.submit(new));
                let when = "on a connected server";
                counters.expect_all_return(&submits, PATIENCE, when);
                restart_all(counters);
            }
            counters.expect_agreement();
            for _ in 0..2 {
                let submits = replace_by_older_entries(counters);
                let when = "on a connected server";
                counters.expect_all_return(&submits, PATIENCE, when);
                counters.expect_agreement();
            }
        });
    });
}

/// Lets an old leader be elected again, so that its entries replace those of a later term. Returns the calls.
fn replace_by_older_entries(counters: &Counters) -> Vec<Submit> {
    let old = counters.expect_one_leader();
    counters.disconnect(old);
    let mut submits = counters.strand(old, CALLS);
    let new = counters.expect_one_leader();
    counters.disconnect(new);
    counters.connect(old);
    // It believes for a moment that it still leads its first term.
    counters.sleep(Duration::from_millis(300));
    counters.offer(1, 0);

    submits.extend(counters.strand(new, CALLS));
    counters.connect(new);
    counters.offer(1, 0);
    submits
}

/// All servers execute the same operations, and every call ends with its own output or a truthful
/// error, whatever happens to servers and messages (Raft 5, 7, 8).
#[test]
fn generated_runs() {
    let premises = &[SUBMIT_SUCCEEDS];
    lab_4c("generated runs").worth(2, premises).runs_per_seed(4).virtual_time_only().run(|world| {
        Counters::play(world, generated::shape(world), |counters| {
            generated::run(counters, &mut Callers(counters.clone()));
            depose_quietly(counters);
        });
    });
}

/// Replaces a leader that has a pending call. No operation follows, so the call cannot wait for an entry to be applied.
fn depose_quietly(counters: &Counters) {
    let old = counters.expect_quiet_recovery();
    counters.disconnect(old);
    let stranded = counters.strand(old, 1);
    counters.expect_one_leader();
    counters.connect(old);

    // If it has been elected again, the call may go on waiting.
    if counters.expect_quiet_recovery() != old {
        let when = "after its server has stopped leading, even if no other operation is submitted";
        counters.expect_returns(&stranded, PATIENCE, when, AFTER_STEPPING_DOWN);
    }
}

/// The same holds if leaders are short-lived, servers return from far behind and then lead, and tasks
/// are stopped while Raft goes on (Raft 5.4, 7, 8).
#[test]
fn generated_scenes() {
    let lab = lab_4c("generated runs with aimed faults")
        .worth(2, &[SUBMIT_SUCCEEDS, RESTORED_AT_START])
        .runs_per_seed(15);
    lab.time_limit(Duration::from_mins(15))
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
        self.0.expect_all_return(&submits, PATIENCE, "once the faults are over");
        self.0.expect_agreement();
    }
}
