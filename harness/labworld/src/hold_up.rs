//! Delays a solution's tasks while they hold no lock. The delays expose code that acts on stale values.

use labrt::time::{self, Duration};
use labrt::{place, sim};
use parking_lot::Mutex;

use crate::World;
use crate::choices::Verb;

/// The points at which tasks are delayed. Each variant holds a path fragment, such as `kvsrv/src`, that selects the
/// solution's source files.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub enum Gaps {
    /// Delays a task after it releases a lock, and before its next lock or channel operation. The release and that
    /// operation must both be in source files whose path contains the given string.
    BetweenLocks(&'static str),
    /// Delays a task just before a lock or channel operation in a source file whose path contains the given string. The
    /// task must hold no lock. It is delayed even if it has just woken up or returned from a call into Raft.
    BeforeSteps(&'static str),
    /// Delays a task at any pause point in such a file: at the task's start, after it releases a lock, and before a lock,
    /// channel, timer or disk operation.
    PausePoints(&'static str),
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
        // The closure is boxed so that this method is not generic. A generic method would be compiled at the calling
        // crate's optimization level. This method must be optimized, because the `place::is_in` check below runs on
        // nearly every step.
        length: Box<dyn FnMut() -> Option<Duration> + Send>,
    ) {
        let when = match gaps {
            Gaps::BetweenLocks(_) => "between two locks",
            Gaps::PausePoints(_) => "at their pause points",
            Gaps::BeforeSteps(_) => "while they hold no lock",
        };
        if !self.injects(Verb::HoldUp, &format!("from now on, {tasks} are held up {when}")) {
            return;
        }
        let length = Mutex::new(length);
        let sleep = move || {
            let Some(length) = length.lock()() else { return };
            time::sleep(length);
        };
        match gaps {
            Gaps::BetweenLocks(folder) => sim::at_gaps(folder, move |_| sleep()),
            Gaps::PausePoints(folder) => sim::at_every_pause_point(folder, move |_| sleep()),
            Gaps::BeforeSteps(folder) => sim::at_gaps_and_wakeups("", move |gap| {
                if place::is_in(gap.before, folder) {
                    sleep();
                }
            }),
        }
    }
}
