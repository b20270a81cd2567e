//! These tests end with a crash of all servers, as described in `raft_3D.rs`.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use labrpc::NetEventKind;
use labrt::{sim, time};
use labstress::SlowDisks;
use labtester::choices::ScenarioFault;
use labtester::expect::{AGREEMENT, ELECTION_TIMEOUT, PROGRESS};
use labtester::premises::{
    ENTRIES_DISCARDED, LEADER_REPLACED, RESTARTED_SERVER_APPLIES, SNAPSHOT_INSTALLED,
};
use labtester::{Cluster, Failure, Purpose, requirements, takes_snapshot_at, titles};
use raftapi::harness::Disk as _;
use raftapi::{LogIndex, ServerId};

use super::{
    COMMAND, MISSED, agree, agree_on_many, lab_3d, restart_all, restart_and_connect, start_many,
    take_snapshots, with_install,
};

/// A snapshot is saved as soon as it is taken, even if no other command follows (Raft 7).
#[test]
fn a_snapshot_is_saved_immediately() {
    lab_3d("a snapshot after the last command").worth(1, &[ENTRIES_DISCARDED]).run(|cluster| {
        // A snapshot must be in the persister within 100 ms after `snapshot` returns.
        cluster.enforce(requirements::PROMPT_SAVE);

        // For each server, commit commands until it takes a snapshot, and then stay idle while the tester checks its
        // disk. No later command causes a save that would hide a missing one.
        for server in cluster.servers() {
            while !takes_snapshot_at(server, agree(cluster, 3)) {}
            cluster.sleep(Duration::from_millis(500));
        }
    });
}

/// A server that crashes right after it acknowledged a snapshot still has it after its restart (Raft 7).
#[test]
fn an_acknowledged_snapshot_survives_a_crash() {
    with_install("crashes right after a snapshot")
        .worth(1, &[ENTRIES_DISCARDED, SNAPSHOT_INSTALLED])
        .run(|cluster| {
            for _ in 0..3 {
                // A follower is down for so many commands that it needs a snapshot.
                take_snapshots(cluster);
                let follower = cluster.after(cluster.expect_one_leader(), 1);
                cluster.crash(follower);
                agree_on_many(cluster, 2);
                let last = agree(cluster, 2);

                // It comes back, and crashes and restarts each time its reply to a snapshot is delivered. The leader
                // believes that reply, so the snapshot must already be on disk. The follower must then catch up.
                let nemesis = cluster.crash_after_replies("Raft.InstallSnapshot", 1.0);
                restart_and_connect(cluster, follower);
                // Each crash can leave a call hanging for seconds, so the deadline starts only when the crashes end.
                cluster.applied_within(last, 3, AGREEMENT);
                drop(nemesis);
                agree(cluster, 3);
            }

            // So far, saves took no time, so even one that began after the reply was done before the crash.
            expect_save_before_reply(cluster);
            for _ in 0..2 {
                install_on_a_slow_disk(cluster);
            }
            commit_on_slow_disks(cluster);
        });
}

struct Behind {
    leader: ServerId,
    follower: ServerId,
    /// The index of the last command.
    last: LogIndex,
}

/// Keeps a follower down for so many commands that it needs a snapshot, and restarts it without connecting it.
fn leave_a_follower_behind(cluster: &Cluster) -> Behind {
    let leader = cluster.expect_settled_leader();
    let follower = cluster.after(leader, 1);
    cluster.crash(follower);
    start_many(cluster, leader, MISSED);
    let last = agree(cluster, 2);
    cluster.restart(follower);
    Behind { leader, follower, last }
}

