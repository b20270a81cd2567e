//! Types for the numbers in the paper, so that the compiler catches mix-ups.

use std::fmt;

use bincode::{Decode, Encode};
use serde::{Deserialize, Serialize};

/// A term (Raft §5.1): a period with at most one leader. Terms start at 1; 0 is the term before the first election.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Default,
    Serialize,
    Deserialize,
    Encode,
    Decode,
)]
pub struct Term(pub u64);

/// An index in the log. The first entry has index 1; 0 is the position before it.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Default,
    Serialize,
    Deserialize,
    Encode,
    Decode,
)]
pub struct LogIndex(pub u64);

/// The term and index of a log entry. If two logs contain entries with the same id, the logs are identical
/// up to that entry (Raft §5.3, Log Matching).
///
/// Ids are ordered by term and then by index, as in the election restriction (§5.4.1). The default,
/// `T0:i0`, is the position before the first entry, which all logs have in common.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Default,
    Serialize,
    Deserialize,
    Encode,
    Decode,
)]
pub struct EntryId {
    // The derived order compares the fields from top to bottom.
    /// The term in which the entry was created.
    pub term: Term,
    /// The index in the log.
    pub index: LogIndex,
}

impl Term {
    /// Returns the next term.
    #[must_use]
    #[track_caller]
    pub fn next(self) -> Term {
        Term(self.0 + 1)
    }
}

impl LogIndex {
    /// Returns the next index.
    #[must_use]
    #[track_caller]
    pub fn next(self) -> LogIndex {
        LogIndex(self.0 + 1)
    }

    /// Returns the previous index.
    ///
    /// # Panics
    ///
    /// Panics if the index is 0.
    #[must_use]
    #[track_caller]
    pub fn prev(self) -> LogIndex {
        LogIndex(self.0.checked_sub(1).expect("index 0 has no predecessor"))
    }
}

impl fmt::Display for Term {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "T{}", self.0)
    }
}

impl fmt::Display for LogIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "i{}", self.0)
    }
}

impl fmt::Display for EntryId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.term, self.index)
    }
}

impl From<Term> for u64 {
    fn from(term: Term) -> u64 {
        term.0
    }
}

impl From<LogIndex> for u64 {
    fn from(index: LogIndex) -> u64 {
        index.0
    }
}
