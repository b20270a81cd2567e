//! Runs elections one message hop at a time.

use labrpc::MessageKind;
use labrt::time::Duration;
use labtester::Cluster;
use labtester::cluster::LinkConditions;
use raftapi::{ServerId, Term};

use crate::generated::clocks::hurry;
use crate::generated::links::{HELD, MOMENT, hasten, links};

/// The hops of an election and its first heartbeat: pre-votes, votes and heartbeats, each with a reply.
pub(in crate::generated) const HOPS: usize = 6;

/// Time for a server to handle a message, unless it polls.
const HANDLING: Duration = Duration::from_micros(500);

/// A network that holds back every message until the scenario delivers it.
pub(in crate::generated) struct SteppedNetwork<'a> {
    pub(in crate::generated) cluster: &'a Cluster,
    held: LinkConditions,
}

impl<'a> SteppedNetwork<'a> {
    pub(in crate::generated) fn new(cluster: &'a Cluster) -> SteppedNetwork<'a> {
        SteppedNetwork {
            cluster,
            held: cluster.hold_back_messages_on(links(cluster, |_, _| true), HELD),
        }
    }

    /// Restores the links, and delivers the remaining messages.
    pub(in crate::generated) fn finish(self) {
        drop(self.held);
        hasten(self.cluster, |_, _, _| true);
    }

    /// Returns a server's term. This may block while one of its tasks is paused.
    pub(in crate::generated) fn term(&self, server: ServerId) -> Term {
        self.cluster.look(server).unwrap_or_default().0
    }

    /// Delivers the pending requests from `caller` to `peers`, and their pending replies. Returns `false` if there are none.
    pub(in crate::generated) fn hop(&self, caller: ServerId, peers: &[ServerId]) -> bool {
        let answers_are_calls = self.cluster.answers_are_calls();
        let deliver = || {
            let delivered = hasten(self.cluster, |kind, from, to| {
                let is_request = kind != MessageKind::Reply;
                from == caller && peers.contains(&to) && (is_request || answers_are_calls)
                    || to == caller && peers.contains(&from) && (!is_request || answers_are_calls)
            });
            delivered > 0
        };
        if !deliver() {
            // Some designs send only on their next tick.
            self.cluster.sleep(MOMENT);
            if !deliver() {
                return false;
            }
        }
        self.cluster.sleep(HANDLING);
        true
    }

    /// Delivers hops until `is_done` returns `true` or nothing is pending.
    pub(in crate::generated) fn exchange_until(
        &self,
        caller: ServerId,
        peers: &[ServerId],
        is_done: impl Fn() -> bool,
    ) {
        for _ in 0..HOPS {
            if is_done() || !self.hop(caller, peers) {
                return;
            }
        }
    }

    pub(in crate::generated) fn exchange(&self, caller: ServerId, peers: &[ServerId]) {
        self.exchange_until(caller, peers, || false);
    }

    /// Expires a server's election timer until it reaches `term`. Its vote requests stay pending, but pre-votes reach `voters`.
    pub(in crate::generated) fn nominate(
        &self,
        candidate: ServerId,
        term: Term,
        voters: &[ServerId],
    ) {
        // No scenario leaves a server further behind.
        for _ in 0..4 {
            let Some((before, false)) = self.cluster.look(candidate) else { return };
            if before >= term {
                return;
            }
            hurry(self.cluster, candidate);
            self.exchange_until(candidate, voters, || self.term(candidate) > before);
        }
    }

    /// Lets a server ask for votes in `term`. If it wins, its heartbeats stay pending.
    pub(in crate::generated) fn campaign(
        &self,
        candidate: ServerId,
        term: Term,
        voters: &[ServerId],
    ) {
        self.nominate(candidate, term, voters);
        self.exchange_until(candidate, voters, || self.cluster.leads(candidate));
    }

    /// Tries to make a server the leader of all others, with no message pending. Returns its term.
    pub(in crate::generated) fn install_leader(&self, leader: ServerId) -> Term {
        let others = self.cluster.all_but(&[leader]);
        self.drop_pending();
        // The first attempts may only tell it about a newer term.
        for _ in 0..3 {
            hurry(self.cluster, leader);
            self.exchange(leader, &others);
            if self.cluster.leads(leader) {
                break;
            }
        }
        self.term(leader)
    }

    /// Loses all pending messages.
    pub(in crate::generated) fn drop_pending(&self) {
        if hasten(self.cluster, |_, _, _| true) > 0 {
            self.cluster.partition(|server| server.0);
            self.cluster.sleep(HANDLING);
            self.cluster.heal();
        }
    }
}
