//! The interface of Lab 6: what a deployed Raft has beyond Figure 2.
//!
//! Section numbers in this crate are those of Ongaro's dissertation, [Consensus: Bridging Theory
//! and Practice](https://github.com/ongardie/dissertation).
//!
//! | part | what | sections | you add to `Raft` |
//! | --- | --- | --- | --- |
//! | 6A | pre-vote and check-quorum | 9.6, 6.2, 4.2.3 | [`with_options`](Extensions::with_options) |
//! | 6B | leadership transfer | 3.10 | [`transfer_leadership`](Extensions::transfer_leadership) |
//! | 6C | reads outside the log | 6.4 | [`read_index`](Extensions::read_index) |
//! | 6D | membership changes | 4 | [`change_membership`](Extensions::change_membership) |
//!
//! [`Extensions`] specifies these functions. Write them in an ordinary `impl Raft`, with the same
//! signatures; do not implement or import the trait. No part needs a later one, and `Raft::new`
//! must still pass Labs 3 and 4.
//!
//! - [`Options`] is what a server is told when it starts.
//! - [`Applied`] is what it delivers to its service, through an [`ApplySender`].
//! - [`Configuration`] lists the servers of the cluster, and a [`Change`] asks for another one.
//! - [`Refused`] is the error of all new methods.
//! - [`ExtendedView`] shows the new state to the tester.
//!
//! This crate contains no Raft logic, and is not handed in.

mod apply;
mod configuration;
mod methods;
mod options;
mod refused;

pub use apply::{Applied, ApplySender, ServiceGone};
pub use configuration::{Change, Configuration};
pub use methods::{ExtendedView, Extension, Extensions};
pub use options::Options;
pub use refused::Refused;
