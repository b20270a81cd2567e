//! The tester for Lab 6. It extends the Raft tester ([`labtester`]) with operations and checks for
//! pre-vote, leadership transfer, reads and membership changes.
//!
//! ```text
//!    a test (tests/lab6) ─▶ ExtCluster ─▶ Cluster: faults, commands, and the rules of Lab 3
//!                               │            ▲ every entry, as a command
//!         transfers, reads,     ▼            │
//!         changes ─────────▶ Raft::with_options ─▶ configurations ─▶ their own rules
//! ```
//!
//! ```ignore
//! let lab = lab("6D", "a dead server is replaced").worth(2, &[NEW_VOTERS_DECIDE]);
//! lab.servers(4).voters(3).run(|cluster| {
//!     let dead = cluster.expect_calm();
//!     cluster.crash(dead);
//!     cluster.expect_members(&cluster.all_but(&[dead]), &[]);
//! });
//! ```
//!
//! - [`lab`] declares a test, and passes an [`ExtCluster`] to its scenario.
//! - [`premises`] lists the coverage conditions: what a graded test must observe for a pass to count.
//! - [`generated`] builds random runs from a seed.
//!
//! This crate only connects the `raft` crate to the tester. The rest is in `raftextcheck`, so that an edit to `raft` does
//! not rebuild it.

use std::sync::Arc;

use labrt::guard::Guarded;
use labtester::system::System;
use raft::Raft;
use raftapi::{LogIndex, ServerId};
#[allow(unused_imports, reason = "it supplies the functions that a Raft does not have yet")]
use raftext::Extensions as _;
use raftext::{Change, ExtendedView, Refused};
use raftextcheck::server::{self, ExtendedRaft, Start};
#[doc(inline)]
pub use raftextcheck::{
    Clients, Drift, ExtCluster, HEARTBEAT, INSTANTLY, Lab, PROMPT_TRANSFER, Repeated,
    SLOW_TRANSFER, TIMEOUT, add_learner, configuration, generated, hints, premises,
};

/// Creates a test with the given part (such as `6A`) and title.
///
/// By default, the test is worth no points and has three servers, all voters, without leases or snapshots. Calls over a
/// disconnected link fail within 100 ms.
#[track_caller]
pub const fn lab(part: &'static str, title: &'static str) -> Lab {
    raftextcheck::lab(SYSTEM, START, part, title)
}

const START: Start = |peers, me, disk, deliver, options| {
    let raft = Guarded::of_node(|| OurRaft(Raft::with_options(peers, me, disk, deliver, options)));
    Arc::new(Server(raft))
};

const SYSTEM: System =
    System::of_raft(|peers, me, disk, apply| server::start_aside(START, peers, me, disk, apply));

labtester::adapt_raft!(Server, Guarded<OurRaft>);
labtester::adapt_raft!(OurRaft, Raft);

impl ExtendedRaft for Server {
    fn transfer_leadership(&self, target: ServerId) -> Result<(), Refused> {
        Raft::transfer_leadership(&self.0.enter().0, target)
    }

    fn read_index(&self) -> Result<LogIndex, Refused> {
        Raft::read_index(&self.0.enter().0)
    }

    fn change_membership(&self, change: Change) -> Result<(), Refused> {
        Raft::change_membership(&self.0.enter().0, change)
    }

    fn extended_view(&self) -> Option<ExtendedView> {
        Raft::extended_view(&self.0.enter().0)
    }
}
