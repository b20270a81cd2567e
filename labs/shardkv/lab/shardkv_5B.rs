//! Part 5B: when a controller fails during a configuration change, a new controller finishes the change.
//!
//! Once a test has called `with_recovery`, the tester calls `recover` on every new controller that will make changes.
//! See the top of `shardkv_5A.rs` for `worth`, `verify` and the final checks in `finish`.

use std::time::Duration;

use labworld::{Failure, World};
use rand::RngExt;
use shardapi::{Config, GroupId, SHARDS, Shard};
use shardcheck::generated::{self, Fate};
use shardcheck::interrupted::{Interrupted, Meanwhile, at_every_call};
use shardcheck::premises::{MOVED, PAUSED, RECOVERED, WAITED};
use shardcheck::{Job, Sharded};

use crate::solution::SOLUTION;
use crate::{G1, G2, RELIABLE, lab, start, start_as_mit};

/// Makes G2 join and then leave. G1 is down at the start of each of these two changes.
/// `outage` says how long G1 stays down.
///
/// At the end of each outage, the `has_ended` callback checks whether the change has ended prematurely. If the change
/// has ended, the callback returns a description of the evidence, and the test fails.
fn changes_wait(
    world: &World,
    service: &Sharded,
    outage: Duration,
    has_ended: impl Fn(&Job, &Config) -> Option<&'static str>,
) {
    service.start_group(G2);
    // Both changes involve G1: shards move from G1 when G2 joins, and back to G1 when G2 leaves.
    for propose in [Sharded::with_joined, Sharded::with_left] {
        let (controller, new) = (service.controller(), propose(service, G2));

        // No shard can move without G1, so the controller must keep trying.
        service.stop(G1);
        let change = service.begin_change(&controller, &new, None);
        change.await_call_to_a_group();
        world.sleep(outage);
        if let Some(how) = has_ended(&change, &new) {
            let failure = Failure::safety("a change ends although a group is down")
                .about("shard 0")
                .about(change.controller())
                .expected("a change is published, and returns, only when all its shards have moved")
                .observed(format!(
                    "{}'s change to {} moves shard 0 and others between G1 and G2. G1 has \
                     been down since before the change began, but {outage:?} later {how}",
                    change.controller(),
                    new.num
                ))
                .hint("what the controller does when a step keeps failing: it must not give up, or skip it");
            world.fail_given_the_faults(failure);
        }

        // Once G1 is back, the same call must complete the change without losing any data.
        service.restart(G1);
        change.expect_return();
        service.expect_published(new.num, "change_config_to has returned, and had no rival");
        service.verify();
    }
}

/// Makes G2 join, and kills the controller while shards are moving. While a new controller recovers the join, either G1
/// or G2 is down for up to 35 s. Afterwards G2 leaves, so that G1 is again the only group.
fn recovery_waits(world: &World, service: &Sharded) {
    service.start_group(G2);
    let new = service.with_joined(G2);
    let step = service.query().moves_to(&new)[0];
    let clerk = service.old_clerk(step.shard);

    // Pause the controller after its seventh RPC. By then, most solutions have frozen the first shard to be moved, so a
    // put to that shard has to wait for the move.
    let change = Interrupted::at_call(service, &new, 7);
    let put = service.begin_write(&clerk.clerk, step.shard);

    // Kill the controller, and stop G1 or G2 for a while. The new controller's `recover` must wait for that group and
    // complete the join. The put must then finish.
    change.kill_and_recover(None, Some(if world.rng("outage").random() { G1 } else { G2 }));
    put.expect_end();
    service.change_to(&service.with_left(G2));
}

fn has_returned(change: &Job) -> Option<&'static str> {
    change.has_returned().then_some("change_config_to has returned")
}

/// A configuration change waits for a group that is down, and completes once the group is back.
#[test]
fn join_leave() {
    lab("5B", "a change waits for its groups").worth(2, &[MOVED, WAITED]).run(|world| {
        let service = start_as_mit(world, RELIABLE);
        changes_wait(world, &service, Duration::from_secs(2), |change, _| has_returned(change));
        service.finish();
    });
}

