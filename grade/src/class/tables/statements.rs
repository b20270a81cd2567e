//! Interprets the table cells other than names, times and deadlines, such as statuses, existing grades and staff notes.

use super::columns::Column;
use super::routine::{is_description, is_routine};
use super::table::{Row, Table};
use super::unused::{Fact, Kind, Unused};
use crate::class::download::platforms::{self, canvas, moodle};
use crate::class::export::sheet::{self, Sheet};
use crate::class::lateness::claims::says_nothing;
use crate::files::text::{excerpt, key, normalized};

/// Prefixes of normalized statuses, grouped by whether the platform considers the work submitted.
const SUBMITTED: [&str; 8] =
    ["submitted", "graded", "ungraded", "已交", "已提交", "待批阅", "已批阅", "已完成"];
const UNSUBMITTED: [&str; 5] = ["draft", "inprogress", "notsubmitted", "unsubmitted", "reopened"];
const ABSENT: [&str; 4] = ["nosubmission", "missing", "未交", "未提交"];

/// The kind of information that a column holds.
#[derive(Clone, Copy)]
enum Topic {
    Status,
    /// The grade for this assignment. Importing the scores into the platform overwrites this column.
    Grade,
    /// The grade for this assignment. Importing the scores into the platform leaves this column unchanged.
    ReadOnlyGrade,
    /// The grade for this assignment as a letter, word or percentage. `points` is the index of the column that shows
    /// the same grade in points, if there is one.
    Symbol {
        points: Option<usize>,
    },
    /// The grade for an assignment that may or may not be the one being graded.
    AnyGrade,
    /// A score column that is not known to belong to this assignment. Such columns are read only if the table has no
    /// `Grade` column.
    OtherScore,
    /// A `grade` or `score` column that staff have added.
    OwnGrade,
    /// Whether the student is excused.
    Excuse,
    /// Whether the platform lets the student receive a grade, as in the column `Grade can be changed`.
    Eligibility,
    /// An unrecognized column that is mostly `no` or 0, so any other value marks a special case.
    Exception,
    /// A field of the student's profile, or feedback that staff have given. Many students have one, so staff need not be
    /// alerted when it has a value.
    Profile,
    Unknown,
}

/// Reads a table's statuses, existing grades and notes, and reports those that staff should know about.
pub(crate) struct Statements<'a> {
    table: &'a Table,
    /// Each column's index and topic.
    columns: Vec<(usize, Topic)>,
    is_canvas: bool,
}

impl<'a> Statements<'a> {
    /// Assigns a `Topic` to each relevant column of `table`. `ignored` holds the indices of the columns that the rest
    /// of the grader has not read.
    pub(crate) fn new(
        table: &'a Table,
        ignored: &[usize],
        sheet: Option<&Sheet>,
        assignment: Option<&str>,
    ) -> Self {
        let grade = sheet.and_then(|sheet| table.position(sheet.header.last()?));
        let headers = &table.header.cells;
        let title_of = |n: usize| platforms::assignment_title(headers, &headers[n]);
        let of_scores = |n: usize| match (title_of(n), assignment) {
            (Some(title), Some(named)) if key(title) == key(named) => Topic::ReadOnlyGrade,
            (Some(_), None) => Topic::AnyGrade,
            _ => Topic::OtherScore,
        };
        let of_symbols = |title: &str| match grade.and_then(title_of).or(assignment) {
            Some(named) if key(title) == key(named) => {
                let has_points =
                    |n: &usize| title_of(*n).is_some_and(|other| key(other) == key(title));
                Some(Topic::Symbol { points: (0..headers.len()).find(has_points) })
            }
            Some(_) => grade.is_none().then_some(Topic::OtherScore),
            None => Some(Topic::AnyGrade),
        };
        let is_mostly = |n: usize, is_such: fn(&str) -> bool| {
            2 * table.rows.iter().filter(|row| is_such(&row.cells[n])).count() > table.rows.len()
        };
        let profile = moodle::profile_fields(table);
        let is = |n: usize, column: Column| column.rank(&key(&headers[n])).is_some();
        let topic = |n: usize| match n {
            _ if Some(n) == grade => Some(Topic::Grade),
            _ if is(n, Column::Status) || is(n, Column::SubmissionStatus) => Some(Topic::Status),
            _ if is(n, Column::AnyStatus)
                && table.rows.iter().any(|row| is_status(&row.cells[n])) =>
            {
                table.mark_as_used(n);
                Some(Topic::Status)
            }
            _ if is(n, Column::Excused) => {
                table.mark_as_used(n);
                Some(Topic::Excuse)
            }
            _ if is(n, Column::Eligibility) => Some(Topic::Eligibility),
            _ if !ignored.contains(&n) => None,
            _ if table.is_about_scores(n) => match platforms::symbol_title(&headers[n]) {
                Some(title) if title_of(n).is_none() => of_symbols(title),
                _ => grade.is_none().then(|| of_scores(n)),
            },
            _ if is(n, Column::ReadOnlyGrade) => Some(Topic::ReadOnlyGrade),
            _ if is_description(&headers[n]) => Some(Topic::Profile),
            _ if is_routine(headers, &headers[n]) => None,
            // A column that is the same in every row describes the assignment, not a student.
            _ if table.rows.iter().all(|row| row.cells[n] == table.rows[0].cells[n]) => None,
            _ if is(n, Column::OwnGrade) => Some(Topic::OwnGrade),
            _ if is_mostly(n, is_negative) => Some(Topic::Exception),
            _ if profile.contains(&n) && is_mostly(n, |cell| !is_blank(cell)) => {
                Some(Topic::Profile)
            }
            _ => Some(Topic::Unknown),
        };
        let columns = (0..table.header.cells.len()).filter_map(|n| Some((n, topic(n)?)));
        Statements { table, columns: columns.collect(), is_canvas: canvas::is_export(table) }
    }

