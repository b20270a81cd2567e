//! Part 4C: a layer between Raft and any state machine (Raft 7, 8).
//!
//! `worth(points, conditions)` gives a test's points and its coverage conditions: events that must occur for a pass to
//! count, so that a solution cannot pass by doing nothing. If a run misses one, the test is rerun with other random
//! choices, and fails only if the reruns miss it too. The conditions are listed in `premises.rs`.
//!
//! The state machine is a counter, and every operation increments it. The [ledger](crate::ledger) checks each operation
//! that a server executes, and each result of `submit`. These steps appear in most tests:
//!
//! - `increment` submits operations to the leader until one succeeds.
//! - `expect_agreement` increments, then waits until every connected server's counter has caught up.
//! - `strand` calls `submit` on a disconnected leader, which cannot commit the entries.
//!
//! `Counters::play` runs a final phase after the test's body. It ends all faults, then disconnects one minority after
//! another. The remaining servers must execute an operation each time. The disconnected servers get a `submit` call
//! too, so an old leader may rejoin with an entry that will be overwritten. Finally, all counters must agree.
//!
//! `as_in_go` marks a test that comes from MIT's Go lab and is no stricter than the original. For example, it accepts
//! either error from `submit`.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use labrt::rand::Rng;
use labrt::time::Instant;
use labrt::{sim, thread};
use labrun::Test;
use labstress::generated::OtherService;
use labtester::kv::{Incarnations, Workload};
use labtester::{KvCluster, requirements};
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

/// The number of increments used to force snapshots. It is enough to grow a log to more than twice its size limit,
/// however small the entries are.
const MANY: usize = 600;

/// The number of calls submitted to each of two rival leaders, so that their entries compete for the same log indexes.
const CALLS: usize = 4;

#[track_caller]
const fn lab_4c(title: &'static str) -> Test {
    lab("4C", title, &["raft", "rsm"])
}

/// Every server executes each operation, and a follower does not accept operations (Raft 5.3, 8).
#[test]
fn basic() {
    lab_4c("one operation at a time").worth(2, &[SUBMIT_SUCCEEDS]).run(|world| {
        let counters = Counters::start(world, THREE.as_in_go());

        // Without faults, each call on the leader must succeed, and all three servers must execute its operation.
        for _ in 0..10 {
            counters.expect_agreement();
        }

        // A follower has no entry to wait for, so a call on it must not block.
        let follower = counters.after(counters.expect_one_leader(), 1);
        counters.expect_call_returns(&counters.submit(follower), PATIENCE, "on a follower");
        // Run the final phase, as every test does, but submit nothing to disconnected servers. A disconnected
        // server's entries could be overwritten, and this first test does not require a solution to handle that.
        counters.end(|_| {});
    });
}

/// Each of many concurrent calls gets the output of its own operation (Raft 8).
#[test]
fn concurrent() {
    lab_4c("50 concurrent operations").worth(2, &[CALLS_OVERLAP]).run(|world| {
        Counters::play(world, THREE.as_in_go(), |counters| {
            // Fifty callers submit to the leader at once. Each must get the output of its own operation.
            let begin = |_| {
                let counters = counters.clone();
                thread::spawn(move || counters.increment())
            };
            let callers: Vec<_> = (0..50).map(begin).collect();
            for caller in callers {
                caller.join().expect("a failure ends the run");
            }

            // The followers must execute the same operations in the same order.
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

            // Cut the leader off. The other two must elect a new leader and keep counting from the same value.
            let leader = counters.expect_one_leader();
            counters.disconnect(leader);
            counters.expect_agreement();

            // When the old leader returns, it must execute the operations that it missed.
            counters.connect(leader);
            counters.expect_agreement();
        });
    });
}

