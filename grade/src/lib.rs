//! Sweeps many seeds, computes scores, and grades submissions that may cheat.
//!
//! ```text
//!   workspace ──copy──▶ pristine ──build──▶ test binary ──▶ child process ──socket──▶ Record
//!                          ▲                                   (limits)     (token)      │
//!   submission: raft/src, kvraft/src, ...                                                ▼
//!                                              table, grades, Gradescope, JUnit ◀─── scores
//! ```
//!
//! - [`labs`]: the manifests of the labs, and which labs are chosen.
//! - [`workspace`], [`submission`]: files, and which of them are the student's.
//! - [`cargo`], [`suite`]: the test binary, and the tests in it.
//! - [`process`], [`trial`]: run tests in child processes, and collect their records.
//! - [`confine`], [`scan`]: the sandbox, and the search for code that could cheat.
//! - [`class`]: who handed in what, late days, the gradebook and its summary.
//! - One module for each command; `grade --help` lists them.
//! - Out of scope: what a test checks (`labtester`), and what a record is (`labrecord`). No other crate of the
//!   workspace is linked, so this program works even if a student's Raft does not compile.

#![expect(
    missing_docs,
    clippy::missing_errors_doc,
    reason = "only programs of this workspace call these functions; errors are messages for people"
)]
#![expect(clippy::cast_precision_loss, reason = "numbers of runs are far below 2^53")]

pub mod archive;
pub mod binomial;
mod builder;
pub mod cargo;
pub mod class;
mod compiler;
pub mod confine;
pub mod coverage;
pub mod diff;
pub mod doctor;
mod examiner;
#[cfg(test)]
mod fixtures;
pub mod grade;
mod grader;
pub mod handout;
pub mod hash;
pub mod labs;
pub mod learn;
mod loops;
pub mod luck;
pub mod merge;
pub mod outputs;
pub mod parallel;
pub mod points;
pub mod policy;
pub mod print;
pub mod process;
mod real;
pub mod run;
pub mod scan;
mod scratch;
mod sections;
pub mod shard;
pub mod similar;
pub mod submission;
pub mod submit;
pub mod suite;
pub mod sweep;
pub mod switch;
pub mod tally;
#[doc(hidden)]
pub mod term;
mod text;
pub mod trial;
mod user;
pub mod workspace;