    /// Returns a `Fact` for each cell in `row` that should be reported to staff. `submissions` is the number of
    /// submissions that the row's student has in this grading run.
    pub(crate) fn facts(&self, row: &Row, submissions: usize) -> Vec<Fact> {
        let fact = |(n, topic): &(usize, Topic)| {
            let topic = match *topic {
                // The row also has this grade in points, so the symbol need not be reported as an existing grade. Treat
                // the cell as `AnyGrade`. It is then reported only if its text may explain missing work.
                Topic::Symbol { points: Some(points) } if !is_blank(&row.cells[points]) => {
                    Topic::AnyGrade
                }
                topic => topic,
            };
            Some(self.fact(topic.kind_of(&row.cells[*n], submissions, self.is_canvas)?, row, *n))
        };
        self.columns.iter().filter_map(fact).collect()
    }

    fn fact(&self, kind: Kind, row: &Row, column: usize) -> Fact {
        Fact::new(kind, &subject(self.table, column), &excerpt(&row.cells[column]))
    }
}

fn subject(table: &Table, column: usize) -> String {
    format!("the column {}", table.headers(&[column]))
}

/// Records what a student's cell in the export's `column` says, apart from points, in place of what it said before.
pub(crate) fn note_grade(
    table: &Table,
    row: &Row,
    column: usize,
    student: &str,
    has_work: bool,
    unused: &mut Unused,
) {
    let (cell, subject) = (&row.cells[column], subject(table, column));
    let kind = Topic::Grade.kind_of(cell, has_work.into(), canvas::is_export(table));
    let fact = kind.filter(|kind| *kind != Kind::Grade);
    unused.forget(student, |fact| fact.subject == subject && fact.kind != Kind::Grade);
    unused.add(student, fact.map(|kind| Fact::new(kind, &subject, &excerpt(cell))));
}

impl Topic {
    /// Decides how to report a cell in a column with this topic. Returns `None` if the cell need not be reported,
    /// because it tells the grader nothing new.
    fn kind_of(self, cell: &str, submissions: usize, is_canvas: bool) -> Option<Kind> {
        let word = key(cell);
        let is_among = |starts: &[&str]| starts.iter().any(|start| word.starts_with(start));
        let has_work = submissions > 0;
        match self {
            _ if is_blank(cell) => None,
            // Unrecognized text may explain why the student submitted nothing, so withhold the zero score until staff
            // review it. Do not withhold the score of a student who did submit, because the cell may be about another
            // assignment.
            Topic::AnyGrade | Topic::OwnGrade if !has_work && !is_known_grade(cell) => {
                Some(Kind::UnknownGrade)
            }
            Topic::Unknown | Topic::OwnGrade => Some(Kind::Cell),
            Topic::Exception => (!is_negative(cell)).then_some(Kind::Cell),
            Topic::Eligibility => (word != "yes" && word != "available").then_some(Kind::Cell),
            Topic::AnyGrade | Topic::OtherScore | Topic::Profile => {
                sheet::is_excuse(cell).then_some(Kind::Cell)
            }
            _ if sheet::is_excuse(cell) => Some(Kind::Excused),
            Topic::Excuse if ["yes", "y", "true", "1", "x"].contains(&&*word) => {
                Some(Kind::Excused)
            }
            // The cell may be about a different assignment unless it is a clear yes or no. Report such a cell, but do
            // not excuse the student.
            Topic::Excuse => (word.is_empty() || !says_nothing(cell)).then_some(Kind::Cell),
            Topic::Grade if is_canvas && !has_work && sheet::is_unassigned(cell) => {
                Some(Kind::Excused)
            }
            Topic::Grade | Topic::ReadOnlyGrade | Topic::Symbol { .. } if !is_known_grade(cell) => {
                Some(Kind::UnknownGrade)
            }
            _ if is_among(&SUBMITTED) || sheet::awaits_grade(without_score(&word)) => {
                (!has_work).then_some(Kind::Unmatched)
            }
            _ if is_among(&UNSUBMITTED) => Some(if has_work { Kind::Draft } else { Kind::Cell }),
            // The platform says that nothing was submitted. Report this only if the grader has a submission anyway. For
            // example, staff may have added work that they received by email.
            _ if is_among(&ABSENT) => has_work.then_some(Kind::Cell),
            Topic::Grade | Topic::Symbol { .. } => Some(Kind::Grade),
            Topic::ReadOnlyGrade => None,
            Topic::Status => Some(Kind::Cell),
        }
    }
}

/// Returns `true` if a grade cell holds a number, or holds a known status such as `Submitted` and no other words.
fn is_known_grade(cell: &str) -> bool {
    let number = normalized(cell).replace([',', '%'], "");
    let word = key(cell);
    let status = without_score(&word);
    number.trim().parse().is_ok_and(f64::is_finite)
        || is_status(status)
        || sheet::awaits_grade(status)
        || sheet::is_excuse(cell)
}

fn is_status(key: &str) -> bool {
    [&SUBMITTED[..], &UNSUBMITTED, &ABSENT].concat().contains(&key)
}

/// Strips the trailing digits from a normalized status. They are the score of an earlier attempt: for example,
/// `Needs Grading(30.00)` is normalized to `needsgrading3000`.
fn without_score(key: &str) -> &str {
    key.trim_end_matches(|c: char| c.is_ascii_digit())
}

/// Returns `true` if a cell has no value. Brightspace shows a missing percentage as `-%`.
fn is_blank(cell: &str) -> bool {
    ["", "-", "-%", "- %"].contains(&cell)
}

fn is_negative(cell: &str) -> bool {
    !key(cell).is_empty() && says_nothing(cell)
}
