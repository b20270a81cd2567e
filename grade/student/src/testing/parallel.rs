//! Spreads work across a fixed number of threads, so that commands can use every core.

use std::collections::VecDeque;
use std::num::NonZeroUsize;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::{iter, thread};

use anyhow::{Result, anyhow};
use parking_lot::{Condvar, Mutex, MutexGuard};

pub fn jobs(asked: Option<NonZeroUsize>) -> usize {
    let cores = || thread::available_parallelism().ok();
    asked.or_else(cores).map_or(1, NonZeroUsize::get)
}

/// Calls `work` on each item, using `jobs` threads.
///
/// Returns the first error. A thread that hits an error stops taking items, but the other threads carry on.
///
/// # Panics
///
/// If `work` panics.
pub fn each<I>(jobs: usize, items: I, work: impl Fn(I::Item) -> Result<()> + Sync) -> Result<()>
where
    I: IntoIterator<IntoIter: Send>,
{
    let items = Mutex::new(items.into_iter().fuse());
    let next = || items.lock().next();
    let on_thread = || iter::from_fn(next).try_for_each(&work);
    thread::scope(|scope| {
        let threads: Vec<_> = (0..jobs).map(|_| scope.spawn(on_thread)).collect();
        let mut results = threads.into_iter().map(|thread| thread.join().expect("no panic"));
        results.try_for_each(|result| result)
    })
}

/// Calls `work` on each task, using `jobs` threads. `work` may return follow-up tasks, which go to the front of the
/// queue.
///
/// After an error, no more tasks are started.
pub fn depth_first<T: Send>(
    jobs: usize,
    tasks: impl Iterator<Item = T>,
    work: impl Fn(T) -> Result<Vec<T>> + Sync,
) -> Result<()> {
    struct Queue<T> {
        waiting: VecDeque<T>,
        running: usize,
        failed: bool,
    }
    let queue = Mutex::new(Queue { waiting: tasks.collect(), running: 0, failed: false });
    let changed = Condvar::new();
    // Turn a panic into an error. Otherwise `running` would never be decremented for the task that panicked, and the
    // other threads would wait for it forever.
    let work = |task| {
        catch_unwind(AssertUnwindSafe(|| work(task))).map_err(|_| anyhow!("a worker panicked"))?
    };
    each(jobs, 0..jobs, |_| {
        let mut queue = queue.lock();
        loop {
            changed.wait_while(&mut queue, |queue| queue.waiting.is_empty() && queue.running > 0);
            let Some(task) = queue.waiting.pop_front().filter(|_| !queue.failed) else {
                return Ok(());
            };
            queue.running += 1;
            let more = MutexGuard::unlocked(&mut queue, || work(task));
            queue.running -= 1;
            queue.failed |= more.is_err();
            changed.notify_all();
            more?.into_iter().rev().for_each(|task| queue.waiting.push_front(task));
        }
    })
}
