//! Part 5B: a new controller finishes the change of one that has failed.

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

/// Lets G2 join and leave, each time while G1 is down for the first `outage`. At the end of that,
/// `has_ended` must find no sign that the change is over.
fn changes_wait(
    world: &World,
    service: &Sharded,
    outage: Duration,
    has_ended: impl Fn(&Job, &Config) -> Option<&'static str>,
) {
    service.start_group(G2);
    // G1 is the old owner in the join, and the new owner in the leave.
    for propose in [Sharded::with_joined, Sharded::with_left] {
        let (controller, new) = (service.controller(), propose(service, G2));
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
        service.restart(G1);
        change.expect_return();
        service.expect_published(new.num, "change_config_to has returned, and had no rival");
        service.verify();
    }
    service.finish();
}

/// Kills a controller in the middle of a move, one of whose groups is then down for long. A put waits meanwhile.
fn recovery_waits(world: &World, service: &Sharded) {
    service.start_group(G2);
    let new = service.with_joined(G2);
    let step = service.query().moves_to(&new)[0];
    let clerk = service.old_clerk(step.shard);
    // By then, most controllers have frozen the first shard.
    let change = Interrupted::at_call(service, &new, 7);
    let put = service.begin_write(&clerk.clerk, step.shard);
    change.kill_and_recover(None, Some(if world.dice("outage").random() { G1 } else { G2 }));
    put.expect_end();
    service.change_to(&service.with_left(G2));
}

fn has_returned(change: &Job) -> Option<&'static str> {
    change.has_returned().then_some("change_config_to has returned")
}

/// A change waits for a group that is down, and then completes.
#[test]
fn join_leave() {
    lab("5B", "a change waits for its groups").worth(2, &[MOVED, WAITED]).run(|world| {
        let service = start_as_mit(world, RELIABLE);
        changes_wait(world, &service, Duration::from_secs(2), |change, _| has_returned(change));
    });
}

/// A change, or its recovery, is neither given up nor published while a group is down, however long that takes.
#[test]
fn a_change_outlasts_a_long_outage() {
    lab("5B", "a group is down for a long time").worth(2, &[MOVED, WAITED]).run(|world| {
        let service = start(world).with_recovery();
        recovery_waits(world, &service);
        changes_wait(world, &service, Duration::from_secs(20), |change, new| {
            let is_published = service.query().num == new.num;
            is_published.then_some("query returns it").or(has_returned(change))
        });
    });
}

/// Begins a join of G2, which is down, and returns a second after the controller has called a group.
pub(crate) fn begin_stuck_join(world: &World, service: &Sharded) -> (Job, Config) {
    service.start_group(G2);
    service.stop(G2);
    let new = service.with_joined(G2);
    let change = service.begin_change(&service.controller_to_interrupt(), &new, None);
    change.await_call_to_a_group();
    world.sleep(Duration::from_secs(1));
    (change, new)
}

/// Lets a new group join, and perhaps begin to leave. G1 stops in the middle of that change, the
/// controller is cut off while it waits, and a new one takes over. Then the group leaves, if it is
/// still there, and is shut down. `dispose` gets the old controller before the new one starts.
pub(crate) fn takeover<T>(
    world: &World,
    service: &Sharded,
    group: GroupId,
    dispose: impl FnOnce(Job) -> T,
) -> T {
    let mut dice = world.dice(&format!("takeover with {group}"));
    service.start_group(group);
    let new = if dice.random() {
        service.with_joined(group)
    } else {
        service.join(group);
        service.verify();
        service.with_left(group)
    };

    // A fast design may be done before a late pause, so the first takeover of a story has an early one.
    let call = if group == G2 { 1 } else { dice.random_range(1..25) };
    let change = service.begin_change(&service.controller_to_interrupt(), &new, Some(call));
    change.await_pause();
    service.stop(G1);
    change.resume();
    change.await_call_to_a_group();
    world.sleep(Duration::from_secs(1));
    change.disconnect();
    let old_controller = dispose(change);
    service.restart(G1);

    service.take_over(&new, true);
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
        for group in (2..7).map(GroupId) {
            takeover(world, &service, group, Job::kill);
            service.verify();
        }
        service.finish();
    });
}

/// Moves shards with large values to the other group, and kills the controller after this call. Sizes show a shard
/// that its old owner keeps, in any encoding.
fn expect_recovery_to_free_space(world: &World, service: &Sharded, shards: &[Shard], call: usize) {
    const VALUE: usize = 10_000;
    // Part 5A is about groups that take no snapshots.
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
                "the snapshots of G1 and G2 had {before} bytes together, with a value of {VALUE} in each shard. A \
                 controller that moved {} shards to {to} died after call {call}. After the recovery, they have {after}",
                shards.len()
            ))
            .about(&shards[0].to_string());
        world.fail_given_the_faults(failure);
    }
}

/// A controller may die after any of its calls, and so may its successor.
#[test]
fn killed_at_every_call() {
    lab("5B", "the controller dies at every call").worth(6, &[PAUSED, RECOVERED]).run(|world| {
        let service = start(world).with_recovery();
        let mut dice = world.dice("successors");
        let (mut call, mut after_publishing) = (0, Vec::new());
        at_every_call(&service, Meanwhile::OldRequests, |change| {
            call += 1;
            if change.was_paused() && service.query().num == change.new.num {
                after_publishing
                    .push((call, change.moves.iter().map(|it| it.shard).collect::<Vec<_>>()));
            }
            change.kill_and_recover(dice.random_bool(0.3).then(|| dice.random_range(1..12)), None);
        });
        // Only a controller that goes on after publishing can leave work that `query` does not show.
        if let [(call, shards), _, ..] = &after_publishing[..] {
            expect_recovery_to_free_space(world, &service, shards, *call);
        }
        service.finish();
    });
}

/// `recover` changes nothing if no change is under way, even if the groups of the last one are gone.
#[test]
fn nothing_to_recover() {
    lab("5B", "recovery without a change").worth(1, &[MOVED, RECOVERED]).run(|world| {
        let service = start(world).with_recovery();
        let writers = service.start_writers(SHARDS);
        service.start_controller();

        let (join, new) = begin_stuck_join(world, &service);
        join.kill();
        service.restart(G2);
        service.take_over(&new, true);
        service.start_controller();

        service.leave(G1);
        service.start_controller();
        writers.stop();
        service.finish();
    });
}

/// Nothing is lost in runs that the seed makes up, in which controllers die anywhere.
#[test]
fn generated_runs() {
    let test = lab("5B", "generated runs").worth(4, &[PAUSED, RECOVERED]).runs_per_seed(2);
    test.run(|world| generated::run(world, &SOLUTION, Fate::Killed));
}
