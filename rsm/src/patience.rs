//! When a caller stops waiting for its entry.
//!
//! A partitioned leader does not notice that another was elected, so a caller must give up and ask another server. A
//! fixed timeout is enough for the lab. On a slow link, though, every retry would append another entry, and time out
//! like the first. So a caller waits for as long as a majority keeps answering the leader.

use std::time::Duration;

use labrpc::{ClientEnd, LastReply};
use labrt::time::Instant;
use raft::{Raft, Term};

/// How long a majority must be silent before a caller gives up.
const MIN_SILENCE: Duration = Duration::from_millis(500);

/// The longest silence that is excused while calls are failing. So no earlier event can keep a client at a partitioned
/// leader for longer than this.
const MAX_FAILING_SILENCE: Duration = Duration::from_secs(4);

/// The longest silence that is excused while calls are only waiting.
const MAX_SILENCE: Duration = Duration::from_mins(10);

/// An isolated leader appends nothing more once callers have given up on this many bytes of commands. If it is still the
/// leader after the outage, it must replicate every retry before it can commit anything new.
const MAX_ABANDONED_BYTES: usize = 10_000;

pub(crate) struct Patience {
    /// Clones of Raft's ends for the other servers, which show who is answering it.
    others: Vec<ClientEnd>,
    /// The term of the last entry that this server appended. The other fields start over with each term.
    term: Term,
    silence: Duration,
    /// How far the last caller that gave up may raise `silence`. A partition says nothing about the disks.
    excusable: Duration,
    /// The size of the commands that callers have given up on since the last commit.
    abandoned_bytes: usize,
}

fn longest_silence(end: &ClientEnd) -> Duration {
    let is_waiting = end.last_reply().is_some() && !end.has_failed_since_last_reply();
    if is_waiting { MAX_SILENCE } else { MAX_FAILING_SILENCE }
}

impl Patience {
    pub(crate) fn new(peers: &[ClientEnd], me: usize) -> Patience {
        let others = peers.iter().enumerate().filter(|(server, _)| *server != me);
        let others = others.map(|(_, end)| end.clone()).collect();
        Patience {
            others,
            term: Term(0),
            silence: MIN_SILENCE,
            excusable: MIN_SILENCE,
            abandoned_bytes: 0,
        }
    }

    fn is_isolated(&self) -> bool {
        let is_answering = |end: &&ClientEnd| {
            let limit = self.silence.min(longest_silence(end));
            end.last_reply().is_some_and(|at| at.elapsed() < limit)
        };
        self.others.iter().filter(is_answering).count() < self.others.len().div_ceil(2)
    }

    /// Returns `true` if this server should not append another entry.
    pub(crate) fn is_backed_up(&self, raft: &Raft) -> bool {
        self.abandoned_bytes > MAX_ABANDONED_BYTES
            && self.is_isolated()
            && raft.get_state().0 == self.term
    }

    pub(crate) fn on_append(&mut self, term: Term) {
        if term != self.term {
            (self.term, self.silence, self.abandoned_bytes) = (term, MIN_SILENCE, 0);
        }
    }

    /// Decides whether a caller gives up, who has waited `since` then for a command of this many bytes.
    pub(crate) fn gives_up(&mut self, since: Instant, bytes: usize) -> bool {
        let gives_up =
            since.elapsed() >= self.silence.min(MAX_FAILING_SILENCE) && self.is_isolated();
        if gives_up {
            self.abandoned_bytes += bytes;
            self.excusable = self.others.iter().map(longest_silence).max().unwrap_or(MIN_SILENCE);
        }
        gives_up
    }

    pub(crate) fn on_commit(&mut self) {
        self.abandoned_bytes = 0;
    }

    /// Records that an entry was committed after its caller had given up. Followers with a slow disk are silent while
    /// they save an entry, so the retry needs more time.
    pub(crate) fn on_late_commit(&mut self) {
        self.silence = self.excusable.min(2 * self.silence).max(self.silence);
    }
}
