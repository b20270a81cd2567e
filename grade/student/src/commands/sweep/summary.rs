//! States the verdict of a sweep on one screen: its failures, its warnings, and how rare a bug could still be.

use std::cmp::Reverse;
use std::time::Duration;

use labrecord::words::clip;
use labrecord::{Report, command_line, effort_line, labelled_line, width, wrap};
use labworkspace::files::text::counted;

use crate::testing::binomial::upper_bound;
use crate::testing::tally::{Sweep, Tally};

/// The width of the summary.
pub(super) const COLUMNS: usize = 80;

/// The height of the summary. The messages of the build and of make fill the rest of a 24-line screen.
const ROWS: usize = 18;

/// Returns the summary printed at the end of a sweep. `wall` is how long the sweep took, and `optional` names the
/// tests that the course does not grade.
pub(super) fn of(sweep: &Sweep, wall: Duration, optional: &[&str]) -> String {
    let mut failed: Vec<&Tally> = sweep.tests.values().filter(|tally| tally.failures > 0).collect();
    let is_optional = |tally: &Tally| optional.contains(&&*tally.about.test);
    failed.sort_by_key(|tally| (is_optional(tally), &tally.about.part, Reverse(tally.failures)));

    let mut end = warnings(sweep, failed.is_empty());
    end.extend(totals(sweep, wall));
    if failed.first().is_some_and(|tally| is_optional(tally)) {
        end.push("All failing tests are optional and cost no points.".to_owned());
    }
    let room = ROWS.saturating_sub(end.len());
    let mut screen = list(&failed, (room / 3).max(2));
    if let Some(first) = failed.first() {
        screen.extend(report(first, room.saturating_sub(screen.len())));
    }
    [screen, end].concat().join("\n") + "\n"
}

/// Lists the tests that failed, in at most `rows` lines.
fn list(failed: &[&Tally], rows: usize) -> Vec<String> {
    let shown = if failed.len() > rows { rows - 1 } else { failed.len() };
    let line = |Tally { about, failures, runs, .. }: &Tally| {
        one_line(&format!("FAILED {failures} of {runs}: {}", about.test))
    };
    let mut lines: Vec<String> = failed[..shown].iter().map(|tally| line(tally)).collect();
    if shown < failed.len() {
        lines.push(format!("and {} more tests, which --tables lists", failed.len() - shown));
    }
    lines
}

/// Renders a test's most frequent failure. If it exceeds `rows` lines, its text is cut, but never its command.
fn report(tally: &Tally, rows: usize) -> Vec<String> {
    let Some(group) = tally.groups.values().min_by_key(|group| Reverse(group.failures)) else {
        return Vec::new();
    };
    let command = lines(&command_line("rerun", &group.command()));
    let mut text = lines(&format!("\n{}", Report { rerun: String::new(), ..group.report.clone() }));
    // Keep at least the blank line and the title.
    let room = rows.saturating_sub(command.len()).max(3);
    if text.len() > room {
        text.truncate(room - 1);
        text.push(labelled_line("", "... (the command below prints the whole report)"));
    }
    [text, command].concat()
}

/// Lists what `cargo test` would warn of in the runs that passed, under one heading for each kind of warning.
fn warnings(sweep: &Sweep, has_room_for_commands: bool) -> Vec<String> {
    let mut text = Vec::new();
    let warnings = sweep.warnings();
    for same_kind in warnings.chunk_by(|a, b| a.kind == b.kind) {
        text.push(format!("WARNING: {}", same_kind[0].kind.trim_end()));
        for warning in same_kind {
            text.push(one_line(&format!(
                "  {:<10} {}",
                counted(warning.runs, "run"),
                warning.title
            )));
        }
        if has_room_for_commands {
            text.extend(lines(&command_line("rerun", &same_kind[0].rerun)));
        }
    }
    // A solution that is slow in one test is slow in most, so name only one.
    let mut graded = sweep.tests.values().filter(|tally| tally.about.points > 0);
    let slow = graded.find_map(|tally| Some((&tally.about.test, effort_line([tally.cpu])?)));
    if let Some((test, effort)) = slow {
        text.extend(lines(&wrap(&format!("{test}: {effort}"), 2)));
    }
    text
}

fn totals(sweep: &Sweep, wall: Duration) -> Vec<String> {
    let runs = counted(sweep.runs(), "run");
    let begun = sweep.tests.values().filter(|tally| tally.runs > 0).count();
    let tests = counted(begun as u64, "test");
    let seconds = wall.as_secs_f64();

    let mut lines = vec![match sweep.failures() {
        0 if begun == 0 => return vec!["No runs completed.".to_owned()],
        0 => format!("Every run passed: {runs} of {tests}, in {seconds:.1} s."),
        failures => format!("{failures} of {runs} failed, in {seconds:.1} s."),
    }];
    if sweep.cut_short {
        lines.push("The sweep was cut short. Unfinished runs are not counted.".to_owned());
    }
    lines.extend(what_may_remain(sweep));
    lines
}