/// An isolated leader executes nothing. Once it learns of the new leader, its waiting calls return. This includes the
/// many calls whose indexes are beyond the end of the new leader's log (Raft 5.3, 8).
#[test]
fn leader_partition() {
    let premises = &[CALL_IS_STRANDED, TWO_SERVERS_SUCCEED];
    lab_4c("100 calls on an isolated leader").worth(3, premises).run(|world| {
        Counters::play(world, THREE.as_in_go(), |counters| {
            counters.expect_agreement();

            // Cut the leader off and give it 100 calls. It does not know yet that it is isolated, so it accepts them.
            let old_leader = counters.expect_one_leader();
            let leading = counters.look(old_leader);
            counters.disconnect(old_leader);
            let stranded = counters.strand(old_leader, 100);

            // The other two servers elect a leader and keep counting. The old leader has no majority, so none of its
            // 100 calls may be executed.
            counters.expect_agreement();
            world.sleep(Duration::from_secs(1));
            expect_none_executed(counters, &stranded);

            // Reconnect the old leader, and wait until its term or its role changes.
            counters.connect(old_leader);
            let mut has_stepped_down = false;
            poll(PATIENCE, Duration::from_millis(10), || {
                has_stepped_down = counters.look(old_leader) != leading;
                has_stepped_down
            });

            // All 100 calls must then return within a second. The new leader's log is much shorter, so most of them
            // will not see an entry applied at their index.
            let (when, hint) = if has_stepped_down {
                ("after its server has stopped leading".to_owned(), AFTER_STEPPING_DOWN)
            } else {
                let when =
                    format!("after its server has been connected again for {}", span(PATIENCE));
                (counters.circumstances(&when), "")
            };
            counters.expect_returns(&stranded, Duration::from_secs(1), &when, hint);
            counters.expect_agreement();
        });
    });
}

/// Fails the test if any server has executed one of these operations, which were submitted to an isolated leader.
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

/// Executes 100 operations, then crashes and restarts all servers.
fn increment_and_restart(counters: &Counters) {
    for _ in 0..100 {
        counters.increment();
    }
    counters.expect_agreement();

    // Every counter starts at zero again. Each server must rebuild it by executing the log, in the original order.
    restart_all(counters);
    counters.expect_agreement();
}

/// `kill` stops the server's Raft, even while `submit` calls are waiting.
#[test]
fn shutdown() {
    lab_4c("kill while calls are waiting").worth(1, &[CALL_IS_STRANDED]).run(|world| {
        Counters::play(world, THREE.as_in_go(), shut_down_and_restart);
    });
}

/// Kills all servers while calls are waiting, checks that their Rafts stop, and restarts them.
///
/// The waiting calls do not have to return. In the Go lab, a killed Raft closes its apply channel, and a solution may
/// rely on that to end the calls. In this lab, Raft is not required to close the channel.
fn shut_down_and_restart(counters: &Counters) {
    kill_while_calls_wait(counters);
    restart_after_kill(counters);
}

/// Checks that the killed servers stop sending requests, then restarts them all.
fn restart_after_kill(counters: &Counters) {
    counters.expect_rafts_to_stop();
    restart_all(counters);
    // `restart_all` restarts each server by crashing it. If shrinking omitted one of those crashes, the killed server
    // was never restarted. The rest of the run would then prove nothing, so this call ends such a run.
    counters.world().rely_on_all_faults();
}

/// Starts 100 calls on the leader, kills all servers, and returns the calls.
///
/// The tester calls each server's `kill` but does not crash it, so only the solution's code can end the calls.
fn kill_while_calls_wait(counters: &Counters) -> Vec<Submit> {
    // The first 50 calls are interrupted by a disconnection, so they may or may not commit. The next 50 reach a leader
    // that is already cut off, so they cannot.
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
            // Build up a log, and make every server replay it.
            increment_and_restart(counters);

            // Kill the servers while calls are waiting, and restart them. The entries of those calls may survive or
            // not, but all servers must execute the same ones.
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
            // Run far more operations than fit in the log. The servers must take snapshots to keep it short.
            expect_short_logs_after_many_calls(counters);

            // The early entries are gone, so each server must recover its counter from its snapshot.
            restart_all(counters);
            counters.expect_agreement();
        });
    });
}

/// Calls that are waiting return when their server is killed, whether or not Raft closes its apply channel. No call
/// leaves its channel or condition variable behind.
#[test]
fn kill_ends_waiting_calls() {
    let lab = lab_4c("kill ends the calls that wait").time_limit(Duration::from_mins(15));
    lab.worth(1, &[CALL_IS_STRANDED]).run(|world| {
        Counters::play(world, THREE, |counters| {
            expect_failed_calls_to_be_freed(counters);

            // Kill the servers while the leader has calls that cannot commit. Every call must return anyway.
            let submits = kill_while_calls_wait(counters);
            counters.expect_all_return(&submits, PATIENCE, "after its server was killed");
            restart_after_kill(counters);
        });
    });
}

