//! Checks that a server remembers its announced votes, even after a restart (Raft 5.2; Figure 2, "Persistent state").
//!
//! A voter announces its vote by granting a request. A candidate announces its vote for itself by requesting votes.
//! Once announced, a vote is a promise that must survive a crash.
//!
//! This module infers votes instead of decoding them from messages. It assumes that a reply grants a vote if two things
//! were true while the request was being handled: the server voted for the requester, and the server was handling no
//! other vote request.
//!
//! Like [`crate::elections`], this module only processes the observations that callers pass to it.

use labrecord::raft::titles;
use labrt::time::Duration;
use raftapi::{RaftView, ServerId, Term};

use crate::report::Failure;
use crate::text::at;
use crate::views::Seen;

/// The votes that servers have announced.
#[derive(Debug, Clone)]
pub(crate) struct Votes {
    servers: Vec<Voter>,
}

#[derive(Debug, Clone, Default)]
struct Voter {
    /// The server's latest announced vote (the one with the highest term), or `None` if it has never announced a vote.
    told: Option<Told>,
    /// The vote requests that the incarnation numbered `incarnation` has received but not yet replied to.
    asked: Vec<Asked>,
    incarnation: u32,
}

#[derive(Debug, Clone, Copy)]
struct Told {
    term: Term,
    candidate: ServerId,
    incarnation: u32,
    when: Duration,
}

#[derive(Debug, Clone, Copy)]
struct Asked {
    call: u64,
    /// The server's term and vote when the request arrived, or `None` if it had no view.
    before: Option<(Term, Option<ServerId>)>,
    /// `true` if no other request for the server's vote was being handled at the same time.
    alone: bool,
}

impl Votes {
    /// Creates an empty record for a cluster with the given number of servers.
    pub(crate) fn new(servers: usize) -> Votes {
        Votes { servers: vec![Voter::default(); servers] }
    }

    /// Records that a server received a request for its vote. `incarnation` is `None` if the server could not be
    /// observed.
    pub(crate) fn asked(
        &mut self,
        (server, incarnation): (ServerId, Option<u32>),
        call: u64,
        view: Option<&RaftView>,
    ) {
        let voter = &mut self.servers[server.0];
        if let Some(incarnation) =
            incarnation.filter(|incarnation| *incarnation != voter.incarnation)
        {
            voter.incarnation = incarnation;
            voter.asked.clear();
        }
        for request in &mut voter.asked {
            request.alone = false;
        }
        let before = view.map(|view| (view.current_term, view.voted_for));
        voter.asked.push(Asked { call, before, alone: voter.asked.is_empty() });
    }

    /// Records that a server replies to a vote request from `from`. Returns a failure if the reply announces a second
    /// vote in one term.
    ///
    /// `seen` is the server's state as it replies. It is `None` if the server does not implement `view`, or if the
    /// reply was discarded.
    pub(crate) fn answered(
        &mut self,
        server: ServerId,
        (call, from): (u64, ServerId),
        seen: Option<&Seen>,
    ) -> Result<(), Failure> {
        let asked = &mut self.servers[server.0].asked;
        let place = asked.iter().position(|request| request.call == call);
        let request = place.map(|place| asked.remove(place));
        let (Some(Asked { before: Some(before), alone: true, .. }), Some(seen)) = (request, seen)
        else {
            return Ok(());
        };
        let vote = (seen.view.current_term, seen.view.voted_for);
        if vote.1 == Some(from) && vote != before { self.tells(seen, from) } else { Ok(()) }
    }

    /// Records a server's request for votes. If the server has voted for itself, the request announces that vote.
    /// Returns a failure if the server has already announced a vote for another candidate in this term.
    pub(crate) fn asks(&mut self, seen: &Seen) -> Result<(), Failure> {
        let is_its_own = seen.view.voted_for == Some(seen.server);
        if is_its_own { self.tells(seen, seen.server) } else { Ok(()) }
    }

    /// Records that a server announces its vote in its current term.
    fn tells(&mut self, seen: &Seen, candidate: ServerId) -> Result<(), Failure> {
        let Seen { server, incarnation, when, .. } = *seen;
        let term = seen.view.current_term;
        let told = &mut self.servers[server.0].told;
        let Some(first) = told.filter(|told| told.term >= term) else {
            *told = Some(Told { term, candidate, incarnation, when });
            return Ok(());
        };
        if first.term > term || first.candidate == candidate {
            return Ok(());
        }
        let restarted =
            if first.incarnation == incarnation { "" } else { "; it was restarted in between" };
        let (first, second) = (describe(server, &first), name(server, candidate));
        let now = at(when);
        Err(Failure::safety("a server voted for two candidates in one term")
            .servers([server])
            .term(term)
            .expected(
                "a server votes at most once in each term, even after a crash (Raft 5.2, Figure 2)",
            )
            .observed(format!(
                "{first}, and voted for {second} in the same term, {now}{restarted}"
            )))
    }