/// Describes how rare a bug would have to be for the tests without failures to miss it. The estimate is based on the
/// one with the fewest runs. Returns `None` if every test failed.
fn what_may_remain(sweep: &Sweep) -> Option<String> {
    let untried = sweep.tests.values().filter(|tally| tally.runs == 0).count();
    if untried > 0 {
        return Some(format!("{} did not finish a single run.", counted(untried as u64, "test")));
    }
    let passed = sweep.tests.values().filter(|tally| tally.failures == 0);
    let one_in = upper_bound(0, passed.map(|tally| tally.runs).min()?).recip().floor();
    if one_in < 2.0 {
        return Some("Too few seeds were run to rule out even a frequent failure.".to_owned());
    }
    let bugs = if sweep.failures() > 0 { "Other bugs" } else { "Bugs" };
    Some(format!("{bugs} that appear on fewer than 1 in {one_in} seeds may need more runs."))
}

fn lines(text: &str) -> Vec<String> {
    text.lines().map(str::to_owned).collect()
}

fn one_line(text: &str) -> String {
    if text.chars().count() <= width() {
        text.to_owned()
    } else {
        clip(text, width() - "...".len())
    }
}

#[cfg(test)]
mod tests {
    use labrecord::{About, GRADED_ELSEWHERE, Record, SHOWN_BY_VIEW, Seed};
    use labworkspace::fixtures::about;

    use super::*;
    use crate::testing::shard::Shard;
    use crate::testing::tally::Plan;
    use crate::testing::trial::{Culprit, lost_run};

    fn summary(sweep: &Sweep, optional: &[&str]) -> String {
        labrecord::set_width(COLUMNS);
        let text = of(sweep, Duration::from_secs(2), optional);
        assert!(text.lines().count() <= ROWS, "{text}");
        assert!(text.lines().all(|line| line.len() <= COLUMNS), "{text}");
        text
    }

    /// Returns the summary of a sweep of two tests with no failures. `runs` gives the number of runs of each test.
    fn after(runs: [u64; 2]) -> String {
        let tests = [about("raft_3A::one", 5), about("raft_3A::two", 5)];
        let mut sweep = Sweep::new(Plan::default(), Shard::WHOLE, &tests);
        for (tally, runs) in sweep.tests.values_mut().zip(runs) {
            tally.runs = runs;
        }
        summary(&sweep, &[])
    }

    #[test]
    fn a_summary_claims_no_more_than_the_runs_show() {
        assert_eq!(after([0, 0]), "No runs completed.\n");
        assert!(after([1, 0]).contains("1 run of 1 test, in 2.0 s.\n1 test did not finish"));
        assert!(after([1000, 2]).contains("Too few seeds"));
        assert!(after([1000, 30]).contains("1 in 10 seeds"));
        assert!(after([1000, 1000]).contains("1 in 334 seeds"));
    }

    /// Returns a sweep of a hundred tests, each of which has passed once, with three warnings.
    fn with_warnings() -> (Sweep, Vec<About>) {
        let name = |n| format!("raft_3A::a_test_with_a_name_that_is_about_as_long_as_any_{n:02}");
        let tests: Vec<About> = (0..100).map(|n| about(&name(n), 1)).collect();
        let variables = [("LAB_SCHEDULE".to_owned(), "pos".to_owned())].into();
        let mut sweep = Sweep::new(Plan { variables, ..Plan::default() }, Shard::WHOLE, &tests);
        for test in &tests {
            let mut record = Record::new(test, Seed(1));
            record.warnings = vec![
                format!("{SHOWN_BY_VIEW}two votes. S1 voted twice"),
                format!("{SHOWN_BY_VIEW}two votes. S2 voted twice"),
                format!("{SHOWN_BY_VIEW}a term decreased. S1 went back to T1"),
                format!("{GRADED_ELSEWHERE}a slow start. It took 1 s"),
            ];
            sweep.add(&record);
        }
        (sweep, tests)
    }

    #[test]
    fn every_kind_of_violation_is_stated_once() {
        let text = summary(&with_warnings().0, &[]);
        for title in ["two votes", "a term decreased", "a slow start"] {
            assert_eq!(text.matches(&format!("  100 runs   {title}\n")).count(), 1, "{text}");
        }
        assert!(text.contains("LAB_SCHEDULE=pos LAB_VIEW=strict LAB_SEED=0x1"), "{text}");
    }

    #[test]
    fn many_long_failures_leave_room_for_the_warnings_and_the_command() {
        let (mut sweep, tests) = with_warnings();
        sweep.cut_short = true;
        for test in &tests[1..] {
            sweep.add(&lost_run(test, Seed(2), &"word ".repeat(500), Culprit::Solution));
        }
        let text = summary(&sweep, &[&tests[1].test]);
        assert!(text.starts_with(&format!("FAILED 1 of 2: {}\n", tests[2].test)), "{text}");
        for part in ["97 more tests", "LAB_SEED=0x2", "two votes", "99 of 199 runs failed"] {
            assert!(text.contains(part), "{part}: {text}");
        }
    }
}
