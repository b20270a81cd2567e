//! Checks that a server that has just answered its leader does not start an election (Raft 5.2; Figure 2,
//! "Followers").
//!
//! Messages are not read. An answer counts if both servers are in the same term when it is sent, and the
//! caller leads that term and led it when it made the call. This is plain data, like [`crate::elections`].

use labrt::time::Duration;
use raftapi::{ServerId, Term};

use crate::report::Failure;
use crate::text::{at, span};

/// No election timeout is shorter than this.
pub const SHORTEST_TIMEOUT: Duration = Duration::from_millis(100);

/// How long a server that has decided to campaign may still answer its leader, while it waits for its lock.
const DECIDED: Duration = Duration::from_millis(20);

/// How long an observation of a server's term is used before the server is observed again.
const AGAIN: Duration = Duration::from_millis(10);

/// The servers that made calls as leader, and the leader that each server has answered.
#[derive(Debug, Clone)]
pub struct Following {
    servers: Vec<Server>,
}

#[derive(Debug, Clone, Default)]
struct Server {
    /// The term that it leads, the first call that it surely made as leader, and when it was last
    /// seen to lead.
    leads: Option<(Term, u64, Duration)>,
    /// When it last received or finished handling a request, even one whose caller no longer waits.
    busy: Option<Duration>,
    /// Its last answer that surely went to the leader of its own term: the term, the leader, and when.
    followed: Option<(Term, ServerId, Duration)>,
    /// The newest term in which it asked for votes.
    campaigned: Option<Term>,
}

impl Following {
    /// Creates the record for a cluster of `servers`, before any call.
    pub fn new(servers: usize) -> Following {
        Following { servers: vec![Server::default(); servers] }
    }

    /// Records that a server sends AppendEntries. `state` returns a server's term and whether it leads, or
    /// `None` if it cannot be observed.
    pub fn calls(
        &mut self,
        server: ServerId,
        call: u64,
        state: impl FnOnce(ServerId) -> Option<(Term, bool)>,
        now: Duration,
    ) {
        let leads = &mut self.servers[server.0].leads;
        if leads.is_some_and(|(_, _, seen)| now < seen + AGAIN) {
            return;
        }
        *leads = match (state(server), *leads) {
            (Some((term, true)), Some((led, first, _))) if led == term => Some((term, first, now)),
            (Some((term, true)), _) => Some((term, call, now)),
            (Some((_, false)), _) => None,
            (None, known) => known,
        };
    }

    /// Records that a server receives or has handled another server's request.
    pub fn is_busy(&mut self, server: ServerId, now: Duration) {
        self.servers[server.0].busy = Some(now);
    }

    /// Records that a server sends its reply to AppendEntries.
    pub fn answers(
        &mut self,
        server: ServerId,
        (call, leader): (u64, ServerId),
        state: impl Fn(ServerId) -> Option<(Term, bool)>,
        now: Duration,
    ) {
        let leads = self.servers[leader.0].leads;
        let follower = &mut self.servers[server.0];
        follower.busy = Some(now);
        let Some((term, first, _)) = leads else { return };
        let is_known = follower
            .followed
            .is_some_and(|(of, whom, when)| (of, whom) == (term, leader) && now < when + AGAIN);
        // A leader leads until its term is over. So if it leads this term now, it also led it when it made the call.
        if call >= first
            && !is_known
            && state(server) == Some((term, false))
            && state(leader) == Some((term, true))
        {
            follower.followed = Some((term, leader, now));
        }
    }

    /// Records that a server asks for votes while it is in this term; `None` if it cannot be observed. Returns a
    /// failure if it has just followed a leader of this term, or of the one before.
    pub fn campaigns(
        &mut self,
        server: ServerId,
        term: Option<Term>,
        now: Duration,
    ) -> Result<(), Failure> {
        let it = &mut self.servers[server.0];
        let Some(term) = term else {
            // If it asks again later, it may have decided to campaign long before, so its earlier answers no
            // longer count.
            it.followed = None;
            return Ok(());
        };
        let again = it.campaigned.replace(term) == Some(term);
        let Some((followed, leader, when)) = it.followed else { return Ok(()) };
        let at_once = it.busy.is_some_and(|when| now < when + DECIDED);
        let of_this_term = term == followed || term.0.checked_sub(1) == Some(followed.0);
        if again || at_once || !of_this_term || now >= when + SHORTEST_TIMEOUT {
            return Ok(());
        }
        let [when, now] = [when, now].map(at);
        Err(Failure::liveness("a server started an election although it heard from its leader")
            .expected(format!(
                "a server starts no election within {} of an AppendEntries from the current leader \
                 (Raft 5.2, Figure 2, Followers)",
                span(SHORTEST_TIMEOUT)
            ))
            .observed(format!("{server} answered {leader}, which leads {followed}, {when}; it asked for votes in {term}, {now}"))
            .hint("what resets the election timer: any AppendEntries of the current term, no matter whom this server voted for, and even if the entries are rejected"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const S0: ServerId = ServerId(0);
    const S1: ServerId = ServerId(1);

    fn ms(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }

    /// Returns the state of a server: S0 leads T4, and S1 is in T4 as well.
    #[expect(clippy::unnecessary_wraps, reason = "not every look succeeds")]
    fn in_t4(server: ServerId) -> Option<(Term, bool)> {
        Some((Term(4), server == S0))
    }

    /// Creates a record in which S1 has answered the leader of T4 at 1 s and at 1.1 s.
    fn followed() -> Following {
        let mut following = Following::new(2);
        for (call, when) in [(7, 1000), (8, 1100)] {
            following.calls(S0, call, in_t4, ms(when));
            following.answers(S1, (call, S0), in_t4, ms(when));
        }
        following
    }

    #[test]
    fn a_follower_does_not_campaign() {
        let failure = followed().campaigns(S1, Some(Term(5)), ms(1150)).unwrap_err();
        assert_eq!(failure.title, "a server started an election although it heard from its leader");
        // It must not ask for pre-votes either.
        assert!(followed().campaigns(S1, Some(Term(4)), ms(1150)).is_err());
    }

    #[test]
    fn a_server_may_campaign_if_it_decided_before_it_answered_or_long_after() {
        // What happens after the answer at 1.1 s, and when S1 campaigns.
        let allowed: [(fn(&mut Following), _); 5] = [
            (|_| {}, 1200),
            (|_| {}, 1101),
            // It has asked before.
            (|following| following.campaigns(S1, Some(Term(5)), ms(1101)).unwrap(), 1121),
            (|following| following.campaigns(S1, None, ms(1101)).unwrap(), 1121),
            // It handles a second copy of a request.
            (|following| following.is_busy(S1, ms(1140)), 1141),
        ];
        for (event, when) in allowed {
            let mut following = followed();
            event(&mut following);
            following.campaigns(S1, Some(Term(5)), ms(when)).unwrap();
        }
    }

    #[test]
    fn only_an_answer_to_the_leader_of_the_servers_own_term_counts() {
        // An answer to a call that S0 made before it led, and one that S1 gives in a newer term.
        for (call, term_of_s1) in [(6, 4), (7, 5)] {
            let mut following = Following::new(2);
            following.calls(S0, 7, in_t4, ms(1000));
            let state =
                |server| if server == S1 { Some((Term(term_of_s1), false)) } else { in_t4(S0) };
            following.answers(S1, (call, S0), state, ms(1000));
            following.campaigns(S1, Some(Term(term_of_s1 + 1)), ms(1050)).unwrap();
        }
    }
}
