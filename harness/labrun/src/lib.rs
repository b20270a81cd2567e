//! Runs a simulated test on many seeds, and explains its failures. It works with any protocol.
//!
//! When a seed fails, the runner shrinks the run by removing faults, and records the smaller run for the report and the
//! timeline. It also estimates the point in the run at which the failure became likely.
//!
//! ```text
//!  Test + scenario ──▶ one run per seed ──▶ Record ──▶ terminal, LAB_RECORDS, grade
//!                        │ on failure         ▲
//!                        ├─▶ shrink ──────────┤ a replay file for LAB_REPLAY
//!                        ├─▶ record ──────────┤ key events, the kit's analysis, the timeline
//!                        └─▶ vary the ending ─┘ when the failure became likely
//! ```
//!
//! ```ignore
//! #[test]
//! fn a_write_survives_a_crash() {
//!     Test::new("2A", "a write survives a crash").run(|world| { /* see labworld */ });
//! }
//! ```
//!
//! - [`Test`] declares a test's part, title and points, and runs its scenario: a closure that drives a
//!   [`labworld::World`].
//! - [`Settings`] holds the parsed `LAB_` variables, and [`log`] prints a run's log in columns.
//! - [`Replay`] describes how to reproduce a run. The run may come from shrinking, from a systematic [`search`] or from
//!   fuzzing (a [`hunt`]).
//! - A [`Kit`] adds protocol-specific analysis. The Raft kit is in `labrunner`.
//! - [`unwritten`] lists the `todo!`s that a student has yet to implement.
//! - Out of scope: selecting tests and assigning them to processes (`labmain`), and code that runs at every simulation
//!   step (`labworld`). Because this crate is off the hot path, it is compiled without optimization.
//!
//! | directory | purpose |
//! | --- | --- |
//! | `run` | runs seeds, enforces budgets, and repeats a scenario until its coverage conditions are met |
//! | `explain` | attributes a failure to the solution or the tester, then shrinks and records the run |
//! | `replay` | reads and writes replay files |
//! | `explore` | chooses which runs to try in systematic exploration and hunts |
//! | `output` | reports results to the supervisor or the user, and writes logs and other files |

#![expect(clippy::missing_errors_doc, reason = "errors are messages for the user")]

mod explain;
mod explore;
pub mod kit;
mod method;
mod output;
#[doc(hidden)]
pub mod replay;
mod run;
mod settings;
mod test;

#[doc(hidden)]
pub use explain::unwritten;
#[doc(hidden)]
pub use explore::{hunt, search};
pub use kit::Kit;
pub use lablog::Topics;
pub use labrecord::{About, Passes, Record, Report, RunRecord, Seed};
#[doc(hidden)]
pub use output::artefacts::{
    folder as artefact_folder, keep_report, profile_of as profile_folder, remembered,
    target_of as target_folder, workspace,
};
#[doc(hidden)]
pub use output::log;
#[doc(hidden)]
pub use replay::Replay;
pub use run::tally::{FailedSeed, Tally};
#[doc(hidden)]
pub use run::{leaks::is_process_clean, name::name_of_test, seeds::answer_supervisor};
#[doc(hidden)]
pub use settings::runs_alone;
pub use settings::{LogSettings, Seeds, Settings, Timelines};
pub use test::{Estimate, Test};
