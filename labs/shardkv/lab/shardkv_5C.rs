//! Part 5C: controllers that run concurrently, and controllers that keep running after another has
//! taken over (*superseded* controllers).
//!
//! See the top of `shardkv_5A.rs` for `worth`, `verify` and the final checks in `finish`.

use std::time::Duration;

use labrpc::Conditions;
use labrt::thread;
use labworld::World;
use rand::RngExt;
use shardapi::{Config, GroupId, SHARDS, Shard};
use shardcheck::generated::{self, Fate};
use shardcheck::interrupted::{Interrupted, Meanwhile, at_every_call};
use shardcheck::premises::{MOVED, RACED, RECOVERED, RIVALS, SUPERSEDED};
use shardcheck::race::Before;
use shardcheck::{Job, Setting, Sharded, Store};

use crate::shardkv_5B::{begin_stuck_join, takeover};
use crate::solution::SOLUTION;
use crate::{G1, G2, G3, RELIABLE, UNRELIABLE, lab, start, start_as_mit};

/// How long MIT's tests leave a controller cut off before they start its successor.
const BEFORE_A_SUCCESSOR: Duration = Duration::from_secs(1);

/// Runs four competing tasks, each of which repeatedly starts a controller to add or remove its own
/// group.
///
/// A proposal may lose, but every call must return, and `query` must never return two different
/// configurations with the same number.
fn concurrent_controllers(service: &Sharded) {
    // G2 joins and never leaves, so the shards cannot all end up back at G1, where they started.
    service.join(G2);

    // Even controllers that start together may happen not to conflict, so force one conflict first. One controller is
    // paused before its first put to the store. Meanwhile, another makes a different change with the same configuration
    // number.
    service.race(Before::Put);
    let groups = [3, 4, 5, 6].map(GroupId);
    for group in groups {
        service.start_group(group);
    }

    // Start all four controllers beforehand, so that their first proposals are simultaneous.
    let first_controllers = groups.map(|group| (group, service.start_controller()));
    let rivals = first_controllers.map(|(group, (mut controller, mut old))| {
        let service = service.clone();
        thread::spawn(move || {
            for _ in 0..4 {
                let new = if old.groups.contains_key(&group) {
                    old.leave(group)
                } else {
                    old.join(group, Sharded::servers_of(group))
                };
                service.begin_change(&controller, &new, None).expect_return();
                service.query();
                (controller, old) = service.start_controller();
            }
        })
    });
    for rival in rivals {
        rival.join().expect("a failure ends the run");
    }

    // A last `recover` must complete any change that is still unfinished.
    service.start_controller();
}

/// Runs the competing controllers with no background writers, and then checks that no key was lost.
fn concurrent_as_mit(world: &World, network: Conditions) {
    let service = start_as_mit(world, network).with_recovery();
    concurrent_controllers(&service);
    service.finish();
}

/// Controllers that propose different configurations agree on one configuration for each configuration number.
#[test]
fn concurrent_reliable() {
    let test = lab("5C", "concurrent controllers").worth(3, &[MOVED, RIVALS]);
    test.run(|world| concurrent_as_mit(world, RELIABLE));
}

/// Concurrent controllers agree while messages are lost. The test's name is MIT's; the controllers need no lock.
#[test]
fn acquire_lock_concurrent_unreliable() {
    let test = lab("5C", "concurrent controllers, unreliable").worth(3, &[MOVED, RIVALS]);
    test.run(|world| concurrent_as_mit(world, UNRELIABLE));
}

/// Concurrent controllers do not lose any write, even with lost or late requests and a replicated store.
#[test]
fn concurrent_controllers_and_clerks() {
    let test = lab("5C", "concurrent controllers and clerks");
    test.worth(2, &[MOVED, RACED, RIVALS]).run(|world| {
        let setting = Setting { store: Store::Replicated, ..Setting::UNRELIABLE };
        let service = Sharded::start(world, &SOLUTION, setting).with_recovery();

        // The writers send puts while the competing controllers move shards.
        let writers = service.start_writers(SHARDS);
        concurrent_controllers(&service);
        writers.stop();
        service.finish();
    });
}

