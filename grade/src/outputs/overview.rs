//! The data shared by a grading run's summary and overview page: the failing tests, and what staff should review.

use std::collections::{BTreeMap, BTreeSet};

use labbase::shell::quoted;

use super::details::{AllDetails, Details};
use crate::class::export::conflict::Conflict;
use crate::class::export::rule::Verdict;
use crate::class::export::sheet::CAPPED;
use crate::class::grade::rounded;
use crate::class::gradebook::{Gradebook, Marks, Row, StudentScore};
use crate::class::note::{Note, Remedy};
use crate::class::tables::unused::{Fact, Kind};

/// The minimum number of submissions that a test must have run on before it can be flagged as "nearly all fail".
const MANY: usize = 5;

const DECIDE: &str = "In matches.csv, say whose each file is. Then rerun the grader.";

const GROUP: &str = "A file may be a group's. Pass a roster with a `group` column, such as Canvas's group set, or give the uploader an `alias`.";

const REPLACED: &str = "its time in --times is that of the upload it replaced; if the time is still right, change it by a second";

/// The concerns that may leave a student without a correct score, most urgent first, each with advice.
const URGENT: [(Note, &str); 22] = [
    (
        Note::Unreadable,
        "Repack the submission and rerun the grader. Deleting it changes nothing; grade/CLASS.md says how to leave it out.",
    ),
    (Note::GraderFailed, "Rerun the grader. If it fails again, enter a score on your platform."),
    (Note::Unfinished, "Rerun the grader to finish the remaining tests, or give it more time."),
    (Note::Rejected, "Read the flagged code, then accept it or uphold the rejection."),
    (
        Note::OtherVersion,
        "Repack the submission with only the finished version, or keep the graded one.",
    ),
    (
        Note::OtherZero,
        "It may be an automatic 0 for work that came late, or one that staff entered. --replace-zeros replaces them all.",
    ),
    (
        Note::OtherGrade,
        "Choose which one stands. Repeat --replace-grade until you have uploaded the export.",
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
const MINOR: [(Note, &str); 15] = [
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
        "They get 0 points unless their score is withheld. Once late work would earn nothing, --zero-missing exports the 0. Pass it only with the whole class's files.",
    ),
    (
        Note::NotGradedAgain,
        "Their files were not passed, so their earlier results stand. To remove a file, add a row with its name and `nobody` to matches.csv.",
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
#[derive(Clone)]
pub(crate) struct Concern<'a> {
    /// `None` if the title was composed for these cases, as for a lab that does not compile.
    pub(crate) note: Option<Note>,
    pub(crate) title: &'a str,
    pub(crate) cases: Vec<Case<'a>>,
}

#[derive(Clone)]
pub(crate) struct Case<'a> {
    pub(crate) student: &'a str,
    pub(crate) row: Option<&'a Row>,
    /// Details about this case, such as the compiler's errors. May be empty.
    pub(crate) text: String,
    pub(crate) remedies: Vec<Remedy>,
}

impl<'a> Case<'a> {
    pub(crate) fn new(student: &'a str, row: Option<&'a Row>) -> Case<'a> {
        Case { student, row, text: String::new(), remedies: Vec::new() }
    }

    /// Appends what there is to say about the same student under another `heading`.
    pub(crate) fn absorb(&mut self, heading: &str, other: &Case) {
        let submission = other.row.filter(|row| self.row != Some(*row)).map(|row| &row.submission);
        let prefix = submission.map_or_default(|name| format!("{name}: "));
        let lines = [&*self.text, &(prefix + heading), &other.text];
        self.text = lines.into_iter().filter(|it| !it.is_empty()).collect::<Vec<_>>().join("\n");
        let new = other.remedies.iter().filter(|remedy| !self.remedies.contains(remedy));
        self.remedies.extend(new.cloned().collect::<Vec<_>>());
    }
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

    /// Returns the options that settle a note about a student. Each is an alternative to the others.
    pub(crate) fn remedies(&self, note: Note, one: &StudentScore) -> Vec<Remedy> {
        let conflict = one.conflict().filter(|it| it.note() == note);
        let own = self.rows[one.student].iter().flat_map(|row| remedies(note, row));
        conflict.into_iter().flat_map(|it| it.remedies(one.student)).chain(own).collect()
    }

    /// Returns what staff must know about a student before they can settle a note.
    pub(crate) fn facts(&self, note: Note, one: &StudentScore) -> Vec<String> {
        let values = one.conflict().filter(|it| it.note() == note).map(Conflict::values);
        let own = self.rows[one.student].iter().filter_map(|row| stale_time(self.book, note, row));
        values.into_iter().chain(own.map(str::to_owned)).collect()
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

    /// Returns the score export's file name, and the students whose scores it lacks for a reason that no note gives: the
    /// roster lacks them, or their id.
    pub(crate) fn left_out(&self) -> Option<(&'a str, Vec<&StudentScore<'a>>)> {
        let (sheet, _) = self.book.export(&[])?;
        let lacks = |one: &&StudentScore| {
            one.row.and(one.score).is_some()
                && matches!(one.verdict, None | Some(Verdict::Unlisted))
        };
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
        for one @ StudentScore { student, row, withheld, .. } in &self.standings {
            let mut own = self.cases(one);
            // A withheld student is listed once, under the first reason, with everything else that there is to say.
            if let Some(&reason) = withheld.first() {
                let heading = topic(if self.is_here(one) { reason } else { Note::NoScore });
                own.retain(|((_, note), _)| *note != Some(Note::NoScore));
                own.sort_by_key(|(topic, _)| *topic != heading);
                let mut all = Case::new(student, *row);
                for ((title, note), case) in own {
                    match note {
                        _ if (title, note) == heading => all.absorb("", &case),
                        Some(note) if withheld.contains(&note) => {
                            all.absorb(&format!("{title}. {}", self.advice(note)), &case);
                        }
                        _ => all.absorb(title, &case),
                    }
                }
                own = vec![(heading, all)];
            }
            for (topic, case) in own {
                cases.entry(topic).or_default().push(case);
            }
        }
        for name in self.book.export(&self.standings).into_iter().flat_map(|it| it.1.capped) {
            cases.entry((CAPPED, None)).or_default().push(Case::new(name, None));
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
                let remedies = topic.1.map_or_default(|note| remedies(note, row));
                let case =
                    Case { student: one.student, row: Some(row), text: text.into(), remedies };
                cases.push((topic, case));
            }
        }
        // The loop above has listed the findings with their lines. A grade on the platform matters only in a conflict.
        let needless = [Note::Findings, Note::Unused(Kind::Grade), Note::GradeReplaced];
        for &note in one.notes.iter().filter(|note| !needless.contains(note)) {
            let lines = [explanation(note, one.student, one.row, self.book), self.facts(note, one)];
            let (text, remedies) = (lines.concat().join("\n"), self.remedies(note, one));
            cases.push((topic(note), Case { student: one.student, row: one.row, text, remedies }));
        }
        cases
    }

    /// Says why there is no export, if the assignment's points on the platform differ from the tests' total.
    pub(crate) fn other_scale(&self) -> Option<String> {
        self.book.sheet.as_ref()?.misfit(self.book.total())
    }
}

