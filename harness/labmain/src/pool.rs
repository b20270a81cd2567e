//! Keeps the workers that have passed a test cleanly, because starting a process costs as much as several runs.
//!
//! Only a lab's graded tests share workers. They already have to keep no state between runs, whereas any other test may
//! rely on having its process to itself.

use std::collections::BTreeSet;

use labscan::course::Course;
use labscan::test_names;
use labsupervisor::process::Worker;
use parking_lot::Mutex;

use crate::functions::TestFn;

/// The default pool admits no test, so each gets a new worker.
#[derive(Default)]
pub(crate) struct Pool<'a> {
    /// The tests that may share workers.
    admitted: BTreeSet<&'static str>,
    idle: Mutex<Vec<Worker<'a>>>,
}

impl<'a> Pool<'a> {
    pub(crate) fn new(tests: &[&TestFn], course: &Course) -> Pool<'a> {
        let is_graded = |test: &&str| {
            test_names::is_graded(test) && course.labs.iter().any(|lab| lab.is_named_by(test))
        };
        let admitted = tests.iter().map(|test| test.name()).filter(is_graded).collect();
        Pool { admitted, idle: Mutex::default() }
    }

    pub(crate) fn admits(&self, test: &str) -> bool {
        self.admitted.contains(test)
    }

    /// Starts a test, whose name a `LAB_` variable may follow, in an idle worker. Returns `None` if there is none.
    pub(crate) fn assign(&self, test: &str) -> Option<Worker<'a>> {
        let mut worker = self.idle.lock().pop()?;
        worker.assign(test);
        Some(worker)
    }

    pub(crate) fn keep(&self, worker: Worker<'a>) {
        self.idle.lock().push(worker);
    }

    /// Lets the idle workers exit.
    pub(crate) fn close(&self) {
        self.idle.lock().drain(..).for_each(Worker::dismiss);
    }
}
