//! Membership changes that begin on one side of a partition.

use labrpc::DelayRange;
use labrt::time::Duration;
use raftapi::ServerId;
use raftext::Change;
use raftext_lab::premises::{LEADER_REMOVED, NEW_VOTERS_DECIDE};
use raftext_lab::{ExtCluster, HEARTBEAT, TIMEOUT, add_learner, lab};

use super::{S, remove_the_leader};

/// A leader in a minority partition cannot gain a majority by removing the other servers one by one, because it begins
/// a change only after the previous one is committed (4.1).
#[test]
fn an_isolated_leader_cannot_shrink_its_cluster() {
    let lab = lab("6D", "a leader removes the others").worth(2, &[NEW_VOTERS_DECIDE]);
    lab.servers(5).run(|cluster| {
        for companions in [0, 1] {
            let old_leader = cluster.expect_members(&S[..5], &[]);
            let first = |count| (0..count).map(|steps| cluster.after(old_leader, steps));
            let side: Vec<ServerId> = first(1 + companions).collect();

            // Cut the leader off, alone or with one follower, and ask it to drop one voter after
            // another until only it is left.
            cluster.split_off(&side);
            for keep in [4, 3, 2, 1, 1] {
                cluster.change(old_leader, &Change::SetVoters(first(keep).collect()));
                cluster.sleep(Duration::from_millis(2));
            }

            // The isolated leader cannot commit even the first change, so it must not commit a command either. Once the
            // majority has elected a new leader, the old one must not return a stale read.
            cluster.expect_no_commit_by_a_minority(old_leader, &side);
            cluster.write_behind(old_leader);
            cluster.sleep(HEARTBEAT);
            cluster.heal();
            cluster.expect_members_to_follow();

            // If the changes were lost, try to transfer leadership back to the old leader. That server must have
            // forgotten the changes too.
            if cluster.voters() == S[..5] {
                cluster.try_transfer(cluster.expect_quiet_recovery(), old_leader, HEARTBEAT);
            }
        }
    });
}

/// A leader that removes itself does not count itself towards the new majority (4.2.2).
#[test]
fn a_removed_leader_does_not_count() {
    let lab = lab("6D", "a removed leader and one follower").worth(1, &[LEADER_REMOVED]);
    lab.servers(4).run(|cluster| {
        let leader = cluster.expect_calm();

        // The leader removes itself while it can reach only one follower. The two are not a majority of the four old
        // voters. They would be a majority of the three new voters only if the leader counted itself.
        change_on_one_side(
            cluster,
            leader,
            &[cluster.after(leader, 1)],
            &cluster.all_but(&[leader]),
        );

        // The leader removes itself again, this time from three voters. The leader and the one follower that it can
        // reach are a majority of the old voters, but not of the new ones.
        let leader = cluster.expect_members(&S[..3], &[]);
        let others = [1, 2].map(|steps| S[(leader.0 + steps) % 3]);
        change_on_one_side(cluster, leader, &others[..1], &others);

        // Without a partition, the removal must succeed.
        remove_the_leader(cluster, &S[..3]);
    });
}

/// Neither the old voters nor the new voters can complete a change alone, even if one of the two sets has only a single
/// server (4.1, 4.3).
#[test]
fn a_change_needs_the_old_and_the_new_voters() {
    let lab = lab("6D", "old voters against new ones").worth(3, &[NEW_VOTERS_DECIDE]);
    lab.servers(5).voters(1).run(|cluster| {
        // The only voter is isolated, and asked to add two more. It is a majority of the old voters, but not of the
        // new ones.
        let leader = cluster.expect_members(&S[..1], &S[1..3]);
        change_on_one_side(cluster, leader, &[], &S[..3]);

        // An isolated leader is asked to become the only voter. It is a majority of the new voters, but not of the old
        // ones.
        let leader = cluster.expect_members(&S[..3], &[]);
        change_on_one_side(cluster, leader, &[], &[leader]);

        // The leader is asked to replace the other two voters with two learners, and can reach only those learners.
        let leader = cluster.expect_members(&S[..3], &S[3..5]);
        change_on_one_side(cluster, leader, &S[3..5], &[leader, S[3], S[4]]);

        // The leader is asked to replace the other two voters with two learners again. This time it can reach one of
        // those voters, but neither learner.
        let leader = cluster.expect_members(&S[..3], &S[3..5]);
        change_on_one_side(cluster, leader, &[S[(leader.0 + 1) % 3]], &[leader, S[3], S[4]]);
    });
}

