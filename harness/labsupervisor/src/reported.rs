//! Tells `grade watch` which failure `cargo test` has reported, so that it runs that one first after the next edit.
//! This is only an optimization, so errors are ignored.

use std::fs;
use std::path::Path;

use labrecord::{RunRecord, Seed};

/// The file, in `target/lab`.
const FILE: &str = "last-time/reported";

pub fn note(folder: &Path, record: &RunRecord) {
    let seed = record.details.failing_seed.unwrap_or(record.seed);
    let _ = fs::write(folder.join(FILE), format!("{} {seed}", record.test));
}

/// Returns the test and the seed that were noted last, and deletes the note.
pub fn take(folder: &Path) -> Option<(String, Seed)> {
    let file = folder.join(FILE);
    let text = fs::read_to_string(&file).ok()?;
    fs::remove_file(file).ok()?;
    let (test, seed) = text.split_once(' ')?;
    Some((test.to_owned(), seed.parse().ok()?))
}
