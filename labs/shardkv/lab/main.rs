//! The graded tests of Lab 5, with one module for each part. They use the tester in the `shardcheck` crate.
//! `solution.rs` connects that tester to the crates under test.

#![expect(non_snake_case, reason = "`cargo test 5A` finds a part by its module's name")]

// Runs each `#[test]` in a worker process.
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

/// The network conditions of MIT's tests. Under these conditions, no request arrives late.
const RELIABLE: Conditions = Conditions::reliable();
const UNRELIABLE: Conditions = Conditions::unreliable();

/// Starts the service for a test that has an MIT counterpart. Its servers take no snapshots.
fn start_as_mit(world: &World, network: Conditions) -> Sharded {
    Sharded::start_as_mit(world, &SOLUTION, network, None)
}

/// Starts the service for a test that has no MIT counterpart, with snapshots and a reliable
/// network.
fn start(world: &World) -> Sharded {
    Sharded::start(world, &SOLUTION, Setting::RELIABLE)
}

/// Creates a test in the given part of this lab.
#[track_caller]
const fn lab(part: &'static str, title: &'static str) -> Test {
    Test::new(part, title)
        .solution(&["raft", "kvsrv", "rsm", "kvrsm", "shardkv"])
        .guarded()
        .kit(&labrunner::RAFT)
        // Every wait has its own deadline, so this limit only has to be long enough for a slow
        // solution.
        .time_limit(Duration::from_mins(30))
        .virtual_time_only()
}
