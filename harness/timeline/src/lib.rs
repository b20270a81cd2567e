//! Analyses a recorded Raft run to find out what went wrong, when, and why.
//!
//! The results appear in failure reports and on the run's timeline page.
//!
//! ```text
//!   recorder ──▶ Run ──┬─▶ Postmortem (the failure, the first violation, what led to it)
//!   (labrunner)        ├─▶ page: one HTML file, drawn by labpage
//!                      └─▶ JSON of the same data
//! ```
//!
//! - [`model`] defines the recorded data: events, calls, checks and operations.
//! - [`replay`] reconstructs each server's state at each event.
//! - [`add_derived_states`] infers roles and terms from messages if the servers do not implement `view`.
//! - [`rules`] finds protocol violations.
//! - [`fields`] parses the contents of messages.
//! - [`Diagnosis`] explains why a run made no progress.
//! - `operation` follows a client's operation to the step that went wrong.
//! - [`Explanation`] selects what to report: a violation that could have caused the failure, and a hint.
//! - `quotes` selects the Raft events that a report quotes, and [`why`] combines them with the violations.
//! - [`compare`] finds the first difference between two runs.
//! - [`risk`] finds the moments at which the failure became likely.
//! - [`page`](page()) renders one run, and [`page_beside`] renders two side by side. [`run_of_file`] loads a stored
//!   run.
//!
//! Out of scope: recording a run, the drawing code, and anything specific to a tester.
//!
//! This crate's inferences only add to a report. They never replace the result of a check, or affect how failures are
//! grouped. If `make truth` or `make false-positives` shows that a rule is wrong even once, fix or remove the rule.
//!
//! # Adding a rule
//!
//! 1. Implement the check in `rules/`, with a variant of `Rule`.
//!    `dialect.rs` handles messages that use nonstandard names.
//! 2. Add a run that violates the rule to `tests/runs/violations.txt`.
//! 3. Add its `Cause` and hint to `cause.rs`, and list the failures that it can cause in `explanation.rs`.
//! 4. If a Raft extension is allowed to break the rule, list it in `rules::unchecked`.

mod cause;
pub mod compare;
mod derive;
mod diagnosis;
mod dialect;
mod explanation;
pub mod fields;
mod finding;
mod losses;
mod messages;
mod operation;
mod outcomes;
mod page;
mod quotes;
pub mod replay;
pub mod risk;
pub mod rules;
mod stored;
mod symptom;
pub mod why;

pub use derive::add_derived_states;
pub use diagnosis::Diagnosis;
pub use explanation::{Explanation, all_findings, explain_groups};
pub use labpage::STYLE;
pub use labrecord::model;
pub use labrecord::raft::{hints, titles};
pub use messages::readings;
pub use model::Run;
pub use page::{page, page_beside};
pub use quotes::Raft;
pub use stored::{ClockJump, StoppedTask, run_of_file};
