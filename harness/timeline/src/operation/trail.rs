//! Finds and describes the steps of one operation.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use labpage::happened::{Attempt, Group, Step, Subject, Weight};
use labrecord::model::{Elected, Event, EventKind, Micros, Operation, Role, seconds};
use labrecord::words::{clip, list};

use crate::messages::{are_understood, exchanges};
use crate::replay::Replay;

/// A server reacts to a message within this time, unless it waits for something.
pub(super) const AT_ONCE: Micros = 1_000;

/// An entry, and the time at which a service received it.
#[derive(Clone, Copy)]
pub(super) struct Delivery {
    pub(super) at: Micros,
    pub(super) index: u64,
    pub(super) term: u64,
}

impl Delivery {
    pub(super) fn of(event: &Event) -> Option<Delivery> {
        let EventKind::Applied { index, term, .. } = event.what else { return None };
        Some(Delivery { at: event.at, index, term })
    }

    pub(super) fn is_of(&self, operation: &Operation) -> bool {
        operation.entries.contains(&(self.index, self.term))
    }
}

/// An operation within the group that it was last sent to.
pub(super) struct Trail<'a> {
    pub(super) subject: &'a Subject<'a>,
    pub(super) group: &'a Group<'a>,
    pub(super) operation: &'a Operation,
    /// A short name, such as `C2's put`.
    pub(super) name: String,
    pub(super) attempts: Vec<Attempt>,
    /// `false` if the operation began before the recording, so that a missing step may have happened.
    pub(super) is_whole: bool,
    /// All elections, ordered by term.
    elections: Vec<Elected>,
    /// The servers' states at the failure.
    pub(super) last: Replay,
    pub(super) steps: Vec<Step>,
}

