//! Selects the Raft steps that a report quotes.
//!
//! A step is relevant if it involves the *subject* of the failure: the log index, term or client operations that the
//! failure is about. The steps of the *holders*, which are the servers involved in the failure, are also relevant. Each
//! selected step is *tagged* with a weight that says how important it is.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use labpage::happened::{Group, Interest, Progress, Protocol, Step, Subject, Weight};
use labrecord::Verdict;
use labrecord::model::{Elected, Event, EventKind, FailureReport, Micros, Resource, Role, seconds};

use crate::fields::{Fields, Method};
use crate::messages::{delivered_index, exchanges};
use crate::replay::{Replay, State};
use crate::stored::StoppedTask;

/// Steps that are less than this apart count as simultaneous, since a report shows milliseconds.
const AT_ONCE: Micros = 1_000;

/// Supplies the Raft-specific steps for a failure report's `happened` block. That block lists what led to the failure.
#[derive(Debug)]
pub struct Raft;

impl Protocol for Raft {
    fn steps<'a>(&self, subject: &Subject<'a>, group: &Group<'a>) -> Vec<Step> {
        steps(subject, group)
    }

    fn follow(&self, subject: &Subject<'_>) -> Option<Progress> {
        crate::operation::follow(subject).or_else(|| crate::losses::follow(subject))
    }

    fn brief(&self, request: &str) -> Option<String> {
        let known = Fields::of(request);
        let is_append = known.end().is_some() && known.commit.is_some();
        (known.term.is_some() && (is_append || known.last.is_some())).then(|| known.to_string())
    }

    fn paused_task(&self, fault: &str) -> Option<usize> {
        StoppedTask::parse(fault).map(|task| task.server.0)
    }
}

fn steps<'a>(subject: &Subject<'a>, group: &Group<'a>) -> Vec<Step> {
    let about = &subject.verdict.subject;
    // In a run with several groups, only the group that failed has a verdict. The failure's index and term do not apply
    // to the other groups.
    let is_blamed = group.run.verdict.is_some();
    let (index, term) = if is_blamed { (about.index, about.term) } else { (None, None) };
    let term = term.filter(|_| index.is_none());
    let has_service = !subject.run.operations.is_empty()
        && !group.run.events.iter().any(|event| matches!(event.what, EventKind::Command { .. }));
    let mut tagger = Tagger {
        subject,
        group,
        index,
        term,
        leader: term.and_then(|term| leader_of(group, term)),
        steps: Vec::new(),
        seen: BTreeMap::new(),
        has_service,
    };

    let mut replay = Replay::new(group.run.servers);
    // The last observed state of each server. Unlike the state in `replay`, it is kept across restarts.
    let mut known: Vec<Option<State>> = vec![None; group.run.servers];
    let mut restarted = BTreeSet::new();
    for event in subject.events(group.run) {
        let Some(server) = event.server else { continue };
        replay.step(event);
        match event.what {
            EventKind::Started if known[server].is_some() => _ = restarted.insert(server),
            // Quote only observed states. If a server does not implement `view`, its states are merely inferred.
            EventKind::State(_) if group.run.shows(server) => {
                let new = &replay.servers[server].memory;
                let old = known[server].replace(new.clone());
                if old.is_none() && subject.is_partial() {
                    tagger.stands(event, new, "is by now");
                } else if restarted.remove(&server) {
                    tagger.stands(event, new, "restarts");
                } else {
                    tagger.changes(event, &old.unwrap_or_default(), new);
                }
            }
            _ => tagger.serves(server, event),
        }
    }
    for (number, elected) in group.run.elected.iter().enumerate().filter(|_| is_blamed) {
        let is_first =
            group.run.elected[..number].iter().all(|other| other.server != elected.server);
        let verb =
            if is_first && subject.is_partial() { "by now leads" } else { "is seen to lead" };
        let text = format!("{} {verb} T{}", group.peer(elected.server), elected.term);
        let weight = if term == Some(elected.term) { Weight::Decisive } else { Weight::Holder };
        tagger.steps.push(group.step(elected.server, elected.at, weight, text));
    }
    if term.is_some() || (!group.run.derived.is_empty() && subject.verdict.kind == Verdict::Safety)
    {
        tagger.messages();
    }
    match about.resource {
        None if is_blamed => tagger.snapshots(),
        Some(Resource::Snapshots) => tagger.repeated_snapshots(),
        _ => {}
    }
    tagger.steps
}

