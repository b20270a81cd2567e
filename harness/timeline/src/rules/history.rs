//! What is known from the events and messages of a run so far.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use raftapi::{EntryId, LogIndex, ServerId, Term};

use crate::fields::{Fields, Method};
use crate::messages::{Message, Way, has_service};
use crate::model::{Event, EventKind, Micros, Run};
use crate::replay::{Replay, Server, State};

/// The first leader of each term. Election Safety (Raft 5.2) says that a leader has no [`rival`](Leaders::rival).
#[derive(Debug, Clone, Default)]
pub struct Leaders(BTreeMap<Term, Leader>);

/// The first server that was seen to lead a term.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Leader {
    /// The server.
    pub server: ServerId,
    /// When it was first seen to lead.
    pub since: Duration,
}

// The tester calls these after many messages. Inlined, they are optimized with it, which this crate is not.
impl Leaders {
    /// Records that a server leads a term. Returns `true` if it is the first that is seen to.
    #[inline]
    pub fn record(&mut self, term: Term, server: ServerId, now: Duration) -> bool {
        let is_first = !self.0.contains_key(&term);
        if is_first {
            self.0.insert(term, Leader { server, since: now });
        }
        is_first
    }

    /// Returns the first leader of a term.
    #[inline]
    pub fn of(&self, term: Term) -> Option<Leader> {
        self.0.get(&term).copied()
    }

    /// Returns each term that had a leader, in order, with its first one.
    pub fn all(&self) -> impl DoubleEndedIterator<Item = (Term, Leader)> {
        self.0.iter().map(|(term, leader)| (*term, *leader))
    }

    /// Returns the first leader of a term, unless that is this server.
    #[inline]
    pub fn rival(&self, term: Term, server: ServerId) -> Option<Leader> {
        self.of(term).filter(|first| first.server != server)
    }
}

#[derive(Default)]
pub(super) struct History {
    pub(super) replay: Replay,
    pub(super) has_service: bool,
    pub(super) leaders: Leaders,
    /// The first commit of each index.
    pub(super) committed: BTreeMap<LogIndex, Commit>,
    pub(super) servers: Vec<ServerHistory>,
}

#[derive(Clone, Copy)]
pub(super) struct Commit {
    pub(super) entry: EntryId,
    pub(super) by: ServerId,
    /// The term in which that server was then.
    pub(super) term: Term,
}

/// A message between a server and a peer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Contact {
    pub(super) peer: ServerId,
    pub(super) at: Micros,
}

/// What one server has sent and received, over all its restarts.
#[derive(Clone, Default)]
pub(super) struct ServerHistory {
    /// The terms in which it has asked for votes.
    pub(super) campaigns: BTreeSet<Term>,
    /// The newest term in any message to it.
    pub(super) newest_term: Term,
    /// When it was first observed in its present term.
    pub(super) entered_term: Option<Micros>,
    /// Since when it has saved a state that has not been observed yet, because its lock is held.
    pub(super) unobserved_since: Option<Micros>,
    /// The last request from the leader of its term.
    pub(super) heard_leader: Option<Contact>,
    pub(super) granted_vote: Option<Contact>,
    /// When it last received entries or a snapshot.
    pub(super) got_entries: Option<Micros>,
    pub(super) got_snapshot: Option<Micros>,
    /// The highest index that a snapshot which it was sent may include.
    pub(super) offered: LogIndex,
    /// When it first received a snapshot with each last index.
    pub(super) first_offers: BTreeMap<LogIndex, Micros>,
    /// The calls of leaders that have arrived and that it has not answered yet.
    pub(super) unanswered: BTreeSet<usize>,
    /// For each of its terms, the last request of an earlier term whose success arrived in it.
    pub(super) outdated_successes: BTreeMap<Term, Rc<Fields>>,
    /// The replies to its requests as the leader of the term in which it was when they arrived.
    answers: BTreeSet<Contact>,
}

