//! The data shared by a grading run's summary and overview page: the failing tests, and what staff should review.

use std::collections::{BTreeMap, BTreeSet};

use super::details::{AllDetails, Details};
use crate::class::grade::rounded;
use crate::class::gradebook::{Gradebook, Marks, Row, StudentScore};
use crate::class::note::Note;
use crate::class::unused::{Fact, Kind};

/// The minimum number of submissions that a test must have run on before it can be flagged as "nearly all fail".
const MANY: usize = 5;

const DECIDE: &str = "In matches.csv, say whose each file is. Then rerun the grader.";

/// The concerns that may leave a student without a correct score, most urgent first, each with advice.
const URGENT: [(Note, &str); 20] = [
    (Note::Unreadable, "Repack the submission and rerun the grader."),
    (Note::GraderFailed, "Rerun the grader. If it fails again, enter a score on your platform."),
    (Note::Unfinished, "Rerun the grader to finish the remaining tests, or give it more time."),
    (
        Note::Rejected,
        "Read the flagged code. Accept it with --reviewed NAME, or uphold the rejection with --confirm NAME.",
    ),
    (
        Note::OtherVersion,
        "Repack the submission with only the finished version, or keep the graded one with --confirm NAME.",
    ),
    (Note::NeedsTime, "Add the submission time to --times and rerun the grader."),
    (
        Note::Disputed,
        "Check `due` and --time-zone. Give an extension as `extra_days` or `due` in the roster, or pass --trust-policy.",
    ),
    (
        Note::LaterCommit,
        "Check out the commit that was handed in, correct the time in --times, or pass --trust-policy.",
    ),
    (
        Note::Unused(Kind::LaterCode),
        "The latest upload is incomplete. Add the missing sources, or remove it.",
    ),
    (
        Note::Unused(Kind::Draft),
        "To accept the draft, clear its status cell. To give a zero, remove the submission.",
    ),
    (Note::Unused(Kind::Unmatched), "Add the missing submission, or correct the row."),
    (
        Note::Unused(Kind::UnknownGrade),
        "Empty that cell to grade the student, or write EX to excuse them.",
    ),
    (Note::Unused(Kind::Contested), DECIDE),
    (
        Note::NoScore,
        "See each student's other notes. If there are none, their shard is missing or unfinished.",
    ),
    (Note::Findings, "Review what was flagged: source lines, or failures that do not repeat."),
    (Note::UnmatchedFile, DECIDE),
    (Note::Unused(Kind::Deadline), "Correct the cell and rerun the grader."),
    (Note::NotOnRoster, "Add the student to the roster, or say in matches.csv whose file this is."),
    (Note::MayBeUnmatched, DECIDE),
    (Note::Unordered, "Use --times to specify which submission is the latest."),
];

/// The least urgent concerns, each with advice. They are listed last. A concern that is in neither `URGENT` nor
/// `MINOR`, such as a lab that does not compile, is listed between the two groups.
const MINOR: [(Note, &str); 14] = [
    (Note::TimedOut, "The solution exceeded its limits, so the score stands."),
    (Note::PassedOver, "Check that the right version was graded."),
    (Note::IgnoredCode, "Check that the work does not depend on them."),
    (
        Note::Unused(Kind::Excused),
        "They need no score, and are omitted from the platform import file.",
    ),
    (Note::Unused(Kind::Grade), "The export replaces it only if it came from an earlier export."),
    (Note::Unused(Kind::Upload), "Check that it is not part of the work."),
    (Note::Unused(Kind::Cell), "Check that it does not affect the grade."),
    (Note::TimeUnknown, "Add the submission time to --times and rerun the grader."),
    (Note::Extended, "Their late days count from their own deadline."),
    (Note::MarkedLate, "No penalty applies unless you set a deadline in grade.toml."),
    (Note::Deferred, "`grade term` applies the late penalties."),
    (
        Note::Nothing,
        "They get 0 points unless their score is withheld. They are omitted from the platform import file.",
    ),
    (Note::Inferred, "To correct a match, give the file a row in matches.csv."),
    (Note::Ignored, "Only the sources of the labs are graded."),
];

pub(crate) struct Overview<'a> {
    pub(crate) book: &'a Gradebook,
    pub(super) details: &'a AllDetails,
    pub(crate) standings: Vec<StudentScore<'a>>,
    /// The tests that at least one submission fails, lowest pass rate first.
    pub(crate) rates: Vec<Rate>,
    /// The issues that staff should review, most urgent first.
    pub(crate) concerns: Vec<Concern<'a>>,
}

