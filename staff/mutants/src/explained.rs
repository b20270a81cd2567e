//! The output of `make explain`.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use anyhow::Result;
use labrecord::{RunRecord, labelled_line};

use crate::mutant::Mutant;

/// An explained failure, or why there is none.
pub(crate) type Explanation = Result<(RunRecord, Judgement)>;

/// What a timeline points at, and whether that is the bug.
pub(crate) struct Judgement {
    /// Step and role, such as `vote, follower`; or `nothing`.
    pub(crate) points_at: String,
    /// The sentence in the timeline.
    pub(crate) text: String,
    pub(crate) is_correct: bool,
    pub(crate) lost: Lost,
}

/// Where the probability of the failure has its largest jump.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lost {
    AtTheBug,
    Elsewhere,
    NoJump,
    Unmeasured,
}

/// A buggy server, and the explanations of its failure with `Raft::view` and without it.
pub(crate) struct Row<'a> {
    pub(crate) mutant: &'a Mutant,
    pub(crate) with: Explanation,
    pub(crate) without: Explanation,
}

pub(crate) fn is_correct(explanation: &Explanation) -> bool {
    explanation.as_ref().is_ok_and(|(_, judgement)| judgement.is_correct)
}

fn verdict(judgement: &Judgement) -> &'static str {
    if judgement.is_correct { "correct" } else { "WRONG" }
}

fn in_short(explanation: &Explanation) -> String {
    match explanation {
        Ok((_, judgement)) => format!("{} {}", verdict(judgement), judgement.points_at),
        Err(error) => format!("NOT EXPLAINED: {error:#}"),
    }
}

/// Formats the lines that are printed for one patch.
pub(crate) fn line(Row { mutant, with, without }: &Row) -> String {
    let id = mutant.id();
    let with = match with {
        Ok((record, judgement)) => {
            let shrunk = record.shrunk.as_ref();
            let shrunk = shrunk.map_or_else(|| "not shrunk".to_owned(), ToString::to_string);
            let Judgement { points_at, text, .. } = judgement;
            let Mutant { step, by, .. } = mutant;
            let verdict = verdict(judgement);
            format!("{verdict}  {points_at} ({step}, {by}): {text}\n{:<39}{shrunk}", "")
        }
        Err(error) => format!("NOT EXPLAINED: {error:#}"),
    };
    let without = in_short(without);
    format!("{id:<31} {with}\n{:<39}without a view: {without}\n", "")
}

/// Formats the report of one patch, and whether it points at the bug.
pub(crate) fn report(mutant: &Mutant, explanation: &Explanation) -> String {
    let id = mutant.id();
    let (record, judgement) = match explanation {
        Ok(both) => both,
        Err(error) => return format!("{id}: NOT EXPLAINED: {error:#}\n\n"),
    };
    let mut text = format!("{id}: {}\n", verdict(judgement));
    if let Some(report) = &record.report {
        let _ = writeln!(text, "{report}");
    }
    if let Some(earlier) = &record.earlier {
        let _ = writeln!(text, "{}", labelled_line("earlier", &earlier.to_string()));
    }
    text + "\n"
}

/// Formats `EXPLAINED.md`: the sums, and a row for each patch.
pub(crate) fn markdown(rows: &[Row]) -> String {
    let mut text = format!(
        "# Accuracy of reports\n\n{}\nThe column *bug* has the incorrect step and the role of its server, which are model-labelled.\n\n\
         | patch | test | reported | shrunk | bug | points at | | without view |\n\
         | --- | --- | --- | --- | --- | --- | --- | --- |\n",
        sums(rows)
    );
    for Row { mutant, with, without } in rows {
        let mut cells: [String; 8] = Default::default();
        let [patch, test, reported, shrunk, bug, points_at, is_right, without_view] = &mut cells;
        *patch = mutant.id();
        *bug = format!("{}, {}", mutant.step, mutant.by);
        *without_view = in_short(without);
        match with {
            Ok((record, judgement)) => {
                test.clone_from(&record.test);
                reported.extend(record.report.as_ref().map(|report| &*report.title));
                shrunk.extend(record.shrunk.as_ref().map(ToString::to_string));
                *points_at = format!("{}: {}", judgement.points_at, judgement.text);
                is_right.push_str(verdict(judgement));
            }
            Err(_) => *is_right = in_short(with),
        }
        let cells = cells.map(|cell| cell.replace('|', "\\|").replace('\n', " "));
        let _ = writeln!(text, "| {} |", cells.join(" | "));
    }
    text
}

/// Formats how many explanations are correct, and how long shrinking took.
pub(crate) fn sums(rows: &[Row]) -> String {
    let mut text = String::from(
        "| | points at the bug | without view | not explained, with and without view | shrunk completely | seconds: median | 90th percentile | maximum |\n\
         | --- | --- | --- | --- | --- | --- | --- | --- |\n",
    );
    let labs: BTreeSet<&str> = rows.iter().map(|row| &*row.mutant.lab.name).collect();
    for lab in labs.into_iter().map(Some).chain([None]) {
        let name = lab.map_or("all".to_owned(), |lab| format!("Lab {lab}"));
        let in_lab = |row: &&Row| lab.is_none_or(|lab| row.mutant.lab.name == lab);
        let rows: Vec<&Row> = rows.iter().filter(in_lab).collect();
        if rows.is_empty() {
            continue;
        }
        let count = |which: fn(&Row) -> bool| rows.iter().filter(|row| which(row)).count();
        let share = |n: usize| format!("{n} of {} ({} %)", rows.len(), 100 * n / rows.len());
        let shrunk = rows.iter().filter_map(|row| row.with.as_ref().ok()?.0.shrunk.as_ref());
        let minimal = shrunk.clone().filter(|shrunk| shrunk.minimal).count();
        let mut times: Vec<f64> = shrunk.map(|shrunk| shrunk.seconds).collect();
        times.sort_by(f64::total_cmp);
        let _ = writeln!(
            text,
            "| {name} | {} | {} | {}, {} | {minimal} of {} | {} | {} | {} |",
            share(count(|row| is_correct(&row.with))),
            share(count(|row| is_correct(&row.without))),
            count(|row| row.with.is_err()),
            count(|row| row.without.is_err()),
            times.len(),
            percentile(&times, 50),
            percentile(&times, 90),
            percentile(&times, 100)
        );
    }
    let [near, elsewhere, none, unmeasured] =
        [Lost::AtTheBug, Lost::Elsewhere, Lost::NoJump, Lost::Unmeasured].map(|lost| {
            rows.iter()
                .filter(|row| row.with.as_ref().is_ok_and(|with| with.1.lost == lost))
                .count()
        });
    let _ = writeln!(
        text,
        "\nWhen the run was lost: the largest jump is within 0.1 s of the bug's step or of the failure in {near} runs, and \
         elsewhere in {elsewhere}. In {none} runs there is no jump, and {unmeasured} were too long to measure in time."
    );
    text
}

/// Formats a percentile of sorted values.
fn percentile(sorted: &[f64], percent: usize) -> String {
    let place = (sorted.len() * percent / 100).min(sorted.len().saturating_sub(1));
    sorted.get(place).map_or("-".to_owned(), |value| format!("{value:.1}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles() {
        assert_eq!(percentile(&[1.0, 2.0, 9.0], 50), "2.0");
        assert_eq!(percentile(&[1.0, 2.0, 9.0], 100), "9.0");
        assert_eq!(percentile(&[], 50), "-");
    }
}
