//! Records the workers' calls to `map` and `reduce`. These calls tell the tests what each worker has done, so the tests
//! do not need to understand the solution's RPCs.

use std::fmt;
use std::time::Duration;

use labworld::text::at;
use labworld::{Failure, Premise, ServerId, World};

pub(crate) const WORK_IS_SHARED: Premise =
    Premise::that("two workers map different files, and a worker calls reduce");
pub(crate) const MAPS_OVERLAP: Premise =
    Premise::new("two workers map different files at the same time", HANDS_OUT_SEVERAL);
pub(crate) const REDUCES_OVERLAP: Premise =
    Premise::new("two workers reduce different keys at the same time", HANDS_OUT_SEVERAL);
const HANDS_OUT_SEVERAL: &str =
    "that the coordinator hands out a task while others are still running";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Phase {
    Map,
    Reduce,
}

#[derive(Debug, Clone)]
pub(crate) struct Call {
    pub(crate) worker: ServerId,
    pub(crate) phase: Phase,
    /// The file name passed to `map`, or the key passed to `reduce`.
    pub(crate) argument: String,
    /// Identifies the task: the input file of a map task, or the output file of a reduce task.
    pub(crate) task: String,
    /// `true` if `reduce` was given only some of its key's values.
    pub(crate) is_partial: bool,
    pub(crate) began: Duration,
    pub(crate) length: Duration,
}

impl Call {
    pub(crate) fn repeats(&self, other: &Call) -> bool {
        (self.phase, &self.argument) == (other.phase, &other.argument)
    }
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = if self.phase == Phase::Map { "map" } else { "reduce" };
        write!(f, "{name}({:?})", self.argument)
    }
}

/// Returns the failure to report when healthy workers make the same `map` or `reduce` call twice. A worker is healthy
/// if no fault was injected into it.
pub(crate) fn repeated(first: &Call, second: &Call) -> Failure {
    if first.is_partial && second.is_partial {
        return split(first, second);
    }
    Failure::safety("work is done twice by healthy workers")
        .expected(
            "a task is reassigned only if it is unfinished after 10 s; otherwise each file is \
             mapped once and each key reduced once",
        )
        .observed(format!(
            "for {}, {} called {first} {}, and {} did so {}",
            first.task,
            first.worker,
            at(first.began),
            second.worker,
            at(second.began)
        ))
        .about(&first.task)
        .servers([first.worker, second.worker])
}

/// Returns the failure to report when two calls to `reduce` each received only some of the same key's values.
fn split(first: &Call, second: &Call) -> Failure {
    Failure::safety("a key's values are split between calls of reduce")
        .expected("reduce is called once for each key, with all of its values")
        .observed(format!(
            "{} called {first} {}, and {} did so {}, each with only some of the values",
            first.worker, at(first.began), second.worker, at(second.began)
        ))
        .hint("that a map task partitions its pairs by key, and that a reduce task groups the pairs of all map tasks")
        .about(&first.task)
        .servers([first.worker, second.worker])
}

/// Records which coverage conditions were met, judging by a job's calls to `map` and `reduce`.
pub(crate) fn witness(world: &World, calls: &[Call]) {
    let has_reduced = calls.iter().any(|call| call.phase == Phase::Reduce);
    for [a, b] in calls.array_windows() {
        if a.worker == b.worker || a.phase != b.phase || a.task == b.task {
            continue;
        }
        if a.phase == Phase::Map && has_reduced {
            world.witness(WORK_IS_SHARED);
        }
        if b.began < a.began + a.length {
            world.witness(if a.phase == Phase::Map { MAPS_OVERLAP } else { REDUCES_OVERLAP });
        }
    }
}
