//! Lets idle cores run later seeds of the tests that are still running, so that a long test does not finish alone.
//!
//! A test still takes its results in the order of its seeds. So neither its verdict nor its report depends on which
//! thread has made a run.

#![expect(clippy::disallowed_methods, reason = "threads and wall time, outside the runs")]

use std::collections::VecDeque;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::mpsc::{self, Receiver, TryRecvError};
use std::sync::{Arc, OnceLock, Weak};
use std::thread;

use labrecord::Seed;
use parking_lot::Mutex;

use crate::output::{libtest, progress};
use crate::process::PROCESS;
use crate::run::repeat::POLL;
use crate::run::{Run, RunOptions, TestCase, budget, halt};

/// The threads that run seeds ahead, and the tests that offer some.
#[derive(Default)]
pub(crate) struct Workers {
    started: OnceLock<()>,
    busy: AtomicUsize,
    queues: Mutex<Vec<Weak<Queue>>>,
}

/// The seeds that a test has yet to take.
pub(crate) struct Queue {
    case: TestCase,
    pub(crate) options: RunOptions,
    seeds: Mutex<Seeds>,
}

/// Both are in order, and the begun seeds precede the free ones.
struct Seeds {
    begun: VecDeque<Receiver<(Seed, Run)>>,
    free: VecDeque<Seed>,
}

impl Queue {
    pub(crate) fn new(case: &TestCase, options: RunOptions, seeds: &[Seed]) -> Arc<Queue> {
        let seeds = Seeds { begun: VecDeque::new(), free: seeds.iter().copied().collect() };
        let queue = Arc::new(Queue { case: case.clone(), options, seeds: Mutex::new(seeds) });
        if case.may_run_out_of_turn(&queue.options.settings) {
            PROCESS.workers.queues.lock().push(Arc::downgrade(&queue));
        }
        queue
    }

    /// Returns the [batch](TestCase::run_batch) of the next seed, which the caller names.
    pub(crate) fn take(&self, seed: Seed) -> (Seed, Run) {
        let mut seeds = self.seeds.lock();
        let begun = seeds.begun.pop_front();
        if begun.is_none() {
            seeds.free.pop_front();
        }
        drop(seeds);

        let finished = begun.and_then(|result| self.wait_for(&result));
        libtest::forget_printed();
        match finished {
            None => self.run(seed),
            // The report quotes what the run prints, which libtest collects only on this thread. A solution that is not
            // deterministic may pass this time, but it has failed.
            Some(failed) if failed.1.failure.as_ref().is_some_and(budget::repeats) => {
                Some(self.run(seed)).filter(|(_, run)| run.failure.is_some()).unwrap_or(failed)
            }
            Some(finished) => finished,
        }
    }

    /// Runs later seeds until a result has come. Returns `None` if its thread has panicked.
    fn wait_for(&self, result: &Receiver<(Seed, Run)>) -> Option<(Seed, Run)> {
        loop {
            match result.try_recv() {
                Err(TryRecvError::Empty) if self.run_ahead() => {}
                Err(_) => return result.recv().ok(),
                Ok(finished) => return Some(finished),
            }
        }
    }

    /// Runs the first free seed. Returns `false` if there is none.
    fn run_ahead(&self) -> bool {
        let mut seeds = self.seeds.lock();
        let Some(seed) = seeds.free.pop_front() else { return false };
        let (sender, result) = mpsc::channel();
        seeds.begun.push_back(result);
        drop(seeds);
        // The test may have failed on an earlier seed meanwhile.
        let _ = sender.send(self.run(seed));
        true
    }

    fn run(&self, seed: Seed) -> (Seed, Run) {
        let (seed, run) = self.case.run_batch(seed, &self.options);
        if run.failure.is_some() {
            self.seeds.lock().free.clear();
        }
        (seed, run)
    }
}

impl Workers {
    /// Starts the threads, once. Only a test that has passed may call this: libtest adds what a thread prints to the
    /// output of the test that has started it, and shows that of a failed test.
    pub(crate) fn start(&'static self) {
        self.started.get_or_init(|| {
            let threads = libtest::threads();
            for _ in 1..threads {
                // The tests can do without it.
                let _ = thread::Builder::new().spawn(move || self.work(threads));
            }
        });
    }

    fn work(&self, threads: usize) {
        loop {
            // libtest does not tell when it has run out of tests. It then leaves one of its threads unused.
            while let Some(queue) = self.claim_core(threads) {
                queue.run_ahead();
                self.busy.fetch_sub(1, Relaxed);
            }
            thread::sleep(POLL);
        }
    }

    /// Counts the caller as busy, and returns the queue with the most free seeds, if there is one and a core is idle.
    fn claim_core(&self, threads: usize) -> Option<Arc<Queue>> {
        let mut queues = self.queues.lock();
        if progress::running_tests() + self.busy.load(Relaxed) >= threads {
            return None;
        }
        queues.retain(|queue| queue.strong_count() > 0);
        let free = |queue: &Arc<Queue>| queue.seeds.lock().free.len();
        let longest = queues.iter().filter_map(Weak::upgrade).max_by_key(free);
        let longest = longest.filter(|queue| free(queue) > 0 && !halt::has_begun())?;
        self.busy.fetch_add(1, Relaxed);
        Some(longest)
    }
}
