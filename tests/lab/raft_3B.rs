//! Part 3B: the replicated log (Raft 5.3, 5.4).
//!
//! The top of `raft_3A.rs` explains how to read a test, including points, coverage conditions, requirements and
//! endings. These steps are new:
//!
//! - `propose(server)` calls `start` with a new command, and does not wait for it to commit. `expect_accepted` does the
//!   same, and fails if the server refuses.
//! - `expect_agreement_of(n)` gives the leader a new command, and expects `n` servers to apply it within 10 s. If the
//!   command is lost, it tries again.
//! - `expect_prompt_agreement_of(n)` is stricter: the first server to accept the command must get it applied on `n`
//!   servers within 2 s.
//!
//! Throughout, the checker verifies that servers apply commands in order, and that all apply the same command at each
//! index.
//!
//! # Ending
//!
//! After every test except `generated_runs`, the leader is disconnected and given one more command. It has no majority,
//! so it must not apply that command.

/// Limits on the time, bytes and requests that commands, new leaders and unreachable followers may cost.
mod costs;
/// How logs that differ from the leader's are repaired.
mod repair;

use std::sync::atomic::{AtomicBool, Ordering};

use labrpc::{Conditions, DelayRange, NetEventKind};
use labrt::time::Duration;
use labrt::{channel, thread};
use labrunner::Lab;
use labstress::generated::{self, Part, RULES_TESTED};
use labsystem::lab;
use labtester::expect::ELECTION_TIMEOUT;
use labtester::premises::{COMMAND_APPLIED, ENTRY_REPLACED, TWO_LEADERS_COMMIT};
use labtester::{Cluster, Resource, requirements};
use raftapi::{EntryId, LogIndex, ServerId};

use crate::endings::strand_a_command;

/// Declares a scripted test of this part, and adds the ending.
#[track_caller]
fn lab_3b(title: &'static str) -> Lab {
    lab("3B", title).ends_with(strand_a_command)
}

/// Every server applies the first three commands, at indexes 1, 2 and 3 (Raft 5.3).
#[test]
fn basic_agree() {
    lab_3b("basic agreement").worth(2, &[COMMAND_APPLIED]).run(|cluster| {
        for n in 1..=3 {
            // Nothing may be applied at an index before its command is submitted.
            let index = LogIndex(n);
            cluster.expect_nothing_at(index);

            // All three servers must apply the command, at exactly this index. A leader must therefore not add entries
            // of its own.
            let agreed = cluster.expect_prompt_agreement_of(3);
            cluster.expect_index(agreed, index);
        }
    });
}

/// The leader does not keep sending commands that its followers have (Raft 5.3).
#[test]
fn rpc_bytes() {
    const SIZE: u64 = 5000;
    const COMMANDS: u64 = 10;
    lab_3b("byte count of RPCs").worth(1, &[COMMAND_APPLIED]).run(|cluster| {
        // Get the election and a first command out of the way before counting bytes.
        cluster.expect_prompt_agreement_of(3);
        let before = cluster.stats().bytes;

        // Commit ten large commands, one at a time.
        for n in 0..COMMANDS {
            let command = cluster.command_of(usize::try_from(SIZE).expect("it is small"));
            let index = cluster.expect_prompt_agreement_on(&command, 3);
            cluster.expect_index(index, LogIndex(n + 2));
        }

        // Each follower needs each command once. Resending entries that a follower has acknowledged exceeds the limit.
        cluster.expect_within_budget(
            Resource::Bytes,
            "bytes",
            cluster.stats().bytes - before,
            4 * SIZE * COMMANDS, // the limit of the Go test
            "sending ten 5000-byte commands to two followers needs only half of this limit",
        );
    });
}

