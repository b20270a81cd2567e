//! A first-come, first-served semaphore that limits how many bytes threads hold at once.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};

use crate::caller;

/// How often a waiting thread checks that its client is still connected.
const POLL: Duration = Duration::from_millis(200);

pub(crate) struct Budget {
    limit: usize,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    used: usize,
    /// The waiting threads. Each has a separate condition variable, so that only the first one is woken.
    queue: VecDeque<Arc<Condvar>>,
}

/// A reservation from a budget, which is released on drop.
pub(crate) struct Share<'a> {
    budget: &'a Budget,
    bytes: usize,
    /// The reservation's entry in the queue of waiting threads; `None` once the bytes have been granted.
    turn: Option<Arc<Condvar>>,
}

impl Budget {
    pub(crate) fn new(limit: usize) -> Budget {
        Budget { limit, state: Mutex::default() }
    }

    /// Waits until `bytes` are available, and reserves them. A request for more than the limit reserves the whole
    /// budget. Unwinds if the client that this thread is serving disconnects.
    pub(crate) fn take(&self, bytes: usize) -> Share<'_> {
        let bytes = bytes.min(self.limit);
        let turn = Arc::new(Condvar::new());
        // Declare `share` before the lock guard `state`, so that unwinding releases the lock before `Share::drop` needs
        // it.
        let mut share = Share { budget: self, bytes: 0, turn: Some(Arc::clone(&turn)) };
        let mut state = self.state.lock();
        state.queue.push_back(Arc::clone(&turn));
        while !Arc::ptr_eq(&state.queue[0], &turn) || state.used + bytes > self.limit {
            turn.wait_for(&mut state, POLL);
            caller::stop_if_left();
        }
        state.queue.pop_front();
        state.used += bytes;
        state.wake_first();
        share.bytes = bytes;
        share.turn = None;
        share
    }

    /// Returns the number of waiting threads.
    pub(crate) fn waiting(&self) -> usize {
        self.state.lock().queue.len()
    }
}

impl State {
    fn wake_first(&self) {
        if let Some(first) = self.queue.front() {
            first.notify_one();
        }
    }
}

impl Drop for Share<'_> {
    fn drop(&mut self) {
        let mut state = self.budget.state.lock();
        state.used -= self.bytes;
        if let Some(turn) = &self.turn {
            state.queue.retain(|other| !Arc::ptr_eq(other, turn));
        }
        state.wake_first();
    }
}

#[cfg(test)]
mod tests {
    use std::thread;

    use super::*;

    #[test]
    fn a_small_request_does_not_overtake_a_large_one() {
        let (budget, order) = (&Budget::new(10), &Mutex::new(Vec::new()));
        let first = budget.take(5);
        thread::scope(|scope| {
            for (waiting, bytes) in [(1, 99), (2, 1)] {
                scope.spawn(move || {
                    let _share = budget.take(bytes);
                    order.lock().push(bytes);
                });
                while budget.waiting() < waiting {
                    thread::yield_now();
                }
            }
            drop(first);
        });
        assert_eq!(*order.lock(), [99, 1]);
    }
}
