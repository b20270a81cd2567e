//! Sleeping, timers and time measurement, modelled on [`std::time`].
//!
//! Each node has its own clock, and everything in this module uses the clock of the calling task's node. In a
//! simulation the clocks run on virtual time, so even a long sleep takes no real time. Outside a run, time is real.

mod system;

use std::fmt;
use std::ops::{Add, AddAssign, Sub, SubAssign};
use std::panic::Location;

pub use std::time::Duration;

pub use system::{SystemTime, SystemTimeError, UNIX_EPOCH};

pub use crate::channel::timer::Timer;
use crate::debugger;
use crate::dying;
use crate::kernel::{self, ORIGIN, to_nanos};
use crate::mode::{Mode, ask, is_real_time, mode};
use crate::real;
use crate::task::{Woken, park, stop_polling};
use crate::thread::yield_now;

/// Puts the task to sleep for at least `duration` on its node's clock. A duration of zero yields to the scheduler.
///
/// Changing the clock rate with [`Node::set_clock_rate`](crate::node::Node::set_clock_rate) does not affect a sleep
/// that is already in progress.
#[track_caller]
pub fn sleep(duration: Duration) {
    sleep_until(Instant::now() + duration);
}

/// Puts the task to sleep until `deadline`. A deadline in the past yields to the scheduler.
#[track_caller]
pub fn sleep_until(deadline: Instant) {
    if deadline <= Instant::now() {
        return yield_now();
    }
    if is_real_time() {
        real::wait_until(Some(deadline));
        return dying::stop();
    }
    if park("its sleep to end", &[], Some(deadline)) == Woken::Refused {
        dying::stop();
    }
    debugger::point();
}

/// Like [`Instant::now`], but returns `None` on a thread that is outside any run, and does not count as polling.
#[doc(hidden)]
pub fn try_now() -> Option<Instant> {
    let now = || Instant { nanos: ask(real::local_now, |kernel| kernel.local_now()) };
    (mode() != Mode::Outside).then(now)
}

/// A point in time on a node's clock, like [`std::time::Instant`].
///
/// ```
/// # labrt::sim::run(labrt::sim::Config::with_seed(1), || {
/// use labrt::time::{Duration, Instant, sleep};
///
/// let timeout = Duration::from_millis(300);
/// let last_heartbeat = Instant::now();
/// sleep(timeout);
/// assert!(last_heartbeat.elapsed() >= timeout);
/// # }).result.unwrap();
/// ```
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Instant {
    /// The reading of the node's clock, which starts at [`ORIGIN`].
    pub(crate) nanos: u64,
}

impl Instant {
    /// Returns the current time, according to the calling node's clock.
    #[track_caller]
    pub fn now() -> Self {
        if is_real_time() {
            return Instant { nanos: real::local_now() };
        }
        let (counts, location) = (mode() == Mode::Simulated, Location::caller());
        let (nanos, polls) =
            kernel::with(|kernel| (kernel.local_now(), counts && kernel.polls(location)));
        if polls {
            stop_polling(location);
        }
        Instant { nanos }
    }

    /// Returns the time elapsed from `earlier` to this instant, or zero if `earlier` is later.
    pub fn duration_since(&self, earlier: Instant) -> Duration {
        Duration::from_nanos(self.nanos.saturating_sub(earlier.nanos))
    }

    /// Returns the time elapsed from `earlier` to this instant, or `None` if `earlier` is later.
    pub fn checked_duration_since(&self, earlier: Instant) -> Option<Duration> {
        self.nanos.checked_sub(earlier.nanos).map(Duration::from_nanos)
    }

    /// Returns the time elapsed from `earlier` to this instant, or zero if `earlier` is later.
    pub fn saturating_duration_since(&self, earlier: Instant) -> Duration {
        self.duration_since(earlier)
    }

    /// Returns the time elapsed since this instant, or zero if it is in the future.
    #[inline]
    #[track_caller]
    pub fn elapsed(&self) -> Duration {
        Instant::now().duration_since(*self)
    }

    /// Returns the instant `duration` later, or `None` on overflow.
    pub fn checked_add(&self, duration: Duration) -> Option<Instant> {
        let nanos = u64::try_from(duration.as_nanos()).ok()?;
        Some(Instant { nanos: self.nanos.checked_add(nanos)? })
    }

    /// Returns the instant `duration` earlier, or `None` if that is more than a century before the start of the run.
    pub fn checked_sub(&self, duration: Duration) -> Option<Instant> {
        let nanos = u64::try_from(duration.as_nanos()).ok()?;
        Some(Instant { nanos: self.nanos.checked_sub(nanos)? })
    }

    /// Returns the wall-clock time at which the calling node's clock will reach this instant. Works only when running
    /// in real time, outside the simulator.
    pub(crate) fn to_wall(self) -> std::time::Instant {
        real::to_wall(self.nanos)
    }
}

/// Shows the time since the start of the run.
impl fmt::Debug for Instant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.nanos < ORIGIN { "-" } else { "" };
        let since_start = Duration::from_nanos(self.nanos.abs_diff(ORIGIN));
        write!(f, "Instant({sign}{})", crate::outcome::seconds(since_start))
    }
}

impl Add<Duration> for Instant {
    type Output = Instant;

    /// Returns the instant `duration` later, or the latest possible instant on overflow.
    fn add(self, duration: Duration) -> Instant {
        Instant { nanos: self.nanos.saturating_add(to_nanos(duration)) }
    }
}

impl AddAssign<Duration> for Instant {
    fn add_assign(&mut self, duration: Duration) {
        *self = *self + duration;
    }
}

impl Sub<Duration> for Instant {
    type Output = Instant;

    /// # Panics
    ///
    /// Panics if the result is more than a century before the start of the run.
    #[track_caller]
    fn sub(self, duration: Duration) -> Instant {
        self.checked_sub(duration).expect("overflow when subtracting duration from instant")
    }
}

impl SubAssign<Duration> for Instant {
    #[track_caller]
    fn sub_assign(&mut self, duration: Duration) {
        *self = *self - duration;
    }
}

impl Sub<Instant> for Instant {
    type Output = Duration;

    fn sub(self, earlier: Instant) -> Duration {
        self.duration_since(earlier)
    }
}
