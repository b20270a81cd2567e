//! Part 5A: replica groups, a controller that moves shards between them, and a clerk that finds each shard's owner.
//!
//! `worth(2, &[MOVED])` gives a test's points and its coverage conditions: situations that the
//! tester must observe for a pass to count, so that a service cannot pass by avoiding what the test
//! is about. `shardcheck::premises` describes the conditions that several tests share.
//!
//! Most tests of this lab use the same three steps:
//!
//! - `start` and `start_as_mit` start the configuration store and group G1, which owns all shards,
//!   and write a few keys in each shard. Every group has three servers.
//! - `verify` reads and writes every shard with a new clerk. No earlier write may be lost.
//! - `finish` runs `verify` and reads the remaining keys. It then disconnects each server of one
//!   group in turn, and that group must keep serving. Finally, the history of all clerk operations
//!   must be linearizable.

use std::time::Duration;

use kvcheck::KvClient;
use labrpc::Conditions;
use labrt::time::Instant;
use labworld::{Failure, Premise, World};
use rand::RngExt;
use shardapi::{Config, GroupId, SHARDS, Shard};
use shardcheck::generated::{self, Fate};
use shardcheck::interrupted::{Meanwhile, at_every_call};
use shardcheck::premises::{
    FOLLOWED, MOVED, NEW_LEADER, PAUSED, RACED, REFUSED, REPEATED, RESENT, RESTARTED, RESTORED,
    SERVED_IN_CHANGE, SERVED_IN_OUTAGE, STORED,
};
use shardcheck::{Setting, Sharded, Store};

use crate::solution::SOLUTION;
use crate::{G1, G2, G3, RELIABLE, UNRELIABLE, lab, start, start_as_mit};

/// Returns the IDs of `count` groups, starting at G2.
fn further_groups(count: u64) -> impl Iterator<Item = GroupId> {
    (2..2 + count).map(GroupId)
}

/// Any controller's `query` returns what `init_config` has stored, even if no group is up.
#[test]
fn init_query() {
    lab("5A", "init and query").worth(1, &[STORED]).run(|world| {
        // Start only the configuration store, and save a first configuration in it. The configuration lists a server
        // with a random name, so a solution cannot hard-code the result of `query`.
        let service = Sharded::without_groups(world, &SOLUTION, Setting::RELIABLE);
        let server = format!("server {}", world.rng("name").random::<u16>());
        service.init_config(&Config::first(vec![server]));

        // A new controller has no state, so it must read the configuration from the store.
        service.query_of(&service.new_controller());
    });
}

/// One group serves all shards, even after its leader has crashed.
#[test]
fn static_one_shard_group() {
    lab("5A", "one group").worth(2, &[NEW_LEADER]).run(|world| {
        // G1 owns every shard, and nothing moves.
        let service = start_as_mit(world, RELIABLE);
        service.verify();

        // Crash the leader, and leave it down. A clerk must find the new leader. The new leader must have all the data.
        service.crash_leader(G1);
        service.verify();
        service.finish();
    });
}

/// After a join, each group serves its own shards, and only those.
#[test]
fn join_basic() {
    lab("5A", "a group joins").worth(2, &[MOVED, SERVED_IN_OUTAGE]).run(|world| {
        let service = start_as_mit(world, RELIABLE);

        // Half of the shards move to G2, and their keys must move with them.
        service.join(G2);
        service.verify();

        // Stop each group in turn. The other group's shards must stay available, while gets for the
        // stopped group's shards must wait until it restarts.
        service.outage(G1);
        service.outage(G2);
        service.finish();
    });
}

/// Gets of absent keys and puts with wrong versions return the same results as in Lab 2, before and after a move.
#[test]
fn results_are_those_of_one_server() {
    lab("5A", "wrong versions and absent keys").worth(1, &[MOVED, REFUSED]).run(|world| {
        let service = start(world);

        // In every shard, write to an absent key at version 1, read that key, and write to an
        // existing key at an old version. Both puts must be rejected, and the key must stay absent.
        service.try_wrong_versions();

        // The new owner must give the same answers, so versions must move with the values.
        service.join(G2);
        service.verify();
        service.try_wrong_versions();
        service.finish();
    });
}

