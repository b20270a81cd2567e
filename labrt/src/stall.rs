//! Takes a task off its core for a moment, as an operating system would.
//!
//! Plain preemption takes no time, so it only lets in tasks that are already runnable. During a *stall* the clock
//! advances, and messages and timers can get between two of the task's operations.

use std::panic::Location;
use std::sync::Arc;
use std::time::Duration;

use crate::kernel::{self, Stalls};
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
}

/// Where a task stalls.
#[doc(hidden)]
#[derive(Debug, Clone, Copy)]
pub enum StallPlace {
    /// Just before the lock or channel operation at this location.
    Before(&'static Location<'static>),
    /// Just after releasing the lock that was acquired at this location.
    AfterUnlock(&'static Location<'static>),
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

/// Stalls the running task, unless the hook vetoes it. `before` is its next operation, or `None` after an unlock.
#[cold]
pub(crate) fn offer(micros: u32, before: Option<&'static Location<'static>>) {
    if dying::is_unwinding() {
        return;
    }
    let length = Duration::from_micros(micros.into());
    let offered = kernel::with(|kernel| {
        let slot = kernel.current?;
        let unlock = kernel.task(slot).released.map(StallPlace::AfterUnlock);
        let place = before.map(StallPlace::Before).or(unlock)?;
        let holds_a_lock = kernel.holds_a_lock(slot);
        let stall = Stall { task: kernel.task_info(slot), length, place, holds_a_lock };
        Some((Arc::clone(&kernel.stalls.as_ref()?.happens), stall))
    });
    if let Some((happens, stall)) = offered
        && blame::on_the_harness(|| happens(&stall))
    {
        task::suspend_unless_killed(|kernel| kernel.begin_stall(length));
    }
}
