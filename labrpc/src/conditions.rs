//! The delays and fault probabilities that a test can configure, and the presets that the labs use.

use std::time::Duration;

/// An inclusive range from which delays are drawn uniformly.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DelayRange {
    /// The shortest delay.
    pub min: Duration,
    /// The longest delay; at least `min`.
    pub max: Duration,
}

impl DelayRange {
    /// No delay.
    pub const NONE: DelayRange = DelayRange::millis(0, 0);

    /// Creates a range in microseconds.
    pub const fn micros(min: u64, max: u64) -> DelayRange {
        DelayRange { min: Duration::from_micros(min), max: Duration::from_micros(max) }
    }

    /// Creates a range in milliseconds.
    pub const fn millis(min: u64, max: u64) -> DelayRange {
        DelayRange { min: Duration::from_millis(min), max: Duration::from_millis(max) }
    }
}

/// The delays and fault probabilities for one link, or for the whole network.
///
/// Apply them with [`Network::set_conditions`] or [`Network::set_link_conditions`]. Probabilities range from 0
/// (never) to 1 (always). Request settings apply to the link from the caller to the server, and reply settings to
/// the return link. Each message draws a random number for every kind of fault, so enabling one kind does not
/// change the others.
///
/// Start from a preset and override the fields that your test needs:
///
/// ```
/// use labrpc::{Conditions, DelayRange};
///
/// let lossy = Conditions { request_loss: 0.5, ..Conditions::reliable() };
/// let lab = Conditions::unreliable().with_long_delays().with_long_reordering();
/// assert_eq!(lab.no_path_delay, DelayRange::millis(0, 6999));
/// # let _ = lossy;
/// ```
///
/// [`Network::set_conditions`]: crate::Network::set_conditions
/// [`Network::set_link_conditions`]: crate::Network::set_link_conditions
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Conditions {
    /// Base latency of every request and reply. It is never zero in the presets. Each message draws its own delay, so
    /// messages can be reordered.
    pub delay: DelayRange,
    /// Additional delay for requests.
    pub extra_request_delay: DelayRange,
    /// Additional delay per full 1,000 bytes of a message. Messages do not slow each other down, as they do
    /// on a link with a limited [`Bandwidth`](crate::Bandwidth).
    pub per_kilobyte: Duration,
    /// Probability that a request is lost. The caller gets `NoReply` at the time when the request would have arrived.
    pub request_loss: f64,
    /// Probability that a request is delivered twice. The reply to the second copy is dropped.
    pub duplicate: f64,
    /// Additional delay for the second copy of a duplicated request.
    pub duplicate_delay: DelayRange,
    /// Probability that a request arrives very late. The caller gets `NoReply` as if the request had been lost, but
    /// the server still receives the request.
    pub late_request: f64,
    /// How much later than usual a late request arrives.
    pub late_request_delay: DelayRange,
    /// Probability that a reply is lost. The caller gets `NoReply` immediately.
    pub reply_loss: f64,
    /// Probability that a reply is delayed. A delayed reply always arrives, even if its server dies or its
    /// link goes down.
    pub late_reply: f64,
    /// How long a late reply is delayed. The distribution favours short delays: an upper bound is drawn uniformly
    /// between `min` and `max`, then the delay is drawn uniformly between `min` and that bound.
    pub late_reply_delay: DelayRange,
    /// How long a caller waits for `NoReply` if a message is undeliverable. A message is undeliverable if its link is
    /// down, or if no live server is registered under the destination name.
    pub no_path_delay: DelayRange,
}

impl Conditions {
    /// Returns the additional delay of a message of `bytes` bytes.
    pub(crate) fn transmission(&self, bytes: usize) -> Duration {
        self.per_kilobyte.saturating_mul(u32::try_from(bytes / 1000).unwrap_or(u32::MAX))
    }

    /// Returns the preset for a network without faults. Every message takes 0.1 to 0.5 ms, and a call over a link
    /// that is down fails within 99 ms.
    pub const fn reliable() -> Conditions {
        Conditions {
            delay: DelayRange::micros(100, 500),
            extra_request_delay: DelayRange::NONE,
            per_kilobyte: Duration::ZERO,
            request_loss: 0.0,
            duplicate: 0.0,
            duplicate_delay: DelayRange::millis(0, 5000),
            late_request: 0.0,
            late_request_delay: DelayRange::millis(200, 5000),
            reply_loss: 0.0,
            late_reply: 0.0,
            late_reply_delay: DelayRange::millis(200, 2199),
            no_path_delay: DelayRange::millis(0, 99),
        }
    }

    /// Returns the preset for a lossy network. It drops 10 % of requests and 10 % of replies, so 81 % of calls
    /// succeed. Requests also take up to 26 ms longer.
    pub const fn unreliable() -> Conditions {
        Conditions {
            extra_request_delay: DelayRange::millis(0, 26),
            request_loss: 0.1,
            reply_loss: 0.1,
            ..Conditions::reliable()
        }
    }

    /// Sets an additional delay for each 1,000 bytes of a message.
    #[must_use]
    pub const fn with_slow_links(self, per_kilobyte: Duration) -> Conditions {
        Conditions { per_kilobyte, ..self }
    }

    /// Makes calls over a link that is down take up to 7 s to fail. This exposes servers that call their peers
    /// sequentially.
    #[must_use]
    pub const fn with_long_delays(self) -> Conditions {
        Conditions { no_path_delay: DelayRange::millis(0, 6999), ..self }
    }

    /// Delays each reply with probability 2/3. The delay is 200 to 2199 ms, but short delays are more likely, so the
    /// mean is 0.7 s.
    #[must_use]
    pub const fn with_long_reordering(self) -> Conditions {
        Conditions { late_reply: 2.0 / 3.0, ..self }
    }

    /// Duplicates requests with the given probability. The second copy arrives up to 5 s later.
    #[must_use]
    pub const fn with_duplicates(self, probability: f64) -> Conditions {
        Conditions { duplicate: probability, ..self }
    }

    /// Delays requests by 0.2 to 5 s with the given probability. The caller of a delayed request gets `NoReply`
    /// instead of waiting for the reply.
    #[must_use]
    pub const fn with_late_requests(self, probability: f64) -> Conditions {
        Conditions { late_request: probability, ..self }
    }
}

/// The same as [`Conditions::reliable`].
impl Default for Conditions {
    fn default() -> Conditions {
        Conditions::reliable()
    }
}
