//! Stores each test's previous result, which affects the test order. This is only an optimization, so errors are
//! ignored.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use labsupervisor::outcome::{Outcome, Status};
use serde::{Deserialize, Serialize};

/// A test's previous result.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct LastTime {
    pub(crate) has_failed: bool,
    pub(crate) took: Duration,
}

pub(crate) fn of(test: &str) -> LastTime {
    serde_json::from_slice(&fs::read(file(test)).unwrap_or_default()).unwrap_or_default()
}

/// Stores the outcome of a graded test. Nothing is stored for ungraded tests, so they keep running in alphabetical
/// order, as in libtest.
pub(crate) fn note(outcome: &Outcome) {
    if outcome.about.as_ref().is_none_or(|about| about.points == 0) {
        return;
    }
    let last_time = LastTime { has_failed: outcome.status == Status::Failed, took: outcome.took };
    let file = file(&outcome.name);
    let _ = fs::create_dir_all(file.with_file_name(""))
        .and_then(|()| fs::write(file, serde_json::to_vec(&last_time)?));
}

fn file(test: &str) -> PathBuf {
    labrun::artefact_folder().join("last-time").join(test.replace("::", "."))
}
