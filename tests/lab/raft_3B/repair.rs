//! These tests share the ending described in `raft_3B.rs`.

use std::time::Duration;

use labrpc::DelayRange;
use labrt::node::Node;
use labrt::sim;
use labtester::cluster::LinkConditions;
use labtester::expect::{AGREEMENT, ELECTION_TIMEOUT, PROGRESS};
use labtester::premises::{COMMAND_APPLIED, ENTRY_REPLACED, LEADER_REPLACED, TWO_LEADERS_COMMIT};
use labtester::{Cluster, Gaps, requirements};
use raftapi::ServerId;
use rand::RngExt as _;

use super::lab_3b;
use super::{disconnect_a_follower, propose_many};

/// A follower that has to reject every AppendEntries does not become a candidate (Raft 5.2, 5.3). It lacks entries,
/// and its replies are so late that the leader does not learn which ones.
#[test]
fn a_follower_that_rejects_entries_still_follows() {
    lab_3b("a follower that has to reject all entries").worth(1, &[COMMAND_APPLIED]).run(
        |cluster| {
            // A follower must not start an election just after it has heard from its leader.
            cluster.enforce(requirements::ELECTION_TIMER);

            // A follower misses four commands, and all its replies from now on take 6 to 7 s.
            let follower = disconnect_a_follower(cluster);
            let late = DelayRange::millis(6000, 7000);
            let others = [1, 2].map(|steps| cluster.after(follower, steps));
            let late_replies: Vec<_> = others
                .into_iter()
                .map(|other| cluster.delay_replies(follower, other, late))
                .collect();

            // It returns, and has to reject entries that do not follow on from its log. The leader does not hear the
            // rejections in time to back up. Its requests must still reset the follower's election timer.
            cluster.connect(follower);
            cluster.sleep(4 * ELECTION_TIMEOUT);

            // Once replies are prompt again, the follower must catch up.
            drop(late_replies);
            cluster.expect_agreement_of(3);
        },
    );
}

/// If only one of four connected servers has all committed entries, the others cannot win an election, and must not
/// keep that server from winning (Raft 5.4.1). It may be a leader that was deposed while its tasks were paused.
#[test]
fn the_only_server_that_can_win_is_elected() {
    let lab =
        lab_3b("only one server can win the election").worth(1, &[TWO_LEADERS_COMMIT]).servers(7);
    lab.virtual_time_only().time_limit(Duration::from_mins(6)).run(|cluster| {
        cluster.expect_agreement_of(7);

        // The outcome depends on whose timer runs out first, so repeat the situation many times.
        for _ in 0..24 {
            only_one_can_win(cluster);
        }
        for round in 0..8 {
            only_a_deposed_leader_can_win(cluster, round);
        }
    });
}

/// Leaves a bare majority in which only one server is up to date, and expects it to be elected.
fn only_one_can_win(cluster: &Cluster) {
    // Three followers miss a committed command.
    let leader = cluster.expect_one_leader();
    let [up_to_date, lagging] =
        [[0, 1, 2], [3, 4, 5]].map(|steps| steps.map(|steps| cluster.after(leader, steps)));
    cluster.disconnect_each(&lagging);
    cluster.expect_agreement_of(4);

    // Bring them back, and take away all but one of the servers that have the command. That server must refuse to vote
    // for them, and needs all their votes. It must get to campaign and win, however often they campaign.
    cluster.disconnect_each(&up_to_date);
    cluster.connect_each(&lagging);
    cluster.expect_one_leader();

    // Reunite the cluster for the next round.
    cluster.connect_each(&up_to_date);
    cluster.expect_agreement_of(7);
}

/// Deposes a leader while some of its tasks are paused, and leaves it as the only server that can win. It must campaign
/// again, whatever those tasks were about to do (Raft 5.2).
fn only_a_deposed_leader_can_win(cluster: &Cluster, round: u32) {
    // The leader gets an entry that no other server has, and the others elect a successor.
    let old_leader = cluster.expect_one_leader();
    cluster.disconnect(old_leader);
    cluster.propose(old_leader);
    let successor = cluster.expect_one_leader();

    // Keep three of the followers. They have a newer term than the old leader, but a shorter log.
    let followers = cluster.all_but(&[old_leader, successor]);
    cluster.disconnect(successor);
    cluster.disconnect_each(&followers[3..]);

    // Their requests depose the old leader. It refuses its vote, so only stepping down can start its election timer.
    let resumes_at = pause_some_tasks(cluster, old_leader, round);
    cluster.connect(old_leader);
    cluster.sleep(resumes_at.saturating_sub(sim::elapsed()));
    cluster.expect_agreement_on(&cluster.command(), 4, PROGRESS);

    cluster.connect_all();
    cluster.expect_agreement_of(7);
}

