//! Part 6D: membership changes (4).
//!
//! Each test has a pool of servers. `.servers(n)` sets the size of the pool, and `.voters(k)` makes the first `k`
//! servers the initial voters. By default, all servers are voters. Two steps appear in most tests:
//!
//! - `expect_change_to(voters, learners)` requests one change after another, retrying as an
//!   operator would, until a server delivers that configuration. New servers are added as learners
//!   first.
//! - `expect_members` does the same. It then checks that a removed leader steps down and that all
//!   connected members apply a new command, and returns the leader.
//!
//! The scripted tests end with the final checks described at the top of `raftext_6A.rs`, but the last step differs.
//! The tester changes the voters once more, and bare majorities of the new voters must commit without any other server.
//! That step meets the coverage condition `NEW_VOTERS_DECIDE`.

use labrpc::{Conditions, DelayRange};
use labrt::time::Duration;
use labtester::expect::AGREEMENT;
use raftapi::ServerId;
use raftext::Change;
use raftext_lab::generated::{self, Part};
use raftext_lab::premises::{
    CLIENTS_SERVED, LEADER_REMOVED, NEW_VOTERS_DECIDE, SNAPSHOT_INSTALLED,
};
use raftext_lab::{ExtCluster, HEARTBEAT, TIMEOUT, add_learner, lab};

mod learners;
mod partitions;

/// The servers S0, S1 and so on.
const S: [ServerId; 6] =
    [ServerId(0), ServerId(1), ServerId(2), ServerId(3), ServerId(4), ServerId(5)];

/// A cluster grows from one voter to five and shrinks again, while clients use it. At each size, a majority of the
/// voters is both necessary and sufficient for progress (4.1, 4.2).
#[test]
fn a_cluster_grows_and_shrinks() {
    let lab = lab("6D", "from one voter to five, and back");
    let lab = lab.worth(3, &[NEW_VOTERS_DECIDE, CLIENTS_SERVED]);
    lab.servers(5).voters(1).run(|cluster| {
        let mut rng = cluster.rng("majorities");
        for voters in [&S[..2], &S[..3], &S[..5], &S[1..5], &S[3..5], &S[4..5]] {
            // Change the voters while two clients read and write.
            let clients = cluster.start_clients(2, Duration::from_millis(20));
            cluster.expect_change_to(voters, &[]);
            clients.expect_linearizable();

            // Partition the new configuration. A minority of its voters must neither commit nor
            // elect a leader, even with all non-voters on its side. A bare majority must commit.
            let leader = cluster.expect_members(voters, &[]);
            cluster.expect_majorities_to_decide(leader, &mut rng);
        }
    });
}

/// A permanently failed server is replaced, and the cluster then survives the loss of another server (4.2).
#[test]
fn a_dead_server_is_replaced() {
    let lab = lab("6D", "a dead server is replaced").worth(1, &[NEW_VOTERS_DECIDE]);
    lab.servers(4).voters(3).run(|cluster| {
        // The leader crashes. The other two voters must replace it with the spare server, S3.
        let dead = cluster.expect_calm();
        cluster.crash(dead);
        let leader = cluster.expect_members(&cluster.all_but(&[dead]), &[]);

        // Crash a second original voter. The remaining one has a majority only if S3 counts.
        cluster.crash(if leader == S[3] { cluster.all_but(&[dead])[0] } else { leader });
        cluster.expect_progress_while("the new server and one old one are left");
    });
}

/// All voters are replaced, under load and with snapshots. The new voters keep working without any of the old ones,
/// even after a restart (4.3).
#[test]
fn every_server_is_replaced() {
    let lab = lab("6D", "every server is replaced").worth(2, &[LEADER_REMOVED, CLIENTS_SERVED]);
    lab.servers(6).voters(3).snapshot_every(5).run(|cluster| {
        // Let clients build up a log and snapshots, and then move from S0-S2 to S3-S5.
        let clients = cluster.start_clients(3, Duration::from_millis(100));
        cluster.sleep(2 * TIMEOUT);
        cluster.expect_members(&S[3..], &[]);

        // Crash the old voters and restart the new ones. The new voters are not in the initial configuration, so they
        // must recover the current configuration from disk.
        for &old_voter in &S[..3] {
            cluster.crash(old_voter);
        }
        for &new_voter in &S[3..] {
            cluster.reboot(new_voter);
        }
        cluster.expect_progress_while("the old servers are down, and the new ones have restarted");
        clients.expect_linearizable();
    });
}

