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
    /// The input file of a map, or the output file in which a reduce's key belongs. That identifies the worker's task only
    /// if the arguments are right, so a report must not present it as a fact.
    pub(crate) task: String,
    pub(crate) misfit: Option<Misfit>,
    pub(crate) began: Duration,
    pub(crate) length: Duration,
}

/// How a call's arguments differ from those in a sequential run.
#[derive(Debug, Clone)]
pub(crate) enum Misfit {
    /// An argument that a sequential run never passes, described in words.
    Foreign(String),
    Count {
        given: usize,
        all: usize,
    },
}

impl Call {
    /// Describes the call, and what is wrong with its arguments.
    pub(crate) fn sentence(&self) -> String {
        let remark = match &self.misfit {
            Some(Misfit::Foreign(text)) => &format!("; {text}"),
            Some(Misfit::Count { given, all }) => {
                &format!("; values given: {given}, values in the inputs: {all}")
            }
            None => "",
        };
        format!("{} calls {self}{remark}", self.worker)
    }

    pub(crate) fn is_foreign(&self) -> bool {
        matches!(self.misfit, Some(Misfit::Foreign(_)))
    }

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
    let is_partial =
        |call: &Call| matches!(call.misfit, Some(Misfit::Count { given, all }) if given < all);
    let failure = if first.is_foreign() || second.is_foreign() {
        Failure::safety("map or reduce gets wrong arguments")
            .expected("map gets an input's name and contents, and reduce gets exactly the pairs that maps returned")
    } else if is_partial(first) && is_partial(second) {
        Failure::safety("two calls of reduce each get only some of a key's values")
            .expected("reduce is called once for each key, with all of its values")
            .hint("that a map task partitions its pairs by key, and that a reduce task groups the pairs of all map tasks")
    } else {
        Failure::safety("map or reduce is called twice for one file or key").expected(
            "a task is reassigned only if it is unfinished after 10 s; otherwise each file is \
             mapped once and each key reduced once",
        )
    };
    let [one, other] =
        [first, second].map(|call| format!("{}, {}", at(call.began), call.sentence()));
    failure
        .observed(format!("{one}\n{other}"))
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
