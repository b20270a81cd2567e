//! The explorer's model of a run, and the two hashes that identify a state: an exact one and a coarse *outline*.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash, Hasher as _};

use labrpc::{Decision, MessageKind};
use labrt::collections::FixedHasher;
use labrt::sim::Gap;
use labrt::time::Duration;
use labtester::forced::Trigger;
use raftapi::{EntryId, FollowerView, RaftView, RoleView, ServerId, Term};

use super::outages::Outages;
use super::shape::Log;

/// How long a server stays *deaf* (all requests to it are dropped) after `Choice::Deafen`. It recovers sooner if it
/// starts an election.
const DEAF: Duration = Duration::from_secs(3);

/// The current state of the run. Its lock is held only briefly, and never while a task waits.
#[derive(Default)]
pub(super) struct RunState {
    pub(super) over: bool,
    pub(super) points: u32,
    /// The time of the last *choice point*: an event at which the search can force a fault. Opportunities to preempt a
    /// task between critical sections do not count.
    pub(super) last_change_at: Duration,
    /// The gaps between critical sections that have been offered to the search as places to preempt a task. The list is
    /// cleared whenever `last_change_at` is updated.
    pub(super) gaps: Vec<(ServerId, Gap)>,
    /// The hash of the last message for each sender, receiver, message kind and method.
    pub(super) last: BTreeMap<(ServerId, ServerId, MessageKind, &'static str), u64>,
    /// The caller, callee and method of each request that awaits a reply. Repeats of the previous request are not
    /// recorded.
    pub(super) unanswered: BTreeSet<(ServerId, ServerId, &'static str)>,
    /// The message that is being sent, unless `record_message` classed it as a repeat.
    pub(super) leaving: Option<Message>,
    /// The messages in flight, keyed by call number. A message is omitted if `record_message` found it to be a repeat.
    pub(super) flying: BTreeMap<u64, Message>,
    pub(super) down: Option<ServerId>,
    pub(super) outages: Outages,
    /// When the last choice was forced.
    pub(super) forced_at: Duration,
    /// A cached summary of how the servers' logs differ from each other, or `None` if it must be recomputed.
    pub(super) shape: Option<u64>,
    /// The number of commands that the scenario has submitted.
    pub(super) given: u32,
    pub(super) servers: Vec<Server>,
}

/// A message that one server is about to send to another.
pub(super) struct Sent {
    pub(super) from: ServerId,
    pub(super) to: ServerId,
    pub(super) kind: MessageKind,
    pub(super) method: &'static str,
    pub(super) hash: u64,
}

#[derive(Clone, Copy)]
pub(super) struct Message {
    pub(super) hash: u64,
    pub(super) kind: MessageKind,
    pub(super) to: ServerId,
    /// The sender's term when it sent the message.
    pub(super) term: Term,
    pub(super) is_late: bool,
}

#[derive(Clone, Default)]
pub(super) struct Server {
    /// A hash of the contents of the server's disk.
    pub(super) disk: u64,
    /// The number of saves that have changed the server's disk.
    pub(super) changes: u64,
    /// The time at which the server was deafened, or `None` if it receives requests normally.
    pub(super) deaf: Option<Duration>,
    /// The server's term when it was last observed. `leads` and `view` come from the same observation.
    pub(super) term: Term,
    pub(super) leads: bool,
    pub(super) view: Option<RaftView>,
    /// A summary of the server's log. It is kept while the server is down.
    pub(super) log: Log,
    /// The last entry that the server's current incarnation has applied.
    pub(super) applied: EntryId,
    /// The last message that the server's current incarnation has received, not counting repeats of earlier messages.
    pub(super) received: Option<Message>,
}

impl RunState {
    /// Records a message, and returns `true` if it is new rather than a repeat. A message is new if it differs from the
    /// previous message with the same sender, receiver, kind and method. The reply to a new request is also new.
    pub(super) fn record_message(&mut self, sent: &Sent) -> bool {
        let Sent { from, to, kind, method, hash } = *sent;
        let differs = self.last.insert((from, to, kind, method), hash) != Some(hash);
        if kind == MessageKind::Reply {
            return self.unanswered.remove(&(to, from, method)) || differs;
        }
        if differs {
            self.unanswered.insert((from, to, method));
        }
        differs
    }

    /// Returns what happens to this message because of a previously forced fault, or `None` if no such fault applies.
    /// Two faults can apply: the receiver may be deaf (it loses all requests), or the link may have an outage.
    pub(super) fn blocking_fault(&mut self, sent: &Sent, now: Duration) -> Option<Decision> {
        let deaf = &mut self.servers[sent.to.0].deaf;
        deaf.take_if(|since| *since + DEAF < now);
        if sent.kind == MessageKind::Request && deaf.is_some() {
            return Some(Decision::Lost);
        }
        self.outages.decide(sent.from, sent.to, now)
    }

    /// Records that a new message is about to be sent, so that it can be tracked while in flight.
    pub(super) fn track_in_flight(&mut self, sent: &Sent, decision: Decision) {
        let Sent { from, to, kind, hash, .. } = *sent;
        let term = self.servers[from.0].term;
        let is_late = matches!(decision, Decision::Late(_));
        self.leaving = Some(Message { hash, kind, to, term, is_late });
    }

    /// Returns `true` if `server` is isolated, and another server has applied an entry whose term is newer than any in
    /// `server`'s log.
    pub(super) fn is_left_behind(&self, server: ServerId) -> bool {
        let last = self.servers[server.0].last();
        self.outages.isolates(server)
            && self.servers.iter().any(|other| other.applied.term > last.term)
    }

    /// Returns the exact state hash, which covers the event `what` and everything that can be observed about the
    /// cluster.
    pub(super) fn exact(&self, what: Trigger) -> u64 {
        let of_server = |server: &Server| {
            let shown = hash_of(&(server.term, server.leads, server.view.as_ref().map(contents)));
            (server.disk, shown, server.applied, server.deaf.is_some())
        };
        let servers: Vec<_> = self.servers.iter().map(of_server).collect();
        let flying = self.flying.values().fold(0, |sum, message| message.hash.wrapping_add(sum));
        let content = match what {
            Trigger::Message { kind, method, from, to } => self.last.get(&(from, to, kind, method)),
            _ => None,
        };
        hash_of(&(servers, flying, self.down, self.given, what.unnumbered(), content))
    }

    /// Returns the *outline* of the current state. This is a coarse hash of the event `what`, the servers involved in
    /// it, and a few facts about the other servers.
    ///
    /// It omits server IDs, and records only how terms and indexes compare, not their values. That keeps the number of
    /// distinct outlines small, so that reaching a new one is significant.
    pub(super) fn outline(&self, what: Trigger) -> u64 {
        let (event, peer) = match what {
            Trigger::Message { kind, method, to, .. } => (hash_of(&(kind, method)), Some(to)),
            Trigger::Answered { caller, method, .. } => (hash_of(method), Some(caller)),
            Trigger::Gap { gap, .. } => (hash_of(&(gap.after.line(), gap.before.line())), None),
            Trigger::Saved { .. } => (0, None),
            Trigger::Applied { .. } => (1, None),
            Trigger::Client { kind, .. } => (2 + kind as u64, None),
        };
        let own = &self.servers[what.server().0];
        let peer = peer.map(|peer| {
            let peer = &self.servers[peer.0];
            let (ours, theirs) = (own.last(), peer.last());
            (
                peer.outline(),
                own.term.cmp(&peer.term),
                ours.term.cmp(&theirs.term),
                ours.index.cmp(&theirs.index),
            )
        });
        let incoming = self.flying.values().filter(|message| message.to == what.server());
        let others = (
            self.servers.iter().any(|other| other.term > own.term),
            self.down.is_some() || self.outages.end().is_some(),
            incoming.map(|message| message.term).max().map(|term| term.cmp(&own.term)),
        );
        hash_of(&(event, own.outline(), peer, others))
    }
}

impl Server {
    fn last(&self) -> EntryId {
        self.view.as_ref().map_or(self.applied, RaftView::last)
    }

    fn outline(&self) -> impl Hash {
        let last = self.last();
        let shown = self.view.as_ref().map(|view| {
            (
                view.role == RoleView::Candidate,
                view.commit_index < last.index,
                view.entries.is_empty(),
            )
        });
        let received = self.received.map(|message| (message.is_late, message.term < self.term));
        (self.leads, last.term == self.term, shown, received)
    }
}

fn contents(view: &RaftView) -> impl Hash {
    let role = match view.role {
        RoleView::Follower { leader } => (0, leader),
        RoleView::Candidate => (1, None),
        RoleView::Leader => (2, None),
    };
    let follower = |f: &FollowerView| (f.server, f.next_index, f.match_index);
    let followers: Vec<_> = view.followers.iter().map(follower).collect();
    let log = (view.last_included, &view.entries, view.commit_index, view.last_applied);
    (role, view.voted_for, log, followers)
}

pub(super) fn hash_of(value: &(impl Hash + ?Sized)) -> u64 {
    let mut hasher = FixedHasher::default();
    value.hash(&mut hasher);
    hasher.finish()
}
