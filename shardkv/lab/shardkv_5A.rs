//! Part 5A: groups, a controller that moves shards, and a clerk that follows them.

use std::time::Duration;

use labrt::time::Instant;
use labworld::{Failure, World};
use shardapi::{Config, GroupId, SHARDS, Shard};
use shardcheck::generated::{self, Fate};
use shardcheck::interrupted::{Interrupted, Meanwhile, at_every_call};
use shardcheck::{Setting, Sharded, Store};

use crate::solution::SOLUTION;
use crate::{G1, G2, G3, lab};

fn start(world: &World) -> Sharded {
    Sharded::start(world, &SOLUTION, Setting::RELIABLE)
}

/// Returns `count` groups after the first.
fn further_groups(count: u64) -> impl Iterator<Item = GroupId> {
    (2..2 + count).map(GroupId)
}

/// Any controller's `query` returns what `init_config` has stored, even if no group is up.
#[test]
fn init_query() {
    lab("5A", "init and query").points(1).run(|world| {
        let service = Sharded::without_groups(world, &SOLUTION, Setting::RELIABLE);
        service.init_config(&Config::first(Sharded::servers_of(G1)));
        service.query_of(&service.new_controller());
    });
}

/// One group serves all shards by the rules of Lab 2, also after its leader has crashed.
#[test]
fn static_one_shard_group() {
    lab("5A", "one group").points(2).run(|world| {
        let service = start(world);
        service.verify();
        service.try_wrong_versions();
        service.crash_leader(G1);
        service.verify();
        service.finish();
    });
}

/// After a join, each group serves its own shards, and only those.
#[test]
fn join_basic() {
    lab("5A", "a group joins").points(3).run(|world| {
        let service = start(world);
        service.join(G2);
        service.verify();
        service.try_wrong_versions();
        service.outage(G1);
        service.outage(G2);
        service.finish();
    });
}

/// The snapshots of a group shrink when it gives shards away.
#[test]
fn delete_basic() {
    const VALUE: usize = 5000;
    lab("5A", "moved shards are deleted").points(3).run(|world| {
        let service = start(world);
        service.add_large_values(VALUE);
        let before = service.snapshot_size(G1);
        service.join(G2);
        world.sleep(Duration::from_secs(2));

        let kept = service.snapshot_size(G1);
        let received = service.snapshot_size(G2);
        // Two values' worth of room, for what each group stores besides its keys.
        if kept + received > before + 2 * VALUE {
            let failure = Failure::budget("a shard that has moved away is not deleted")
                .expected("after a join, two snapshots together are about as large as the one before")
                .observed(format!(
                    "G1's snapshot had {before} bytes, with a value of {VALUE} in each shard. After \
                     shards 0 to 5 have moved to G2, it has {kept} bytes, and G2's has {received}"
                ))
                .hint(
                    "that the controller deletes each shard at its old owner, and that a delete with \
                     the number of the freeze is carried out",
                );
            world.fail(failure);
        }
        service.finish();
    });
}

/// A group that has left is not needed any more, and can join again.
#[test]
fn join_leave_basic() {
    lab("5A", "groups join and leave").points(3).run(|world| {
        let service = start(world);
        service.join(G2);
        service.outage(G1);
        service.leave(G1);
        service.verify();
        service.join(G1);
        service.verify();
        service.outage(G2);
        service.finish();
    });
}

fn many_join_leave(world: &World, setting: Setting) {
    let service = Sharded::start(world, &SOLUTION, setting);
    for group in further_groups(8) {
        service.join(group);
    }
    service.outage(G2);
    service.expect_moved_data_deleted();
    for group in further_groups(8) {
        service.leave(group);
    }
    service.finish();
}

/// Eight groups join and leave, and no key is lost.
#[test]
fn many_join_leave_reliable() {
    lab("5A", "many groups").points(2).run(|world| many_join_leave(world, Setting::RELIABLE));
}

/// Eight groups join and leave while messages are lost.
#[test]
fn many_join_leave_unreliable() {
    let test = lab("5A", "many groups, unreliable").points(3);
    test.run(|world| many_join_leave(world, Setting::UNRELIABLE));
}

/// Groups remember their shards when all servers restart, the store's included.
#[test]
fn shutdown() {
    lab("5A", "all groups restart").points(3).run(|world| {
        let setting = Setting { store: Store::Replicated, ..Setting::RELIABLE };
        let service = Sharded::start(world, &SOLUTION, setting);
        let old_clerks =
            Shard::all().map(|shard| (shard, service.old_clerk(shard))).collect::<Vec<_>>();
        service.join(G2);
        service.join(G3);
        service.outage(G2);
        for group in [G1, G2, G3] {
            service.force_snapshot(group);
            service.stop(group);
        }

        service.restart_store();
        for group in [G1, G2, G3] {
            service.restart(group);
        }
        // They ask G1, which has owned every shard.
        for (shard, old) in old_clerks {
            service.begin_read(&old.clerk, shard).expect_end();
        }
        service.finish();
    });
}

