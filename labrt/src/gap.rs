//! Lets the harness preempt a task between two critical sections. In that gap, the state that the task read in the
//! first section can become stale.

use std::panic::Location;
use std::sync::Arc;

use crate::blame;
use crate::dying;
use crate::kernel::{self, Kernel};
use crate::mode::{Mode, mode};
use crate::place;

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

/// A point at which a task can be paused: the start of the task, an [`Opening`] (a gap or a wake-up), or an unlock.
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
    /// `true` if the task has just released a lock. Both ends of the gap are then the place where it was acquired.
    pub is_unlock: bool,
}

impl PausePoint {
    /// Returns the opening. The start of a task counts as a wake-up at the place where it was spawned.
    pub fn site(&self) -> Opening {
        let gap = Gap { after: self.spawned_at, before: self.spawned_at };
        self.opening.unwrap_or(Opening { gap, is_wakeup: true })
    }
}

/// Completes the sentence "the task is paused ...".
impl std::fmt::Display for PausePoint {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.opening.map(|opening| opening.gap) {
            None => write!(f, "after it was spawned at {}", self.spawned_at),
            Some(Gap { after, .. }) if self.is_unlock => {
                write!(f, "after it released the lock taken at {after}")
            }
            Some(Gap { after, before }) if after == before => write!(f, "before {before}"),
            Some(Gap { after, before }) => write!(f, "between {after} and {before}"),
        }
    }
}

/// The points at which a hook is called. Each variant includes the ones before it.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
enum Points {
    Gaps,
    /// A task's first lock or channel operation after it starts or wakes up.
    Wakeups,
    /// See [`at_every_pause_point`].
    All,
}

pub(crate) struct Hook {
    folder: &'static str,
    points: Points,
    call: Arc<dyn Fn(PausePoint) + Send + Sync>,
}

/// Calls `hook` at every subsequent [`Gap`] in source files whose path contains `folder`.
///
/// The hook runs in the task that reached the gap, and may sleep. Does nothing outside a simulation.
#[track_caller]
pub fn at_gaps(folder: &'static str, hook: impl Fn(Gap) + Send + Sync + 'static) {
    crate::harness_only!("sim::at_gaps");
    let call = Arc::new(only_openings(move |opening| hook(opening.gap)));
    install(Some(Hook { folder, points: Points::Gaps, call }));
}

/// Like [`at_gaps`], but also calls `hook` before a task's first operation after it starts or wakes up.
///
/// By that point, the condition that woke the task may no longer hold. For these calls, [`Gap::after`] and
/// [`Gap::before`] are the same location. Wake-ups inside [`Node::run`](crate::node::Node::run) are skipped.
#[track_caller]
pub fn at_gaps_and_wakeups(folder: &'static str, hook: impl Fn(Gap) + Send + Sync + 'static) {
    crate::harness_only!("sim::at_gaps_and_wakeups");
    at_pause_points(folder, only_openings(move |opening| hook(opening.gap)));
}

/// Like [`at_gaps_and_wakeups`], but tells `hook` whether it is called for a gap or a wake-up, and also calls it at the
/// start of each task that was spawned in `folder`.
#[doc(hidden)]
#[track_caller]
pub fn at_pause_points(folder: &'static str, hook: impl Fn(PausePoint) + Send + Sync + 'static) {
    crate::harness_only!("sim::at_pause_points");
    install(Some(Hook { folder, points: Points::Wakeups, call: Arc::new(hook) }));
}

/// Like [`at_pause_points`], with three additions:
///
/// - `hook` is called right after a task releases a lock, since it may go on to read shared state that labrt cannot
///   see, such as an atomic. As with wake-ups, a task that visits another node with `Node::run` is skipped.
/// - A call to [`before_shared_access`] ends a gap.
/// - In a gap, the task may still hold other locks that it acquired in `folder`. Elsewhere, it may hold those that no
///   other task has used. Since other tasks may need these locks, `hook` must limit its pauses.
#[doc(hidden)]
#[track_caller]
pub fn at_every_pause_point(
    folder: &'static str,
    hook: impl Fn(PausePoint) + Send + Sync + 'static,
) {
    crate::harness_only!("sim::at_every_pause_point");
    install(Some(Hook { folder, points: Points::All, call: Arc::new(hook) }));
}

/// Marks a pause point before an access to shared state that has no labrt lock, such as a simulated disk.
#[doc(hidden)]
#[track_caller]
pub fn before_shared_access() {
    crate::stall::may_stall(crate::stall::StallPoints::Everywhere);
    let is_wanted = |kernel: &mut Kernel| {
        kernel.gap_hook.as_ref().is_some_and(|hook| hook.points == Points::All)
    };
    if mode() == Mode::Simulated && kernel::with(is_wanted) {
        offer(Location::caller());
    }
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
        let point = PausePoint {
            task: task.serial,
            spawned_at: task.spawned_at,
            opening: None,
            is_unlock: false,
        };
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
        let Hook { folder, points, .. } = *kernel.gap_hook.as_ref()?;
        let inside = |at: &Location<'_>| place::is_in(at, folder);
        if !inside(before) {
            return None;
        }
        // A return from another layer, such as a service's Raft, counts as a wake-up.
        kernel.current_mut()?.released.take_if(|after| points == Points::All && !inside(after));
        let slot = kernel.current.filter(|&slot| match points {
            Points::All => {
                (kernel.task(slot).released.is_some() || kernel.holds_only_private_locks(slot))
                    && kernel.holds_only_locks_of(slot, folder)
            }
            _ => !kernel.holds_a_lock(slot),
        })?;
        let task = kernel.task_mut(slot);
        let has_woken =
            points >= Points::Wakeups && task.released.is_none() && task.nodes.len() == 1;
        let after =
            if has_woken { before } else { task.released.take_if(|after| inside(after))? };
        let opening = Some(Opening { gap: Gap { after, before }, is_wakeup: has_woken });
        let point = PausePoint {
            task: task.serial,
            spawned_at: task.spawned_at,
            opening,
            is_unlock: false,
        };
        Some((Arc::clone(&kernel.gap_hook.as_ref()?.call), point))
    };
    if let Some((hook, point)) = kernel::with(find)
        && !dying::is_unwinding()
    {
        blame::on_the_harness(|| hook(point));
    }
}

