//! When a caller stops waiting for its entry.
//!
//! A partitioned leader does not notice that another was elected, so a caller must give up and ask another server. A
//! fixed timeout is enough for the lab. On a slow link, though, every retry would append another entry, and time out
//! like the first. So a caller gives up only once no majority has answered the leader for half a second.
//!
//! A follower is also silent while it saves to a slow disk. If an entry commits after its caller gave up on such a
//! silence, the limit doubles for the next half minute.

use std::time::Duration;

use labrpc::{ClientEnd, LastReply};
use labrt::time::Instant;

const SILENCE: Duration = Duration::from_millis(500);
const DOUBLED_FOR: Duration = Duration::from_secs(30);

pub(crate) struct Patience {
    /// Clones of Raft's ends for the other servers, which show who is answering it.
    others: Vec<ClientEnd>,
    /// A longer limit than [`SILENCE`], and when it was set.
    doubled: Option<(Duration, Instant)>,
    /// The limit at which the latest caller gave up, unless calls were failing: a partition says nothing about disks.
    too_short: Option<Duration>,
}

impl Patience {
    pub(crate) fn new(peers: &[ClientEnd], me: usize) -> Patience {
        let others = peers.iter().enumerate().filter(|(server, _)| *server != me);
        let others = others.map(|(_, end)| end.clone()).collect();
        Patience { others, doubled: None, too_short: None }
    }

    fn limit(&self) -> Duration {
        let current = self.doubled.filter(|(_, since)| since.elapsed() < DOUBLED_FOR);
        current.map_or(SILENCE, |(limit, _)| limit)
    }

    fn has_majority(&self, counts: impl Fn(&ClientEnd) -> bool) -> bool {
        self.others.iter().filter(|end| counts(end)).count() >= self.others.len().div_ceil(2)
    }

    /// Returns `true` if callers should ask another server, and so need no new entry either.
    pub(crate) fn is_over(&mut self) -> bool {
        let limit = self.limit();
        let is_over =
            !self.has_majority(|end| end.last_reply().is_some_and(|at| at.elapsed() < limit));
        if is_over {
            self.too_short =
                self.has_majority(|end| !end.has_failed_since_last_reply()).then_some(limit);
        }
        is_over
    }

    /// Records that an entry was committed after its caller had given up.
    pub(crate) fn on_late_commit(&mut self) {
        if let Some(limit) = self.too_short.take() {
            self.doubled = Some((2 * limit, Instant::now()));
        }
    }
}
