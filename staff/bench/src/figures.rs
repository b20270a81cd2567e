//! Prints the table of costs in `docs/figures.md`.

#![expect(clippy::print_stdout, reason = "its output is its purpose")]

use std::time::Duration;

use anyhow::Result;

use crate::costs::{self, Append, Ping};
use crate::{graded, machine};

/// Number of runs, of which the shortest counts.
const RUNS: u32 = 7;

/// Prints the table. With `clean` it also measures a clean build.
pub(crate) fn print(clean: bool) -> Result<()> {
    println!("`make figures` on {}: CPU time, shortest of {RUNS} runs.\n", machine());
    header(&["figure", "goal", "measured"]);
    graded_tests(clean)?;
    rpcs_and_switches();
    Ok(())
}

fn graded_tests(clean: bool) -> Result<()> {
    let tests = graded::build()?;
    let names = tests.graded()?;
    for (lab, filter) in [(3, "raft_3"), (4, "kvraft_4")] {
        let count = names.iter().filter(|name| name.contains(filter)).count();
        let millions = graded::instructions(&tests, filter)? / 1_000_000;
        row(&[
            &format!("one seed of the {count} tests of Lab {lab}"),
            "",
            &format!("{millions} million instructions"),
        ]);
    }
    if clean {
        let [clean, edited] = graded::build_times()?.map(|time| time.as_secs_f64());
        limit("in a hand-out: a clean build of the tests, once", 90.0, clean);
        limit("in a hand-out: a build after an edit of Raft", 2.5, edited);
    }
    Ok(())
}

fn rpcs_and_switches() {
    let small = best(100_000, |n| costs::calls(Ping, n));
    limit("RPC round trip, no payload", 4e-7, small);
    row(&["the same, 70 tasks on 7 servers", "", &show(best(100_000, costs::concurrent_calls))]);
    let large = best(2000, |n| costs::calls(Append::of(100), n));
    row(&["RPC round trip, 100 entries of 20 bytes", "", &show(large)]);
    for tasks in [2, 70] {
        let switch = best(1_000_000, |n| costs::switches(tasks, n));
        limit(&format!("task switch, {tasks} tasks"), 4e-8, switch);
    }
}

/// Returns the seconds of one operation, from the shortest of several runs of `n`: other work on the machine only makes
/// runs longer.
fn best(n: u32, time_of: impl Fn(u64) -> Duration) -> f64 {
    time_of(u64::from(n.div_ceil(10))); // the first run is slower
    let best = (0..RUNS).map(|_| time_of(n.into())).min().unwrap_or_default();
    best.as_secs_f64() / f64::from(n)
}

fn limit(what: &str, limit: f64, measured: f64) {
    row(&[what, &show(limit), &show(measured)]);
}

fn header(names: &[&str]) {
    row(names);
    println!("| --- |{}", " ---: |".repeat(names.len() - 1));
}

fn row(cells: &[&str]) {
    println!("| {} |", cells.join(" | "));
}

/// Formats seconds with three significant digits.
fn show(seconds: f64) -> String {
    let (unit, value) = match seconds {
        s if s < 1e-6 => ("ns", s * 1e9),
        s if s < 1e-3 => ("µs", s * 1e6),
        s if s < 1.0 => ("ms", s * 1e3),
        s => ("s", s),
    };
    let digits = match value {
        v if v >= 99.95 => 0,
        v if v >= 9.995 => 1,
        _ => 2,
    };
    format!("{value:.digits$} {unit}")
}
