//! Takes a task off its core for a moment, as an operating system would.
//!
//! Plain preemption takes no time, so it only lets in tasks that are already runnable. During a *stall* the clock
//! advances, and messages and timers can get between two of the task's operations.

use std::mem::DropGuard;
use std::panic::Location;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use self::StallPoints::{BothSides, Everywhere, Preemptions};
use crate::kernel::{self, Kernel, Key, Stalls};
use crate::mode::{Mode, mode};
use crate::sim::TaskInfo;
use crate::{blame, dying, task};

/// A stall that is about to begin.
#[doc(hidden)]
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Stall {
    pub task: TaskInfo,
    pub length: Duration,
    pub place: StallPlace,
    pub holds_a_lock: bool,
    /// The smallest set of points that has this stall.
    pub points: StallPoints,
}

/// Where a task stalls.
#[doc(hidden)]
#[derive(Debug, Clone, Copy)]
pub enum StallPlace {
    /// Just before the operation at this location.
    Before(&'static Location<'static>),
    /// Just after releasing the lock that was acquired at this location.
    AfterUnlock(&'static Location<'static>),
    /// Just after the operation at this location.
    After(&'static Location<'static>),
    /// At a moment that has no location. The text completes the phrase "the task stalls".
    Other(&'static str),
}

pub(crate) type Hook = Arc<dyn Fn(&Stall) -> bool + Send + Sync>;

/// From now on, lets the seed stall any task but the main one, at any lock or channel operation. `happens` is called
/// before each stall, and can veto it. It must not block. Does nothing outside a simulation.
///
/// A stall lasts at most a millisecond. In any period, the stalls that begin on one node add up to at most a millisecond
/// plus a tenth of that period.
#[doc(hidden)]
#[track_caller]
pub fn stall_tasks(happens: impl Fn(&Stall) -> bool + Send + Sync + 'static) {
    crate::harness_only!("sim::stall_tasks");
    let happens = Arc::new(happens);
    let before = kernel::try_with(|kernel| {
        std::mem::replace(&mut kernel.stalls, Stalls::new(kernel.config.seed, happens))
    });
    drop(before); // destructors must not run while the kernel is borrowed
}

/// Set once any run in this process has extra stall points. Until then, such a point costs only a read of this flag.
static HAS_POINTS: AtomicBool = AtomicBool::new(false);

/// Where a task can stall. Each set includes the previous one. Stored replay files depend on all three.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum StallPoints {
    /// Wherever the scheduler can preempt a task.
    Preemptions,
    /// On both sides of each call that can switch tasks anyway. Code that holds a `std` lock during other calls is safe.
    BothSides,
    /// Also in calls that never switch tasks otherwise, such as a one-way send or `len`.
    Everywhere,
}

/// Selects the stall points. Call this after [`stall_tasks`], which selects [`StallPoints::Preemptions`].
#[doc(hidden)]
#[track_caller]
pub fn stall_at(points: StallPoints) {
    crate::harness_only!("sim::stall_at");
    HAS_POINTS.store(true, Relaxed);
    kernel::try_with(|kernel| kernel.stalls.as_mut().map(|stalls| stalls.points = points));
}

/// Lets the running task stall before the caller's operation, if the run has at least these points.
#[doc(hidden)]
#[inline]
#[track_caller]
pub fn may_stall(points: StallPoints) {
    point(points, StallPlace::Before(Location::caller()));
}

/// Lets the running task stall after an operation that can switch tasks, and then returns that operation's result.
#[inline]
#[track_caller]
pub(crate) fn after<T>(result: T) -> T {
    point(BothSides, StallPlace::After(Location::caller()));
    result
}

/// Like [`after`], for an operation that never switches tasks otherwise.
#[inline]
#[track_caller]
pub(crate) fn after_nonblocking<T>(result: T) -> T {
    point(Everywhere, StallPlace::After(Location::caller()));
    result
}

/// Lets the running task stall at the end of a `select!`, unless completing its operation has already offered that.
#[doc(hidden)]
#[inline]
#[track_caller]
pub fn after_select() {
    let has_one = |kernel: &mut Kernel| kernel.has_stall_points(Everywhere);
    if HAS_POINTS.load(Relaxed) && mode() == Mode::Simulated && !kernel::with(has_one) {
        after(());
    }
}

/// Calls `close`, which drops one end of a channel. If that is the last end, the task may stall before and after.
#[inline]
pub(crate) fn around_close(is_last: impl FnOnce() -> bool, close: impl Fn()) {
    // Close the channel even if the task is killed during the first stall.
    let close = DropGuard::new((), |()| close());
    if HAS_POINTS.load(Relaxed) && is_last() {
        draw(Everywhere, StallPlace::Other("before it closes a channel"));
        drop(close);
        draw(Everywhere, StallPlace::Other("after it closes a channel"));
    }
}

#[inline]
pub(crate) fn point(points: StallPoints, place: StallPlace) {
    if HAS_POINTS.load(Relaxed) {
        draw(points, place);
    }
}

#[cold]
fn draw(points: StallPoints, place: StallPlace) {
    if mode() == Mode::Simulated
        && let Some(micros) = kernel::with(|kernel| kernel.draw_extra_stall(points))
    {
        offer_at(points, micros, Some(place), None);
    }
}

/// Stalls the running task, unless the hook vetoes it. `place` is `None` after an unlock, and `mutex` is then the mutex.
#[cold]
pub(crate) fn offer(micros: u32, place: Option<StallPlace>, mutex: Option<Key>) {
    offer_at(Preemptions, micros, place, mutex);
}

fn offer_at(points: StallPoints, micros: u32, place: Option<StallPlace>, mutex: Option<Key>) {
    if dying::is_unwinding() {
        return;
    }
    let length = Duration::from_micros(micros.into());
    let offered = kernel::with(|kernel| {
        let slot = kernel.current.filter(|_| !kernel.hurry.spares())?;
        let unlock = kernel.task(slot).released.map(StallPlace::AfterUnlock);
        let place = place.or(unlock)?;
        let holds_a_lock = kernel.holds_a_lock(slot);
        let stall = Stall { task: kernel.task_info(slot), length, place, holds_a_lock, points };
        Some((Arc::clone(&kernel.stalls.as_ref()?.happens), stall))
    });
    if let Some((happens, stall)) = offered
        && blame::on_the_harness(|| happens(&stall))
    {
        task::suspend_unless_killed(|kernel| kernel.begin_stall(length, mutex));
    }
}
