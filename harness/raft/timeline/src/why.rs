//! *Why*: the path from the first violation to the verdict, along messages and local steps.
//!
//! Strictly speaking, everything before a failure is a cause of it, every heartbeat included. This selects the steps
//! that matter: those that brought the servers named in the verdict into the states that it reports, each with the
//! message that triggered it.

use std::collections::BTreeSet;

pub use labpage::Step;
use labrecord::Verdict;
use serde::Serialize;

use crate::model::{Event, EventKind, Leg, Micros, Run, Subject};
use crate::replay::Replay;
use crate::rules::{Act, Finding, findings};

/// What led to the verdict on a run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Story {
    /// Violations of the protocol, in the order of the run.
    pub findings: Vec<Finding>,
    /// What the verdict is about.
    pub subject: Subject,
    /// What led to it, in the order of the run.
    pub steps: Vec<Step>,
}

impl Story {
    /// Analyses a run.
    pub fn of(run: &Run) -> Story {
        let findings = if run.is_raft() { findings(run) } else { Vec::new() };
        let Some(verdict) = &run.verdict else { return Story { findings, ..Story::default() } };
        let subject = verdict.subject.clone();
        let mut walk = Walk { run, steps: BTreeSet::new(), events: BTreeSet::new() };
        for finding in chosen(&findings, &subject, verdict.at) {
            walk.wrong(finding);
        }
        if verdict.kind == Verdict::Safety {
            walk.subject(&subject, verdict.at);
        }
        walk.steps.extend(labpage::steps_of_contradiction(run));
        Story { findings, subject, steps: walk.steps.into_iter().collect() }
    }
}

/// Maximum number of violations that are traced back, besides the first.
const FINDINGS: usize = 4;

/// Returns the first violation, and the last ones before the verdict that have the same subject.
fn chosen<'a>(findings: &'a [Finding], subject: &Subject, until: Micros) -> Vec<&'a Finding> {
    let fits = |finding: &&Finding| {
        let index = subject.index.is_some() && subject.index == finding.index;
        let term = subject.index.is_none() && subject.term == Some(finding.term);
        finding.at <= until && (index || term)
    };
    let mut chosen: Vec<&Finding> = findings.iter().rev().filter(fits).take(FINDINGS).collect();
    chosen.extend(findings.first());
    chosen.sort_by_key(|finding| finding.event);
    chosen.dedup();
    chosen
}

/// A message is considered the cause of a change only if the change follows within this time.
const SOON: Micros = 3_000;

struct Walk<'a> {
    run: &'a Run,
    steps: BTreeSet<Step>,
    events: BTreeSet<usize>,
}

