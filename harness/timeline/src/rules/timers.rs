//! Reports servers that campaign too soon or not at all, and leaders that send too much or too little.
//!
//! A server's timers cannot be observed, but there are bounds for them: no Raft course uses election timeouts
//! that are shorter than [`SHORTEST`] or longer than [`LONGEST`].

use std::collections::BTreeSet;

use labrecord::Verdict;

use crate::hints;
use crate::model::{EventKind, Micros, Resource, Role, Run};
use crate::replay::State;
use crate::table::Table;

use super::elections::LATELY;
use super::{Act, Context, Finding, Rule, SOON};
use crate::messages::{Message, Method, Way, reachable_since};

/// A server may campaign this long after it has decided to.
const DECIDED: Micros = 1_000;

/// A server that has just heard from a leader or voted does not campaign within this time.
const SHORTEST: Micros = 100_000;

/// A server that hears from no leader campaigns within this time.
const LONGEST: Micros = 2_000_000;

/// A server that campaigns this soon after another one splits the vote.
const TOGETHER: Micros = 10_000;

/// This many split votes in a row are not a coincidence.
const OFTEN: usize = 10;

/// A new leader sends its first request, and any leader sends a new command, within this time.
const AT_ONCE: Micros = 30_000;

/// A candidate has asked all servers within this time.
const ASK: Micros = 50_000;

/// A leader sends every server a request at least this often.
const SILENCE: Micros = 250_000;

/// A leader that is silent for this long has stopped leading.
const GONE: Micros = 400_000;

/// Several heartbeats in a row at shorter intervals are too frequent.
const HASTE: Micros = 50_000;

/// A second heartbeat within this time is useless.
const AGAIN: Micros = 10_000;

pub(super) struct Timers {
    /// `true` if the run failed because something took too long or used too much. Raft does not say how fast a
    /// leader must be, so speed is checked only in such runs.
    slow: bool,
    /// The resource whose budget was exceeded, if any.
    exceeded: Option<Resource>,
    /// The servers whose timing is checked. Without a view, the times at which roles change are only estimates, which
    /// are used if the run was slow.
    checked: Vec<bool>,
    servers: Vec<Server>,
    /// The last server that campaigned in each term, and when.
    campaigns: Table<u64, (Micros, usize)>,
    /// Split votes in a row: time, event, server, term, and a description.
    divided: Vec<(Micros, usize, usize, u64, String)>,
}

/// What one server has done since it started.
#[derive(Default, Clone)]
struct Server {
    started: Micros,
    /// When it last had a reason to postpone its election.
    reason: Micros,
    /// `true` if it has been reported since then that it waits too long.
    waits: bool,
    /// Number of requests since then: for votes that it refused, and from leaders of older terms.
    refused: u32,
    outdated: u32,
    /// The servers that have answered its requests for votes since then, and whether it has asked one of them again.
    voters: BTreeSet<usize>,
    asks_again: bool,
    /// If it is a leader without a view: when it was elected.
    elected: Option<Micros>,
    /// If it is a new leader that has sent nothing yet: since when, and at which event.
    silent: Option<(Micros, usize)>,
    spoken: Table<usize, Spoken>,
    /// A command that it has accepted and not sent yet: when, at which event, and its index.
    waiting: Option<(Micros, usize, u64)>,
    /// The last index in its last request with entries.
    sent: u64,
    /// Its requests with entries that have not been answered yet.
    unanswered: BTreeSet<usize>,
    /// If it is a candidate: since when, and at which event.
    asks: Option<(Micros, usize)>,
    /// The last term in which it asked each server for a vote, and the last in which it sent anything as a leader.
    /// Requests can leave before its lock lets the new role be observed.
    asked: Table<usize, u64>,
    led: u64,
}

impl Server {
    fn may_wait(&mut self, at: Micros) {
        self.reason = at;
        self.waits = false;
        (self.refused, self.outdated) = (0, 0);
        self.voters.clear();
        self.asks_again = false;
    }