/// The snapshots of a group shrink when it gives shards away.
#[test]
fn delete_basic() {
    const VALUE: usize = 5000;
    const KEYS_IN_SNAPSHOTS: Premise = Premise::new(
        "both groups save snapshots that are large enough to hold their keys",
        "that snapshot encodes the keys of every shard that the group serves",
    );
    lab("5A", "moved shards are deleted").worth(3, &[MOVED, KEYS_IN_SNAPSHOTS]).run(|world| {
        let service = Sharded::start_as_mit(world, &SOLUTION, RELIABLE, Some(1000));

        // Put one large value in each shard, so that these values dominate the snapshot size.
        service.add_large_values(VALUE);
        let before = service.snapshot_size(G1);

        // Move half of the shards to G2, and allow time for G1 to delete them.
        service.join(G2);
        world.sleep(Duration::from_secs(2));

        // `snapshot_size` writes to a group until all its servers have taken new snapshots.
        let kept = service.snapshot_size(G1);
        let received = service.snapshot_size(G2);

        // Comparing sizes is meaningful only if the snapshots really contain the values. Each group owns half of the
        // values, so require each snapshot to be at least a quarter of the size of all values combined. The values are
        // random, so no encoding can compress a group's values below that size.
        if kept.min(received) >= SHARDS * VALUE / 4 {
            world.witness(KEYS_IN_SNAPSHOTS);
        }

        // If G1 has not deleted the moved shards, their values are in both snapshots, and the sum is too large. Allow a
        // margin of `2 * VALUE` bytes for whatever else the groups store.
        if kept + received > before + 2 * VALUE {
            let failure = Failure::budget("snapshots are too large after a move")
                .about("shard 0")
                .expected("after a join, the two groups' snapshots add up to about the size of the \
                     original snapshot")
                .observed(format!(
                    "G1's snapshot had {before} bytes, with a value of {VALUE} in each shard. After \
                     shard 0 and five others have moved to G2, it has {kept} bytes, and G2's has {received}"
                ));
            world.fail(failure);
        }
        service.finish();
    });
}

/// A group that has left is not needed any more, and can join again.
#[test]
fn join_leave_basic() {
    lab("5A", "groups join and leave").worth(3, &[MOVED, RESTARTED]).run(|world| {
        let service = start_as_mit(world, RELIABLE);

        // Split the shards between two groups. While G1 is down, G2's shards must stay available, and G1's shards must
        // be unavailable.
        service.join(G2);
        service.outage(G1);

        // G1 leaves and is shut down, so G2 must serve everything.
        service.leave(G1);
        service.verify();

        // G1 restarts from its old disks and rejoins. It must serve the latest values, including
        // those written while it was away, and must do so without G2.
        service.join(G1);
        service.verify();
        service.outage(G2);
        service.finish();
    });
}

/// Grows the service from one group to nine, and shrinks it back to one.
fn many_join_leave(world: &World, network: Conditions) {
    let service = start_as_mit(world, network);

    // Every join moves shards, so some shards move several times.
    for group in further_groups(8) {
        service.join(group);
    }

    // While G2 is down, exactly the shards of the other groups must be served.
    service.outage(G2);
    service.verify();

    // Each group is shut down as soon as it has left, so its shards must have moved by then.
    for group in further_groups(8) {
        service.leave(group);
    }
    service.finish();
}

/// Eight groups join and leave, and no key is lost.
#[test]
fn many_join_leave_reliable() {
    lab("5A", "many groups").worth(2, &[MOVED]).run(|world| many_join_leave(world, RELIABLE));
}

/// Eight groups join and leave while messages are lost.
#[test]
fn many_join_leave_unreliable() {
    let test = lab("5A", "many groups, unreliable").worth(3, &[MOVED]);
    test.run(|world| many_join_leave(world, UNRELIABLE));
}

/// Groups remember their shards when all their servers restart.
#[test]
fn shutdown() {
    lab("5A", "all groups restart").worth(2, &[MOVED, RESTARTED]).run(|world| {
        let service = start_as_mit(world, RELIABLE);

        // Spread the shards over three groups, and check that only G2's shards depend on G2.
        service.join(G2);
        service.join(G3);
        service.outage(G2);

        // Crash and restart all servers of each group. There are no snapshots, so each group must use its Raft log to
        // recover both its keys and its set of shards.
        for group in [G1, G2, G3] {
            service.restart(group);
        }
        service.finish();
    });
}

