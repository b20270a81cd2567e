//! A student's submission, with the metadata that came with its download.

use std::path::PathBuf;

use super::recipient::Recipient;
use crate::class::lateness::deadlines::Claim;
use crate::class::tables::unused::Fact;
use crate::policy::time::Time;

/// One submission of one student.
#[derive(Debug, Clone, Default)]
pub(crate) struct Entry {
    /// The submission's name, which is also the name of its results folder.
    pub(crate) name: String,
    /// `name` without the `~2` that tells the folders of a submission's students apart.
    pub(crate) base: String,
    pub(crate) student: String,
    /// The student's or group's name in the download, before the roster is applied.
    pub(crate) author: String,
    pub(crate) account: Option<Account>,
    pub(crate) attempt: Option<Attempt>,
    pub(crate) recipient: Option<Recipient>,
    pub(crate) path: PathBuf,
    /// The last component of `path`, decoded.
    pub(crate) file: String,
    pub(crate) time: Option<Time>,
    pub(crate) claim: Claim,
    /// An error message, if an imported table has deadline information for this entry that could not be parsed.
    pub(crate) doubt: Option<String>,
    /// The same author's other uploads, which are not graded.
    pub(crate) skipped: Vec<Fact>,
    /// The file is nobody's, or an attachment. It is dropped after reading the table of times, which may list it.
    pub(crate) is_left_out: bool,
    /// The file was not passed, and keeps an earlier run's results. `path` is then no submission.
    pub(crate) is_kept: bool,
    /// The number of earlier submissions by this student.
    pub(crate) earlier: usize,
}

/// A student's or group's account on the platform that the download came from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Account {
    /// The student's or group's name in the download. Empty for Gradescope, whose downloads contain no names.
    pub(crate) name: String,
    /// The account's id in the tables that the platform exports. A group has its own id, except on Canvas, which uses
    /// the id of one of the members.
    pub(crate) id: String,
}

/// Distinguishes between multiple uploads by the same student.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Attempt {
    /// A Canvas file id. Canvas downloads contain only the last attempt.
    File(String),
    /// The upload's date and time of day, taken from its file name. It has no time zone.
    At(String),
    /// A submission on PrairieLearn.
    Answer { owner: String, question: String, id: String },
}

impl Entry {
    /// Returns `true` if the submission is named `AUTHOR@LABEL`, because its author has several.
    pub(crate) fn is_labelled(&self) -> bool {
        self.name.strip_prefix(&self.author).is_some_and(|rest| rest.starts_with('@'))
    }

    /// Returns the unparsed timestamp from the upload's file name. Returns `None` if there is no such timestamp, or if
    /// `self.time` is already set.
    pub(crate) fn missing_time(&self) -> Option<&str> {
        match (&self.attempt, self.time) {
            (Some(Attempt::At(text)), None) => Some(text),
            _ => None,
        }
    }
}

impl Account {
    pub(crate) fn new(name: &str, id: &str) -> Account {
        Account { name: name.to_owned(), id: id.to_owned() }
    }
}
