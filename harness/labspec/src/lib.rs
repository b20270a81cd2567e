//! Checks each step of a recorded run against the formal specification of Raft.
//!
//! Every step that a server takes must match an action that the specification enables in that state. The first step
//! that does not is reported as a [`Refusal`].
//!
//! ```text
//!          ┌─ messages that arrive ───▶ what a server may act on ─┐
//!   Run ───┼─ changes of its view ──┬─────────────────────────────┴─▶ is an action enabled? ─no─▶ Refusal
//!          └─ messages that leave ──┘
//! ```
//!
//! Adapted from [`raft.tla`](https://github.com/ongardie/raft.tla), copyright 2014 Diego Ongaro, licensed under [CC BY
//! 4.0](https://creativecommons.org/licenses/by/4.0/). This crate's README lists the differences from that
//! specification. Comments in this crate call them *extensions*.
//!
//! - [`check`] steps through a run, and [`Conjunct`] lists the conditions that a step can violate.
//! - `messages` parses the run's RPCs, and `server` holds one server's state variables.
//! - `elections`, `replication` and `restart` implement the specification's actions.
//! - Out of scope: timing, liveness, the contents of commands, and applying entries.

mod conjunct;
mod elections;
mod messages;
mod replication;
mod restart;
mod server;
mod walk;

use std::fmt;
use std::time::Duration;

use timeline::model::Subject;
use timeline::model::{micros, seconds};

pub use conjunct::Conjunct;
pub use walk::check;

/// The result of checking a run.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Outcome {
    /// The first step that the specification does not permit.
    pub refusal: Option<Refusal>,
    /// The number of steps that were checked. In one step, a server starts, changes its visible state or sends a
    /// message.
    pub steps: u64,
    /// The parts of the run that could not be checked, with the reasons. Each item completes the sentence "the
    /// specification did not check ...".
    pub unchecked: Vec<String>,
}

/// A step that the specification does not permit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    /// The virtual time at which the step was observed.
    pub at: Duration,
    /// The server that took the step.
    pub server: usize,
    /// What the server did, such as `votes for S2 in T4`.
    pub step: String,
    /// The condition that the step violates. This condition is part of the specification's closest matching action.
    pub conjunct: Conjunct,
}

impl Refusal {
    /// Returns `true` if this step is relevant to the failure that `subject` describes.
    ///
    /// One of the servers involved in the failure must have taken the step. If the failure concerns a log index, the
    /// step must affect a log. If it concerns only a term, the step must affect an election.
    pub fn concerns(&self, subject: &Subject) -> bool {
        use Conjunct::{
            Elected, HeardTerm, IsCandidate, KeepsLog, KeepsTerm, KeepsVote, NewerTerm, NextTerm,
            NotVoted, VoteRecorded, VoteTerm,
        };
        let is_affected = match self.conjunct {
            // A server violates these conditions when it fails to save its state. That does harm only if the server
            // then crashes. The step is refused even without a crash, so the refusal may be unrelated to the failure.
            KeepsTerm | KeepsVote | KeepsLog => false,
            NewerTerm | HeardTerm | NextTerm | VoteTerm | NotVoted | VoteRecorded | IsCandidate
            | Elected => subject.term.is_some() && subject.index.is_none(),
            _ => subject.index.is_some(),
        };
        is_affected && subject.servers.contains(&self.server)
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Refusal { at, server, step, conjunct } = self;
        let (action, formula) = conjunct.definition();
        write!(f, "at {}: S{server} {step}; ", seconds(micros(*at)))?;
        write!(f, "the specification permits no such step; ")?;
        write!(f, "the nearest is {action}, where `{formula}` is false")
    }
}

#[cfg(test)]
mod tests;
