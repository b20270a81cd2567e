//! Converts between the run's virtual time and each node's local clock, which can run fast or slow, or jump ahead.

use std::time::Duration;

use rand::RngExt as _;

use super::Kernel;
use super::nodes::{NodeId, NodeState};
use super::timers::EventFn;
use crate::rand::Stream;

/// Converts a duration to nanoseconds, saturating at 146 years.
pub(crate) fn to_nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX).min(u64::MAX / 4)
}

/// What every clock reads at the start of a run: 146 years, so that code can subtract from the current time.
pub(crate) const ORIGIN: u64 = 1 << 62;

/// A node's clock. At virtual time `now`, it reads `local + (now - since) * millionths / 1,000,000`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Rate {
    since: u64,
    local: u64,
    millionths: u64,
}

impl Rate {
    pub(crate) const TRUE: Rate = Rate { since: 0, local: ORIGIN, millionths: 1_000_000 };

    pub(crate) fn local_at(self, now: u64) -> u64 {
        if self.millionths == Rate::TRUE.millionths {
            return self.local + (now - self.since);
        }
        self.drifted_at(now)
    }

    #[cold]
    #[inline(never)]
    fn drifted_at(self, now: u64) -> u64 {
        let passed = u128::from(now - self.since) * u128::from(self.millionths) / 1_000_000;
        self.local + u64::try_from(passed).unwrap_or(u64::MAX / 4)
    }

    /// Returns the first virtual time at which the clock shows `local` or more.
    pub(crate) fn true_at(self, local: u64) -> u64 {
        let Some(ahead) = local.checked_sub(self.local) else { return self.since };
        if self.millionths == Rate::TRUE.millionths {
            return self.since.saturating_add(ahead);
        }
        std::hint::cold_path();
        let passed = (u128::from(ahead) * 1_000_000).div_ceil(u128::from(self.millionths));
        self.since.saturating_add(u64::try_from(passed).unwrap_or(u64::MAX / 4))
    }

    /// Returns a clock that agrees with this one at virtual time `now`. From then on, the new clock runs `rate` times
    /// as fast as virtual time.
    pub(crate) fn changed_at(self, now: u64, rate: f64) -> Self {
        #[expect(clippy::cast_possible_truncation, reason = "rounded to a millionth on purpose")]
        #[expect(clippy::cast_sign_loss, reason = "checked by the caller to be positive")]
        let millionths = (rate * 1e6).round().max(1.0) as u64;
        Rate { since: now, local: self.local_at(now), millionths }
    }
}

/// The clock with which a node restarts.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum NewClock {
    /// It shows virtual time.
    Reset,
    /// It continues that of the previous incarnation.
    Kept,
}

/// A node's clock, from its latest jump or change of rate on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Clock(Rate);

impl Clock {
    /// Returns the virtual time of that jump or change.
    pub fn since(self) -> Duration {
        Duration::from_nanos(self.0.since)
    }

    /// Returns the first virtual time at which the clock shows `reading` or more. That is what an `Instant` prints.
    pub fn reaches(self, reading: Duration) -> Duration {
        Duration::from_nanos(self.0.true_at(ORIGIN + to_nanos(reading)))
    }
}

/// The date at which every run starts, in nanoseconds since the Unix epoch: 2027-01-01 at 00:00 UTC.
const FIRST_DATE: u64 = 1_798_761_600_000_000_000;

/// The dates of two machines differ by less than this at the start of a run, in nanoseconds.
const DATE_SPREAD: u64 = 1_000_000_000;

impl NodeState {
    /// Returns the lead with which this new incarnation continues the date of an `earlier` one at virtual time `now`.
    pub(super) fn lead_after(&self, earlier: &NodeState, now: u64) -> i64 {
        let gained = earlier.rate.local_at(now).wrapping_sub(self.rate.local_at(now));
        earlier.date_lead + gained.cast_signed()
    }
}

impl Kernel {
    /// Returns the date on the running task's machine, in nanoseconds since the Unix epoch.
    pub(crate) fn date(&self) -> u64 {
        let node = &self.nodes[self.node.0];
        let stream = Stream::new(self.config.seed, &format!("date/{}", node.name));
        let offset = stream.fixed_rng().random_range(0..DATE_SPREAD);
        (FIRST_DATE + offset + (self.local_now() - ORIGIN)).saturating_add_signed(node.date_lead)
    }

    /// Advances that date by a nanosecond, so that no two readings are equal although computing takes no time.
    pub(crate) fn tick_date(&mut self) {
        self.nodes[self.node.0].date_lead += 1;
    }

    /// Returns the time on the clock of the running task's node.
    #[inline(always)]
    pub(crate) fn local_now(&self) -> u64 {
        self.nodes[self.node.0].rate.local_at(self.now)
    }

    /// Returns the virtual time at which the clock of the running task's node will show `local`.
    pub(crate) fn to_true(&self, local: u64) -> u64 {
        self.nodes[self.node.0].rate.true_at(local)
    }

    pub(crate) fn clock(&self, node: NodeId) -> Clock {
        Clock(self.nodes[node.0].rate)
    }

    pub(crate) fn set_clock_rate(&mut self, node: NodeId, rate: f64) {
        let node = &mut self.nodes[node.0];
        node.rate = node.rate.changed_at(self.now, rate);
    }

    /// Jumps a node's clock forward to its next timer, but by at most `most` nanoseconds. All of the node's timers fire
    /// that much earlier in virtual time. Returns the number of nanoseconds skipped.
    pub(crate) fn skip_wait(&mut self, node: NodeId, most: u64) -> u64 {
        let (tasks, now) = (&self.tasks, self.now);
        let timers = self.timers.take(|waiter| {
            let task = &tasks[waiter.slot as usize];
            task.epoch == waiter.epoch && task.node() == node
        });
        let skipped = timers.last().map_or(most, |(at, _)| at.saturating_sub(now).min(most));
        let rate = &mut self.nodes[node.0].rate;
        *rate = Rate { since: now, local: rate.local_at(now + skipped), ..*rate };
        for (at, due) in timers.into_iter().rev() {
            self.timers.set(at - skipped, due);
        }
        skipped
    }

    pub(crate) fn run_after(&mut self, delay: u64, event: EventFn) {
        self.timers.set_event(self.now, delay, event);
    }
}