/// A test's pass rate: how many submissions pass it on all seeds.
pub(crate) struct Rate {
    /// The test's index in the gradebook.
    pub(crate) test: usize,
    pub(crate) clean: usize,
    /// The number of submissions that have a result for the test.
    pub(crate) tested: usize,
}

/// An issue that staff should review, with the submissions or students that it affects.
pub(crate) struct Concern<'a> {
    /// `None` if the title was composed for these cases, as for a lab that does not compile.
    pub(crate) note: Option<Note>,
    pub(crate) title: &'a str,
    pub(crate) cases: Vec<Case<'a>>,
}

pub(crate) struct Case<'a> {
    /// The name of the submission or of the student.
    pub(crate) name: &'a str,
    pub(crate) row: Option<&'a Row>,
    /// Details about this case, such as the compiler's errors. May be empty.
    pub(crate) text: String,
}

impl Rate {
    pub(crate) fn percent(&self) -> usize {
        100 * self.clean / self.tested
    }

    pub(crate) fn nearly_all_fail(&self) -> bool {
        self.tested >= MANY && self.percent() <= 10
    }
}

/// Returns what staff should do about a note.
pub(crate) fn advice(note: Note) -> Option<&'static str> {
    URGENT.iter().chain(&MINOR).find(|(other, _)| *other == note).map(|(_, advice)| *advice)
}

impl Concern<'_> {
    pub(crate) fn is_urgent(&self) -> bool {
        self.rank().0 < URGENT.len()
    }

    fn rank(&self) -> (usize, Option<usize>) {
        let position =
            |list: &[(Note, &str)]| list.iter().position(|(note, _)| Some(*note) == self.note);
        (position(&URGENT).unwrap_or(URGENT.len()), position(&MINOR))
    }
}

impl<'a> Overview<'a> {
    pub(crate) fn new(book: &'a Gradebook, details: &'a AllDetails) -> Overview<'a> {
        let standings = book.standings();
        let concerns = concerns(book, details, &standings);
        Overview { book, details, standings, rates: rates(book), concerns }
    }

    pub(crate) fn details(&self, row: &Row) -> Option<&'a Details> {
        self.details.get(&row.submission)
    }

    /// Returns a note saying that only the tests from MIT's labs were graded. Returns `None` if no submission's results
    /// have such a note.
    pub(crate) fn mit_only(&self) -> Option<&'a str> {
        self.details.values().find_map(|details| details.mit_only.as_deref())
    }

    pub(crate) fn release(&self) -> Option<&'a str> {
        self.details.values().find_map(|details| details.release.as_deref())
    }

    /// Returns the score export's file name and the students missing from it, if there are any.
    pub(crate) fn left_out(&self) -> Option<(&'a str, Vec<&StudentScore<'a>>)> {
        let (sheet, export) = self.book.export(&self.standings)?;
        let exported = BTreeMap::from_iter(export.scores);
        let lacks = |standing: &&StudentScore| !exported.contains_key(standing.student);
        let left_out: Vec<_> = self.standings.iter().filter(lacks).collect();
        (!left_out.is_empty()).then_some((&sheet.file, left_out))
    }

    /// Returns the reasons for which scores are withheld, apart from those of students with work in another shard.
    pub(crate) fn withheld(&self) -> BTreeSet<Note> {
        let rows = self.book.rows_by_student();
        let is_here = |one: &&StudentScore| rows[one.student].iter().all(|row| row.marks.is_some());
        self.standings.iter().filter(is_here).flat_map(|one| one.withheld.clone()).collect()
    }

    /// Says why there is no export, if the assignment's points on the platform differ from the tests' total.
    pub(crate) fn other_scale(&self) -> Option<String> {
        self.book.sheet.as_ref()?.misfit(self.book.total())
    }
}

/// Returns the mean and the median, or `None` if `scores` is empty.
pub(crate) fn averages(scores: &[f64]) -> Option<(f64, f64)> {
    let mut scores = scores.to_vec();
    scores.sort_by(f64::total_cmp);
    let count = scores.len();
    let median = f64::midpoint(scores[count.checked_sub(1)? / 2], scores[count / 2]);
    Some((rounded(scores.iter().sum::<f64>() / count as f64), rounded(median)))
}

/// Converts a score out of `most` to a whole number from 0 to `steps`, rounding down.
pub(crate) fn step(score: f64, most: f64, steps: usize) -> usize {
    (1..=steps).filter(|step| score + 1e-9 >= most * *step as f64 / steps as f64).count()
}

