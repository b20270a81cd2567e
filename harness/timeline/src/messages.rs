//! The messages between servers, and what is known from them and from observed states.

use std::collections::BTreeSet;
use std::ops::Range;
use std::rc::Rc;

use crate::dialect::Dialect;
use crate::fields::{Entry, Words, plain};
use crate::model::{Call, EventKind, Leg, Micros, Role, Run};
use crate::replay::{Replay, State};
use crate::table::Table;

/// A message that leaves its sender or reaches its receiver.
pub(crate) struct Message {
    pub(crate) at: Micros,
    pub(crate) way: Way,
    /// The server at which this happens.
    pub(crate) server: usize,
    /// The server at the other end.
    pub(crate) other: usize,
    pub(crate) method: Method,
    pub(crate) request: Rc<Words>,
    /// The contents of the reply, even if this is the request. Without a reply, no field is set.
    pub(crate) reply: Rc<Words>,
    pub(crate) call: usize,
    /// When the request first arrived. Its handler may have run at any time from then until the reply left.
    pub(crate) came: Micros,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Way {
    RequestLeaves,
    RequestArrives,
    ReplyLeaves,
    ReplyArrives,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Method {
    Vote,
    Append,
    Install,
    Other,
}

impl Method {
    /// Returns the role of a method, if its name shows it.
    pub(crate) fn named(name: &str) -> Option<Method> {
        let name = plain(name.rsplit('.').next().unwrap_or(name));
        match () {
            () if name.contains("prevote") => Some(Method::Other), // a pre-vote changes nothing
            () if name.contains("append") => Some(Method::Append),
            () if name.contains("install") || name.contains("snap") => Some(Method::Install),
            () if name.contains("vote") => Some(Method::Vote),
            () => None,
        }
    }

    /// Returns `true` if only leaders make this call.
    pub(crate) fn leads(self) -> bool {
        matches!(self, Method::Append | Method::Install)
    }
}

/// A call between servers as it was at some time, with its contents parsed.
pub(crate) struct Exchange {
    /// The call, as an index into the run's calls.
    pub(crate) call: usize,
    pub(crate) from: usize,
    pub(crate) to: usize,
    pub(crate) method: Method,
    pub(crate) sent: Micros,
    /// When the request first arrived.
    pub(crate) arrived: Option<Micros>,
    pub(crate) request: Rc<Words>,
    /// When the reply left.
    pub(crate) replied: Option<Micros>,
    /// When the reply arrived.
    pub(crate) answered: Option<Micros>,
    pub(crate) reply: Rc<Words>,
}

impl Exchange {
    pub(crate) fn end(&self) -> u64 {
        self.request.reach()
    }

    /// Returns `true` if it was refused, and the caller learned of that.
    pub(crate) fn refused(&self) -> bool {
        self.answered.is_some() && accepts(&self.request, &self.reply) == Some(false)
    }

    /// Returns `true` if it was accepted, and the caller learned of that.
    pub(crate) fn accepted(&self) -> bool {
        self.answered.is_some() && accepts(&self.request, &self.reply) == Some(true)
    }
}

/// Returns whether a reply accepts the entries of a request, if that is known.
pub(crate) fn accepts(request: &Words, reply: &Words) -> Option<bool> {
    reply.success.or(reply.no_conflict.map(|fits| fits && reply.term == request.term))
}

/// Returns `true` if the servers use only the RPCs of the paper and pre-votes, with terms that can be read. Otherwise
/// they may have told each other anything.
pub(crate) fn are_understood(run: &Run, messages: &[Message]) -> bool {
    let is_understood = |message: &Message| match (message.method, message.way) {
        (Method::Other, _) => message.request.last.is_some(),
        (_, Way::ReplyLeaves) => message.reply.term.is_some(),
        _ => message.request.term.is_some(),
    };
    run.servers > 1 && messages.iter().all(is_understood)
}

/// Returns the calls between servers, as they were at the time `until`.
pub(crate) fn calls(run: &Run, until: Micros) -> Vec<Exchange> {
    let dialect = Dialect::of(run);
    let text = |leg: &Leg| run.contents.get(leg.content?).map(String::as_str);
    // Many messages have the same contents.
    let mut requests: Table<(Option<usize>, usize), (Method, Rc<Words>)> = Table::default();
    let mut replies: Table<(Option<usize>, usize), Rc<Words>> = Table::default();
    let by_then = |at: &Micros| *at <= until;
    let mut calls = Vec::new();
    for (number, call) in run.calls.iter().enumerate() {
        if call.from.max(call.to) >= run.servers || call.request.sent > until {
            continue;
        }
        let key = (call.request.content, call.method);
        if !requests.contains_key(&key) {
            let (role, words) =
                dialect.request(call.method, text(&call.request).unwrap_or_default());
            requests.insert(key, (role, Rc::new(words)));
        }
        let (role, request) = requests[&key].clone();
        let arrivals = call.request.arrived.iter().chain(&call.copies).copied();
        let reply = call.reply.as_ref().filter(|reply| reply.sent <= until);
        let mut words = |reply: &Leg| {
            let key = (reply.content, call.method);
            if !replies.contains_key(&key) {
                let words = dialect.reply(call.method, role, text(reply).unwrap_or_default());
                replies.insert(key, Rc::new(words));
            }
            Rc::clone(&replies[&key])
        };
        calls.push(Exchange {
            call: number,
            from: call.from,
            to: call.to,
            // A pre-vote changes nothing.
            method: if request.pre { Method::Other } else { role },
            sent: call.request.sent,
            arrived: arrivals.filter(by_then).min(),
            request,
            replied: reply.map(|reply| reply.sent),
            answered: reply.and_then(|reply| reply.arrived).filter(by_then),
            reply: reply.map(&mut words).unwrap_or_default(),
        });
    }
    calls
}

/// What a server had on its disk when it restarted.
pub(crate) struct Restored {
    pub(crate) term: u64,
    pub(crate) last: Option<Entry>,
}

/// Returns what servers have restarted with, by the time and the server.
pub(crate) fn restored(run: &Run) -> Table<(Micros, usize), Restored> {
    let mut restored = Table::default();
    if run.restarts.is_empty() {
        return restored;
    }
    let dialect = Dialect::of(run);
    for restart in &run.restarts {
        let method = run.methods.iter().position(|name| *name == restart.method);
        let last = method.and_then(|method| dialect.request(method, &restart.request).1.last);
        restored.insert((restart.at, restart.server), Restored { term: restart.term, last });
    }
    restored
}

/// Returns since when two servers have been running, and connected in both directions, at the time `now`. Returns `None`
/// if they are not.
pub(crate) fn reachable_since(run: &Run, ends: [usize; 2], now: Micros) -> Option<Micros> {
    let before = &run.events[..run.events.partition_point(|event| event.at <= now)];
    let mut since = 0;
    for [own, other] in [ends, [ends[1], ends[0]]] {
        let events = || before.iter().rev().filter(|event| event.server == Some(own));
        let link = events().find_map(|event| match event.what {
            EventKind::Link { to, up } if to == other => Some((event.at, up)),
            _ => None,
        });
        let life = events().find_map(|event| match event.what {
            EventKind::Started | EventKind::Resumed => Some((event.at, true)),
            EventKind::Crashed | EventKind::Paused => Some((event.at, false)),
            _ => None,
        });
        for (at, works) in link.into_iter().chain(life) {
            since = since.max(works.then_some(at)?);
        }
    }
    Some(since)
}

/// Returns the departures and arrivals of all messages between servers, in order of time.
pub(crate) fn messages(run: &Run) -> Vec<Message> {
    let mut messages = Vec::new();
    for Exchange { call, from, to, method, request, reply, arrived, .. } in calls(run, Micros::MAX)
    {
        let came = arrived.unwrap_or(0);
        let mut add = |at, way, server, other| {
            let (request, reply) = (Rc::clone(&request), Rc::clone(&reply));
            messages.push(Message { at, way, server, other, method, request, reply, call, came });
        };
        let Call { request, reply, copies, .. } = &run.calls[call];
        add(request.sent, Way::RequestLeaves, from, to);
        for at in request.arrived.iter().chain(copies) {
            add(*at, Way::RequestArrives, to, from);
        }
        if let Some(reply) = reply {
            add(reply.sent, Way::ReplyLeaves, to, from);
            if let Some(at) = reply.arrived {
                add(at, Way::ReplyArrives, from, to);
            }
        }
    }
    messages.sort_by_key(|message| (message.at, message.way, message.call));
    messages
}

/// What is known from the run so far.
#[derive(Default)]
pub(crate) struct History {
    pub(crate) replay: Replay,
    pub(crate) has_service: bool,
    /// The first server that was observed to lead each term.
    pub(crate) leaders: Table<u64, usize>,
    /// For each committed index: the entry's term, the server that committed it, and in which term.
    pub(crate) committed: Table<u64, (u64, usize, u64)>,
    /// Each term with the servers that asked for votes in it.
    pub(crate) asked: BTreeSet<(u64, usize)>,
    /// The newest term that each server was told of, and the highest index of any snapshot that it was sent.
    pub(crate) newest: Table<usize, u64>,
    pub(crate) offered: Table<usize, u64>,
    /// When each server first received a snapshot with each last index.
    pub(crate) first_offers: Table<(usize, u64), Micros>,
    /// For each leader and its term, the last success that arrived for a request of an earlier term.
    pub(crate) outdated: Table<(usize, u64), Rc<Words>>,
    /// The servers that have saved a state that has not been observed yet, because their lock is held, and since when.
    pub(crate) unobserved: Table<usize, Micros>,
    /// When each server was first observed in its term.
    pub(crate) entered: Table<usize, Micros>,
    /// When each server last received a request from the leader of its term, and from which server.
    pub(crate) led: Table<usize, (Micros, usize)>,
    /// When each server last received entries or a snapshot, and when it last received a snapshot.
    pub(crate) fed: Table<usize, Micros>,
    pub(crate) installs: Table<usize, Micros>,
    /// When each server last granted its vote, and to which candidate.
    pub(crate) granted: Table<usize, (Micros, usize)>,
    /// Each leader, a follower, and when the follower's reply to a request of the current term arrived.
    answered: BTreeSet<(usize, usize, Micros)>,
    /// Requests from leaders that have arrived and have not been answered yet, each with its receiver.
    pub(crate) open: Table<usize, usize>,
}

impl History {
    pub(crate) fn new(run: &Run) -> History {
        History {
            replay: Replay::new(run.servers),
            has_service: crate::rules::has_service(run),
            ..History::default()
        }
    }

    /// Records what the new state of a server shows. `old` is its previous state.
    pub(crate) fn observe(&mut self, at: Micros, server: usize, old: &State) {
        let new = &self.replay.servers[server].memory;
        if self.unobserved.remove(&server).is_some_and(|since| since + 1_000 < at) {
            self.fed.insert(server, at); // it may have received anything in the meantime
        }
        if new.term != old.term {
            self.entered.insert(server, at);
        }
        if new.role == Role::Leader {
            self.leaders.or_insert(new.term, server);
        }
        for index in new.committed_since(old) {
            if let Some(term) = new.term_at(index) {
                self.committed.or_insert(index, (term, server, new.term));
            }
        }
    }

    /// Returns `true` if the leader received a reply from the follower in this period.
    pub(crate) fn answered(&self, leader: usize, follower: usize, when: Range<Micros>) -> bool {
        let (from, to) = (when.start, when.end);
        self.answered.range((leader, follower, from)..(leader, follower, to)).next().is_some()
    }

    pub(crate) fn hear(&mut self, message: &Message) {
        let Message { at, way, server, other, method, ref request, ref reply, call, .. } = *message;
        let term = self.replay.servers[server].memory.term;
        let raise = |map: &mut Table<usize, u64>, to: Option<u64>| {
            let known = map.or_default(server);
            *known = to.unwrap_or(0).max(*known);
        };
        if way == Way::RequestArrives {
            raise(&mut self.newest, request.term);
            if let Some((index, _)) = request.snapshot {
                self.first_offers.or_insert((server, index), at);
            }
            raise(&mut self.offered, (method == Method::Install).then(|| request.reach()));
        } else if way == Way::ReplyArrives {
            raise(&mut self.newest, reply.term);
        }
        if method.leads() && matches!(way, Way::RequestArrives | Way::ReplyLeaves) {
            if method == Method::Install {
                self.installs.insert(server, at);
            }
            if request.has_entries() {
                self.fed.insert(server, at);
            }
        }
        match way {
            Way::RequestLeaves if method == Method::Vote => {
                self.asked.insert((request.term.unwrap_or(term), server));
            }
            Way::RequestArrives if method.leads() => {
                if request.term.is_none_or(|leads| leads >= term.max(reply.term.unwrap_or(0))) {
                    self.led.insert(server, (at, other));
                }
                self.open.insert(call, server);
            }
            Way::ReplyLeaves if method == Method::Vote && reply.granted == Some(true) => {
                self.granted.insert(server, (at, other));
            }
            Way::ReplyLeaves => drop(self.open.remove(&call)),
            // A vote, or a reply to a request of an earlier term, does not confirm a leader.
            Way::ReplyArrives
                if method.leads() && request.term.is_none_or(|asked| asked == term) =>
            {
                self.answered.insert((server, other, at));
            }
            Way::ReplyArrives if accepts(request, reply) == Some(true) => {
                self.outdated.insert((server, term), Rc::clone(request));
            }
            _ => {}
        }
    }
}