/// Exactly one of two proposals with the same number is carried out, even if puts to the store return `Maybe`.
///
/// A proposal without a rival is carried out even if another controller starts in the meantime. A proposal whose number
/// is already taken has no effect.
#[test]
fn one_proposal_wins() {
    lab("5C", "two proposals for one number").worth(4, &[MOVED, RIVALS]).run(|world| {
        // Half of the controllers' puts return `Maybe`, whether or not the put took effect. `Maybe` does not tell a
        // controller whether its proposal won.
        let setting = Setting { doubtful_puts: true, ..Setting::RELIABLE };
        let service = Sharded::start(world, &SOLUTION, setting).with_recovery();
        service.join(G2);
        service.join(G3);
        let shard = Shard(0);

        for round in 0..16 {
            let controllers = [service.start_controller().0, service.start_controller().0];

            // Prepare two proposals with the same configuration number, which move the shard to different groups.
            let owner = service.query().owner(shard);
            let others = [G1, G2, G3].into_iter().filter(|&group| group != owner);
            let proposals: Vec<_> =
                others.map(|group| service.with_moved(&[shard], group)).collect();
            let begin =
                |rival: usize| service.begin_change(&controllers[rival], &proposals[rival], None);

            if round % 4 == 0 {
                // Only one controller proposes a change. Pause this proposer at one of its first four calls, and run
                // another controller's `recover` during the pause.
                let pause = Some(1 + round / 4);
                let change = service.begin_change(&controllers[1], &proposals[1], pause);
                change.await_pause();
                service.start_controller();
                change.resume();
                change.await_call_to_a_group();
                let has_begun = change.has_called_a_group();
                change.expect_return();

                // The proposer may abandon its change in favour of the newer controller, but not after it has sent an
                // RPC to a server group.
                if has_begun {
                    service.expect_published(proposals[1].num, "its only proposer has returned");
                } else {
                    service.take_over(&proposals[1], false);
                }

                // This proposal's number is taken, so the call must return without any effect.
                begin(0).expect_return();
            } else {
                // Both controllers propose at the same time, and both calls must return.
                [begin(0), begin(1)].into_iter().for_each(Job::expect_return);
            }

            // One proposal must have been published, and its group must serve the shard.
            service.expect_published(proposals[0].num, "all its proposers have returned");
            service.verify_shards(vec![shard]);
        }

        // Force close races. Pause one controller just before one of its first calls to the store, and resume it when
        // the other is about to publish a configuration. The controller that loses must not move its shard.
        for before in [Before::Call(1), Before::Call(2), Before::Put, Before::Put] {
            service.race(before);
        }
        service.expect_moved_data_deleted();
        service.finish();
    });
}

/// A controller is cut off during a join, and another controller completes the join. Once the first controller is
/// reconnected, its call must return.
#[test]
fn partition_controller_join() {
    lab("5C", "a controller is cut off in a join").worth(1, &[MOVED, RECOVERED]).run(|world| {
        let service = start_as_mit(world, RELIABLE).with_recovery();

        // The controller is stuck in a join because G2 is down. Cut it off without killing it.
        let (old_controller, new) = begin_stuck_join(world, &service);
        old_controller.disconnect();
        world.sleep(BEFORE_A_SUCCESSOR);

        // A new controller must complete the join. `verify` then writes to every shard.
        service.restart(G2);
        service.take_over(&new, true);
        service.verify();

        // The old controller continues where it left off. It must return, and its outdated requests must not undo the
        // writes that `verify` just made.
        old_controller.reconnect();
        old_controller.expect_return();
        service.finish();
    });
}

/// Makes a new controller take over an interrupted change, as in part 5B. `takeovers` is the number of repetitions.
/// Unlike in 5B, each old controller stays alive and is reconnected afterwards. The `end` callback then receives the
/// old controller's unfinished call.
fn partition_recovery(world: &World, service: &Sharded, takeovers: u64, end: fn(Job)) {
    for group in (2..2 + takeovers).map(GroupId) {
        // Cut a controller off during a join or a leave, and let a new one complete the change.
        let old_controller = takeover(world, service, group, |job| {
            world.sleep(BEFORE_A_SUCCESSOR);
            job
        });

        // By now, the group has left and is shut down. The old controller must not bring back an
        // old configuration, or make any shard unavailable or stale.
        old_controller.reconnect();
        end(old_controller);
        service.query();
        service.verify();
    }
}

/// Runs `partition_recovery` with background writers. `clerks` is the number of writers. Each old controller gets 2 s
/// in which it could do harm. The test then kills that controller, so its call does not have to return.
fn partition_recovery_as_mit(world: &World, network: Conditions, takeovers: u64, clerks: usize) {
    let service = start_as_mit(world, network).with_recovery();
    let writers = service.start_writers(clerks);
    partition_recovery(world, &service, takeovers, |old_controller| {
        old_controller.give_time(Duration::from_secs(2));
        old_controller.kill();
    });
    writers.stop();
    service.finish();
}

/// A superseded controller does no harm.
#[test]
fn partition_recovery_reliable_no_clerk() {
    let test = lab("5C", "superseded controllers").worth(1, &[MOVED, RECOVERED]);
    test.run(|world| partition_recovery_as_mit(world, RELIABLE, 3, 0));
}

/// A superseded controller does no harm, while messages are lost.
#[test]
fn partition_recovery_unreliable_no_clerk() {
    let test = lab("5C", "superseded controllers, unreliable").worth(1, &[MOVED, RECOVERED]);
    test.run(|world| partition_recovery_as_mit(world, UNRELIABLE, 2, 0));
}

