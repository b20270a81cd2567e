//! Delays a solution's tasks while they hold no lock, to expose code that acts on values that have become stale.

use labrt::time::{self, Duration};
use labrt::{place, sim};
use parking_lot::Mutex;

use crate::World;
use crate::choices::ScenarioFault;

/// The points at which tasks are delayed. Each variant holds a path fragment, such as `kvsrv/src`, that selects the
/// solution's source files.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub enum Gaps {
    /// Delays a task after it releases a lock in these files, just before its next lock or channel operation in them.
    BetweenLocks(&'static str),
    /// Delays a task before a lock or channel operation in these files, even if the task has just woken up or returned
    /// from a call into Raft.
    BeforeSteps(&'static str),
}

impl World {
    /// Delays tasks at the points that `gaps` selects, for the rest of the run. At each such point, the task calls
    /// `length` and sleeps for the returned duration, if any.
    ///
    /// `tasks` describes the affected tasks in reports. Does nothing if shrinking omits this fault.
    #[doc(hidden)]
    pub fn hold_up(
        &self,
        tasks: &str,
        gaps: Gaps,
        // This is boxed so that the method is not generic, and is therefore compiled with this crate's optimizations
        // rather than the caller's. That matters because the path check below runs on nearly every step.
        length: Box<dyn FnMut() -> Option<Duration> + Send>,
    ) {
        let when = match gaps {
            Gaps::BetweenLocks(_) => "between two locks",
            Gaps::BeforeSteps(_) => "while they hold no lock",
        };
        if !self
            .injects(ScenarioFault::HOLD_UP, &format!("from now on, {tasks} are held up {when}"))
        {
            return;
        }
        let length = Mutex::new(length);
        let sleep = move || {
            let Some(length) = length.lock()() else { return };
            time::sleep(length);
        };
        match gaps {
            Gaps::BetweenLocks(folder) => sim::at_gaps(folder, move |_| sleep()),
            Gaps::BeforeSteps(folder) => sim::at_gaps_and_wakeups("", move |gap| {
                if place::is_in(gap.before, folder) {
                    sleep();
                }
            }),
        }
    }
}