/// A leader keeps committing commands with one of two followers, but commits nothing alone (Raft 5.3).
#[test]
fn follower_failure() {
    lab_3b("progressive failure of followers").worth(2, &[COMMAND_APPLIED]).run(|cluster| {
        cluster.expect_prompt_agreement_of(3);

        // Disconnect one follower. The leader and the other one are a majority, and must keep committing, both
        // immediately and a second later.
        let leader = cluster.expect_one_leader();
        cluster.disconnect(cluster.after(leader, 1));
        cluster.expect_prompt_agreement_of(2);
        cluster.sleep(ELECTION_TIMEOUT);
        cluster.expect_prompt_agreement_of(2);

        // Leave the leader alone. It still believes that it leads, so it must accept a fourth command.
        let leader = cluster.expect_one_leader();
        cluster.disconnect_each(&[cluster.after(leader, 1), cluster.after(leader, 2)]);
        let lost = cluster.expect_accepted(leader);
        cluster.expect_index(lost.index, LogIndex(4));

        // No other server stores that command, so it must not be applied.
        cluster.sleep(2 * ELECTION_TIMEOUT);
        cluster.expect_nothing_at(lost.index);
    });
}

/// Two followers elect a new leader and keep committing commands; the last server left commits nothing (Raft 5.2,
/// 5.3).
#[test]
fn leader_failure() {
    lab_3b("failure of leaders").worth(2, &[TWO_LEADERS_COMMIT]).run(|cluster| {
        cluster.expect_prompt_agreement_of(3);

        // Cut the leader off. The other two must elect a new one, which must commit commands both immediately and a
        // second later.
        cluster.disconnect(cluster.expect_one_leader());
        cluster.expect_prompt_agreement_of(2);
        cluster.sleep(ELECTION_TIMEOUT);
        cluster.expect_prompt_agreement_of(2);

        // Cut the new leader off too, so that no two servers can communicate, and offer each server a fourth command.
        // The two isolated leaders may accept it, but no server may apply it.
        cluster.disconnect(cluster.expect_one_leader());
        cluster.propose_to_all();
        cluster.sleep(2 * ELECTION_TIMEOUT);
        cluster.expect_nothing_at(LogIndex(4));
    });
}

/// A follower that was disconnected catches up (Raft 5.3).
#[test]
fn fail_agree() {
    lab_3b("agreement after a follower reconnects").worth(2, &[COMMAND_APPLIED]).run(|cluster| {
        // A follower misses four commands.
        let follower = disconnect_a_follower(cluster);

        // When it returns, it must get those and apply the next one. It may have a newer term by now, so an election
        // may come first.
        cluster.connect(follower);
        cluster.expect_agreement_of(3);

        // All three must still work together a second later.
        cluster.sleep(ELECTION_TIMEOUT);
        cluster.expect_agreement_of(3);
    });
}

/// Disconnects a follower, and has the other two servers commit four commands without it. Returns the follower, still
/// disconnected.
fn disconnect_a_follower(cluster: &Cluster) -> ServerId {
    cluster.expect_prompt_agreement_of(3);
    let follower = cluster.after(cluster.expect_one_leader(), 1);
    cluster.disconnect(follower);
    cluster.expect_prompt_agreement_of(2);
    cluster.expect_prompt_agreement_of(2);

    // Give the disconnected follower time to start elections.
    cluster.sleep(ELECTION_TIMEOUT);
    cluster.expect_prompt_agreement_of(2);
    cluster.expect_prompt_agreement_of(2);
    follower
}

/// With three of five servers disconnected, nothing is committed. When they return, a command that the leader
/// accepted in the meantime may be kept or lost (Raft 5.3).
#[test]
fn fail_no_agree() {
    lab_3b("no agreement if too many followers disconnect")
        .worth(2, &[COMMAND_APPLIED])
        .servers(5)
        .run(|cluster| {
            cluster.expect_prompt_agreement_of(5);

            // Leave the leader with one follower. It must accept a command, but two copies out of five do not commit
            // it.
            let leader = cluster.expect_one_leader();
            let majority = [1, 2, 3].map(|steps| cluster.after(leader, steps));
            cluster.disconnect_each(&majority);
            let uncommitted = cluster.expect_accepted(leader);
            cluster.expect_index(uncommitted.index, LogIndex(2));
            cluster.sleep(2 * ELECTION_TIMEOUT);
            cluster.expect_nothing_at(uncommitted.index);

            // The three return, and may elect one of themselves, which lacks that command. So the next command gets
            // index 3 if the uncommitted one survived, and index 2 otherwise.
            cluster.connect_each(&majority);
            let leader = cluster.expect_settled_leader();
            let next = cluster.expect_accepted(leader);
            if next.index != LogIndex(3) {
                cluster.expect_index(next.index, LogIndex(2));
            }

            // Either way, all five must end up with the same log.
            cluster.expect_agreement_of(5);
        });
}