/// Returns the leader of a term, and when it sent its first request as leader.
fn leader_of(group: &Group<'_>, term: u64) -> Option<Elected> {
    let calls = exchanges(group.run, group.run.end).into_iter();
    let led = calls.filter(|call| call.method.is_of_leader() && call.request.term == Some(term));
    led.map(|call| Elected { at: call.sent, server: call.from.0, term })
        .min_by_key(|first| first.at)
}

/// A category of similar steps. It is used to single out the first or the latest step of each category for quoting.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Accepts { is_before_election: bool },
    Holds { term: u64 },
    Loses,
    Commits,
    AppliesSubject { index: u64, term: u64 },
    Applies { server: usize },
    Saves { server: usize },
    Compacts { server: usize },
    Votes { server: Option<usize> },
    CoveringSnapshot { server: usize, is_installed: bool },
    OtherSnapshot { server: usize, is_installed: bool, is_after_birth: bool },
    CarriesEntry { to: usize, term: u64 },
    CarriesCommit { to: usize },
    AsksForVote { from: usize, to: usize, pre: bool, granted: Option<bool> },
}

struct Tagger<'s, 'a> {
    subject: &'s Subject<'a>,
    group: &'s Group<'a>,
    index: Option<u64>,
    term: Option<u64>,
    /// The leader of `term`, or `None` if the failure has no term or no server led that term.
    leader: Option<Elected>,
    /// `true` if the servers run the student's service instead of the tester's.
    has_service: bool,
    steps: Vec<Step>,
    /// For each kind of step seen so far, its position in `steps`.
    seen: BTreeMap<Kind, usize>,
}

impl Tagger<'_, '_> {
    fn name(&self, event: &Event) -> String {
        event.server.map_or_default(|server| self.group.peer(server))
    }

    /// The tester sees what a student's service receives, but not what it does with that.
    fn applies(&self, what: &str) -> String {
        let what = what.trim_end();
        if self.has_service {
            format!("delivers to its service {what}")
        } else {
            format!("applies {what}")
        }
    }

    fn add(&mut self, event: &Event, weight: Weight, what: &str) {
        let text = format!("{} {what}", self.name(event));
        let step = event.server.map(|server| self.group.step(server, event.at, weight, text));
        let is_rare =
            matches!(event.what, EventKind::Installed { .. } | EventKind::Snapshot { .. });
        let event = self.group.run.events.element_offset(event);
        let step = step.map(|step| Step { event, ..step });
        self.steps.extend(if is_rare { step.map(Step::clue) } else { step });
    }

    fn mark_last(&mut self, interest: Interest) {
        self.steps.last_mut().expect("a step was just added").interest = interest;
    }

    /// Adds a step, preceded by the messages that may have caused it.
    fn add_caused(&mut self, event: &Event, weight: Weight, what: &str, of_cause: Weight) {
        let causes = |server| self.group.causes(server, event.at, of_cause);
        self.steps.extend(event.server.into_iter().flat_map(causes));
        self.add(event, weight, what);
    }

    /// Adds a step for the report to quote, and removes the previous step of the same `kind`, if there is one.
    fn add_latest(&mut self, event: &Event, kind: Kind, what: &str) -> &mut Step {
        self.add(event, Weight::Holder, what);
        let place = *self.seen.entry(kind).or_insert(self.steps.len() - 1);
        if place + 1 < self.steps.len() {
            self.steps.swap_remove(place);
        }
        &mut self.steps[place]
    }

