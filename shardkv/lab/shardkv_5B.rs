//! Part 5B: a new controller finishes the change of one that has failed.

use std::time::Duration;

use labworld::{Failure, World};
use rand::RngExt;
use shardapi::{GroupId, SHARDS};
use shardcheck::generated::{self, Fate};
use shardcheck::interrupted::{Meanwhile, at_every_call};
use shardcheck::{Job, Setting, Sharded};

use crate::solution::SOLUTION;
use crate::{G1, G2, lab};

/// A change waits for a group that is down, however long that takes, and then completes.
#[test]
fn join_leave() {
    const OUTAGE: Duration = Duration::from_secs(20);
    lab("5B", "a change waits for its groups").points(4).run(|world| {
        let service = Sharded::start(world, &SOLUTION, Setting::RELIABLE);
        service.start_group(G2);
        // G1 is the old owner in the join, and the new owner in the leave.
        for propose in [Sharded::with_joined, Sharded::with_left] {
            let new = propose(&service, G2);
            service.stop(G1);
            let change = service.begin_change(&service.new_controller(), &new, None);
            world.sleep(OUTAGE);
            let is_published = service.query().num == new.num;
            if is_published || change.has_returned() {
                let how = if is_published { "query returns it" } else { "change_config_to has returned" };
                let failure = Failure::safety("a change ends although a group is down")
                    .expected("a change is published, and returns, only when all its shards have moved")
                    .observed(format!(
                        "the change to {} moves shards 0 to 5 between G1 and G2. G1 has been down \
                         since before it began, but {OUTAGE:?} later {how}",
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
    });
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
        service.with_left(group)
    };

    let change =
        service.begin_change(&service.new_controller(), &new, Some(dice.random_range(1..25)));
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
        service.change_to(&service.with_left(group));
    }
    service.stop(group);
    old_controller
}

/// A new controller completes a join or a leave whose controller has failed.
#[test]
fn recover_ctrler() {
    lab("5B", "a new controller takes over").points(5).run(|world| {
        let service = Sharded::start(world, &SOLUTION, Setting::RELIABLE);
        for group in (2..7).map(GroupId) {
            takeover(world, &service, group, Job::kill);
            service.verify();
        }
        service.finish();
    });
}

/// A controller may die after any of its calls, and so may its successor.
#[test]
fn killed_at_every_call() {
    lab("5B", "the controller dies at every call").points(6).run(|world| {
        let service = Sharded::start(world, &SOLUTION, Setting::RELIABLE);
        let mut dice = world.dice("successors");
        at_every_call(&service, Meanwhile::OldRequests, |change| {
            change.kill_and_recover(dice.random_bool(0.3).then(|| dice.random_range(1..12)), None);
        });
        service.finish();
    });
}

/// `recover` changes nothing if no change is under way, even if the groups of the last one are gone.
#[test]
fn nothing_to_recover() {
    lab("5B", "recovery without a change").points(1).run(|world| {
        let service = Sharded::start(world, &SOLUTION, Setting::RELIABLE);
        let recover = || service.begin_recovery(&service.new_controller(), None).expect_return();
        let writers = service.start_writers(SHARDS);
        recover();
        service.join(G2);
        recover();
        service.leave(G1);
        recover();
        writers.stop();
        service.finish();
    });
}

/// Nothing is lost in runs that the seed makes up, in which controllers die anywhere.
#[test]
fn generated_runs() {
    let test = lab("5B", "generated runs").points(4).runs_per_seed(2);
    test.run(|world| generated::run(world, &SOLUTION, Fate::Killed));
}
