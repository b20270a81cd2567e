//! Applies the changes that staff have made to a grading run's `matches.csv` since that run.
//!
//! The class is read again by the code that `grade run` uses, so the two commands cannot disagree. Only the test results
//! are taken from the stored run.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};

use crate::class::gradebook::{Gradebook, Row};
use crate::class::matching::decisions::{Decisions, gist};
use crate::class::matching::folders::is_folder_of;
use crate::class::matching::guesses::Guesses;
use crate::class::{Class, Layout};
use crate::commands::run::settings::Settings;
use crate::labs::Labs;

/// Updates `book` and `settings`. If the class cannot be read as it was, the files whose rows have changed wait.
pub(super) fn apply(
    folder: &Path,
    settings: &mut Settings,
    book: &mut Gradebook,
    labs: &Labs,
    accepts: bool,
) -> Result<()> {
    let encoding = settings.inputs.as_ref().and_then(|inputs| inputs.tables.encoding);
    let table = Decisions::read(Some(folder), encoding)?.rows();
    let Guesses { rows, waiting, .. } = &book.guesses;
    if book.roster.is_empty() || table == *rows && (!accepts || waiting.is_empty()) {
        return Ok(());
    }
    let class = class(folder, settings, labs, accepts).inspect_err(|why| {
        eprintln!("{}: rerun `grade run` to apply matches.csv: {why:#}", folder.display());
    });
    let Ok(mut class) = class else {
        for [file, ..] in table.symmetric_difference(rows).filter(|it| !waiting.contains(&it[0])) {
            book.rows.retain(|row| gist(row.author()) != gist(file));
            let (submission, student) = (file.clone(), file.clone());
            book.rows.push(Row { submission, student, time: None, marks: None });
        }
        return Ok(());
    };
    class.set_clock(book.deadlines.clock.clone(), book.deadlines.trusts_policy);
    let mut new = class.gradebook(&book.tests, &settings.grading.policy);
    for (row, entry) in new.rows.iter_mut().zip(&class.entries) {
        // A student who is new to a submission has no folder yet, but another has its results.
        let own = book.rows.iter().find(|row| row.submission == entry.name);
        let shared = || book.rows.iter().find(|row| is_folder_of(&row.submission, &entry.base));
        row.marks = own.or_else(shared).and_then(|graded| graded.marks.clone());
    }
    *book = Gradebook { counts: book.counts, late: book.late.take(), ..new };
    (settings.identities, settings.staff) = (class.identities, class.staff);
    Ok(())
}

fn class(folder: &Path, settings: &Settings, labs: &Labs, accepts: bool) -> Result<Class> {
    let mut inputs = settings.inputs.clone().context("an earlier release graded this class")?;
    inputs.tables.earlier = Some(folder.to_owned());
    inputs.tables.accept_suggestions |= accepts;
    let labs = labs.clone().with(&settings.grading.choice)?.and_named_by(&settings.grading.tests);
    let class = Class::find(&inputs.paths, &inputs.tables, Layout::Class, &labs)?;
    ensure!(class.inputs.checksum == inputs.checksum, "the submissions or tables have changed");
    Ok(class)
}
