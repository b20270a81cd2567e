//! When a caller stops waiting for its entry.
//!
//! A partitioned leader does not notice that another was elected, so a caller must give up and ask another server. A
//! fixed timeout is enough for the lab. On a slow link, though, every retry would append another entry, and time out
//! like the first. So after half a second, a caller gives up only if no majority has answered the leader for as long.
//! The leader then refuses new operations until the next commit or term, so that no retries pile up in its log.
//!
//! A follower is also silent while it saves to a slow disk. If an entry commits after a caller gave up on such a
//! silence, the limit doubles, until no commit has needed that for half a minute.

use std::time::{Duration, Instant};

use labrpc::{ClientEnd, LastReply};
use raft::Term;

const SILENCE: Duration = Duration::from_millis(500);
const DOUBLED_FOR: Duration = Duration::from_secs(30);

#[derive(Debug)]
pub(crate) struct Patience {
    /// Clones of Raft's ends for the other servers, which show who is answering it. One-way messages do not show.
    others: Vec<ClientEnd>,
    /// The limit that a commit last needed, and when.
    needed: (Duration, Instant),
    /// The limit at which the latest caller gave up, unless calls were failing: a partition says nothing about disks.
    too_short: Option<Duration>,
    /// The term in which a caller gave up, if nothing has been committed since.
    stuck_in: Option<Term>,
}

impl Patience {
    pub(crate) fn new(peers: &[ClientEnd], me: usize) -> Patience {
        let others = peers.iter().enumerate().filter(|(server, _)| *server != me);
        let others = others.map(|(_, end)| end.clone()).collect();
        Patience { others, needed: (SILENCE, Instant::now()), too_short: None, stuck_in: None }
    }

    /// Returns the limit for a caller that has waited `since` then. It does not expire during the wait.
    fn limit(&self, since: Instant) -> Duration {
        let (limit, needed_at) = self.needed;
        if since < needed_at + DOUBLED_FOR { limit } else { SILENCE }
    }

    fn has_majority(&self, counts: impl Fn(&ClientEnd) -> bool) -> bool {
        self.others.iter().filter(|end| counts(end)).count() >= self.others.len().div_ceil(2)
    }

    /// Returns `true` if another entry would only queue up behind an abandoned one. `term` returns Raft's term.
    pub(crate) fn is_stuck(&self, term: impl FnOnce() -> Term) -> bool {
        self.stuck_in.is_some_and(|stuck_in| stuck_in == term())
    }

    /// Decides whether a caller gives up on an entry of `term`, for which it has waited `since` then.
    pub(crate) fn gives_up(&mut self, term: Term, since: Instant) -> bool {
        let limit = self.limit(since);
        let answers = |end: &ClientEnd| end.last_reply().is_some_and(|at| at.elapsed() < limit);
        if since.elapsed() < limit || self.has_majority(answers) {
            return false;
        }
        self.stuck_in = Some(term);
        self.too_short =
            self.has_majority(|end| !end.has_failed_since_last_reply()).then_some(limit);
        true
    }

    /// Records the commit of an entry of `term`, which was appended at `since`.
    pub(crate) fn on_commit(&mut self, term: Term, since: Instant) {
        let needed = if self.stuck_in.take() == Some(term) {
            self.too_short.map(|limit| 2 * limit)
        } else {
            Some(self.limit(since)).filter(|&limit| 2 * since.elapsed() >= limit)
        };
        if let Some(limit) = needed {
            self.needed = (limit, Instant::now());
        }
    }
}

#[cfg(test)]
mod tests {
    use std::thread::sleep;

    use labrt::sim;

    use super::*;

    /// A Raft that sends one-way messages never gets a reply, and still commits. One of two servers is no majority.
    #[test]
    fn silence_refuses_callers_only_until_the_next_commit_or_term() {
        let run = sim::run(sim::Config::with_seed(1), || {
            let (network, me) = (labrpc::Network::new(), labrt::node::Node::current());
            let ends = ["S0", "S1"].map(|server| network.client_end(&me, server));
            let (mut patience, since) = (Patience::new(&ends, 0), Instant::now());
            sleep(SILENCE);
            assert!(!patience.is_stuck(|| Term(1)) && patience.gives_up(Term(1), since));
            assert!(patience.is_stuck(|| Term(1)) && !patience.is_stuck(|| Term(2)));
            patience.on_commit(Term(2), Instant::now());
            assert!(!patience.is_stuck(|| Term(1)) && patience.limit(Instant::now()) == SILENCE);
        });
        run.result.unwrap();
    }
}
