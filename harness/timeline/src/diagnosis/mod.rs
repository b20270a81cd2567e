//! Explains a liveness failure by finding a pattern of messages that repeats without making progress.
//!
//! A missed deadline only shows that something did not happen. This module searches the preceding messages for
//! something that a correct Raft would not keep doing, so that the report can name that behaviour. For example, a
//! follower never gets its missing entries, a candidate has enough votes but does not lead, or a server never starts an
//! election.
//!
//! The analysis uses only externally visible behaviour (messages, saves and applied entries), so it also works for
//! servers that do not implement `view`. It runs only after a failure, so it cannot make a correct server fail.

mod elections;
mod evidence;
mod replication;
mod slow;

use labrecord::Verdict;
use labrecord::words::list;
use raftapi::ServerId;

use crate::cause::Cause;
use crate::finding::Act;
use crate::messages::{are_understood, is_partial};
use crate::model::{EventKind, Extension, Micros, Role, Run};
use crate::symptom::Symptom;
use evidence::Evidence;
pub(crate) use evidence::waiting_since;

/// The number of times that a pattern must occur before it is considered more than a coincidence.
const OFTEN: usize = 3;

/// An explanation of why a run made no progress: the observed behaviour, and a hint about its cause.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Diagnosis {
    /// A description of the servers' behaviour, as a sentence without a full stop.
    pub seen: String,
    /// Where to look for the bug.
    pub hint: Hint,
}

/// Where to look for a bug. A hint names a rule and does not give the fix.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Hint {
    /// The role of the server that probably has the bug.
    pub role: Role,
    /// The step that the server takes incorrectly, or fails to take.
    pub act: Act,
    pub(crate) cause: Cause,
    /// The server that probably has the bug, if the evidence singles one out.
    pub(crate) server: Option<ServerId>,
}

impl Hint {
    /// Returns the rule that the student should check, as worded in the report.
    pub fn text(self) -> &'static str {
        self.cause.hint()
    }
}

impl Cause {
    /// Creates a diagnosis with this cause. `role` is the role of the suspected server, and `act` is the step that the
    /// server gets wrong. `seen` describes the evidence.
    fn shown_by(self, role: Role, act: Act, seen: String) -> Diagnosis {
        Diagnosis { seen, hint: Hint { role, act, cause: self, server: None } }
    }
}

impl Diagnosis {
    fn on(mut self, server: ServerId) -> Diagnosis {
        self.hint.server = Some(server);
        self
    }

    /// Like [`of`](Self::of), but for a recording that contains only the end of the run.
    ///
    /// Only a few diagnoses are possible in that case. The others rely on the absence of a message or event, which a
    /// partial recording cannot prove.
    pub fn of_end(run: &Run) -> Option<Diagnosis> {
        Diagnosis::find(run).filter(|found| {
            matches!(
                found.hint.cause,
                Cause::BacksUp
                    | Cause::Conflicts
                    | Cause::Advances
                    | Cause::BeforeSnapshot
                    | Cause::LeaderCommits
            )
        })
    }

    /// Diagnoses why this run failed to make progress. Returns `None` if no cause can be inferred.
    pub fn of(run: &Run) -> Option<Diagnosis> {
        if is_partial(run) { Diagnosis::of_end(run) } else { Diagnosis::find(run) }
    }

    fn find(run: &Run) -> Option<Diagnosis> {
        let verdict = run
            .verdict
            .as_ref()
            .filter(|verdict| matches!(verdict.kind, Verdict::Liveness | Verdict::Budget))?;
        // A server that the test has killed is not expected to make progress.
        if run.events.iter().any(|event| event.what == EventKind::Killed) {
            return None;
        }
        let evidence = &Evidence::of(run, verdict.at);
        if !are_understood(run, &evidence.calls) {
            return None;
        }
        if !run.extensions.is_empty() {
            // Every extension changes the timing of elections, so elections cannot be diagnosed. Pre-vote and
            // leadership transfer do not affect replication, so diagnose replication if they are the only extensions.
            let keeps_replication = |extension: &Extension| {
                matches!(extension, Extension::PreVote | Extension::Transfer)
            };
            let applies =
                verdict.kind == Verdict::Liveness && run.extensions.iter().all(keeps_replication);
            return if applies { replication::diagnose(evidence) } else { None };
        }
        match (verdict.kind, Symptom::of(verdict)) {
            (Verdict::Liveness, Symptom::LeaderReplaced) => elections::ignored_terms(evidence)
                .or_else(|| elections::neglected_follower(evidence)),
            (_, Symptom::SlowAgreement | Symptom::TimeLimit) => {
                slow::diagnose(evidence).or_else(|| replication::diagnose(evidence))
            }
            (Verdict::Liveness, _) => {
                replication::diagnose(evidence).or_else(|| elections::diagnose(evidence))
            }
            _ => None,
        }
    }
}

/// Formats a duration as `9.9 s` or `120 ms`.
fn span(time: Micros) -> String {
    if time < 1_000 {
        "less than 1 ms".to_owned()
    } else if time < 1_000_000 {
        format!("{} ms", time / 1_000)
    } else {
        format!("{}.{} s", time / 1_000_000, time / 100_000 % 10)
    }
}
