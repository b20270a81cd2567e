//! Decides which part of a run is recorded.

use parking_lot::Mutex;

/// The number of events and calls that a bounded recording accepts beyond one per step.
const BURST: u64 = 10_000;

/// The part of a run that is recorded in full. All tapes of a recording share it.
pub(super) struct Window {
    pub(super) first_step: u64,
    /// If the recording is bounded: the room that its latest event left, and the step of that event.
    room: Mutex<Option<(u64, u64)>>,
}

impl Window {
    pub(super) fn after(first_step: u64) -> Window {
        Window { first_step, room: Mutex::new(None) }
    }

    pub(super) fn bound(&self) {
        *self.room.lock() = Some((BURST, 0));
    }

    pub(super) fn is_full(&self) -> bool {
        matches!(*self.room.lock(), Some((0, _)))
    }

    /// Counts an event or a call. The window must not be full.
    pub(super) fn count(&self) {
        let mut bound = self.room.lock();
        if let Some((room, latest)) = &mut *bound {
            let step = labrt::budget::steps().unwrap_or(*latest);
            (*room, *latest) = ((*room + step - *latest).min(BURST) - 1, step);
        }
    }
}
