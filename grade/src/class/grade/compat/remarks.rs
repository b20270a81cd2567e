//! Remarks about individual labs in a submission. A remark says that a lab was not started, was not tested, or does not
//! compile with the staff's crates. This module also records whether staff have reviewed the submission.
//!
//! [`Grade`] cannot gain new fields, so remarks are encoded in the strings of `TestGrade::skipped` and
//! `Grade::ignored`. Only this module and `notes` know the encoding.

use std::collections::{BTreeMap, BTreeSet};

use super::super::{Grade, Problem, TestGrade};
use super::notes::is_note;
use crate::submission::scan::Finding;

/// The prefix of `TestGrade::skipped` for a test that was not run because of a problem with its lab.
const NOT_RUN: &str = "not run: ";

/// The prefix of the remark for a lab that does not compile with the staff's crates. The remark is stored in
/// `Grade::ignored`.
const ON_THEIR_OWN: &str = "does not compile with the staff's ";

/// The remark for a crate that the student has not worked on. The remark is stored in `Grade::ignored`.
const SKELETON: &str = "nothing was added to the skeleton";

/// The prefix of the remark about failures that could not be replayed. The remark is stored in `Grade::ignored`.
const NO_REPLAY: &str = "a replay is missing, which does not affect the score";

/// A staff review is stored in `Grade::ignored` under the key `SCAN`. Its value is `REVIEWED`, then the hash of the
/// reviewed sources, then one line for each scan finding that staff accepted.
const SCAN: &str = "scan findings";
const REVIEWED: &str = "reviewed by staff\n\nAccepted in the sources with hash ";

/// Something about a graded submission that staff should know.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Remark {
    /// The affected parts and what happened, such as `4A, 4B: does not compile`. It contains nothing student-specific.
    pub(crate) title: String,
    /// The details, such as the compiler's errors. It may be empty.
    pub(crate) text: String,
}

impl Grade {
    /// Returns the remarks about individual labs. A problem that affects the whole submission is in `problem` instead.
    pub(crate) fn remarks(&self) -> Vec<Remark> {
        let mut skipped: BTreeMap<&str, (Vec<usize>, Vec<&str>)> = BTreeMap::new();
        for (n, test) in self.tests.iter().enumerate() {
            let Some(why) = test.skipped.as_ref().and_then(|why| why.strip_prefix(NOT_RUN)) else {
                continue;
            };
            let (title, details) = why.split_once("\n\n").unwrap_or((why, ""));
            let (tests, texts) = skipped.entry(title).or_default();
            tests.push(n);
            texts.extend(Some(details).filter(|text| !text.is_empty() && !texts.contains(text)));
        }
        let skipped = skipped.into_iter().map(|(title, (tests, texts))| Remark {
            title: format!("{}: {title}", self.parts_of(&tests)),
            text: texts.join("\n\n"),
        });
        skipped.chain(self.remarks_on_crates()).collect()
    }

    /// Returns the remarks that are stored in `self.ignored`. For example, a remark may say that the student has not
    /// worked on a crate, or that a lab was graded with the student's crates instead of the staff's.
    pub(crate) fn remarks_on_crates(&self) -> impl Iterator<Item = Remark> {
        self.ignored.iter().filter(|(_, why)| is_remark(why)).map(|(parts, why)| {
            let (title, text) = why.split_once("\n\n").unwrap_or((why, ""));
            Remark { title: format!("{parts}: {title}"), text: text.to_owned() }
        })
    }

    /// Returns the files that were ignored, each with the reason.
    pub(crate) fn ignored_files(&self) -> BTreeMap<&String, &String> {
        self.ignored.iter().filter(|(path, why)| !is_remark(why) && !is_note(path)).collect()
    }

    /// Replaces the ignored files with `files`. Keeps the remarks and notes, which are stored in the same map.
    pub(crate) fn ignore(&mut self, files: BTreeMap<String, String>) {
        self.ignored.retain(|key, why| is_remark(why) || is_note(key));
        // Notes for the student are stored in this map under reserved keys. Drop any path that equals such a key, or a
        // student could forge a note by choosing the paths in their archive.
        for (path, why) in files.into_iter().filter(|(path, _)| !is_note(path)) {
            // A file name may collide with a remark's key, in which case the remark wins.
            self.ignored.entry(path).or_insert(why);
        }
    }

