//! Formats the summary that `grade term` prints.

use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::fmt::{self, Write as _};

use super::Term;
use super::account::Account;
use super::entry::{Entry, Note};
use super::gradings::Graded;
use crate::class::export::conflict::Choices;
use crate::class::export::rule::Verdict;
use crate::class::export::sheet::{CAPPED, Export, ZEROS};
use crate::class::grade::rounded;
use crate::class::note::Note as OfRun;
use crate::policy::course::Assignment;
use crate::policy::time::Time;

/// The maximum number of students that the summary names in one list. The rest can be found in `term.csv`.
const NAMED: usize = 3;

/// The students who have one note, and the lines that say what to do for each.
#[derive(Default)]
struct Cases {
    students: Vec<String>,
    remedies: Vec<String>,
}

impl Term {
    /// `command` is the command line, which the summary repeats with each choice that is open.
    pub(super) fn summary(&self, command: &str) -> Result<String, fmt::Error> {
        let mut text = String::new();
        self.assignments(&mut text)?;
        self.totals(&mut text)?;
        self.attention(&mut text, command)?;
        Ok(text)
    }

    fn assignments(&self, text: &mut String) -> fmt::Result {
        let names = self.course.assignments.iter().map(|one| &*one.name);
        let width = names.clone().chain(["assignment"]).map(str::len).max().unwrap_or(0);
        writeln!(text, "{:width$}  scores    mean     max  late  slip days  folder", "assignment")?;
        for (n, (name, grading)) in names.zip(&self.gradings).enumerate() {
            let Some(grading) = grading else {
                writeln!(text, "{name:width$}  not graded yet")?;
                continue;
            };
            let entries: Vec<&Entry> = self.accounts.iter().map(|one| &one.entries[n]).collect();
            let scores: Vec<f64> = entries.iter().filter_map(|entry| entry.score).collect();
            let late = entries.iter().filter(|entry| entry.days_late > Some(0)).count();
            let late = self.course.assignments[n].due.map_or("-".to_owned(), |_| late.to_string());
            writeln!(
                text,
                "{name:width$}  {:>6}  {:>6}  {:>6}  {late:>4}  {:>9}  {}",
                scores.len(),
                mean(&scores),
                rounded(grading.book.max_score()),
                entries.iter().filter_map(|entry| entry.slip_days).sum::<u64>(),
                grading.folder.display()
            )?;
        }
        Ok(())
    }

    fn totals(&self, text: &mut String) -> fmt::Result {
        let percents: Vec<f64> = self.accounts.iter().filter_map(Account::percent).collect();
        write!(text, "\n{} of {} students have a total", percents.len(), self.accounts.len())?;
        if !percents.is_empty() {
            write!(text, ": mean {} %", mean(&percents))?;
        }
        if self.course.slip_days > 0 {
            let spent = self.accounts.iter().filter(|one| one.slip_days_left == Some(0)).count();
            write!(text, "; out of slip days: {spent}")?;
        }
        writeln!(text)
    }

    /// Returns the students who have each note, and what settles it for each.
    fn cases(&self, command: &str) -> BTreeMap<Note, Cases> {
        let mut all: BTreeMap<Note, Cases> = BTreeMap::new();
        let mut fallen = Vec::new();
        for (n, Assignment { name, .. }) in self.course.assignments.iter().enumerate() {
            for account in &self.accounts {
                let Entry { notes, remedies, score, verdict, .. } = &account.entries[n];
                let who = format!("{} in {name}", account.student);
                // A student who awaits a choice of grades is listed only for that.
                if let (Some((member, Verdict::Conflict(conflict))), None) = (verdict, score) {
                    let cases = all.entry(conflict.note().into()).or_default();
                    if conflict.note() == OfRun::OtherGrade {
                        cases.remedies.push(format!("{who}: {}", conflict.values()));
                        let argument = format!("{name}={member}");
                        let options = conflict.remedies(&argument);
                        fallen.extend(conflict.is_own.then_some(argument));
                        cases
                            .remedies
                            .extend(options.iter().map(|it| format!("  {}", it.after(command))));
                    }
                    cases.students.push(who);
                    continue;
                }
                for note in notes {
                    all.entry(*note).or_default().students.push(who.clone());
                }
                for (note, remedy) in remedies {
                    all.entry(*note).or_default().remedies.push(format!("{who}: {remedy}"));
                }
            }
        }
        if let Some(zeros) = all.get_mut(&OfRun::OtherZero.into()) {
            zeros.remedies.push(Choices::for_zeros().after(command));
        }
        if let Some(remedy) = Choices::for_grades(&fallen) {
            all.entry(OfRun::OtherGrade.into()).or_default().remedies.push(remedy.after(command));
        }
        all
    }

    fn attention(&self, text: &mut String, command: &str) -> fmt::Result {
        let nothing = Note::Shared(OfRun::Nothing);
        let mut entries = self.accounts.iter().flat_map(|it| &it.entries);
        let lacks_zero = entries.any(|it| matches!(it.verdict, Some((_, Verdict::NoZero))));
        for (note, Cases { students, remedies }) in self.cases(command) {
            // Staff must check every name before they pass an option that covers them all.
            let is_whole = note == OfRun::OtherZero.into() || note == nothing && lacks_zero;
            let names = if is_whole { students.join("; ") } else { first_names(&students) };
            writeln!(text, "{} ({}): {names}", note.text(), students.len())?;
            let advice = note.remedy().filter(|_| note != nothing || lacks_zero);
            for remedy in advice.into_iter().chain(remedies.iter().map(String::as_str)) {
                writeln!(text, "  {remedy}")?;
            }
        }
        for (n, Assignment { name, due, .. }) in self.course.assignments.iter().enumerate() {
            let Some(grading) = &self.gradings[n] else { continue };
            for warning in grading.obstacle().into_iter().chain(other_deadline(grading, *due)) {
                writeln!(text, "{name}: {warning}")?;
            }
            let Some((_, _, Export { capped, .. })) = self.export(n) else { continue };
            let is_zero = |it: &&Entry| it.notes.contains(&nothing) && it.member.is_some();
            let zeros = self.accounts.iter().map(|it| &it.entries[n]).filter(is_zero).count();
            if zeros > 0 {
                writeln!(text, "{name}: {ZEROS}: {zeros}")?;
            }
            if !capped.is_empty() {
                writeln!(text, "{name}: {CAPPED} ({}): {}", capped.len(), capped.join("; "))?;
            }
        }
        Ok(())
    }
}

/// Returns a note if the students' reports counted late days from another deadline than `due`.
fn other_deadline(grading: &Graded, due: Option<Time>) -> Option<String> {
    let used = grading.book.late.as_ref().map(|late| late.due);
    let shown = |due: Option<Time>| due.map_or("none".to_owned(), String::from);
    (used != due && (used.is_some() || !grading.stands_alone)).then(|| {
        let (due, used) = (shown(due), shown(used));
        format!("the policy's deadline ({due}) differs from the grading run's\n  that run used {used}; these scores follow the policy")
    })
}

fn first_names(names: &[impl Borrow<str>]) -> String {
    let more = if names.len() > NAMED { "; ..." } else { "" };
    names[..names.len().min(NAMED)].join("; ") + more
}

fn mean(values: &[f64]) -> String {
    match values.len() {
        0 => "-".to_owned(),
        count => rounded(values.iter().sum::<f64>() / count as f64).to_string(),
    }
}
