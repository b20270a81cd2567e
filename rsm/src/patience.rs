//! When a caller stops waiting for its entry.
//!
//! A partitioned leader does not notice that another was elected, so a caller must give up and ask another server. A
//! fixed timeout is enough for the lab. On a slow link, though, every retry would append another entry, and time out
//! like the first. So after half a second, a caller gives up only if no majority has answered the leader for as long.
//!
//! A follower is also silent while it saves to a slow disk. If an entry commits after its caller gave up on such a
//! silence, the limit doubles, until no commit has needed that for half a minute.

use std::time::Duration;

use labrpc::{ClientEnd, LastReply};
use labrt::time::Instant;
use raft::Term;

const SILENCE: Duration = Duration::from_millis(500);
const DOUBLED_FOR: Duration = Duration::from_secs(30);

pub(crate) struct Patience {
    /// Clones of Raft's ends for the other servers, which show who is answering it. One-way messages do not show.
    others: Vec<ClientEnd>,
    /// A longer limit than [`SILENCE`], and when it was last needed.
    doubled: Option<(Duration, Instant)>,
    /// The limit at which the latest caller gave up, unless calls were failing: a partition says nothing about disks.
    too_short: Option<Duration>,
    /// The term in which a caller gave up, if nothing has been committed since.
    stuck_in: Option<Term>,
}

impl Patience {
    pub(crate) fn new(peers: &[ClientEnd], me: usize) -> Patience {
        let others = peers.iter().enumerate().filter(|(server, _)| *server != me);
        let others = others.map(|(_, end)| end.clone()).collect();
        Patience { others, doubled: None, too_short: None, stuck_in: None }
    }

    /// Returns the limit for a caller that begins to wait now.
    pub(crate) fn limit(&self) -> Duration {
        let current = self.doubled.filter(|(_, since)| since.elapsed() < DOUBLED_FOR);
        current.map_or(SILENCE, |(limit, _)| limit)
    }

    fn has_majority(&self, counts: impl Fn(&ClientEnd) -> bool) -> bool {
        self.others.iter().filter(|end| counts(end)).count() >= self.others.len().div_ceil(2)
    }

    fn is_silent_for(&self, limit: Duration) -> bool {
        !self.has_majority(|end| end.last_reply().is_some_and(|at| at.elapsed() < limit))
    }

    /// Returns `true` if another entry would only queue up behind an abandoned one. `term` returns Raft's term.
    pub(crate) fn is_stuck(&self, term: impl FnOnce() -> Term) -> bool {
        self.stuck_in.is_some_and(|stuck_in| self.is_silent_for(SILENCE) && stuck_in == term())
    }

    /// Decides whether a caller gives up on an entry of `term`, once it has waited for `limit`.
    pub(crate) fn gives_up(&mut self, term: Term, limit: Duration) -> bool {
        let gives_up = self.is_silent_for(limit);
        if gives_up {
            self.stuck_in = Some(term);
            self.too_short =
                self.has_majority(|end| !end.has_failed_since_last_reply()).then_some(limit);
        }
        gives_up
    }

    /// Records that an entry was committed after this time, and whether its caller had given up.
    pub(crate) fn on_commit(&mut self, waited: Duration, is_late: bool) {
        self.stuck_in = None;
        let limit = match self.doubled {
            _ if is_late => self.too_short.take().map(|limit| 2 * limit),
            Some((limit, since)) if since.elapsed() < waited + DOUBLED_FOR => {
                (2 * waited >= limit).then_some(limit)
            }
            _ => None,
        };
        self.doubled = limit.map(|limit| (limit, Instant::now())).or(self.doubled);
    }
}

#[cfg(test)]
mod tests {
    use labrt::sim;

    use super::*;

    /// A Raft that sends one-way messages never gets a reply, and still commits.
    #[test]
    fn silence_refuses_callers_only_until_the_next_commit_or_term() {
        let run = sim::run(sim::Config::with_seed(1), || {
            let (network, me) = (labrpc::Network::new(), labrt::node::Node::current());
            let ends = ["S0", "S1", "S2"].map(|server| network.client_end(&me, server));
            let mut patience = Patience::new(&ends, 0);
            assert!(!patience.is_stuck(|| Term(1)));
            assert!(patience.gives_up(Term(1), SILENCE));
            assert!(patience.is_stuck(|| Term(1)) && !patience.is_stuck(|| Term(2)));
            patience.on_commit(SILENCE, true);
            assert!(!patience.is_stuck(|| Term(1)));
        });
        run.result.unwrap();
    }
}