/// Commands that are given to the leader at the same time all get different indexes (Raft 5.3).
#[test]
fn concurrent_starts() {
    lab_3b("concurrent calls of start()").worth(2, &[COMMAND_APPLIED]).run(|cluster| {
        cluster.note_gaps_in_start();

        // An election would spoil the attempt, so there are up to five. One of them must finish within a single term.
        cluster.in_one_term("six concurrent commands are applied", start_concurrently);
    });
}

/// Gives the leader commands from several threads, and waits until they are applied. Returns `None` if the leader
/// changed in the meantime.
fn start_concurrently(cluster: &Cluster) -> Option<()> {
    const CLIENTS: usize = 5;

    // A first command shows which term the leader is in.
    let leader = cluster.expect_one_leader();
    let first = cluster.propose(leader)?;

    // Five threads call `start` at the same time. The checker fails the run if two commands get the same index.
    let clients: Vec<_> = (0..CLIENTS)
        .map(|_| {
            let cluster = cluster.clone();
            thread::spawn(move || cluster.start(leader, &cluster.command()))
        })
        .collect();
    let started: Vec<_> =
        clients.into_iter().filter_map(|client| client.join().ok().flatten()).collect();

    // A refusal or a newer term means that the leader may have changed, so the attempt proves nothing.
    if started.iter().any(|id| id.term != first.term)
        || started.len() < CLIENTS
        || cluster.newest_term() > first.term
    {
        return None;
    }

    // All three servers must apply each command, at the index that `start` returned.
    for id in started {
        cluster.expect_applied_in(first.term, id.index, 3)?;
    }
    Some(())
}

/// If a leader learns of a newer term during a call of `start()`, the result is still correct, and no entry of the
/// newer term is created (Raft 5.3). The term may change after the call has found that this server is the leader,
/// or after it has appended the command. Likewise, `get_state()` does not claim leadership of the newer term.
#[test]
fn start_is_atomic_when_a_leader_steps_down() {
    const TIMES: u32 = 8;
    let lab = lab_3b("start() while the leader steps down").worth(1, &[TWO_LEADERS_COMMIT]);
    lab.virtual_time_only().run(|cluster| {
        cluster.note_gaps_in_start();
        cluster.expect_agreement_of(3);

        // The race window is short, so try several times.
        for _ in 0..TIMES {
            start_while_deposed(cluster);
        }
    });
}

/// Deposes a leader while clients call `start()` on it. Their calls begin when the message that tells it of the newer
/// term is sent, and continue while that message arrives.
fn start_while_deposed(cluster: &Cluster) {
    const CLIENTS: usize = 6;
    const CALLS: usize = 10;

    // Cut the leader off until the others have replaced it. It does not know of the newer term yet.
    let old_leader = cluster.expect_settled_leader();
    cluster.disconnect(old_leader);
    cluster.expect_settled_leader();

    // Make messages fast, and watch for the first request or reply that is sent to the old leader. That message carries
    // the newer term, and is the signal for the clients.
    let delay = DelayRange::micros(50, 50);
    cluster.set_conditions(Conditions { delay, ..Conditions::reliable() });
    let (bell, rings) = channel::unbounded();
    let rung = AtomicBool::new(false);
    let name = old_leader.to_string();
    cluster.network().observe(move |event| {
        let is_told = match event.kind {
            NetEventKind::RequestSent => event.to == name,
            NetEventKind::ReplySent => event.from == name,
            _ => false,
        };
        if is_told && !rung.swap(true, Ordering::Relaxed) {
            for _ in 0..=CLIENTS {
                let _ = bell.send(());
            }
        }
    });

    // At the signal, six clients call `start` and `get_state` on the old leader, ten times each.
    let mut clients: Vec<_> = (0..CLIENTS)
        .map(|_| {
            let (cluster, rings) = (cluster.clone(), rings.clone());
            thread::spawn(move || {
                let _ = rings.recv_timeout(ELECTION_TIMEOUT);
                for _ in 0..CALLS {
                    cluster.propose(old_leader);
                    cluster.look(old_leader);
                }
            })
        })
        .collect();

    // One more calls `get_state`. If that call releases its lock halfway, the message arrives before it goes on.
    let asker = cluster.clone();
    clients.push(thread::spawn(move || {
        let _ = rings.recv_timeout(ELECTION_TIMEOUT);
        asker.look_with_pauses(old_leader, 4 * delay.max);
        asker.note_gaps_in_start(); // that call has removed the hook
    }));

    // Reconnect it to start the race. Each call must either be refused, or add an entry in a term that this server
    // leads. The checker verifies every result, including those of `get_state`.
    cluster.connect(old_leader);
    for client in clients {
        client.join().expect("a client that fails ends the run");
    }

    // Whatever the old leader accepted, all three logs must converge.
    cluster.expect_agreement_of(3);
}

