//! Plain data types for test results, which the tester writes and the grader reads.
//!
//! ```text
//!              Order: a token, seeds
//!  supervisor ───────────────────────▶ test process (labtester, and the student's Raft)
//!  (grade)    ◀───────────────────────
//!              token, Answer: About, then a Record for each seed
//! ```
//!
//! - [`RunRecord`] is the result of running one test on one seed: a [`Verdict`], a [`Report`] if the run failed, and
//!   resource usage. Set `LAB_RECORDS` to append records to a file. [`Record`] holds the fields of format version 1.
//! - [`Seed`] is the random seed that determines a run.
//! - [`Order`] and [`Answer`] are the messages exchanged by a supervisor and a test process.
//! - [`model`] defines a full recording of a run, with every event and message, for the timeline. The Raft-specific
//!   types are in `raft/`.
//! - [`Quorum`] is the majority check shared by all labs' tests and by failure analysis.
//! - [`read_text`] reads run files that a user may have edited, and [`excerpt`] quotes them in error messages.
//! - Out of scope: deciding verdicts (`labtester`) and scoring them (`grade`).
//!
//! This crate does not depend on any lab crate, so the grader builds even if a student's Raft does not.

mod advice;
mod explained;
#[doc(hidden)]
pub mod fields;
pub mod finding;
mod former_titles;
mod layout;
pub mod model;
mod order;
mod passes;
mod quorum;
#[doc(hidden)]
pub mod raft;
mod record;
mod report;
mod risk;
mod run_record;
mod seed;
mod short;
mod shrunk;
#[doc(hidden)]
pub mod standing;
mod stop;
mod stored;
mod time;
mod track;
#[doc(hidden)]
pub mod words;

#[doc(hidden)]
pub use advice::Exclusion;
#[doc(hidden)]
pub use explained::{RenderOptions, Rendered, test_line};
#[doc(hidden)]
pub use former_titles::RENAMED;
#[doc(hidden)]
pub use labbase::{
    About, MAX_FILE_MIB, ensure_memory, excerpt, read_text, read_text_within, rust_files, shell,
};
#[doc(hidden)]
pub use layout::{LABELS, command_line, labelled_line, rows, set_width, width, wrap};
#[doc(hidden)]
pub use order::{Answer, Order};
#[doc(hidden)]
pub use passes::Passes;
pub use quorum::Quorum;
#[doc(hidden)]
pub use record::{GRADED_ELSEWHERE, ViewViolation, split_note};
pub use record::{NOT_CHECKED, Record, SHOWN_BY_VIEW, effort_line};
pub use report::{ENDLESS_OPERATION, Report, SLOW_OPERATION, Verdict};
#[doc(hidden)]
pub use report::{LOCKED_WAIT, LOCKS_HINT, STUCK_TASK, TOO_LONG, TOO_MANY_TASKS, TOO_MUCH_MEMORY};
pub use run_record::{Cause, DoesNotRepeat, RunRecord};
#[doc(hidden)]
pub use run_record::{Details, KeyEvent, Stall};
pub use seed::Seed;
#[doc(hidden)]
pub use shrunk::SHRINK_MORE;
pub use shrunk::{EarlierViolation, Reduction, Shrunk};
pub use stop::Stop;
