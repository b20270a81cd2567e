//! Defines `RunRecord`, which extends a [`Record`] with the additional fields that reports and the grader need.

use std::io;
use std::ops::{Deref, DerefMut};
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::finding::Finding;
use crate::record::{Record, append_line};
use crate::seed::Seed;
use crate::stop::Stop;
use crate::stored::Stored;
use crate::time::Micros;

/// The result of running one test on one seed.
///
/// Reports and grades are computed from these records, and each line of a `LAB_RECORDS` file contains one as JSON. The
/// type dereferences to [`Record`], which holds the verdict, the report and the measurements. It also converts to and
/// from a `Record`.
///
/// The format makes two compatibility guarantees:
///
/// 1. Records written by any earlier release deserialize as a `RunRecord`.
/// 2. A serialized `RunRecord` also deserializes as a `Record`.
///
/// # Examples
///
/// ```no_run
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// for line in std::fs::read_to_string("records.jsonl")?.lines() {
///     let record: labrecord::RunRecord = serde_json::from_str(line)?;
///     if let Some(report) = &record.report {
///         println!("{} failed on seed {}: {}", record.test, record.seed, report.title);
///     }
/// }
/// # Ok(())
/// # }
/// ```
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "Stored", into = "Stored")]
#[non_exhaustive]
pub struct RunRecord {
    /// The verdict, report and measurements. In a file, some of the fields below are encoded as extra `warnings` of the
    /// `Record`. In memory, `base` does not include those extra warnings.
    pub base: Record,
    /// The test's line number in its source file; `None` in records from earlier releases.
    pub line: Option<u32>,
    /// `true` if the scenario was generated from the seed, rather than written to test a specific rule.
    pub is_generated: bool,
    /// The cause of the failure, if it needs special handling.
    pub cause: Option<Cause>,
    /// The events relevant to the failure, one per line. They come from the shrunk run, if there is one.
    pub happened: Option<String>,
    /// A suggested point at which to stop in a debugger. It refers to the shrunk run, if there is one.
    pub stop: Option<Stop>,
    /// A warning that the failure is not reproducible. `None` unless rerunning the same seed produced a different run.
    pub does_not_repeat: Option<DoesNotRepeat>,
    /// Instructions that the grader adds to help students reproduce the failure locally. Each line is preceded by a
    /// newline.
    pub at_home: Option<String>,
    /// The CPU time that the worker spent on this seed, in seconds. It is set only in records sent to a supervisor, and
    /// is never stored.
    #[doc(hidden)]
    pub cpu_seconds: Option<f64>,
    #[doc(hidden)]
    pub details: Details,
}

/// The facts behind a report's text. Workers send them to their supervisors. Files have only the text, from which
/// `stored.rs` recovers what it can.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Details {
    /// Everything that was passed to [`RunRecord::conclude`], after the failed check's own hint.
    pub(crate) findings: Vec<Finding>,
    /// The steps of the operation that failed, one per line. Files have them at the end of `happened`.
    pub progress: Option<String>,
    /// The steps of `progress` and `happened` that a short report may show, most important first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub key_events: Vec<KeyEvent>,
    /// Those of the record's warnings that are about the tester's own work, and so cannot explain the failure.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub asides: Vec<String>,
    /// The seed of the run that failed, if the record's own seed stands for a batch that began with another run.
    pub failing_seed: Option<Seed>,
    /// `None` unless the run could not go on.
    pub stall: Option<Stall>,
    /// The command that runs the long searches, if they could improve the report.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deeper: Option<String>,
    /// The blamed server's own fields, as the report shows them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fields: Option<String>,
    /// The few fields of that server that the failure concerns, as a short report shows them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key_fields: Option<String>,
}

/// A step that concerns a failure.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyEvent {
    /// Its position among all steps of the run. Several steps can have the same time.
    pub order: usize,
    /// When it happened.
    pub at: Micros,
    /// What happened, on one line.
    pub text: String,
    /// Whether it only fills in the story between the steps that matter.
    pub is_routine: bool,
}

/// A reason outside the simulation why a run could not go on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Stall {
    /// The run exceeded its heap limit, or an allocation failed.
    OutOfMemory,
    /// A task was blocked in the operating system.
    Blocked,
}

/// A failure cause that is more specific than the run's [`Verdict`](crate::Verdict).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
#[non_exhaustive]
pub enum Cause {
    /// The run reached a `todo!`.
    Unwritten {
        /// The lab part named in the `todo!` message, if any.
        part: Option<String>,
    },
    /// No rule was violated, but a coverage condition was not met: the situation under test never occurred.
    UnmetPremise,
    /// The run reached the limit on the number of tasks, or a task's stack could not be allocated.
    TooManyTasks,
    /// A task did not yield to labrt before a wall-clock timeout.
    StuckTask,
}

/// A warning that a failure could not be reproduced from its seed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct DoesNotRepeat {
    /// Advice on finding the source of nondeterminism.
    pub advice: String,
    /// The command that shows the first step in which two runs differ.
    pub compare: String,
}

impl DoesNotRepeat {
    #[doc(hidden)]
    pub fn new(advice: String, compare: String) -> DoesNotRepeat {
        DoesNotRepeat { advice, compare }
    }
}

impl RunRecord {
    /// Wraps `base`, leaving all other fields empty.
    ///
    /// If `base` may have been read from a file, use [`From`] instead. A stored `Record` encodes some of the other
    /// fields as warnings, which `From` decodes and this function does not.
    #[must_use]
    pub fn new(base: Record) -> RunRecord {
        RunRecord { base, ..RunRecord::default() }
    }

    /// Returns `true` if the run ended at a `todo!`.
    #[must_use]
    pub fn is_unwritten(&self) -> bool {
        matches!(self.cause, Some(Cause::Unwritten { .. }))
    }

    /// Returns `true` if the run failed for lack of memory.
    #[doc(hidden)]
    pub fn is_out_of_memory(&self) -> bool {
        self.details.stall == Some(Stall::OutOfMemory)
    }

    /// Adds a warning that is about the tester's own work. A short report leaves it out.
    #[doc(hidden)]
    pub fn add_aside(&mut self, warning: String) {
        self.warnings.push(warning.clone());
        self.details.asides.push(warning);
    }

    /// Appends the record to a file as one line of JSON.
    ///
    /// # Errors
    ///
    /// Returns an error if the file cannot be written.
    pub fn append_to(&self, file: &Path) -> io::Result<()> {
        append_line(file, serde_json::to_string(&Stored::for_a_file(self.clone()))?)
    }
}

impl Deref for RunRecord {
    type Target = Record;

    fn deref(&self) -> &Record {
        &self.base
    }
}

impl DerefMut for RunRecord {
    fn deref_mut(&mut self) -> &mut Record {
        &mut self.base
    }
}
