//! Warns if graders may reject the solution, whatever its tests say.

use std::env;

use labrecord::{Record, Verdict};
use labscan::Warning;

/// Returns the warnings after a run of these parts, or nothing.
pub(crate) fn text(warning: &Warning, parts: &[&str]) -> String {
    let mut text = warning.text.clone();
    if !parts.is_empty() && env::var_os("RUST_LOG").is_some() && env::var_os("LAB_LOG").is_none() {
        text += "note: RUST_LOG has no effect here. LAB_LOG=all prints the lines of `log` and `tracing`.\n";
    }
    text
}

/// Makes forbidden code the only hint of a failure. With std's clock, for example, correct code seems to break rules.
pub(crate) fn blame(warning: &Warning, record: &mut Record) {
    // The hint of a panic is its place, which is certain as well.
    if !matches!(record.verdict, Verdict::Panic | Verdict::Tester)
        && let Some(forbidden) = &warning.forbidden
        && let Some(report) = &mut record.report
    {
        report.hint = format!("fix this first: {forbidden}");
    }
}