/// After restarting from a snapshot, a group still knows which shards it serves and which it has given away. The
/// configuration store restarts too.
#[test]
fn groups_restart_from_snapshots() {
    lab("5A", "all groups restart from snapshots").worth(2, &[FOLLOWED, RESTORED]).run(|world| {
        let setting = Setting { store: Store::Replicated, ..Setting::RELIABLE };
        let service = Sharded::start(world, &SOLUTION, setting);

        // These clerks last saw the first configuration, in which G1 owns every shard.
        let old_clerks =
            Shard::all().map(|shard| (shard, service.old_clerk(shard))).collect::<Vec<_>>();

        // Move shards away from G1. Then write until every server has a snapshot taken after the
        // moves, and crash all groups.
        service.join(G2);
        service.join(G3);
        for group in [G1, G2, G3] {
            service.force_snapshot(group);
            service.stop(group);
        }

        // Restart everything from disk, including the configuration store.
        service.restart_store();
        for group in [G1, G2, G3] {
            service.restart(group);
        }

        // The old clerks may ask G1 first. G1 must still reject requests for the shards that it gave away. G1's
        // snapshots must not contain the data of those shards.
        for (shard, old) in old_clerks {
            service.begin_read(&old.clerk, shard).expect_end();
        }
        service.expect_moved_data_deleted();
        service.finish();
    });
}

/// Groups that are up serve their shards quickly, even while other groups are down.
#[test]
fn progress_shutdown() {
    lab("5A", "progress while groups are down").worth(2, &[MOVED, SERVED_IN_OUTAGE]).run(|world| {
        let service = start_as_mit(world, RELIABLE);

        // Spread the shards over five groups, and pick those of G4 and G5.
        for group in further_groups(4) {
            service.join(group);
        }
        let config = service.query();
        let served: Vec<Shard> = Shard::all().filter(|&shard| config.owner(shard) > G3).collect();
        let clerk = service.new_clerk();

        // Stop G2 and G3. Reading each shard of G4 and G5 once must then take at most 2 s in total, because a clerk
        // must not wait for groups that it does not need.
        service.stop(G2);
        service.stop(G3);
        expect_quick_reads(world, &service, &clerk, &served, served.len(), Duration::from_secs(2));

        // Once the two groups are back, all shards must be served again.
        service.restart(G2);
        service.restart(G3);
        service.finish();
    });
}

/// Performs `count` gets, cycling through `shards`, and checks that they take at most `limit` in
/// total.
fn expect_quick_reads(
    world: &World,
    service: &Sharded,
    clerk: &KvClient,
    shards: &[Shard],
    count: usize,
    limit: Duration,
) {
    let began = Instant::now();
    for &shard in shards.iter().cycle().take(count) {
        service.begin_read(clerk, shard).expect_end();
        if began.elapsed() > limit {
            let failure = Failure::liveness("shards that do not move are served slowly")
                .expected(format!(
                    "{count} gets take at most {limit:?} if their groups are up and their \
                     shards are not moving"
                ))
                .observed(format!(
                    "{}'s get in {shard} ended {:.1?} after its first one began",
                    clerk.client().name(),
                    began.elapsed()
                ))
                .about(clerk.client().name());
            world.fail(failure);
        }
    }
}