/// Checks that a follower with a slow disk has saved a snapshot by the time that it replies. A crash alone would not
/// show this, since some leaders send a snapshot again even if it was acknowledged.
fn expect_save_before_reply(cluster: &Cluster) {
    let Behind { follower, last, .. } = leave_a_follower_behind(cluster);
    let (term, disk) = (cluster.newest_term(), cluster.persister(follower));
    let what = format!("each save of {follower} takes 15 ms");
    let is_slow = cluster.world().injects(ScenarioFault::HOLD_UP, &what);
    let [is_slow, is_saved, is_early] = [is_slow, false, false].map(AtomicBool::new).map(Arc::new);

    let (slow, saved, snapshots) = (Arc::clone(&is_slow), Arc::clone(&is_saved), disk.snapshots());
    disk.before_save(move |_| {
        if slow.load(Relaxed) {
            time::sleep(Duration::from_millis(15));
        }
    });
    disk.on_save(move |disk| saved.store(disk.snapshots() > snapshots, Relaxed));

    // Only the last reply counts, because a snapshot may come in chunks.
    let (watched, early) = (cluster.downgrade(), Arc::clone(&is_early));
    let name = cluster.name_of(follower).to_owned();
    cluster.observe_messages(move |event| {
        if event.kind == NetEventKind::ReplySent
            && event.to == name
            && watched.upgrade().is_some_and(|it| it.purpose(event.method) == Purpose::Snapshot)
        {
            early.store(!is_saved.load(Relaxed), Relaxed);
        }
    });

    // A follower that saves very often may make no progress until its disk is fast again.
    let (relaxed, connected_at) = (cluster.relax_deadlines(), sim::elapsed());
    cluster.connect(follower);
    cluster.applied_within(last, 3, AGREEMENT);
    is_slow.store(false, Relaxed);
    cluster.expect_applied(last, 3);
    cluster.sleep(ELECTION_TIMEOUT / 5);
    drop(relaxed);

    // A reply promises nothing if it is a mere receipt, or if it rejects a snapshot that is outdated or not needed.
    // It is not needed if a late retry of an old request has brought the entries instead.
    let last_catch_up = || cluster.checker().ask(|history| history.applied.last_catch_up());
    let is_promise = !cluster.answers_are_calls()
        && cluster.newest_term() == term
        && cluster.all_faults_applied();
    if is_promise && is_early.load(Relaxed) && last_catch_up() > Some(connected_at) {
        Failure::safety(titles::SNAPSHOT_NOT_SAVED)
            .servers([follower])
            .expected("a follower saves a snapshot before it replies (Raft Figures 2 and 13)")
            .observed(format!(
                "{follower}, whose disk was slow, replied to a snapshot before it had saved it. \
                 A crash at that moment would have lost the snapshot"
            ))
            .hint("that the reply to InstallSnapshot is sent only after `save` has returned")
            .raise();
    }
}

/// Restarts a follower with a slow disk as soon as it has acknowledged a snapshot. Unlike the check above, this also
/// judges a design whose answers are calls, or that has only one method.
fn install_on_a_slow_disk(cluster: &Cluster) {
    let Behind { follower, last, .. } = leave_a_follower_behind(cluster);

    // Its saves take 15 ms. If it replies before the save is done, it loses a snapshot that the leader counts on.
    let connect = || cluster.connect(follower);
    let has_caught_up = || cluster.applied_within(last, 3, Duration::ZERO);
    cluster.restart_on_answer(follower, Purpose::Snapshot, PROGRESS, connect, has_caught_up);

    // It must catch up without new commands, which would lead to another snapshot and hide the loss.
    cluster.connect(follower);
    cluster.expect_applied(last, 3);
}

/// Lets a leader commit commands while every save is slow, with the help of a follower that needs a snapshot first. Both
/// take snapshots meanwhile. Whatever they rely on must be on their disks at that moment.
fn commit_on_slow_disks(cluster: &Cluster) {
    let Behind { leader, follower, .. } = leave_a_follower_behind(cluster);
    SlowDisks::during(cluster, |disks| {
        cluster.disconnect_each(&cluster.all_but(&[leader, follower]));
        cluster.connect(follower);
        for slowest in [follower, follower, leader] {
            disks.check_commits(leader, slowest);
        }
    });
    cluster.connect_all();
    agree(cluster, 3);
}

