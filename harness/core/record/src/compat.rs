//! Items that only code written for earlier releases uses.

use serde::{Deserialize, Serialize};

use crate::order::{from_line, to_line};
use crate::record::{About, Record};
use crate::run_record::{HAPPENED, RunRecord};

/// An `Answer` that holds a version 1 record. Each of the two types can parse the other's lines.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Message {
    /// This test is about to run.
    About(About),
    /// The result of a run.
    Record(Box<Record>),
}

impl Message {
    /// Like `Answer::to_line`.
    #[must_use]
    pub fn to_line(&self, token: &str) -> String {
        to_line(self, token)
    }

    /// Like `Answer::from_line`.
    #[must_use]
    pub fn from_line(line: &str, token: &str) -> Option<Message> {
        from_line(line, token)
    }
}

impl Record {
    /// Returns [`RunRecord::happened`] for a record in the version 1 format, which stores it among the warnings.
    #[doc(hidden)]
    pub fn happened(&self) -> Option<&str> {
        self.warnings.iter().find_map(|warning| warning.strip_prefix(HAPPENED))
    }
}

impl RunRecord {
    /// Shadows `Record::happened`, which searches the warnings and would find nothing here.
    #[doc(hidden)]
    pub fn happened(&self) -> Option<&str> {
        self.happened.as_deref()
    }
}
