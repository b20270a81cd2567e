//! Creates and updates handouts. A handout is a workspace that contains selected labs, with
//! skeleton code in place of the solutions.
//!
//! - [`handout`] selects the files, checks that they do not leak solution code, and merges them
//!   into the destination folder, preserving any work already there.
//! - [`learn`] implements `make learn`, which maintains a handout in a git repository for someone
//!   studying without a course.
//!
//! This is the first crate that a learner compiles, so course and grading support are left to
//! `grade handout`, which builds on it. The crate itself is never included in a handout.
//!
//! # What goes into a handout
//!
//! - The files listed in `handout/tree.rs` and in the selected labs' manifests.
//! - The packages they depend on, with unit tests removed.
//! - Handout-specific files, such as the README, from `staff/handout`.
//! - Each lab's starter code, from its `skeleton/` directory.
//!
//! Lines between the comments `staff: from here` and `staff: to here` are stripped.

#![expect(
    missing_docs,
    clippy::missing_errors_doc,
    reason = "only programs of this workspace call these functions; errors are messages for people"
)]

pub mod handout;
pub mod learn;

use std::io::{self, Write as _};

/// Prints to standard output, and ignores a closed pipe.
fn print(text: &str) {
    let _ = io::stdout().write_all(text.as_bytes());
}
