//! Checks that a majority takes part in each election and each commit (Raft 5.2, 5.3).
//!
//! The checks do not decode messages, so they work for any design. They rely only on the fact that a server that has
//! received no message cannot have voted or stored an entry.
//!
//! Like [`crate::elections`], this module only processes the observations that callers pass to it.

use labrecord::raft::hints;
use labrt::collections::HashMap;
use labrt::time::Duration;
use raftapi::{EntryId, ServerId, Term};

use crate::report::Failure;
use crate::text::{at, list};

/// Tracks which servers have received messages, from whom, and when.
#[derive(Debug, Default)]
pub(crate) struct Majorities {
    servers: Vec<Server>,
    /// The entries that `start` has returned but no server has applied yet. Each maps to the server that accepted it
    /// and the time at which `start` was called.
    unapplied: HashMap<EntryId, (ServerId, Duration)>,
}

#[derive(Debug, Clone, Default)]
struct Server {
    /// A bit set of the servers from which this server has ever received a message.
    senders: u64,
    last_received_at: Option<Duration>,
}

impl Majorities {
    pub(crate) fn new(servers: usize) -> Majorities {
        Majorities { servers: vec![Server::default(); servers], ..Majorities::default() }
    }

    /// Disables all further checks. Call this when the tester no longer knows which servers are voters.
    pub(crate) fn give_up(&mut self) {
        *self = Majorities::default();
    }

    /// Records that a request or a reply has arrived.
    pub(crate) fn on_delivered(&mut self, from: ServerId, to: ServerId, now: Duration) {
        if let Some(receiver) = self.servers.get_mut(to.0) {
            receiver.senders |= 1 << from.0;
            receiver.last_received_at = Some(now);
        }
    }

    /// Checks that a new leader could have won its election. A server can have voted for the leader only if it has
    /// received a message from the leader at some time. Those servers and the leader must form a majority.
    pub(crate) fn on_leader(
        &self,
        leader: ServerId,
        term: Term,
        now: Duration,
    ) -> Result<(), Failure> {
        let has_heard = |server: &Server| (server.senders >> leader.0) & 1 == 1;
        let Some(others) = self.too_few(leader, has_heard) else { return Ok(()) };
        Err(Failure::safety("a leader that no majority has heard from")
            .servers([leader])
            .term(term)
            .expected("a server becomes leader only with the votes of a majority (Raft 5.2)")
            .observed(format!(
                "{leader} leads {term} {}; of the other servers, {others} had ever received a message from it",
                at(now)
            ))
            .hint(hints::COUNTED_VOTES))
    }

    /// Records that a call to `start` has returned this entry.
    pub(crate) fn on_accepted(&mut self, id: EntryId, leader: ServerId, called_at: Duration) {
        self.unapplied.insert(id, (leader, called_at));
    }

    /// Checks that a newly applied entry could have reached a majority. A server other than the leader can have the
    /// entry only if it has received a message since `start` was called.
    pub(crate) fn on_applied(&mut self, id: EntryId, now: Duration) -> Result<(), Failure> {
        let Some((leader, called_at)) = self.unapplied.remove(&id) else { return Ok(()) };
        let may_have_it = |server: &Server| server.last_received_at >= Some(called_at);
        let Some(others) = self.too_few(leader, may_have_it) else { return Ok(()) };
        Err(Failure::safety("a command was applied before a majority had received it")
            .servers([leader])
            .index(id.index)
            .expected("a command is applied only after a majority has stored it (Raft 5.3)")
            .observed(format!(
                "{leader} accepted {id} {}, and it had been applied {}; of the other servers, \
                 {others} had received a message in between",
                at(called_at),
                at(now)
            )))
    }

    /// Selects the servers other than `leader` that satisfy `took_part`. Returns `None` if they form a majority
    /// together with `leader`. Otherwise, lists the selected servers for the report, as in "none" or "only S1".
    fn too_few(&self, leader: ServerId, took_part: impl Fn(&Server) -> bool) -> Option<String> {
        let all = (0..self.servers.len()).map(ServerId);
        let others = all.filter(|server| *server != leader && took_part(&self.servers[server.0]));
        if 1 + others.clone().count() > self.servers.len() / 2 {
            return None;
        }
        Some(match &others.collect::<Vec<_>>()[..] {
            [] => "none".to_owned(),
            some => format!("only {}", list(some)),
        })
    }
}

#[cfg(test)]
mod tests {
    use raftapi::LogIndex;

    use super::*;

    const S0: ServerId = ServerId(0);
    const ENTRY: EntryId = EntryId { term: Term(1), index: LogIndex(1) };

    fn ms(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }

    #[test]
    fn half_of_the_servers_elect_no_leader() {
        let mut majorities = Majorities::new(4);
        majorities.on_delivered(S0, ServerId(1), ms(1));
        majorities.on_delivered(ServerId(3), ServerId(2), ms(1));
        let failure = majorities.on_leader(S0, Term(1), ms(2)).unwrap_err();
        assert!(failure.observed.contains("only S1 had ever received"), "{}", failure.observed);

        majorities.on_delivered(S0, ServerId(2), ms(3));
        majorities.on_leader(S0, Term(1), ms(4)).unwrap();
    }

    #[test]
    fn only_a_message_after_the_start_can_carry_a_command() {
        for (received_at, is_allowed) in [(9, false), (11, true)] {
            let mut majorities = Majorities::new(3);
            majorities.on_accepted(ENTRY, S0, ms(10));
            majorities.on_delivered(S0, ServerId(1), ms(received_at));
            assert_eq!(majorities.on_applied(ENTRY, ms(12)).is_ok(), is_allowed);
        }
    }
}
