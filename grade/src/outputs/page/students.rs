//! Renders the table of students on the overview page.

use std::fmt::{self, Write as _};
use std::ops::Range;
use std::ptr;

use labrecord::About;

use super::{Page, feedback, link};
use crate::class::grade::rounded;
use crate::class::gradebook::{Row, StudentScore};
use crate::class::tables::spreadsheet::number;
use crate::files::text;
use crate::maps::grouped;
use crate::outputs::html::escaped;
use crate::outputs::overview::{Overview, step};

/// The maximum number of parts that get a column each. With more parts, the table has one column per crate instead.
const PARTS: usize = 12;

/// A row initially names at most this many failed tests.
const FAILED: usize = 3;

const LEGEND: &str = "<p class=dim>Lowest score first. A name opens its report, and a linked test its timeline. \
Submissions that do not count are indented. \
<span class=part>Part scores exclude late penalties: <span class=some>some points lost</span>, \
<span class=little>more than half lost</span>.</span></p>\n";

/// A column that sums the points of a range of tests.
struct Column {
    title: String,
    tests: Range<usize>,
    most: f64,
}

impl Page<'_> {
    pub(super) fn students(&mut self) -> fmt::Result {
        let Overview { book, standings, concerns, rows, .. } = self.overview;
        let columns = self.columns();
        let most = rounded(book.max_score());
        self.html.push_str("<section id=students><h2>Students</h2>\n");
        self.html.push_str(LEGEND);
        write!(
            self.html,
            "<div class=wide><table><thead><tr><th>student<th>points<small>of {most}</small>"
        )?;
        for Column { title, most, .. } in &columns {
            write!(
                self.html,
                "<th class=part>{}<small>{}</small>",
                escaped(title),
                rounded(*most)
            )?;
        }
        self.html.push_str("<th class=text>notes<th class=failed>failed tests<tbody>\n");

        let cases = concerns.iter().flat_map(|one| one.cases.iter().map(|case| (case, one.title)));
        let notes = grouped(cases.filter_map(|(it, title)| Some((&*it.row?.submission, title))));
        let mut standings = Vec::from_iter(standings);
        let rank = |standing: &StudentScore| standing.score.unwrap_or(f64::INFINITY);
        standings.sort_by(|a, b| rank(a).total_cmp(&rank(b)));
        for standing in standings {
            let StudentScore { student, row: counted, score, .. } = standing;
            write!(self.html, "<tr><th>{}<td><b>{}</b>", link(student, *counted), number(*score))?;
            self.html.push_str(if standing.withheld.is_empty() { "" } else { "withheld" });
            self.points(*counted, &columns)?;
            let general = standing.notes.iter().map(|note| note.text()).collect();
            let own = counted.and_then(|row| notes.get(&*row.submission)).unwrap_or(&general);
            self.notes(*counted, standing.days_late, own)?;

            let others = rows.get(student).into_iter().flatten().copied();
            for row in others.filter(|row| !counted.is_some_and(|counted| ptr::eq(*row, counted))) {
                let (name, score) = (link(&row.submission, Some(row)), number(book.score(row)));
                write!(self.html, r#"<tr class="other dim"><th>{name}<td>{score}"#)?;
                self.points(Some(row), &columns)?;
                self.notes(Some(row), 0, notes.get(&*row.submission).map_or(&[], Vec::as_slice))?;
            }
        }
        writeln!(self.html, "</table></div></section>")
    }

    fn columns(&self) -> Vec<Column> {
        let tests = &self.overview.book.tests;
        let parts = self.overview.book.parts();
        let is_same_column = |(_, a): &(_, Range<usize>), (_, b): &(_, Range<usize>)| {
            parts.len() > PARTS && tests[a.start].about.lab == tests[b.start].about.lab
        };
        let column = |parts: &[(&str, Range<usize>)]| {
            let ((first, start), (last, end)) = (&parts[0], &parts[parts.len() - 1]);
            let title = if first == last { (*first).to_owned() } else { format!("{first}-{last}") };
            let most = tests[start.start..end.end].iter().map(|terms| terms.points).sum();
            Column { title, tests: start.start..end.end, most }
        };
        parts.chunk_by(is_same_column).map(column).collect()
    }

    fn points(&mut self, row: Option<&Row>, columns: &[Column]) -> fmt::Result {
        let book = self.overview.book;
        for Column { tests, most, .. } in columns {
            let points: Option<f64> = tests.clone().map(|n| book.points(row?, n)).sum();
            let class = match points.map(|points| step(points, *most, 2)) {
                Some(0) => "part little",
                Some(1) => "part some",
                _ => "part dim",
            };
            write!(self.html, r#"<td class="{class}">{}"#, number(points))?;
        }
        Ok(())
    }

    /// Writes the last two cells of a row: the notes and the failed tests.
    fn notes(&mut self, row: Option<&Row>, days_late: u64, notes: &[&str]) -> fmt::Result {
        let late = (days_late > 0).then(|| text::counted(days_late, "day") + " late");
        let notes: Vec<String> = notes.iter().map(|note| escaped(note)).chain(late).collect();
        write!(self.html, "<td class=text>{}<td class=failed>", notes.join("; "))?;
        let failed = row.map_or_default(|row| self.failed_tests(row));
        let (first, others) = failed.split_at(failed.len().min(FAILED));
        self.html.push_str(&first.concat());
        if !others.is_empty() {
            let (count, others) = (others.len(), others.concat());
            write!(self.html, "<details><summary>{count} more</summary>{others}</details>")?;
        }
        writeln!(self.html)
    }

    /// Renders the name of each test that a submission failed, linked to the timeline if there is one.
    fn failed_tests(&self, row: &Row) -> Vec<String> {
        let tests = &self.overview.book.tests;
        let render = |n: usize| {
            let About { test, part, .. } = &tests[n].about;
            let label = format!("{part} {}", test.rsplit("::").next().unwrap_or(test));
            let failure = self.overview.details(row).and_then(|details| details.failures.get(&n));
            let timeline = failure.and_then(|failure| failure.timeline.as_ref());
            let name = timeline.map_or_else(|| escaped(&label), |file| feedback(&label, row, file));
            format!("<span>{name}</span> ")
        };
        (0..tests.len()).filter(|n| self.fails(row, *n)).map(render).collect()
    }
}