    /// Returns `true` if the step about to be added is the first of its kind, and marks the kind as seen.
    fn is_first(&mut self, kind: Kind) -> bool {
        let (kinds, next) = (self.seen.len(), self.steps.len());
        self.seen.entry(kind).or_insert(next);
        self.seen.len() > kinds
    }

    /// Adds a step for `event` if it is a relevant interaction between the server and its service or its disk.
    fn serves(&mut self, server: usize, event: &Event) {
        let holds = self.group.holds(event);
        match &event.what {
            EventKind::Command { index, term, command } => {
                let what = format!("accepts {command} as T{term}:i{index}");
                if Some(*index) == self.index {
                    self.add(event, Weight::History, &what);
                } else if holds && self.index.is_none() {
                    // If the failure concerns a term that had no leader, highlight the last command accepted before
                    // that term. The candidate may have lacked that command's entry.
                    let is_before =
                        self.term.is_some_and(|own| *term < own) && self.leader.is_none();
                    let latest = self.add_latest(
                        event,
                        Kind::Accepts { is_before_election: is_before },
                        &what,
                    );
                    latest.weight = if is_before { Weight::Decisive } else { Weight::Holder };
                }
            }
            EventKind::Applied { index, term, command } => {
                let what = self.applies(&format!("T{term}:i{index} {command}"));
                let is_own = Some(*index) == self.index;
                if is_own && self.is_first(Kind::AppliesSubject { index: *index, term: *term }) {
                    self.add(event, Weight::Decisive, &what);
                } else if is_own && holds {
                    self.add(event, Weight::History, &what);
                } else if holds
                    && self.group.holders.len() <= 3
                    && self
                        .group
                        .run
                        .verdict
                        .as_ref()
                        .is_some_and(|verdict| verdict.kind != Verdict::Budget)
                {
                    self.add_latest(event, Kind::Applies { server }, &what);
                }
            }
            // Quote saves, because they show how much state the server keeps. Calls from a student's service to Raft,
            // such as a call to take a snapshot, are not recorded. The report therefore cannot quote those calls.
            EventKind::Saved { bytes, snapshot, same, .. }
                if holds && self.group.holders.len() <= 3 =>
            {
                let FailureReport { kind, subject, .. } = self.subject.verdict;
                if *kind == Verdict::Budget && subject.resource.is_none() {
                    let what = format!("saves {bytes} bytes, and has a snapshot of {snapshot}");
                    self.add_latest(event, Kind::Saves { server }, &what);
                }
                if *snapshot > 0 && !same && self.has_service {
                    self.add_latest(
                        event,
                        Kind::Compacts { server },
                        &format!("saves a new snapshot of {snapshot} bytes"),
                    );
                }
            }
            EventKind::Snapshot { index } | EventKind::Installed { index, .. } if holds => {
                let what = match event.what {
                    EventKind::Installed { term, .. } => {
                        self.applies(&format!("a snapshot up to T{term}:i{index}"))
                    }
                    _ => format!("is given a snapshot up to i{index} by its service"),
                };
                let is_installed = matches!(event.what, EventKind::Installed { .. });
                let is_covered = self.index.is_some_and(|own| own <= *index);
                if is_covered && self.is_first(Kind::CoveringSnapshot { server, is_installed }) {
                    self.add(event, Weight::History, &what);
                } else {
                    // Find out whether any step so far involves the failure's index, term or operations. Keep the last
                    // snapshot before the first such step, to show the server's state at that point. Also keep the
                    // latest snapshot.
                    let is_after_birth =
                        self.steps.iter().any(|step| step.weight <= Weight::History);
                    self.add_latest(
                        event,
                        Kind::OtherSnapshot { server, is_installed, is_after_birth },
                        &what,
                    );
                }
            }
            _ => {}
        }
    }