/// While a group is down, a change is neither abandoned nor published, however long the outage lasts. The same holds
/// for a change that is being recovered.
#[test]
fn a_change_outlasts_a_long_outage() {
    lab("5B", "a group is down for a long time").worth(2, &[MOVED, WAITED]).run(|world| {
        let service = start(world).with_recovery();

        // First check that `recover` waits for a group that is down, then check `change_config_to`. After G1 has been
        // down for 20 s, `change_config_to` must not have returned, and `query` must not show the new configuration.
        recovery_waits(world, &service);
        changes_wait(world, &service, Duration::from_secs(20), |change, new| {
            let is_published = service.query().num == new.num;
            is_published.then_some("query returns it").or(has_returned(change))
        });

        // Finally, each step of a recovered move meets an outage of 100 s.
        service.change_to(&service.with_joined(G2));
        service.move_through_outages(G1, G2);
        service.finish();
    });
}

/// Begins a join that cannot complete, because G2 is down. Waits until one second after the controller first calls a
/// group. Returns the unfinished `change_config_to` call, and the configuration that it proposes.
pub(crate) fn begin_stuck_join(world: &World, service: &Sharded) -> (Job, Config) {
    service.start_group(G2);
    service.stop(G2);
    let new = service.with_joined(G2);
    let change = service.begin_change(&service.controller_to_interrupt(), &new, None);
    change.await_call_to_a_group();
    world.sleep(Duration::from_secs(1));
    (change, new)
}

/// Interrupts a join or a leave of `group`, and checks that a new controller completes it.
/// Afterwards, the group has left and is shut down.
///
/// Before the new controller starts, `dispose` is given the old controller's running call, for example to kill it. This
/// function returns whatever `dispose` returns.
pub(crate) fn takeover<T>(
    world: &World,
    service: &Sharded,
    group: GroupId,
    dispose: impl FnOnce(Job) -> T,
) -> T {
    let mut rng = world.rng(&format!("takeover with {group}"));
    service.start_group(group);

    // The seed decides whether the interrupted change is the group's join or its leave.
    let new = if rng.random() {
        service.with_joined(group)
    } else {
        service.join(group);
        service.verify();
        service.with_left(group)
    };

    // Pause the controller after a random number of RPCs. If the controller needs fewer RPCs than that, it is never
    // paused. To guarantee at least one pause, a test's first takeover (with G2) always pauses after the first RPC.
    let call = if group == G2 { 1 } else { rng.random_range(1..25) };
    let change = service.begin_change(&service.controller_to_interrupt(), &new, Some(call));
    change.await_pause();

    // Stop G1 and resume the controller, which gets stuck if it still needs G1. Then cut the
    // controller off from the store and from all groups.
    service.stop(G1);
    change.resume();
    change.await_call_to_a_group();
    world.sleep(Duration::from_secs(1));
    change.disconnect();
    let old_controller = dispose(change);
    service.restart(G1);

    // The new controller is not told about the change. Its `recover` must find and complete it.
    service.take_over(&new, true);

    // Remove the group if it has just joined, so that every takeover ends with only G1.
    if new.groups.contains_key(&group) {
        service.verify();
        service.change_to(&service.with_left(group));
    }
    service.stop(group);
    old_controller
}

/// A new controller completes a join or a leave whose controller has failed.
#[test]
fn recover_ctrler() {
    lab("5B", "a new controller takes over").worth(5, &[MOVED, RECOVERED]).run(|world| {
        let service = start_as_mit(world, RELIABLE).with_recovery();

        // Five times, kill a controller during a join or a leave. After each recovery, every shard
        // must be served with its latest values.
        for group in (2..7).map(GroupId) {
            takeover(world, &service, group, Job::kill);
            service.verify();
        }
        service.finish();
    });
}

