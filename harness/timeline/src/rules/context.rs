//! The context passed to every rule: the step being checked, the history so far, and a way to report violations.

use raftapi::{LogIndex, ServerId};

use super::history::{History, ServerHistory};
use super::{Act, Finding, Rule};
use crate::cause::Cause;
use crate::messages::Message;
use crate::model::{Change, Event, EventKind, Micros, Run};
use crate::replay::State;

/// An action that follows an event within this time is considered an effect of the event.
pub(super) const SOON: Micros = 3_000;

/// When and on which server a step happens.
#[derive(Clone, Copy)]
pub(super) struct Moment {
    pub(super) at: Micros,
    /// The index of the latest event in the recording at this moment.
    pub(super) event: usize,
    pub(super) server: ServerId,
}

/// The server's step that is being checked, together with the history that led up to that step.
pub(super) struct Context<'a> {
    pub(super) run: &'a Run,
    pub(super) past: &'a History,
    pub(super) at: Micros,
    pub(super) event: usize,
    pub(super) server: ServerId,
    found: &'a mut Vec<Finding>,
}

impl<'a> Context<'a> {
    pub(super) fn new(
        run: &'a Run,
        past: &'a History,
        found: &'a mut Vec<Finding>,
        now: Moment,
    ) -> Self {
        Context { run, past, at: now.at, event: now.event, server: now.server, found }
    }

    /// Returns the context of another server at the same instant.
    pub(super) fn of(&mut self, server: ServerId) -> Context<'_> {
        Context { server, found: self.found, ..*self }
    }

    pub(super) fn now(&self) -> Moment {
        Moment { at: self.at, event: self.event, server: self.server }
    }

    pub(super) fn has_view(&self) -> bool {
        self.run.shows(self.server.0)
    }

    pub(super) fn memory(&self) -> &'a State {
        &self.past.replay.servers[self.server.0].memory
    }

    pub(super) fn disk(&self) -> Option<&'a State> {
        self.past.replay.servers[self.server.0].disk.as_ref()
    }

    pub(super) fn history(&self) -> &'a ServerHistory {
        &self.past.servers[self.server.0]
    }

    /// Returns the id and state of the leader of this server's current term. Returns `None` if no other server has led
    /// that term, or if the leader has since moved to another term.
    pub(super) fn leader(&self) -> Option<(ServerId, &'a State)> {
        let term = self.memory().term();
        let leader = self.past.leaders.rival(term, self.server)?.server;
        let state = &self.past.replay.servers[leader.0].memory;
        (state.term() == term).then_some((leader, state))
    }

    /// Returns this server's events, starting at the current event and ending at time `self.at + SOON`.
    fn next_events(&self) -> impl Iterator<Item = &'a Event> {
        let soon =
            self.run.events[self.event..].iter().take_while(|event| event.at <= self.at + SOON);
        soon.filter(|event| event.server == Some(self.server.0))
    }

    /// Returns `true` if a matching state change may have happened already without being recorded yet. `is_such` says
    /// which changes match.
    ///
    /// A change can be recorded late, because the tester cannot see a server's state while the server's lock is held.
    pub(super) fn change_may_be_hidden_by_lock(&self, is_such: impl Fn(&Change) -> bool) -> bool {
        let mut later =
            self.next_events().filter(|event| (self.at..self.at + SOON).contains(&event.at));
        later.any(|event| match &event.what {
            EventKind::State(change) => is_such(change),
            what => matches!(what, EventKind::Closed { .. } | EventKind::Applied { .. }),
        })
    }

    /// Returns `true` if a saved snapshot of `size` bytes may cover more entries than the previous snapshot. `differs`
    /// is `true` if the two snapshots have different contents.
    ///
    /// A snapshot taken by the tester always has new contents if it covers more entries. A snapshot taken by a
    /// student's service may have the same contents, if the additional entries left the service's state unchanged.
    pub(super) fn may_be_new_snapshot(&self, size: usize, differs: bool) -> bool {
        differs || (self.past.has_service && size > 0)
    }

    /// Returns `true` if this server entered its current term before it could have handled the request.
    pub(super) fn was_in_term(&self, message: &Message) -> bool {
        self.history().entered_term.is_some_and(|at| at < message.came())
    }

    /// Reports a violation by this server at this instant, in its current term.
    pub(super) fn report(&mut self, rule: Rule, act: Act, text: String) -> &mut Finding {
        self.report_at(self.now(), rule, act, text)
    }

    /// Reports that this server has mishandled the entry at `index` in an `AppendEntries` request.
    pub(super) fn report_append(&mut self, index: LogIndex, cause: Cause, text: String) {
        self.report(Rule::Consistency, Act::Append, text).index(index).cause(cause);
    }

    /// Reports an earlier step that has only now turned out to be a violation.
    pub(super) fn report_at(
        &mut self,
        then: Moment,
        rule: Rule,
        act: Act,
        text: String,
    ) -> &mut Finding {
        let Moment { at, event, server: ServerId(server) } = then;
        let State { role, term, .. } = self.past.replay.servers[server].memory;
        let cause = Cause::usual(rule, act, role);
        let finding =
            Finding { at, event, server, role, act, rule, text, term, index: None, cause };
        self.found.push_mut(finding)
    }
}