/// While a group sends or receives some shards, it continues to serve its other shards.
#[test]
fn progress_join() {
    lab("5A", "progress during a change").worth(2, &[MOVED, SERVED_IN_CHANGE]).run(|world| {
        let service = start_as_mit(world, RELIABLE);
        service.join(G2);
        service.join(G3);
        let newcomer = GroupId(4);
        service.start_group(newcomer);

        // G4 first joins, and then leaves.
        for joins in [true, false] {
            let old = service.query();
            let new =
                if joins { service.with_joined(newcomer) } else { service.with_left(newcomer) };

            // `blocker` is a group that receives a shard in this change. `staying` holds the shards that do not move
            // and that belong to other groups.
            let blocker = old.moves_to(&new)[0].to;
            let stays = |&shard: &Shard| {
                old.owner(shard) == new.owner(shard) && old.owner(shard) != blocker
            };
            let staying: Vec<Shard> = Shard::all().filter(stays).collect();
            let clerk = service.new_clerk();

            // Stop `blocker`, which is due to receive a shard, so that the change gets stuck partway. The shards in
            // `staying` must still be readable and writable.
            service.stop(blocker);
            let change = service.begin_change(&service.controller(), &new, None);
            change.await_call_to_a_group();
            world.sleep(Duration::from_millis(100));
            service.verify_shards(staying.clone());

            // Restart the stopped group, so that the change can continue. Gets for the shards in `staying` must remain
            // fast, and the change must complete.
            service.restart(blocker);
            expect_quick_reads(world, &service, &clerk, &staying, 50, Duration::from_secs(4));
            change.expect_return();
            service.expect_published(new.num, "change_config_to has returned, and had no rival");
        }
        service.finish();
    });
}

/// Runs `clerks` background writers, which cover all shards, while eight groups join and leave.
fn concurrent_clerks(world: &World, network: Conditions, clerks: usize) {
    let service = start_as_mit(world, network);

    // The writers time their puts to race with the controller's requests. A put that succeeds at
    // the old owner must be visible at the new one.
    let writers = service.start_writers(clerks);
    for group in further_groups(8) {
        service.join(group);
    }
    service.verify();
    for group in further_groups(8) {
        // The previous change may have blocked some writers. Give them time to resume.
        world.sleep(Duration::from_millis(200));
        service.leave(group);
    }

    // Every outstanding operation must finish, although the groups that left are shut down.
    writers.stop();
    service.finish();
}

/// None of a single clerk's writes are lost while shards move.
#[test]
fn one_concurrent_clerk_reliable() {
    let test = lab("5A", "one clerk during changes").worth(2, &[MOVED, RACED]);
    test.run(|world| concurrent_clerks(world, RELIABLE, 1));
}

/// The history of many clerks is linearizable while shards move.
#[test]
fn many_concurrent_clerk_reliable() {
    let test = lab("5A", "many clerks during changes").worth(3, &[MOVED, RACED]);
    test.run(|world| concurrent_clerks(world, RELIABLE, SHARDS + 2));
}

/// None of a single clerk's writes are lost while shards move and the network drops messages.
#[test]
fn one_concurrent_clerk_unreliable() {
    let test = lab("5A", "one clerk during changes, unreliable").worth(2, &[MOVED, RACED]);
    test.run(|world| concurrent_clerks(world, UNRELIABLE, 1));
}

/// The history of many clerks is linearizable while shards move and messages are lost.
#[test]
fn many_concurrent_clerk_unreliable() {
    let test = lab("5A", "many clerks during changes, unreliable").worth(4, &[MOVED, RACED]);
    test.run(|world| concurrent_clerks(world, UNRELIABLE, SHARDS + 2));
}

/// A clerk with an outdated configuration finds a shard's new owner, whether the old owner rejects it or is shut down.
/// Clerks and the controller wait for a group that is down, however long that takes.
#[test]
fn old_clerks_follow_their_shards() {
    lab("5A", "clerks with old configurations").worth(2, &[FOLLOWED]).run(|world| {
        let service = start(world);

        // Four clerks each read shard 0 from G1, and then stay idle.
        let shard = Shard(0);
        let [refused_get, refused_put, unanswered_get, unanswered_put] =
            std::array::from_fn(|_| service.old_clerk(shard).clerk);

        // Move the shard to G2, and write to it there. Two of the idle clerks then send requests for the shard to G1.
        // G1 must reject the requests, and the two clerks must find the new owner.
        service.join(G2);
        service.verify_shards(vec![shard]);
        service.begin_read(&refused_get, shard).expect_end();
        service.begin_write(&refused_put, shard).expect_end();

        // G1 leaves and is shut down, so the other two clerks get no reply from it at all. They
        // must find the new owner too.
        service.leave(G1);
        service.begin_read(&unanswered_get, shard).expect_end();
        service.begin_write(&unanswered_put, shard).expect_end();

        // Silence does not always mean that a group has left. G1 returns, and gets a shard while the two groups are down
        // in turn, for 100 s at a time.
        service.join(G1);
        service.move_through_outages(G2, G1);
        service.finish();
    });
}