    /// Describes what it has heard since it last had a reason to postpone its election.
    fn heard(&self) -> String {
        let votes = match self.refused {
            1 => "refused its vote once".to_owned(),
            n => format!("refused its vote {n} times"),
        };
        let old = match self.outdated {
            1 => "1 request came from the leader of an older term".to_owned(),
            n => format!("{n} requests came from leaders of older terms"),
        };
        match (self.refused, self.outdated) {
            _ if self.asks_again => "it asks for votes again, but in the same term".to_owned(),
            (0, 0) => "it heard nothing".to_owned(),
            (_, 0) => format!("it only {votes}"),
            (0, _) => old,
            _ => format!("it {votes}, and {old}"),
        }
    }
}

/// The last request that a leader sent to a follower.
#[derive(Clone, Copy)]
struct Spoken {
    at: Micros,
    event: usize,
    call: usize,
    commit: Option<u64>,
    /// Number of empty requests in a row that came too soon after the previous one.
    hasty: u32,
}

impl Timers {
    pub(super) fn new(run: &Run, is_understood: bool) -> Timers {
        let verdict = run.verdict.clone().unwrap_or_default();
        // The tests of Lab 4 pause servers without recording it.
        let slow = matches!(verdict.kind, Verdict::Liveness | Verdict::Budget)
            && !crate::rules::has_service(run);
        Timers {
            slow,
            exceeded: verdict.subject.resource,
            checked: (0..run.servers)
                .map(|server| run.shows(server) || (slow && is_understood))
                .collect(),
            servers: vec![Server::default(); run.servers],
            campaigns: Table::default(),
            divided: Vec::new(),
        }
    }

    pub(super) fn started(&mut self, context: &Context) {
        let at = context.at;
        self.servers[context.server] = Server { started: at, reason: at, ..Server::default() };
    }

    pub(super) fn command(&mut self, context: &Context, index: u64) {
        let now = (context.at, context.event, index);
        let own = &mut self.servers[context.server];
        // It may be sent before `start` returns.
        if own.sent != index {
            own.waiting.get_or_insert(now);
        }
    }

    /// Reports what should have happened by now.
    pub(super) fn pass(&mut self, context: &mut Context) {
        let (run, now) = (context.run, context.at);
        if run.verdict.as_ref().is_some_and(|verdict| now > verdict.at) {
            return;
        }
        let (slow, much) = (self.slow, self.exceeded == Some(Resource::Time));
        let shown = self.servers.iter_mut().enumerate().filter(|(server, _)| self.checked[*server]);
        for (server, own) in shown {
            let peer = &context.past.replay.servers[server];
            let State { role, term, .. } = peer.memory;
            let due = own.reason + LONGEST;
            // A crash is not recorded if it happens while the server starts.
            let has_started = term > 0 || !context.past.entered.contains_key(&server);
            if peer.up && has_started && role != Role::Leader && due < now && !own.waits {
                own.waits = true;
                let role = format!("{role:?}").to_lowercase();
                let text = format!(
                    "S{server}, a {role} in T{term}, has not campaigned for {} s, although it heard from no leader of its term: {}",
                    LONGEST / 1_000_000,
                    own.heard()
                );
                let place = (due, context.event, server);
                let (act, hint) = if own.asks_again {
                    (Act::Campaign, hints::NEW_TERM)
                } else {
                    (Act::Timer, hints::ELECTION_TIMER)
                };
                context.report_at(place, Rule::Elections, act, None, text).hint(hint);
            }
            let is_current = peer.up && context.past.newest.get(&server) <= Some(&term);
            if let Some(elected) = own.elected.take_if(|at| *at + GONE < now)
                && let Some(last) = own.spoken.values().max_by_key(|last| last.at)
                && is_current
                && last.at < elected + LATELY
            {
                let text = format!(
                    "S{server} has just been elected in T{term} and knows of no newer term, but stops sending requests, as if it had stepped down"
                );
                context.report_at(
                    (last.at, last.event, server),
                    Rule::Elections,
                    Act::Stepdown,
                    None,
                    text,
                );
            }
            // A short delay does not explain a stall.
            let patience = if context.is_stalled() { SILENCE } else { AT_ONCE };
            let is_silent = |(since, _): &mut (Micros, usize)| slow && *since + patience < now;
            if let Some((since, event)) = own.silent.take_if(is_silent).filter(|_| is_current) {
                let later =
                    &run.calls[run.calls.partition_point(|call| call.request.sent < since)..];
                let next = later.iter().find(|call| call.from == server);
                let silent = next.map_or(run.end, |call| call.request.sent) - since;
                let text = format!(
                    "S{server} begins to lead T{term} and sends nothing for {:.0} ms",
                    ms(silent)
                );
                let place = (since, event, server);
                context
                    .report_at(place, Rule::Speech, Act::Request, None, text)
                    .hint(hints::FIRST_HEARTBEAT);
            }
            let candidate = peer.up && role == Role::Candidate;
            let asks = own.asks.take_if(|(since, _)| !candidate || *since + ASK < now);
            let asked = own.asked.values().filter(|last| **last >= term).count();
            if let Some((since, event)) = asks.filter(|_| candidate && is_current && slow)
                && asked + 1 < run.servers
            {
                let text = format!(
                    "S{server} asks for votes in T{term}, but has asked only {asked} of {} servers after {} ms",
                    run.servers - 1,
                    ASK / 1000
                );
                let place = (since, event, server);
                context
                    .report_at(place, Rule::Speech, Act::Request, None, text)
                    .hint(hints::IN_PARALLEL);
            }
            let waiting = own.waiting.take_if(|(since, ..)| much && *since + AT_ONCE < now);
            if let Some((since, event, index)) = waiting
                && role == Role::Leader
                && own.unanswered.is_empty()
            {
                let text = format!(
                    "S{server} accepts the command at i{index}, but sends it to no server for {} ms",
                    AT_ONCE / 1000
                );
                let place = (since, event, server);
                context
                    .report_at(place, Rule::Speech, Act::Request, Some(index), text)
                    .hint(hints::SENDS_IMMEDIATELY);
            }
        }
    }