    /// Adds a step that describes a server's whole state, if that state is relevant to the failure. This is called for
    /// the first state observed after a restart, or at the start of a recording that began partway through the run.
    fn stands(&mut self, event: &Event, state: &State, verb: &str) {
        let role = if state.role == Role::Leader { " as its leader" } else { "" };
        let vote =
            state.vote.map_or("no vote".to_owned(), |candidate| format!("a vote for S{candidate}"));
        let what = format!("{verb} in T{}{role}, with {vote} and {}", state.term, contents(state));
        if self.group.holds(event) || self.term == Some(state.term) {
            self.add(event, Weight::Holder, &what);
        }
    }

    /// Tags the relevant differences between two consecutive observed states of a server.
    fn changes(&mut self, event: &Event, old: &State, new: &State) {
        let (holds, term) = (self.group.holds(event), new.term);
        let is_own_term = self.term == Some(term);
        if let Some(vote) =
            new.vote.filter(|_| is_own_term && (old.term, old.vote) != (term, new.vote))
        {
            let is_first = self.is_first(Kind::Votes { server: event.server });
            let (weight, of_cause) = if is_first && Some(vote) == event.server {
                (Weight::History, Weight::History)
            } else if is_first {
                (Weight::History, Weight::Context)
            } else {
                (Weight::Decisive, Weight::History)
            };
            self.add_caused(event, weight, &format!("votes for S{vote} in T{term}"), of_cause);
        }
        if new.role == Role::Leader
            && (old.role, old.term) != (new.role, term)
            && self.group.run.verdict.is_some()
        {
            let what = format!("is seen to lead T{term}, with {}", log(new));
            // Do not use `add_caused`, which would also quote the messages that caused this change. No single vote wins
            // an election, and the report already quotes every vote.
            self.add(event, if is_own_term { Weight::Decisive } else { Weight::Holder }, &what);
            // A leader must have every committed entry (Raft 5.4).
            let is_behind = self.index.is_some_and(|index| new.last().0 < index);
            if is_behind && self.seen.contains_key(&Kind::Commits) {
                self.mark_last(Interest::Clue);
            }
        }

        if old.role == Role::Leader && new.role != Role::Leader && self.term == Some(old.term) {
            let what = format!("no longer leads, and is in T{term}");
            self.add_caused(event, Weight::Decisive, &what, Weight::Decisive);
        }

        let goes_back = new.base.0 < old.base.0 || new.last().0 < old.last().0;
        if holds && new.base != old.base && goes_back {
            let what = format!("had {}, and now has {}", contents(old), contents(new));
            // A log that had not reached the failure's index cannot have lost that entry.
            let is_near = self.index.is_none_or(|index| index <= old.last().0.saturating_add(1));
            let weight = if is_near { Weight::History } else { Weight::Holder };
            self.add_caused(event, weight, &what, weight);
        }

        let Some(index) = self.index else { return };

        match (old.term_at(index), new.term_at(index)) {
            _ if new.base.0 >= index => {}
            (None, Some(term)) => {
                let what = format!("holds T{term}:i{index}");
                let first = self.seen.get(&Kind::Holds { term }).copied();
                if let Some(first) = first.filter(|_| !holds) {
                    let name = self.name(event);
                    let _ = write!(
                        self.steps[first].text,
                        "; so does {name} from {}",
                        seconds(event.at)
                    );
                    return self.commits(event, old, new);
                }
                match (new.role, first) {
                    // Do not quote the leader's new entry here. The report quotes the next event, in which the leader
                    // accepts the command. That event shows the same entry.
                    (Role::Leader, _) if self.was_accepted(index, term) => {
                        return self.commits(event, old, new);
                    }
                    (Role::Leader, _) => self.add(event, Weight::History, &what),
                    // The entry appeared on a follower without any leader having accepted it.
                    (_, None) if !self.was_accepted(index, term) => {
                        self.add_caused(event, Weight::Decisive, &what, Weight::Decisive);
                    }
                    _ => self.add_caused(event, Weight::History, &what, Weight::History),
                }
                self.seen.insert(Kind::Holds { term }, self.steps.len() - 1);
            }
            (Some(lost), now) if now != Some(lost) => {
                let what = format!("no longer holds T{lost}:i{index}, but {}", log(new));
                let weight =
                    if self.is_first(Kind::Loses) { Weight::Decisive } else { Weight::History };
                self.add_caused(event, weight, &what, if holds { weight } else { Weight::Holder });
            }
            _ => {}
        }
        self.commits(event, old, new);
    }

