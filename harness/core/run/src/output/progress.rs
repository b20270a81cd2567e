//! How far `cargo test` has come.

use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::io::{self, IsTerminal as _};
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use labrecord::{About, wrap};

use crate::output::summary::Score;
use crate::output::{libtest, log, summary};
use crate::process::PROCESS;
use crate::run::repeat::now;
use crate::run::{TestCase, failed_first};
use crate::settings::{Seeds, Settings};

/// The time until the first line of progress. Each line doubles it, so that a sweep of an hour prints few.
const INTERVAL: Duration = Duration::from_secs(5);

/// On a terminal, the time stops growing here.
const LONGEST_INTERVAL: Duration = Duration::from_mins(1);

/// The progress of all tests of this process.
pub(crate) struct Suite {
    tests: u64,
    finished: u64,
    runs: u64,
    began: Instant,
    /// The tests that are running, with when each began and how many of its seeds have passed.
    running: BTreeMap<String, (Instant, u64)>,
    /// The number of seeds of a test.
    seeds: u64,
}

/// The progress of one test, which ends when this is dropped.
pub(crate) struct Progress {
    about: About,
    has_passed: bool,
    seeds: u64,
    runs: u64,
}

/// Returns `true` if this process runs more than one test.
pub(crate) fn has_several_tests() -> bool {
    PROCESS.suite.lock().as_ref().is_some_and(|suite| suite.tests > 1)
}

/// Returns the number of tests that have begun and not ended.
pub(crate) fn running_tests() -> usize {
    PROCESS.suite.lock().as_ref().map_or(0, |suite| suite.running.len())
}

impl Suite {
    fn begin(first: &TestCase, settings: &Settings, seeds: u64) -> Suite {
        let selected = selected_tests();
        let tests = selected.len() as u64;
        if tests > 1 {
            summary::begin();
            // Outside a lab, most tests of a process are usually not ours.
            if first.test.is_lab() {
                libtest::shorten(&first.name);
                if settings.is_everyday() && !libtest::wants_own_output() {
                    failed_first::begin(&selected);
                }
            }
        }
        // A thread of its own, because a single run can be long. The tests can do without it.
        #[expect(clippy::disallowed_methods, reason = "a thread outside the runs")]
        let _ = thread::Builder::new().name("progress".to_owned()).spawn(report_progress);
        Suite { tests, finished: 0, runs: 0, began: now(), running: BTreeMap::new(), seeds }
    }

    /// Names the test that has been running longest, if that is long. On a terminal, it also says how many runs are left.
    fn line(&self) -> Option<String> {
        let (name, (began, passed)) = self.running.iter().min_by_key(|(_, (began, _))| *began)?;
        let mut facts = Vec::new();
        if began.elapsed() >= INTERVAL {
            let seconds = began.elapsed().as_secs();
            facts
                .push(format!("{name} is still running after {seconds} s; seeds so far: {passed}"));
        }
        let (done, all) = (self.runs, self.tests * self.seeds);
        if (1..all).contains(&done) && io::stderr().is_terminal() {
            let left = self.began.elapsed().as_secs() * (all - done) / done + 1;
            facts.push(format!("{done} of {all} runs; {left} s left at this rate"));
        }
        (!facts.is_empty()).then(|| wrap(&format!("  {}", facts.join(". ")), 4) + "\n")
    }
}

#[expect(clippy::disallowed_methods, reason = "wall time, outside the runs")]
fn report_progress() {
    let mut interval = INTERVAL;
    loop {
        thread::sleep(interval);
        let Some(line) = PROCESS.suite.lock().as_ref().and_then(Suite::line) else { continue };
        log::print(&line);
        interval *= 2;
        if io::stderr().is_terminal() {
            interval = interval.min(LONGEST_INTERVAL);
        }
    }
}

impl Progress {
    pub(crate) fn of(case: &TestCase, settings: &Settings) -> Progress {
        let seeds = if let Seeds::Derived(seeds) = settings.seeds { seeds } else { 1 };
        if !settings.supervised {
            let mut suite = PROCESS.suite.lock();
            suite
                .get_or_insert_with(|| Suite::begin(case, settings, seeds))
                .running
                .insert(case.name.clone(), (now(), 0));
        }
        Progress { about: case.about(), has_passed: false, seeds, runs: 0 }
    }

    /// Counts a seed.
    pub(crate) fn ran(&mut self) {
        self.runs += 1;
        let mut suite = PROCESS.suite.lock();
        let Some(suite) = suite.as_mut() else { return };
        suite.runs += 1;
        if let Some((_, passed)) = suite.running.get_mut(&self.about.test) {
            *passed = self.runs;
        }
    }

    pub(crate) fn passed(&mut self) {
        self.has_passed = true;
    }

    pub(crate) fn skipped(&mut self) {
        self.about.points = 0;
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        let mut locked = PROCESS.suite.lock();
        let Some(suite) = locked.as_mut() else { return };
        suite.runs += self.seeds - self.runs;
        suite.finished += 1;
        suite.running.remove(&self.about.test);
        if self.about.points > 0 {
            summary::score(Score { about: self.about.clone(), has_passed: self.has_passed });
        }
        let (tests, finished) = (suite.tests, suite.finished);
        drop(locked);
        if tests == 1 {
            // A single test has no summary.
            log::print(&summary::rejected::warning(&[&self.about.part]));
        } else if finished == tests {
            summary::after_the_last_test();
        }
    }
}

/// Returns the tests that this process will run. libtest does not tell them, but lists them on request.
fn selected_tests() -> BTreeSet<String> {
    let runs_ignored = env::args_os().any(|it| it == "--ignored" || it == "--include-ignored");
    let ignored =
        if runs_ignored { BTreeSet::new() } else { listed_tests(&["--list", "--ignored"]) };
    &listed_tests(&["--list"]) - &ignored
}

fn listed_tests(options: &[&str]) -> BTreeSet<String> {
    let list = |program| Command::new(program).args(options).args(env::args_os().skip(1)).output();
    let listed = env::current_exe().and_then(list).map(|output| output.stdout).unwrap_or_default();
    let listed = String::from_utf8_lossy(&listed);
    let tests = listed.lines().filter_map(|line| line.strip_suffix(": test"));
    // The tests in `real` and `from_real` are usually skipped before they get here.
    tests.filter(|test| !test.contains("real::")).map(str::to_owned).collect()
}
