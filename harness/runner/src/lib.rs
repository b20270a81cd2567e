//! Runs a test on many seeds, and explains its failures.
//!
//! ```text
//!  Lab + story ──▶ a run for each seed ──▶ Record ──▶ terminal, LAB_RECORDS, grade
//!                     │ if it fails          ▲
//!                     ├─▶ again, recorded ───┤ the cause; if it is new, the timeline, and:
//!                     ├─▶ other endings ─────┤ when it was lost
//!                     └─▶ with fewer faults ─┘ a file for LAB_REPLAY
//! ```
//!
//! - [`Lab`] declares a test: part, title, points, and a story. [`labtester`] has an example.
//! - [`Settings`] holds the `LAB_` variables, and [`log`] prints a run in columns.
//! - [`Replay`] describes a run that was shrunk, or found by [`search`] or by a [`hunt`].
//! - [`unwritten`] lists what students still have to write.
//! - Out of scope: whatever happens at every step of a run (`labtester`). So this crate is compiled without
//!   optimization.

#![expect(clippy::missing_errors_doc, reason = "errors are messages for the user")]

mod artefacts;
mod batch;
mod causes;
mod describe;
mod failures;
pub mod hunt;
mod lab;
pub mod log;
mod notes;
mod print;
mod progress;
mod recorder;
mod repeat;
pub mod replay;
mod run;
pub mod search;
mod seeds;
mod settings;
mod shrink;
mod spec;
mod supervisor;
pub mod unwritten;
mod when;

pub use artefacts::folder as artefact_folder;
pub use lab::Lab;
pub use lablog::{Topics, lines};
pub use labrecord::{About, Passes, Record, Report, Seed};
pub use replay::Replay;
pub use settings::{LogSettings, Seeds, Settings, Timelines};
pub use supervisor::answer_supervisor;