/// Checks that servers free what calls waited on. A server may keep a pool for reuse, so only endless growth fails.
fn expect_failed_calls_to_be_freed(counters: &Counters) {
    /// How many calls are stranded, refused and answered in one round.
    const EACH: usize = 60;
    const ROUNDS: usize = 8;
    let Some(left) = counters.leaked_by_requests(EACH, EACH / 2, ROUNDS, |leader, calls, _| {
        strand_refuse_and_answer_calls(counters, leader, calls);
    }) else {
        return;
    };
    Failure::budget("channels or condition variables pile up")
        .expected("the channel or condition variable of a call is freed or reused, whatever its result")
        .observed(format!(
            "in each of {ROUNDS} rounds, {EACH} calls each were stranded, refused and answered. The number of channels \
             and condition variables grew in every round, by {left} in the last"
        ))
        .hint("that a call is removed from the table of waiting calls on every path")
        .raise();
}

fn strand_refuse_and_answer_calls(counters: &Counters, leader: ServerId, calls: usize) {
    // Without a majority, the leader may give up on its calls, and the other servers become candidates.
    let candidate = counters.after(leader, 1);
    counters.disconnect_each(&[leader, candidate]);
    counters.strand(leader, calls);
    counters.sleep(Duration::from_secs(3));
    let when = counters.circumstances("on a candidate");
    counters.expect_all_return(&counters.submit_many(candidate, calls), PATIENCE, &when);

    // A waiter may be kept until an entry is applied at its index, or until a timer removes it.
    counters.connect_each(&[leader, candidate]);
    for _ in 0..calls {
        counters.increment();
    }
    counters.expect_agreement();
}

/// Snapshots are taken when the Raft state nears its limit in bytes. A log that has grown far beyond its limit is
/// compacted again, and stays short even if the servers restart often (Raft 7).
#[test]
fn snapshots_resume_after_a_burst() {
    lab_4c("a burst of operations").worth(1, &[CALL_IS_STRANDED, RESTORED_AT_START]).run(|world| {
        Counters::play(world, THREE.snapshots(), |counters| {
            expect_snapshots_near_the_limit(counters);

            // Cut the leader off briefly, so that its log grows far beyond the limit before anything can commit.
            let leader = counters.expect_settled_leader();
            counters.disconnect(leader);
            counters.strand(leader, MANY);
            world.sleep(Duration::from_millis(10));
            counters.connect(leader);

            // Once operations commit again, snapshots must bring every log back down.
            expect_short_logs_after_many_calls(counters);

            // Now all servers restart each time the log grows by about half its limit. They must still take snapshots
            // before the log gets too long, and must be able to restart from those snapshots.
            counters.expect_new_snapshots(Incarnations::Short);
            restart_all(counters);
        });
    });
}

/// Checks that snapshots are taken neither too late nor all the time, whatever the size of the operations.
fn expect_snapshots_near_the_limit(counters: &Counters) {
    const OPERATIONS: u64 = 150;
    for _ in 0..OPERATIONS {
        counters.offer(1, LIMIT / 20);
        counters.sleep(Duration::from_millis(20));
    }
    counters.expect_state_within(8 * LIMIT, "operations come slowly, and there are no faults");
    counters
        .expect_snapshots_at_most(OPERATIONS * 3 / 4, "several operations fit within the limit");
    counters.expect_large_entries_to_be_compacted(&|bytes| counters.offer(1, bytes));
}

/// Executes `MANY` operations and lets the servers idle for a second. Then checks that every server's saved Raft state
/// is at most `2 * LIMIT` bytes.
fn expect_short_logs_after_many_calls(counters: &Counters) {
    for _ in 0..MANY {
        counters.increment();
    }
    counters.expect_agreement();
    counters.sleep(Duration::from_secs(1));
    let limit = 2 * LIMIT;
    let (bytes, server) = counters.largest_state();
    if bytes > limit {
        Failure::budget("the saved Raft state is too large")
            .servers([server])
            .expected(format!(
                "an idle server holds at most {limit} bytes of Raft state, twice its limit (Raft 7)"
            ))
            .observed(format!("{server} holds {bytes} bytes, {}", at(sim::elapsed())))
            .raise();
    }
}

