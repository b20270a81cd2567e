//! Prints the tables of costs, for `docs/figures.md`.

#![expect(clippy::print_stdout, reason = "its output is its purpose")]

use std::time::Duration;

use anyhow::Result;

use crate::costs::{self, Append, Ping};
use crate::learner::{CHANNELS_ONLY, DESIGNS, Folder, PARTS};
use crate::{graded, machine};

/// Number of runs, of which the shortest counts.
const RUNS: u32 = 7;

/// Prints the tables. With `clean` the first has the builds as well.
pub(crate) fn print(clean: bool) -> Result<()> {
    println!("`make figures` on {}: CPU time, shortest of {RUNS} runs.\n", machine());
    header(&["figure", "measured"]);
    let mut folder = Folder::new()?;
    if clean {
        builds(&mut folder)?;
    }
    graded_tests()?;
    folder.solve_with(&CHANNELS_ONLY)?;
    for (part, _) in PARTS {
        let what = format!("`cargo test {part}` with a channel-only design, already built, once");
        time_row(&what, folder.cargo_test(part)?.as_secs_f64());
    }
    rpcs_and_switches();
    println!("\nAn edit and `cargo test PART` in a handout, once for each design.\n");
    edits_and_runs(&mut folder)
}

/// Measures the builds in a folder that has had none.
fn builds(folder: &mut Folder) -> Result<()> {
    let clean = folder.solve_with(&DESIGNS[0])?;
    time_row("a clean build of the tests, once", clean.as_secs_f64());
    let mut edited = Duration::MAX;
    for _ in 0..RUNS {
        folder.edit("raft")?;
        edited = edited.min(folder.cargo_test("--no-run")?);
    }
    time_row("a build after an edit of Raft", edited.as_secs_f64());
    Ok(())
}

fn edits_and_runs(folder: &mut Folder) -> Result<()> {
    let mut parts = PARTS.map(|(part, _)| (part, Vec::new()));
    let mut totals = Vec::new();
    for design in &DESIGNS {
        folder.solve_with(design)?;
        let mut total = Duration::ZERO;
        for ((part, times), (_, edited)) in parts.iter_mut().zip(PARTS) {
            folder.edit(edited)?;
            let time = folder.cargo_test(part)?;
            times.push((time, design.raft));
            total += time;
        }
        totals.push((total, design.raft));
    }
    header(&["part", "median design", "slowest design"]);
    for (part, mut times) in parts.into_iter().chain([("all", totals)]) {
        times.sort();
        let cell =
            |(time, name): (Duration, &str)| format!("{} (`{name}`)", show(time.as_secs_f64()));
        row(&[part, &cell(times[times.len() / 2]), &cell(times[times.len() - 1])]);
    }
    Ok(())
}

fn graded_tests() -> Result<()> {
    let tests = graded::build()?;
    let names = tests.graded()?;
    for (lab, filter) in [(3, "raft_3"), (4, "kvraft_4")] {
        let count = names.iter().filter(|name| name.contains(filter)).count();
        let millions = graded::instructions(&tests, filter)? / 1_000_000;
        row(&[
            &format!("one seed of the {count} tests of Lab {lab}"),
            &format!("{millions} million instructions"),
        ]);
    }
    Ok(())
}

fn rpcs_and_switches() {
    let small = best(100_000, |n| costs::calls(Ping, n));
    time_row("RPC round trip, no payload", small);
    time_row("the same, 70 tasks on 7 servers", best(100_000, costs::concurrent_calls));
    let large = best(2000, |n| costs::calls(Append::of(100), n));
    time_row("RPC round trip, 100 entries of 20 bytes", large);
    for tasks in [2, 70] {
        let switch = best(1_000_000, |n| costs::switches(tasks, n));
        time_row(&format!("task switch, {tasks} tasks"), switch);
    }
}

/// Returns the seconds of one operation, from the shortest of several runs of `n`: other work on the machine only makes
/// runs longer.
fn best(n: u32, time_of: impl Fn(u64) -> Duration) -> f64 {
    time_of(u64::from(n.div_ceil(10))); // the first run is slower
    let best = (0..RUNS).map(|_| time_of(n.into())).min().unwrap_or_default();
    best.as_secs_f64() / f64::from(n)
}

fn time_row(what: &str, seconds: f64) {
    row(&[what, &show(seconds)]);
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
