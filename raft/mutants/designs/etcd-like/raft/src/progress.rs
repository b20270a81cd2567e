//! What a leader knows about a follower.

use labrt::time::Instant;

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Mode {
    /// `next` is a guess, which stays until the follower has answered.
    Probe,
    /// The logs match, so `next` advances as soon as entries are sent.
    Replicate,
    /// A snapshot up to `index` is in flight.
    Snapshot { index: u64, since: Instant },
}

#[derive(Clone)]
pub(crate) struct Progress {
    pub(crate) mode: Mode,
    pub(crate) matched: u64,
    pub(crate) next: u64,
    /// When the entries in flight were sent. No more are sent meanwhile.
    pub(crate) inflight: Option<Instant>,
    /// When the follower last answered.
    pub(crate) active: Instant,
}

impl Progress {
    pub(crate) fn new(next: u64) -> Progress {
        Progress { mode: Mode::Probe, matched: 0, next, inflight: None, active: Instant::now() }
    }

    pub(crate) fn is_paused(&self) -> bool {
        self.inflight.is_some() || matches!(self.mode, Mode::Snapshot { .. })
    }

    pub(crate) fn become_probe(&mut self, next: u64) {
        self.mode = Mode::Probe;
        self.next = next.max(self.matched + 1);
        self.inflight = None;
    }

    /// Records that the follower's log matches up to `index`.
    pub(crate) fn update(&mut self, index: u64) {
        self.matched = self.matched.max(index);
        let awaited = match self.mode {
            Mode::Snapshot { index, .. } => index,
            Mode::Probe | Mode::Replicate => self.next - 1,
        };
        if index >= awaited {
            self.mode = Mode::Replicate;
            self.next = self.matched + 1;
            self.inflight = None;
        }
    }

    /// Returns `true` if a rejection of the entries after `index` is out of date.
    pub(crate) fn is_stale(&self, index: u64) -> bool {
        match self.mode {
            Mode::Probe => index != self.next - 1 || index <= self.matched,
            Mode::Replicate => index <= self.matched,
            Mode::Snapshot { .. } => true,
        }
    }
}
