//! Lets the harness preempt a task between two critical sections. In that gap, the state that the task read in the
//! first section can become stale.

use std::panic::Location;
use std::sync::Arc;

use crate::blame;
use crate::kernel::{self, Kernel};
use crate::place;
use crate::task;

/// The window between two critical sections, in which state that a task has just read can become stale.
///
/// A gap begins when a task releases the last lock it holds, and ends at the task's next lock or channel operation,
/// provided that the task has not blocked in between.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Gap {
    /// Where the task acquired the lock that it just released.
    pub after: &'static Location<'static>,
    /// Where the task is about to use a lock or a channel.
    pub before: &'static Location<'static>,
}

/// A point at which a task's view of shared state may be stale: the end of a `Gap`, or the task's first operation after
/// it starts or wakes up.
///
/// For a wake-up, `gap.after` and `gap.before` are the same location. The two can also be equal for a real gap, if the
/// code always locks through one helper function. Only `is_wakeup` tells these cases apart.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Opening {
    pub gap: Gap,
    pub is_wakeup: bool,
}

/// A point at which a task can be paused: the start of the task, or an [`Opening`] (a gap or a wake-up).
#[doc(hidden)]
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct PausePoint {
    /// The task's serial number, which is unique within its run.
    pub task: u64,
    pub spawned_at: &'static Location<'static>,
    /// The point where the task is: the end of a gap, or a wake-up. `None` if the task is about to run for the first
    /// time.
    pub opening: Option<Opening>,
}

pub(crate) struct Hook {
    folder: &'static str,
    /// `true` if the hook is called not only at gaps, but also before a task's first lock or channel operation after it
    /// starts or wakes up.
    after_waits: bool,
    call: Arc<dyn Fn(PausePoint) + Send + Sync>,
}

/// Calls `hook` at every subsequent [`Gap`] in source files whose path contains `folder`.
///
/// The hook runs in the task that reached the gap, and may sleep. Does nothing outside a simulation.
#[track_caller]
pub fn at_gaps(folder: &'static str, hook: impl Fn(Gap) + Send + Sync + 'static) {
    crate::harness_only!("sim::at_gaps");
    let call = Arc::new(only_openings(move |opening| hook(opening.gap)));
    install(Some(Hook { folder, after_waits: false, call }));
}

/// Like [`at_gaps`], but also calls `hook` before a task's first operation after it starts or wakes up.
///
/// By that point, the condition that woke the task may no longer hold. For these calls, [`Gap::after`] and
/// [`Gap::before`] are the same location. Wake-ups inside [`Node::run`](crate::node::Node::run) are skipped.
#[track_caller]
pub fn at_gaps_and_wakeups(folder: &'static str, hook: impl Fn(Gap) + Send + Sync + 'static) {
    crate::harness_only!("sim::at_gaps_and_wakeups");
    at_openings(folder, move |opening| hook(opening.gap));
}

/// Like [`at_gaps_and_wakeups`], but tells `hook` whether it is called for a gap or a wake-up.
#[doc(hidden)]
#[track_caller]
pub fn at_openings(folder: &'static str, hook: impl Fn(Opening) + Send + Sync + 'static) {
    crate::harness_only!("sim::at_openings");
    at_pause_points(folder, only_openings(hook));
}

/// Like [`at_openings`], but also calls `hook` at the start of each task that was spawned in `folder`.
#[doc(hidden)]
#[track_caller]
pub fn at_pause_points(folder: &'static str, hook: impl Fn(PausePoint) + Send + Sync + 'static) {
    crate::harness_only!("sim::at_pause_points");
    install(Some(Hook { folder, after_waits: true, call: Arc::new(hook) }));
}

/// Removes the current gap hook. Tasks that are already blocked inside the hook stay blocked.
#[doc(hidden)]
#[track_caller]
pub fn remove_pause_hook() {
    crate::harness_only!("sim::remove_pause_hook");
    install(None);
}

fn only_openings(hook: impl Fn(Opening)) -> impl Fn(PausePoint) {
    move |point| {
        if let Some(opening) = point.opening {
            hook(opening);
        }
    }
}

fn install(hook: Option<Hook>) {
    let before = kernel::try_with(|kernel| std::mem::replace(&mut kernel.gap_hook, hook));
    drop(before); // destructors must not run while the kernel is borrowed
}

