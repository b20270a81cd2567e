//! The data shared by a grading run's summary and overview page: the failing tests, and what staff should review.

use std::collections::{BTreeMap, BTreeSet};

use labbase::shell::quoted;

use super::details::{AllDetails, Details};
use crate::class::grade::rounded;
use crate::class::gradebook::{Gradebook, Marks, Row, StudentScore};
use crate::class::note::Note;
use crate::class::sheet::CAPPED;
use crate::class::unused::{Fact, Kind};

/// The minimum number of submissions that a test must have run on before it can be flagged as "nearly all fail".
const MANY: usize = 5;

const DECIDE: &str = "In matches.csv, say whose each file is. Then rerun the grader.";

const GROUP: &str = "A file may be a group's. Pass a roster with a `group` column, such as Canvas's group set, or give the uploader an `alias`.";

const REPLACED: &str = "its time in --times is that of the upload it replaced; if the time is still right, change it by a second";

/// The concerns that may leave a student without a correct score, most urgent first, each with advice.
const URGENT: [(Note, &str); 22] = [
    (Note::Unreadable, "Repack the submission and rerun the grader."),
    (Note::GraderFailed, "Rerun the grader. If it fails again, enter a score on your platform."),
    (Note::Unfinished, "Rerun the grader to finish the remaining tests, or give it more time."),
    (Note::Rejected, "Read the flagged code, then accept it or uphold the rejection."),
    (
        Note::OtherVersion,
        "Repack the submission with only the finished version, or keep the graded one.",
    ),
    (Note::OtherZero, "Pass --replace-zeros if these are automatic zeros for work that came late."),
    (Note::OtherGrade, "Choose which one stands."),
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
    (
        Note::GradeKept,
        "This holds until either value changes. They are omitted from the platform import file.",
    ),
    (Note::Unused(Kind::Upload), "Check that it is not part of the work."),
    (Note::Unused(Kind::Cell), "Check that it does not affect the grade."),
    (Note::TimeUnknown, "Add the submission time to --times and rerun the grader."),
    (Note::Extended, "Their late days count from their own deadline."),
    (Note::MarkedLate, "No penalty applies unless you set a deadline in grade.toml."),
    (Note::Deferred, "`grade term` applies the late penalties."),
    (
        Note::Nothing,
        "They get 0 points unless their score is withheld. The 0 is exported once late work would earn nothing, if the roster has the assignment's column.",
    ),
    (Note::Inferred, "To correct a match, give the file a row in matches.csv."),
    (Note::Ignored, "Only the sources of the labs are graded."),
];