fn rates(book: &Gradebook) -> Vec<Rate> {
    let mut rates = Vec::new();
    for (test, terms) in book.tests.iter().enumerate() {
        let results = book.rows.iter().filter_map(|row| row.marks.as_ref()?.passed[test]);
        let clean = results.clone().filter(|passed| *passed == terms.seeds).count();
        let tested = results.count();
        if clean < tested {
            rates.push(Rate { test, clean, tested });
        }
    }
    rates.sort_by_key(Rate::percent);
    rates
}

fn concerns<'a>(
    book: &'a Gradebook,
    details: &'a AllDetails,
    standings: &[StudentScore<'a>],
) -> Vec<Concern<'a>> {
    let mut cases: BTreeMap<Topic, Vec<Case>> = BTreeMap::new();
    for row in &book.rows {
        let Some(marks) = &row.marks else { continue };
        for (topic, text) in reasons(marks, details.get(&row.submission)) {
            cases.entry(topic).or_default().push(Case {
                name: &row.submission,
                row: Some(row),
                text: text.to_owned(),
            });
        }
    }
    for (title, students) in book.export(standings).iter().flat_map(|it| it.1.remarks()) {
        let case = |name: &&'a str| Case { name, row: None, text: String::new() };
        cases.insert((title, None), students.iter().map(case).collect());
    }
    for StudentScore { student, row, notes, .. } in standings {
        // The loop above has already listed the scan findings, along with their source lines.
        for &note in notes.iter().filter(|note| **note != Note::Findings) {
            let text = explanation(note, student, *row, book).join("\n");
            cases.entry(topic(note)).or_default().push(Case { name: student, row: *row, text });
        }
    }
    let mut concerns: Vec<Concern> =
        cases.into_iter().map(|((title, note), cases)| Concern { note, title, cases }).collect();
    concerns.sort_by_key(Concern::rank);
    concerns
}

/// Returns the lines that explain a note about a student. `row` is the submission that counts.
fn explanation(note: Note, student: &str, row: Option<&Row>, book: &Gradebook) -> Vec<String> {
    match (note, row) {
        (Note::Unused(kind), _) => {
            book.unused.of(student).filter(|fact| fact.kind == kind).map(Fact::for_staff).collect()
        }
        (Note::Inferred, Some(Row { submission, .. })) => {
            vec![format!("{submission}, by {}", book.guesses.inferred[submission].join(", "))]
        }
        (Note::UnmatchedFile, _) => book.guesses.unmatched[student].iter().cloned().collect(),
        _ => Vec::new(),
    }
}

/// The title and the note of a [`Concern`].
type Topic<'a> = (&'a str, Option<Note>);

fn topic(note: Note) -> Topic<'static> {
    (note.text(), Some(note))
}

/// Returns the topic and details of each concern that applies to a submission.
fn reasons<'a>(marks: &'a Marks, details: Option<&'a Details>) -> Vec<(Topic<'a>, &'a str)> {
    let text = |field: fn(&Details) -> &str| details.map_or("", field);
    let problem = text(|details| &details.problem);
    let is_unreadable = marks.is_unreadable()
        || marks.needs_staff && details.is_some_and(|details| details.is_unreadable);
    let listed = |note, list: &'a str| (!list.is_empty()).then_some((note, list));
    let notes = [
        listed(Note::IgnoredCode, text(|details| &details.ignored_code)),
        listed(Note::Ignored, text(|details| &details.ignored)),
        is_unreadable.then_some((Note::Unreadable, problem)),
        (marks.needs_staff && !is_unreadable).then_some((Note::GraderFailed, problem)),
        (marks.passed_over > 0).then_some((Note::PassedOver, text(|details| &details.passed_over))),
        marks.has_findings().then_some((Note::Findings, text(|details| &details.findings))),
        marks.timed_out.then_some((Note::TimedOut, text(|details| &details.timed_out))),
        (!marks.complete).then_some((Note::Unfinished, "")),
    ];
    let notes = notes.into_iter().flatten().map(|(note, text)| (topic(note), text));
    let own = marks.problem.as_deref().filter(|_| !marks.needs_staff).map(|title| (title, problem));
    let remarks = details.into_iter().flat_map(|details| &details.remarks);
    let others = own.into_iter().chain(remarks.map(|remark| (&*remark.title, &*remark.text)));
    notes.chain(others.map(|(title, text)| ((title, None), text))).collect()
}
