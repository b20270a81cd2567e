//! Informational notes for the student. They neither affect the score nor require a review by staff.
//!
//! Notes are stored in `Grade::ignored`, which also holds the ignored files and the entries of the `remarks` module.
//!
//! If an earlier release finished a grade, no notes are added to that grade. Adding them would make its existing
//! reports out of date.

use super::super::Grade;
use crate::files::text::counted;
use crate::labs::{Lab, Labs};
use crate::submission::scan::HashOrder;

/// The keys under which the notes are stored in `Grade::ignored`.
const MIT_ONLY: &str = "/graded tests";
const HASH_ORDER: &str = "/hash order";
pub(crate) const RELEASE: &str = "/release";

impl Grade {
    pub(crate) fn notes(&self) -> impl Iterator<Item = String> {
        let release = self.release().map(|name| format!(
            "Graded with the tests of raftlab {name}. To reproduce a run, you need the same release; \
             your README.md names the one that you have."
        ));
        let notes = [MIT_ONLY, HASH_ORDER].into_iter().filter_map(|key| self.note(key));
        notes.map(str::to_owned).chain(release)
    }

    /// Returns the release of the tests that gave this grade, unless they predate release names.
    pub(crate) fn release(&self) -> Option<&str> {
        self.note(RELEASE)
    }

    pub(crate) fn note_release(&mut self, name: Option<&str>) {
        self.ignored.extend(name.map(|name| (RELEASE.to_owned(), name.to_owned())));
    }

    /// Returns the note saying that only MIT's tests were graded, if this grade has that note.
    pub(crate) fn mit_only(&self) -> Option<&str> {
        self.note(MIT_ONLY)
    }

    /// Adds a note saying that only MIT's tests are graded. This is for policies with `graded = "mit"`. If such a
    /// policy also gives points to other tests, the note says how many of those tests there are.
    pub(crate) fn note_mit_only(&mut self, labs: &Labs) {
        let mit: Vec<&str> = labs.all().iter().flat_map(Lab::mits_tests).collect();
        let names = self.tests.iter().map(|test| &*test.terms.about.test);
        let others = match names.filter(|name| !mit.contains(name)).count() {
            // No test comes from MIT, so MIT has no such lab. All of the lab's tests are graded, so no note is needed.
            count if count == self.tests.len() => return,
            0 => String::new(),
            count => format!(" and {}", counted(count as u64, "other test")),
        };
        let note = format!(
            "Only MIT's tests{others} are graded. The remaining tests are optional, and were not run."
        );
        self.ignored.insert(MIT_ONLY.to_owned(), note);
    }

    /// Adds a note that says where the code depends on the iteration order of std's hash tables.
    ///
    /// The seed decides that order only on Linux. The note is added even if the grader runs on Linux, because the
    /// student may try to reproduce a failure on another operating system.
    pub(crate) fn note_hash_order(&mut self, uses: &HashOrder) {
        self.ignored.extend(uses.note().map(|note| (HASH_ORDER.to_owned(), note)));
    }

    fn note(&self, key: &str) -> Option<&str> {
        self.ignored.get(key).map(String::as_str)
    }
}

pub(super) fn is_note(key: &str) -> bool {
    [MIT_ONLY, HASH_ORDER, RELEASE].contains(&key)
}
