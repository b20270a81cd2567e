//! Checks that a server does not start an election just after replying to its leader (Raft 5.2; Figure 2, "Followers").
//!
//! The check does not decode messages. It treats a reply as a reply to the leader only if both servers are in the same
//! term when the reply is sent, and the caller was that term's leader from the call until the reply.
//!
//! A vote request counts only if its contents are new. A server may retry a call long after its election has ended.
//!
//! Like [`crate::elections`], this module only processes the observations that callers pass to it.

use std::collections::VecDeque;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use labrecord::raft::hints;
use labrt::time::Duration;
use raftapi::harness::elections::SHORTEST_TIMEOUT;
use raftapi::{ServerId, Term};

use crate::report::Failure;
use crate::text::{at, span};

/// How long after handling a request a server may still start an election. The server may have decided on the election
/// earlier, and then kept replying to its leader while its election task waited for the lock.
const DECIDED: Duration = Duration::from_millis(20);

/// How long an observation of a server's term is cached before the server is observed again.
const AGAIN: Duration = Duration::from_millis(10);

/// The number of distinct vote requests that are remembered for each server. An isolated server needs minutes for this
/// many elections.
const REMEMBERED: usize = 1024;

/// Tracks which servers have made calls as leader, and which leader each server last replied to.
#[derive(Debug, Clone)]
pub(crate) struct Following {
    servers: Vec<Server>,
    /// The call number of the latest vote request that repeated an earlier one.
    last_repeat: Option<u64>,
}

#[derive(Debug, Clone, Default)]
struct Server {
    leadership: Option<Leadership>,
    /// The last time that the server received a request or finished handling one. This includes requests whose callers
    /// had given up.
    last_request_at: Option<Duration>,
    /// The server's most recent reply to its leader. A reply is recorded here only if the recipient is known to have
    /// been the leader of the server's term at that moment.
    last_answer: Option<Answer>,
    /// The newest term in which the server requested votes.
    campaigned_in: Option<Term>,
    /// Hashes of the server's distinct vote requests, newest first.
    vote_requests: VecDeque<u64>,
}

/// A term that a server was seen to lead.
#[derive(Debug, Clone, Copy)]
struct Leadership {
    term: Term,
    /// The number of the first call that the server is known to have made as leader of `term`.
    first_call: u64,
    last_seen_at: Duration,
}

/// A reply to the leader of a term.
#[derive(Debug, Clone, Copy)]
struct Answer {
    term: Term,
    leader: ServerId,
    at: Duration,
}

impl Following {
    /// Creates an empty tracker for a cluster with the given number of servers.
    pub(crate) fn new(servers: usize) -> Following {
        Following { servers: vec![Server::default(); servers], last_repeat: None }
    }

    /// Forgets a server's last reply to its leader, so that the server may start an election immediately without
    /// failing the check. Call this when the server has restarted or its clock has jumped.
    pub(crate) fn forget_answer(&mut self, server: ServerId) {
        self.servers[server.0].last_answer = None;
    }

    /// Records that `server` sends AppendEntries. The `state` callback returns a server's term and whether it is
    /// leader, or `None` if the server cannot be observed.
    pub(crate) fn on_append_sent(
        &mut self,
        server: ServerId,
        call: u64,
        state: impl FnOnce(ServerId) -> Option<(Term, bool)>,
        now: Duration,
    ) {
        let leadership = &mut self.servers[server.0].leadership;
        if leadership.is_some_and(|known| now < known.last_seen_at + AGAIN) {
            return;
        }
        let Some((term, leads)) = state(server) else { return };
        let first_call = match *leadership {
            Some(known) if known.term == term => known.first_call,
            _ => call,
        };
        *leadership = leads.then_some(Leadership { term, first_call, last_seen_at: now });
    }

    /// Records that `server` is handling a request from another server. Call this both when the request arrives and
    /// when its handler returns.
    pub(crate) fn on_request_handled(&mut self, server: ServerId, now: Duration) {
        self.servers[server.0].last_request_at = Some(now);
    }

    /// Records that `server` replies to an AppendEntries request from `leader`. `call` is the request's call number.
    pub(crate) fn on_append_answered(
        &mut self,
        server: ServerId,
        leader: ServerId,
        call: u64,
        state: impl Fn(ServerId) -> Option<(Term, bool)>,
        now: Duration,
    ) {
        self.on_request_handled(server, now);
        let Some(Leadership { term, first_call, .. }) = self.servers[leader.0].leadership else {
            return;
        };
        // The caller may not have been leader before `first_call`, so ignore earlier calls.
        if call < first_call {
            return;
        }
        let follower = &mut self.servers[server.0];
        let is_recent =
            |last: Answer| last.term == term && last.leader == leader && now < last.at + AGAIN;
        if follower.last_answer.is_some_and(is_recent) {
            return;
        }
        // The caller was already leader of `term` when it made the call, and a leader stays leader until its term ends.
        // So if the caller still leads `term` now, it was leader throughout the call.
        if state(server) == Some((term, false)) && state(leader) == Some((term, true)) {
            follower.last_answer = Some(Answer { term, leader, at: now });
        }
    }

    /// Records the contents of a vote request that `server` is sending.
    pub(crate) fn on_vote_sent(&mut self, server: ServerId, call: u64, contents: &[u8]) {
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(contents);
        let earlier = &mut self.servers[server.0].vote_requests;
        if earlier.contains(&hash) {
            self.last_repeat = Some(call);
        } else {
            earlier.truncate(REMEMBERED - 1);
            earlier.push_front(hash);
        }
    }

