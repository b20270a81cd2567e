//! Converts between the two JSON formats for records. This is the only module that identifies data by matching its
//! text.
//!
//! Version 1 is a [`Record`]. It has no version number, and encodes four of `RunRecord`'s fields as warnings with
//! special prefixes. Version 2 gives each field its own key. It still includes those warnings, because some scripts and
//! grading runs look for them.

use serde::{Deserialize, Serialize};

use crate::record::Record;
use crate::run_record::{Cause, Details, DoesNotRepeat, RunRecord, Stall};
use crate::shell;

const VERSION: u32 = 2;

/// Version 1 stores [`RunRecord::happened`] as a warning that starts with this prefix.
const HAPPENED: &str = "what happened:\n";
/// Separates the steps of the failed operation from the other events.
const PROGRESS: &str = "\nthe steps of the operation:\n";
const STOP: &str = "a debugger can stop at ";
const DOES_NOT_REPEAT: &str = "this failure does not repeat: ";
const AT_HOME: &str = "for the student's machine:";

#[derive(Serialize, Deserialize)]
pub(crate) struct Stored {
    version: Option<u32>,
    #[serde(flatten)]
    record: Record,
    #[serde(skip_serializing_if = "Option::is_none")]
    line: Option<u32>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_generated: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    cause: Option<Cause>,
    #[serde(skip_serializing_if = "Option::is_none")]
    happened: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    stop: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    does_not_repeat: Option<DoesNotRepeat>,
    #[serde(skip_serializing_if = "Option::is_none")]
    at_home: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cpu_seconds: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    details: Option<Details>,
}

impl Stored {
    pub(crate) fn for_a_file(mut record: RunRecord) -> Stored {
        if let Some(progress) = record.details.progress.take() {
            record.happened.get_or_insert_default().extend([PROGRESS, &progress]);
        }
        Stored { details: None, ..record.into() }
    }
}

impl From<RunRecord> for Stored {
    fn from(new: RunRecord) -> Stored {
        Stored {
            version: Some(VERSION),
            record: new.clone().into(),
            line: new.line,
            is_generated: new.is_generated,
            cause: new.cause,
            happened: new.happened,
            stop: new.stop.map(|stop| stop.to_string()),
            does_not_repeat: new.does_not_repeat,
            at_home: new.at_home,
            cpu_seconds: new.cpu_seconds,
            details: Some(new.details).filter(|details| *details != details_of(&new.base)),
        }
    }
}

impl TryFrom<Stored> for RunRecord {
    type Error = String;

    fn try_from(stored: Stored) -> Result<RunRecord, String> {
        let old = RunRecord::from(stored.record);
        match stored.version {
            None => Ok(old),
            Some(VERSION) => Ok(RunRecord {
                base: old.base,
                line: stored.line,
                is_generated: stored.is_generated,
                cause: stored.cause,
                happened: stored.happened,
                stop: stored.stop.map(|stop| stop.parse()).transpose()?,
                does_not_repeat: stored.does_not_repeat,
                at_home: stored.at_home,
                cpu_seconds: stored.cpu_seconds,
                details: stored.details.unwrap_or(old.details),
            }),
            Some(other) => Err(format!(
                "unsupported record version {other}: this release writes version {VERSION}"
            )),
        }
    }
}

/// Converts a record to version 1. This drops the fields that version 1 cannot store: `line`, `cause`, `is_generated`
/// and `cpu_seconds`.
impl From<RunRecord> for Record {
    fn from(new: RunRecord) -> Record {
        let hidden = [
            new.does_not_repeat
                .map(|warning| format!("{DOES_NOT_REPEAT}{}\n{}", warning.advice, warning.compare)),
            new.happened.map(|events| format!("{HAPPENED}{events}")),
            new.stop.map(|stop| format!("{STOP}{stop}")),
            new.at_home.map(|lines| format!("{AT_HOME}{lines}")),
        ];
        let mut old = new.base;
        old.warnings.extend(hidden.into_iter().flatten());
        old
    }
}

/// Converts a record from version 1. Version 1 stores some fields as warnings, so the conversion turns those warnings
/// back into fields. Version 1 has no `cause`, so the conversion infers the cause from the failure's title.
impl From<Record> for RunRecord {
    fn from(mut old: Record) -> RunRecord {
        let warnings = &mut old.warnings;
        RunRecord {
            happened: take(warnings, HAPPENED, |events| Some(events.to_owned())),
            stop: take(warnings, STOP, |stop| stop.parse().ok()),
            does_not_repeat: take(warnings, DOES_NOT_REPEAT, |text| {
                let (advice, compare) = text.split_once('\n')?;
                Some(DoesNotRepeat::new(advice.to_owned(), compare.to_owned()))
            }),
            at_home: take(warnings, AT_HOME, |lines| Some(lines.to_owned())),
            is_generated: old.environment.is_some(),
            cause: old.report.as_ref().and_then(|report| cause_of(&report.title)),
            details: details_of(&old),
            ..RunRecord::new(old)
        }
    }
}

/// Removes the first matching warning, and returns its parsed value. A warning matches if it starts with `prefix`, and
/// `parse` succeeds on the rest of its text.
fn take<T>(warnings: &mut Vec<String>, prefix: &str, parse: fn(&str) -> Option<T>) -> Option<T> {
    let mut numbered = warnings.iter().enumerate();
    let (n, field) =
        numbered.find_map(|(n, text)| Some((n, parse(text.strip_prefix(prefix)?)?)))?;
    warnings.remove(n);
    Some(field)
}

/// Recovers the details that a file has only in the text of its report.
fn details_of(record: &Record) -> Details {
    let Some(report) = &record.report else { return Details::default() };
    let mut variables = report.rerun.split_whitespace().filter_map(shell::variable);
    let seed = variables.find(|(name, _)| *name == "LAB_SEED");
    Details {
        failing_seed: seed
            .and_then(|(_, seed)| seed.parse().ok())
            .filter(|own| *own != record.seed),
        stall: (report.title == "too much memory").then_some(Stall::OutOfMemory),
        ..Details::default()
    }
}

/// Removes the quotation of the earlier violation from a stored hint.
pub(crate) fn without_quotation(hint: &str, earlier: &str) -> String {
    let hint = hint.replace(&format!("; the run shows: {earlier}"), "");
    hint.replace(&format!(" The run shows: {earlier}"), "")
}

/// Infers a version 1 record's cause from its failure title. These strings match stored records, so they must not
/// change even if the current titles do.
fn cause_of(title: &str) -> Option<Cause> {
    match title {
        "too many tasks" => Some(Cause::TooManyTasks),
        "a task is stuck" => Some(Cause::StuckTask),
        _ => {
            let missing = title.strip_suffix(" is not written yet")?;
            Some(Cause::Unwritten { part: missing.strip_prefix("part ").map(str::to_owned) })
        }
    }
}
