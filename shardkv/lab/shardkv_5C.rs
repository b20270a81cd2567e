//! Part 5C: controllers that run at the same time, and ones that others have superseded.

use std::time::Duration;

use labrt::thread;
use labworld::World;
use rand::RngExt;
use shardapi::{GroupId, SHARDS, Shard};
use shardcheck::generated::{self, Fate};
use shardcheck::interrupted::{Meanwhile, at_every_call};
use shardcheck::{Job, Setting, Sharded, Store};

use crate::shardkv_5B::takeover;
use crate::solution::SOLUTION;
use crate::{G1, G2, G3, lab};

/// Lets four tasks start controllers again and again, each to let a group of its own join or leave.
fn concurrent_controllers(world: &World, setting: Setting) {
    let service = Sharded::start(world, &SOLUTION, setting);
    let groups = [2, 3, 4, 5].map(GroupId);
    for group in groups {
        service.start_group(group);
    }
    let writers = service.start_writers(SHARDS);

    let rivals = groups.map(|group| {
        let service = service.clone();
        thread::spawn(move || {
            for _ in 0..4 {
                propose_and_recover(&service, group);
            }
        })
    });
    for rival in rivals {
        rival.join().expect("a failure ends the run");
    }
    writers.stop();
    service.finish();
}

fn propose_and_recover(service: &Sharded, group: GroupId) {
    let controller = service.new_controller();
    let old = service.query_of(&controller);
    let new = if old.groups.contains_key(&group) {
        old.leave(group)
    } else {
        old.join(group, Sharded::servers_of(group))
    };
    service.begin_change(&controller, &new, None).expect_return();
    // If it has lost, the winner may still be at work.
    service.begin_recovery(&service.new_controller(), None).expect_return();
    service.expect_published(new.num, "change_config_to and then recover() have returned");
}

/// Controllers that propose different configurations agree on one for each number.
#[test]
fn concurrent_reliable() {
    let test = lab("5C", "concurrent controllers").points(2);
    test.run(|world| concurrent_controllers(world, Setting::RELIABLE));
}

/// Concurrent controllers agree while messages are lost, on the replicated store. (They need no lock.)
#[test]
fn acquire_lock_concurrent_unreliable() {
    lab("5C", "concurrent controllers, unreliable").points(2).run(|world| {
        concurrent_controllers(world, Setting { store: Store::Replicated, ..Setting::UNRELIABLE });
    });
}

/// Of two proposals for a number exactly one is carried out, even if puts in the store end with
/// `Maybe`. A proposal without a rival is carried out, and one that comes too late has no effect.
#[test]
fn one_proposal_wins() {
    lab("5C", "two proposals for one number").points(4).run(|world| {
        let setting = Setting { doubtful_puts: true, ..Setting::RELIABLE };
        let service = Sharded::start(world, &SOLUTION, setting);
        service.join(G2);
        service.join(G3);
        let controllers = [service.new_controller(), service.new_controller()];
        let shard = Shard(0);

        for round in 0..16 {
            // They send the shard to different groups.
            let owner = service.query().owner(shard);
            let others = [G1, G2, G3].into_iter().filter(|&group| group != owner);
            let proposals: Vec<_> =
                others.map(|group| service.with_moved(&[shard], group)).collect();
            let begin =
                |rival: usize| service.begin_change(&controllers[rival], &proposals[rival], None);

            if round % 4 == 0 {
                service.change_to(&proposals[0]);
                begin(1).expect_return();
            } else {
                [begin(0), begin(1)].into_iter().for_each(Job::expect_return);
            }
            service.expect_published(proposals[0].num, "all its proposers have returned");
            service.verify_shards(vec![shard]);
            service.expect_moved_data_deleted();
        }
        service.finish();
    });
}

/// A controller that was cut off in a join returns, after another one has completed the join.
#[test]
fn partition_controller_join() {
    lab("5C", "a controller is cut off in a join").points(2).run(|world| {
        let service = Sharded::start(world, &SOLUTION, Setting::RELIABLE);
        service.start_group(G2);
        service.stop(G2);
        let new = service.with_joined(G2);
        let old_controller = service.begin_change(&service.new_controller(), &new, None);
        old_controller.await_call_to_a_group();
        world.sleep(Duration::from_secs(1));
        old_controller.disconnect();

        service.restart(G2);
        service.take_over(&new, true);
        service.verify();
        old_controller.reconnect();
        old_controller.expect_return();
        service.finish();
    });
}

/// Repeats a takeover, after which the old controller is reconnected, and finds its new group gone.
fn partition_recovery(world: &World, setting: Setting, takeovers: u64, clerks: usize) {
    let service = Sharded::start(world, &SOLUTION, setting);
    let writers = service.start_writers(clerks);
    for group in (2..2 + takeovers).map(GroupId) {
        let old_controller = takeover(world, &service, group, |job| job);
        old_controller.reconnect();
        old_controller.expect_return();
        service.query();
        service.verify();
    }
    writers.stop();
    service.finish();
}

/// A superseded controller returns, and does no harm.
#[test]
fn partition_recovery_reliable_no_clerk() {
    let test = lab("5C", "superseded controllers").points(2);
    test.run(|world| partition_recovery(world, Setting::RELIABLE, 5, 0));
}

/// A superseded controller returns and does no harm, while messages are lost.
#[test]
fn partition_recovery_unreliable_no_clerk() {
    let test = lab("5C", "superseded controllers, unreliable").points(2);
    test.run(|world| partition_recovery(world, Setting::UNRELIABLE, 3, 0));
}

/// A superseded controller undoes no write.
#[test]
fn partition_recovery_reliable_clerks() {
    let test = lab("5C", "superseded controllers and clerks").points(2);
    test.run(|world| partition_recovery(world, Setting::RELIABLE, 5, 6));
}

/// A superseded controller undoes no write, while messages are lost.
#[test]
fn partition_recovery_unreliable_clerks() {
    let test = lab("5C", "superseded controllers and clerks, unreliable").points(2);
    test.run(|world| partition_recovery(world, Setting::UNRELIABLE, 3, 6));
}

/// A controller may sleep after any of its calls, and wake up when its change is long over.
#[test]
fn superseded_at_every_call() {
    lab("5C", "the controller is superseded at every call").points(3).run(|world| {
        let service = Sharded::start(world, &SOLUTION, Setting::RELIABLE);
        let mut dice = world.dice("sleeps");
        at_every_call(&service, Meanwhile::Nothing, |change| {
            let new = change.new.clone();
            let shards: Vec<Shard> = change.moves.iter().map(|step| step.shard).collect();
            let groups = [change.moves[0].from, change.moves[0].to];
            let sleeper = change.supersede(&new);

            // The shards go back, and perhaps there again.
            for &group in &groups[..dice.random_range(0..=2)] {
                service.change_to(&service.with_moved(&shards, group));
            }
            service.verify_shards(shards);
            sleeper.expect_return();
            service.query();
        });
        service.finish();
    });
}

/// Nothing is lost in runs that the seed makes up, in which old controllers wake up at any time.
#[test]
fn generated_runs() {
    let test = lab("5C", "generated runs").points(4).runs_per_seed(2);
    test.run(|world| generated::run(world, &SOLUTION, Fate::Superseded));
}
