//! Collects all observations of a cluster in one history, and checks each one as it is recorded.

use std::sync::OnceLock;

use labrt::sim;
use labrt::sync::{Condvar, Mutex};
use labrt::time::{Duration, Instant};
use labworld::Group;
use raftapi::{ServerId, Term};

use crate::applied::Applied;
use crate::elections::Elections;
use crate::inspect::Observation;
use crate::majorities::Majorities;
use crate::report::Failure;
use crate::views::Views;

/// Records what the tester observes of a cluster, and checks each observation against Raft's safety rules.
///
/// Get it from [`Cluster::checker`](crate::Cluster::checker), and read its [`History`] with [`ask`](Self::ask). The
/// history is plain data behind a lock, which is never held during a call into a server.
pub struct Checker {
    history: Mutex<History>,
    changed: Condvar,
    /// Checks that a majority takes part in each election and each commit. Network observers update this field, so it
    /// uses a real lock rather than a simulated one.
    pub(crate) majorities: parking_lot::Mutex<Majorities>,
    /// Attributes a failure to this cluster's server group, if the group has a name.
    accuse: Box<Amend>,
    /// Adds lab-specific details to a failure.
    explain: OnceLock<Box<Amend>>,
}

type Amend = dyn Fn(Failure) -> Failure + Send + Sync;

/// Everything that the tester has observed of a cluster so far. Read it with [`Checker::ask`].
pub struct History {
    /// The commands that servers have applied.
    pub applied: Applied,
    /// The terms and leaders that have been observed.
    #[doc(hidden)]
    pub elections: Elections,
    /// The views that servers have returned.
    pub(crate) views: Views,
}

impl Checker {
    /// Calls `question` with the history so far, and returns its result.
    ///
    /// The history is locked during the call, so `question` must not block or call methods of the cluster.
    pub fn ask<T>(&self, question: impl FnOnce(&History) -> T) -> T {
        question(&self.history.lock())
    }
}

#[doc(hidden)]
impl Checker {
    /// Creates a checker with an empty history, for the servers of `group`.
    pub(crate) fn of(group: &Group) -> Checker {
        let servers = group.len();
        let history = History {
            applied: Applied::new(servers),
            elections: Elections::new(servers),
            views: Views::new(servers),
        };
        Checker {
            history: Mutex::new(history),
            changed: Condvar::new(),
            majorities: parking_lot::Mutex::new(Majorities::new(servers)),
            accuse: Box::new(group.accuser()),
            explain: OnceLock::new(),
        }
    }

    /// Registers a function that can add details to every violation. It must not block. Call this at most once.
    pub fn explain_with(&self, explain: impl Fn(Failure) -> Failure + Send + Sync + 'static) {
        assert!(self.explain.set(Box::new(explain)).is_ok(), "a checker has one explanation");
    }

    /// Fails the run because a server has violated an invariant that holds in every scenario.
    pub(crate) fn violated(&self, mut failure: Failure) -> ! {
        if let Some(explain) = self.explain.get() {
            failure = explain(failure);
        }
        (self.accuse)(failure).always().raise()
    }

    /// Updates the history, and fails the run if the update reveals a violation.
    pub fn tell<T>(&self, news: impl FnOnce(&mut History, Duration) -> Result<T, Failure>) -> T {
        let now = sim::elapsed();
        // The lock is released before any task is woken, and before a failure is raised.
        let outcome = news(&mut self.history.lock(), now);
        match outcome {
            Ok(value) => value,
            Err(failure) => self.violated(failure),
        }
    }

    /// Like `tell`, but also wakes the tasks that are waiting for the history to change.
    pub(crate) fn tell_all(
        &self,
        news: impl FnOnce(&mut History, Duration) -> Result<(), Failure>,
    ) {
        self.tell(news);
        self.changed.notify_all();
    }

    /// Records a server's term, and whether it is leader. Returns `true` the first time that a leader is seen in this
    /// term.
    pub(crate) fn saw(&self, server: ServerId, incarnation: u32, state: (Term, bool)) -> bool {
        self.tell(|history, now| history.elections.saw(server, incarnation, state, now))
    }

    /// Checks a view against the history. In a simulation, this runs as an observation ([`sim::observe`]), so it does
    /// not affect scheduling, and is skipped if the history is locked.
    pub(crate) fn check_view(
        &self,
        server: ServerId,
        observed: Observation,
    ) -> Result<(), Failure> {
        let now = sim::elapsed();
        let check = || {
            let History { views, elections, applied } = &mut *self.history.lock();
            views.check(server, observed, elections, applied, now)
        };
        if sim::active() { sim::observe(check).unwrap_or(Ok(())) } else { check() }
    }

    /// Checks a view against the history without affecting scheduling. A violation fails the run.
    pub fn observed_view(&self, server: ServerId, observed: Observation) {
        if let Err(failure) = self.check_view(server, observed) {
            self.violated(failure)
        }
    }

    /// Waits until `condition` holds or the deadline passes, and returns whether it holds. The condition is reevaluated
    /// after every apply.
    pub fn wait_until(&self, deadline: Instant, condition: impl Fn(&History) -> bool) -> bool {
        let mut history = self.history.lock();
        while !condition(&history) {
            if self.changed.wait_until(&mut history, deadline).timed_out() {
                return condition(&history);
            }
        }
        true
    }
}