/// Calls the hook for the running task, which has just released a lock.
pub(crate) fn offer_unlock() {
    let find = |kernel: &mut Kernel| {
        let hook = kernel.gap_hook.as_ref().filter(|hook| hook.points == Points::All)?;
        let slot = kernel.current.filter(|&slot| kernel.holds_only_locks_of(slot, hook.folder))?;
        let task = kernel.task(slot);
        let is_at_home = task.node() == task.nodes[0];
        let after = task.released.filter(|after| is_at_home && place::is_in(after, hook.folder))?;
        let opening = Some(Opening { gap: Gap { after, before: after }, is_wakeup: false });
        let point =
            PausePoint { task: task.serial, spawned_at: task.spawned_at, opening, is_unlock: true };
        Some((Arc::clone(&hook.call), point))
    };
    if let Some((hook, point)) = kernel::with(find)
        && !dying::is_unwinding()
    {
        blame::on_the_harness(|| hook(point));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sim::{self, Config};
    use crate::sync::{Mutex, RwLock};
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
            let pause = move |opening| sleep(Duration::from_secs(seconds(opening)));
            at_pause_points("labrt/src/gap.rs", only_openings(pause));
            let lock = Mutex::new(());
            (0..3).for_each(|_| drop(lock.lock()));
            sim::elapsed().as_secs()
        });
        assert_eq!(run.result.unwrap(), 12);
    }

    /// Counts the unlocks at which `body` could be paused.
    fn unlocks(body: fn()) -> u64 {
        let run = sim::run(Config::default(), move || {
            at_every_pause_point("labrt/src/gap.rs", |point| {
                if point.is_unlock {
                    sleep(Duration::from_secs(1));
                }
            });
            body();
            sim::elapsed().as_secs()
        });
        run.result.unwrap()
    }

    #[test]
    fn a_task_can_be_paused_after_releasing_any_lock() {
        assert_eq!(unlocks(|| drop(Mutex::new(()).lock())), 1);
        assert_eq!(unlocks(|| drop(Mutex::new(()).try_lock())), 1);
        assert_eq!(unlocks(|| drop(RwLock::new(()).read())), 1);
        assert_eq!(unlocks(|| drop(RwLock::new(()).write())), 1);
    }

    #[test]
    fn an_outer_lock_does_not_prevent_a_pause_after_an_unlock() {
        static OUTER: Mutex<()> = Mutex::new(());
        fn nested() {
            let _outer = OUTER.lock();
            drop(Mutex::new(()).lock());
        }
        assert_eq!(
            unlocks(|| (0..2).for_each(|_| crate::thread::spawn(nested).join().unwrap())),
            4
        );
    }

    #[test]
    fn a_lock_prevents_other_pauses_only_if_another_task_has_used_it_in_this_run() {
        static LOCK: Mutex<()> = Mutex::new(());
        fn is_paused_inside() -> bool {
            let (_guard, since) = (LOCK.lock(), sim::elapsed());
            before_shared_access();
            sim::elapsed() >= since + Duration::from_secs(1)
        }
        for _ in 0..2 {
            let run = sim::run(Config::default(), || {
                at_every_pause_point("labrt/src/gap.rs", |_| sleep(Duration::from_secs(1)));
                [(); 2].map(|()| crate::thread::spawn(is_paused_inside).join().unwrap())
            });
            assert_eq!(run.result.unwrap(), [true, false]);
        }
    }

    #[test]
    fn the_other_hooks_see_neither_unlocks_nor_shared_accesses() {
        let points = |install: fn(fn(PausePoint))| {
            let run = sim::run(Config::default(), move || {
                install(|_| sleep(Duration::from_secs(1)));
                drop(Mutex::new(()).lock());
                before_shared_access();
                sim::elapsed().as_secs()
            });
            run.result.unwrap()
        };
        assert_eq!(points(|hook| at_pause_points("labrt/src/gap.rs", hook)), 1);
        assert_eq!(points(|hook| at_every_pause_point("labrt/src/gap.rs", hook)), 3);
    }

    #[test]
    fn a_stall_does_not_hide_a_pause_point() {
        let points = |stalls: bool| {
            let run = sim::run(Config::default(), move || {
                if stalls {
                    sim::stall_tasks(|_| true);
                }
                at_every_pause_point("labrt/src/gap.rs", |_| sleep(Duration::from_secs(100)));
                let (sender, _receiver) = crate::channel::unbounded();
                let sends =
                    crate::thread::spawn(move || (0..2000).try_for_each(|n| sender.send(n)));
                sends.join().unwrap().unwrap();
                sim::elapsed().as_secs() / 100
            });
            run.result.unwrap()
        };
        assert_eq!(points(true), points(false));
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
