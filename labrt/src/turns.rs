//! Lets one simulation run while the others in the process stand still.
//!
//! Parallel tests can share a lock, such as a `static` one, and the timing of one must not change the run of another. A
//! task that finds such a lock held first waits briefly in real time. If that does not help, its run *takes a turn*: it
//! waits until every other run has ended or is waiting too, and no new run starts until it ends. If the lock is still
//! held, the holder may belong to a waiting run, so the run can pass the turn on by waiting again.

use std::collections::VecDeque;
use std::mem::DropGuard;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crate::kernel;
use crate::watchdog::Progress;

/// The runs in this process. This is a lock of std, since a task can get here from the middle of one of `parking_lot`.
static RUNS: Mutex<Runs> = Mutex::new(Runs { active: Vec::new(), line: VecDeque::new() });
static CHANGED: Condvar = Condvar::new();

/// How often a waiting run looks again. It is not notified when another run begins to wait for a nested one.
const POLL: Duration = Duration::from_millis(10);

/// One [`pause`] for a lock that labrt can see.
const PAUSE: Duration = Duration::from_micros(500);

/// The number of such pauses before a run takes a turn. Most locks are released by then.
const BRIEF: u32 = 100;

/// After this many, a run takes no more turns. The watchdog excuses a wait for a turn, so two runs could pass it back and
/// forth forever. The pauses take about a second in all, which is less than the watchdog allows.
pub(crate) const MAX_PAUSES: u32 = 2000;

struct Runs {
    active: Vec<Arc<Progress>>,
    /// The run that has the turn or gets it next, followed by those that wait for it.
    line: VecDeque<Arc<Progress>>,
}

impl Runs {
    fn others(&self, run: &Arc<Progress>) -> impl Iterator<Item = &Arc<Progress>> {
        self.active.iter().filter(move |other| !Arc::ptr_eq(other, run))
    }

    /// Returns `false` for a nested run, and for one that the watchdog has given up.
    fn has(&self, run: &Arc<Progress>) -> bool {
        self.active.iter().any(|other| Arc::ptr_eq(other, run))
    }

    fn is_first(&self, run: &Arc<Progress>) -> bool {
        self.line.front().is_some_and(|first| Arc::ptr_eq(first, run))
    }

    fn leave_line(&mut self, run: &Arc<Progress>) {
        self.line.retain(|other| !Arc::ptr_eq(other, run));
        CHANGED.notify_all();
    }
}

fn runs() -> MutexGuard<'static, Runs> {
    RUNS.lock().unwrap_or_else(PoisonError::into_inner)
}

fn runs_once(is_ready: impl Fn(&Runs) -> bool) -> MutexGuard<'static, Runs> {
    let mut runs = runs();
    while !is_ready(&runs) {
        runs = CHANGED.wait_timeout(runs, POLL).unwrap_or_else(PoisonError::into_inner).0;
    }
    runs
}

/// How a run starts.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Start {
    /// As soon as no run has the turn.
    Shared,
    /// With the turn, once all other runs have ended.
    Alone,
}

/// Blocks until `run` may start. It counts as active until the returned guard is dropped.
pub(crate) fn enter(run: &Arc<Progress>, start: Start) -> impl Drop + use<> {
    /// Only one run waits to start at a time, so that neither kind of run starves the other.
    static DOOR: parking_lot::Mutex<()> = parking_lot::Mutex::new(());

    // A nested run is part of its caller's, which may have the turn.
    let is_nested = kernel::try_with(|_| ()).is_some();
    if !is_nested {
        let _door = DOOR.lock();
        let mut runs = runs_once(|runs| match start {
            Start::Shared => runs.line.is_empty(),
            Start::Alone => runs.active.is_empty(),
        });
        runs.active.push(Arc::clone(run));
        runs.line.extend((start == Start::Alone).then(|| Arc::clone(run)));
    }
    DropGuard::new(Arc::clone(run), |run| {
        let mut runs = runs();
        runs.active.retain(|other| !Arc::ptr_eq(other, &run));
        runs.leave_line(&run);
    })
}

/// Returns `true` if `run` could take a turn, and another run is active.
///
/// The kernel must be borrowed during this call and the next three, or contention on [`RUNS`] would lead back here.
pub(crate) fn has_rivals(run: &Arc<Progress>) -> bool {
    let runs = runs();
    runs.has(run) && runs.active.len() > 1
}

pub(crate) fn is_taken_by(run: &Arc<Progress>) -> bool {
    runs().is_first(run)
}

/// Blocks until `run` has the turn. If it has it already, the runs that are waiting go first. Does nothing in a nested run.
pub(crate) fn take(run: &Arc<Progress>) {
    let _waiting = run.wait_for_another_run();
    let mut runs = runs();
    if !runs.has(run) {
        return;
    }
    runs.leave_line(run);
    runs.line.push_back(Arc::clone(run));
    drop(runs);
    drop(runs_once(|runs| {
        runs.is_first(run) && runs.others(run).all(|other| other.is_waiting_for_another_run())
    }));
}

/// Lets the other runs continue, if `run` has the turn.
pub(crate) fn give_back(run: &Arc<Progress>) {
    runs().leave_line(run);
}

/// Gives another test time to release a lock that labrt can see. `earlier` is the number of pauses so far in this wait.
pub(crate) fn pause(earlier: u32) {
    if (BRIEF..MAX_PAUSES).contains(&earlier) {
        _ = kernel::try_with(|kernel| has_rivals(&kernel.progress).then(|| take(&kernel.progress)));
    }
    // Even after a turn, since the holder may be a thread outside all runs. In the end, the task must look blocked.
    std::thread::sleep(if earlier < MAX_PAUSES { PAUSE } else { POLL });
}
