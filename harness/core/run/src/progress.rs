//! How far `cargo test` has come, and the points at its end.

use std::collections::BTreeMap;
use std::env;
use std::io::{self, IsTerminal as _};
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use labrecord::wrap;
use parking_lot::Mutex;

use crate::repeat::now;
use crate::run::Case;
use crate::settings::{Seeds, Settings};
use crate::{log, summary};

/// The time between two lines of progress.
const INTERVAL: Duration = Duration::from_secs(5);

/// The progress of all tests of this process; `None` under a supervisor, which reports its own.
static SUITE: Mutex<Option<Suite>> = Mutex::new(None);

struct Suite {
    tests: u64,
    finished: u64,
    runs: u64,
    began: Instant,
    /// The tests that are running, with when each began and how many of its seeds have passed.
    running: BTreeMap<String, (Instant, u64)>,
    /// The number of seeds of a test.
    seeds: u64,
    /// For each part, the points earned and the points possible.
    points: BTreeMap<&'static str, (u32, u32)>,
}

/// The progress of one test, which ends when this is dropped.
pub(crate) struct Progress {
    name: String,
    part: &'static str,
    earned: u32,
    possible: u32,
    seeds: u64,
    runs: u64,
}

/// Returns `true` if this process runs more than one test.
pub(crate) fn has_several_tests() -> bool {
    SUITE.lock().as_ref().is_some_and(|suite| suite.tests > 1)
}

impl Suite {
    fn begin(seeds: u64) -> Suite {
        // A thread of its own, because a single run can be long. The tests can do without it.
        #[expect(clippy::disallowed_methods, reason = "a thread outside the runs")]
        let _ = thread::Builder::new().name("progress".to_owned()).spawn(|| {
            loop {
                thread::sleep(INTERVAL);
                let lines = SUITE.lock().as_ref().map(Suite::lines);
                log::print(&lines.unwrap_or_default());
            }
        });
        let (running, points) = Default::default();
        Suite {
            tests: selected_tests(),
            finished: 0,
            runs: 0,
            began: now(),
            running,
            seeds,
            points,
        }
    }

    /// Names the tests that take long. On a terminal, it also says how many runs are left.
    fn lines(&self) -> String {
        let mut lines = Vec::new();
        for (name, (began, passed)) in &self.running {
            // Each line doubles the time, so that a sweep of an hour prints few.
            let seconds = began.elapsed().as_secs();
            if (seconds / INTERVAL.as_secs()).is_power_of_two() {
                lines.push(format!(
                    "  {name} is still running after {seconds} s; seeds so far: {passed}"
                ));
            }
        }
        let (done, all) = (self.runs, self.tests * self.seeds);
        if (1..all).contains(&done) && !self.running.is_empty() && io::stderr().is_terminal() {
            let left = self.began.elapsed().as_secs() * (all - done) / done + 1;
            lines.push(format!("  {done} of {all} runs; {left} s left at this rate"));
        }
        lines.iter().map(|line| wrap(line, 4) + "\n").collect()
    }
}

impl Progress {
    pub(crate) fn of(Case { name, test, .. }: &Case, settings: &Settings) -> Progress {
        let seeds = if let Seeds::Derived(seeds) = settings.seeds { seeds } else { 1 };
        if !settings.supervised {
            let mut suite = SUITE.lock();
            suite
                .get_or_insert_with(|| Suite::begin(seeds))
                .running
                .insert(name.clone(), (now(), 0));
        }
        Progress {
            name: name.clone(),
            part: test.part,
            earned: 0,
            possible: test.points,
            seeds,
            runs: 0,
        }
    }

    /// Counts a seed.
    pub(crate) fn ran(&mut self) {
        self.runs += 1;
        let mut suite = SUITE.lock();
        let Some(suite) = suite.as_mut() else { return };
        suite.runs += 1;
        if let Some((_, passed)) = suite.running.get_mut(&self.name) {
            *passed = self.runs;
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
        let mut locked = SUITE.lock();
        let Some(suite) = locked.as_mut() else { return };
        suite.runs += self.seeds - self.runs;
        suite.finished += 1;
        suite.running.remove(&self.name);
        if self.possible > 0 {
            let (earned, possible) = suite.points.entry(self.part).or_default();
            *earned += self.earned;
            *possible += self.possible;
        }
        if suite.finished == suite.tests && suite.tests > 1 {
            if !suite.points.is_empty() {
                log::print(&points_line(&suite.points));
            }
            drop(locked);
            summary::after_the_last_test();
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