/// Returns the options of `grade run` that settle a note about one submission.
pub(crate) fn remedies(note: Note, row: &Row) -> Vec<Remedy> {
    let Some(marks) = row.marks.as_ref().filter(|marks| !marks.confirmed) else {
        return Vec::new();
    };
    let remedy =
        |effect, option| Remedy::new(effect, &format!("{option} {}", quoted(&row.submission)));
    match note {
        Note::Rejected | Note::Findings if marks.is_rejected() => vec![
            remedy("accept the code and grade it", "--reviewed"),
            remedy("uphold the rejection, so that it earns no points", "--confirm"),
        ],
        Note::Findings if marks.has_findings() => {
            vec![remedy("accept what was flagged", "--reviewed")]
        }
        Note::OtherVersion if marks.passed_over > 0 => {
            vec![remedy("let the score of the graded version stand", "--confirm")]
        }
        _ => Vec::new(),
    }
}

/// Says why a submission lacks its time, if `note` is about that and the table has one.
pub(crate) fn stale_time(book: &Gradebook, note: Note, row: &Row) -> Option<&'static str> {
    let is_about_time = matches!(note, Note::TimeUnknown | Note::NeedsTime);
    (is_about_time && row.time.is_none() && book.timed.contains_key(&row.submission))
        .then_some(REPLACED)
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
