//! The graded tests of Lab 5, one module for each part. They use the tester in the `shardcheck`
//! crate, which `solution.rs` connects to the crates under test.

#![expect(non_snake_case, reason = "`cargo test 5A` finds a part by its module's name")]

// Runs each `#[test]` in a process of its own.
#[macro_use]
extern crate labmain;
use labmain::main;

mod growth;
mod shardkv_5A;
mod shardkv_5B;
mod shardkv_5C;
mod solution;

use std::time::Duration;

use labheap as _;
use labrpc::Conditions;
use labrun::Test;
use labworld::World;
use shardapi::GroupId;
use shardcheck::{Setting, Sharded};

use crate::solution::SOLUTION;

const G1: GroupId = GroupId(1);
const G2: GroupId = GroupId(2);
const G3: GroupId = GroupId(3);

/// The networks of MIT's tests, on which no request is late.
const RELIABLE: Conditions = Conditions::reliable();
const UNRELIABLE: Conditions = Conditions::unreliable();

/// Starts the service of a test that has one of MIT's names. Its servers take no snapshots.
fn start_as_mit(world: &World, network: Conditions) -> Sharded {
    Sharded::start_as_mit(world, &SOLUTION, network, None)
}

/// Starts the service of a test of our own.
fn start(world: &World) -> Sharded {
    Sharded::start(world, &SOLUTION, Setting::RELIABLE)
}

/// Creates a test of a part of this lab.
#[track_caller]
const fn lab(part: &'static str, title: &'static str) -> Test {
    Test::new(part, title)
        .solution(&["raft", "kvsrv", "rsm", "kvrsm", "shardkv"])
        .guarded()
        .kit(&labrunner::RAFT)
        // Every wait has a deadline of its own, so this only has to be enough for a slow design.
        .time_limit(Duration::from_mins(30))
        .virtual_time_only()
}
