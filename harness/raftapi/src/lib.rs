//! The interface between Raft, the service on top of it, and the tester.
//!
//! ```text
//!            start, snapshot ┌──────┐ save      ┌───────────┐
//!  service ─────────────────▶│      │──────────▶│ Persister │── copy ──▶ the next incarnation
//!     ▲                      │ Raft │           └───────────┘
//!     └───── ApplyMsg ───────│      │── RaftView ──▶ tester
//!                            └──────┘
//! ```
//!
//! ```
//! use raftapi::harness::Disk as _;
//! use raftapi::{EntryId, LogIndex, Persister, SnapshotWrite, Term};
//!
//! let disk = Persister::new();
//! disk.save(b"term 1".to_vec(), SnapshotWrite::Keep);
//!
//! // A crash: the successor gets a copy, and later saves of the dead server have no effect.
//! let successor = disk.copy();
//! disk.save(b"term 2, too late".to_vec(), SnapshotWrite::Keep);
//! assert_eq!(successor.read_raft_state(), b"term 1");
//!
//! // Ids have a short form, and the order of the election restriction (Raft §5.4.1).
//! let short_but_new = EntryId { term: Term(3), index: LogIndex(12) };
//! let long_but_old = EntryId { term: Term(2), index: LogIndex(99) };
//! assert!(short_but_new > long_but_old);
//! assert_eq!(short_but_new.to_string(), "T3:i12");
//! ```
//!
//! - [`Term`], [`LogIndex`], [`ServerId`] and [`EntryId`] are types for the numbers in the paper.
//! - [`ApplyMsg`] is what Raft delivers to its service. [`NotLeader`] is the error for a command sent to a
//!   server that is not the leader.
//! - [`Persister`] is the simulated disk, which defines what survives a crash.
//! - [`RaftView`] exposes a server's state to the tester, for better checks and timelines.
//! - [`harness`] contains operations for the tester only, such as copying a disk for a restarted server.
//!
//! This crate contains no Raft logic. It is outside the directories that a submission replaces, so a
//! submission cannot change what a crash does.

mod apply;
#[doc(hidden)]
pub mod harness;
mod id;
mod view;

pub use apply::{ApplyMsg, NotLeader};
pub use id::{EntryId, LogIndex, Term};
#[doc(inline)]
pub use labdisk::{Persister, ServerId, SnapshotWrite};
pub use view::{FollowerView, RaftView, RoleView};