pub(crate) struct Overview<'a> {
    pub(crate) book: &'a Gradebook,
    pub(super) details: &'a AllDetails,
    /// Each student's submissions.
    pub(super) rows: BTreeMap<&'a str, Vec<&'a Row>>,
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
        let mut standings = book.standings();
        // Marks cannot tell one unreadable lab from a failure of the grader.
        let is_unreadable =
            |row: &Row| details.get(&row.submission).is_some_and(|it| it.is_unreadable);
        for one in standings.iter_mut().filter(|one| one.row.is_some_and(is_unreadable)) {
            let failed = one.withheld.iter_mut().filter(|note| **note == Note::GraderFailed);
            failed.for_each(|note| *note = Note::Unreadable);
        }
        let (rows, rates) = (book.rows_by_student(), rates(book));
        let overview = Overview { book, details, rows, standings, rates, concerns: Vec::new() };
        Overview { concerns: overview.concerns(), ..overview }
    }

    /// Returns the students who have handed something in and have a score. Every statistic is about these.
    pub(crate) fn scored(&self) -> impl Iterator<Item = (&StudentScore<'a>, f64)> {
        self.standings.iter().filter_map(|one| Some((one, one.row.and(one.score)?)))
    }

    /// Returns the mean and the median, if there are any scores.
    pub(crate) fn averages(&self) -> Option<(f64, f64)> {
        let mut scores: Vec<f64> = self.scored().map(|(_, score)| score).collect();
        scores.sort_by(f64::total_cmp);
        let count = scores.len();
        let median = f64::midpoint(scores[count.checked_sub(1)? / 2], scores[count / 2]);
        Some((rounded(scores.iter().sum::<f64>() / count as f64), rounded(median)))
    }

    pub(crate) fn advice(&self, note: Note) -> &'static str {
        let is_of_stranger = matches!(note, Note::NotOnRoster | Note::MayBeUnmatched);
        let has_nothing_to_decide = is_of_stranger && self.book.guesses.waiting.is_empty();
        if has_nothing_to_decide { GROUP } else { advice(note).unwrap_or_default() }
    }

    /// Returns the exact options that settle a note about a student.
    pub(crate) fn remedies(&self, note: Note, one: &StudentScore) -> Vec<String> {
        let conflict = one.conflict.iter().filter(|it| it.note() == note);
        let own = self.rows[one.student].iter().filter_map(|row| remedy(self.book, note, row));
        conflict.map(|it| it.describe(one.student)).chain(own).collect()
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

    /// Returns the score export's file name and the students missing from it, apart from those who are withheld.
    pub(crate) fn left_out(&self) -> Option<(&'a str, Vec<&StudentScore<'a>>)> {
        let (sheet, export) = self.book.export(&self.standings)?;
        let exported = BTreeMap::from_iter(export.scores);
        let lacks =
            |one: &&StudentScore| one.withheld.is_empty() && !exported.contains_key(one.student);
        let left_out: Vec<_> = self.standings.iter().filter(lacks).collect();
        (!left_out.is_empty()).then_some((&sheet.file, left_out))
    }

    /// Returns the reasons for which scores are withheld, apart from those of students with work in another shard.
    pub(crate) fn withheld(&self) -> BTreeSet<Note> {
        let here = self.standings.iter().filter(|one| self.is_here(one));
        here.flat_map(|one| one.withheld.clone()).collect()
    }

    fn is_here(&self, one: &StudentScore) -> bool {
        self.rows[one.student].iter().all(|row| row.marks.is_some())
    }

    fn concerns(&self) -> Vec<Concern<'a>> {
        let mut cases: BTreeMap<Topic, Vec<Case>> = BTreeMap::new();
        for one @ StudentScore { student: name, row, withheld, .. } in &self.standings {
            let mut own = self.cases(one);
            // A withheld student is listed once, under the first reason, with everything else that there is to say.
            if let Some(&reason) = withheld.first() {
                let heading = topic(if self.is_here(one) { reason } else { Note::NoScore });
                own.retain(|((_, note), _)| *note != Some(Note::NoScore));
                own.sort_by_key(|(topic, _)| *topic != heading);
                let line = |(topic, Case { text, .. }): (Topic, Case)| match topic {
                    _ if topic == heading => text,
                    (title, Some(note)) if withheld.contains(&note) => {
                        format!("{title}. {}\n{text}", self.advice(note))
                    }
                    (title, _) => format!("{title}\n{text}"),
                };
                let text = own.into_iter().map(|it| line(it).trim_end().to_owned() + "\n");
                let text = text.collect::<String>().trim().to_owned();
                own = vec![(heading, Case { name, row: *row, text })];
            }
            for (topic, case) in own {
                cases.entry(topic).or_default().push(case);
            }
        }
        for name in self.book.export(&self.standings).into_iter().flat_map(|it| it.1.capped) {
            let case = Case { name, row: None, text: String::new() };
            cases.entry((CAPPED, None)).or_default().push(case);
        }
        let mut concerns: Vec<Concern> = cases
            .into_iter()
            .map(|((title, note), cases)| Concern { note, title, cases })
            .collect();
        concerns.sort_by_key(Concern::rank);
        concerns
    }

    /// Returns everything that staff should know about a student and their submissions.
    fn cases(&self, one: &StudentScore<'a>) -> Vec<(Topic<'a>, Case<'a>)> {
        let mut cases = Vec::new();
        for &row in &self.rows[one.student] {
            for (topic, text) in row.marks.iter().flat_map(|it| reasons(it, self.details(row))) {
                cases.push((
                    topic,
                    Case { name: &row.submission, row: Some(row), text: text.into() },
                ));
            }
        }
        // The loop above has listed the findings with their lines. A grade on the platform matters only in a conflict.
        let needless = [Note::Findings, Note::Unused(Kind::Grade), Note::GradeReplaced];
        for &note in one.notes.iter().filter(|note| !needless.contains(note)) {
            let lines =
                [explanation(note, one.student, one.row, self.book), self.remedies(note, one)];
            let text = lines.concat().join("\n");
            cases.push((topic(note), Case { name: one.student, row: one.row, text }));
        }
        cases
    }

    /// Says why there is no export, if the assignment's points on the platform differ from the tests' total.
    pub(crate) fn other_scale(&self) -> Option<String> {
        self.book.sheet.as_ref()?.misfit(self.book.total())
    }
}

/// Returns what settles a note about one submission, if that depends on the submission.
pub(crate) fn remedy(book: &Gradebook, note: Note, row: &Row) -> Option<String> {
    let (marks, name) = (row.marks.as_ref()?, quoted(&row.submission));
    match note {
        Note::TimeUnknown | Note::NeedsTime if row.time.is_none() => {
            book.timed.contains_key(&row.submission).then(|| REPLACED.to_owned())
        }
        _ if marks.confirmed => None,
        Note::Rejected if marks.is_rejected() => {
            Some(format!("rerun `grade run` with --reviewed {name} or --confirm {name}"))
        }
        Note::OtherVersion if marks.passed_over > 0 => {
            Some(format!("to keep it, rerun `grade run` with --confirm {name}"))
        }
        _ => None,
    }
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