/// A leader returns with entries that no other server has; they are replaced by those that were committed
/// without it (Raft 5.3).
#[test]
fn rejoin() {
    lab_3b("rejoin of a partitioned leader").worth(3, &[ENTRY_REPLACED]).run(|cluster| {
        cluster.expect_agreement_of(3);

        // Cut the leader off, and give it three commands that it cannot commit. The other two elect a second leader,
        // and commit a different command at the first of those indexes.
        let first_leader = cluster.expect_one_leader();
        cluster.disconnect(first_leader);
        propose_many(cluster, first_leader, 3);
        cluster.expect_agreement_of(2);

        // Swap the two leaders. The first has the longer log, but the third server's is more up to date, so that server
        // must win. The first leader must replace its three entries, and never apply them.
        let second_leader = cluster.expect_one_leader();
        cluster.disconnect(second_leader);
        cluster.connect(first_leader);
        cluster.expect_agreement_of(2);

        // The second leader returns, and must catch up on the command that it missed.
        cluster.connect(second_leader);
        cluster.expect_agreement_of(3);
    });
}

/// Gives a server this many `commands`, without waiting for any of them.
fn propose_many(cluster: &Cluster, server: ServerId, commands: usize) {
    for _ in 0..commands {
        cluster.propose(server);
    }
}

/// A leader quickly repairs followers' logs that differ from its own in fifty entries (Raft 5.3).
#[test]
fn backup() {
    let lab =
        lab_3b("leader backs up quickly over incorrect follower logs").worth(3, &[ENTRY_REPLACED]);
    lab.servers(5).run(|cluster| {
        let fifty_agreed = || {
            for _ in 0..50 {
                cluster.expect_agreement_of(3);
            }
        };
        cluster.expect_agreement_of(5);

        // Leave the leader with one follower, and give it fifty commands. Two copies out of five commit nothing.
        let first_leader = cluster.expect_one_leader();
        let follower = cluster.after(first_leader, 1);
        let others = [2, 3, 4].map(|steps| cluster.after(first_leader, steps));
        cluster.disconnect_each(&others);
        propose_many(cluster, first_leader, 50);
        cluster.sleep(ELECTION_TIMEOUT / 2);

        // Swap the sides. The other three must elect a leader, and commit fifty different commands at those indexes.
        cluster.disconnect_each(&[first_leader, follower]);
        cluster.connect_each(&others);
        fifty_agreed();

        // Disconnect one of the three, which has all committed entries. The second leader, left with one follower, gets
        // fifty commands that it cannot commit either.
        let second_leader = cluster.expect_one_leader();
        let up_to_date =
            if others[0] == second_leader { cluster.after(second_leader, 1) } else { others[0] };
        cluster.disconnect(up_to_date);
        propose_many(cluster, second_leader, 50);
        cluster.sleep(ELECTION_TIMEOUT / 2);

        // Connect that server to the first two. Only it can win, and it cannot commit until it has replaced the fifty
        // stale entries on both. That repair must fit within the 10 s allowed for one agreement.
        cluster.disconnect_all();
        cluster.connect_each(&[first_leader, follower, up_to_date]);
        fifty_agreed();

        // The second leader and its follower return, and their fifty stale entries must be replaced as well.
        cluster.connect_all();
        cluster.expect_agreement_of(5);
    });
}