    pub(super) fn state(&mut self, context: &mut Context, old: &State) {
        if !self.checked[context.server] {
            return;
        }
        let (at, event, new) = (context.at, context.event, context.memory());
        let own = &mut self.servers[context.server];
        if old.role == Role::Leader && new.role != Role::Leader {
            own.may_wait(at);
        }
        if new.role != Role::Leader {
            (own.silent, own.waiting) = (None, None);
            own.spoken.clear();
        }
        if new.is_elected_since(old) {
            self.divided.clear();
            own.elected = (!context.run.shows(context.server)).then_some(at);
            own.silent = (context.run.servers > 1 && own.led < new.term).then_some((at, event));
        }
        if new.role == Role::Candidate && new.term > old.term {
            own.asks = Some((at, event));
            own.may_wait(at);
            self.campaign(context);
        }
    }

    fn campaign(&mut self, context: &mut Context) {
        let (server, at, term) = (context.server, context.at, context.memory().term);
        let started = self.servers[server].started;
        // If it campaigns immediately, it had decided to before the request arrived.
        let soon = |(then, _): &&(Micros, usize)| {
            *then + SHORTEST > at && *then + DECIDED < at && *then > started
        };
        // A request that is not answered yet may be waiting for the lock.
        let is_busy = context.past.open.values().any(|receiver| *receiver == server);
        if let Some((then, leader)) =
            context.past.led.get(&server).filter(soon).filter(|_| !is_busy)
        {
            let text = format!(
                "S{server} campaigns {:.1} ms after a request from S{leader}, the leader of its term",
                ms(at - then)
            );
            context.report(Rule::Elections, Act::Campaign, None, text);
        } else if let Some((then, other)) = context.past.granted.get(&server).filter(soon) {
            let text = format!(
                "S{server} campaigns {:.1} ms after it gave its vote to S{other}",
                ms(at - then)
            );
            context.report(Rule::Elections, Act::Campaign, None, text).hint(hints::HEEDS_VOTE);
        }
        let last = self.divided.last().map(|(.., term, _)| *term);
        match self.campaigns.insert(term, (at, server)) {
            Some((then, other))
                if then + TOGETHER > at && other != server && last != Some(term) =>
            {
                let text = format!(
                    "S{server} campaigns in T{term} {:.1} ms after S{other}, which splits the vote",
                    ms(at - then)
                );
                self.divided.push((at, context.event, server, term, text));
            }
            // The previous election had only one candidate.
            None if last.is_some_and(|last| last + 1 < term) => self.divided.clear(),
            _ => {}
        }
        if self.divided.len() >= OFTEN {
            let (at, event, server, term, text) = &self.divided[0];
            let text = format!("{text}, as in the next {} elections", OFTEN - 1);
            let place = (*at, *event, *server);
            context
                .report_at(place, Rule::Elections, Act::Campaign, None, text)
                .hint(hints::RANDOM_TIMEOUTS)
                .term = *term;
        }
    }

