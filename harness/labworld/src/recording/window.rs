//! Decides which part of a run is recorded.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use labrecord::model::{Micros, micros};
use labrt::sim;

/// The number of events and calls that are recorded of a loop that never waits.
const LOOP_EVENTS: u64 = 10_000;

/// The part of a run that is recorded in full. All tapes of a recording share it.
#[derive(Default)]
pub(super) struct Window {
    pub(super) first_step: u64,
    /// When a loop that never waits ends the run. After its first few stalls, virtual time stands still in such a loop.
    loop_at: OnceLock<Micros>,
    loop_events: AtomicU64,
}

impl Window {
    pub(super) fn after(first_step: u64) -> Window {
        Window { first_step, ..Window::default() }
    }

    pub(super) fn bound(&self, at: Micros) {
        self.loop_at.get_or_init(|| at);
    }

    pub(super) fn is_full(&self) -> bool {
        self.loop_events.load(Relaxed) >= LOOP_EVENTS
    }

    /// Counts an event or a call.
    pub(super) fn count(&self) {
        if self.loop_at.get().is_some_and(|at| micros(sim::elapsed()) >= *at) {
            self.loop_events.fetch_add(1, Relaxed);
        }
    }
}
