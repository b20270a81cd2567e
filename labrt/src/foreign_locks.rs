//! Lets a task release a *foreign* lock, such as one of std or `parking_lot`, when another task wants it.
//!
//! Only one task runs at a time, so a task that blocked on such a lock would keep its holder from ever running. Instead it
//! *gives way*: each task that the scheduler has interrupted runs until it next waits. Such a schedule is as valid as any
//! other. A lock that is held during a wait still blocks the run.
//!
//! labrt cannot see these locks. `raftlab` notices the contention, in the calls that they make to libc.

use std::collections::BTreeSet;

use parking_lot::Mutex;

use crate::backend::{self, Signal};
use crate::kernel::{self, Kernel};
use crate::mode::{Mode, mode};
use crate::{dying, task};

/// The names of the tests in which a task has had to give way.
static CONTENDED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

/// Handles a foreign lock that the caller has found held. Returns `true` if the caller should try again, and `false` if
/// it must block as usual.
///
/// The holder may be a thread of another test, whose timing must not change this run. So until a test has had to give way,
/// this first calls `outlasts`, which waits in real time, and returns `true` if no such thread can be the holder. Its
/// argument is the number of this try within the step, starting at 1.
///
/// This never unwinds, so that a function of libc can call it. A caller that is killed is abandoned instead.
pub fn give_way(outlasts: impl FnOnce(u32) -> bool) -> bool {
    // The panic hook takes locks too, and no other task could panic while it is suspended.
    let is_in_a_task = mode() == Mode::Simulated && backend::is_on_a_fiber();
    if !is_in_a_task || std::thread::panicking() && !dying::is_dying() {
        return false;
    }
    // If `CONTENDED` is contended itself, the nested call finds the kernel borrowed.
    let ask = |kernel: &mut Kernel| {
        Some((kernel.count_contention()?, CONTENDED.lock().contains(&kernel.config.name)))
    };
    let Some((tries, is_known)) = kernel::try_with_unborrowed(ask).flatten() else { return false };
    if is_known || outlasts(tries) {
        kernel::with(|kernel| CONTENDED.lock().insert(kernel.config.name.clone()));
        // No live task may run during a crash, so a destructor stops here, as at any other wait.
        if dying::is_dying() || task::is_killed() || run_interrupted_tasks() == Signal::Kill {
            dying::abandon();
        }
    }
    true
}

/// Lets the interrupted tasks release their foreign locks once the test is over. The end of the run would otherwise
/// poison those locks, and a `static` one would then fail the next seed.
#[track_caller]
pub fn release_at_end() {
    crate::harness_only!("foreign_locks::release_at_end");
    if mode() == Mode::Simulated && kernel::with(|kernel| kernel.has_interrupted_tasks()) {
        kernel::with(|kernel| kernel.hurry.is_over = true);
        run_interrupted_tasks();
        kernel::with(|kernel| (kernel.hurry.is_over, kernel.fatal_panic) = (false, None));
    }
}

fn run_interrupted_tasks() -> Signal {
    kernel::with(Kernel::hurry);
    backend::suspend()
}
