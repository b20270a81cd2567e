//! Parses the calls between a run's servers, so that the analysis can use message fields instead of raw text.

use std::collections::BTreeMap;
use std::rc::Rc;

use raftapi::{LogIndex, ServerId};

use crate::dialect::{self, Dialect};
use crate::fields::{Fields, Method};
use crate::model::{Event, EventKind, Leg, Micros, Run};
use crate::outcomes;

/// A call between two servers. It includes only what had happened by the time passed to `exchanges`.
pub(crate) struct Exchange {
    /// The call, as an index into the run's calls.
    pub(crate) call: usize,
    pub(crate) from: ServerId,
    pub(crate) to: ServerId,
    pub(crate) method: Method,
    pub(crate) sent: Micros,
    /// When the request first arrived, or `None` if it has not arrived. Its handler may have run at any time from then
    /// until the reply was sent.
    pub(crate) arrived: Option<Micros>,
    pub(crate) request: Rc<Fields>,
    /// When the reply was sent, or `None` if there is no reply.
    pub(crate) replied: Option<Micros>,
    /// When the reply reached the caller, or `None` if it has not arrived.
    pub(crate) answered: Option<Micros>,
    /// The reply's fields. All are unset if there is no reply.
    pub(crate) reply: Rc<Fields>,
}

impl Exchange {
    pub(crate) fn reply_text<'a>(&self, run: &'a Run) -> Option<&'a str> {
        let reply = run.calls[self.call].reply.as_ref().filter(|_| self.replied.is_some())?;
        run.contents.get(reply.content?).map(String::as_str)
    }

    pub(crate) fn prev_index(&self) -> Option<LogIndex> {
        self.request.prev().map(|prev| prev.index)
    }

    /// Returns whether the reply accepts the entries of the request, if that is known.
    pub(crate) fn accepts(&self) -> Option<bool> {
        self.reply.success
    }

    /// Returns `true` if the request was rejected and the reply reached the caller.
    pub(crate) fn was_rejected(&self) -> bool {
        self.answered.is_some() && self.accepts() == Some(false)
    }

    /// Returns `true` if the request was accepted and the reply reached the caller.
    pub(crate) fn was_accepted(&self) -> bool {
        self.answered.is_some() && self.accepts() == Some(true)
    }
}

/// A message leaving its sender or reaching its receiver. It dereferences to the whole call, so a rule that looks at a
/// request can also see the reply.
pub(crate) struct Message<'a> {
    pub(crate) at: Micros,
    pub(crate) way: Way,
    /// The sender if the message is leaving, or the receiver if it is arriving.
    pub(crate) server: ServerId,
    /// The server at the other end of the call.
    pub(crate) other: ServerId,
    exchange: &'a Exchange,
}

impl std::ops::Deref for Message<'_> {
    type Target = Exchange;

    fn deref(&self) -> &Exchange {
        self.exchange
    }
}

