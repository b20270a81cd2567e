//! `Barrier`, with std's signatures.

use std::fmt;
use std::panic::{RefUnwindSafe, UnwindSafe};

use labrt::sync::{Condvar, Mutex};

/// Makes simulated threads wait for each other.
pub struct Barrier {
    threads: usize,
    /// The number of calls to `wait` so far.
    arrivals: Mutex<usize>,
    opened: Condvar,
}

impl Barrier {
    /// Creates a barrier that opens whenever `threads` threads are waiting.
    pub const fn new(threads: usize) -> Barrier {
        Barrier { threads, arrivals: Mutex::new(0), opened: Condvar::new() }
    }

    /// Blocks until enough threads are waiting. The last of them is the leader.
    #[track_caller]
    pub fn wait(&self) -> BarrierWaitResult {
        let mut arrivals = self.arrivals.lock();
        *arrivals += 1;
        let opens_at = arrivals.next_multiple_of(self.threads.max(1));
        let is_leader = *arrivals == opens_at;
        if is_leader {
            self.opened.notify_all();
        }
        self.opened.wait_while(&mut arrivals, |arrivals| *arrivals < opens_at);
        BarrierWaitResult { is_leader }
    }
}

impl UnwindSafe for Barrier {}
impl RefUnwindSafe for Barrier {}

impl fmt::Debug for Barrier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Barrier").finish_non_exhaustive()
    }
}

/// The result of [`Barrier::wait`].
#[derive(Debug)]
pub struct BarrierWaitResult {
    is_leader: bool,
}

impl BarrierWaitResult {
    /// Returns `true` for one of the threads that passed the barrier together.
    pub fn is_leader(&self) -> bool {
        self.is_leader
    }
}
