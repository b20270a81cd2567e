//! `grade scan`: lists code that the grader may reject, and the labs that would lose their points.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::ExitCode;

use anyhow::Result;
use labrecord::shell::MAKE;
use labscan::assessment::Assessment;
use labscan::course::Course;
use labscan::dependencies::Added;
use labscan::rubric::Action;
use labscan::scanner::{HashOrder, Objection};
use labscan::work::Work;
use labworkspace::files::workspace;
use labworkspace::labs::{Labs, Recipe};

use crate::print::print;
use crate::scoring;

/// Exits with code 1 if the grader would reject the work, or flag it for manual review.
pub fn run(root: &Path) -> Result<ExitCode> {
    Ok(if check(root)? == Action::Allow { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Prints all findings in the workspace, and returns the strictest action that grading would take.
pub(super) fn check(root: &Path) -> Result<Action> {
    let root = workspace::find(root)?;
    let labs = Labs::of_course(&root)?.as_announced();
    let submission = Work::read(&root, &labs.crates())?;
    Ok(report(&scoring::course(&root, &labs)?, &submission, &labs, usize::MAX))
}

/// Scans each lab separately, as the grader does. Prints up to `most` findings, and returns the strictest action.
pub(crate) fn report(course: &Course, submission: &Work, labs: &Labs, most: usize) -> Action {
    let has_grader = course.has_grader();
    let mut rejected = BTreeSet::new();
    let mut flagged = BTreeSet::new();
    let mut problems = BTreeSet::new();
    let mut notes = BTreeSet::new();
    let mut hash_order = HashOrder::default();
    let mut at_risk = Vec::new();
    for recipe in labs.recipes().iter().rev().filter(|recipe| is_handed_in(recipe, submission)) {
        let found = Assessment::of(course, submission, &recipe.students);
        if found.why_no_points().is_some() {
            at_risk.push(recipe.title());
        }
        problems.extend(
            found.unreadable.iter().map(|why| format!("{why}: the grader cannot read it\n")),
        );
        let (harmful, harmless) = found.split_added(course);
        problems.extend(harmful.iter().map(|added| format!("{added}\n")));
        notes.extend(harmless.into_iter().map(Added::note));
        rejected.extend(found.rejected);
        flagged.extend(found.flagged);
        hash_order.merge(found.hash_order);
    }
    at_risk.dedup();
    let action = if !problems.is_empty() || !rejected.is_empty() {
        Action::Reject
    } else if has_grader && !flagged.is_empty() {
        Action::Flag
    } else {
        Action::Allow
    };

    let mut lines = Vec::from_iter(problems);
    let mut findings: Vec<_> =
        rejected.iter().map(|finding| (finding, "the grader may reject it")).collect();
    let fate = if has_grader {
        "keeps its points, but is flagged for manual review"
    } else {
        "costs no points"
    };
    findings.extend(flagged.iter().map(|finding| (finding, fate)));
    for (Objection { finding, advice, .. }, fate) in findings.iter().take(most) {
        lines.push(format!("{finding}: {fate}\n    {advice}\n"));
    }
    if findings.len() > most {
        lines.push(format!("and {} more; `{MAKE} lint` lists them all\n", findings.len() - most));
    }
    if !at_risk.is_empty() {
        lines.push(format!("you could lose all points for {}\n", at_risk.join(", ")));
    }
    print(&(lines.concat() + &String::from_iter(notes) + &hash_order.local_note()));
    action
}

/// Returns `true` if the submission includes one of the lab's own crates, even if that crate is unreadable.
pub(crate) fn is_handed_in(recipe: &Recipe, submission: &Work) -> bool {
    let mut own = recipe.lab.crates.iter().filter(|name| recipe.students.contains(&name.as_str()));
    own.any(|name| submission.has(name) || submission.why_left_out(name).is_some())
}
