//! Benchmarks that measure how the cost of a run grows with the number of groups. They are not graded. To time one, run
//! a command such as `cargo test -p shardkv-lab growth::groups_30 -- --ignored`.

use std::time::Duration;

use labworld::World;
use shardapi::{GroupId, SHARDS};
use shardcheck::{Setting, Sharded};

use crate::lab;
use crate::solution::SOLUTION;

/// The virtual time over which each benchmark spreads its joins and leaves.
const LENGTH: Duration = Duration::from_mins(1);

/// Runs a service with `count` groups while clients write. The first group is always a member. The other groups all
/// join, and then they all leave. The joins and leaves happen one at a time, at even intervals.
fn run(world: &World, count: u32) {
    let service = Sharded::start(world, &SOLUTION, Setting::RELIABLE);
    let groups: Vec<GroupId> = (2..=count).map(|id| GroupId(id.into())).collect();
    for &group in &groups {
        service.start_group(group);
    }
    let writers = service.start_writers(SHARDS);
    let interval = LENGTH / (2 * (count - 1));
    for &group in &groups {
        world.sleep(interval);
        service.join(group);
    }
    for &group in &groups {
        world.sleep(interval);
        service.change_to(&service.with_left(group));
    }
    writers.stop();
    service.finish();
}

/// Three groups for a minute.
#[test]
#[ignore = "a benchmark"]
fn groups_03() {
    lab("5A", "3 groups").ignored().run(|world| run(world, 3));
}

/// Ten groups for a minute.
#[test]
#[ignore = "a benchmark"]
fn groups_10() {
    lab("5A", "10 groups").ignored().run(|world| run(world, 10));
}

/// Thirty groups for a minute.
#[test]
#[ignore = "a benchmark"]
fn groups_30() {
    lab("5A", "30 groups").ignored().run(|world| run(world, 30));
}