/// Elections, commands and idle periods take no more requests than they need (Raft 5.3).
#[test]
fn count() {
    lab_3b("RPC counts are not too high").worth(2, &[COMMAND_APPLIED]).run(|cluster| {
        // The first election must take few requests. The Go test allows 30 in all, which a correct server exceeds if
        // votes happen to split, so this limit grows with the number of terms.
        cluster.expect_one_leader();
        let limit = cluster.newest_term().0.saturating_mul(12).saturating_add(30);
        cluster.expect_within_budget(
            Resource::Requests,
            "requests before the first command",
            cluster.without_answers(cluster.requests_served()),
            limit,
            "12 for the elections of each term, and 30 for half a second of heartbeats",
        );

        // Twelve commands must take little more than one request for each command and follower.
        cluster.in_one_term("twelve commands are agreed on", count_commands);

        // With nothing to do, the leader must send only heartbeats, and not too often.
        let before = cluster.requests_served();
        cluster.sleep(Duration::from_secs(1));
        cluster.expect_within_budget(
            Resource::Requests,
            "requests while idle",
            cluster.without_answers(cluster.requests_served() - before),
            60, // the limit of the Go test
            "30 heartbeats a second to each of 2 followers, for 1 s",
        );
    });
}

/// Gives the leader twelve commands back to back, and checks how many requests it takes to commit them. Returns `None`
/// if the leader changed in the meantime.
fn count_commands(cluster: &Cluster) -> Option<()> {
    const COMMANDS: u64 = 12;
    let leader = cluster.expect_one_leader();
    // All delays are equal, so messages arrive in order, and followers reject none from a leader that pipelines.
    let even = DelayRange::micros(300, 300);
    cluster.set_conditions(Conditions { delay: even, ..Conditions::reliable() });
    let before = cluster.requests_served();

    // The commands must get consecutive indexes.
    let started: Vec<EntryId> =
        (0..COMMANDS).map(|_| cluster.propose(leader)).collect::<Option<_>>()?;
    let first = started[0];
    for (id, n) in started.iter().zip(0..) {
        if id.term != first.term {
            return None;
        }
        cluster.expect_index(id.index, LogIndex(first.index.0.saturating_add(n)));
    }

    // All three servers must apply them, within the limit on requests.
    for id in &started {
        cluster.expect_applied_in(first.term, id.index, 3)?;
    }
    let spent = cluster.without_answers(cluster.requests_served() - before);
    if cluster.newest_term() > first.term {
        return None;
    }
    cluster.expect_within_budget(
        Resource::Requests,
        "requests for 12 commands",
        spent,
        // The limit of the Go test. A leader that pipelines sends a few more than one that batches.
        3 * (COMMANDS + 2),
        "each command goes to two followers, plus a 50 % margin for heartbeats",
    );
    Some(())
}

/// Servers apply the same commands, of any size, while leaders come and go; afterwards they converge without a new
/// command, and each of them can lead (Raft 5.3, 5.4).
///
/// Many runs interrupt a server in the middle of an exchange: they hold back a message or a task, change the term or
/// the leader, and then let it continue. Others have many short-lived leaders, keep a server away while the log grows,
/// or test one rule of Figure 2 with a directed scenario. Commands may be empty, identical or larger than a megabyte.
/// No server crashes.
///
/// Then the faults end. The followers must catch up with the leader before the test submits anything new, and must then
/// commit another command. Some runs repeat this with a bare majority, or with other leaders.
#[test]
fn generated_runs() {
    let lab =
        lab("3B", "generated runs").worth(4, &[TWO_LEADERS_COMMIT, ENTRY_REPLACED, RULES_TESTED]);
    generated::setup(lab, Part::Log, 12).run(|cluster| {
        // Each command must be delivered with the term of its entry, and only once.
        cluster.enforce(requirements::APPLIED_TERM);
        cluster.enforce(requirements::APPLIED_ONCE);
        generated::raft(cluster, Part::Log);
    });
}
