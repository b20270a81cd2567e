//! Warns if graders may reject the solution, whatever its tests say.

use std::env;

use labrecord::{BLOCKED_HINT, Record, Verdict};
use labscan::course::Course;
use labscan::work::Work;
use labscan::{Warning, scanner};

/// Returns the warnings after a run of these parts, or nothing.
pub(crate) fn text(warning: &Warning, parts: &[&str]) -> String {
    let mut text = warning.text.clone() + &warning.hash_order.local_note();
    if !parts.is_empty() && env::var_os("RUST_LOG").is_some() && env::var_os("LAB_LOG").is_none() {
        text += "note: RUST_LOG has no effect here. Use LAB_LOG=all to see `log` and `tracing` output.\n";
    }
    text
}

/// Adds code that escapes the simulation as the first hint. With std's clock, for example, correct code seems to break
/// rules. The other hints stay, because the scan cannot tell whether that code has affected the run.
pub(crate) fn blame(warning: &Warning, record: &mut Record) {
    // The hint of a panic is its place, which is certain.
    if !matches!(record.verdict, Verdict::Panic | Verdict::Tester)
        && let Some(forbidden) = &warning.forbidden
        && let Some(report) = &mut record.report
    {
        report.hint = format!("fix this first: {forbidden}\n{}", report.hint);
    }
}

/// If a task is blocked outside labrt, lists where the solution uses std's locks and channels. Grading allows them, so
/// the scan's warning does not.
pub(crate) fn locate_blocking(course: &Course, record: &mut Record) {
    const SHOWN: usize = 3;
    if let Some(report) = &mut record.report
        && report.hint.ends_with(BLOCKED_HINT)
        && let Some(lab) = course.labs.iter().find(|lab| lab.parts.contains(&record.part))
        && let Ok(work) = Work::read(&course.root, &Vec::from_iter(course.crates_used(lab)))
    {
        for place in scanner::blocking_uses(&work.files).iter().take(SHOWN) {
            report.hint.extend(["\n", place]);
        }
    }
}