/// The shards of the groups that are up are served quickly, although others are down.
#[test]
fn progress_shutdown() {
    lab("5A", "progress while groups are down").points(2).run(|world| {
        let service = start(world);
        for group in further_groups(4) {
            service.join(group);
        }
        let config = service.query();
        let served: Vec<Shard> =
            Shard::all().filter(|&it| ![G2, G3].contains(&config.owner(it))).collect();
        service.stop(G2);
        service.stop(G3);
        expect_quick_reads(world, &service, &served, served.len(), Duration::from_secs(2));

        service.restart(G2);
        service.restart(G3);
        service.finish();
    });
}

/// Reads these shards in turn, `count` times in all, which may take as long as `limit`.
fn expect_quick_reads(
    world: &World,
    service: &Sharded,
    shards: &[Shard],
    count: usize,
    limit: Duration,
) {
    let clerk = service.new_clerk();
    let began = Instant::now();
    for &shard in shards.iter().cycle().take(count) {
        service.begin_read(&clerk, shard).expect_end();
        if began.elapsed() > limit {
            let failure = Failure::liveness("shards that do not move are served slowly")
                .expected(format!("{count} gets take at most {limit:?}, if their groups are up and their shards stay"))
                .observed(format!("the get of {shard} ended {:.1?} after the first one began", began.elapsed()))
                .hint("what a get waits for, that the clerk remembers each group's leader, and that it \
                     pauses only when it has tried all servers of the group");
            world.fail(failure);
        }
    }
}

/// A group serves the shards that it keeps, while it gives others away or takes them over.
#[test]
fn progress_join() {
    lab("5A", "progress during a change").points(3).run(|world| {
        let service = start(world);
        service.join(G2);
        service.join(G3);
        let newcomer = GroupId(4);
        service.start_group(newcomer);

        for joins in [true, false] {
            let old = service.query();
            let new =
                if joins { service.with_joined(newcomer) } else { service.with_left(newcomer) };
            let blocker = old.moves_to(&new)[0].to;
            let stays = |&shard: &Shard| {
                old.owner(shard) == new.owner(shard) && old.owner(shard) != blocker
            };
            let staying: Vec<Shard> = Shard::all().filter(stays).collect();

            // The change cannot end before a destination is up again.
            service.stop(blocker);
            let change = service.begin_change(&service.new_controller(), &new, None);
            change.await_call_to_a_group();
            world.sleep(Duration::from_millis(500));
            service.verify_shards(staying.clone());
            if service.query().num == new.num {
                let failure = Failure::safety("a change is published before its shards have moved")
                    .expected(
                        "query returns a configuration only when all its shards are installed",
                    )
                    .observed(format!("query returns {}, but {blocker} is down", new.num))
                    .hint("that the controller publishes after its last install");
                world.fail_given_the_faults(failure);
            }
            service.restart(blocker);
            expect_quick_reads(world, &service, &staying, 50, Duration::from_secs(4));
            change.expect_return();
            service.expect_published(new.num, "change_config_to has returned, and had no rival");
        }
        service.finish();
    });
}

/// Lets clerks write to every shard while eight groups join and leave.
fn concurrent_clerks(world: &World, setting: Setting, clerks: usize) {
    let service = Sharded::start(world, &SOLUTION, setting);
    let writers = service.start_writers(clerks);
    for group in further_groups(8) {
        service.join(group);
    }
    for group in further_groups(8) {
        // Writers that the last change has held up get back to work.
        world.sleep(Duration::from_millis(200));
        service.leave(group);
    }
    writers.stop();
    service.finish();
}

/// One clerk's writes survive the moves of their shards.
#[test]
fn one_concurrent_clerk_reliable() {
    let test = lab("5A", "one clerk during changes").points(2);
    test.run(|world| concurrent_clerks(world, Setting::RELIABLE, 1));
}

/// The history of many clerks is linearizable while shards move.
#[test]
fn many_concurrent_clerk_reliable() {
    let test = lab("5A", "many clerks during changes").points(3);
    test.run(|world| concurrent_clerks(world, Setting::RELIABLE, 2 * SHARDS));
}

/// One clerk's writes survive the moves of their shards, while messages are lost.
#[test]
fn one_concurrent_clerk_unreliable() {
    let test = lab("5A", "one clerk during changes, unreliable").points(2);
    test.run(|world| concurrent_clerks(world, Setting::UNRELIABLE, 1));
}

/// The history of many clerks is linearizable while shards move and messages are lost.
#[test]
fn many_concurrent_clerk_unreliable() {
    let test = lab("5A", "many clerks during changes, unreliable").points(4);
    test.run(|world| concurrent_clerks(world, Setting::UNRELIABLE, SHARDS + 2));
}

