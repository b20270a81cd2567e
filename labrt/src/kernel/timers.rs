//! Timers: tasks to wake and events to run at given virtual times.

use std::collections::VecDeque;

use super::tasks::TaskRef;

/// An event. It runs on the scheduler, outside any task, and must not block.
pub(crate) type EventFn = Box<dyn FnOnce() + Send>;

pub(crate) enum Due {
    /// Wakes a task, unless something else has already ended its wait.
    Wake(TaskRef),
    Event(EventFn),
}

/// A new timer that belongs among this many earliest ones is placed by a scan, which is faster than a binary search.
const NEAR: usize = 8;

/// The delay from which an event counts as distant, in nanoseconds.
const DISTANT: u64 = 1_000_000_000;

pub(crate) struct Timers {
    /// The pending timers, sorted by time with the earliest last. Most timers are short, so an insertion moves few
    /// entries, which makes this faster than a heap.
    list: Vec<(u64, Due)>,
    /// Distant events, with the earliest first. A test that holds back messages leaves thousands of them, which would
    /// slow down every use of `list`. Each was set before any timer in `list` that has the same time.
    distant: VecDeque<(u64, EventFn)>,
    /// The time of the first of them, or `u64::MAX`. Every step reads it.
    next_distant: u64,
    /// Number of timers whose tasks have already been woken by something else.
    stale: usize,
}

impl Default for Timers {
    fn default() -> Timers {
        Timers { list: Vec::new(), distant: VecDeque::new(), next_distant: u64::MAX, stale: 0 }
    }
}

impl Timers {
    /// Sets a timer for the virtual time `at`. Timers with the same time fire in the order in which they were set.
    pub(crate) fn set(&mut self, at: u64, due: Due) {
        if self.list.last().is_none_or(|&(next, _)| at < next) {
            return self.list.push((at, due));
        }
        let is_later = |&(other, _): &(u64, Due)| other > at;
        let (far, near) = self.list.split_at(self.list.len().saturating_sub(NEAR));
        let place = if far.last().is_none_or(is_later) {
            far.len() + near.iter().rposition(is_later).map_or(0, |later| later + 1)
        } else {
            far.partition_point(is_later)
        };
        self.list.insert(place, (at, due));
    }

    /// Like [`set`](Self::set), for an event that runs `delay` nanoseconds after `now`.
    pub(crate) fn set_event(&mut self, now: u64, delay: u64, event: EventFn) {
        let at = now + delay;
        if delay < DISTANT || self.list.binary_search_by(|(other, _)| at.cmp(other)).is_ok() {
            return self.set(at, Due::Event(event));
        }
        self.next_distant = self.next_distant.min(at);
        let place = self.distant.partition_point(|&(other, _)| other <= at);
        self.distant.insert(place, (at, event));
    }

    pub(crate) fn next_at(&self) -> Option<u64> {
        match self.list.last() {
            Some(&(at, _)) => Some(at.min(self.next_distant)),
            None => self.distant.front().map(|&(at, _)| at),
        }
    }

    /// Removes and returns the next timer that is due at `now`.
    pub(crate) fn pop_due(&mut self, now: u64) -> Option<Due> {
        if self.next_distant <= now && self.next_at() == Some(self.next_distant) {
            let (_, event) = self.distant.pop_front()?;
            self.next_distant = self.distant.front().map_or(u64::MAX, |&(at, _)| at);
            return Some(Due::Event(event));
        }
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

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use parking_lot::Mutex;

    use super::*;

    #[test]
    fn near_and_distant_timers_fire_by_time_and_then_in_the_order_in_which_they_were_set() {
        let second = 1_000_000_000;
        let (mut timers, fired) = (Timers::default(), Arc::new(Mutex::new(Vec::new())));
        // Pairs of the current time and the timer's time, in seconds. `None` stands for a task's timer.
        let plan = [(Some(0), 5), (Some(0), 3), (None, 5), (Some(0), 5), (None, 2), (Some(3), 3)];
        for (slot, (now, at)) in (0..).zip(plan) {
            let fired = Arc::clone(&fired);
            let event = Box::new(move || fired.lock().push(slot));
            match now {
                Some(now) => timers.set_event(now * second, (at - now) * second, event),
                None => timers.set(at * second, Due::Wake(TaskRef { slot, epoch: 0 })),
            }
        }

        while let Some(at) = timers.next_at() {
            assert!(timers.pop_due(at - 1).is_none());
            match timers.pop_due(at).unwrap() {
                Due::Event(event) => event(),
                Due::Wake(task) => fired.lock().push(task.slot),
            }
        }
        assert_eq!(*fired.lock(), [4, 1, 5, 0, 2, 3]);
    }
}