impl ServerHistory {
    /// Returns `true` if this leader received a reply from the follower in this period.
    pub(super) fn was_answered(&self, peer: ServerId, when: &Range<Micros>) -> bool {
        let period = Contact { peer, at: when.start }..Contact { peer, at: when.end };
        self.answers.range(period).next().is_some()
    }
}

impl History {
    pub(super) fn new(run: &Run) -> History {
        History {
            replay: Replay::new(run.servers),
            has_service: has_service(run),
            servers: vec![ServerHistory::default(); run.servers],
            ..History::default()
        }
    }

    /// Records an event of a server, and returns what the server was before it.
    pub(super) fn record_event(&mut self, server: ServerId, event: &Event) -> Server {
        let old = self.replay.servers[server.0].clone();
        self.replay.step(event);
        let own = &mut self.servers[server.0];
        match event.what {
            EventKind::Crashed => own.unanswered.clear(),
            EventKind::State(_) => self.record_state(event.at, server, &old.memory),
            EventKind::Saved { .. } => {
                let disk = self.replay.servers[server.0].disk.as_ref();
                if disk.is_none_or(|disk| disk.last() != old.memory.last()) {
                    own.unobserved_since.get_or_insert(event.at);
                }
            }
            _ => {}
        }
        old
    }

    fn record_state(&mut self, at: Micros, server: ServerId, old: &State) {
        let new = &self.replay.servers[server.0].memory;
        let own = &mut self.servers[server.0];
        if own.unobserved_since.take().is_some_and(|since| since + 1_000 < at) {
            own.got_entries = Some(at); // it may have received anything in the meantime
        }
        if new.term != old.term {
            own.entered_term = Some(at);
        }
        if new.leads() {
            self.leaders.record(new.term(), server, Duration::from_micros(at));
        }
        for entry in new.committed_since(old) {
            let commit = Commit { entry, by: server, term: new.term() };
            self.committed.entry(entry.index).or_insert(commit);
        }
    }

    pub(super) fn record_message(&mut self, message: &Message) {
        let Message { at, way, server, other, .. } = *message;
        let request = &message.request;
        let term = self.replay.servers[server.0].memory.term();
        let reply_term = message.reply.term().unwrap_or_default();
        let contact = Contact { peer: other, at };
        let own = &mut self.servers[server.0];

        if message.method.is_of_leader() && matches!(way, Way::RequestArrives | Way::ReplyLeaves) {
            if message.method == Method::Install {
                own.got_snapshot = Some(at);
            }
            if request.has_entries() {
                own.got_entries = Some(at);
            }
        }
        match way {
            Way::RequestLeaves if message.method == Method::Vote => {
                own.campaigns.insert(request.term().unwrap_or(term));
            }
            Way::RequestLeaves => {}
            Way::RequestArrives => {
                own.newest_term = own.newest_term.max(request.term().unwrap_or_default());
                if let Some(last) = request.snapshot() {
                    own.first_offers.entry(last.index).or_insert(at);
                }
                if message.method == Method::Install {
                    own.offered = own.offered.max(request.reach());
                }
                if message.method.is_of_leader() {
                    own.unanswered.insert(message.call);
                    if request.term().is_none_or(|leads| leads >= term.max(reply_term)) {
                        own.heard_leader = Some(contact);
                    }
                }
            }
            Way::ReplyLeaves => {
                own.unanswered.remove(&message.call);
                if message.method == Method::Vote && message.reply.granted == Some(true) {
                    own.granted_vote = Some(contact);
                }
            }
            Way::ReplyArrives => {
                own.newest_term = own.newest_term.max(reply_term);
                // A vote, or a reply to a request of an earlier term, does not confirm a leader.
                if message.method.is_of_leader() && request.term().is_none_or(|it| it == term) {
                    own.answers.insert(contact);
                } else if message.accepts() == Some(true) {
                    own.outdated_successes.insert(term, Rc::clone(request));
                }
            }
        }
    }
}
