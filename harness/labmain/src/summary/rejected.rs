//! Warns about code that the grader may reject even if the tests pass.

use std::env;

use labrecord::finding::{Finding, Source};
use labrecord::{RunRecord, Verdict};
use labrt::sim::can_seed_std_hashers;
use labscan::Warning;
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

/// Returns the code that bypasses the simulation, if the source scan found any. Using a real file, for example, can
/// make otherwise correct code appear to break rules.
pub(crate) fn forbidden_code(warning: &Warning, record: &RunRecord) -> Option<Finding> {
    // A panic's hint is its actual location, which a guess must not precede.
    let is_panic = matches!(record.verdict, Verdict::Panic | Verdict::Tester);
    let forbidden = warning.forbidden.as_ref().filter(|_| !is_panic)?;
    Some(Finding::new(Source::Scan, format!("fix this first: {forbidden}")))
}