/// Calls the hook for a task that is about to run for the first time.
#[inline(never)] // unwinding a killed task is slower if its root function is large
pub(crate) fn offer_start() {
    let find = |kernel: &mut Kernel| {
        let hook = kernel.gap_hook.as_ref()?;
        let task = kernel.task(kernel.current?);
        let point = PausePoint { task: task.serial, spawned_at: task.spawned_at, opening: None };
        place::is_in(task.spawned_at, hook.folder).then(|| (Arc::clone(&hook.call), point))
    };
    if let Some((hook, point)) = kernel::try_with(find).flatten() {
        blame::on_the_harness(|| hook(point));
    }
}

/// Calls the hook if the running task has reached the end of a gap. `before` is the source location of the lock or
/// channel operation that the task is about to perform.
#[cold]
pub(crate) fn offer(before: &'static Location<'static>) {
    let find = |kernel: &mut Kernel| {
        let Hook { folder, after_waits, .. } = *kernel.gap_hook.as_ref()?;
        let slot = kernel.current.filter(|slot| !kernel.holds_a_lock(*slot))?;
        let inside = |at: &Location<'_>| place::is_in(at, folder);
        let task = kernel.task_mut(slot);
        let has_woken = after_waits && task.released.is_none() && task.nodes.len() == 1;
        let after = if has_woken {
            Some(before).filter(|before| inside(before))?
        } else {
            task.released.take_if(|after| inside(before) && inside(after))?
        };
        let opening = Some(Opening { gap: Gap { after, before }, is_wakeup: has_woken });
        let point = PausePoint { task: task.serial, spawned_at: task.spawned_at, opening };
        Some((Arc::clone(&kernel.gap_hook.as_ref()?.call), point))
    };
    if let Some((hook, point)) = kernel::with(find)
        && !task::must_not_block()
    {
        blame::on_the_harness(|| hook(point));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sim::{self, Config};
    use crate::sync::Mutex;
    use crate::time::{Duration, sleep};

    #[test]
    fn a_gap_has_no_lock_and_no_wait() {
        let gaps = |folder, body: fn(&Mutex<()>)| {
            let run = sim::run(Config::default(), move || {
                at_gaps(folder, |_| sleep(Duration::from_secs(1)));
                body(&Mutex::new(()));
                sim::elapsed().as_secs()
            });
            run.result.unwrap()
        };
        let twice: fn(&Mutex<()>) = |lock| (0..2).for_each(|_| drop(lock.lock()));
        assert_eq!((gaps("labrt/src", twice), gaps("raft/src", twice)), (1, 0));
        let nested: fn(&Mutex<()>) = |outer| {
            let (_guard, inner) = (outer.lock(), Mutex::new(()));
            (0..2).for_each(|_| drop(inner.lock()));
        };
        let waiting: fn(&Mutex<()>) = |lock| {
            drop(lock.lock());
            sleep(Duration::from_millis(1));
            drop(lock.lock());
        };
        assert_eq!((gaps("labrt/src", nested), gaps("labrt/src", waiting)), (0, 0));
    }

    #[test]
    fn a_gap_at_one_location_is_not_a_wakeup() {
        let run = sim::run(Config::default(), || {
            let seconds = |opening: Opening| if opening.is_wakeup { 10 } else { 1 };
            at_openings("labrt/src/gap.rs", move |opening| {
                sleep(Duration::from_secs(seconds(opening)));
            });
            let lock = Mutex::new(());
            (0..3).for_each(|_| drop(lock.lock()));
            sim::elapsed().as_secs()
        });
        assert_eq!(run.result.unwrap(), 12);
    }

    #[test]
    fn a_new_task_can_be_paused_before_it_runs() {
        let run = sim::run(Config::default(), || {
            at_pause_points("labrt/src/gap.rs", |point| {
                if point.opening.is_none() {
                    sleep(Duration::from_secs(1));
                }
            });
            let start = || crate::thread::spawn(sim::elapsed).join().unwrap().as_secs();
            let paused = start();
            remove_pause_hook();
            (paused, start())
        });
        assert_eq!(run.result.unwrap(), (1, 1));
    }

    #[test]
    fn a_task_can_be_stopped_before_its_first_lock() {
        let run = sim::run(Config::default(), || {
            at_gaps_and_wakeups("labrt/src/gap.rs", |_| sleep(Duration::from_secs(1)));
            drop(Mutex::new(()).lock());
            sim::elapsed().as_secs()
        });
        assert_eq!(run.result.unwrap(), 1);
    }
}