/// An old leader that has missed many operations catches up from a snapshot, and the calls that are still waiting on it
/// return (Raft 7).
#[test]
fn an_old_leader_catches_up_by_a_snapshot() {
    lab_4c("a snapshot from Raft").worth(2, &[RESTORED_FROM_RAFT]).run(|world| {
        Counters::play(world, THREE.snapshots(), |counters| {
            let old_leader = counters.expect_settled_leader();
            // The leader can send but not receive, so the others may commit its entries without its knowledge. The test
            // also pauses some of the leader's tasks for 4 s. Some `submit` calls are therefore suspended during the
            // next steps.
            let deaf = counters.deafen(old_leader);
            let until = Instant::now() + Duration::from_millis(5);
            generated::hold_up_tasks(world, move |rng| {
                let stops = Instant::now() < until && rng.random_bool(0.3);
                if stops { Duration::from_secs(4) } else { Duration::ZERO }
            });
            let mut stranded = counters.submit_many(old_leader, 20);
            world.sleep(Duration::from_millis(300));

            // Cut the old leader off completely and give it five more calls. The other servers then execute enough
            // operations for their snapshots to cover the log indexes of all the old leader's calls.
            counters.disconnect(old_leader);
            drop(deaf);
            stranded.extend(counters.submit_many(old_leader, 5));
            for _ in 0..MANY {
                counters.increment();
            }
            // Restart the other servers, so that they have to send the old leader a snapshot. Without a restart, a Raft
            // might still have the compacted entries in memory, and send those instead.
            for server in counters.all_but(&[old_leader]) {
                counters.start_again(server);
            }
            counters.increment();

            // The old leader must restore the snapshot that it receives. Its waiting calls must return, even though it
            // never applies the entries at their indexes.
            counters.connect(old_leader);
            let when = counters.circumstances("after its server was connected again");
            counters.expect_all_return(&stranded, PATIENCE, &when);
            counters.expect_agreement();

            // A follower with a backlog of snapshots and commands must also end up with the right counter.
            fall_behind_repeatedly(counters);
            counters.expect_agreement();
        });
    });
}

/// Stalls a follower's apply loop at the first snapshot, then makes the follower fall behind three times. Further
/// snapshots and commands queue up behind the stalled snapshot. The apply loop resumes when this function returns.
fn fall_behind_repeatedly(counters: &Counters) {
    let slow_follower = counters.after(counters.expect_one_leader(), 1);
    let _held = slow_restore::hold_up_at_a_snapshot(counters, slow_follower);
    for _ in 0..3 {
        // The follower misses enough large operations to exceed the log limit, then reconnects for two small ones.
        counters.disconnect(slow_follower);
        counters.offer(8, LIMIT / 3);
        counters.connect(slow_follower);
        let snapshot = || counters.persister(slow_follower).read_snapshot();
        let before = snapshot();
        counters.offer(2, 0);
        let has_another = || snapshot() != before;
        counters.world().await_moment(
            "a stalled follower gets a snapshot",
            Duration::from_secs(2),
            &has_another,
        );
        counters.sleep(Duration::from_millis(200));
    }
}

/// A restarted server restores its snapshot before it executes anything, regardless of which of its tasks runs first
/// (Raft 7).
#[test]
fn a_server_restores_before_it_applies() {
    let lab = lab_4c("restarts with slow tasks").worth(1, &[RESTORED_AT_START]).virtual_time_only();
    lab.run(|world| {
        Counters::play(world, THREE.snapshots(), |counters| {
            // Run enough operations for every server to have a snapshot.
            for _ in 0..MANY {
                counters.increment();
            }

            // Restart a follower 20 times, delaying its first tasks at random. Whichever task runs first, the snapshot
            // must be restored before any later entry is executed.
            generated::hold_up_new_tasks(world);
            for _ in 0..20 {
                counters.start_again(counters.after(counters.expect_one_leader(), 1));
                counters.expect_agreement();
            }

            // Let entries overtake the tasks that take snapshots. Each snapshot must still match its index.
            generated::hold_up_tasks(world, |rng| {
                Duration::from_millis(if rng.random_bool(0.3) { 8 } else { 0 })
            });
            for _ in 0..6 {
                counters.offer(5, LIMIT / 4);
                counters.restart_all();
                counters.expect_agreement();
            }
        });
    });
}