    /// Returns `true` if the sender of the vote request that is being sent has sent the same contents before, to any
    /// server. Such a request says nothing about the sender's present state.
    pub(crate) fn is_repeat(&self, call: u64) -> bool {
        self.last_repeat == Some(call)
    }

    /// Records that `server` requests votes. `term` is the server's current term, or `None` if it cannot be observed.
    ///
    /// Returns a failure if the server has just replied to the leader of `term` or of the term before it.
    pub(crate) fn on_vote_requested(
        &mut self,
        server: ServerId,
        term: Option<Term>,
        now: Duration,
    ) -> Result<(), Failure> {
        let candidate = &mut self.servers[server.0];
        let Some(term) = term else {
            // Without the term, we cannot tell whether a later request starts a new election or is a retry in this one.
            // Forget the server's last reply, so that a retry is not mistaken for a premature election.
            candidate.last_answer = None;
            return Ok(());
        };
        // Only the first request in a term shows when the server decided to start an election.
        if candidate.campaigned_in.replace(term) == Some(term) {
            return Ok(());
        }
        let Some(answer) = candidate.last_answer else { return Ok(()) };
        // Allow an election that starts just after a request was handled. The server may have decided on the election
        // before that request arrived, and then had to wait for the lock.
        if candidate.last_request_at.is_some_and(|at| now < at + DECIDED) {
            return Ok(());
        }
        // Compare the server's term with its term at the time of the reply. A pre-vote leaves the term unchanged, and a
        // real election adds one. Any other difference means that something else changed the term, so ignore the reply.
        if term != answer.term && term.0.checked_sub(1) != Some(answer.term.0) {
            return Ok(());
        }
        // The reply was long enough ago that the server's election timeout may have expired.
        if now >= answer.at + SHORTEST_TIMEOUT {
            return Ok(());
        }
        Err(campaigned_too_early(server, term, answer, now))
    }
}

fn campaigned_too_early(server: ServerId, term: Term, answer: Answer, now: Duration) -> Failure {
    let Answer { term: followed, leader, at: answered } = answer;
    Failure::liveness("a server started an election although it heard from its leader")
        .servers([leader, server])
        .term(term)
        .expected(format!(
            "a server does not start an election within {} of an AppendEntries from the current \
             leader (Raft 5.2, Figure 2, Followers)",
            span(SHORTEST_TIMEOUT)
        ))
        .observed(format!(
            "{server} replied to {leader}, the leader of {followed}, {}, but then asked for votes \
             in {term} {}",
            at(answered),
            at(now)
        ))
        .hint(hints::HEEDS_LEADER)
}

#[cfg(test)]
mod tests {
    use super::*;

    const S0: ServerId = ServerId(0);
    const S1: ServerId = ServerId(1);

    fn ms(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }

    /// Returns a server's term and whether it is leader, in a cluster where all servers are in T4 and S0 is the leader.
    #[expect(clippy::unnecessary_wraps, reason = "not every look succeeds")]
    fn in_t4(server: ServerId) -> Option<(Term, bool)> {
        Some((Term(4), server == S0))
    }

    /// Creates a tracker in which S1 has replied to the leader of T4 at 1 s and at 1.1 s.
    fn followed() -> Following {
        let mut following = Following::new(2);
        for (call, when) in [(7, 1000), (8, 1100)] {
            following.on_append_sent(S0, call, in_t4, ms(when));
            following.on_append_answered(S1, S0, call, in_t4, ms(when));
        }
        following
    }

    #[test]
    fn a_follower_does_not_campaign() {
        let failure = followed().on_vote_requested(S1, Some(Term(5)), ms(1150)).unwrap_err();
        assert_eq!(failure.title, "a server started an election although it heard from its leader");
        // A pre-vote request, which S1 sends while it is still in T4, is a violation too.
        assert!(followed().on_vote_requested(S1, Some(Term(4)), ms(1150)).is_err());
    }

    #[test]
    fn a_server_may_campaign_if_it_decided_before_it_answered_or_long_after() {
        // Each case is an event after the reply at 1.1 s, and the time at which S1 then requests votes.
        let allowed: [(fn(&mut Following), _); 6] = [
            (|following| following.forget_answer(S1), 1150),
            (|_| {}, 1200),
            (|_| {}, 1101),
            // S1 has already requested votes once, so the later request may be a retry.
            (|following| following.on_vote_requested(S1, Some(Term(5)), ms(1101)).unwrap(), 1121),
            (|following| following.on_vote_requested(S1, None, ms(1101)).unwrap(), 1121),
            // S1 has just handled a duplicate request.
            (|following| following.on_request_handled(S1, ms(1140)), 1141),
        ];
        for (event, when) in allowed {
            let mut following = followed();
            event(&mut following);
            following.on_vote_requested(S1, Some(Term(5)), ms(when)).unwrap();
        }
    }

    #[test]
    fn only_an_answer_to_the_leader_of_the_servers_own_term_counts() {
        // Two replies that do not count: one to a call that S0 made before it was leader, and one that S1 sends in a
        // newer term.
        for (call, term_of_s1) in [(6, 4), (7, 5)] {
            let mut following = Following::new(2);
            following.on_append_sent(S0, 7, in_t4, ms(1000));
            let state =
                |server| if server == S1 { Some((Term(term_of_s1), false)) } else { in_t4(S0) };
            following.on_append_answered(S1, S0, call, state, ms(1000));
            following.on_vote_requested(S1, Some(Term(term_of_s1 + 1)), ms(1050)).unwrap();
        }
    }
}
