//! Divides a terminal's last screen between the scan's warning, a failure's report and the points.

use labrecord::{Rendered, rows, test_line};
use labsupervisor::event::Failed;
use labsupervisor::{report, terminal};

/// The rows that are left of 24 after cargo's last line and the shell's prompt.
const ROWS: usize = 22;

/// The most rows that a short report takes.
const LONGEST_REPORT: usize = 21;

/// The scan's warning is cut to leave this many rows for the report.
const SHORTEST_REPORT: usize = 11;

/// The lines of the scan's warning that are never cut: its heading, and the start of its first finding.
const SHORTEST_WARNING: usize = 3;

/// What is printed about a failure, in order. Each line ends with a line break.
pub(super) struct Screen {
    /// The solution's own output.
    pub(super) printed: String,
    pub(super) evidence: String,
    /// The source scan's warning.
    pub(super) scan: String,
    pub(super) conclusion: String,
}

impl Screen {
    pub(super) fn whole(failed: &Failed, printed: String, scan: String) -> Screen {
        let Rendered { evidence, conclusion } = report::of(failed);
        Screen { printed, evidence, scan, conclusion }
    }

    /// Saves the whole report in a file, and shortens it to fit the screen together with the text `below` it.
    ///
    /// Returns `None` if the report must be printed whole: in a pipe, for an ungraded test, or if it cannot be saved.
    pub(super) fn short(&self, failed: &Failed, below: &str) -> Option<Screen> {
        let Failed { record, place, .. } = failed;
        terminal::columns().filter(|_| record.points > 0)?;
        let Screen { printed, evidence, scan, conclusion } = self;
        let whole = format!("{scan}---- {} ----\n{printed}{evidence}\n{conclusion}", record.test);
        let (file, timeline) = labrun::keep_report(record, &whole).ok()?;

        let mut free = ROWS.saturating_sub(rows(below));
        let mut scan = scan.clone();
        if !scan.is_empty() {
            // An empty line follows the warning.
            scan = first_lines(&scan, free.saturating_sub(SHORTEST_REPORT + 1), &file);
            free = free.saturating_sub(rows(&scan) + 1);
        }
        let place = place.as_deref().filter(|_| !record.is_unwritten());
        Some(Screen {
            printed: printed.clone(),
            evidence: place.map_or_default(|place| test_line(place) + "\n"),
            scan,
            conclusion: record.short(free.min(LONGEST_REPORT), &file, timeline.as_deref()),
        })
    }
}

/// Cuts a warning to `room` rows, and refers to `file` for the rest.
fn first_lines(warning: &str, room: usize, file: &str) -> String {
    let lines: Vec<&str> = warning.split_inclusive('\n').collect();
    if rows(warning) <= room || lines.len() <= SHORTEST_WARNING + 1 {
        return warning.to_owned();
    }
    let cut = |count: usize| lines[..count].concat() + "  ... the rest is in " + file + "\n";
    let fitting = (SHORTEST_WARNING..lines.len()).rev().map(cut).find(|text| rows(text) <= room);
    fitting.unwrap_or_else(|| cut(SHORTEST_WARNING))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_warning_keeps_its_beginning() {
        let warning = "a\nb\nc\nd\ne\nf\n";
        assert_eq!(first_lines(warning, 6, "x.txt"), warning);
        assert_eq!(first_lines(warning, 5, "x.txt"), "a\nb\nc\nd\n  ... the rest is in x.txt\n");
        assert_eq!(first_lines(warning, 0, "x.txt"), "a\nb\nc\n  ... the rest is in x.txt\n");
    }
}
