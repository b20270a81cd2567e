//! Warns about code that the grader may reject even if the tests pass.

use std::env;

use labrecord::{BLOCKED_HINT, RunRecord, Verdict};
use labscan::course::Course;
use labscan::work::Work;
use labscan::{Warning, scanner};

/// Returns the warnings to print after running these lab parts, or an empty string if there are none.
pub(crate) fn text(warning: &Warning, parts: &[&str]) -> String {
    let mut text = warning.text.clone() + &warning.hash_order.local_note();
    if !parts.is_empty() && env::var_os("RUST_LOG").is_some() && env::var_os("LAB_LOG").is_none() {
        text += "note: RUST_LOG has no effect here. Use LAB_LOG=all to see `log` and `tracing` output.\n";
    }
    text
}

/// If the source scan found code that bypasses the simulation, adds a first hint that points to that code.
///
/// Using std's clock, for example, can make otherwise correct code appear to break rules. The other hints are kept,
/// because the scan cannot tell whether the code it found affected this run.
pub(crate) fn blame(warning: &Warning, record: &mut RunRecord) {
    // Leave a panic's hint unchanged, because it gives the panic's actual location rather than a guess.
    if !matches!(record.verdict, Verdict::Panic | Verdict::Tester)
        && let Some(forbidden) = &warning.forbidden
        && let Some(report) = &mut record.report
    {
        report.hint = format!("fix this first: {forbidden}\n{}", report.hint);
    }
}

/// If a task is blocked outside labrt, extends the hint to list where the solution uses std's locks and channels. The
/// source scan's warning omits these uses, because the grader allows them.
pub(crate) fn locate_blocking(course: &Course, record: &mut RunRecord) {
    const SHOWN: usize = 3;
    if let Some(lab) = course.labs.iter().find(|lab| lab.parts.contains(&record.part))
        && let Some(report) = &mut record.report
        && report.hint.ends_with(BLOCKED_HINT)
        && let Ok(work) = Work::read(&course.root, &Vec::from_iter(course.crates_used(lab)))
    {
        for place in scanner::blocking_uses(&work.files).iter().take(SHOWN) {
            report.hint.extend(["\n", place]);
        }
    }
}
