//! Queries the state of servers, and checks it against the run's history.

use std::sync::atomic::Ordering;

use labrt::time::{self, Duration};
use labrt::{sim, thread};
use labworld::note::{Flaw, Note};
use labworld::view::IS_STRICT;
use raftapi::{ServerId, Term};

use super::Cluster;
use super::incarnations::Incarnation;
use crate::elections::leads_term_zero;
use crate::inspect::Observation;
use crate::report::Failure;
use crate::requirements::FIRST_TERM;
use crate::{topic, views};

/// A result of `get_state` that has been checked. Checking the same result again would reveal nothing.
#[derive(Clone, Copy, Default, PartialEq)]
pub(super) struct Look {
    /// `None` until the server has answered for the first time.
    incarnation: Option<u32>,
    state: (Term, bool),
}

impl Look {
    fn of(incarnation: &Incarnation, state: (Term, bool)) -> Look {
        Look { incarnation: Some(incarnation.node.incarnation()), state }
    }
}

impl Cluster {
    /// Calls `get_state` on a server, and checks the result against the run's history. Returns `None` if the server is
    /// down or paused.
    pub fn look(&self, server: ServerId) -> Option<(Term, bool)> {
        let incarnation @ Incarnation { node, .. } = &*self.awake(server)?;
        // Query each server from one task at a time. Otherwise, an older result could be recorded after a newer one.
        let mut last = self.shared.looking[server.0].lock();
        let first_calls = self.purposes().take_pending(server);
        // Discard the result if `kill` has been called, because it is then meaningless.
        let is_alive = || self.is_running(server) && !incarnation.is_killed.load(Ordering::Relaxed);
        let state = incarnation.call(|raft| raft.get_state()).ok().filter(|_| is_alive())?;
        let look = Look::of(incarnation, state);
        let is_new_leader = look != *last && self.checker().saw(server, node.incarnation(), state);
        if is_new_leader {
            if state.0 == Term(0) {
                self.falls_short(FIRST_TERM, leads_term_zero(server, sim::elapsed()));
            }
            tracing::info!(target: topic::TEST, "{} leads {}", self.name_of(server), state.0);
            let checked =
                self.checker().majorities.lock().on_leader(server, state.0, sim::elapsed());
            checked.unwrap_or_else(|failure| self.checker().violated(failure));
            self.purposes().saw_leader(server);
            self.check_view(server, self.observe(server));
            if let Some(hooks) = self.hooks() {
                hooks.on_leader(server, state.0);
            }
        }
        if std::mem::replace(&mut *last, look).state != state
            && let Some(hooks) = self.hooks()
        {
            hooks.on_change(server, state);
        }
        for call in first_calls {
            self.decide_purpose(call);
        }
        Some(state)
    }

    /// Calls `get_state` on a server, and pauses the call between any two of its critical sections. Checks that the server
    /// does not claim another leader's term. The run must have no other pause hook.
    ///
    /// Other queries can overtake this one, so its result is not added to the history.
    #[doc(hidden)]
    pub fn look_with_pauses(&self, server: ServerId, pause: Duration) {
        let Some(incarnation) = self.awake(server) else { return };
        let caller = thread::current().id();
        sim::at_gaps("raft/src", move |_| {
            if thread::current().id() == caller {
                time::sleep(pause);
            }
        });
        let state = incarnation.call(|raft| raft.get_state());
        sim::remove_pause_hook();
        if let Ok((term, true)) = state {
            self.checker().tell(|history, now| history.elections.check_leader(server, term, now));
        }
    }

    /// Returns `true` if an observation shows that a [`look`](Self::look) would find nothing new.
    pub(crate) fn is_unchanged(&self, server: ServerId) -> bool {
        let is_as_before = || {
            let last = self.shared.looking[server.0].try_lock()?;
            let running = self.running(server)?;
            Some(Look::of(&running, running.raft.get_state()) == *last)
        };
        !self.purposes().has_pending()
            && self.attempts().at_states.observe(is_as_before) == Some(true)
    }

    /// Returns `true` if the server's `get_state` says that it is the leader. Returns `false` for a server that is down
    /// or paused.
    ///
    /// An old leader counts as a leader until it hears of a newer term. Like [`look`](Self::look), this checks the
    /// result against the run's history.
    pub fn leads(&self, server: ServerId) -> bool {
        self.look(server).is_some_and(|(_, leads)| leads)
    }

    /// Checks a server's log against the run's history. The cost is proportional to the log's length. Does nothing if
    /// the server is down, if its view omits the log, or if its lock is held.
    ///
    /// This does not count as a simulation step, so a run is the same whether or not `view` is implemented.
    pub fn look_at_log(&self, server: ServerId) {
        if sim::active() {
            return self.check_view(server, self.observe(server));
        }
        // Outside a simulation, the tester can read a view only by calling into the server. Make these calls one at a
        // time, so that views are recorded in the order in which they were read.
        let _looking = self.shared.looking[server.0].lock();
        if let Some(incarnation @ Incarnation { node, .. }) = self.running(server).as_deref()
            && let Ok((view, state)) = incarnation.call(|raft| (views::of(raft), raft.get_state()))
        {
            let observed = Observation { incarnation: node.incarnation(), state, view };
            self.check_view(server, Some(observed));
        }
    }

    fn check_view(&self, server: ServerId, observed: Option<Observation>) {
        if let Some(observed) = observed.filter(|_| self.checks_views()) {
            self.view_shows(self.checker().check_view(server, observed));
        }
    }

    /// Returns a server's current term, role and view, without side effects on the run. Returns `None` if the server is
    /// down or its lock is held.
    pub fn observe(&self, server: ServerId) -> Option<Observation> {
        self.attempts().at_views.observe(|| {
            let running = self.running(server)?;
            let (state, view) = (running.raft.get_state(), views::of(&*running.raft));
            Some(Observation { incarnation: running.node.incarnation(), state, view })
        })
    }

    /// Like [`observe`](Self::observe), but returns only the server's term and whether it leads. This is
    /// fast, however long the log is.
    pub fn observe_state(&self, server: ServerId) -> Option<(Term, bool)> {
        self.attempts().at_states.observe(|| Some(self.running(server)?.raft.get_state()))
    }

    /// Makes a violation fail the run even if only `view` reveals it. `LAB_VIEW=strict` has the same effect. Intended
    /// for tests that are worth no points.
    pub fn fail_on_views(&self) {
        self.view_checks().are_strict.store(true, Ordering::Relaxed);
    }

    /// Reports the outcome of a check that depends on `view`. Only the first violation is reported, since later ones
    /// may be its consequences.
    #[inline]
    pub(crate) fn view_shows(&self, outcome: Result<(), Failure>) {
        let Err(failure) = outcome else { return };
        let checks = self.view_checks();
        if checks.are_strict.load(Ordering::Relaxed) || IS_STRICT.load(Ordering::Relaxed) {
            self.checker().violated(failure)
        }
        if !checks.are_over.swap(true, Ordering::Relaxed) {
            let Failure { title, observed, hint, .. } = failure;
            let group =
                if self.name().is_empty() { "" } else { &format!("In group {}: ", self.name()) };
            let advice = if hint.is_empty() { "" } else { &format!(". Check {hint}") };
            let details = format!("{group}{observed}{advice}");
            self.measures().note(Note::ShownByView(Flaw { title, details }));
        }
    }

    /// Returns `true` if views are still being checked. Checking stops after the first violation.
    pub(crate) fn checks_views(&self) -> bool {
        !self.view_checks().are_over.load(Ordering::Relaxed)
    }
}