/// Cuts off `leader` and its `companions` from the other servers. Then asks the leader to make `voters` the new set of
/// voters. Each side of the partition may commit only if it has every majority that its configuration requires.
fn change_on_one_side(
    cluster: &ExtCluster,
    leader: ServerId,
    companions: &[ServerId],
    voters: &[ServerId],
) {
    let side = [&[leader], companions].concat();
    let highest = cluster.highest_applied();
    cluster.split_off(&side);

    // Request the change twice, since a solution may make it in several steps. After each request, submit a command
    // and check that a minority does not commit it.
    for _ in 0..2 {
        cluster.change_voters(leader, voters);
        cluster.expect_no_commit_by_a_minority(leader, &side);
    }
    cluster.expect_no_change_by_a_minority(highest, &side);
    cluster.expect_to_commit_or_refuse(&side, highest);

    // Restart the servers on the leader's side of the partition, so that they use their saved configuration. Then
    // submit a command to the leaders on both sides. A minority must still be unable to commit.
    for &server in &side {
        cluster.reboot(server);
    }
    cluster.sleep(2 * TIMEOUT);
    for (_, leader) in cluster.leaders() {
        let own_side = if side.contains(&leader) { side.clone() } else { cluster.all_but(&side) };
        cluster.expect_no_commit_by_a_minority(leader, &own_side);
    }

    // Whether the change survives or is overwritten, the cluster must recover.
    cluster.heal();
    cluster.expect_progress_while("a partition has ended, during which a change was begun");
}

/// If an uncommitted configuration entry is deleted from a log, the previous configuration applies again (4.1). A
/// snapshot that was taken while the entry was in the log must also contain the previous configuration.
#[test]
fn an_overwritten_change_is_forgotten() {
    let lab = lab("6D", "a change is overwritten").worth(2, &[NEW_VOTERS_DECIDE]);
    lab.servers(5).snapshot_every(1).run(|cluster| {
        // First, while snapshots are small. A leader may ask whether a large one is needed before it sends it.
        install_a_snapshot_before_a_change(cluster);
        for (restarts, is_sent) in [(false, false), (true, false), (false, true)] {
            let old_leader = cluster.expect_members(&S[..5], &[]);
            let [companion, removed] = [1, 2].map(|steps| cluster.after(old_leader, steps));

            // Stall the leader's service, so that it takes its next snapshot only once the membership change below is
            // in the log. The snapshot ends at an earlier index than the change, so it must not include the change.
            // In the last round, the leader instead has a snapshot already, and sends it while the change is uncommitted.
            let stall = (!is_sent).then(|| cluster.stall_service(old_leader));
            if is_sent {
                cluster.disconnect(companion);
            }
            cluster.expect_agreement_of(4);

            // The change reaches only one follower, so it cannot be committed.
            cluster.split_off(&[old_leader, companion]);
            cluster.change_voters(old_leader, &cluster.all_but(&[removed]));
            cluster.connect(companion);
            let is_level =
                cluster.wait_until_applied(companion, cluster.highest_applied(), TIMEOUT);
            cluster.world().count_moment("a follower catches up during a change", is_level);
            cluster.sleep(HEARTBEAT);
            drop(stall);
            cluster.sleep(HEARTBEAT);

            // Let the other three servers elect a leader, and give that leader a command. Stall all services so that
            // they take no snapshots. The new leader must then repair the logs of `old_leader` and `companion` by
            // sending entries.
            let stalls: Vec<_> = cluster
                .all_but(&[old_leader, companion])
                .into_iter()
                .map(|server| cluster.stall_service(server))
                .collect();
            if let Some(new_leader) =
                cluster.wait_for_leader(&cluster.all_but(&[old_leader, companion]), 4 * TIMEOUT)
            {
                cluster.propose(new_leader);
            }
            let own_stalls = [old_leader, companion].map(|server| cluster.stall_service(server));
            cluster.sleep(HEARTBEAT);

            // The new leader overwrites the change. In the second round, the old leader also
            // restarts.
            cluster.heal();
            cluster.sleep(2 * HEARTBEAT);
            if restarts {
                cluster.reboot(old_leader);
            }
            drop((stalls, own_stalls));

            // These two servers stored the overwritten change. Transfer the leadership to each in turn, and check that
            // its configuration has five voters again.
            for server in if is_sent { [companion, old_leader] } else { [old_leader, companion] } {
                cluster.expect_to_know_the_members(server);
            }
        }
    });
}