    fn was_accepted(&self, index: u64, term: u64) -> bool {
        self.subject.events(self.group.run).any(|event| match event.what {
            EventKind::Command { index: at, term: of, .. } => (at, of) == (index, term),
            _ => false,
        })
    }

    /// Adds a step if a server has just committed the failure's index. The server must be either the first to commit
    /// that index, or one of the servers involved in the failure.
    fn commits(&mut self, event: &Event, old: &State, new: &State) {
        if !self.index.is_some_and(|index| old.commit < index && index <= new.commit) {
            return;
        }
        let weight = if self.is_first(Kind::Commits) {
            Weight::Decisive
        } else if self.group.holds(event) {
            Weight::History
        } else {
            return;
        };
        let what = format!("has committed up to i{}", new.commit);
        self.add_caused(event, weight, &what, Weight::History);

        // If the server commits no further, and applies the entry at once, that step says as much.
        let applies = |other: &Event| {
            other.server == event.server
                && other.at.abs_diff(event.at) < AT_ONCE
                && matches!(other.what, EventKind::Applied { index, .. } if Some(index) == self.index)
        };
        if self.index == Some(new.commit) && self.subject.events(self.group.run).any(applies) {
            self.mark_last(Interest::Filler);
        }
    }

    /// Tags InstallSnapshot requests that reached a *holder*, a server involved in the failure. Keeps only the last
    /// request for each of these outcomes:
    ///
    /// - The holder did not save the snapshot.
    /// - The holder saved the snapshot.
    /// - The holder saved the snapshot although it had already applied later entries.
    fn snapshots(&mut self) {
        let Group { run, holders, .. } = self.group;
        let mut last = BTreeMap::new();
        for sent in exchanges(run, self.subject.end) {
            let is_own = sent.method == Method::Install && holders.contains(&sent.to.0);
            let Some(arrived) = sent.arrived.filter(|_| is_own) else { continue };
            let own = self.subject.events(run).filter(|event| event.server == Some(sent.to.0));
            let handling = arrived..=sent.replied.unwrap_or(arrived);
            let is_saved = own.clone().any(|event| {
                matches!(event.what, EventKind::Saved { same: false, snapshot: 1.., .. })
                    && handling.contains(&event.at)
            });
            let is_delivered = own.clone().any(|event| {
                matches!(event.what, EventKind::Installed { .. }) && event.at >= arrived
            });
            let applied = own.filter(|event| event.at < arrived).rev().find_map(delivered_index);
            let ahead = applied.filter(|index| {
                is_saved && sent.request.snapshot.is_some_and(|end| end.0 < *index)
            });

            let weight = match ahead {
                Some(_) => Weight::Decisive,
                None if self.subject.is_about_clients() => Weight::Holder,
                None => Weight::History,
            };
            let mut step = self.group.message(&run.calls[sent.call], arrived, weight);
            if let Some(index) = ahead {
                let _ = write!(
                    step.text,
                    "; {} had applied i{index}, and saves a new snapshot",
                    self.group.peer(sent.to.0)
                );
            }
            let holder = (holders.len() <= 2).then_some(sent.to);
            let step = if is_delivered || weight == Weight::Holder { step } else { step.clue() };
            last.insert((holder, is_saved, ahead.is_some()), step);
        }
        self.steps.extend(last.into_values());
    }