impl Message<'_> {
    /// Returns the earliest time at which the request could have been handled.
    pub(crate) fn came(&self) -> Micros {
        self.arrived.unwrap_or(0)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Way {
    RequestLeaves,
    RequestArrives,
    ReplyLeaves,
    ReplyArrives,
}

/// Returns the number of servers that make up a majority in this run.
pub(crate) fn majority(run: &Run) -> usize {
    labrecord::Quorum::of_all(run.servers).needed()
}

/// Returns `true` if the servers run the student's service. The recording then lacks the service's calls to `start` and
/// `snapshot`.
pub(crate) fn has_service(run: &Run) -> bool {
    !run.operations.is_empty() || run.calls.iter().any(|call| call.from >= run.servers)
}

/// Returns `true` if only the end of the run was recorded. A message that is missing from such a recording may still
/// have been sent.
pub(crate) fn is_partial(run: &Run) -> bool {
    run.gaps.iter().any(|gap| gap == labpage::happened::PARTIAL)
}

/// Returns the calls between servers, leaving out everything that happened after the time `until`.
pub(crate) fn exchanges(run: &Run, until: Micros) -> Vec<Exchange> {
    let dialect = Dialect::of(run);
    let text = |leg: &Leg| {
        leg.content.and_then(|content| run.contents.get(content)).map_or("", String::as_str)
    };
    let by_then = |at: &Micros| *at <= until;
    // Many messages have identical contents, so cache the results of parsing.
    let mut requests = BTreeMap::new();
    let mut replies = BTreeMap::new();
    let mut exchanges = Vec::new();
    for (number, call) in run.calls.iter().enumerate() {
        if call.from.max(call.to) >= run.servers || call.request.sent > until {
            continue;
        }
        let (method, request) =
            requests.entry((call.request.content, call.method)).or_insert_with(|| {
                let (method, fields) = dialect.request(call.method, text(&call.request));
                (method, Rc::new(fields))
            });
        let reply = call.reply.as_ref().filter(|reply| reply.sent <= until);
        let reply_fields = reply.map(|reply| {
            let parse = || Rc::new(dialect::reply(*method, request.end(), text(reply), None));
            Rc::clone(
                replies.entry((reply.content, call.method, request.end())).or_insert_with(parse),
            )
        });
        exchanges.push(Exchange {
            call: number,
            from: ServerId(call.from),
            to: ServerId(call.to),
            // A pre-vote does not change any server's state, so it must not count as a vote request.
            method: if request.pre { Method::Other } else { *method },
            sent: call.request.sent,
            arrived: call.request.arrived.iter().chain(&call.copies).copied().filter(by_then).min(),
            request: Rc::clone(request),
            replied: reply.map(|reply| reply.sent),
            answered: reply.and_then(|reply| reply.arrived).filter(by_then),
            reply: reply_fields.unwrap_or_default(),
        });
    }
    // No real entry has term 0. If a request carries a term-0 entry, the leader must be sending the entry at
    // `prevLogIndex` along with the new entries. We cannot tell which other requests include that extra entry, so treat
    // the entries of all requests as unknown.
    if exchanges.iter().any(|call| call.request.new_entries().any(|entry| entry.term.0 == 0)) {
        for call in &mut exchanges {
            Rc::make_mut(&mut call.request).entries = None;
        }
    }
    // Inferring outcomes needs a complete recording and standard Raft. An extension may change what counts as a
    // majority, and which servers answer a candidate.
    if run.extensions.is_empty() && !is_partial(run) {
        add_learned_outcomes(run, &mut exchanges, Method::Vote);
        add_learned_outcomes(run, &mut exchanges, Method::Append);
    }
    exchanges
}

/// Infers the outcome of calls to `method` whose replies have no recognizable `success` or `granted` field.
fn add_learned_outcomes(run: &Run, exchanges: &mut [Exchange], method: Method) {
    let is_unknown = |call: &Exchange| {
        let outcome = call.reply.success.or(call.reply.granted);
        call.method == method && call.replied.is_some() && outcome.is_none()
    };
    if !exchanges.iter().any(is_unknown) {
        return;
    }
    let learned = outcomes::learn(run, exchanges, method);
    for call in exchanges.iter_mut().filter(|call| is_unknown(call)) {
        if let (Some(&outcome), Some(text)) = (learned.get(&call.call), call.reply_text(run)) {
            call.reply = Rc::new(dialect::reply(method, call.request.end(), text, Some(outcome)));
        }
    }
}

/// Returns the parsed request and reply of each call between servers, keyed by the call's index in the run.
pub fn readings(run: &Run) -> BTreeMap<usize, [Rc<Fields>; 2]> {
    let calls = exchanges(run, Micros::MAX).into_iter();
    calls.map(|exchange| (exchange.call, [exchange.request, exchange.reply])).collect()
}

/// Returns `true` if the servers send only pre-votes and the paper's RPCs, and the terms in the paper's RPCs can be
/// parsed.
///
/// Any other message could carry any information. If the servers send such messages, a rule can conclude nothing from
/// the absence of a standard message.
pub(crate) fn are_understood(run: &Run, exchanges: &[Exchange]) -> bool {
    exchanges.iter().all(|call| {
        if call.method != Method::Other {
            return call.replied.is_none() || call.reply.term.is_some();
        }
        let name = run.methods.get(run.calls[call.call].method);
        call.request.pre || name.and_then(|name| Method::named(name)) == Some(Method::Other)
    })
}

/// Returns every departure and arrival of these calls' messages, in chronological order.
pub(crate) fn messages<'a>(run: &Run, exchanges: &'a [Exchange]) -> Vec<Message<'a>> {
    let mut messages = Vec::new();
    for exchange @ &Exchange { from, to, .. } in exchanges {
        let mut add =
            |at, way, server, other| messages.push(Message { at, way, server, other, exchange });
        let call = &run.calls[exchange.call];
        add(exchange.sent, Way::RequestLeaves, from, to);
        for at in call.request.arrived.iter().chain(&call.copies) {
            add(*at, Way::RequestArrives, to, from);
        }
        if let Some(at) = exchange.replied {
            add(at, Way::ReplyLeaves, to, from);
        }
        if let Some(at) = exchange.answered {
            add(at, Way::ReplyArrives, from, to);
        }
    }
    messages.sort_by_key(|message| (message.at, message.way, message.call));
    messages
}

/// Returns the time since which both servers have been running and connected in both directions. Returns `None` if, at
/// time `now`, either server is down or paused, or either link is down.
pub(crate) fn reachable_since(run: &Run, ends: [ServerId; 2], now: Micros) -> Option<Micros> {
    let before = &run.events[..run.events.partition_point(|event| event.at <= now)];
    let mut since = 0;
    for [own, other] in [ends, [ends[1], ends[0]]] {
        let link = before.iter().rev().find_map(|event| match event.what {
            EventKind::Link { to, up } if (event.server, to) == (Some(own.0), other.0) => {
                Some((event.at, up))
            }
            _ => None,
        });
        let connected = link.map_or(Some(0), |(at, up)| up.then_some(at))?;
        since = since.max(connected).max(running_since(before, own)?);
    }
    Some(since)
}

/// Returns when a server last started or resumed, or `None` if it is down or paused after these events.
pub(crate) fn running_since(events: &[Event], server: ServerId) -> Option<Micros> {
    let mut own = events.iter().rev().filter(|event| event.server == Some(server.0));
    own.find_map(|event| match event.what {
        EventKind::Started | EventKind::Resumed => Some(Some(event.at)),
        EventKind::Crashed | EventKind::Paused => Some(None),
        _ => None,
    })?
}

/// Returns the index of the command or snapshot that `event` delivers to a service, if it delivers one.
pub(crate) fn delivered_index(event: &Event) -> Option<u64> {
    match event.what {
        EventKind::Applied { index, .. } | EventKind::Installed { index, .. } => Some(index),
        _ => None,
    }
}
