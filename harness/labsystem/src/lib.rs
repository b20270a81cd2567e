//! Connects the code under test, the `raft` and `kvraft` crates, to the tester.
//!
//! The tester depends only on the traits in [`labtester::system`]. This crate implements them for `raft` and `kvraft`,
//! and is the only link between the two sides. A test starts by calling [`lab`].

// lab 4: from here
mod kv;

// lab 4: to here
use std::sync::Arc;

use labrunner::Lab;
use labtester::adapt::names::Guarded;
use labtester::system::System;
use raft::Raft;

/// The constructors of the servers and clerks in the `raft` and `kvraft` crates.
pub const SYSTEM: System = System {
    // lab 4: from here
    kv: kv::SERVER,
    clerk: kv::CLERK,
    // lab 4: to here
    ..System::of_raft(|peers, me, persister, apply| {
        Arc::new(Guarded::of_node(|| OurRaft(Raft::new(peers, me, persister, apply))))
    })
};

/// Creates a test of [`SYSTEM`] in the given part, such as `3A`.
#[track_caller]
pub const fn lab(part: &'static str, title: &'static str) -> Lab {
    Lab::new(SYSTEM, part, title)
}

labtester::adapt_raft!(OurRaft, Raft);
