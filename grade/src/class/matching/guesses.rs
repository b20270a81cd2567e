//! What a grading run records about its uncertain matches.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// The inferred matches and the waiting files. Students do not see this, because a file name may name other students.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Guesses {
    /// Maps each submission whose student was inferred to the reasons, such as the keys in its name.
    pub(crate) inferred: BTreeMap<String, Vec<String>>,
    /// Maps a student to the waiting files for which they are the suggestion.
    pub(crate) unmatched: BTreeMap<String, BTreeSet<String>>,
    /// The files that wait in `matches.csv`, as it names them.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) waiting: BTreeSet<String>,
    /// The `file`, `suggestion` and `decision` of each row that `matches.csv` had.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) rows: BTreeSet<[String; 3]>,
}

impl Guesses {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Guesses::default()
    }
}