    /// Tags the last three InstallSnapshot requests, whose times show how often snapshots are being sent.
    fn repeated_snapshots(&mut self) {
        let run = self.group.run;
        let calls = exchanges(run, self.subject.end).into_iter();
        for sent in calls.filter(|sent| sent.method == Method::Install).rev().take(3) {
            self.steps.push(self.group.message(&run.calls[sent.call], sent.sent, Weight::Decisive));
        }
    }

    /// Tags two kinds of request:
    ///
    /// - Requests that replicate or commit the entry at the failure's index.
    /// - Vote requests that concern the failure's term.
    fn messages(&mut self) {
        for (number, [request, reply]) in crate::readings(self.group.run) {
            let call = &self.group.run.calls[number];
            let Some(arrived) = call.request.arrived else { continue };
            let holds = self.group.holders.contains(&call.to);
            let meets_leader =
                self.leader.is_some_and(|leader| leader.server == call.to && leader.at < arrived);
            let entry = self.index.zip(request.prev).and_then(|(index, (prev, _))| {
                request
                    .entries
                    .as_ref()?
                    .get(usize::try_from(index.checked_sub(prev)?.checked_sub(1)?).ok()?)
            });
            let (kind, weight) = match entry {
                Some(term) if reply.success != Some(false) => (
                    Kind::CarriesEntry { to: call.to, term: *term },
                    if holds { Weight::History } else { Weight::Holder },
                ),
                _ if holds
                    && self.index.is_some()
                    && request.commit >= self.index
                    && reply.success != Some(false) =>
                {
                    (Kind::CarriesCommit { to: call.to }, Weight::History)
                }
                // Only RequestVote has a `last` field.
                _ if request.last.is_some() && self.term.is_some() && request.term >= self.term => {
                    let has_failed =
                        self.group.holders.contains(&call.from) && self.leader.is_none();
                    let weight = match reply.granted {
                        _ if request.term != self.term && !meets_leader => continue,
                        _ if request.term != self.term => Weight::History,
                        _ if meets_leader => Weight::Decisive,
                        Some(true) => Weight::History,
                        Some(false) if has_failed && !request.pre => Weight::Decisive,
                        _ => Weight::Holder,
                    };
                    (
                        Kind::AsksForVote {
                            from: call.from,
                            to: call.to,
                            pre: request.pre,
                            granted: reply.granted,
                        },
                        weight,
                    )
                }
                _ => continue,
            };
            if self.is_first(kind) {
                let step = self.group.message(call, arrived, weight);
                let remark = format!("it arrives after {} was elected", self.group.peer(call.to));
                self.steps.push(if meets_leader { step.with(&remark).clue() } else { step });
            }
        }
    }
}

/// Describes a server's log. It does not mention a snapshot, because a view cannot show whether one was saved.
fn contents(state: &State) -> String {
    match state.base {
        (0, _) => log(state),
        (index, _) => format!("{}, trimmed up to i{index}", log(state)),
    }
}

fn log(state: &State) -> String {
    match state.last() {
        (0, _) => "an empty log".to_owned(),
        (index, term) => format!("a log that ends at T{term}:i{index}"),
    }
}

#[cfg(test)]
mod tests {
    use labpage::happened;
    use labrecord::model::{Call, Change, Fate, Leg, Run};

    use super::*;

    /// Returns a run that failed at index 2, in which S0 has these events, one per second.
    fn failed(events: Vec<EventKind>) -> Run {
        let event = |(at, what)| Event { at, server: Some(0), task: None, what };
        let mut verdict = FailureReport { at: 9_000_000, ..FailureReport::default() };
        verdict.subject.index = Some(2);
        let events = (0..).step_by(1_000_000).zip(events).map(event).collect();
        Run {
            servers: 1,
            peers: vec!["S0".to_owned()],
            verdict: Some(verdict),
            events,
            ..Run::default()
        }
    }

