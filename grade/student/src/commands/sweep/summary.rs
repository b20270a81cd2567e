//! Summarizes the result of a sweep in prose.

use std::cmp::Reverse;
use std::time::Duration;

use labrecord::{About, Record, RenderOptions, Report, RunRecord, words, wrap};
use labscan::course::Course;

use crate::testing::binomial::upper_bound;
use crate::testing::tally::Sweep;

/// Returns the summary printed at the end of a sweep. `wall` is how long the sweep took.
pub(super) fn of(sweep: &Sweep, wall: Duration) -> String {
    let runs = counted(sweep.runs(), "run");
    let begun = sweep.tests.values().filter(|tally| tally.runs > 0).count();
    let tests = counted(begun as u64, "test");
    let seconds = wall.as_secs_f64();

    let mut lines = vec![match sweep.failures() {
        0 if begun == 0 => "No runs completed.".to_owned(),
        0 => format!("Every run passed: {runs} of {tests}, in {seconds:.1} s."),
        failures => format!("{failures} of {runs} failed, in {seconds:.1} s."),
    }];
    if sweep.cut_short {
        lines.push("The sweep was cut short. Unfinished runs are not counted.".to_owned());
    }
    if sweep.failures() == 0 && begun > 0 {
        lines.push(what_may_remain(sweep));
    }
    format!("{}\n{}\n", first_report(sweep).unwrap_or_default(), lines.join("\n"))
}

/// Renders the most frequent failure of the earliest failing part.
fn first_report(sweep: &Sweep) -> Option<String> {
    let failures = sweep
        .tests
        .values()
        .flat_map(|tally| tally.groups.values().map(|group| (&tally.about, group)));
    let (about, group) =
        failures.min_by_key(|(about, group)| (&about.part, Reverse(group.failures)))?;
    let record = Record {
        verdict: group.verdict,
        report: Some(Report { rerun: group.command(), ..group.report.clone() }),
        ..Record::new(about, group.seed)
    };
    Some(format!("\n{}", RunRecord::from(record).render(RenderOptions::default()).conclusion))
}

/// Returns a note listing the optional tests that failed, or an empty string if there are none. A test is optional if
/// the course does not grade it.
pub(super) fn optional_failures(sweep: &Sweep, suite: &[About], course: &Course) -> String {
    let points = course.labs.iter().flat_map(|host| course.points(host, suite));
    let graded: Vec<String> =
        points.filter(|(_, points)| *points > 0.0).map(|(test, _)| test).collect();
    let failed = sweep.tests.values().filter(|tally| tally.failures > 0 && tally.about.points > 0);
    let names =
        words::list(failed.map(|tally| &tally.about.test).filter(|test| !graded.contains(test)));
    if names.is_empty() {
        return names;
    }
    wrap(&format!("These failing tests are optional and cost no points: {names}"), 2) + "\n"
}

/// For a sweep with no failures, describes how rare a bug would have to be for the sweep to miss it. The estimate is
/// based on the test with the fewest runs.
fn what_may_remain(sweep: &Sweep) -> String {
    let untried = sweep.tests.values().filter(|tally| tally.runs == 0).count();
    if untried > 0 {
        return format!("{} did not finish a single run.", counted(untried as u64, "test"));
    }
    let fewest = sweep.tests.values().map(|tally| tally.runs).min().unwrap_or(0);
    let one_in = upper_bound(0, fewest).recip().floor();
    if one_in < 2.0 {
        return "Too few seeds were run to rule out even a frequent failure.".to_owned();
    }
    format!("Bugs that appear on fewer than 1 in {one_in} seeds may take more runs to find.")
}

fn counted(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    use labworkspace::fixtures::about;

    use super::*;
    use crate::testing::shard::Shard;
    use crate::testing::tally::Plan;

    /// Returns the summary of a sweep of two tests with no failures. `runs` gives the number of runs of each test.
    fn after(runs: [u64; 2]) -> String {
        let tests = [about("raft_3A::one", 5), about("raft_3A::two", 5)];
        let mut sweep = Sweep::new(Plan::default(), Shard::WHOLE, &tests);
        for (tally, runs) in sweep.tests.values_mut().zip(runs) {
            tally.runs = runs;
        }
        of(&sweep, Duration::from_secs(2))
    }

    #[test]
    fn a_summary_claims_no_more_than_the_runs_show() {
        assert_eq!(after([0, 0]), "\nNo runs completed.\n");
        assert!(after([1, 0]).contains("1 run of 1 test, in 2.0 s.\n1 test did not finish"));
        assert!(after([1000, 2]).contains("Too few seeds"));
        assert!(after([1000, 30]).contains("1 in 10 seeds"));
        assert!(after([1000, 1000]).contains("1 in 334 seeds"));
    }
}
