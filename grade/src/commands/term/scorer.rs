//! Applies the rules of one assignment to a student's submissions.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, ensure};

use super::entry::{Entry, Note, Outcome, common};
use super::exceptions::header;
use super::gradings::Graded;
use super::students::Student;
use crate::class::export::rule::{Basis, Verdict};
use crate::class::export::sheet::Sheet;
use crate::class::grade::rounded;
use crate::class::gradebook::{Gradebook, Row};
use crate::class::lateness::deadlines::{Deadlines, Lateness};
use crate::class::note::Note as OfRun;
use crate::class::tables::unused::Kind;
use crate::outputs::overview::{remedies, stale_time};
use crate::policy::course::Assignment;
use crate::policy::late::{Counts, Late};

pub(super) struct Scorer<'a> {
    /// The assignment's index in the course.
    n: usize,
    assignment: &'a Assignment,
    grading: &'a Graded,
    /// A copy of the run's gradebook that counts late days by the assignment's rules. It gets one student's extension
    /// and slip days at a time, to determine which of their submissions counts, and whether its score is final.
    book: Gradebook,
    /// Each student's score in the grading run's `students.csv`. `grade term` adds a note if its own result differs.
    /// The map is empty unless the grading run presented its scores as final (`Graded::stands_alone`).
    own_scores: BTreeMap<&'a str, f64>,
    /// `true` if there is work from a student who is not on the roster.
    has_strays: bool,
    /// One list for each student who submitted this assignment: the indices of the grading runs that include that
    /// student. The lists help to detect one person under two names. A student with no submission may be the same
    /// person as a submitter if no grading run includes both names.
    presences: BTreeSet<Vec<usize>>,
}