/// A `submit` call gets its output even if its entry is applied before the call starts waiting (Raft 8).
#[test]
fn an_entry_may_be_applied_before_submit_waits() {
    let lab = lab_4c("tasks that are held up").worth(2, &[SUBMIT_SUCCEEDS]).virtual_time_only();
    lab.run(|world| {
        Counters::play(world, THREE, |counters| {
            // `max_raft_state` is `None`, so no server may take a snapshot.
            counters.enforce(requirements::NO_NEEDLESS_SNAPSHOT);
            counters.offer(10, LIMIT);

            // Pause the solution's tasks at random pause points. An entry can then be
            // applied after Raft's `start` returns but before `submit` waits for it.
            generated::hold_up_tasks(world, |rng| {
                // A 3 ms pause is long enough for an entry to commit in the meantime.
                if rng.random_bool(0.3) { Duration::from_millis(3) } else { Duration::ZERO }
            });

            // The leader does not change, so each call must still get its output.
            for _ in 0..50 {
                counters.increment();
            }
        });
    });
}

/// If a new leader overwrites a call's entry, the call does not get the output of the new entry (Raft 5.3, 8).
#[test]
fn a_call_gets_no_other_operations_output() {
    let premises = &[CALL_IS_STRANDED, TWO_SERVERS_SUCCEED];
    let lab = lab_4c("two leaders use the same indexes").worth(3, premises).virtual_time_only();
    lab.run(|world| {
        Counters::play(world, THREE, |counters| {
            for round in 0..5 {
                // Cut the leader off, and let the other two elect a new one.
                let old_leader = counters.expect_one_leader();
                counters.disconnect(old_leader);
                // A leader that implements check-quorum steps down when it is isolated, and would reject the calls
                // below. The last round therefore also submits calls earlier, before the new leader is elected.
                let mut submits =
                    if round == 4 { counters.strand(old_leader, CALLS) } else { Vec::new() };
                let new_leader = counters.expect_one_leader();

                // Both leaders get calls for the same indexes. The servers have just started, so if a solution numbers
                // its calls sequentially, those numbers collide as well.
                submits.extend(counters.submit_many(new_leader, CALLS));
                submits.extend(counters.strand(old_leader, CALLS));
                world.sleep(Duration::from_millis(4));

                // Reconnect the old leader while its calls are still recent. The new leader's entries overwrite the
                // entries of those calls. Every call must return, and none may return another operation's output.
                counters.connect(old_leader);
                submits.push(counters.submit(new_leader));
                let when = "on a connected server";
                counters.expect_all_return(&submits, PATIENCE, when);
                restart_all(counters);
            }

            // Now overwrite the calls' entries with entries from an earlier term. Again, every call must return, and
            // none may return another operation's output.
            counters.expect_agreement();
            for _ in 0..2 {
                let submits = replace_by_older_entries(counters);
                let when = "on a connected server";
                counters.expect_all_return(&submits, PATIENCE, when);
                counters.expect_agreement();
            }

            // Operations may be equal, so their contents do not identify an entry.
            for _ in 0..3 {
                let submits = submit_equal_operations(counters);
                counters.expect_all_return(&submits, PATIENCE, "on a connected server");
                counters.expect_agreement();
            }

            // Finally, the old leader is elected again while its calls wait, and may itself reuse their indexes.
            for replacing in [5, 1, 2, 1].repeat(2) {
                let mut submits = Vec::new();
                counters.lead_twice(
                    counters.expect_settled_leader(),
                    replacing,
                    &mut |server, count| {
                        submits.extend(counters.submit_many(server, count));
                    },
                );
                counters.heal();
                // A call may wait until another entry is applied at its index.
                counters.expect_agreement();
                counters.offer(4, 0);
                counters.expect_all_return(&submits, PATIENCE, "on a connected server");
            }
        });
    });
}

/// Submits one operation several times to a new leader, and then to the old one just before it is reconnected.
fn submit_equal_operations(counters: &Counters) -> Vec<Submit> {
    let old_leader = counters.expect_settled_leader();
    counters.disconnect(old_leader);
    let new_leader = counters.expect_one_leader();
    let mut submits = vec![counters.submit(new_leader)];
    for server in [new_leader, old_leader] {
        for _ in 0..CALLS {
            submits.push(counters.submit_again(server, &submits[0]));
        }
        counters.sleep(Duration::from_millis(20));
    }
    counters.connect(old_leader);
    // The next entry may reach the old leader sooner than the next heartbeat.
    counters.offer(1, 0);
    submits
}

