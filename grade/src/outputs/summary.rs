//! Renders a grading run's summary for staff: in full for `summary.txt`, and trimmed to one screen for the terminal.

use std::collections::BTreeSet;
use std::path::Path;

use super::overview::{Concern, Overview, Rate, step};
use crate::class::export::rule::Verdict;
use crate::class::export::sheet::{LATE_POLICY, ZERO_MISSING, ZEROS};
use crate::class::grade::rounded;

/// The number of terminal lines that the brief summary may use. This leaves one line for the prompt, and one for a
/// blank line above the summary.
const LINES: usize = 22;
const COLUMNS: usize = 100;

/// The maximum number of tests shown on screen.
const TESTS: usize = 5;

/// The number of columns that `list` reserves for the names after a title. A long title is truncated to make room.
const NAMES: usize = 18;

/// The maximum width of a bar in the score histogram, in columns.
const BAR: usize = 40;

impl Overview<'_> {
    /// Returns the unabridged summary, which lists every failed test and every affected student.
    pub(crate) fn in_full(&self) -> String {
        let mut rates: Vec<String> = self.rates.iter().map(|rate| self.rate(rate)).collect();
        for (line, _) in
            rates.iter_mut().zip(&self.rates).filter(|(_, rate)| rate.nearly_all_fail())
        {
            line.push_str("  (nearly all fail: check the test, its limits and the assignment)");
        }
        if !rates.is_empty() {
            let count = rates.len();
            rates.insert(
                0,
                format!("pass rates of the {count} tests that at least one submission failed:"),
            );
        }
        let mut concerns: Vec<&Concern> = self.concerns.iter().collect();
        concerns.sort_by_key(|concern| concern.title);
        let concerns = concerns.into_iter().map(|concern| cases(concern, usize::MAX)).collect();

        let mut lines = paragraphs([self.distribution(), rates, concerns]);
        lines.extend(self.sheet_notes(usize::MAX));
        lines.iter().map(|line| cut(line, usize::MAX) + "\n").collect()
    }

    /// Returns a one-screen summary that ends with the path to `page`. Omitted items are shown as counts.
    pub(crate) fn in_brief(&self, page: &Path) -> String {
        let mut distribution = self.distribution();
        distribution.retain(|line| !line.is_empty());
        let notes = self.sheet_notes(COLUMNS);

        // Reserve three lines: one for the page's path, and two blank ones. The list of concerns must then leave four
        // lines for the pass rates: a heading and three tests.
        let room = LINES - distribution.len() - notes.len() - 3;
        let mut concerns = self.first_concerns(room - 4);
        let rates = self.lowest_rates(TESTS.min(room - concerns.len() - 1));
        concerns.extend(notes);

        let lines = paragraphs([distribution, rates, concerns]);
        let lines: String = lines.iter().map(|line| cut(line, COLUMNS) + "\n").collect();
        format!("{lines}full report: {}\n", page.display())
    }

    fn distribution(&self) -> Vec<String> {
        let (scored, most) = (self.scored().count(), self.book.max_score());
        let submitters = self.standings.iter().filter(|one| one.row.is_some()).count();
        let count = format!("{scored} of {submitters} students with a submission have a score");
        let Some((mean, median)) = self.averages().filter(|_| scored > 1) else {
            return vec![count];
        };
        let headline = format!("{count}: mean {mean}, median {median}, of {}", rounded(most));
        let mut lines = vec![headline, String::new()];

        let mut bins = [0_usize; 6];
        for (_, score) in self.scored() {
            bins[step(score, most, 5)] += 1;
        }
        let highest = bins.into_iter().fold(BAR, usize::max);
        let labels = ["0-19", "20-39", "40-59", "60-79", "80-99", "100"];
        for (label, count) in labels.into_iter().zip(bins).rev() {
            let bar = "#".repeat((count * BAR).div_ceil(highest));
            lines.push(format!("{label:>7} % {count:>4} {bar}").trim_end().to_owned());
        }
        lines
    }

    fn rate(&self, rate @ Rate { test, clean, tested }: &Rate) -> String {
        let (percent, test) = (rate.percent(), &self.book.tests[*test].about.test);
        format!("{percent:>7} % {clean:>4} of {tested:<4} {test}")
    }

    /// Returns a heading, followed by one line per test for the tests with the lowest pass rates. `most` limits the
    /// number of tests.
    fn lowest_rates(&self, most: usize) -> Vec<String> {
        let mut heading = match self.rates.len() {
            0 => return Vec::new(),
            count if count <= most => "pass rates of the tests with failures".to_owned(),
            count => format!("lowest pass rates of the {count} tests with failures"),
        };
        if let hard @ 1.. = self.rates.iter().filter(|rate| rate.nearly_all_fail()).count() {
            heading = format!("{heading} (nearly all fail {hard} of them)");
        }
        let rates = self.rates.iter().take(most).map(|rate| self.rate(rate));
        [heading + ":"].into_iter().chain(rates).collect()
    }

    /// Lists the most urgent concerns in at most `most` lines. If they do not all fit, the last line sums up the rest.
    fn first_concerns(&self, most: usize) -> Vec<String> {
        let shown = if self.concerns.len() > most { most - 1 } else { self.concerns.len() };
        let (shown, others) = self.concerns.split_at(shown);
        let mut lines: Vec<String> = shown.iter().map(|concern| cases(concern, COLUMNS)).collect();
        if !others.is_empty() {
            let names = others.iter().flat_map(|concern| &concern.cases).map(|case| case.student);
            let names = Vec::from_iter(names.collect::<BTreeSet<_>>());
            lines.push(list(&format!("{} other things to review", others.len()), &names, COLUMNS));
        }
        lines
    }

    fn sheet_notes(&self, columns: usize) -> Vec<String> {
        let left_out = self.left_out().map(|(file, standings)| {
            let names: Vec<&str> = standings.iter().map(|standing| standing.student).collect();
            list(&format!("not in {file}"), &names, columns)
        });
        let mut notes = Vec::from_iter(left_out);
        if let Some((sheet, export)) = self.book.export(&self.standings) {
            notes
                .extend(self.book.late.is_some().then(|| format!("{}: {LATE_POLICY}", sheet.file)));
            let absent = || self.standings.iter().filter(|one| one.row.is_none());
            let zeros = absent().filter(|one| export.scores.contains(&(one.student, 0.0))).count();
            notes.extend((zeros > 0).then(|| format!("{}: {ZEROS}: {zeros}", sheet.file)));
            let blank = absent().filter(|one| one.verdict == Some(Verdict::NoZero));
            let blank: Vec<&str> = blank.map(|one| one.student).collect();
            if !blank.is_empty() {
                notes.push(list(
                    &format!("no 0 for missing work in {}", sheet.file),
                    &blank,
                    columns,
                ));
                notes.push(format!("  {ZERO_MISSING}"));
            }
        }
        notes.extend(self.other_scale());
        notes
    }
}

