//! Warns if graders may reject the solution, whatever its tests say.

use std::{env, fs};

use labrecord::shell::MAKE;
use labrecord::{Record, Verdict};
use labscan::Warning;

/// Returns the warning for the solution of these parts, or nothing.
pub(crate) fn warning(parts: &[&str]) -> Warning {
    let mut warning = of_scan(parts);
    if !parts.is_empty() && env::var_os("RUST_LOG").is_some() && env::var_os("LAB_LOG").is_none() {
        warning.text += "note: RUST_LOG has no effect here. LAB_LOG=all prints the lines of `log` and `tracing`.\n";
    }
    warning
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

/// Scans the crates that these parts use.
pub(crate) fn scan(parts: &[&str]) -> Warning {
    labscan::warning(&labrun::workspace(), parts, &format!("{MAKE} lint"))
}

/// A scan costs as much as several short tests. Every edit rebuilds this program, so a clean scan holds until then.
fn of_scan(parts: &[&str]) -> Warning {
    let mut parts = parts.to_vec();
    parts.sort_unstable();
    parts.dedup();
    let program = env::current_exe().unwrap_or_default();
    let built = program.metadata().and_then(|file| file.modified()).ok();
    let (note, scanned) = (program.with_extension("scanned"), format!("{parts:?} {built:?}"));
    if parts.is_empty()
        || built.is_some() && fs::read(&note).is_ok_and(|it| it == scanned.as_bytes())
    {
        return Warning::default();
    }

    let warning = scan(&parts);
    if warning.text.is_empty() {
        // Without the note, the next run scans again.
        let _ = fs::write(note, scanned);
    }
    warning
}