/// Gets an old leader re-elected, so that its entries replace those of a later term. Returns the calls on both leaders.
fn replace_by_older_entries(counters: &Counters) -> Vec<Submit> {
    // The first leader is cut off, and appends entries that no other server has.
    let old_leader = counters.expect_one_leader();
    counters.disconnect(old_leader);
    let mut submits = counters.strand(old_leader, CALLS);

    // The second leader is cut off as soon as it is elected. The first leader then reconnects. It can be re-elected,
    // because its log is longer than the third server's.
    let new_leader = counters.expect_one_leader();
    counters.disconnect(new_leader);
    counters.connect(old_leader);
    // Once the first leader has learnt that its term is over, submit an operation to whichever server leads.
    let state = counters.look(old_leader);
    let has_learnt = || counters.look(old_leader) != state;
    counters.world().await_moment("an old leader learns of a newer term", PATIENCE, &has_learnt);
    counters.offer(1, 0);

    // The second leader, still isolated, accepts calls for the same indexes. When it reconnects, the first leader's
    // older entries overwrite the entries of those calls.
    submits.extend(counters.strand(new_leader, CALLS));
    counters.connect(new_leader);
    counters.offer(1, 0);
    submits
}

/// All servers execute the same operations, and every call returns its own output or an accurate error, whatever
/// happens to servers and messages (Raft 5, 7, 8).
///
/// The seed chooses the number of servers (three to five), whether the log has a size limit, and whether the network is
/// reliable, lossy, or prone to duplicates. Two to four callers then submit operations for about six seconds.
/// Meanwhile, servers crash, are partitioned, or both, and the solution's tasks are paused at random. Once the faults
/// end, every call must return and all counters must agree. Finally, `depose_quietly` replaces a leader that has a
/// waiting call.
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

/// Deposes a leader while a `submit` call is waiting on it, and submits nothing afterwards. The call must return even
/// if no entry is ever applied at its log index.
fn depose_quietly(counters: &Counters) {
    let old_leader = counters.expect_quiet_recovery();
    counters.disconnect(old_leader);
    let stranded = counters.strand(old_leader, 1);
    counters.expect_one_leader();
    counters.connect(old_leader);

    // If the old leader was re-elected, its call may keep waiting.
    if counters.expect_quiet_recovery() != old_leader {
        let when = "after its server has stopped leading, even if no other operation is submitted";
        counters.expect_returns(&stranded, PATIENCE, when, AFTER_STEPPING_DOWN);
    }
}

/// All servers execute the same operations, and every call returns, even in these situations (Raft 5.4, 7, 8):
///
/// - Leaders are short-lived.
/// - A server becomes leader after lagging far behind.
/// - Tasks are paused while Raft keeps running.
///
/// The seed chooses a cluster and a few *scenes*. Each scene creates one such situation and submits operations to the
/// servers involved. In most runs, the solution's tasks are also paused for up to 5 s at a time. Once the faults end,
/// every call must return and all counters must agree. If the log has a limit, every server must then take a new
/// snapshot. See `scenes.rs`.
#[test]
fn generated_scenes() {
    let lab = lab_4c("generated runs with aimed faults")
        .worth(2, &[SUBMIT_SUCCEEDS, RESTORED_AT_START])
        .runs_per_seed(15);
    lab.time_limit(Duration::from_mins(15))
        .virtual_time_only()
        .run(|world| scenes::play(world, OtherService::draw()));
}

/// The workload of `generated_runs`. Each caller submits an operation to one server, waits up to 100 ms, and submits
/// the next. If a call returns an error or the server crashes, the caller picks its next server at random.
struct Callers(Counters);

impl Workload for Callers {
    type Worker = Begun<Vec<Submit>>;

    fn start(
        &mut self,
        kv: &KvCluster,
        _: u64,
        stop: Arc<AtomicBool>,
        mut rng: Rng,
    ) -> Self::Worker {
        let counters = self.0.clone();
        kv.world().client().begin(move || {
            let mut submits = Vec::new();
            let mut server = ServerId(0);
            while !stop.load(Ordering::Relaxed) {
                let submit = counters.submit(server);
                submit.ends_by(Instant::now() + Duration::from_millis(100));
                let returned = counters.record(&submit).returned;
                // Switch servers only after an error or a crash. If the call is still waiting, the server may be an
                // isolated leader, and the test wants to send such a leader more calls.
                if returned.is_some_and(|returned| returned.result.is_err())
                    || !counters.is_up(server)
                {
                    server = ServerId(rng.random_range(0..counters.len()));
                }
                submits.push(submit);
                counters.sleep(Duration::from_millis(rng.random_range(0..60)));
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
