//! How far `cargo test` has come, and the points at its end.

use std::collections::BTreeMap;
use std::env;
use std::io::{self, IsTerminal as _};
use std::process::Command;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use crate::log;
use crate::repeat::now;
use crate::settings::{Seeds, Settings};
use crate::test::Test;

/// The time between two lines of progress on a terminal.
const INTERVAL: Duration = Duration::from_secs(5);

/// The progress of all tests of this process; `None` under a supervisor, which reports its own.
static SUITE: Mutex<Option<Suite>> = Mutex::new(None);

struct Suite {
    tests: u64,
    finished: u64,
    runs: u64,
    began: Instant,
    printed: Instant,
    /// For each part, the points earned and the points possible.
    points: BTreeMap<&'static str, (u32, u32)>,
}

/// The progress of one test, which ends when this is dropped.
pub(crate) struct Progress {
    part: &'static str,
    earned: u32,
    possible: u32,
    seeds: u64,
    runs: u64,
}

impl Progress {
    pub(crate) fn of(test: &Test, settings: &Settings) -> Progress {
        if !settings.supervised {
            SUITE.lock().get_or_insert_with(|| {
                let (tests, began, points) = (selected_tests(), now(), BTreeMap::new());
                Suite { tests, finished: 0, runs: 0, began, printed: began, points }
            });
        }
        let seeds = if let Seeds::Derived(seeds) = settings.seeds { seeds } else { 1 };
        Progress { part: test.part, earned: 0, possible: test.points, seeds, runs: 0 }
    }

    /// Counts a run. On a terminal, it occasionally prints how many are left.
    pub(crate) fn ran(&mut self) {
        self.runs += 1;
        let mut suite = SUITE.lock();
        let Some(suite) = suite.as_mut() else { return };
        suite.runs += 1;
        let (done, all) = (suite.runs, suite.tests * self.seeds);
        if done < all && suite.printed.elapsed() >= INTERVAL && io::stderr().is_terminal() {
            suite.printed = now();
            let left = suite.began.elapsed().as_secs() * (all - done) / done + 1;
            log::print(&format!("  {done} of {all} runs; {left} s left at this rate\n"));
        }
    }

    pub(crate) fn passed(&mut self) {
        self.earned = self.possible;
    }

    pub(crate) fn skipped(&mut self) {
        self.possible = 0;
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        let mut suite = SUITE.lock();
        let Some(suite) = suite.as_mut() else { return };
        suite.runs += self.seeds - self.runs;
        suite.finished += 1;
        if self.possible > 0 {
            let (earned, possible) = suite.points.entry(self.part).or_default();
            *earned += self.earned;
            *possible += self.possible;
        }
        if suite.finished == suite.tests && suite.tests > 1 && !suite.points.is_empty() {
            log::print(&points_line(&suite.points));
        }
    }
}

/// Returns the number of tests that this process will run. libtest does not tell them, but lists them on request.
fn selected_tests() -> u64 {
    let runs_ignored = env::args_os().any(|it| it == "--ignored" || it == "--include-ignored");
    let ignored = if runs_ignored { 0 } else { listed_tests(&["--list", "--ignored"]) };
    listed_tests(&["--list"]).saturating_sub(ignored)
}

fn listed_tests(options: &[&str]) -> u64 {
    let list = |program| Command::new(program).args(options).args(env::args_os().skip(1)).output();
    let listed = env::current_exe().and_then(list).map(|output| output.stdout).unwrap_or_default();
    // The tests in `real` and `from_real` are usually skipped before they get here.
    let counts = |line: &&str| line.ends_with(": test") && !line.contains("real::");
    String::from_utf8_lossy(&listed).lines().filter(counts).count() as u64
}

/// Formats `Points: 15 of 15 in 3A, 30 of 35 in 3B, 45 of 50 in total`.
fn points_line(points: &BTreeMap<&str, (u32, u32)>) -> String {
    let sum = points.values().fold((0, 0), |sum, part| (sum.0 + part.0, sum.1 + part.1));
    let parts = points.iter().chain((points.len() > 1).then_some((&"total", &sum)));
    let parts: Vec<String> = parts
        .map(|(part, (earned, possible))| format!("{earned} of {possible} in {part}"))
        .collect();
    format!("Points: {}\n", parts.join(", "))
}
