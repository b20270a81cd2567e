//! Warns about code that the grader may reject even if the tests pass.

use std::env;

use labrecord::finding::{Finding, Source};
use labrecord::{RunRecord, Stall, Verdict};
use labrt::sim::can_seed_std_hashers;
use labscan::course::Course;
use labscan::work::Work;
use labscan::{Warning, scanner};
use labsupervisor::event::Failed;

/// Returns the warnings to print after running these lab parts, or an empty string if there are none.
pub(crate) fn text(warning: &Warning, parts: &[&str], failures: &[&Failed]) -> String {
    let mut text = warning.text.clone();
    // These notes cost no points. They matter only if they can explain a failure, or why it does not repeat.
    if failures.iter().any(|failed| !failed.record.is_unwritten()) {
        text += &warning.notes;
        text += &warning.hash_order.note_unless(can_seed_std_hashers());
    }
    if !parts.is_empty() && env::var_os("RUST_LOG").is_some() && env::var_os("LAB_LOG").is_none() {
        text += "note: RUST_LOG has no effect here. Use LAB_LOG=all to see `log` and `tracing` output.\n";
    }
    text
}

/// Returns the code that bypasses the simulation, if the source scan found any. Using std's clock, for example, can
/// make otherwise correct code appear to break rules.
pub(crate) fn forbidden_code(warning: &Warning, record: &RunRecord) -> Option<Finding> {
    // A panic's hint is its actual location, which a guess must not precede.
    let is_panic = matches!(record.verdict, Verdict::Panic | Verdict::Tester);
    let forbidden = warning.forbidden.as_ref().filter(|_| !is_panic)?;
    Some(Finding::new(Source::Scan, format!("fix this first: {forbidden}")))
}

/// If a task is blocked outside labrt, lists where the solution uses std's locks and channels. The source scan's
/// warning omits these uses, because the grader allows them.
pub(crate) fn blocking_uses(course: &Course, record: &RunRecord) -> Option<Finding> {
    const SHOWN: usize = 3;
    record.details.stall.filter(|stall| *stall == Stall::Blocked)?;
    let lab = course.labs.iter().find(|lab| lab.parts.contains(&record.part))?;
    let work = Work::read(&course.root, &Vec::from_iter(course.crates_used(lab))).ok()?;
    let places: Vec<_> = scanner::blocking_uses(&work.files).into_iter().take(SHOWN).collect();
    Some(Finding::new(Source::Place, places.join("\n")))
}
