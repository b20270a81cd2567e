//! Timers: tasks to wake and events to run at given virtual times.

use super::tasks::TaskRef;

/// An event. It runs on the scheduler, outside any task, and must not block.
pub(crate) type EventFn = Box<dyn FnOnce() + Send>;

pub(crate) enum Due {
    /// Wakes a task, unless something else has already ended its wait.
    Wake(TaskRef),
    Event(EventFn),
}

/// How many of the earliest timers to scan linearly when inserting a new timer, before falling back to a binary search.
/// Most new timers belong among them, and scanning so few is faster than a binary search.
const NEAR: usize = 32;

#[derive(Default)]
pub(crate) struct Timers {
    /// The pending timers, sorted by time with the earliest last. Most timers are short, so an insertion moves few
    /// entries, which makes this faster than a heap.
    list: Vec<(u64, Due)>,
    /// Number of timers whose tasks have already been woken by something else.
    stale: usize,
}

impl Timers {
    /// Sets a timer for the virtual time `at`. Timers with the same time fire in the order in which they were set.
    pub(crate) fn set(&mut self, at: u64, due: Due) {
        if self.next_at().is_none_or(|next| at < next) {
            return self.list.push((at, due));
        }
        let is_later = |&(other, _): &(u64, Due)| other > at;
        let (far, near) = self.list.split_at(self.list.len().saturating_sub(NEAR));
        let place = match near.iter().rposition(is_later) {
            Some(later) => far.len() + later + 1,
            None => far.partition_point(is_later),
        };
        self.list.insert(place, (at, due));
    }

    pub(crate) fn next_at(&self) -> Option<u64> {
        self.list.last().map(|&(at, _)| at)
    }

    /// Removes and returns the next timer that is due at `now`.
    pub(crate) fn pop_due(&mut self, now: u64) -> Option<Due> {
        self.list.pop_if(|(at, _)| *at <= now).map(|(_, due)| due)
    }

    /// Removes the wake-up timers of every task for which `is_chosen` returns `true`. Returns them sorted by time,
    /// latest first.
    pub(crate) fn take(&mut self, is_chosen: impl Fn(TaskRef) -> bool) -> Vec<(u64, Due)> {
        // Few are chosen, so this is faster than `extract_if`, which moves the others one by one.
        let is_taken = |(_, due): &(u64, Due)| matches!(due, Due::Wake(task) if is_chosen(*task));
        let (mut taken, mut next) = (Vec::new(), 0);
        while let Some(skipped) = self.list[next..].iter().position(is_taken) {
            next += skipped;
            taken.push(self.list.remove(next));
        }
        taken
    }

    /// Records that a task was woken before its timer fired, and removes all such stale timers once there are many of
    /// them. `is_live` must return `true` if a task is still waiting.
    ///
    /// Without this cleanup, a million calls with timeouts of a few seconds would leave a million stale entries.
    pub(crate) fn mark_stale(&mut self, is_live: impl Fn(TaskRef) -> bool) {
        self.stale += 1;
        if self.stale > 64 && self.stale > self.list.len() / 2 {
            self.list.retain(|(_, due)| match *due {
                Due::Wake(task) => is_live(task),
                Due::Event(_) => true,
            });
            self.stale = 0;
        }
    }

    pub(crate) fn unmark_stale(&mut self) {
        self.stale = self.stale.saturating_sub(1);
    }
}
