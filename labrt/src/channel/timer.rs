//! Receivers whose messages become available at given times: `after`, `at`, `tick` and [`Timer`].

use std::convert::identity;
use std::fmt;
use std::ops::Deref;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;

use super::os_threads::wake_all;
use super::receiver::{Receiver, Source};
use crate::kernel::{Key, Kind};
use crate::time::Instant;
use crate::{stall, task};

/// A timer that can be reset and stopped, like `time.Timer` and `time.Ticker` in Go.
///
/// A `Timer` dereferences to a [`Receiver`], so you can wait for it with `timer.recv()`, or with `recv(timer)` in a
/// [`select!`](crate::select!). Each time the timer fires, it delivers a *tick*, whose value is the time when it
/// was due. Clones refer to the same timer, so one task can wait on it while another resets it.
///
/// [`reset`](Self::reset) and [`stop`](Self::stop) discard any pending tick, so you never need to drain the
/// channel. However, they cannot cancel a tick that was already received. If a task receives a tick and then
/// acquires a lock, the timer may have been reset in between, so check under the lock that the timeout still
/// applies.
///
/// ```
/// # labrt::sim::run(labrt::sim::Config::with_seed(1), || {
/// use labrt::channel::{never, select};
/// use labrt::thread;
/// use labrt::time::{Duration, Instant, Timer, sleep};
///
/// let (start, second) = (Instant::now(), Duration::from_secs(1));
/// let election_timer = Timer::new(2 * second);
/// let handle = election_timer.clone();
/// thread::spawn(move || {
///     sleep(second);
///     handle.reset(2 * second); // a heartbeat has arrived
/// });
///
/// let shutdown = never::<()>();
/// select! {
///     recv(election_timer) -> _ => assert!(start.elapsed() >= 3 * second),
///     recv(shutdown) -> _ => unreachable!(),
/// }
/// # }).result.unwrap();
/// ```
#[derive(Clone)]
pub struct Timer {
    ticks: Arc<Ticks>,
    receiver: Receiver<Instant>,
}

impl Timer {
    /// Creates a timer that fires once, after `delay`.
    #[track_caller]
    pub fn new(delay: Duration) -> Self {
        Timer::with(Some(Instant::now() + delay), None)
    }

    /// Creates a timer that does not fire until it is reset.
    pub fn stopped() -> Self {
        Timer::with(None, None)
    }

    /// Creates a timer that fires every `period`. Missed ticks are skipped, as with [`tick`](super::tick).
    ///
    /// # Panics
    ///
    /// Panics if `period` is zero.
    #[track_caller]
    pub fn repeating(period: Duration) -> Self {
        assert_is_period(period);
        Timer::with(Some(Instant::now() + period), Some(period))
    }

    fn with(due: Option<Instant>, period: Option<Duration>) -> Self {
        let state = Mutex::new(State { due, period, alarms: Vec::new() });
        let ticks = Arc::new(Ticks { state, can_be_reset: true });
        let receiver = Receiver { source: Source::Timer(Arc::clone(&ticks), identity) };
        Timer { ticks, receiver }
    }

    /// Restarts the timer so that it fires after `delay`, even if it has already fired or been stopped. For a
    /// [`repeating`](Self::repeating) timer, `delay` also becomes the new period. Never blocks.
    ///
    /// Returns `true` if a tick was pending: either scheduled, or due but not yet received.
    ///
    /// # Panics
    ///
    /// Panics if the timer is repeating and `delay` is zero.
    #[track_caller]
    pub fn reset(&self, delay: Duration) -> bool {
        task::preemption_point();
        let due = Instant::now() + delay;
        let mut state = self.ticks.state.lock();
        if let Some(period) = &mut state.period {
            assert_is_period(delay);
            *period = delay;
        }
        let replaced = state.due.replace(due);

        // Waiting tasks will wake up at the old deadline anyway, so wake them now only if the new one is earlier.
        if replaced.is_none_or(|old| due < old) {
            for alarm in state.alarms.iter().filter_map(Weak::upgrade) {
                let _rung_already = alarm.ring.try_send(());
            }
            wake_all(self.ticks.key());
        }
        drop(state);
        stall::after(replaced.is_some())
    }

    /// Stops the timer until it is reset. Tasks waiting on the timer remain blocked. This call never blocks.
    ///
    /// Returns `true` if a tick was pending: either scheduled, or due but not yet received.
    #[track_caller]
    pub fn stop(&self) -> bool {
        task::preemption_point();
        let due = self.ticks.state.lock().due.take();
        stall::after(due.is_some())
    }
}

impl Deref for Timer {
    type Target = Receiver<Instant>;

    fn deref(&self) -> &Receiver<Instant> {
        &self.receiver
    }
}

impl fmt::Debug for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Timer").field("due", &self.ticks.due()).finish_non_exhaustive()
    }
}

#[track_caller]
fn assert_is_period(period: Duration) {
    assert!(!period.is_zero(), "the period of a ticker must not be zero");
}

/// A source of messages that become available at given times.
pub(super) struct Ticks {
    state: Mutex<State>,
    can_be_reset: bool,
}

struct State {
    /// The time of the next tick, or `None` if the timer is stopped or its only tick has been received.
    due: Option<Instant>,
    period: Option<Duration>,
    /// One alarm for each task that is waiting for this timer. Only waits in real time use alarms.
    alarms: Vec<Weak<Alarm>>,
}

impl Ticks {
    /// Creates a source that fires at `first`, and then every `period` if there is one. It cannot be reset.
    pub(super) fn fixed(first: Instant, period: Option<Duration>) -> Self {
        let state = State { due: Some(first), period, alarms: Vec::new() };
        Ticks { state: Mutex::new(state), can_be_reset: false }
    }

    /// Takes the next tick if it is due, and returns the time when it became due.
    pub(super) fn try_take(&self) -> Option<Instant> {
        let now = Instant::now();
        let mut state = self.state.lock();
        let at = state.due.filter(|at| *at <= now)?;
        state.due = state.period.map(|period| at.max(now) + period);
        Some(at)
    }

    pub(super) fn is_due(&self) -> bool {
        self.due().is_some_and(|due| due <= Instant::now())
    }

    /// Returns the time at which the next message is due.
    pub(super) fn due(&self) -> Option<Instant> {
        self.state.lock().due
    }

    /// Returns the key that simulated tasks wait on, so that a reset of this timer can wake them. Returns `None` if the
    /// timer cannot be reset.
    pub(super) fn wait_key(&self) -> Option<Key> {
        self.can_be_reset.then(|| self.key())
    }

    fn key(&self) -> Key {
        Key::of(&raw const self.state, Kind::Receive)
    }

    /// Registers `alarm`, so that it rings whenever a reset makes this timer fire earlier. The alarm stays registered
    /// until it is dropped.
    pub(super) fn watch(&self, alarm: &Arc<Alarm>) {
        let mut state = self.state.lock();
        state.alarms.retain(|alarm| alarm.strong_count() > 0);
        state.alarms.push(Arc::downgrade(alarm));
    }
}

/// Wakes a task that runs in real time when a timer that it is waiting for is reset.
pub(super) struct Alarm {
    ring: crossbeam_channel::Sender<()>,
    pub(super) rung: crossbeam_channel::Receiver<()>,
}

impl Alarm {
    pub(super) fn new() -> Arc<Self> {
        let (ring, rung) = crossbeam_channel::bounded(1);
        Arc::new(Alarm { ring, rung })
    }
}