impl<'a> Trail<'a> {
    pub(super) fn of(subject: &'a Subject<'a>, operation: &'a Operation) -> Option<Trail<'a>> {
        let (group, attempts) =
            subject.attempts(operation).filter(|(group, _)| group.run.is_raft())?;
        let (mut elections, mut last) = (group.run.elected.clone(), Replay::new(group.run.servers));
        for event in subject.events(group.run) {
            last.step(event);
            let Some(server) = event.server.filter(|_| group.run.elected.is_empty()) else {
                continue;
            };
            let state = &last.servers[server].memory;
            if matches!(event.what, EventKind::State(_)) && state.role == Role::Leader {
                elections.push(Elected { at: event.at, server, term: state.term });
            }
        }
        elections.sort_by_key(|won| won.term);
        elections.dedup_by_key(|won| won.term);

        let verb = operation.call.split([' ', '(']).next().unwrap_or_default();
        let is_direct = attempts.iter().any(|attempt| attempt.is_direct);
        let name =
            if is_direct { verb.to_owned() } else { format!("{}'s {verb}", operation.client) };
        let runs = subject.run.groups.iter().map(|group| &group.run).chain([subject.run]);
        let first = runs.filter_map(|run| Some(run.calls.first()?.request.sent)).min();
        let is_whole = !subject.is_partial() || first.is_some_and(|first| first < operation.from);
        let gap = format!("{name} begins; its first steps were not recorded");
        let steps =
            Vec::from_iter((!is_whole).then(|| Step::new(operation.from, Weight::Decisive, gap)));
        Some(Trail { subject, group, operation, name, attempts, is_whole, elections, last, steps })
    }

    /// Follows a second operation, under a name that tells the two apart.
    pub(super) fn other(&self, operation: &'a Operation) -> Option<Trail<'a>> {
        let mut other = Trail::of(self.subject, operation)?;
        if other.name == self.name {
            other.name = format!("{} of {}", other.name, seconds(operation.from));
        }
        Some(other)
    }

    pub(super) fn say(&mut self, at: Micros, text: String) {
        self.steps.push(Step::new(at, Weight::Decisive, text));
    }

    pub(super) fn events(
        &self,
        server: usize,
    ) -> impl DoubleEndedIterator<Item = &'a Event> + use<'a> {
        let end = self.subject.end;
        self.group
            .run
            .events
            .iter()
            .filter(move |event| event.server == Some(server) && event.at <= end)
    }

    pub(super) fn deliveries(
        &self,
        server: usize,
    ) -> impl DoubleEndedIterator<Item = Delivery> + use<'a> {
        self.events(server).filter_map(Delivery::of)
    }

    /// Returns the first time that any service received one of the operation's entries.
    pub(super) fn commit(&self) -> Option<Delivery> {
        self.subject
            .events(self.group.run)
            .filter_map(Delivery::of)
            .find(|entry| entry.is_of(self.operation))
    }

    /// Returns the leader with the highest term so far. It may have stepped down since.
    pub(super) fn leader_at(&self, at: Micros) -> Option<Elected> {
        self.elections.iter().copied().rfind(|won| won.at <= at)
    }

    /// Returns the election that a server had last won when a request arrived, unless it has since followed another.
    pub(super) fn reign(&self, server: usize, at: Micros) -> Option<Elected> {
        let mut replay = Replay::new(self.group.run.servers);
        self.events(server).take_while(|event| event.at <= at).for_each(|event| replay.step(event));
        let state = &replay.servers[server].memory;
        let won = self.elections.iter().find(|won| (won.server, won.term) == (server, state.term));
        // Without a view, only messages with known fields show that a replaced leader has stepped down.
        let run = self.group.run;
        let is_sure = |won| {
            self.leader_at(at) == Some(won)
                || run.shows(server)
                || are_understood(run, &exchanges(run, at))
        };
        won.copied().filter(|won| state.role == Role::Leader && is_sure(*won))
    }

    /// Returns the first time in a period at which a server's saved state grew, as it must with each new entry.
    pub(super) fn growth(&self, server: usize, period: &RangeInclusive<Micros>) -> Option<Micros> {
        let mut size = None;
        self.events(server).find_map(|event| {
            let EventKind::Saved { bytes, .. } = event.what else { return None };
            let has_grown =
                size.replace(bytes).map_or(!self.subject.is_partial(), |old| old < bytes);
            (has_grown && period.contains(&event.at)).then_some(event.at)
        })
    }

    /// Returns when a leader appended an entry for this attempt. It must have had no other request to explain that.
    pub(super) fn append(&self, attempt: &Attempt) -> Option<Micros> {
        let (run, arrived) = (self.group.run, attempt.arrived?);
        let at = self.growth(attempt.server, &(arrived..=arrived + AT_ONCE))?;
        let is_near = |time: &Micros| (arrived.saturating_sub(AT_ONCE / 10)..=at).contains(time);
        let received = run.calls.iter().filter(|call| call.to == attempt.server);
        let arrivals = received.flat_map(|call| call.request.arrived.iter().chain(&call.copies));
        let direct = run
            .operations
            .iter()
            .filter(|op| attempt.is_direct && op.client == self.operation.client);
        let requests =
            arrivals.chain(direct.map(|op| &op.from)).filter(|time| is_near(time)).count();
        (requests == 1 && self.reign(attempt.server, at).is_some()).then_some(at)
    }

    /// Says how often, and to whom, the clerk has sent the operation since `since`.
    pub(super) fn say_sent(&mut self, since: Micros) {
        let Operation { client, call, .. } = self.operation;
        let sent: Vec<_> =
            self.attempts.iter().filter(|own| own.sent >= since && !own.is_direct).collect();
        let servers: BTreeSet<_> = sent.iter().map(|own| self.group.peer(own.server)).collect();
        if let Some((first, last)) = sent.first().zip(sent.last()) {
            let (call, often) = (clip(call, 40), repeated(sent.len(), last.sent));
            self.say(first.sent, format!("{client} sends {call} to {}{often}", list(servers)));
        }
    }

    /// Says that a server received these attempts, and whether it appended an entry. Returns the time of the last
    /// entry, if that is known.
    pub(super) fn say_received(&mut self, attempts: &[Attempt]) -> Option<Micros> {
        let (server, first, last) =
            (attempts.first()?.server, attempts[0].arrived?, attempts.last()?);
        // What the line says must hold for all of the attempts.
        let is_kept =
            |won: &Elected| last.arrived.and_then(|at| self.reign(server, at)) == Some(*won);
        let reign = self.reign(server, first).filter(is_kept);
        let role = reign.map_or_default(|won| format!(", leader of T{},", won.term));
        let appended = attempts.iter().rev().take(3).find_map(|attempt| self.append(attempt));
        let entry = match appended {
            Some(_) if attempts.len() > 1 => ", and appends an entry for at least one of them",
            Some(_) => ", and appends an entry",
            None if self.group.run.extensions.is_empty() && self.appends_nothing(attempts) => {
                ", and saves no new entry"
            }
            None => "",
        };
        let (peer, often) = (self.group.peer(server), repeated(attempts.len(), last.arrived?));
        self.say(first, format!("{peer}{role} receives {}{often}{entry}", self.name));
        appended
    }

    /// Returns `true` if the server's log did not grow while it handled these attempts.
    pub(super) fn appends_nothing(&self, attempts: &[Attempt]) -> bool {
        let (Some(first), Some(last)) = (attempts.first(), attempts.last()) else { return false };
        let until = last.answer.as_ref().map_or(self.subject.end, |answer| answer.at);
        let period = first.arrived.unwrap_or(until)..=until;
        // A Raft that saves late, or not at all, shows new entries only in its requests.
        let sends_more = || {
            let mut ends = [None; 2];
            for call in
                exchanges(self.group.run, until).iter().filter(|call| call.from.0 == first.server)
            {
                let end = &mut ends[usize::from(period.contains(&call.sent))];
                *end = call.request.end().max(*end);
            }
            ends[0].is_some() && ends[0] < ends[1]
        };
        let saves = self.subject.is_partial() || self.growth(first.server, &(0..=until)).is_some();
        saves && self.growth(first.server, &period).is_none() && !sends_more()
    }

    /// Says when the operation was committed, and when it was delivered to a server's service, up to the time `until`.
    /// Returns its last delivery there.
    pub(super) fn say_delivered(&mut self, server: usize, until: Micros) -> Option<Delivery> {
        let commit = self.commit()?;
        let (name, peer) = (self.name.clone(), self.group.peer(server));
        let own: Vec<_> = self
            .deliveries(server)
            .filter(|own| own.is_of(self.operation) && own.at <= until)
            .collect();
        let is_first = own.first().is_some_and(|own| own.at == commit.at);
        let delivered = if is_first { &format!(", and delivered to {peer}'s service") } else { "" };
        self.say(
            commit.at,
            format!("{name} is committed as T{}:i{}{delivered}", commit.term, commit.index),
        );

        let last = *own.last()?;
        if (last.at, last.index) != (commit.at, commit.index) {
            let copy = if last.index == commit.index { "" } else { "another copy of " };
            let Delivery { at, index, term } = last;
            self.say(
                at,
                format!("Raft delivers {copy}{name} (T{term}:i{index}) to {peer}'s service"),
            );
        }
        Some(last)
    }

    /// Names the leader that replaced the receiver of this attempt before it answered, if any.
    pub(super) fn say_replaced(&mut self, attempt: &Attempt) -> Option<Elected> {
        let own = self.reign(attempt.server, attempt.arrived?)?;
        let until = attempt.answer.as_ref().map_or(self.subject.end, |answer| answer.at);
        let next = *self.elections.iter().find(|won| won.term > own.term && won.at <= until)?;
        self.say_leads(next);
        Some(next)
    }

    pub(super) fn say_leads(&mut self, Elected { at, server, term }: Elected) {
        self.say(at, format!("{} leads T{term}", self.group.peer(server)));
    }

    pub(super) fn say_reloads(&mut self, server: usize, period: &RangeInclusive<Micros>) {
        self.steps.extend(self.group.reloads(server, period));
    }

    pub(super) fn say_answer(&mut self, attempt: &Attempt) {
        let (mut name, peer) = (self.name.clone(), self.group.peer(attempt.server));
        // The server may have treated the other attempts differently.
        if self.attempts.iter().filter(|other| other.server == attempt.server).count() > 1 {
            name = format!("{name} (sent at {})", seconds(attempt.sent));
        }
        match &attempt.answer {
            Some(answer) => self
                .say(answer.at, format!("{peer} answers {name} with {}", clip(&answer.text, 60))),
            None => self.say(self.subject.end, format!("{peer} has not answered {name}")),
        }
    }
}

fn repeated(count: usize, last: Micros) -> String {
    if count > 1 { format!(" ({count} times, until {})", seconds(last)) } else { String::new() }
}