impl Walk<'_> {
    /// Adds a violation, and what led to it.
    fn wrong(&mut self, finding: &Finding) {
        let Finding { at, server, event, term, .. } = *finding;
        let text = finding.text.clone();
        self.steps.insert(Step { at, server, event: Some(event), call: None, text, wrong: true });
        if server >= self.run.servers {
            return; // a client: the reasons for what it does are not recorded
        }
        if self.run.events.get(event).is_some_and(|event| event.server == Some(server)) {
            self.events.insert(event);
        }
        self.back(server, at, 4);
        // The votes in its term, where they matter.
        let of_terms = [Act::Vote, Act::Campaign, Act::Elected, Act::Term, Act::Commit, Act::Save];
        if of_terms.contains(&finding.act) {
            self.votes(term, at);
        }
        if let Some(index) = finding.index {
            self.entry(server, index, at);
        }
    }

    fn subject(&mut self, subject: &Subject, until: Micros) {
        if let Some(index) = subject.index {
            subject.servers.iter().for_each(|&server| self.entry(server, index, until));
        } else if let Some(term) = subject.term {
            self.votes(term, until);
        }
    }

    /// Adds the arrival of a message.
    fn message(&mut self, at: Micros, server: usize, call: usize, text: String) -> bool {
        self.steps.insert(Step { at, server, event: None, call: Some(call), text, wrong: false })
    }

    /// Adds all votes in this term, and the winner.
    fn votes(&mut self, term: u64, until: Micros) {
        let mut replay = Replay::new(self.run.servers);
        let (mut found, mut servers) = (Vec::new(), BTreeSet::new());
        for (number, event) in self.run.events.iter().enumerate() {
            let changes = matches!(event.what, EventKind::Started | EventKind::State(_));
            let server = event.server.filter(|_| changes && event.at <= until);
            let Some(server) = server else { continue };
            let old = replay.servers[server].memory.clone();
            replay.step(event);
            let new = &replay.servers[server].memory;
            let voted = new.vote.is_some() && (new.vote != old.vote || old.term != term);
            if new.term == term && (voted || new.is_elected_since(&old)) {
                found.push(number);
                servers.insert(server);
            }
        }
        for &number in &found {
            self.trace(number, 1);
        }
        // A crash between two of them matters as well.
        if let (Some(&first), Some(&last)) = (found.first(), found.last()) {
            for number in first..last {
                let Event { server, what, .. } = &self.run.events[number];
                if matches!(what, EventKind::Crashed | EventKind::Started)
                    && server.is_some_and(|server| servers.contains(&server))
                {
                    self.event(number);
                }
            }
        }
    }

    /// Adds how this server received, committed and applied the entry at an index.
    fn entry(&mut self, server: usize, index: u64, until: Micros) {
        let mut replay = Replay::new(self.run.servers);
        let (mut held, mut committed) = (None, None);
        for (number, event) in self.run.events.iter().enumerate() {
            if event.server != Some(server) || event.at > until {
                continue;
            }
            let known = |replay: &Replay| {
                let memory = &replay.servers[server].memory;
                (memory.term_at(index), memory.commit >= index)
            };
            let (old_term, was_committed) = known(&replay);
            replay.step(event);
            let (term, is_committed) = known(&replay);
            match event.what {
                EventKind::Started => (held, committed) = (None, None),
                EventKind::State(_) => {
                    if term.is_some() && term != old_term {
                        held = Some(number);
                    }
                    if is_committed && !was_committed {
                        committed = Some(number);
                    }
                }
                EventKind::Applied { index: of, .. } | EventKind::Command { index: of, .. }
                    if of == index =>
                {
                    self.event(number);
                }
                _ => {}
            }
        }
        for number in held.into_iter().chain(committed) {
            self.trace(number, 3);
        }
    }

    /// Adds an event, described in words.
    fn event(&mut self, number: usize) {
        let Event { at, server, ref what, .. } = self.run.events[number];
        let Some(server) = server.filter(|_| self.events.insert(number)) else { return };
        if let Some(text) = what.describe(server) {
            let event = Some(number);
            self.steps.insert(Step { at, server, event, call: None, text, wrong: false });
        }
    }

    /// Adds an event, the message that caused it, the last change of the sender's state before that, and so on.
    fn trace(&mut self, number: usize, depth: usize) {
        self.event(number);
        let Event { server, at, .. } = self.run.events[number];
        if let Some(server) = server {
            self.back(server, at, depth);
        }
    }

    /// Adds the message that caused what this server did at this time, and what led to that message.
    fn back(&mut self, server: usize, at: Micros, depth: usize) {
        let cause = self.cause(server, at).filter(|_| depth > 0);
        let Some((arrived, number, sender, sent)) = cause else { return };
        let call = &self.run.calls[number];
        let method = self.run.methods.get(call.method).map_or("?", String::as_str);
        let what = if sender == call.to { "the reply to " } else { "" };
        let text = format!("S{server} receives {what}{method} from {}", self.run.peers[sender]);
        let is_new = self.message(arrived, server, number, text);
        let before = self.run.events.iter().rposition(|event| {
            event.server == Some(sender)
                && event.at <= sent
                && !matches!(event.what, EventKind::Applied { .. })
                && event.what.describe(sender).is_some()
        });
        if let Some(number) = before.filter(|_| is_new) {
            self.trace(number, depth - 1);
        }
    }

    /// Returns the last message that reached this server shortly before `at`: when it arrived, its call, its sender,
    /// and when it left.
    fn cause(&self, server: usize, at: Micros) -> Option<(Micros, usize, usize, Micros)> {
        let recent = |leg: &Leg| leg.arrived.filter(|t| *t <= at && *t + SOON > at);
        let calls = self.run.calls.iter().enumerate();
        let messages = calls.flat_map(|(number, call)| {
            let request = (call.to == server).then_some((&call.request, call.from));
            let reply = call.reply.as_ref().filter(|_| call.from == server);
            let legs = request.into_iter().chain(reply.map(|leg| (leg, call.to)));
            legs.filter_map(move |(leg, sender)| Some((recent(leg)?, number, sender, leg.sent)))
        });
        messages.max()
    }
}