/// A superseded controller does not undo any write.
#[test]
fn partition_recovery_reliable_clerks() {
    let test = lab("5C", "superseded controllers and clerks").worth(1, &[MOVED, RACED, RECOVERED]);
    test.run(|world| partition_recovery_as_mit(world, RELIABLE, 3, 6));
}

/// A superseded controller does not undo any write, even when messages are lost.
#[test]
fn partition_recovery_unreliable_clerks() {
    let test = lab("5C", "superseded controllers and clerks, unreliable");
    let test = test.worth(1, &[MOVED, RACED, RECOVERED]);
    test.run(|world| partition_recovery_as_mit(world, UNRELIABLE, 2, 6));
}

/// Two live controllers take turns: the first recovers a join, the second makes a change, and the first makes the next.
///
/// Each controller gets only one `change_config_to` call. The lab guarantees that a controller gets no second one after
/// another controller has run.
fn take_turns(world: &World, service: &Sharded) {
    let (interrupted, joined) = begin_stuck_join(world, service);
    interrupted.kill();
    service.restart(G2);
    service.take_over(&joined, true);
    let first = service.controller();

    // The second controller moves shards to G3, so the configuration that the first one published is out of date.
    service.start_controller();
    service.join(G3);
    service.verify();

    // The first controller may abandon its change, for example because it has lost a lease. A new controller then makes
    // the change. Either way, the keys must come from G3.
    let left = service.query_of(&first).leave(G3);
    service.begin_change(&first, &left, None).expect_return();
    service.take_over(&left, false);
    service.verify();
}

/// A superseded controller's call returns even if the change involves a group that has been shut down. A controller
/// that sat idle during another controller's change loses no keys in its own.
#[test]
fn a_superseded_controller_returns() {
    lab("5C", "superseded controllers return").worth(1, &[MOVED, RECOVERED]).run(|world| {
        let service = start(world).with_recovery();

        // Unlike in the tests above, each old controller's call must return within 30 s of reconnecting. The controller
        // must not wait forever for a group that will never reply.
        partition_recovery(world, &service, 3, Job::expect_return);
        take_turns(world, &service);
        service.finish();
    });
}

/// A controller does no harm if it is paused and resumes much later, whichever RPC the pause follows. During the pause,
/// another controller either completes the change or uses the same configuration number for a different change.
#[test]
fn superseded_at_every_call() {
    let test = lab("5C", "the controller is superseded at every call");
    test.worth(3, &[RECOVERED, SUPERSEDED]).run(|world| {
        let setting = Setting { doubtful_puts: true, ..Setting::RELIABLE };
        let service = Sharded::start(world, &SOLUTION, setting).with_recovery();
        let mut rng = world.rng("sleeps");

        // Leaves the old controller paused while a new one takes over. If the old controller had not yet saved its
        // proposal, the new one proposes `rival`, which has the same configuration number but moves no shards.
        let mut supersede = |change: Interrupted| {
            let shards: Vec<Shard> = change.moves.iter().map(|step| step.shard).collect();
            let groups = [change.moves[0].from, change.moves[0].to];
            let rival = Config { num: change.new.num, ..service.with_moved(&shards, groups[0]) };
            let sleeper = change.supersede(&rival);

            // Make up to two more changes: move the shards back, and then forward again. If `rival` was published, the
            // shards never moved, so make just one change that leaves them in place. Only the old controller's outdated
            // configuration number then stops that controller from moving the shards.
            let changes = if service.query() == rival { 1 } else { rng.random_range(0..=2) };
            for &group in &groups[..changes] {
                service.change_to(&service.with_moved(&shards, group));
            }

            // Write to the shards, and wake the old controller. It must return without changing the
            // configuration or the data.
            service.verify_shards(shards);
            sleeper.expect_return();
            service.query();
        };

        // Repeatedly move two shards and supersede the controller, pausing it one RPC later each time.
        at_every_call(&service, Meanwhile::Nothing, &mut supersede);

        // Pause at the controller's first few RPCs again. These RPCs decide which proposal wins a configuration number.
        // Their puts return `Maybe` at random, so a repetition may have a different outcome.
        for call in [2, 3, 4].repeat(2) {
            let other = if service.query().owner(Shard(0)) == G1 { G2 } else { G1 };
            supersede(Interrupted::at_call(
                &service,
                &service.with_moved(&[Shard(0)], other),
                call,
            ));
        }
        service.finish();
    });
}

/// No data is lost in randomly generated runs, in which superseded controllers wake up at any time.
///
/// The steps and final checks are those of `generated_runs` in part 5A, except that a new
/// controller usually takes over while the old one stays paused. Further controllers are paused
/// inside `recover`. They all resume during or after later changes, and must return without doing
/// harm.
#[test]
fn generated_runs() {
    let test = lab("5C", "generated runs").worth(4, &[RECOVERED, SUPERSEDED]).runs_per_seed(2);
    test.run(|world| generated::run(world, &SOLUTION, Fate::Superseded));
}
