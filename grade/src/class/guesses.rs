//! What `gradebook.json` records about matching. Students do not see this, because a file name may name other students.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::decisions::Decision;
use super::people::Person;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Guesses {
    /// Maps each submission whose student was inferred to the reasons, such as the keys in its name.
    pub(crate) inferred: BTreeMap<String, Vec<String>>,
    /// Maps a student to the waiting files for which they are the suggestion.
    pub(crate) unmatched: BTreeMap<String, BTreeSet<String>>,
    /// The authors whose files wait in `matches.csv`.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) waiting: BTreeSet<String>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) decided: BTreeMap<String, Decision>,
    /// Lets `grade term` read later decisions. Empty if `matches.csv` has no rows.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) roster: Vec<Person>,
}

impl Guesses {
    pub(super) fn is_empty(&self) -> bool {
        *self == Guesses::default()
    }
}
