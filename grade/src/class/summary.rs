//! The summary of a grading, for staff.

use std::collections::BTreeMap;
use std::fmt::{self, Write as _};

use super::gradebook::{Gradebook, Marks};
use super::sheet::Sheet;
use crate::grade::Problem;
use crate::outputs::rounded;

/// The width of the longest bar of the distribution.
const BAR: usize = 40;

/// With fewer results than this, a test that nearly all fail is not remarkable.
const MANY: usize = 5;

impl Gradebook {
    pub(crate) fn summary(&self) -> Result<String, fmt::Error> {
        let mut text = String::new();
        self.distribution(&mut text)?;
        self.pass_rates(&mut text)?;
        self.attention(&mut text)?;
        self.sheet_notes(&mut text)?;
        Ok(text)
    }

    fn distribution(&self, text: &mut String) -> fmt::Result {
        let mut scores: Vec<f64> = self.rows.iter().filter_map(|row| self.score(row)).collect();
        scores.sort_by(f64::total_cmp);
        let (count, most) = (scores.len(), self.max_score());
        write!(text, "{count} of {} submissions have a score", self.rows.len())?;
        if count < 2 {
            return writeln!(text);
        }
        let mean = rounded(scores.iter().sum::<f64>() / count as f64);
        let median = rounded(f64::midpoint(scores[(count - 1) / 2], scores[count / 2]));
        writeln!(text, ": mean {mean}, median {median}, of {}\n", rounded(most))?;
        let mut bins = [0_usize; 6];
        for score in scores {
            bins[(1..=5)
                .filter(|fifths| score + 1e-9 >= most * f64::from(*fifths) / 5.0)
                .count()] += 1;
        }
        let highest = bins.into_iter().fold(BAR, usize::max);
        let labels = ["0-19", "20-39", "40-59", "60-79", "80-99", "100"];
        for (label, count) in labels.into_iter().zip(bins).rev() {
            let line =
                format!("{label:>7} % {count:>4} {}", "#".repeat((count * BAR).div_ceil(highest)));
            writeln!(text, "{}", line.trim_end())?;
        }
        Ok(())
    }

    fn pass_rates(&self, text: &mut String) -> fmt::Result {
        let mut rates = Vec::new();
        for (n, terms) in self.tests.iter().enumerate() {
            let results = self.rows.iter().filter_map(|row| row.marks.as_ref()?.passed[n]);
            let clean = results.clone().filter(|passed| *passed == terms.seeds).count();
            let tested = results.count();
            if clean < tested {
                rates.push((100 * clean / tested, clean, tested, &terms.about.test));
            }
        }
        rates.sort_by_key(|(percent, ..)| *percent);
        if !rates.is_empty() {
            writeln!(
                text,
                "\npass rates of the {} tests that some submission fails:",
                rates.len()
            )?;
        }
        for (percent, clean, tested, test) in rates {
            write!(text, "{percent:>7} % {clean:>4} of {tested:<4} {test}")?;
            if tested >= MANY && percent <= 10 {
                write!(text, "  (nearly all fail: check the test, its limits and the assignment)")?;
            }
            writeln!(text)?;
        }
        Ok(())
    }

    fn attention(&self, text: &mut String) -> fmt::Result {
        let mut lists: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for row in &self.rows {
            let Some(marks) = &row.marks else { continue };
            let Marks { complete, problem, findings, needs_staff, timed_out, .. } = marks;
            let is_unreadable =
                problem.as_deref() == Some(Problem::Unreadable(String::new()).title());
            let reasons = [
                is_unreadable.then_some("needs staff, cannot be read"),
                (*needs_staff && !is_unreadable).then_some("needs staff, the grader failed"),
                (marks.passed_over > 0).then_some("has other versions that were not graded"),
                (*findings > 0).then_some("needs staff, findings of the scan"),
                timed_out.then_some("timed out"),
                (!complete).then_some("unfinished"),
                problem.as_deref().filter(|_| !needs_staff),
            ];
            for reason in reasons.into_iter().flatten() {
                lists.entry(reason).or_default().push(&row.submission);
            }
        }
        for standing in self.standings() {
            for note in standing.notes {
                lists.entry(note).or_default().push(standing.student);
            }
        }
        if !lists.is_empty() {
            writeln!(text)?;
        }
        lists
            .iter()
            .try_for_each(|(why, who)| writeln!(text, "{why} ({}): {}", who.len(), who.join(", ")))
    }

    fn sheet_notes(&self, text: &mut String) -> fmt::Result {
        let Some(sheet @ Sheet { file, maximum, scale, .. }) = &self.sheet else { return Ok(()) };
        let mut left_out = self.standings();
        left_out.retain(|standing| sheet.line(standing).is_none());
        if !left_out.is_empty() {
            let names: Vec<&str> = left_out.iter().map(|standing| standing.student).collect();
            writeln!(text, "not in {file} ({}): {}", names.len(), names.join(", "))?;
        }
        let most = rounded(self.max_score());
        if let Some(maximum) = maximum.filter(|maximum| !scale && (maximum - most).abs() > 0.001) {
            writeln!(
                text,
                "{file} has scores out of {most}, but the assignment has {maximum} points; --scale converts them"
            )?;
        }
        Ok(())
    }
}
