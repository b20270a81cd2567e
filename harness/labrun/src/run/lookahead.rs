//! Runs the upcoming seeds of a test on spare cores.
//!
//! The number of cores does not affect a test's report, or the output that the report quotes. The test consumes the
//! results in seed order, and reruns a failing seed while no other seed is running.
//!
//! The number of cores does not affect the verdict either. Parallel runs would share `static` variables, so `labmain`
//! offers spare cores only if the tests and the solution have no such variables. Also, a seed that fails on a spare
//! core fails the test even if its rerun passes.

#![expect(clippy::disallowed_methods, reason = "threads outside the runs")]

use std::collections::VecDeque;
use std::sync::mpsc::{self, Receiver};
use std::thread::{self, JoinHandle};

use labrecord::{Cause, Seed, wrap};
use labrt::sim::Engine;
use labsupervisor::worker;

use crate::run::{Run, RunOptions, TestCase, leaks};
use crate::settings::{Settings, Timelines};

/// How many results each thread may buffer. This smooths out differences in run length.
const BUFFERED: usize = 4;

/// A pool of threads that are assigned seeds round-robin. `results` has one receiver per thread, and is rotated so that
/// its first receiver always yields the next seed's result.
#[derive(Default)]
pub(super) struct Lookahead {
    results: VecDeque<Receiver<(Seed, Run)>>,
    threads: Vec<JoinHandle<()>>,
}

impl Lookahead {
    pub(super) fn start(case: &TestCase, seeds: &[Seed], options: &RunOptions) -> Lookahead {
        let mut lookahead = Lookahead::default();
        let cores = cores(case, &options.settings).min(seeds.len());
        if cores < 2 {
            return lookahead;
        }
        for first in 0..cores {
            let seeds: Vec<Seed> = seeds[first..].iter().copied().step_by(cores).collect();
            let (case, options) = (case.clone(), RunOptions { quiet: true, ..options.clone() });
            let (sender, results) = mpsc::sync_channel(BUFFERED);
            lookahead.results.push_back(results);
            // If a thread cannot start, its channel is closed, and `next` falls back to running seeds one at a time.
            lookahead.threads.extend(thread::Builder::new().spawn(move || {
                for seed in seeds {
                    let batch = leaks::count(|| case.play_batch(seed, &options));
                    let has_failed = batch.1.failure.is_some();
                    if sender.send(batch).is_err() || has_failed {
                        return;
                    }
                }
            }));
        }
        lookahead
    }

    /// Returns the result of the next seed. `run_here` must run that seed on the calling thread. It is called if there
    /// is no result from the pool, or to rerun a failure.
    pub(super) fn next(&mut self, test: &str, run_here: impl Fn() -> (Seed, Run)) -> (Seed, Run) {
        let Some(results) = self.results.pop_front() else { return run_here() };
        let received = results.recv();
        self.results.push_back(results);
        match received {
            // Do not rerun a seed whose task got stuck: that task may still hold a lock that the rerun would wait for.
            Ok((seed, run)) if run.failure.is_none() || run.cause == Some(Cause::StuckTask) => {
                (seed, run)
            }
            _ => {
                self.results.clear();
                self.threads.drain(..).for_each(|thread| drop(thread.join()));
                let alone = run_here();
                match received {
                    // Other seeds running in parallel may have used up the space for task stacks, so use the result of
                    // running this seed alone.
                    Ok((seed, run)) if run.cause == Some(Cause::TooManyTasks) => {
                        if alone.1.failure.is_none() {
                            let warning = format!(
                                "warning: seed {seed} of {test} had too many tasks while other seeds were running, but passes alone"
                            );
                            worker::say(&(wrap(&warning, 4) + "\n"), Some(&warning));
                        }
                        alone
                    }
                    Ok((seed, run)) if !alone.1.repeats_failure_of(&run) => {
                        // The report will describe the seed's first run, so keep the rerun's output out of the report.
                        worker::separate_output();
                        // Flag the failure as not reproducible, unless the rerun got stuck. A stuck rerun is not
                        // evidence of nondeterminism, because the machine may just be busy.
                        let does_not_repeat = alone.1.cause != Some(Cause::StuckTask);
                        (seed, Run { does_not_repeat, ..run })
                    }
                    _ => alone,
                }
            }
        }
    }
}

/// Returns how many seeds of a test may run at once.
fn cores(case: &TestCase, settings: &Settings) -> usize {
    let is_watched = settings.log.is_some() || settings.timelines == Timelines::Always;
    // A scenario that is not a lab test may share real resources, such as a file, between its runs.
    if is_watched || !case.test.is_lab() || settings.supervised || settings.engine == Engine::Real {
        return 1;
    }
    worker::session().map_or(1, |(_, session)| 1 + session.spare_cores)
}
