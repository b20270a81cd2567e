//! Replays a run's events and messages in chronological order, and checks each against the model of its server.

use std::time::Duration;

use timeline::fields::Fields;
use timeline::model::{Change, EventKind, Extension, Micros, Role};
use timeline::replay::{Replay, State};
use timeline::{Run, StoppedTask};

use crate::messages::{self, Kind, Message};
use crate::server::{Permitted, Server};
use crate::{Outcome, Refusal};

/// Checks a run up to the first step that the specification does not permit.
pub fn check(run: &Run) -> Outcome {
    let words: Vec<Fields> = run.contents.iter().map(|text| Fields::of(text)).collect();
    let messages = applies_to(run).and_then(|()| messages::read(run, &words));
    match messages.and_then(|messages| trust_views(run, &messages).map(|()| messages)) {
        Ok(messages) => Walk::new(run, &messages).finish(),
        Err(why) => Outcome { unchecked: vec![format!("any step: {why}")], ..Outcome::default() },
    }
}

/// Returns an error unless the run has a single Raft group and uses none of Lab 6's extensions.
fn applies_to(run: &Run) -> Result<(), String> {
    let what = match run.extensions.first() {
        None if run.groups.is_empty() => return Ok(()),
        None => "several groups at once",
        Some(Extension::PreVote) => "servers that ignore candidates while they have a leader",
        Some(Extension::Transfer) => "a transfer of leadership",
        Some(Extension::Membership) => "a changing set of voters",
        Some(_) => "entries that are not commands",
    };
    Err(format!("it does not apply to {what}"))
}

/// Returns an error if the views do not expose the specification's variables.
fn trust_views(run: &Run, messages: &[Message<'_>]) -> Result<(), String> {
    let shows = |fits: &dyn Fn(&Change) -> bool| {
        run.events
            .iter()
            .any(|event| matches!(&event.what, EventKind::State(change) if fits(change)))
    };
    let first = messages.iter().filter(|m| m.kind == Kind::Vote).map(|m| m.term).min();
    let why = if !run.derived.is_empty() {
        "returns None, or shows no log"
    } else if first.is_some() && !shows(&|change| change.vote.is_some()) {
        "shows no votes"
    } else if !shows(&|change| {
        change.term == first && (change.role.is_some() || change.vote.is_some())
    }) {
        "does not show a first election with the term of its messages"
    } else if first.is_some() && !shows(&|change| change.role == Some(Role::Candidate)) {
        "shows no candidates"
    } else {
        return Ok(());
    };
    Err(format!("Raft::view {why}"))
}

/// The kinds of step, in the order in which they are replayed if they fall within the same microsecond. The recording
/// does not show the real order of such steps, so the replay uses the order that the specification is most likely to
/// accept.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    RequestArrives,
    ResponseArrives,
    Event,
    RequestLeaves,
    ResponseLeaves,
}

/// One item to replay on a server: an event, or a message that leaves or arrives.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Moment {
    at: Micros,
    phase: Phase,
    /// An index into the run's events if `phase` is `Event`, and into the messages otherwise.
    nth: usize,
    server: usize,
}

#[derive(Clone, Copy, PartialEq)]
enum Status {
    Down,
    /// The server has started, but its state is unknown: its disk could not be read, and it has not been observed yet.
    Unobserved,
    Since(Micros),
}

struct Walk<'a> {
    run: &'a Run,
    messages: &'a [Message<'a>],
    replay: Replay,
    servers: Vec<Server<'a>>,
    statuses: Vec<Status>,
    /// `true` if any server saves state during the run. Solutions save nothing before part 3C.
    saves: bool,
    /// For each message, the receiver's term when the request first arrived. `None` until it arrives.
    arrived_in: Vec<Option<u64>>,
    /// For each message, the `mmatchIndex` of its response. `None` until the response is sent, and for vote requests.
    matched: Vec<Option<u64>>,
    outcome: Outcome,
}

