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
    /// After a task has released a lock in these files, and before it uses a lock or a channel there.
    BetweenLocks(&'static str),
    /// Before a task uses a lock or a channel in these files, even if it has just woken up or returned from Raft.
    BeforeSteps(&'static str),
}

impl World {
    /// Delays tasks at the given gaps for the rest of the run. At each gap, the task sleeps for the duration that
    /// `length` returns, if any. Does nothing if shrinking omits this fault. `tasks` describes the tasks in reports.
    #[doc(hidden)]
    pub fn hold_up(
        &self,
        tasks: &str,
        gaps: Gaps,
        // Boxed rather than generic, so that the path search, which runs on nearly every step, is compiled with this
        // crate's optimizations.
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