    pub(super) fn message(&mut self, context: &mut Context, message: &Message) {
        let (memory, at, request) = (context.memory(), context.at, &message.request);
        let own = &mut self.servers[context.server];
        match (message.way, message.method) {
            (Way::RequestArrives, method) if method.leads() => {
                if request.term.is_none_or(|term| term >= memory.term) {
                    own.may_wait(at);
                } else {
                    own.outdated += 1;
                }
            }
            (Way::ReplyLeaves, Method::Vote) => {
                if message.reply.granted == Some(false) {
                    own.refused += 1;
                } else {
                    own.may_wait(at);
                }
            }
            (Way::ReplyArrives, method) if method.leads() => {
                own.unanswered.remove(&message.call);
            }
            (Way::ReplyArrives, Method::Vote) if request.term == Some(memory.term) => {
                own.voters.insert(message.other);
            }
            (Way::RequestLeaves, Method::Vote) => {
                own.asks_again |= own.voters.contains(&message.other);
                own.asked.insert(message.other, request.term.unwrap_or(u64::MAX));
            }
            // A pre-vote begins no term, but is a reason to wait for the replies.
            (Way::RequestLeaves, Method::Other) => own.may_wait(at),
            (Way::RequestLeaves, method) if method.leads() => {
                (own.silent, own.led) = (None, own.led.max(request.term.unwrap_or(0)));
                if request.has_entries() {
                    (own.waiting, own.sent) = (None, request.reach());
                    own.unanswered.insert(message.call);
                }
                if self.slow && memory.role == Role::Leader {
                    self.speaks(context, message);
                }
            }
            _ => {}
        }
    }

    /// Checks the interval between two requests from a leader to a follower.
    fn speaks(&mut self, context: &mut Context, message: &Message) {
        let (server, other, at) = (context.server, message.other, context.at);
        let commit = message.request.commit;
        let mut now = Spoken { at, event: context.event, call: message.call, commit, hasty: 0 };
        let spoken = &mut self.servers[server].spoken;
        let Some(last) = spoken.insert(other, now) else { return };
        let gap = at - last.at;
        if gap > SILENCE {
            silence(context, other, last);
        }
        if message.request.has_entries()
            || last.commit != commit
            || self.exceeded != Some(Resource::Requests)
            || gap >= HASTE
        {
            return;
        }
        now.hasty = last.hasty + 1;
        spoken.insert(other, now);
        if now.hasty == 3 || (gap < AGAIN && now.hasty == 1) {
            let text = format!(
                "S{server} sends S{other} one empty request after another, the last two {:.1} ms apart",
                ms(gap)
            );
            context.report(Rule::Speech, Act::Request, None, text).hint(hints::TOO_OFTEN);
        }
    }
}