impl<'a> Walk<'a> {
    fn new(run: &'a Run, messages: &'a [Message<'a>]) -> Walk<'a> {
        let servers = run.servers;
        let pre_votes = messages.iter().any(|m| m.kind == Kind::PreVote);
        let nothing = Some(Change::default());
        let saves = run
            .events
            .iter()
            .any(|event| matches!(&event.what, EventKind::Saved { disk, .. } if *disk != nothing));
        let server = |me| {
            let (disk, answered) = (saves.then(State::default), vec![0; servers]);
            let had_paused_task = run.events.iter().any(|event| match &event.what {
                EventKind::Fault(fault) => {
                    StoppedTask::parse(fault).is_some_and(|task| task.server.0 == me)
                }
                _ => false,
            });
            Server { me, servers, pre_votes, had_paused_task, answered, disk, ..Server::default() }
        };
        Walk {
            run,
            messages,
            replay: Replay::new(servers),
            servers: (0..servers).map(server).collect(),
            statuses: vec![Status::Down; servers],
            saves,
            arrived_in: vec![None; messages.len()],
            matched: vec![None; messages.len()],
            outcome: Outcome::default(),
        }
    }

    fn finish(mut self) -> Outcome {
        if !self.messages.iter().all(Message::is_complete) {
            self.skip("all fields of messages: some are missing, or too long to record");
        }
        if !self.saves {
            self.skip("what is saved before a message leaves: nothing is saved");
        }
        for moment @ Moment { at, server, .. } in self.moments() {
            if let Err((conjunct, step)) = self.take(moment) {
                let at = Duration::from_micros(at);
                self.outcome.refusal = Some(Refusal { at, server, step, conjunct });
                break;
            }
        }
        self.outcome
    }

    fn skip(&mut self, what: &str) {
        if !self.outcome.unchecked.iter().any(|known| known == what) {
            self.outcome.unchecked.push(what.to_owned());
        }
    }

    /// Returns every event, departure and arrival in chronological order.
    fn moments(&self) -> Vec<Moment> {
        let mut all = Vec::new();
        let mut add = |at, phase, nth, server| all.push(Moment { at, phase, nth, server });
        for (nth, event) in self.run.events.iter().enumerate() {
            if let Some(server) = event.server.filter(|server| *server < self.run.servers) {
                add(event.at, Phase::Event, nth, server);
            }
        }
        for (nth, Message { call, .. }) in self.messages.iter().enumerate() {
            add(call.request.sent, Phase::RequestLeaves, nth, call.from);
            for at in call.request.arrived.iter().chain(&call.copies) {
                add(*at, Phase::RequestArrives, nth, call.to);
            }
            let Some(reply) = &call.reply else { continue };
            add(reply.sent, Phase::ResponseLeaves, nth, call.to);
            if let Some(at) = reply.arrived {
                add(at, Phase::ResponseArrives, nth, call.from);
            }
        }
        all.sort_unstable();
        all
    }

    fn take(&mut self, Moment { at, phase, nth, server: i }: Moment) -> Permitted {
        // A message that is sent at the instant of a restart may come from the previous incarnation.
        let is_up = matches!(self.statuses[i], Status::Since(start) if start < at);
        match phase {
            Phase::Event => return self.event(nth, i),
            Phase::RequestArrives => self.request_arrives(nth, is_up),
            Phase::ResponseArrives => self.response_arrives(nth),
            _ if !is_up => {}
            Phase::RequestLeaves => return self.request_leaves(nth),
            Phase::ResponseLeaves => return self.response_leaves(nth),
        }
        Ok(())
    }

    fn event(&mut self, nth: usize, i: usize) -> Permitted {
        let event = &self.run.events[nth];
        self.replay.step(event);
        let (server, status) = (&mut self.servers[i], &mut self.statuses[i]);
        let recorded = &self.replay.servers[i];
        match (&event.what, *status) {
            (EventKind::Crashed, _) => *status = Status::Down,
            (EventKind::Started, _) => {
                server.crash();
                *status = Status::Unobserved;
                if server.disk.is_some() || !self.saves {
                    *status = Status::Since(event.at);
                    self.outcome.steps += 1;
                    return server.restart(&server.disk.clone().unwrap_or_default());
                }
            }
            (EventKind::State(_), Status::Unobserved) => {
                *status = Status::Since(event.at);
                self.outcome.steps += 1;
                return server.restart(&recorded.memory);
            }
            (EventKind::State(_), Status::Since(_)) => {
                self.outcome.steps += 1;
                return server.observe(&recorded.memory);
            }
            // A save that is made after the crash is not seen by the next incarnation, so the disk is now unknown.
            (EventKind::Saved { .. }, Status::Down) => server.disk = None,
            (EventKind::Saved { .. }, _) if self.saves => {
                if let Some(disk) = &recorded.disk {
                    server.note_saved_election(disk);
                }
                // To read a disk, the recorder starts a copy of the server from that disk and takes the copy's view. A
                // copy that is not a follower has already started an election, so its view no longer matches the disk.
                server.save(recorded.disk.clone().filter(|disk| disk.role == Role::Follower))?;
                if server.disk.is_none() {
                    self.skip("all saves: some could not be read");
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn request_leaves(&mut self, nth: usize) -> Permitted {
        let m = &self.messages[nth];
        let server = &mut self.servers[m.call.from];
        self.outcome.steps += 1;
        match m.kind {
            // Extension: the specification has no pre-votes. Sending one changes none of its variables, although other
            // servers may learn a term from the message.
            Kind::PreVote => Ok(()),
            Kind::Vote => server.request_vote(m),
            Kind::Append | Kind::Install => server.append_entries(m),
        }
    }

    fn request_arrives(&mut self, nth: usize, is_up: bool) {
        let m = &self.messages[nth];
        let server = &mut self.servers[m.call.to];
        server.heard.insert(m.term);
        if m.kind != Kind::PreVote {
            server.requests.push(m);
        }
        self.arrived_in[nth].get_or_insert(if is_up { server.seen.term } else { 0 });
    }

    fn response_leaves(&mut self, nth: usize) -> Permitted {
        let m = &self.messages[nth];
        if matches!(m.kind, Kind::Append | Kind::Install) {
            let leader = self.servers[m.call.from].seen_until(m.term);
            self.matched[nth] = Some(self.servers[m.call.to].match_index_for(m, leader));
        }
        let server = &mut self.servers[m.call.to];
        let is_current = !m.is_outdated() && self.arrived_in[nth] <= Some(m.term);
        self.outcome.steps += 1;
        match (m.kind, m.succeeds()) {
            (Kind::PreVote, _) => Ok(()),
            (Kind::Vote, Some(true)) => server.grant(m, is_current),
            (Kind::Append, Some(true)) => server.accept(m, is_current),
            // Extension: a server may reject any request. A rejection is no worse than losing the request, which the
            // specification's `DropMessage` action allows.
            _ => server.reply(m.response_term()),
        }
    }

    /// Implements the specification's `HandleRequestVoteResponse` and `HandleAppendEntriesResponse` actions. Votes and
    /// match indexes are stored per term, so a response from an old term does not count in the current one. This has
    /// the same effect as the `DropStaleResponse` action.
    fn response_arrives(&mut self, nth: usize) {
        let m = &self.messages[nth];
        let (server, j) = (&mut self.servers[m.call.from], m.call.to);
        server.heard.insert(m.response_term());
        match m.kind {
            Kind::Vote if m.succeeds() != Some(false) => {
                server.votes_granted.insert((m.term, j));
            }
            Kind::Append | Kind::Install if !m.is_outdated() => {
                // If a response leaves and arrives in the same microsecond, the arrival is replayed before the
                // departure (see `Phase`). The response's match index is then still unknown, so allow any value.
                let index = self.matched[nth].unwrap_or(u64::MAX).max(server.matched(m.term, j));
                server.match_index.insert((m.term, j), index);
                server.answered[j] = m.term;
            }
            _ => {}
        }
    }
}
