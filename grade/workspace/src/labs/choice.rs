//! The `grade.toml` settings that select a course's labs.

use std::path::Path;

use anyhow::Result;
use labbase::Root;
use serde::{Deserialize, Deserializer, Serialize};

use crate::files::lenient;

/// The labs that a course uses, and the crates for which it uses the staff's version instead of the student's.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Choice {
    /// The names of the labs to hand out and grade. If empty, the labs whose manifests say `default = true` are used.
    #[serde(deserialize_with = "names")]
    pub labs: Vec<String>,
    /// The crates for which grading uses the reference solution instead of the student's version. This applies only to
    /// labs that build on such a crate, not to the labs that implement it.
    pub reference: Vec<String>,
    /// The crates for which the handout includes a working implementation. As with `reference`, later labs are graded
    /// with that implementation instead of the student's.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub supplied: Vec<String>,
}

impl Choice {
    /// Reads the choice from the policy `file` or, if that is `None`, from `grade.toml` in the workspace at `root`.
    /// Returns the default choice if no file was given and the workspace has none.
    pub fn find(file: Option<&Path>, root: &Root) -> Result<Choice> {
        lenient::find(file, root, Choice::parse)
    }

    pub fn parse(policy: &str) -> Result<Choice> {
        lenient::parse(policy, Choice::has)
    }

    pub fn has(key: &str) -> bool {
        ["labs", "reference", "supplied"].contains(&key)
    }

    pub fn is_empty(&self) -> bool {
        *self == Choice::default()
    }
}

/// Deserializes a list of lab names, each of which may be a number or a string: `[2, 3, "4CD"]`.
pub fn names<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<String>, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged, expecting = "expected the name of a lab")]
    enum Name {
        Number(u64),
        Text(String),
    }
    let name = |name| match name {
        Name::Number(number) => number.to_string(),
        Name::Text(text) => text,
    };
    Ok(Vec::deserialize(deserializer)?.into_iter().map(name).collect())
}