/// Joins the non-empty paragraphs with blank lines.
fn paragraphs(paragraphs: [Vec<String>; 3]) -> Vec<String> {
    let paragraphs: Vec<_> = paragraphs.into_iter().filter(|lines| !lines.is_empty()).collect();
    paragraphs.join(&String::new())
}

fn cases(concern: &Concern, columns: usize) -> String {
    let mut names: Vec<&str> = concern.cases.iter().map(|case| case.student).collect();
    names.dedup();
    list(concern.title, &names, columns)
}

/// Returns a line with the title, the number of names, and as many names as fit in `columns`.
fn list(title: &str, names: &[&str], columns: usize) -> String {
    let count = format!(" ({}): ", names.len());
    let separator = if names.iter().any(|name| name.contains(',')) { "; " } else { ", " };
    let all = names.join(separator);
    let start = cut(title, columns - count.len() - width(&all).min(NAMES)) + &count;
    if width(&start) + width(&all) <= columns {
        return start + &all;
    }
    let mut line = start;
    for name in names {
        if width(&line) + width(name) + ", ...".len() > columns {
            break;
        }
        line.extend([name, separator]);
    }
    line + "..."
}

/// Truncates a line to `columns`, and replaces control characters so that the terminal does not interpret them.
fn cut(line: &str, columns: usize) -> String {
    let mut line = line.replace(char::is_control, "?");
    if width(&line) > columns {
        while width(&line) + "...".len() > columns {
            line.pop();
        }
        line.push_str("...");
    }
    line
}

/// Returns an upper bound on a text's display width. No character below U+1100 is double-width.
fn width(text: &str) -> usize {
    text.chars().map(|c| if c < '\u{1100}' { 1 } else { 2 }).sum()
}
