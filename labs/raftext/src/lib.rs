//! The Lab 6 interface: the features that a production Raft needs beyond Figure 2.
//!
//! Section numbers in this crate refer to Ongaro's dissertation, [Consensus: Bridging Theory
//! and Practice](https://github.com/ongardie/dissertation).
//!
//! | part | feature | sections | you add to `Raft` |
//! | --- | --- | --- | --- |
//! | 6A | pre-vote and check-quorum | 9.6, 6.2, 4.2.3 | [`with_options`](Extensions::with_options) |
//! | 6B | leadership transfer | 3.10 | [`transfer_leadership`](Extensions::transfer_leadership) |
//! | 6C | reads outside the log | 6.4 | [`read_index`](Extensions::read_index) |
//! | 6D | membership changes | 4 | [`change_membership`](Extensions::change_membership) |
//!
//! [`Extensions`] specifies these functions. Write them in an ordinary `impl Raft` block, with the
//! same signatures; do not implement or import the trait. No part depends on a later part. A server
//! created with `Raft::new` must still pass Labs 3 and 4.
//!
//! - [`Options`] holds a server's startup options.
//! - [`Applied`] is the message that Raft delivers to its service, through an [`ApplySender`].
//! - [`Configuration`] lists the cluster's members, and [`Change`] requests a membership change.
//! - [`Refused`] is the error type for all the new methods.
//! - [`ExtendedView`] exposes the new state to the tester.
//!
//! This crate contains no Raft logic, and is not part of your submission.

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
