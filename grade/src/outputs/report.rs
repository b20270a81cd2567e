//! `feedback/report.txt`, for the student.

use std::fmt::Write as _;

use anyhow::Result;

use super::{Shown, shown};
use crate::class::grade::{Grade, rounded};

const FILES: &str = "\
Beside this report are timelines (.html) and shrunk runs (.replay) of some failures. To repeat a shrunk run, copy its
file to your workspace: LAB_REPLAY=FILE cargo test TEST -- --exact";

pub fn text(grade: &Grade) -> Result<String> {
    let (score, most) = (rounded(grade.score()), rounded(grade.max_score()));
    let mut report = format!("{}: {score} of {most} points\n", grade.submission);
    let notice = grade.notice();
    if !notice.is_empty() {
        writeln!(report, "\n{notice}")?;
    }
    let ignored = grade.ignored_files();
    if !ignored.is_empty() {
        writeln!(report, "\nIgnored:")?;
    }
    for (path, why) in ignored {
        writeln!(report, "  {path}: {why}")?;
    }
    if grade.problem.is_some() {
        return Ok(report);
    }
    if grade.tests.iter().any(|test| test.analysis.is_some()) {
        writeln!(report, "\n{FILES}")?;
    }
    for Shown { name, text, test, .. } in shown(grade).flat_map(|(_, tests)| tests) {
        let (score, most) = (rounded(test.score()), rounded(test.terms.points));
        writeln!(report, "\n== {name}: {score} of {most}\n{text}")?;
    }
    Ok(report)
}