/// Watches a server for a few heartbeats, and pauses some of its tasks just before they use a lock or a channel. Returns
/// the time at which they resume.
fn pause_some_tasks(cluster: &Cluster, server: ServerId, round: u32) -> Duration {
    let resumes_at = sim::elapsed() + ELECTION_TIMEOUT * 3 / 2;
    let (name, mut rng) = (server.to_string(), cluster.rng(&format!("pauses {round}")));
    // Most steps pass, so that a task is not always caught at its first one.
    let length = move || {
        let is_caught = *Node::current().name() == name && rng.random_bool(0.3);
        is_caught.then(|| resumes_at.saturating_sub(sim::elapsed()))
    };
    let tasks = format!("for 1.5 s, some tasks of {server}");
    cluster.world().hold_up(&tasks, Gaps::BeforeSteps("raft/src"), Box::new(length));
    cluster.sleep(ELECTION_TIMEOUT * 4 / 10);
    sim::remove_pause_hook();
    resumes_at
}

/// An old leader returns with many entries that no other server has, and receives heartbeats from a new leader that
/// has nothing to send. The heartbeats must not commit the stale entries (Figure 2, AppendEntries rule 5: the lower of
/// leaderCommit and the last *new* entry).
#[test]
fn heartbeats_commit_no_stale_entries() {
    lab_3b("heartbeats after many stale entries").worth(1, &[ENTRY_REPLACED]).run(|cluster| {
        // `start` must return promptly, even on a leader whose calls to its followers hang.
        cluster.enforce(requirements::PROMPT_START);
        cluster.expect_agreement_of(3);

        // Cut the leader off, and give it thirty commands. The others commit ten different ones at the same indexes.
        let old_leader = cluster.expect_settled_leader();
        cluster.disconnect(old_leader);
        propose_many(cluster, old_leader, 30);
        for _ in 0..10 {
            cluster.expect_agreement_of(2);
        }
        // Some leaders consider a silent follower down after a while, and then send it only heartbeats.
        cluster.sleep(2 * ELECTION_TIMEOUT);

        // The old leader returns, and sees a commit index that covers ten of its stale entries. It must not apply
        // those, but wait for the entries that replace them.
        cluster.connect(old_leader);
        cluster.sleep(2 * ELECTION_TIMEOUT);
        cluster.expect_agreement_of(3);
    });
}

/// Replies that a follower sent while it lagged behind arrive after it has caught up. They must not make the leader
/// resend anything (Raft 5.3).
#[test]
fn late_replies_cause_no_resending() {
    lab_3b("late replies of a follower that lagged")
        .worth(1, &[COMMAND_APPLIED, LEADER_REPLACED])
        .servers(5)
        .run(|cluster| {
            // A follower misses ten commands. Then the leader is replaced, so that the new one has to probe that
            // follower's log.
            cluster.expect_agreement_of(5);
            let leader = cluster.expect_one_leader();
            let follower = cluster.after(leader, 1);
            cluster.disconnect(follower);
            for _ in 0..10 {
                cluster.expect_agreement_of(4);
            }
            cluster.disconnect(leader);
            cluster.expect_one_leader();
            cluster.connect(leader);

            // The follower returns and rejects the leader's first requests, but its replies take 2 to 4 s.
            let delay_replies = || -> Vec<LinkConditions> {
                let late = DelayRange::millis(2000, 4000);
                let others = cluster.all_but(&[follower]).into_iter();
                others.map(|other| cluster.delay_replies(follower, other, late)).collect()
            };
            let late_rejections = delay_replies();
            cluster.connect(follower);
            cluster.sleep(ELECTION_TIMEOUT); // its term may be newer, so that another server leads
            agree_without_one(cluster);

            // New replies are prompt again, so the follower catches up while the old rejections are still in flight.
            drop(late_rejections);
            cluster.expect_agreement_of(5);

            // Delay some of its acknowledgements too.
            let late_successes = delay_replies();
            agree_without_one(cluster);
            drop(late_successes);

            // Commit commands that are large enough for any resending to show, and few enough that the late replies are
            // still in flight afterwards.
            for _ in 0..4 {
                cluster.expect_agreement_on(&cluster.command_of(20_000), 5, AGREEMENT);
            }

            // The outdated replies arrive while the cluster is idle. The leader must keep sending nothing but
            // heartbeats.
            cluster.expect_only_heartbeats(3 * ELECTION_TIMEOUT);
        });
}

/// Commits five commands without waiting for the last server, with pauses so that the leader sends several requests.
fn agree_without_one(cluster: &Cluster) {
    for _ in 0..5 {
        cluster.expect_agreement_of(cluster.len() - 1);
        cluster.sleep(ELECTION_TIMEOUT / 10);
    }
}
