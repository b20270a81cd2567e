//! The commands of `grade` that students use. A hand-out has this crate, but none of the grader.
//!
//! - [`commands`] has one module for each command.
//! - [`testing`] builds test binaries, runs their tests in child processes, and adds up the records.
//! - `scoring` runs the tests that count under the course's rubric.
//! - [`ledger`] writes results without destroying edits, and [`hash`] makes seeds that cannot be guessed.
//! - [`mod@print`] prints results and progress bars.
//!
//! No lab's crate is linked, so the commands work even if a student's Raft does not compile.

#![expect(
    missing_docs,
    clippy::missing_errors_doc,
    reason = "only programs of this workspace call these functions; errors are messages for people"
)]
#![expect(clippy::cast_precision_loss, reason = "numbers of runs are far below 2^53")]

pub mod commands;
pub mod hash;
pub mod ledger;
pub mod print;
mod scoring;
pub mod testing;
