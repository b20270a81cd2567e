//! These tests end with a crash of all servers, as described in `raft_3C.rs`.

use std::time::Duration;

use labrpc::DelayRange;
use labtester::expect::ELECTION_TIMEOUT;
use labtester::premises::{ENTRY_REPLACED, LEADER_REPLACED};
use labtester::{Cluster, Failure, titles};
use raftapi::{LogIndex, ServerId};

use super::{lab_3c, restart_and_connect};
use crate::endings::OUTAGE_SURVIVED;

/// An entry from an earlier term is not committed by counting replicas. The test plays the scenes of Figure 8, whose
/// S1 to S5 are called `a` to `e` here (Raft 5.4.2).
#[test]
#[expect(clippy::many_single_char_names, reason = "`a` to `e` stand for the figure's S1 to S5")]
fn copies_of_an_old_entry_commit_nothing() {
    lab_3c("Figure 8, scene by scene")
        .worth(1, &[OUTAGE_SURVIVED, LEADER_REPLACED])
        .servers(5)
        .run(|cluster| {
            cluster.expect_agreement_of(5);

            // (a) The leader replicates an entry to one follower only.
            let a = cluster.expect_one_leader();
            let [b, c, d, e] = [1, 2, 3, 4].map(|steps| cluster.after(a, steps));
            cluster.disconnect_each(&[c, d, e]);
            cluster.propose(a);
            cluster.sleep(ELECTION_TIMEOUT / 2);

            // (b) It crashes. Another server is elected without it, and accepts another entry for the same
            // index, which no other server gets.
            cluster.crash(a);
            cluster.disconnect(b);
            cluster.connect_each(&[c, d, e]);
            let e = cluster.expect_one_leader();
            cluster.disconnect(e);
            cluster.propose(e);
            cluster.sleep(ELECTION_TIMEOUT / 10); // until it is saved
            cluster.crash(e);

            // (c) The servers with the first entry return. One of them is elected, and replicates that entry to a
            // majority. It has no entry from its own term, so it must not commit anything.
            restart_and_connect(cluster, a);
            cluster.connect(b);
            cluster.expect_one_leader();
            cluster.sleep(ELECTION_TIMEOUT);

            // (d) Both crash, and the second entry's leader returns. Its log is the newest: it wins, and
            // overwrites the first entry. The checker reports any server that has applied that entry.
            cluster.crash(a);
            cluster.crash(b);
            restart_and_connect(cluster, e);
            cluster.expect_agreement_of(3);

            // The first two restart, and must replace the first entry too.
            restart_and_connect(cluster, a);
            restart_and_connect(cluster, b);
            cluster.expect_agreement_of(5);
        });
}

/// A server that is elected again ignores replies to requests from its earlier leadership: they describe a log that
/// the follower may no longer have (Raft 5.3, Figure 2: reinitialized after election). If they counted, the leader
/// would commit entries that only two of five servers have.
#[test]
fn replies_to_an_earlier_leadership_are_ignored() {
    lab_3c("replies to an earlier leadership")
        .worth(1, &[OUTAGE_SURVIVED, ENTRY_REPLACED])
        .servers(5)
        .run(|cluster| {
            cluster.expect_agreement_of(5);
            let first_leader = cluster.expect_settled_leader();
            let late_follower = cluster.after(first_leader, 1);
            let others = cluster.all_but(&[first_leader, late_follower]);

            // Partition the leader and one follower from the rest. Both store seven entries that cannot commit.
            cluster.split_off(&others);
            for _ in 0..7 {
                cluster.propose(first_leader);
            }
            cluster.sleep(SETTLED / 10);

            // The follower acknowledges an eighth, but that reply is held back for 7 to 10 s, whatever happens to the
            // link.
            let late_replies = cluster.delay_replies(late_follower, first_leader, OVER_ELECTIONS);
            cluster.propose(first_leader);

            // The other three elect a leader, and commit a different entry. The first leader rejoins without its
            // follower, and must replace its eight entries with that one.
            let (_, replaced_index) = accepted_by_one_of(cluster, &others, 3);
            cluster.disconnect(late_follower);
            drop(late_replies);
            cluster.heal();
            cluster.expect_applied(replaced_index, 4);

            // Commit two more commands. The first leader gets both, `lagging` misses the second, and `late_follower` is
            // still disconnected.
            let (second_leader, _) = accepted_by_one_of(cluster, &others, 4);
            let lagging = cluster.all_but(&[first_leader, second_leader, late_follower])[0];
            cluster.disconnect(lagging);
            accepted_by_one_of(cluster, &[first_leader, second_leader], 3);

            // Connect only those three. The first leader alone has all committed entries, so it must win a new term.
            cluster.expect_the_first_to_win([first_leader, late_follower, lagging]);

            // Give it four commands, which reach only `lagging`. Their indexes are among those that the delayed reply
            // acknowledges.
            cluster.disconnect(late_follower);
            for _ in 0..4 {
                cluster.propose(first_leader);
            }

            // Deliver the delayed reply now, because a leader that no majority answers may soon step down. The reply is
            // from an earlier term, so it must not count as a third copy of the new entries.
            cluster.deliver_early(SETTLED / 6);
            cluster.sleep(2 * SETTLED);

            // The other three take over, and commit a different command at the first of those indexes. If the first
            // leader has applied its own entry there, the checker reports the conflict.
            cluster.disconnect_each(&[first_leader, lagging]);
            cluster.connect_each(&cluster.all_but(&[first_leader, lagging]));
            cluster.expect_agreement_of(3);
            cluster.connect_all();
            cluster.expect_agreement_of(5);
        });
}

/// Gives a command to the leader among these servers, and waits until `appliers` servers have applied it.
/// Returns the leader and the index.
fn accepted_by_one_of(
    cluster: &Cluster,
    servers: &[ServerId],
    appliers: usize,
) -> (ServerId, LogIndex) {
    let step = Duration::from_millis(5);
    for _ in 0..AGREEMENT_LIMIT.as_millis() / step.as_millis() {
        let taken =
            servers.iter().find_map(|&server| Some((server, cluster.propose(server)?.index)));
        if let Some((leader, index)) = taken
            && cluster.applied_within(index, appliers, SETTLED)
        {
            return (leader, index);
        }
        cluster.sleep(step);
    }
    // Otherwise, another server may still lead.
    cluster.world().rely_on_all_faults();
    Failure::liveness(titles::NO_AGREEMENT)
        .servers(servers.iter().copied())
        .expected(format!(
            "{appliers} servers that can reach each other elect a leader, and apply a command, \
             within {} s (Raft 5.2, 5.3)",
            AGREEMENT_LIMIT.as_secs()
        ))
        .observed(format!(
            "no command given to {} was applied by all of them in time",
            labtester::text::list(servers)
        ))
        .raise()
}

/// Time for a leader's entries to reach all servers that it can reach: messages take half a millisecond at most.
const SETTLED: Duration = Duration::from_millis(300);

/// Delay of replies that are to arrive after an election or two.
const OVER_ELECTIONS: DelayRange = DelayRange::millis(7000, 10_000);

/// Time limit for an agreement, including elections.
const AGREEMENT_LIMIT: Duration = Duration::from_secs(20);