/// A clerk with an old configuration finds a shard, whether its old owner refuses or is gone.
#[test]
fn old_clerks_follow_their_shards() {
    lab("5A", "clerks with old configurations").points(2).run(|world| {
        let service = start(world);
        let shard = Shard(0);
        let [refused_get, refused_put, unanswered_get, unanswered_put] =
            std::array::from_fn(|_| service.old_clerk(shard).clerk);

        service.join(G2);
        service.verify_shards(vec![shard]);
        service.begin_read(&refused_get, shard).expect_end();
        service.begin_write(&refused_put, shard).expect_end();

        service.leave(G1);
        service.begin_read(&unanswered_get, shard).expect_end();
        service.begin_write(&unanswered_put, shard).expect_end();
        service.finish();
    });
}

/// If the old owner has executed a put and its reply is lost, the new owner's `WrongVersion` means `Maybe`.
#[test]
fn a_put_is_resent_to_the_new_owner() {
    lab("5A", "a put's reply is lost before a move").points(2).run(|world| {
        let service = start(world);
        service.join(G2);
        // The clerk knows both leaders, so its first attempt at each group is the one that counts.
        let shard = Shard(SHARDS - 1);
        let clerk = service.old_clerk(shard).clerk;
        service.begin_read(&clerk, Shard(0)).expect_end();

        service.set_reply_loss(G1, &clerk, true);
        let put = service.begin_write(&clerk, shard);
        put.give_a_chance();
        service.change_to(&service.with_moved(&[shard], G2));
        world.sleep(Duration::from_secs(1));
        service.set_reply_loss(G1, &clerk, false);
        put.expect_end();
        service.finish();
    });
}

/// A leader that has been replaced answers no get from its own state, since the shard may be gone.
/// A clerk that it turns away finds the new one.
#[test]
fn a_replaced_leader_answers_nothing_stale() {
    lab("5A", "a shard moves behind a leader's back").points(2).run(|world| {
        let service = start(world);
        service.start_group(G2);
        let shard = Shard(0);
        let staying = Shard(SHARDS - 1);
        let [reader, other_reader] = [shard, staying].map(|shard| service.old_clerk(shard).clerk);

        let old_leader = service.isolate_leader(G1);
        service.await_other_leader(G1, old_leader);
        let controller = service.new_controller();
        let writer = service.new_clerk();
        // A request to the old leader may wait until the partition heals.
        let group = service.group(G1);
        for client in [controller.client(), writer.client()] {
            client.reach(&group, &group.all_but(&[old_leader]));
        }
        let new = service.with_joined(G2);
        service.begin_change(&controller, &new, None).expect_return();
        service.expect_published(new.num, "change_config_to has returned, and had no rival");
        service.begin_write(&writer, shard).expect_end();

        let get = service.begin_read(&reader, shard);
        let other_get = service.begin_read(&other_reader, staying);
        world.sleep(Duration::from_secs(1));
        other_get.expect_end_or_silence();
        service.heal(G1);
        get.expect_end();
        other_get.expect_end();
        service.finish();
    });
}

/// Wherever the controller is in a change, at most one group serves a moving shard, and the other
/// shards are served.
#[test]
fn paused_at_every_call() {
    lab("5A", "the controller pauses at every call").points(3).run(|world| {
        let service = start(world);
        at_every_call(&service, Meanwhile::Nothing, Interrupted::resume);
        service.finish();
    });
}

/// A new leader of the old owner knows how far a move has got.
#[test]
fn new_leader_at_every_call() {
    lab("5A", "a leader crashes at every call").points(2).run(|world| {
        let service = start(world);
        at_every_call(&service, Meanwhile::NewLeader, Interrupted::resume);
        service.finish();
    });
}

/// Old freezes, installs and deletes change nothing, after shards have moved away and back, and
/// after their groups have restarted from snapshots.
#[test]
fn old_requests_change_nothing() {
    lab("5A", "old requests arrive late").points(4).run(|world| {
        let service = start(world);
        service.join(G2);
        let shards = [Shard(0), Shard(SHARDS - 1)];
        let resend_all = || {
            for method in service.methods_of_controllers() {
                service.resend_old_requests(method, usize::MAX);
                service.verify_shards(shards.to_vec());
            }
            service.expect_moved_data_deleted();
        };

        service.verify();
        resend_all();
        for owner in [G1, G2, G1] {
            service.change_to(&service.with_moved(&shards, owner));
            service.verify_shards(shards.to_vec());
            resend_all();
        }
        for group in [G1, G2] {
            service.force_snapshot(group);
            service.restart(group);
        }
        resend_all();
        service.finish();
    });
}

/// Nothing is lost in runs that the seed makes up, in which the controller is paused anywhere.
#[test]
fn generated_runs() {
    let test = lab("5A", "generated runs").points(4).runs_per_seed(2);
    test.run(|world| generated::run(world, &SOLUTION, Fate::Resumed));
}
