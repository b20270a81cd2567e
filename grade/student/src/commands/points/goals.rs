//! Compares what a finished part costs with what the reference solution costs, on the default seeds.

use std::fmt::{self, Write as _};

use labrecord::RunRecord;

use super::{Standing, advice};
use crate::scoring::{SEEDS, Test};

/// One goal on each line: a test, a measurement, a label and the reference's value. A test generates the last column.
const GOALS: &str = include_str!("goals.tsv");

fn goals() -> impl Iterator<Item = [&'static str; 4]> {
    GOALS.lines().filter_map(|line| line.split('\t').collect::<Vec<_>>().try_into().ok())
}

/// Returns the mean of a measurement over the default seeds, which come first in `runs`, or `None` if a run lacks it.
fn mean(runs: &[RunRecord], measurement: &str) -> Option<f64> {
    let value = |run: &RunRecord| match measurement {
        "milliseconds" => Some(run.virtual_seconds * 1000.0),
        "rpcs" => Some(run.rpcs as f64),
        "bytes" => Some(run.bytes as f64),
        budget => run.budgets.get(budget).map(|(spent, _)| *spent as f64),
    };
    let total: Option<f64> = runs.iter().zip(0..SEEDS).map(|(run, _)| value(run)).sum();
    Some(total? / SEEDS as f64)
}

/// Formats the goals of the finished parts. Returns an empty string if there are none.
pub(super) fn table(standings: &[Standing]) -> Result<String, fmt::Error> {
    let labs = standings.iter().flat_map(|standing| &standing.tests);
    let tests: Vec<&Test> = labs.flat_map(|tests| advice::required(tests)).collect();
    let mut rows = String::new();
    for [name, measurement, label, reference] in goals() {
        if let Some(Test { mark, runs, .. }) =
            tests.iter().find(|test| test.mark.about.test == name)
            && advice::is_finished(&mark.about.part, &tests)
            && let Some(yours) = mean(runs, measurement)
        {
            writeln!(rows, "  {}  {label:<44}{yours:>10.0}{reference:>11}", mark.about.part)?;
        }
    }
    if rows.is_empty() {
        return Ok(rows);
    }
    let title = "goals, worth no points (lower is better)";
    Ok(format!("{title:<50}{:>10}{:>11}\n{rows}\n", "yours", "reference"))
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::{env, fs};

    use labworkspace::files::workspace;
    use labworkspace::labs::Labs;

    use super::*;
    use crate::testing::cargo::Build;
    use crate::testing::{process, trial};

    #[test]
    fn the_goals_are_what_the_reference_achieves() {
        let package = Path::new(env!("CARGO_MANIFEST_DIR"));
        let build = Build { root: workspace::find(package).unwrap() };
        let binary = build.tests_of(&Labs::default().all()[0]).unwrap().pin().unwrap();

        let mut measured = String::new();
        for [test, measurement, label, _] in goals() {
            let about = process::describe(binary.command(), &[test.to_owned()]).unwrap();
            let runs = trial::run_each(&about, SEEDS, false, || binary.command()).unwrap();
            let value = mean(&runs, measurement).expect(measurement);
            writeln!(measured, "{test}\t{measurement}\t{label}\t{value:.0}").unwrap();
        }
        if env::var("SNAPSHOTS").is_ok_and(|value| value == "overwrite") {
            fs::write(package.join("src/commands/points/goals.tsv"), measured).unwrap();
        } else {
            assert!(measured.lines().eq(GOALS.lines()), "set SNAPSHOTS=overwrite for:\n{measured}");
        }
    }
}
