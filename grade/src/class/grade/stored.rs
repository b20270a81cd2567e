//! Serializes `Grade::ignored`, together with the keys of `grade.json` that [`Grade`] has no fields for.
//!
//! Version 1 adds `version`, `release` and `ignored_files`. Scripts and earlier releases expect remarks in `ignored`, so
//! they stay there.

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::Grade;
use super::compat::notes::RELEASE;

type Entries = BTreeMap<String, String>;

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Stored {
    version: u32,
    release: Option<String>,
    ignored: Entries,
    ignored_files: Entries,
}

pub(super) fn serialize<S: Serializer>(
    ignored: &Entries,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    let mut grade = Grade { ignored: ignored.clone(), ..Grade::default() };
    let release = grade.ignored.remove(RELEASE);
    let ignored_files =
        grade.ignored_files().into_iter().map(|(path, why)| (path.clone(), why.clone())).collect();
    Stored { version: 1, release, ignored: grade.ignored, ignored_files }.serialize(serializer)
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Entries, D::Error> {
    let Stored { release, mut ignored, .. } = Stored::deserialize(deserializer)?;
    ignored.extend(release.map(|name| (RELEASE.to_owned(), name)));
    Ok(ignored)
}