impl<'a> Scorer<'a> {
    pub(super) fn new(
        n: usize,
        assignment: &'a Assignment,
        grading: &'a Graded,
        students: &[&Student],
        counts: Counts,
    ) -> Scorer<'a> {
        let (mut has_strays, mut presences) = (false, BTreeSet::new());
        for student in students {
            let Some(member) = student.members.get(&n) else { continue };
            let is_named = student.exception.name.contains_key(&assignment.name);
            if !grading.members[member].rows.is_empty() && !is_named {
                has_strays |= grading.lacks_on_roster(member);
                presences.insert(student.members.keys().copied().collect());
            }
        }
        let standings = if grading.stands_alone { grading.book.standings() } else { Vec::new() };
        let own_scores = standings.iter().filter_map(|one| Some((one.student, one.score?)));
        let clock = assignment.clock().continuing(&grading.book.deadlines.clock);
        let book = Gradebook {
            counts,
            sheet: grading.sheet.clone(),
            deadlines: Deadlines { clock, ..grading.book.deadlines.clone() },
            ..grading.book.clone()
        };
        Scorer {
            n,
            assignment,
            grading,
            book,
            own_scores: own_scores.collect(),
            has_strays,
            presences,
        }
    }

    pub(super) fn max_score(&self) -> f64 {
        self.book.max_score()
    }

    /// Returns `true` if the grading run's tables mark the student as excused.
    pub(super) fn is_excused(&self, student: &Student) -> bool {
        self.unused(student).any(|kind| kind == Kind::Excused)
    }

    fn unused(&self, student: &Student) -> impl Iterator<Item = Kind> {
        let member = student.members.get(&self.n).into_iter();
        member.flat_map(|member| self.grading.book.unused.of(member)).map(|fact| fact.kind)
    }

    /// Returns the student's outcome. `available` is the number of slip days that the student may spend.
    pub(super) fn outcome(&mut self, student: &Student, available: u64) -> Result<Outcome> {
        let Assignment { name, rules, .. } = self.assignment;
        let by_hand = student.exception.score.get(name).copied();
        let most = rounded(self.book.max_score());
        ensure!(
            by_hand.is_none_or(|score| score <= most),
            "{}: `score.{name}` exceeds the assignment's {most} points",
            header(&student.name)
        );
        let doubt = self.unused(student).find(|kind| Kind::DOUBTS.contains(kind));
        if let (Some(kind), None) = (doubt, by_hand) {
            return Ok(Outcome::unknown(Entry::noted(OfRun::Unused(kind).into()), available));
        }
        let member = student.members.get(&self.n);
        let rows = member.map_or(&[][..], |member| &self.grading.members[member].rows);
        let mut outcome = match (rows.first(), by_hand) {
            (None, None) => return Ok(self.missing(student, available)),
            (None, Some(_)) => Outcome::spending_nothing(Entry {
                score: by_hand,
                raw_score: by_hand,
                ..Entry::default()
            }),
            (Some(_), _) => {
                let extra_days = self.extra_days(student);
                let is_free = rules.percent_per_day <= 0.0 && rules.max_days_late.is_none();
                let is_moot = |row| is_free || by_hand.or(self.book.score(row)) == Some(0.0);
                // Without the late days, the slip days are unknown too.
                let open = |row| match self.lateness(row, extra_days) {
                    Lateness::Unknown if available == 0 && is_moot(row) => None,
                    lateness => lateness.doubt().map(Note::from),
                };
                if let Some(note) = rows.iter().find_map(open) {
                    let raw_score = by_hand.or(common(rows.iter().map(|row| self.book.score(row))));
                    Outcome::unknown(Entry { raw_score, ..Entry::noted(note) }, available)
                } else {
                    self.handed_in(rows, by_hand, extra_days, available)
                }
            }
        };
        outcome.entry.member = member.cloned();
        outcome.entry.notes.extend(by_hand.map(|_| Note::ByHand));
        Ok(outcome)
    }

    fn extra_days(&self, student: &Student) -> u64 {
        let in_roster = || self.grading.book.roster.get(student.members.get(&self.n)?);
        *student.exception.extra_days.get(&self.assignment.name).or_else(in_roster).unwrap_or(&0)
    }

    /// Returns the late policy for a student who may spend `available` slip days.
    fn late(&self, available: u64) -> Option<Late> {
        let Assignment { due, rules, .. } = self.assignment;
        let free_days = rules.free_days.saturating_add(available);
        due.map(|due| Late { due, free_days, percent_per_day: rules.percent_per_day })
    }

    fn lateness(&self, row: &Row, extra_days: u64) -> Lateness {
        let Some(due) = self.assignment.due else { return Lateness::Days(0) };
        self.book.deadlines.lateness(&row.submission, row.time, due, extra_days)
    }

    /// Returns the outcome for a student with at least one submission.
    fn handed_in(
        &mut self,
        rows: &[Row],
        by_hand: Option<f64>,
        extra_days: u64,
        available: u64,
    ) -> Outcome {
        let (rules, late) = (&self.assignment.rules, self.late(available));
        let lateness: BTreeMap<&str, Lateness> =
            rows.iter().map(|row| (&*row.submission, self.lateness(row, extra_days))).collect();
        let days = |row: &Row| lateness[&*row.submission].days().unwrap_or(0);
        let share = |row: &Row| late.as_ref().map_or(1.0, |late| late.share(days(row)));
        let spends = |row: &Row| days(row).saturating_sub(rules.free_days).min(available);

        let mut entry = Entry::default();
        let mut accepted: Vec<&Row> = rows.iter().collect();
        accepted.retain(|row| rules.max_days_late.is_none_or(|most| days(row) <= most));
        if accepted.len() < rows.len() {
            entry.notes.insert(Note::NotAccepted);
        }
        if accepted.is_empty() {
            (entry.score, entry.days_late) = (Some(0.0), rows.first().map(days));
            return Outcome::spending_nothing(entry);
        }

        let student = &rows[0].student;
        self.book.roster.insert(student.clone(), extra_days);
        self.book.late.clone_from(&late);
        let book = &self.book;
        let withheld =
            if by_hand.is_some() { Vec::new() } else { book.withheld(student, &accepted) };
        let may_count: Vec<&Row> = match (by_hand, book.counts) {
            (None, _) if withheld.is_empty() => Vec::from_iter(book.counted(&accepted)),
            (None, Counts::Best) => accepted,
            _ => Vec::from_iter(accepted.pop()),
        };
        entry.days_late = common(may_count.iter().map(|row| lateness[&*row.submission].days()));
        if withheld.is_empty() {
            let row = may_count[0];
            entry.submission = Some(row.submission.clone());
            if matches!(lateness[&*row.submission], Lateness::Extended(_)) {
                entry.notes.insert(OfRun::Extended.into());
            }
            if row.has_findings() && by_hand.is_none() {
                entry.notes.insert(OfRun::Findings.into());
            }
            entry.raw_score = by_hand.or(book.score(row));
            entry.score = entry.raw_score.map(|score| score * share(row));
        }
        // The waiting file may have been handed in on any day.
        if withheld.contains(&OfRun::UnmatchedFile) {
            return Outcome::unknown(Entry::noted(OfRun::UnmatchedFile.into()), available);
        }
        entry.notes.extend(withheld.into_iter().map(Note::from));
        Outcome { entry, spent: may_count.into_iter().map(spends).collect() }
    }

    /// Returns the outcome for a student without a submission.
    fn missing(&mut self, student: &Student, available: u64) -> Outcome {
        let is_member = student.members.contains_key(&self.n)
            || self.grading.staff.iter().any(|staff| student.is(staff));
        // This student may have submitted under another name. Two names may belong to one person if no grading run
        // lists both.
        let is_apart = |other: &Vec<usize>| other.iter().all(|n| !student.members.contains_key(n));
        let may_be_another = self.has_strays || (!is_member && self.presences.iter().any(is_apart));
        if may_be_another {
            let note = if is_member { OfRun::MayBeUnmatched.into() } else { Note::Absent };
            return Outcome::unknown(Entry::noted(note), available);
        }
        // A student who is not on this run's roster may have joined the course later or left it, so do not give a zero.
        if !is_member && !self.grading.book.roster.is_empty() {
            return Outcome::spending_nothing(Entry::noted(Note::Absent));
        }
        let (member, extra_days) =
            (student.members.get(&self.n).cloned(), self.extra_days(student));
        self.book.late = self.late(available);
        self.book.roster.extend(member.clone().map(|name| (name, extra_days)));
        let member =
            member.filter(|it| self.book.has_missed(it, self.assignment.rules.max_days_late));
        Outcome::spending_nothing(Entry {
            member,
            score: Some(0.0),
            ..Entry::noted(OfRun::Nothing.into())
        })
    }

    /// Adds notes to `entry`. These notes do not depend on how many slip days the student has left.
    pub(super) fn remark(&self, student: &Student, entry: &mut Entry) {
        let Some(member) = student.members.get(&self.n) else { return };
        let is_named = student.exception.name.contains_key(&self.assignment.name);
        if self.grading.lacks_on_roster(member) && !is_named {
            entry.notes.insert(OfRun::NotOnRoster.into());
        }
        let guesses = &self.grading.book.guesses;
        if entry.submission.as_ref().is_some_and(|name| guesses.inferred.contains_key(name)) {
            entry.notes.insert(OfRun::Inferred.into());
        }
        if guesses.unmatched.contains_key(member) {
            entry.notes.insert(OfRun::UnmatchedFile.into());
        }
        if self.is_excused(student) {
            entry.member = None;
            entry.notes.insert(Note::ExcuseStays);
        }
        let lacks_line = |sheet: &Sheet| !sheet.rows.contains_key(member);
        if entry.member.is_some() && self.grading.sheet.as_ref().is_some_and(lacks_line) {
            entry.notes.insert(Note::NotInSheet);
        }
        let scores = self.own_scores.get(&**member).zip(entry.score);
        if scores.is_some_and(|(own, score)| (own - score).abs() > 0.001) {
            entry.notes.insert(Note::Differs);
        }
        for note in &entry.notes {
            let Note::Shared(shared) = *note else { continue };
            for row in &self.grading.members[member].rows {
                let options = remedies(shared, row).into_iter().map(|remedy| remedy.for_run());
                let lines = options.chain(stale_time(&self.book, shared, row).map(str::to_owned));
                entry.remedies.extend(lines.map(|line| (*note, line)));
            }
        }
        self.judge(member, entry);
    }

    /// Decides whether the score is exported. Withholds one that conflicts with the platform's grade.
    fn judge(&self, member: &str, entry: &mut Entry) {
        let basis = match (entry.notes.contains(&OfRun::Nothing.into()), &entry.member) {
            (false, _) => Basis::Work,
            (true, Some(_)) => Basis::Missed,
            (true, None) => Basis::Awaited,
        };
        let both = self.grading.sheet.as_ref().zip(entry.score);
        let verdict =
            both.and_then(|(it, score)| it.judge(self.book.total(), member, score, basis));
        let Some(verdict) = verdict else { return };
        let is_exported = verdict.is_exported() && !entry.notes.contains(&Note::ExcuseStays);
        entry.member = is_exported.then(|| member.to_owned());
        if let Some(conflict) = verdict.conflict() {
            entry.score = conflict.points;
            entry.notes.insert(conflict.note().into());
        } else if verdict == Verdict::Unlisted && self.grading.obstacle().is_none() {
            entry.notes.insert(Note::Unlisted);
        }
        entry.verdict = Some((member.to_owned(), verdict));
    }

    /// Returns `true` if the platform has a grade for the student, and does not excuse them.
    pub(super) fn has_grade(&self, student: &Student) -> bool {
        let both = self.grading.sheet.as_ref().zip(student.members.get(&self.n));
        both.is_some_and(|(sheet, member)| sheet.shown.contains_key(member))
            && !self.is_excused(student)
    }
}
