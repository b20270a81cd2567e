//! Items that are kept for the code and the stored records of earlier releases.

pub(crate) mod stored;

use serde::{Deserialize, Serialize};

use self::stored::HAPPENED;
use crate::order::{from_line, to_line};
use crate::record::{About, Record};
use crate::run_record::RunRecord;

/// The equivalent of `Answer` for version 1 records. `Message` and `Answer` can parse each other's lines.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Message {
    /// The description of the test that is about to run.
    About(About),
    /// The result of a run.
    Record(Box<Record>),
}

impl Message {
    /// Serializes this message as one line, prefixed with `token` to authenticate it.
    #[must_use]
    pub fn to_line(&self, token: &str) -> String {
        to_line(self, token)
    }

    /// Parses a line. Returns `None` if it does not start with `token`, or if the rest is not a valid message.
    #[must_use]
    pub fn from_line(line: &str, token: &str) -> Option<Message> {
        from_line(line, token)
    }
}

impl Record {
    /// Like [`RunRecord::happened`], but for a version 1 record. Version 1 stores the events among the warnings.
    #[doc(hidden)]
    pub fn happened(&self) -> Option<&str> {
        self.warnings.iter().find_map(|warning| warning.strip_prefix(HAPPENED))
    }
}

impl RunRecord {
    /// Returns the events relevant to the failure, from the `happened` field.
    ///
    /// Without this method, calls would reach `Record::happened` through `Deref`. That method looks for the events
    /// among the warnings, where a `RunRecord` does not store them.
    #[doc(hidden)]
    pub fn happened(&self) -> Option<&str> {
        self.happened.as_deref()
    }
}