/// A leader removes itself while reads are pending, and one of the remaining voters takes over (4.2.2).
#[test]
fn a_leader_removes_itself() {
    lab("6D", "the leader is removed").worth(2, &[LEADER_REMOVED]).servers(4).run(|cluster| {
        let delay = DelayRange::millis(2, 6);
        cluster.set_conditions(Conditions { delay, ..Conditions::reliable() });

        // Remove the leader three times, which shrinks the cluster from four voters to one.
        for _ in 0..3 {
            let leader = cluster.expect_calm();
            let others = cluster.other_voters(leader);

            // Reads keep arriving during the removal. They may be refused, but must not be stale.
            let reads = cluster.keep_reading(leader, Duration::from_millis(3));
            cluster.expect_change_to(&others, &[]);
            cluster.sleep(Duration::from_millis(30));
            drop(reads);

            // The old leader must step down, and its successor must answer reads.
            let new_leader = cluster.expect_members(&others, &[]);
            cluster.expect_read_succeeds(new_leader, "the old leader has been removed");
        }
    });
}

/// Removed servers that keep running do not disrupt the leader, whether or not they know that they were removed
/// (4.2.3).
#[test]
fn removed_servers_do_not_disturb() {
    let lab = lab("6D", "removed servers keep running").worth(2, &[NEW_VOTERS_DECIDE]);
    lab.servers(5).run(|cluster| {
        let leader = cluster.expect_calm();
        let [unaware, aware] = [1, 2].map(|steps| cluster.after(leader, steps));

        // Remove two followers. One is disconnected, so it still believes that it is a voter.
        cluster.disconnect(unaware);
        cluster.expect_members(&cluster.all_but(&[unaware, aware]), &[]);
        let leader = cluster.expect_calm();

        // Reconnect `unaware`. It gets no heartbeats, so it keeps timing out. The leader must not be deposed.
        cluster.connect(unaware);
        cluster.expect_leader_stays(leader, 6 * TIMEOUT, "removed servers keep running");

        // Both removed servers must be able to rejoin with their existing state.
        cluster.expect_members(&S[..5], &[]);
    });
}

/// A server with an outdated configuration still votes for a candidate that is missing from that configuration, and
/// then follows the new leader (4.1).
#[test]
fn a_server_follows_a_stranger() {
    let lab = lab("6D", "a server has missed changes").worth(1, &[NEW_VOTERS_DECIDE]);
    lab.servers(5).voters(3).run(|cluster| {
        cluster.expect_calm();

        // While S0 is down, S3 and S4 replace the other two voters.
        cluster.crash(S[0]);
        let leader = cluster.expect_members(&[S[0], S[3], S[4]], &[]);

        // Leave only S0 and one new voter running. S0's log is too short for S0 to win an election. S0 must therefore
        // vote for the new voter and accept its entries, although S0's configuration does not list that voter.
        for server in [S[1], S[2], leader] {
            cluster.crash(server);
        }
        cluster.reboot(S[0]);
        cluster
            .expect_progress_while("S0, which has missed the change, and one new voter are left");
        cluster.expect_members_to_follow();
    });
}

/// Snapshots preserve the configuration. A server that has installed a snapshot, or restarted from one, knows the
/// members when it becomes the leader (4.1; Raft 7).
#[test]
fn snapshots_keep_the_configuration() {
    let lab = lab("6D", "configurations in snapshots");
    let lab = lab.worth(3, &[NEW_VOTERS_DECIDE, SNAPSHOT_INSTALLED]);
    lab.servers(5).voters(3).snapshot_every(1).run(|cluster| {
        let mut rng = cluster.rng("majorities");
        cluster.expect_calm();

        // S0 misses a membership change, and the other servers compact that change out of their logs.
        cluster.disconnect(S[0]);
        cluster.expect_members(&[S[0], S[1], S[3]], &[S[4]]);
        outrun_absent_servers(cluster);

        // S0 can learn the configuration only from a snapshot. To check S0's configuration, the tester makes S0 the
        // leader and requests a small change. The rest of the configuration must stay the same.
        cluster.connect(S[0]);
        cluster.expect_members_to_follow();
        cluster.expect_to_know_the_members(S[0]);

        // A voter gets a snapshot twice. The copy arrives after a change, and must not bring the old members back.
        let leader = cluster.expect_calm();
        let voter = cluster.other_voters(leader)[0];
        cluster.leave_behind(leader, voter);
        let duplicate_delay = DelayRange::millis(3000, 3000);
        cluster.set_conditions(Conditions {
            duplicate: 1.0,
            duplicate_delay,
            ..Conditions::reliable()
        });
        cluster.expect_members_to_follow();
        cluster.set_conditions(Conditions::reliable());
        cluster.expect_members(&[S[0], S[1], S[3]], &[S[2], S[4]]);
        cluster.deliver_early(Duration::ZERO);
        cluster.expect_to_know_the_members(voter);

        // After a restart, every server must recover the configuration from its own snapshot.
        for server in cluster.servers() {
            cluster.reboot(server);
        }
        cluster.expect_members_to_follow();
        cluster.expect_to_know_the_members(S[1]);
        cluster.expect_majorities_to_decide(cluster.expect_calm(), &mut rng);
    });
}