/// Reports a leader that has sent a follower nothing since `last`, if the follower could have received it.
fn silence(context: &mut Context, follower: usize, last: Spoken) {
    let Context { run, server, at, .. } = *context;
    let Some(reachable) = reachable_since(run, [server, follower], at) else { return };
    let since = last.at.max(reachable);
    // Only a long silence explains a stall.
    let patience = if context.is_stalled() { LONGEST / 2 } else { SILENCE };
    if at - since <= patience {
        return;
    }
    let reply = run.calls[last.call].reply.as_ref().and_then(|reply| reply.arrived);
    let (why, hint) = if reply.is_some_and(|arrived| arrived < last.at + SILENCE) {
        ("", hints::HEARTBEATS)
    } else {
        ("; its last call to that server was not answered in time", hints::HANGING_CALL)
    };
    let text = format!(
        "S{server} leads T{} and sends nothing to S{follower} for {:.0} ms, although it can reach it{why}",
        context.memory().term,
        ms(at - since)
    );
    context
        .report_at((since, last.event, server), Rule::Speech, Act::Request, None, text)
        .hint(hint);
}

/// Removes what the test caused: everything after it called `kill`, and the timing of servers that it paused.
pub(super) fn excuse(run: &Run, found: &mut Vec<Finding>) {
    for event in &run.events {
        match &event.what {
            EventKind::Killed => found.retain(|found| found.at < event.at),
            EventKind::Paused | EventKind::Resumed => found.retain(|found| {
                let is_timed = matches!(
                    found.rule,
                    Rule::Elections | Rule::Speech | Rule::Progress | Rule::Locks
                );
                !(is_timed
                    && event.server == Some(found.server)
                    && found.at.abs_diff(event.at) < LONGEST)
            }),
            // A stopped task sends late what it had prepared.
            EventKind::Fault(text) if text.starts_with("stop a task of ") => {
                found.retain(|found| {
                    let is_timed = matches!(
                        found.rule,
                        Rule::Elections
                            | Rule::Speech
                            | Rule::Progress
                            | Rule::NewerTerm
                            | Rule::Followers
                    );
                    !(is_timed
                        && text.starts_with(&format!("stop a task of S{},", found.server))
                        && found.at.abs_diff(event.at) < 2 * LONGEST)
                });
            }
            _ => {}
        }
    }
}

/// Reports a lock that is held for long, and what the server waits for, if that is known.
pub(super) fn closed(context: &mut Context, until: Micros) {
    let (server, at, run) = (context.server, context.at, context.run);
    let (before, after) = run.events.split_at(context.event);
    let before = before.iter().rev().take_while(|event| event.at + SOON > at);
    let mut near = before.chain(after.iter().take_while(|event| event.at < at + SOON));
    let snapshot = near.find_map(|event| match event.what {
        EventKind::Snapshot { index } if event.server == Some(server) => Some(index),
        _ => None,
    });
    let open = run.calls.iter().filter(|call| {
        let back = call.reply.as_ref().and_then(|reply| reply.arrived);
        call.from == server
            && call.request.sent + SOON > at
            && call.request.sent < at + SOON
            && back.is_none_or(|back| back > at + SOON)
    });
    // A server is observed whenever it makes a call, so the call at this instant was made with the lock held.
    let first = run.calls.iter().find(|call| (call.from, call.request.sent) == (server, at));
    let open = open.min_by_key(|call| first.is_some_and(|first| first.method != call.method));
    let long = format!("S{server}'s lock is held for {:.0} ms", ms(until - at));
    if let Some(index) = snapshot {
        let text = format!(
            "{long}, while a call of snapshot() for i{index} waits for it: the task that delivers entries must not hold the lock"
        );
        context.report(Rule::Locks, Act::Apply, Some(index), text);
    } else if let Some(call) = open {
        let method = run.methods.get(call.method).map_or("call", String::as_str);
        let to = run.peers.get(call.to).map_or("?", String::as_str);
        let text = format!("{long}, while its {method} to {to} is not answered");
        let finding = context.report(Rule::Locks, Act::Request, None, text);
        if method.contains("Vote") {
            finding.role = Role::Candidate; // only candidates ask for votes
        }
    }
    // Otherwise it may be handing an entry to a slow service, which some correct servers do with the lock held.
}

#[expect(clippy::cast_precision_loss, reason = "milliseconds, for people")]
pub(super) fn ms(time: Micros) -> f64 {
    time as f64 / 1000.0
}
