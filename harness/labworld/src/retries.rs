//! Detects a caller that retries failed calls in a tight loop.
//!
//! Only calls that fail because a message was lost are counted. A call over a disconnected link takes tens of
//! milliseconds to fail, which already throttles the caller.

use std::time::Duration;

use labrpc::NetEvent;

/// The longest gap between two lost messages in the same burst of retries.
///
/// If a message is lost on an otherwise reliable network, its call fails within `PAUSE / 2`. A gap longer than `PAUSE`
/// therefore means that the caller waited before retrying.
const PAUSE: Duration = Duration::from_millis(1);

/// How long a burst of failed calls must last to be reported. A correct solution's bursts are shorter, even when it
/// sends the requests for a thousand simultaneous commands.
pub const SHORTEST: Duration = Duration::from_millis(50);

/// A series of failed calls from one caller to one server, during which the caller did not pause and the test gave the
/// solution no new work.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Burst {
    pub caller: String,
    pub server: String,
    pub method: &'static str,
    pub calls: u64,
    pub began: Duration,
    pub ended: Duration,
}

impl Burst {
    /// Returns the time between the burst's first and last lost messages.
    pub fn length(&self) -> Duration {
        self.ended.saturating_sub(self.began)
    }
}

#[derive(Debug, Default)]
pub(crate) struct Retries {
    /// The bursts that are still in progress, and that the next lost message could extend.
    open: Vec<Burst>,
    /// The `work` argument of the latest call to `on_loss`. A different value means that the solution has new work.
    work: u64,
    longest: Option<Burst>,
}

impl Retries {
    /// Records a lost request or reply. `work` is a counter that increases whenever the test gives the solution
    /// something new to do.
    pub(crate) fn on_loss(&mut self, event: &NetEvent<'_>, work: u64) {
        let has_new_work = std::mem::replace(&mut self.work, work) != work;
        for burst in self.open.extract_if(.., |open| has_new_work || open.ended + PAUSE < event.at)
        {
            if self.longest.as_ref().is_none_or(|longest| longest.length() < burst.length()) {
                self.longest = Some(burst);
            }
        }

        let is_continued = |open: &&mut Burst| {
            (&*open.caller, &*open.server, open.method) == (event.from, event.to, event.method)
        };
        if let Some(burst) = self.open.iter_mut().find(is_continued) {
            burst.calls += 1;
            burst.ended = event.at;
        } else {
            self.open.push(Burst {
                caller: event.from.to_owned(),
                server: event.to.to_owned(),
                method: event.method,
                calls: 1,
                began: event.at,
                ended: event.at,
            });
        }
    }

    /// Returns the longest burst, if it has lasted for at least [`SHORTEST`].
    pub(crate) fn longest(&self) -> Option<Burst> {
        let longest = self.open.iter().chain(&self.longest).max_by_key(|burst| burst.length());
        longest.filter(|burst| burst.length() >= SHORTEST).cloned()
    }
}
