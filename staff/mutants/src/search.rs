//! Runs systematic exploration on Rafts, and prints the first list of forced choices that fails, if there is one.

use anyhow::{Result, ensure};
use labrecord::Verdict;
use labstudent::print::print;

use crate::Options;
use crate::mutant::Mutant;
use crate::sources::Sources;

/// Explores these Rafts. Returns true if nothing was found in a correct one. Buggy ones may pass, because exploration
/// cannot reach some bugs.
pub(crate) fn run(options: &Options, rafts: &[&Mutant], sources: &Sources) -> Result<bool> {
    let mut good = true;
    let copy = options.copy(sources)?;
    copy.build_each(rafts, |mutant, tests| {
        let id = mutant.id();
        let explored = tests.and_then(|tests| {
            let tests = tests.with("LAB_SEARCH", options.runs).with("LAB_TRACE", "never");
            let records = tests.execute(&["search::"], options.limit())?;
            ensure!(!records.is_empty(), "no exploration finished");
            Ok(records)
        });
        if let Err(error) = &explored {
            print(&format!("{id:<31} NOT RUN: {error:#}\n"));
            good = false;
        }
        for record in explored.unwrap_or_default() {
            let title = record.signature.as_deref().unwrap_or("nothing");
            let notes = record.warnings.iter().map(|note| format!("             {note}\n"));
            let notes: String = notes.collect();
            print(&format!("{id:<31} {}: {title}\n{notes}", record.test));
            good &= record.verdict == Verdict::Pass || mutant.is_buggy();
        }
        Ok(())
    })?;
    Ok(good)
}