/// A put returns `Maybe` if the old owner executed it, the reply was lost, and the new owner then rejects the retry
/// with `WrongVersion`.
#[test]
fn a_put_is_resent_to_the_new_owner() {
    lab("5A", "a put's reply is lost before a move").worth(2, &[RESENT]).run(|world| {
        let service = start(world);
        service.join(G2);

        // Read one shard from each group, so that the clerk knows both leaders. Its first attempt at a later request
        // then goes straight to a leader.
        let shard = Shard(SHARDS - 1);
        let clerk = service.old_clerk(shard).clerk;
        service.begin_read(&clerk, Shard(0)).expect_end();

        // G1 executes the put, but the clerk never gets a reply.
        service.set_reply_loss(G1, &clerk, true);
        let put = service.begin_write(&clerk, shard);
        put.give_a_chance();
        world.sleep(Duration::from_secs(1));

        // The shard moves to G2, with the put already applied. G2 rejects the clerk's retry, because the put itself has
        // changed the key's version. The clerk must not report that the put failed.
        service.change_to(&service.with_moved(&[shard], G2));
        world.sleep(Duration::from_secs(1));
        service.set_reply_loss(G1, &clerk, false);
        put.expect_end();
        service.finish();
    });
}

/// A deposed leader does not answer gets from its local state, since the shard may have moved. If it rejects a get, the
/// clerk goes on to find the new leader.
#[test]
fn a_replaced_leader_answers_nothing_stale() {
    let test = lab("5A", "a shard moves behind a leader's back");
    test.worth(2, &[FOLLOWED, NEW_LEADER]).run(|world| {
        let service = start(world);
        service.start_group(G2);

        // Shard 0 will move to G2, and the last shard will stay. Each has a reader that has already
        // found G1's current leader.
        let shard = Shard(0);
        let staying = Shard(SHARDS - 1);
        let [reader, other_reader] = [shard, staying].map(|shard| service.old_clerk(shard).clerk);
        let (controller, writer) = (service.controller(), service.new_clerk());

        // Cut G1's leader off from its followers, which then elect a new leader. Clerks can still reach the old one.
        let old_leader = service.isolate_leader(G1);
        world.rely_on_all_faults();
        service.await_other_leader(G1, old_leader);

        // A request to the old leader may block until the partition heals, so keep the controller
        // and the writer away from it.
        let group = service.group(G1);
        for client in [controller.client(), writer.client()] {
            client.reach(&group, &group.all_but(&[old_leader]));
        }

        // Move shard 0 and write to both shards. The old leader sees none of this.
        let new = service.with_joined(G2);
        service.begin_change(&controller, &new, None).expect_return();
        service.expect_published(new.num, "change_config_to has returned, and had no rival");
        service.begin_write(&writer, shard).expect_end();
        service.begin_write(&writer, staying).expect_end();

        // The readers may try the old leader first. The old leader may stay silent or reject the gets, but must not
        // return stale values. If a clerk's get is rejected, the clerk must try another server.
        let get = service.begin_read(&reader, shard);
        let other_get = service.begin_read(&other_reader, staying);
        get.give_a_chance();
        world.sleep(Duration::from_secs(1));
        other_get.expect_end_or_silence();

        // Once the partition heals, both gets must return the new values.
        service.heal(G1);
        get.expect_end();
        other_get.expect_end();
        service.finish();
    });
}