/// Commits enough entries that a disconnected server will need a snapshot.
///
/// A solution may keep some entries that its snapshot covers: a few on disk, or many in memory. The disconnected server
/// must not be able to catch up from those entries. This function therefore commits 20 commands to push the entries off
/// the disks, and restarts the connected servers to clear their memory.
fn outrun_absent_servers(cluster: &ExtCluster) {
    for _ in 0..20 {
        cluster.expect_agreement_on(&cluster.command_of(200), 1, AGREEMENT);
    }
    cluster.expect_calm();
    for server in cluster.connected() {
        cluster.reboot(server);
    }
}

/// A membership change completes even if the leader crashes at any step of it (4.3).
#[test]
fn a_change_survives_its_leader() {
    let lab = lab("6D", "the leader crashes during a change").worth(2, &[NEW_VOTERS_DECIDE]);
    lab.servers(5).voters(3).snapshot_every(2).run(|cluster| {
        cluster.set_conditions(Conditions {
            delay: DelayRange::millis(5, 5),
            ..Conditions::reliable()
        });

        // The tester normally submits commands while it waits for a change, which can help the change to complete. In
        // this test, it submits one only if the leader has not yet committed an entry in its term.
        cluster.withhold_commands();
        let (mut voters, mut learners) = (S[..3].to_vec(), S[3..5].to_vec());
        for trips in 0..5 {
            let leader = cluster.expect_members(&voters, &learners);
            // The two learners take the places of two voters, one of which may be the leader.
            voters.rotate_left(1);
            voters[1..].swap_with_slice(&mut learners);

            // Request the change, and crash the leader partway through the change. Each round waits 5 ms (one message
            // delay) longer before the crash.
            cluster.change_voters(leader, &voters);
            cluster.sleep(Duration::from_millis(2 + 5 * trips));
            cluster.crash(leader);
            // The next leader must complete the change by itself, rather than waiting for a client's command.
            cluster.expect_change_to(&voters, &[]);
            cluster.expect_progress_while("the leader has crashed during a change");
            cluster.expect_members(&voters, &[]);
            cluster.reboot(leader);
        }
    });
}

/// In a cluster of two, the leader removes itself and restarts before the change is complete. It may have the longer
/// log, so it may have to campaign even though it is not a voter in its latest configuration (4.2.2).
#[test]
fn a_removed_server_may_have_to_campaign() {
    lab("6D", "a removed leader restarts").worth(1, &[LEADER_REMOVED]).servers(2).run(|cluster| {
        cluster.set_conditions(Conditions {
            delay: DelayRange::millis(5, 5),
            ..Conditions::reliable()
        });
        for trips in 0..4 {
            // Ask the leader to remove itself, and then restart it. Each round waits 5 ms (one message delay) longer
            // before the restart. If the other server lacks the leader's last entry, only the old leader can win the
            // next election.
            let leader = cluster.expect_members(&S[..2], &[]);
            cluster.change_voters(leader, &[cluster.after(leader, 1)]);
            cluster.sleep(Duration::from_millis(2 + 5 * trips));
            cluster.crash(leader);
            cluster.sleep(Duration::from_millis(10));
            cluster.reboot(leader);
            cluster.expect_progress_while("a leader of two has restarted during its own removal");
        }

        // Without faults, the removal must succeed.
        remove_the_leader(cluster, &S[..2]);
    });
}

/// Checks that the leader of these voters can be removed when nothing fails. Some tests interrupt a leader's removal.
/// Without this check, a solution could pass those tests by always refusing to remove the leader.
fn remove_the_leader(cluster: &ExtCluster, voters: &[ServerId]) {
    let leader = cluster.expect_members(voters, &[]);
    cluster.expect_members(&cluster.other_voters(leader), &[]);
}