/// Sends a follower a snapshot that ends just before a configuration in its log. If the follower keeps that entry, it
/// must keep using the configuration (Raft Figure 13, step 6).
fn install_a_snapshot_before_a_change(cluster: &ExtCluster) {
    let leader = cluster.expect_members(&S[..3], &[]);
    let [follower, other] = [1, 2].map(|steps| S[(leader.0 + steps) % 3]);

    // `follower` stores a command and a change, but its replies are lost. `other` stores only the command.
    let lost = cluster.lose_replies(follower, leader);
    let late = cluster.delay_replies(other, leader, DelayRange::millis(1000, 1000));
    let await_entry = |server, append: &dyn Fn()| {
        let size = || cluster.persister(server).raft_state_size();
        let before = size();
        append();
        cluster.world().await_moment(
            "a follower stores an entry unnoticed",
            HEARTBEAT / 2,
            &|| size() > before,
        );
        cluster.sleep(Duration::from_millis(5));
    };
    await_entry(other, &|| _ = cluster.propose(leader));
    cluster.split_off(&[other]);
    await_entry(follower, &|| _ = cluster.change(leader, &add_learner(S[3])));

    // The late reply commits the command. The leader compacts it, and believes that `follower` needs the snapshot.
    cluster.link_only(&[]);
    drop((lost, late));
    cluster.deliver_early(Duration::ZERO);
    cluster.sleep(Duration::from_millis(15));
    cluster.split_off(&[other]);
    cluster.sleep(HEARTBEAT);
    cluster.heal();
    cluster.expect_to_know_the_members(follower);
}

/// Two servers have services that are slow to apply entries. These servers must not use an old configuration to elect
/// a second leader once the membership has changed twice (4.1).
#[test]
fn slow_services_elect_no_second_leader() {
    let lab = lab("6D", "slow services during changes").worth(1, &[NEW_VOTERS_DECIDE]);
    lab.servers(5).voters(3).run(|cluster| {
        let leader = cluster.expect_members(&S[..3], &S[3..5]);
        let [slow, behind] = [1, 2].map(|steps| S[(leader.0 + steps) % 3]);

        // Stop the services on `slow` and `behind` from reading their apply channels. These two followers still store
        // new entries, but cannot apply them.
        let stalls = [slow, behind].map(|server| cluster.stall_service(server));
        for _ in 0..3 {
            cluster.expect_agreement_of(3);
        }

        // Grow to four voters, and then to five. `behind` misses the second change entirely.
        cluster.expect_change_to(&S[..4], &S[4..5]);
        cluster.disconnect(behind);
        cluster.expect_change_to(&S[..5], &[]);
        cluster.sleep(HEARTBEAT);

        // `slow` and `behind` are a majority of the original three voters, but not of any later configuration. While
        // the other three commit a command, these two must not commit a different one.
        cluster.split_off(&[slow, behind]);
        cluster.connect(behind);
        cluster.expect_agreement_of(3);
        if let Some(rival) = cluster.wait_for_leader(&[slow, behind], 3 * TIMEOUT) {
            cluster.propose(rival);
        }
        cluster.sleep(HEARTBEAT);

        // Resume the services, which reveals any conflicting entry. All five must then agree.
        drop(stalls);
        cluster.sleep(HEARTBEAT);
        cluster.heal();
        cluster.expect_members_to_follow();
    });
}
