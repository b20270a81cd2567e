//! Links with a limited bandwidth, which the messages in transmission share equally, as TCP connections do.

use std::collections::BTreeMap;
use std::fmt;
use std::num::NonZeroU64;
use std::sync::{Arc, Weak};
use std::time::Duration;

use labrt::{event, sim};
use parking_lot::Mutex;

/// How much data a link carries in a second.
///
/// Set it with [`Network::set_bandwidth`] or [`Network::set_link_bandwidth`]. All messages that are being transmitted on
/// a link share its bandwidth equally. A small message therefore overtakes a large one, and two copies of a large one
/// both take twice as long. Only the encoded request or reply counts, without headers. With
/// [`keep_order`](crate::Network::keep_order), nothing overtakes, so a large request holds up the heartbeats behind it.
///
/// A message is transmitted first, and then meets the link's [`Conditions`]. So a lost message uses bandwidth too, but
/// the second copy of a duplicated one does not. A transmission continues if its link goes down or its sender crashes.
///
/// ```
/// use labrpc::Bandwidth;
///
/// assert_eq!(Bandwidth::megabits(4), Bandwidth::bytes(500_000));
/// assert_eq!(Bandwidth::kilobits(1500).to_string(), "1500 kbit/s");
/// ```
///
/// [`Network::set_bandwidth`]: crate::Network::set_bandwidth
/// [`Network::set_link_bandwidth`]: crate::Network::set_link_bandwidth
/// [`Conditions`]: crate::Conditions
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Bandwidth {
    bytes_per_second: NonZeroU64,
}

impl Bandwidth {
    /// No limit: a message takes no time to transmit. This is the default.
    pub const UNLIMITED: Bandwidth = Bandwidth::bytes(u64::MAX);

    /// Creates a bandwidth in bytes per second.
    ///
    /// # Panics
    ///
    /// Panics if it is zero.
    #[track_caller]
    pub const fn bytes(per_second: u64) -> Bandwidth {
        let zero = "a bandwidth cannot be zero: to stop all messages, take the link down";
        Bandwidth { bytes_per_second: NonZeroU64::new(per_second).expect(zero) }
    }

    /// Creates a bandwidth in kbit/s. Panics if it is zero.
    #[track_caller]
    pub const fn kilobits(per_second: u64) -> Bandwidth {
        Bandwidth::bytes(per_second.saturating_mul(125))
    }

    /// Creates a bandwidth in Mbit/s. Panics if it is zero.
    #[track_caller]
    pub const fn megabits(per_second: u64) -> Bandwidth {
        Bandwidth::bytes(per_second.saturating_mul(125_000))
    }
}

impl Default for Bandwidth {
    fn default() -> Bandwidth {
        Bandwidth::UNLIMITED
    }
}

impl fmt::Display for Bandwidth {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.bytes_per_second.get() {
            u64::MAX => f.write_str("unlimited"),
            bytes if bytes % 125_000 == 0 => write!(f, "{} Mbit/s", bytes / 125_000),
            bytes if bytes % 125 == 0 => write!(f, "{} kbit/s", bytes / 125),
            bytes => write!(f, "{bytes} B/s"),
        }
    }
}

/// What happens to a message once it has been transmitted.
type Transmitted = Box<dyn FnOnce() + Send>;

/// An amount of data in billionths of a byte, so that a bandwidth times nanoseconds is exact.
type Nanobytes = u128;

/// The messages that are being transmitted on one link.
///
/// The event for the next completion owns the pipe, and the link has only a weak reference. A strong one would be a
/// cycle, because each message keeps the network alive.
pub(crate) struct Pipe(Mutex<Transmissions>);

struct Transmissions {
    bandwidth: Bandwidth,
    /// How much a message would have transmitted if it had been in the pipe from the start. All advance equally fast.
    progress: Nanobytes,
    updated_at: Duration,
    /// Counts the changes to the pipe. Only the event of the latest change is valid.
    version: u64,
    /// Ordered by the value of `progress` at which the message is complete, and then by arrival.
    messages: BTreeMap<(Nanobytes, u64), Transmitted>,
}

impl Pipe {
    /// Returns the pipe of a link, or replaces it if it is gone.
    pub(crate) fn of(link: &mut Weak<Pipe>, bandwidth: Bandwidth) -> Arc<Pipe> {
        link.upgrade().unwrap_or_else(|| {
            let (progress, updated_at, version, messages) = Default::default();
            let empty = Transmissions { bandwidth, progress, updated_at, version, messages };
            let pipe = Arc::new(Pipe(Mutex::new(empty)));
            *link = Arc::downgrade(&pipe);
            pipe
        })
    }

    /// Transmits `bytes` bytes, and then calls `transmitted` in an event.
    pub(crate) fn send(self: Arc<Self>, bytes: usize, transmitted: Transmitted) {
        self.change(|pipe| {
            let end = pipe.progress + bytes as Nanobytes * 1_000_000_000;
            pipe.messages.insert((end, pipe.version), transmitted);
        });
    }

    pub(crate) fn set_bandwidth(self: Arc<Self>, bandwidth: Bandwidth) {
        self.change(|pipe| pipe.bandwidth = bandwidth);
    }

    /// Accounts for the time since the last change, makes this one, and schedules the next completion.
    fn change<T>(self: Arc<Self>, change: impl FnOnce(&mut Transmissions) -> T) -> T {
        let now = sim::elapsed();
        let mut pipe = self.0.lock();
        pipe.advance_to(now);
        pipe.version += 1;
        let result = change(&mut pipe);
        let (version, next) = (pipe.version, pipe.time_to_next());
        drop(pipe);
        if let Some(delay) = next {
            event::after(delay, move || self.complete(version));
        }
        result
    }

    fn complete(self: Arc<Self>, version: u64) {
        if self.0.lock().version != version {
            return;
        }
        let complete = self.change(|pipe| {
            let incomplete = pipe.messages.split_off(&(pipe.progress + 1, 0));
            std::mem::replace(&mut pipe.messages, incomplete)
        });
        for transmitted in complete.into_values() {
            transmitted();
        }
    }
}

impl Transmissions {
    fn rate(&self) -> Nanobytes {
        self.bandwidth.bytes_per_second.get().into()
    }

    fn advance_to(&mut self, now: Duration) {
        let carried = now.saturating_sub(self.updated_at).as_nanos() * self.rate();
        self.progress += carried.checked_div(self.messages.len() as u128).unwrap_or(0);
        self.updated_at = self.updated_at.max(now);
    }

    fn time_to_next(&self) -> Option<Duration> {
        let (&(end, _), _) = self.messages.first_key_value()?;
        let left = end.saturating_sub(self.progress) * self.messages.len() as u128;
        Some(Duration::from_nanos(u64::try_from(left.div_ceil(self.rate())).unwrap_or(u64::MAX)))
    }
}
