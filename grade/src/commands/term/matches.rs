//! Applies the decisions that staff have entered in a grading run's `matches.csv` since that run.

use std::path::Path;

use anyhow::{Result, ensure};

use crate::class::circumstances::Circumstances;
use crate::class::decisions::{self, cell_of};
use crate::class::gradebook::{Gradebook, Row};
use crate::class::names::order;

/// Reads a grading run's results, and gives the waiting files to the students that its table names. Fails if a decision
/// takes more than that, because only `grade run` has the submissions and the other tables.
pub(super) fn read(folder: &Path, accepts_suggestions: bool) -> Result<(Gradebook, Circumstances)> {
    let (mut book, mut circumstances) = (Gradebook::read(folder)?, Circumstances::read(folder)?);
    if book.roster.is_empty() || !decisions::has_table(folder) {
        return Ok((book, circumstances));
    }
    let Circumstances { guesses, unused, .. } = &mut circumstances;
    let rerun = || format!("{}: rerun `grade run` to apply matches.csv", folder.display());
    let decided = decisions::in_folder(folder, &guesses.roster);
    ensure!(decided.is_ok() || !guesses.roster.is_empty(), rerun());
    let mut decided = decided?;
    for author in guesses.waiting.clone() {
        let suggested = guesses.unmatched.iter().filter(|(_, files)| files.contains(&author));
        let suggested: Vec<String> = suggested.map(|(name, _)| name.clone()).collect();
        guesses.decided.remove(&cell_of(&author));
        let students = match decided.remove(&cell_of(&author)) {
            Some(Some(students)) => students,
            None if accepts_suggestions && !suggested.is_empty() => {
                guesses.inferred.insert(author.clone(), Vec::new());
                suggested
            }
            _ => continue,
        };
        let rows: Vec<Row> = book.rows.extract_if(.., |row| row.student == author).collect();
        ensure!(!rows.is_empty(), rerun());
        for student in students {
            // What the tables say about a student, such as a deadline or a draft, has not been applied to this file.
            let has_facts = unused.of(&student).chain(unused.of(&author)).next().is_some()
                || guesses.roster.iter().any(|one| one.name == student && one.has_deadline);
            ensure!(!has_facts && book.roster.contains_key(&student), rerun());
            let copy = |row: &Row| Row { student: student.clone(), ..row.clone() };
            book.rows.extend(rows.iter().map(copy));
        }
        guesses.waiting.remove(&author);
        guesses.unmatched.retain(|_, files| !files.remove(&author) || !files.is_empty());
    }
    ensure!(decided == guesses.decided, rerun());
    book.rows.sort_by_cached_key(|row| (row.student.clone(), row.time, order(&row.submission)));
    Ok((book, circumstances))
}
