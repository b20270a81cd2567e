//! The Raft tester: the API that the graded tests are written in, and the safety checks that apply to every run.
//!
//! A test is a *scenario*: a closure that injects faults into a simulated cluster and states what it expects.
//! Meanwhile, the tester watches the servers and fails the run if they violate one of Raft's rules.
//!
//! ```text
//!   a scenario (tests/lab/raft_3A.rs)      one seed
//!        │ faults, expectations               │
//!        ▼                                    ▼
//!   ┌─────────┐ starts, crashes, links   ┌─────────┐
//!   │ Cluster │─────────────────────────▶│ servers │──apply──▶ Service ─┐
//!   └─────────┘                          └─────────┘                    │ what they apply
//!        │                                 ▲ get_state after messages   ▼
//!        │ expectations                    └───────── watcher ─────▶ Checker ─▶ Failure
//!        │                                                             ▲
//!        └─────────────────────────────────────────────────────────────┘
//! ```
//!
//! ```ignore
//! /// A leader cut off from the majority commits nothing (Raft 5.3).
//! #[test]
//! fn isolated_leader_commits_nothing() {
//!     let lab = lab_3b("an isolated leader commits nothing").worth(5, &[LEADER_REPLACED]);
//!     lab.servers(5).run(|cluster| {
//!         let old = cluster.expect_one_leader();
//!         cluster.disconnect(old);
//!         let lost = cluster.expect_accepted(old);
//!         cluster.expect_one_leader();
//!         cluster.expect_nothing_at(lost.index);
//!     });
//! }
//! ```
//!
//! - [`Cluster`] is a [`Group`](labworld::Group) of Raft servers. The group injects faults, and the cluster adds
//!   commands and expectations ([`expect`]). [`leadership`] checks how leaders are elected and step down.
//! - [`kv`] adds what Lab 4 needs: clients, load tests and the linearizability check. It needs the `kv` feature, which
//!   is on except in a handout whose only lab on Raft is Lab 3.
//! - [`Cluster::expect_committed_since`] and [`Cluster::expect_no_indispensable_server`] check that a service really
//!   replicates its state through Raft.
//! - [`Checker`] keeps the history of the run. The rules in [`Elections`] are checked after each message, and those in
//!   [`Applied`] whenever a Lab 3 server applies an entry. [`Views`] checks implementations that provide `view`, and
//!   reports violations as warnings rather than failures.
//! - [`Purpose`] classifies RPC methods, whatever the student has named them.
//! - [`Failure`] describes a failed check.
//! - [`premises`] defines the coverage conditions: events that must occur for a pass to count.
//! - [`Recorder`] receives the events of a run.
//! - Out of scope: the internals of any Raft implementation, and everything before or after a run (see `labrunner`).
//!
//! # When rules are checked
//!
//! The rules are in the modules `elections`, `applied`, `views`, `log_matching`, `votes`, `following` and `majorities`.
//! `checker.rs` and `inspect.rs` call them throughout every test. Linearizability is a property of a whole history, so
//! it is checked when the scenario ends, or when a client operation breaks another rule.
//!
//! # Invariants
//!
//! - The tester must not panic, no matter how a server behaves. The mutants R344 and K341 test this.
//! - The tester does not depend on `raft` or `kvraft`, so editing them does not recompile it. `labsystem` connects them
//!   to the tester.

#![expect(clippy::missing_errors_doc, reason = "a check returns the violation that it found")]
#![expect(clippy::missing_panics_doc, reason = "a panic is how a run fails")]
#![cfg_attr(
    not(feature = "kv"),
    allow(dead_code, rustdoc::broken_intra_doc_links, reason = "the full build checks these")
)]

mod absence;
#[doc(hidden)]
pub mod adapt;
mod answers;
#[doc(hidden)]
pub mod applied;
mod attempts;
#[doc(hidden)]
pub mod checker;
pub mod cluster;
mod commits;
#[doc(hidden)]
pub mod coverage;
#[doc(hidden)]
pub mod disk;
#[doc(hidden)]
pub mod effort;
pub mod elections;
pub mod expect;
mod following;
#[doc(hidden)]
pub mod inspect;
#[cfg(feature = "kv")]
pub mod kv;
pub mod leadership;
mod log_matching;
mod majorities;
#[doc(hidden)]
pub mod marks;
#[doc(hidden)]
pub mod pending;
pub mod premises;
pub mod purpose;
mod recorder;
pub mod requirements;
#[doc(hidden)]
pub mod saved_logs;
#[doc(hidden)]
pub mod service;
#[doc(hidden)]
pub mod sites;
mod slow_disk;
mod stall;
pub mod text;
#[doc(hidden)]
pub mod views;
mod votes;
mod watch;

/// Crashes servers right after a reply or a save, to expose persistence bugs (Raft Figure 2, "Persistent state").
pub mod nemesis {
    pub use labworld::group::{Nemesis, crash_here};
    pub use labworld::names::server;
}

#[doc(inline)]
pub use applied::Applied;
#[doc(inline)]
pub use checker::{Checker, History};
pub use cluster::Cluster;
#[doc(hidden)]
pub use elections::Elections;
#[cfg(feature = "kv")]
pub use kv::KvCluster;
pub use labrecord::Quorum;
pub use labrecord::model::{Extension, Resource};
#[doc(inline)]
pub use labrecord::raft::titles;
#[doc(hidden)]
pub use labworld::{Gaps, fault, forced, report, topic};
pub use labworld::{choices, task};
pub use purpose::Purpose;
#[doc(hidden)]
pub use raftapi::harness::system;
#[doc(hidden)]
pub use recorder::Recorder;
pub use report::{Attachment, Failure, Report, Verdict};
#[doc(inline)]
pub use service::takes_snapshot_at;
#[doc(hidden)]
pub use views::Views;
