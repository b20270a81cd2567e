//! These tests end with a crash of all servers, as described in `raft_3C.rs`.

use std::time::Duration;

use labrpc::{Conditions, DelayRange};
use labrt::{sim, time};
use labstress::SlowDisks;
use labstress::generated::{self, Part};
use labtester::elections::SURELY_SAVED;
use labtester::expect::ELECTION_TIMEOUT;
use labtester::premises::{ENTRY_REPLACED, LEADER_REPLACED, TWO_LEADERS_COMMIT};
use labtester::task::poll;
use labtester::{Cluster, requirements};
use raftapi::ServerId;

use super::{crash_leaders, expect_recovery, lab_3c, restart_and_connect};
use crate::endings::OUTAGE_SURVIVED;

/// A server that crashes as soon as its vote has arrived does not vote for another candidate in the same term after
/// its restart: otherwise both might become leaders (Raft 5.2, Figure 2: votedFor).
///
/// The steps are generated, with three to five servers. The test delivers each message itself, and puts one voter
/// between two groups that each need its vote for a majority. The main scenario is:
///
/// 1. The voter grants its vote to a candidate from the first group.
/// 2. The voter crashes, and restarts from what it has saved.
/// 3. A candidate from the second group asks for its vote in the same term. The voter must refuse, or the checker finds
///    two leaders in that term.
///
/// Variants change what the voter handles before the crash, or restart a server that voted for itself or has just
/// learned of a newer term. In the last two, the voter's disk is slow, so a vote that is sent before it is saved is
/// lost. Afterwards the cluster must recover and commit a command, and survive this part's ending.
#[test]
fn a_vote_survives_a_crash() {
    let lab = lab_3c("crashes right after a vote").worth(1, &[OUTAGE_SURVIVED, LEADER_REPLACED]);
    generated::setup(lab, Part::Votes, 2).run(|cluster| generated::raft(cluster, Part::Votes));
}

/// A server that learned of a newer term from a candidate, but did not vote for it, still knows the term after a
/// crash (Raft 5.1, Figure 2: currentTerm).
#[test]
fn a_learned_term_survives_a_crash() {
    lab_3c("crash right after a newer term").worth(1, &[OUTAGE_SURVIVED]).run(|cluster| {
        cluster.expect_agreement_of(3);

        // Four times, a server learns of a newer term without voting, and restarts. It must come back in that term or a
        // later one.
        for _ in 0..4 {
            crash_after_a_newer_term(cluster);
        }
    });
}

/// Restarts a follower just after a candidate that it rejects has told it of a newer term.
fn crash_after_a_newer_term(cluster: &Cluster) {
    // A disconnected server misses a command, and raises its term by starting election after election.
    let leader = cluster.expect_one_leader();
    let [follower, candidate] = [1, 2].map(|steps| cluster.after(leader, steps));
    cluster.disconnect(candidate);
    cluster.expect_agreement_of(2);
    cluster.sleep(3 * ELECTION_TIMEOUT);

    // It returns, and gets no votes because its log is out of date. Wait until the follower has adopted its term.
    let newest_term = cluster.newest_term();
    cluster.connect(candidate);
    for _ in 0..200 {
        cluster.sleep(Duration::from_millis(5));
        if cluster.look(follower).is_some_and(|(term, _)| term >= newest_term) {
            break;
        }
    }

    // Give the follower time to save, and restart it. The checker fails the run if it comes back in an older term.
    cluster.sleep(SURELY_SAVED + Duration::from_millis(5));
    restart_and_connect(cluster, follower);
    cluster.expect_agreement_of(3);
}

/// An entry that replaces another is saved before it is acknowledged, even though the log does not grow (Raft 5.3,
/// Figure 2: log[]).
#[test]
fn a_replaced_entry_survives_a_crash() {
    lab_3c("crash right after an entry was replaced")
        .worth(1, &[OUTAGE_SURVIVED, ENTRY_REPLACED])
        .run(|cluster| {
            // Cut the leader off, and give it an entry that no other server gets.
            cluster.expect_agreement_of(3);
            let old_leader = cluster.expect_one_leader();
            cluster.disconnect(old_leader);
            cluster.propose(old_leader);

            // The others elect a new leader. The old one rejoins in place of the third server, and keeps its stale
            // entry for now, because the new leader has no entry at that index.
            let new_leader = cluster.expect_one_leader();
            let lagging = cluster.all_but(&[old_leader, new_leader])[0];
            cluster.disconnect(lagging);
            cluster.connect(old_leader);
            cluster.expect_settled_leader();

            // Commit a command at that index. It needs the old leader's acknowledgement, so that server replaces its
            // entry, and its log stays the same length. Restart it as soon as the command is applied.
            cluster.expect_agreement_of(1);
            cluster.restart(old_leader);

            // Pair it with the server that missed the command. Its disk must hold the replacement: otherwise the two
            // commit the stale entry, and the checker sees two commands at one index.
            cluster.disconnect(new_leader);
            cluster.connect_each(&[old_leader, lagging]);
            cluster.expect_agreement_of(2);

            // All three must agree in the end.
            cluster.connect(new_leader);
            cluster.expect_agreement_of(3);
        });
}

