//! What happened to a single lab of a submission: it was not begun, not tested, or not tested on the staff's crates.
//! Also whether staff have reviewed the submission.
//!
//! [`Grade`] can get no further field, so this is kept in the texts of `skipped` and `ignored`. Only this file and
//! `notes` write and read them.

use std::collections::{BTreeMap, BTreeSet};

use super::notes::is_note;
use super::{Finding, Grade, Problem};

/// The start of `skipped`, for a test whose lab has a problem.
const NOT_RUN: &str = "not run: ";

/// The start of the reason in `ignored`, for crates of the staff with which a lab does not compile.
const ON_THEIR_OWN: &str = "does not compile with the staff's ";

/// The reason in `ignored` for a crate on which the student has not worked.
const SKELETON: &str = "nothing was added to the skeleton";

/// The start of the reason in `ignored`, for failures that could not be replayed.
const NO_REPLAY: &str = "a replay is missing, which does not affect the score";

/// The key in `ignored` of a review, and the start of its text. The hash of the sources follows, and then a line for
/// each accepted finding.
const SCAN: &str = "scan findings";
const REVIEWED: &str = "reviewed by staff\n\nAccepted in the sources with hash ";

/// Something about a graded submission that staff should know.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Remark {
    /// The parts, and what happened to them, such as `4A, 4B: does not compile`. It is the same for all students.
    pub(crate) title: String,
    /// The details, such as the compiler's errors. It may be empty.
    pub(crate) text: String,
}

impl Grade {
    /// Returns the remarks about single labs. A problem of the whole submission is in `problem` instead.
    pub(crate) fn remarks(&self) -> Vec<Remark> {
        let mut skipped: BTreeMap<&str, (Vec<usize>, Vec<&str>)> = BTreeMap::new();
        for (n, test) in self.tests.iter().enumerate() {
            let Some(why) = test.skipped.as_ref().and_then(|it| it.strip_prefix(NOT_RUN)) else {
                continue;
            };
            let (title, details) = why.split_once("\n\n").unwrap_or((why, ""));
            let (tests, texts) = skipped.entry(title).or_default();
            tests.push(n);
            texts.extend(Some(details).filter(|it| !it.is_empty() && !texts.contains(it)));
        }
        let skipped = skipped.into_iter().map(|(title, (tests, texts))| Remark {
            title: format!("{}: {title}", self.parts_of(&tests)),
            text: texts.join("\n\n"),
        });
        skipped.chain(self.remarks_on_crates()).collect()
    }

    /// Returns the remarks about crates that are unchanged, or were used in place of the staff's.
    pub(super) fn remarks_on_crates(&self) -> impl Iterator<Item = Remark> {
        self.ignored.iter().filter(|(_, why)| is_remark(why)).map(|(parts, why)| {
            let (title, text) = why.split_once("\n\n").unwrap_or((why, ""));
            Remark { title: format!("{parts}: {title}"), text: text.to_owned() }
        })
    }

    /// Returns the files that were ignored, each with the reason.
    pub(crate) fn ignored_files(&self) -> BTreeMap<&String, &String> {
        self.ignored.iter().filter(|(path, why)| !is_remark(why) && !is_note(path)).collect()
    }

    /// Sets the files that were ignored.
    pub(crate) fn ignore(&mut self, files: BTreeMap<String, String>) {
        self.ignored.retain(|key, why| is_remark(why) || is_note(key));
        // An archive may have any path, and must not be able to add a note.
        for (path, why) in files.into_iter().filter(|(path, _)| !is_note(path)) {
            // A file may be named like the key of a remark.
            self.ignored.entry(path).or_insert(why);
        }
    }

    /// Skips the tests at these positions, whose lab has a problem that other labs do not have. The first test that the
    /// student sees has the details.
    pub(crate) fn skip(&mut self, tests: &[usize], problem: &Problem) {
        let why = format!("{NOT_RUN}{}", problem.title_for_a_lab());
        for n in tests {
            self.tests[*n].skipped = Some(why.clone());
        }
        if let Some(first) = tests.iter().find(|n| !self.tests[**n].terms.hidden) {
            self.tests[*first].skipped = Some(format!("{why}\n\n{}", problem.text()));
        }
    }

    /// Notes that the tests at these positions run on the student's own `crates`, because of these `errors` with the
    /// staff's.
    pub(crate) fn fall_back(&mut self, tests: &[usize], crates: &[&str], errors: &str) {
        let crates = crates.join(" and ");
        let why = format!("{ON_THEIR_OWN}{crates}, graded on the student's\n\n{errors}");
        self.ignored.insert(self.parts_of(tests), why);
    }

    /// Notes that a crate was handed in as it was handed out.
    pub(crate) fn note_skeleton(&mut self, name: &str) {
        self.ignored.insert(name.to_owned(), SKELETON.to_owned());
    }

    /// Notes why the feedback lacks some replays, with one line for each test.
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

    /// Returns the hash of the sources, if staff have reviewed them.
    pub(crate) fn reviewed_sources(&self) -> Option<&str> {
        self.ignored.get(SCAN)?.strip_prefix(REVIEWED)?.lines().next()
    }

    /// Adds findings to the note of a review.
    pub(crate) fn note_accepted<'a>(&mut self, findings: impl Iterator<Item = &'a Finding>) {
        let Some(note) = self.ignored.get_mut(SCAN) else { return };
        let mut lines: BTreeSet<String> = note.lines().map(str::to_owned).collect();
        for line in findings.map(|finding| format!("  {finding}")) {
            if lines.insert(line.clone()) {
                note.extend(["\n", &line]);
            }
        }
    }

    /// Lists the parts of the tests at these positions.
    pub(crate) fn parts_of(&self, tests: &[usize]) -> String {
        let mut parts: Vec<&str> =
            tests.iter().map(|n| &*self.tests[*n].terms.about.part).collect();
        parts.dedup();
        parts.join(", ")
    }
}

impl Problem {
    /// Returns the title of a problem that only one lab has.
    pub(crate) fn title_for_a_lab(&self) -> &'static str {
        if let Problem::Unreadable(_) = self { "cannot be read" } else { self.title() }
    }
}

fn is_remark(why: &str) -> bool {
    why == SKELETON
        || [ON_THEIR_OWN, NO_REPLAY, REVIEWED].iter().any(|start| why.starts_with(start))
}
