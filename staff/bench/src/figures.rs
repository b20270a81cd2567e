//! Prints tables of costs, beginning with the figures that have limits.

#![expect(clippy::print_stdout, reason = "its output is its purpose")]

use std::time::Duration;

use anyhow::Result;

use crate::costs::{self, Append, Ping};
use crate::{graded, machine};

/// Number of runs, of which the shortest counts.
const RUNS: u32 = 7;

/// Prints all tables. With `clean` it also measures a clean build.
pub(crate) fn print(clean: bool) -> Result<()> {
    println!("`make figures` on {}: CPU time, shortest of {RUNS} runs.\n", machine());
    header(&["figure", "goal", "measured"]);
    graded_tests(clean)?;
    rpcs_and_switches();
    growth();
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
        limit("clean build of `cargo test 3A`", 90.0, clean);
        limit("build after an edit of `raft/src/election.rs`", 2.5, edited);
    }
    Ok(())
}

fn rpcs_and_switches() {
    let small = best(100_000, |n| costs::calls(Ping, n));
    limit("RPC round trip, no payload", 1e-6, small);
    limit("the same, 70 tasks on 7 servers", 1e-6, best(100_000, costs::concurrent_calls));
    for tasks in [2, 70] {
        let switch = best(1_000_000, |n| costs::switches(tasks, n));
        limit(&format!("task switch, {tasks} tasks"), 1e-7, switch);
    }
}

/// Prints how costs grow with the size of messages, clusters and logs.
fn growth() {
    println!();
    header(&["entries of 20 bytes in AppendEntries", "RPC"]);
    for (entries, n) in [(0, 100_000), (1, 100_000), (10, 20_000), (100, 2000)] {
        let time = best(n, |n| costs::calls(Append::of(entries), n));
        row(&[&entries.to_string(), &show(time)]);
    }
    println!();
    header(&["servers", "one virtual second, idle", "100 commands"]);
    for servers in [3, 5, 7, 9, 11, 13, 15] {
        let idle = best(30, |n| costs::idle_seconds(servers, n));
        let commands = 100.0 * best(100, |n| costs::commands(servers, &[], n));
        row(&[&servers.to_string(), &show(idle), &show(commands)]);
    }
    println!();
    header(&["commands in the log", "one more command, 3 servers"]);
    for length in [0, 100, 1000, 10_000] {
        let saved = costs::saved_log(length);
        row(&[&length.to_string(), &show(best(100, |n| costs::commands(3, &saved, n)))]);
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