/// A server completes a change that it knows only from a snapshot, even after a restart (4.3).
#[test]
fn a_snapshot_may_end_in_the_middle_of_a_change() {
    let lab = lab("6D", "a snapshot of a joint configuration");
    let lab = lab.worth(1, &[NEW_VOTERS_DECIDE, SNAPSHOT_INSTALLED]);
    lab.servers(4).voters(3).snapshot_every(1).run(|cluster| {
        // S3 joins as a learner after the others have compacted their logs, so it needs a snapshot.
        let heir = S[3];
        cluster.disconnect(heir);
        outrun_absent_servers(cluster);
        cluster.connect(heir);
        let leader = cluster.expect_members(&S[..3], &[heir]);

        // Request that `heir` become a voter, and disconnect `heir` until the first step of that change is committed.
        // With joint consensus, the first step is the joint configuration.
        let before = cluster.configuration();
        cluster.change_voters(leader, &S[..4]);
        cluster.disconnect(heir);
        cluster.wait_for(HEARTBEAT, || (cluster.configuration() != before).then_some(()));

        // Connect the leader only to `heir`, so that `heir` gets a snapshot with the first step of the change. These
        // two servers are too few to commit anything more. Then crash the leader, and restart `heir`.
        let first_step = cluster.highest_applied();
        cluster.link_only(&[leader, heir]);
        cluster.connect(heir);
        cluster.wait_until_applied(heir, first_step, HEARTBEAT);
        cluster.crash(leader);
        cluster.reboot(heir);
        cluster.heal();

        // Give `heir` the first chance to be elected. Whoever leads must complete the change.
        let others_wait = cluster.lose_requests_of(&cluster.all_but(&[heir]));
        cluster.wait_for_leader(&[heir], 3 * TIMEOUT);
        drop(others_wait);
        cluster.reboot(leader);
        cluster.expect_members(&S[..4], &[]);
    });
}

/// Invalid requests, and requests that would not change the configuration, do no harm.
#[test]
fn odd_requests_do_no_harm() {
    lab("6D", "odd requests").worth(1, &[NEW_VOTERS_DECIDE]).servers(5).voters(3).run(|cluster| {
        let leader = cluster.expect_members(&S[..3], &[S[3]]);
        let nobody = ServerId(cluster.len());

        // Each request is invalid or changes nothing. S0 to S2 are voters, S3 is a learner, S4 is not a member, and
        // `nobody` does not exist.
        let requests = [
            Change::SetVoters([].into()),
            Change::SetVoters([S[0], S[1], S[2], nobody].into()),
            Change::SetVoters([S[0], S[1], S[2]].into()),
            add_learner(nobody),
            add_learner(S[0]),
            add_learner(S[3]),
            Change::RemoveLearner(S[1]),
            Change::RemoveLearner(S[4]),
        ];

        // The leader may accept or refuse each one, but four servers must keep applying commands.
        for request in &requests {
            cluster.change(leader, request);
            cluster.expect_agreement_of(4);
        }

        // Make a real change and revert it, to check that the leader's configuration is intact.
        cluster.expect_to_know_the_members(leader);
    });
}

/// While rival leaders change the membership, Raft's properties hold, no read is stale, and the service is
/// linearizable. A leader that keeps its majority does not step down during changes (4). The runs include crashes,
/// snapshots, transfers and leases.
///
/// The seed chooses the pool of servers, the initial voters, and some of these situations:
///
/// - One leader makes dozens of changes, often with a bare majority, and must stay the leader.
/// - A leader begins a change while it can reach a majority of the old voters but not of the new voters, or vice versa.
/// - An isolated leader begins a change, and the change is later overwritten. That leader must forget the change.
/// - A voter is removed and returns as a learner. Delayed messages from its time as a voter must not make it campaign.
/// - Changes are requested in situations from the earlier parts: delayed elections, short-lived or
///   replaced leaders, interrupted exchanges and the faults of Lab 3.
///
/// The faults then end. The cluster must commit a command and complete any unfinished change. Many
/// runs finish with further changes, to check which configuration the servers use.
#[test]
fn generated_runs() {
    let lab = lab("6D", "generated runs").worth(5, &[NEW_VOTERS_DECIDE, CLIENTS_SERVED]);
    lab.generated(Part::Membership, 17).run(|cluster| generated::play(cluster, Part::Membership));
}

/// No two leaders commit different entries, even if short-lived leaders begin conflicting membership changes on
/// opposite sides of a partition (4.1, including its 2015 correction; 4.3).
///
/// Each run has up to six leaders in a row. Soon after its election, each leader is partitioned off with a few servers,
/// and is given a membership change and a command. The other side of the partition then elects the next leader. The
/// tester favours changes that could give both sides a majority.
///
/// In the end the partition heals, and the cluster must commit a command and complete any unfinished change. Most runs
/// then make one more change, after which a bare majority of the new voters must be able to commit.
#[test]
fn generated_rivals() {
    let lab = lab("6D", "generated runs with rival changes").worth(3, &[NEW_VOTERS_DECIDE]);
    lab.generated(Part::Rivals, 8).run(|cluster| generated::play(cluster, Part::Rivals));
}