    /// Skips the given tests because of a problem that affects only their lab. The details are attached to the first
    /// test that the student can see.
    pub(crate) fn skip(&mut self, tests: &[usize], problem: &Problem) {
        let why = format!("{NOT_RUN}{}", problem.title_for_a_lab());
        for n in tests {
            self.tests[*n].skipped = Some(why.clone());
        }
        if let Some(first) = tests.iter().find(|n| !self.tests[**n].terms.hidden) {
            self.tests[*first].skipped = Some(format!("{why}\n\n{}", problem.text()));
        }
    }

    /// Notes that the given tests use the student's version of `crates`, because the build with the staff's version
    /// failed. `errors` holds the errors from that build.
    pub(crate) fn fall_back(&mut self, tests: &[usize], crates: &[&str], errors: &str) {
        let crates = crates.join(" and ");
        let why = format!("{ON_THEIR_OWN}{crates}, graded on the student's\n\n{errors}");
        self.ignored.insert(self.parts_of(tests), why);
    }

    /// Notes that a crate was submitted unchanged from the handout.
    pub(crate) fn note_skeleton(&mut self, name: &str) {
        self.ignored.insert(name.to_owned(), SKELETON.to_owned());
    }

    /// Records why some replays are missing from the feedback, replacing any earlier reasons. `reasons` has one line
    /// per test.
    pub(crate) fn note_missing_replays(&mut self, reasons: &[String]) {
        self.ignored.retain(|_, why| !why.starts_with(NO_REPLAY));
        if !reasons.is_empty() {
            self.ignored
                .insert("feedback".to_owned(), format!("{NO_REPLAY}\n\n{}", reasons.join("\n")));
        }
    }

    /// Notes that staff have reviewed the sources with this hash.
    pub(crate) fn mark_reviewed(&mut self, sources: &str) {
        self.ignored.insert(SCAN.to_owned(), format!("{REVIEWED}{sources}"));
    }

    /// Returns the hash of the sources that staff reviewed, or `None` if the submission has not been reviewed.
    pub(crate) fn reviewed_sources(&self) -> Option<&str> {
        self.ignored.get(SCAN)?.strip_prefix(REVIEWED)?.lines().next()
    }

    /// Appends accepted findings to the review note.
    pub(crate) fn note_accepted<'a>(&mut self, findings: impl Iterator<Item = &'a Finding>) {
        let Some(note) = self.ignored.get_mut(SCAN) else { return };
        let mut lines: BTreeSet<String> = note.lines().map(str::to_owned).collect();
        for line in findings.map(|finding| format!("  {finding}")) {
            if lines.insert(line.clone()) {
                note.extend(["\n", &line]);
            }
        }
    }

    /// Returns a comma-separated list of the parts that the given tests belong to.
    pub(crate) fn parts_of(&self, tests: &[usize]) -> String {
        let mut parts: Vec<&str> =
            tests.iter().map(|n| &*self.tests[*n].terms.about.part).collect();
        parts.dedup();
        parts.join(", ")
    }
}

impl TestGrade {
    /// Returns `true` if the test was skipped because a crate of its lab cannot be read.
    pub(crate) fn is_unreadable(&self) -> bool {
        let why = self.skipped.as_ref().and_then(|why| why.strip_prefix(NOT_RUN));
        why.is_some_and(|why| why.starts_with(Problem::Unreadable(String::new()).title_for_a_lab()))
    }
}

impl Problem {
    /// Returns the title to use when the problem affects only one lab.
    pub(crate) fn title_for_a_lab(&self) -> &'static str {
        if let Problem::Unreadable(_) = self { "cannot be read" } else { self.title() }
    }
}

fn is_remark(why: &str) -> bool {
    why == SKELETON
        || [ON_THEIR_OWN, NO_REPLAY, REVIEWED].iter().any(|start| why.starts_with(start))
}
