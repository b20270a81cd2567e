//! How many buggy servers are found, compared with the tests of the original course.

use std::fmt::Write as _;

use crate::mutant::{Mutant, lab_names};
use crate::outcome::{Failed, PatchResult};

/// Formats how many buggy servers are caught, by which tests, and after how many seeds.
pub(crate) fn kills(rows: &[(&Mutant, &PatchResult)]) -> String {
    let mut text = String::from(
        "| | buggy | caught by graded tests | only by stress tests or scripted histories | seeds: median | maximum | rarely or never caught by the original tests |\n\
         | --- | --- | --- | --- | --- | --- | --- |\n",
    );
    for lab in lab_names(rows.iter().map(|(mutant, _)| *mutant)).into_iter().map(Some).chain([None])
    {
        let name = lab.map_or("all".to_owned(), |lab| format!("Lab {lab}"));
        let is_in =
            |mutant: &Mutant| mutant.is_buggy() && lab.is_none_or(|lab| mutant.lab.name == lab);
        let buggy = rows.iter().filter(|(mutant, _)| is_in(mutant));
        let first_failures: Vec<&Failed> = buggy
            .clone()
            .filter_map(|(_, outcome)| match outcome {
                PatchResult::Failed { failed } => failed.first(),
                _ => None,
            })
            .collect();
        let by_stress_tests =
            first_failures.iter().filter(|failed| failed.test.starts_with("torture")).count();
        #[expect(clippy::cast_precision_loss, reason = "a thousand seeds at most")]
        let mut seeds: Vec<f64> = first_failures.iter().map(|failed| failed.seeds as f64).collect();
        seeds.sort_by(f64::total_cmp);
        let missed = buggy.clone().filter(|(mutant, _)| is_missed(mutant)).count();
        let tried = buggy.clone().filter(|(mutant, _)| mutant.go != "unknown").count();
        let _ = writeln!(
            text,
            "| {name} | {} | {} | {by_stress_tests} | {} | {} | {missed} of {tried} |",
            buggy.count(),
            first_failures.len() - by_stress_tests,
            percentile(&seeds, 50, 0),
            percentile(&seeds, 100, 0)
        );
    }
    text
}

/// Formats a percentile of sorted values.
pub(crate) fn percentile(sorted: &[f64], percent: usize, digits: usize) -> String {
    let place = (sorted.len() * percent / 100).min(sorted.len().saturating_sub(1));
    sorted.get(place).map_or("-".to_owned(), |value| format!("{value:.digits$}"))
}

/// Returns true if the original tests rarely or never fail it.
pub(crate) fn is_missed(mutant: &Mutant) -> bool {
    matches!(mutant.go.as_str(), "rarely" | "never")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles() {
        assert_eq!(percentile(&[1.0, 2.0, 9.0], 50, 0), "2");
        assert_eq!(percentile(&[1.0, 2.0, 9.0], 100, 1), "9.0");
        assert_eq!(percentile(&[], 50, 0), "-");
    }

    #[test]
    fn the_original_tests_are_judged_by_the_servers_that_they_were_run_on() {
        let servers = ["always", "rarely", "never", "unknown"]
            .map(|go| Mutant { go: go.to_owned(), ..Mutant::sample("R01") });
        let outcome = PatchResult::NotRun { problem: String::new() };
        let rows: Vec<_> = servers.iter().map(|server| (server, &outcome)).collect();
        let table = kills(&rows);
        assert!(table.contains("| Lab 3 | 4 | 0 | 0 | - | - | 2 of 3 |"), "{table}");
    }
}