/// The log and the snapshot on the disk match after every save, so a server that crashes between two saves can restart
/// from them (Raft 7).
#[test]
fn every_save_is_a_state_to_start_from() {
    lab_3d("crashes between saves").worth(1, &[ENTRIES_DISCARDED]).run(|cluster| {
        take_snapshots(cluster);

        // One save in ten is followed at once by a crash and restart. If the log and the snapshot are saved in separate
        // steps, a server will sooner or later restart with a pair that does not match.
        let nemesis = cluster.crash_at_saves(0.1);
        for _ in 0..100 {
            // Keep the servers saving. Agreement is not expected yet, since crashes may come faster than elections.
            let command = cluster.command_of(COMMAND);
            for server in cluster.servers() {
                cluster.start(server, &command);
            }
            cluster.sleep(ELECTION_TIMEOUT / 20);
        }

        // Once the crashes end, all three must apply a new command.
        drop(nemesis);
        agree(cluster, 3);
    });
}

/// A snapshot records the term of the last entry that it includes, even if it is taken in a newer term (Raft 7).
#[test]
fn a_snapshot_has_the_term_of_its_last_entry() {
    lab_3d("a snapshot of an older term").worth(1, &[ENTRIES_DISCARDED, LEADER_REPLACED]).run(
        |cluster| {
            cluster.enforce(requirements::SNAPSHOT_TERM);
            take_snapshots(cluster);

            // Commit commands until the leader's next entry will be the last one in its next snapshot.
            let old_leader: ServerId = cluster.expect_one_leader();
            while !takes_snapshot_at(old_leader, agree(cluster, 3).next()) {}

            // It accepts that entry while disconnected, so no other server has it. The others elect a new leader.
            cluster.disconnect(old_leader);
            cluster.start(old_leader, &cluster.command_of(COMMAND));
            cluster.expect_one_leader();

            // It returns as a follower, and keeps the entry because the new leader has none to replace it.
            cluster.connect(old_leader);
            let leader = cluster.expect_one_leader();

            // Take the new leader away. Only the old one can succeed it, and so commits the entry in a later term. The
            // snapshot that it then takes must record the entry's term, not the current one.
            let away = if leader == old_leader { cluster.after(old_leader, 1) } else { leader };
            cluster.disconnect(away);
            agree(cluster, 2);

            // The third server returns, and must catch up from the leader's compacted log.
            cluster.connect(away);
            agree(cluster, 3);
        },
    );
}

/// A server that restarts from a snapshot still knows its vote (Raft 7, Figure 2: votedFor).
#[test]
fn a_vote_survives_beside_a_snapshot() {
    let lab = lab_3d("a voter restarts from a snapshot");
    lab.worth(1, &[ENTRIES_DISCARDED, RESTARTED_SERVER_APPLIES]).run(|cluster| {
        // All servers have a snapshot, and have restarted from it.
        take_snapshots(cluster);
        restart_all(cluster);
        agree(cluster, 3);

        // Try to get a second vote in one term out of a restarted server. Afterwards all three must agree.
        ask_for_a_second_vote(cluster);
        agree(cluster, 3);
    });
}

/// A server misses an election, and then campaigns in the same term, while only a restarted voter can hear it.
fn ask_for_a_second_vote(cluster: &Cluster) {
    // Crash the leader. Its successor needs the third server's vote.
    let old_leader = cluster.expect_one_leader();
    cluster.crash(old_leader);
    let new_leader = cluster.expect_one_leader();
    let voter = cluster.all_but(&[old_leader, new_leader])[0];

    // Swap the two leaders. The old one has missed the election, so it campaigns in the term that its successor won.
    cluster.disconnect(new_leader);
    restart_and_connect(cluster, old_leader);

    // The voter must remember its vote and refuse, or that term has two leaders. Restarting it every 100 ms also keeps
    // it from starting an election itself.
    for _ in 0..15 {
        restart_and_connect(cluster, voter);
        cluster.sleep(Duration::from_millis(100));
    }
    cluster.connect(new_leader);
}