    fn lines(run: &Run) -> Option<String> {
        happened::lines(&happened::of(run, &Raft))
    }

    fn holds(terms: &[u64]) -> EventKind {
        EventKind::State(Change { log: Some((0, terms.to_vec())), ..Change::default() })
    }

    #[test]
    fn the_history_of_an_index_has_only_the_steps_that_touch_it() {
        let applied = |index| EventKind::Applied { index, term: 3, command: "x".to_owned() };
        let run = failed(vec![
            holds(&[1]),
            holds(&[1, 1]),
            holds(&[1, 1, 1]),
            holds(&[1, 3]),
            applied(2),
        ]);
        let expected = "1.000 s  S0 holds T1:i2\n\
            3.000 s  S0 no longer holds T1:i2, but a log that ends at T3:i2\n\
            4.000 s  S0 applies T3:i2 x";
        assert_eq!(lines(&run).unwrap(), expected);
    }

    #[test]
    fn the_election_of_a_leader_that_lacks_a_committed_entry_is_a_clue() {
        let state = EventKind::State;
        let first = |commit, log: &[u64]| {
            let run = failed(vec![
                holds(&[1, 1]),
                state(Change { commit: Some(commit), ..Change::default() }),
                holds(log),
                state(Change { role: Some(Role::Leader), ..Change::default() }),
            ]);
            happened::key_events(&happened::of(&run, &Raft), None).remove(0).text
        };
        assert!(first(2, &[1]).contains("is seen to lead"));
        assert!(!first(1, &[1]).contains("is seen to lead"));
        assert!(!first(2, &[1, 1]).contains("is seen to lead"));
    }

    #[test]
    fn a_commit_is_a_key_event_unless_the_entry_is_applied_at_once() {
        let commits = EventKind::State(Change { commit: Some(2), ..Change::default() });
        let applies = EventKind::Applied { index: 2, term: 1, command: "x".to_owned() };
        let mut run = failed(vec![holds(&[1, 1]), commits, applies]);
        let has_commit = |run: &Run| {
            let events = happened::key_events(&happened::of(run, &Raft), None);
            events.iter().any(|event| event.text.contains("has committed"))
        };
        assert!(has_commit(&run));
        run.events[2].at = run.events[1].at + 5;
        assert!(!has_commit(&run));

        run.events[0].what = holds(&[1, 1, 1]);
        run.events[1].what = EventKind::State(Change { commit: Some(3), ..Change::default() });
        assert!(has_commit(&run), "the commit goes beyond the applied entry");
    }

    #[test]
    fn a_snapshot_that_is_never_delivered_is_a_clue() {
        let is_routine = |events| {
            let content = Some(0);
            let request = Leg { sent: 0, arrived: Some(0), fate: Fate::Usual, bytes: 1, content };
            let call = Call { from: 1, to: 0, method: 0, request, reply: None, copies: Vec::new() };
            let mut run = Run {
                servers: 2,
                peers: vec!["S0".to_owned(), "S1".to_owned()],
                methods: vec!["Raft.InstallSnapshot".to_owned()],
                contents: vec![r#"{"term":1}"#.to_owned()],
                calls: vec![call],
                ..failed(events)
            };
            run.verdict.as_mut().unwrap().subject.servers = vec![0];
            let events = happened::key_events(&happened::of(&run, &Raft), None);
            events.iter().find(|event| event.text.contains("InstallSnapshot")).unwrap().is_routine
        };
        assert!(!is_routine(Vec::new()));
        assert!(is_routine(vec![EventKind::Installed { index: 2, term: 1 }]));
    }

    #[test]
    fn a_state_that_was_inferred_is_not_quoted() {
        assert_eq!(lines(&Run { derived: vec![0], ..failed(vec![holds(&[1, 1])]) }), None);
    }
}