/// Moves `shards` to the other group, kills the controller after RPC number `call`, and checks that
/// recovery deletes the old copies.
///
/// The shards hold large values, so a leftover copy shows in the snapshot sizes under any encoding.
fn expect_recovery_to_free_space(world: &World, service: &Sharded, shards: &[Shard], call: usize) {
    const VALUE: usize = 10_000;

    // If the groups take no snapshots, there is nothing to measure. Part 5A checks that they take snapshots.
    if !(service.force_snapshot(G1) && service.force_snapshot(G2)) {
        return;
    }
    service.add_large_values(VALUE);
    let size = || service.snapshot_size(G1) + service.snapshot_size(G2);
    let before = size();
    let to = if service.query().owner(shards[0]) == G1 { G2 } else { G1 };
    Interrupted::at_call(service, &service.with_moved(shards, to), call)
        .kill_and_recover(None, None);
    world.sleep(Duration::from_secs(2));
    let after = size();
    if after > before + VALUE {
        let failure = Failure::budget("snapshots are too large after a recovery")
            .expected("when recover has returned, the shards that have moved are deleted at their old owners")
            .observed(format!(
                "the snapshots of G1 and G2 had {before} bytes together, with a value of {VALUE} in each shard. \
                 After a move of {} shards to {to}, and a recovery, they have {after}",
                shards.len()
            ))
            .about(&shards[0].to_string());
        world.fail_given_the_faults(failure);
    }
}

/// A new controller recovers a change no matter how many RPCs the old controller made before it was killed. This holds
/// even if the old controller's first successor is killed too.
#[test]
fn killed_at_every_call() {
    lab("5B", "the controller dies at every call").worth(6, &[PAUSED, RECOVERED]).run(|world| {
        let service = start(world).with_recovery();
        let mut rng = world.rng("successors");
        let (mut call, mut after_publishing) = (0, Vec::new());

        // Move two shards back and forth, pausing the controller one RPC later each time. During each pause, requests
        // from an earlier move are delivered again, and clerks try to use the two shards at both groups.
        at_every_call(&service, Meanwhile::OldRequests, |change| {
            call += 1;

            // If the controller was paused after it had published the new configuration, remember the RPC number and
            // the moving shards for the check after this loop.
            if change.was_paused() && service.query().num == change.new.num {
                after_publishing
                    .push((call, change.moves.iter().map(|step| step.shard).collect::<Vec<_>>()));
            }

            // Kill the controller, and sometimes its first successor too. If the original controller had already sent
            // an RPC to a group, the next `recover` must complete the change. If it had not, the tester may have to
            // propose the change again.
            change.kill_and_recover(rng.random_bool(0.3).then(|| rng.random_range(1..12)), None);
        });

        // A controller may make more RPCs after it publishes a configuration. Killing such a controller can leave
        // unfinished work that `query` does not show. So repeat the move, and kill the controller just after it
        // publishes. Recovery must delete the old copies of the shards.
        if let [(call, shards), _, ..] = &after_publishing[..] {
            expect_recovery_to_free_space(world, &service, shards, *call);
        }
        service.finish();
    });
}

/// `recover` has no effect if no change is in progress, even if a group involved in the last change has been shut down.
#[test]
fn nothing_to_recover() {
    lab("5B", "recovery without a change").worth(1, &[MOVED, RECOVERED]).run(|world| {
        let service = start(world).with_recovery();

        // Each `start_controller` calls `recover`, which must return without disturbing the
        // writers. The first time, no change has ever been made.
        let writers = service.start_writers(SHARDS);
        service.start_controller();

        // Kill a controller during a join, and let a second one recover it. A third controller then has nothing to do.
        let (join, new) = begin_stuck_join(world, &service);
        join.kill();
        service.restart(G2);
        service.take_over(&new, true);
        service.start_controller();

        // G1 leaves and is shut down. A `recover` that repeated this change would wait forever.
        service.leave(G1);
        service.start_controller();
        writers.stop();
        service.finish();
    });
}

/// No data is lost in randomly generated runs, in which controllers are killed at any point.
///
/// The steps and final checks are those of `generated_runs` in part 5A, except that each paused
/// controller is killed. A new controller must complete the change in `recover`. Sometimes the
/// first successor is killed too, or a group is down for the first 3 s of the recovery.
#[test]
fn generated_runs() {
    let test = lab("5B", "generated runs").worth(4, &[PAUSED, RECOVERED]).runs_per_seed(2);
    test.run(|world| generated::run(world, &SOLUTION, Fate::Killed));
}
