//! Spells the names of downloaded files that are not UTF-8, as a zip from Windows may leave them.
//!
//! Decisions, results folders and notes are stored under a file's name, so a rerun must spell it as the earlier run did.
//! That run may have had an `--encoding`, or be of a release that guessed one for each name without recording it.

use std::cmp::Reverse;
use std::path::{Path, PathBuf};

use encoding_rs::{Encoding, WINDOWS_1252};

use super::item::{Item, stem};
use crate::class::gradebook::Gradebook;
use crate::class::tables::spreadsheet::legacy_encodings;
use crate::files::text::key;

pub(crate) struct Spelling {
    /// The [`key`]s of the parts of file names that the earlier run has recorded, longest first. ASCII ones are omitted.
    recorded: Vec<String>,
    named: Option<&'static Encoding>,
}

impl Spelling {
    pub(crate) fn new(earlier: &Gradebook, named: Option<&'static Encoding>) -> Spelling {
        let folders = earlier.rows.iter().map(|row| &row.submission);
        let names = folders.chain(earlier.guesses.rows.iter().map(|[file, ..]| file));
        // The grader adds to a name after these characters, as in `ada@final~2`.
        let parts = names.flat_map(|name| name.split(['@', '~']));
        let mut recorded: Vec<_> = parts.filter(|part| !part.is_ascii()).map(key).collect();
        recorded.retain(|part| !part.is_empty());
        recorded.sort_by_key(|part| Reverse(part.len()));
        Spelling { recorded, named }
    }

    /// Returns a file's name: as recorded, or else in the named encoding, or else with one character for each byte.
    pub(crate) fn of(&self, path: &Path) -> String {
        let name = path.file_name().unwrap_or_default();
        if let Some(name) = name.to_str() {
            return name.to_owned();
        }
        let decode = |encoding: &'static Encoding| {
            encoding.decode_without_bom_handling_and_without_replacement(name.as_encoded_bytes())
        };
        let place = |text: &str| {
            let text = key(text);
            self.recorded.iter().position(|part| text.contains(part)).unwrap_or(usize::MAX)
        };
        // Of equally good spellings, the first counts. Any bytes are valid in Windows-1252.
        let encodings = self.named.into_iter().chain([WINDOWS_1252]).chain(legacy_encodings());
        encodings.filter_map(decode).min_by_key(|text| place(text)).unwrap_or_default().into()
    }

    pub(crate) fn stem(&self, path: &Path) -> String {
        stem(self.of(path).as_ref())
    }

    pub(crate) fn item(&self, path: PathBuf) -> Item {
        Item { name: self.stem(&path), ..Item::of(path) }
    }
}
