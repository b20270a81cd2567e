//! The graded tests of Lab 5, one module for each part. The crate `shardcheck` has what their
//! stories are written with, and `solution.rs` connects it to the crates under test.

#![expect(non_snake_case, reason = "`cargo test 5A` finds a part by its module's name")]

mod growth;
mod shardkv_5A;
mod shardkv_5B;
mod shardkv_5C;
mod solution;

use std::time::Duration;

use labrun::Test;
use shardapi::GroupId;

const G1: GroupId = GroupId(1);
const G2: GroupId = GroupId(2);
const G3: GroupId = GroupId(3);

/// Creates a test of a part of this lab.
#[track_caller]
const fn lab(part: &'static str, title: &'static str) -> Test {
    Test::new(part, title)
        .solution(&["raft", "kvsrv", "rsm", "kvrsm", "shardkv"])
        .kit(&labrunner::RAFT)
        // Every wait has a deadline of its own, so this only has to be enough for a slow design.
        .time_limit(Duration::from_mins(30))
        .virtual_time_only()
}