    /// Checks a server's state when it sends a request or a reply, since the message depends on that state. Returns a
    /// failure if the server has forgotten a vote that an earlier incarnation announced.
    pub(crate) fn acts_on(&self, seen: &Seen) -> Result<(), Failure> {
        let Seen { server, ref view, .. } = *seen;
        let told = self.servers[server.0].told.filter(|told| told.incarnation != seen.incarnation);
        let Some(told) = told.filter(|told| view.current_term <= told.term) else { return Ok(()) };
        if view.current_term == told.term && view.voted_for == Some(told.candidate) {
            return Ok(());
        }
        let vote = view.voted_for.map_or("no vote".to_owned(), |candidate| {
            format!("a vote for {}", name(server, candidate))
        });
        let (told, term, now) = (describe(server, &told), view.current_term, at(seen.when));
        Err(Failure::safety(titles::VOTE_FORGOTTEN)
            .servers([server])
            .term(term)
            .expected("a server's vote and term survive a crash (Raft Figure 2, Persistent state)")
            .observed(format!("{told}; after a restart, it is in {term} with {vote}, {now}"))
            .hint("that the vote is saved before the reply is sent, and restored on startup"))
    }
}

fn describe(server: ServerId, Told { term, candidate, when, .. }: &Told) -> String {
    if *candidate == server {
        format!("{server} voted for itself in {term}, {}", at(*when))
    } else {
        format!("{server} granted its vote in {term} to {candidate}, {}", at(*when))
    }
}

fn name(server: ServerId, candidate: ServerId) -> String {
    if candidate == server { "itself".to_owned() } else { candidate.to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;

    const S0: ServerId = ServerId(0);
    const S1: ServerId = ServerId(1);
    const S2: ServerId = ServerId(2);

    /// Returns a view of S0, in this term and with this vote.
    fn shows(incarnation: u32, term: u64, voted_for: Option<ServerId>) -> Seen {
        let view = RaftView { current_term: Term(term), voted_for, ..RaftView::default() };
        Seen { server: S0, incarnation, view, when: Duration::from_secs(1) }
    }

    /// Records that the given incarnation of S0 grants its vote in T5 to S1.
    fn grants(votes: &mut Votes, incarnation: u32) -> Result<(), Failure> {
        votes.asked((S0, Some(incarnation)), 7, Some(&shows(incarnation, 4, None).view));
        votes.answered(S0, (7, S1), Some(&shows(incarnation, 5, Some(S1))))
    }

    #[test]
    fn a_granted_vote_outlives_a_crash() {
        let mut votes = Votes::new(3);
        grants(&mut votes, 1).unwrap();
        votes.acts_on(&shows(2, 5, Some(S1))).unwrap();
        votes.acts_on(&shows(2, 6, None)).unwrap();
        for forgot in [shows(2, 5, None), shows(2, 5, Some(S2)), shows(2, 4, None)] {
            let failure = votes.acts_on(&forgot).unwrap_err();
            assert_eq!(failure.title, "a vote was forgotten in a crash");
        }
    }

    #[test]
    fn a_candidates_own_vote_outlives_a_crash() {
        let mut votes = Votes::new(3);
        votes.asks(&shows(1, 5, Some(S0))).unwrap();
        assert!(votes.acts_on(&shows(2, 5, None)).is_err());
        let failure = grants(&mut votes, 2).unwrap_err();
        assert_eq!(failure.title, "a server voted for two candidates in one term");
        assert!(failure.observed.contains("restarted in between"), "{}", failure.observed);
    }

    #[test]
    fn unannounced_state_may_be_forgotten() {
        let mut votes = Votes::new(3);
        let in_t4 = shows(1, 4, None);
        // S0 crashed before it sent the reply.
        votes.asked((S0, Some(1)), 7, Some(&in_t4.view));
        votes.acts_on(&shows(2, 4, None)).unwrap();
        // Two requests overlap. S0 votes while handling request 9, but crashes before replying to it. Its reply to
        // request 8 is a refusal, and so does not announce the vote.
        votes.asked((S0, Some(2)), 8, Some(&in_t4.view));
        votes.asked((S0, Some(2)), 9, Some(&in_t4.view));
        votes.answered(S0, (8, S1), Some(&shows(2, 5, Some(S1)))).unwrap();
        votes.acts_on(&shows(3, 4, None)).unwrap();
        // A server that asks for pre-votes has not voted (dissertation 9.6).
        votes.asks(&shows(3, 4, Some(S1))).unwrap();
        votes.acts_on(&shows(4, 3, None)).unwrap();
    }
}