/// A follower that crashes right after it acknowledged entries still has them after its restart (Raft 5.3, Figure 2:
/// log[]). So does a leader that has counted its own copy. A candidate that restarts in the middle of an election does
/// not win with a minority (Raft 5.2). However slow the disks are, no vote or copy counts before it is saved.
#[test]
fn acknowledged_entries_survive_a_crash() {
    lab_3c("crashes right after entries")
        .worth(1, &[OUTAGE_SURVIVED, TWO_LEADERS_COMMIT])
        .servers(5)
        .run(|cluster| {
            // A restarted server must apply its log again from the first command.
            cluster.enforce(requirements::APPLIED_AGAIN);
            cluster.expect_agreement_of(5);

            // Leaders keep crashing, as in `figure_8`. In addition, one reply to AppendEntries in ten is followed at
            // once by a crash and restart of its sender. The leader counts that reply, so the entries must already be
            // on disk.
            let nemesis = cluster.crash_after_replies("Raft.AppendEntries", 0.1);
            crash_leaders(cluster, 500);

            // The crashes end. A random majority must commit a command while the other servers may still be down, and
            // then all five must.
            drop(nemesis);
            cluster.expect_progress_of_a_majority("survivors");
            expect_recovery(cluster);

            // Two servers may campaign at once, and then neither gets a vote. So try several times.
            for _ in 0..3 {
                restart_a_candidate_in_a_minority(cluster);
            }

            // So far, saves took no time. Now every disk is slow. In the election, the slowest is by turns that of a
            // candidate and that of a voter.
            for savers_ahead in [0, 1, 0, 1] {
                lead_on_slow_disks(cluster, savers_ahead);
                expect_recovery(cluster);
            }
        });
}

/// Lets a bare majority elect a leader and commit commands while every save is slow. Whatever they rely on must be on
/// their disks at that moment. They may take as long as they like.
fn lead_on_slow_disks(cluster: &Cluster, savers_ahead: usize) {
    // The old leader gets entries that no other server has. Then all servers crash.
    let old_leader = cluster.expect_settled_leader();
    cluster.disconnect(old_leader);
    for _ in 0..8 {
        cluster.propose(old_leader);
    }
    cluster.sleep(SURELY_SAVED);
    for server in cluster.servers() {
        cluster.crash(server);
    }

    let majority = [1, 2, 3].map(|steps| cluster.after(old_leader, steps));
    SlowDisks::during(cluster, |disks| {
        for server in majority {
            restart_and_connect(cluster, server);
        }
        let Some(leader) = disks.check_an_election(&majority, savers_ahead) else { return };

        // The old leader takes a follower's place, and learns the term. Its log is then first overwritten, and later
        // extended.
        cluster.disconnect(if leader == majority[0] { majority[1] } else { majority[0] });
        restart_and_connect(cluster, old_leader);
        cluster.sleep(ELECTION_TIMEOUT / 4);
        for slowest in [old_leader, leader] {
            disks.check_commits(leader, slowest);
        }
    });
}

/// Restarts a candidate that has two of five votes. It can reach only the server that has already voted for it, so it
/// must not become leader.
fn restart_a_candidate_in_a_minority(cluster: &Cluster) {
    // Cut the leader off, and catch the first candidate while its requests are in flight. The other four stay connected
    // until then, because a server with pre-vote campaigns only if it reaches a majority.
    let leader = cluster.expect_settled_leader();
    let (old_term, others) = (cluster.newest_term(), cluster.all_but(&[leader]));
    let delay = DelayRange::millis(20, 20);
    cluster.set_conditions(Conditions { delay, ..Conditions::reliable() });
    cluster.disconnect(leader);
    let campaigns = |server: &_| cluster.look(*server).is_some_and(|(term, _)| term > old_term);
    poll(5 * ELECTION_TIMEOUT, Duration::from_millis(10), || others.iter().any(campaigns));

    if let Some(candidate) = others.iter().copied().find(campaigns) {
        // Leave it with one voter, and wait for that vote.
        cluster.disconnect_each(&cluster.all_but(&[leader, candidate])[1..]);
        cluster.sleep(ELECTION_TIMEOUT / 10);

        // The voter may grant its vote again after a restart, but that is still the same vote.
        if cluster.leader_now().is_none() {
            restart_without_losing_requests(cluster, candidate);
            for wait in [ELECTION_TIMEOUT / 10, ELECTION_TIMEOUT] {
                cluster.sleep(wait);
                cluster.expect_no_leader();
            }
        }
    }

    cluster.set_conditions(Conditions::reliable());
    expect_recovery(cluster);
}

/// Restarts and connects a server. Its tasks start a millisecond late, so that they send nothing before it is connected.
fn restart_without_losing_requests(cluster: &Cluster, server: ServerId) {
    sim::at_pause_points("raft/src", |point| {
        if point.opening.is_none() {
            time::sleep(Duration::from_millis(1));
        }
    });
    restart_and_connect(cluster, server);
    sim::remove_pause_hook();
}