/// The controller is paused during a series of configuration changes, one RPC later each time. During every pause, at
/// most one group serves a moving shard, and the other shards stay available. After the pause, the controller retries
/// its last RPC. The retry succeeds even if old requests have arrived in the meantime.
#[test]
fn paused_at_every_call() {
    lab("5A", "the controller pauses at every call").worth(3, &[MOVED, PAUSED]).run(|world| {
        let service = start(world);

        // A paused controller loses the reply to its last call, so it must retry when it resumes.
        service.lose_replies_in_pauses(true);
        generated::pause_tasks(&service);

        // Move two shards back and forth between G1 and G2, pausing the controller one RPC later
        // each time. During each pause, requests from an earlier move arrive again, and clerks with
        // old configurations try the moving shards at both groups. The controller then resumes and
        // must complete the change, and the old owner must delete the shards.
        let mut rng = world.rng("restarts");
        at_every_call(&service, Meanwhile::OldRequests, |change| {
            // Often, a group first restarts from a snapshot of the half-finished move. The controller
            // then has to outlast an election.
            for group in [G1, G2].into_iter().filter(|_| rng.random_bool(0.6)) {
                service.force_snapshot(group);
                service.restart(group);
            }
            change.resume();
        });
        service.finish();
    });
}

/// If the old owner's leader crashes during a move, the new leader knows how far the move has progressed. So does a
/// follower that missed the end of the move.
#[test]
fn new_leader_at_every_call() {
    lab("5A", "a leader crashes at every call").worth(2, &[PAUSED, NEW_LEADER]).run(|world| {
        let service = start(world);

        // Move two shards back and forth, pausing the controller one RPC later each time. During
        // each pause, the old owner's leader crashes, and clerks try the moving shards at both
        // groups. The new leader must not serve a shard that its predecessor had frozen.
        at_every_call(&service, Meanwhile::NewLeader, |change| {
            // One follower of each group misses the rest of the change. The tester then lets that follower catch up,
            // and tries to make it the leader. As leader, it must know how the move ended.
            service.without_followers(&[G1, G2], || change.resume());
        });
        service.finish();
    });
}

/// Replayed freeze, install and delete requests have no effect. This holds even after shards have moved away and back,
/// and after groups have restarted from snapshots.
#[test]
fn old_requests_change_nothing() {
    lab("5A", "old requests arrive late").worth(4, &[REPEATED, RESTORED]).run(|world| {
        let service = start(world);
        service.join(G2);
        let shards = [Shard(0), Shard(SHARDS - 1)];

        // Replays every request that controllers have sent to groups, one RPC method at a time. The
        // groups must not refreeze a shard, restore old values, delete a shard that they own, or
        // keep one that they gave away.
        let resend_all = || {
            for method in service.methods_of_controllers() {
                service.resend_old_requests(method, usize::MAX);
                service.verify_shards(shards.to_vec());
            }
            service.expect_moved_data_deleted();
        };

        // Write to every shard, so that the requests from G2's join carry out-of-date data. Then replay those requests.
        service.verify();
        resend_all();

        // Move two shards back and forth. The replayed requests then refer to shards that a group once gave away and
        // now owns again.
        let move_to = |owner| {
            service.change_to(&service.with_moved(&shards, owner));
            service.verify_shards(shards.to_vec());
        };
        move_to(G1);
        resend_all();
        // The next leader has missed a round trip, and knows of it only from a snapshot.
        service.without_followers(&[G1], || [G2, G1].into_iter().for_each(move_to));
        resend_all();

        // A group must still recognize old requests after restarting from a snapshot.
        for group in [G1, G2] {
            service.force_snapshot(group);
            service.restart(group);
        }
        resend_all();
        service.finish();
    });
}

/// No data is lost in randomly generated runs, in which the controller is paused at any point.
///
/// The seed chooses the network, the store and the snapshot threshold. Most runs begin by moving
/// empty shards, which get their first puts meanwhile. Writers then run in the background during
/// five configuration changes among three groups, sometimes with equal values. In each change:
///
/// - The controller is paused after a random RPC. A group or the store may restart, a leader may
///   crash or be isolated, and messages may be late.
/// - Clerks with old configurations try a moving shard. At most one group may serve it.
/// - The controller resumes, and must complete the change.
/// - A group may restart from a snapshot, and old requests may arrive again. Every shard must then
///   be served with its latest values.
///
/// At the end, moved shards must be gone from their old owners' snapshots, and the checks of
/// `finish` run. If snapshots are enabled, a group must also keep compacting its log.
#[test]
fn generated_runs() {
    let test = lab("5A", "generated runs").worth(4, &[MOVED, PAUSED]).runs_per_seed(2);
    test.run(|world| generated::run(world, &SOLUTION, Fate::Resumed));
}
