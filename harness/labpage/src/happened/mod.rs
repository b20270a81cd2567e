//! Builds a report's `happened` block: the history of the entry, term or operation that a failure is about.
//!
//! ```text
//!  failure ─▶ Subject ─▶ the steps that touch it, each with a Weight ─▶ cut to fit ─▶ lines
//! ```
//!
//! Each line quotes or counts something in the recording. Only the selection is heuristic, so a line can be irrelevant
//! but never false. The selection does not parse the description of a failure, a fault or a step, with one exception:
//! recordings store faults only as text, so [`Protocol::paused_task`] recognizes a paused task by its wording.
//!
//! - `subject` finds what the failure is about, and `group` finds the servers involved in it (the *holders*).
//! - `events` selects client operations and entries from timeline tracks, `faults` selects faults, and `calls` selects
//!   messages. A [`Protocol`] adds protocol-specific steps.
//! - `activity` says what the servers were not doing at a liveness or budget failure.
//! - `attempts` lists an operation's requests, which a [`Protocol`] follows for the report's `progress` block.
//!   If a shard's owner refuses the operation, `refused` fills that block with the shard's history instead.
//! - `key_events` ranks the steps again for a short report, which has room for only a few.
//! - `exchange` describes a call in words, and `content` shortens its messages.
//! - `contradictions` and `exits` find the step that a report shows on its `earlier` line. Both use `replies` to
//!   interpret a service's replies.

mod activity;
mod attempts;
mod calls;
mod content;
mod contradictions;
mod events;
mod exchange;
mod exits;
mod faults;
mod group;
mod key_events;
mod refused;
mod replies;
mod stop;
mod subject;

use std::collections::VecDeque;

use labrecord::finding::{Finding, Source};
use labrecord::model::{Mark, Micros, Run, seconds};
use labrecord::{LOCKS_HINT, Stop, Verdict};

pub(crate) use self::activity::blocked_steps;
pub use self::attempts::{Answer, Attempt};
pub use self::content::short;
pub use self::group::Group;
pub use self::key_events::key_events;
pub use self::replies::Meaning;
pub use self::stop::Stops;
pub use self::subject::Subject;

/// The name of the timeline track that shows the lines of a report's `happened` block. When the timeline page opens, it
/// zooms to this track's time span.
pub const TRACK: &str = "happened";

/// The note in a recording's `gaps` list that marks the recording as partial: it covers only the end of the run. The
/// harness looks for this exact text in stored recordings, so the text is part of the file format.
pub const PARTIAL: &str = "This run is long, so only its faults and its end were recorded, and no rules were checked. \
    LAB_TRACE=always records all of it.";

/// The note in a recording's `gaps` list that says that the recording stopped before the run did.
pub const CUT_SHORT: &str = "A loop never waits, so only its first events were recorded.";

/// The log topic for events that report the exit of a background task.
pub const EXITED: &str = "task exit";

/// The log topic for the waits of a server that is blocked when the run fails.
pub const BLOCKED: &str = "blocked server";

/// The log topic for a write that the service acknowledged before any server had applied it.
pub const UNAPPLIED: &str = "not applied";

/// The log topic on which `labrt` reports a message that did not fit into a channel.
const FULL: &str = "channel full";

/// The suffix that a recording appends to the description of a wait that has no timeout.
pub const NO_TIMEOUT: &str = " without a timeout";

/// A clerk or server counts as still active if it made a call at most this long before the failure.
const RECENTLY: Micros = 2_000_000;

/// The maximum number of terminal rows that the steps in a report's `happened` and `progress` blocks may take.
const ROWS: usize = 20;

/// Maximum number of terminal rows for steps with `Weight::Context`. These count towards `ROWS`.
const CONTEXT_ROWS: usize = 5;

/// The number of columns that the label and the time take, before a step's text.
const MARGIN: usize = 27;

/// Protocol-specific knowledge about steps and messages. Use `()` if there is none.
pub trait Protocol {
    /// Returns the steps in which a group's servers acted on the subject: the entry, term or operation that the failure
    /// is about.
    fn steps<'a>(&self, _: &Subject<'a>, _: &Group<'a>) -> Vec<Step> {
        Vec::new()
    }

    /// Follows the operation that the failure is about, if there is one.
    fn follow(&self, _: &Subject<'_>) -> Option<Progress> {
        None
    }

    /// Returns a short description of a request. Returns `None` if any of its important fields is not recognized.
    fn brief(&self, _request: &str) -> Option<String> {
        None
    }

    /// If this fault pauses a task, returns the task's server.
    fn paused_task(&self, _fault: &str) -> Option<usize> {
        None
    }
}

impl Protocol for () {}

/// How far an operation got.
#[derive(Debug)]
pub struct Progress {
    /// The operation's steps, in order.
    pub steps: Vec<Step>,
    /// The hint for the first step that is missing or out of order. `None` if that is unclear, or up to the protocol.
    pub finding: Option<Finding>,
}

/// The priority of a step when there is no room to quote them all. Variants are ordered from most to least important.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Weight {
    /// The first step that departs from normal behaviour. This weight also applies to any step that went wrong for the
    /// entry, term or operation that the failure is about.
    Decisive,
    /// A fault in a run that has few faults, such as a shrunk run.
    Fault,
    /// An ordinary step in the history of the entry, term or operation that the failure is about.
    History,
    /// A step taken by a *holder*: a server that is involved in the failure. The step is demoted to `Context` if it
    /// is earlier than the whole history of the entry, term or operation that the failure is about.
    Holder,
    /// Background information, which is quoted only if there are rows to spare. Later steps are preferred.
    Context,
}

/// How much a step tells without the steps around it, as in a short report.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Interest {
    /// A kind of step that is rare in a healthy run, such as a duplicate, a refusal or a snapshot. The last call to a
    /// server that lags counts too.
    Clue,
    /// Any other step, whose weight decides.
    Plain,
    /// A step that only makes sense in the whole history, or that a healthy run has too.
    Filler,
}

/// A description of something that happened in a run.
#[derive(Debug, Clone)]
pub struct Step {
    /// The virtual time of the step.
    pub at: Micros,
    /// The step's priority when there is no room to quote every step.
    pub weight: Weight,
    /// How much the step tells by itself.
    pub interest: Interest,
    /// The text that the report shows for the step.
    pub text: String,
    /// The name of the group that `peer`, `event` and `call` belong to. Empty for the whole run.
    pub group: String,
    /// The server or client whose timeline lane shows the step, as an index into its group's `peers`.
    pub peer: Option<usize>,
    /// The event that the step describes, if any, as an index into its group's `events`.
    pub event: Option<usize>,
    /// The operation that the step quotes, if any, as an index into the whole run's `operations`.
    pub operation: Option<usize>,
    /// The call that the step quotes, if any, as an index into its group's `calls`.
    pub call: Option<usize>,
}

impl Step {
    /// Creates a step that is not tied to any server, client or call.
    pub fn new(at: Micros, weight: Weight, text: String) -> Step {
        let (group, interest) = (String::new(), Interest::Plain);
        Step {
            at,
            weight,
            interest,
            text,
            group,
            peer: None,
            event: None,
            operation: None,
            call: None,
        }
    }

    /// Appends a remark to the step's text.
    #[must_use]
    pub fn with(self, remark: &str) -> Step {
        Step { text: format!("{}; {remark}", self.text), ..self }
    }

    /// Marks the step as a [clue](Interest::Clue).
    #[must_use]
    pub fn clue(self) -> Step {
        self.clue_if(true)
    }

    fn clue_if(self, is_clue: bool) -> Step {
        if is_clue { Step { interest: Interest::Clue, ..self } } else { self }
    }

    fn filler(self) -> Step {
        Step { interest: Interest::Filler, ..self }
    }

    /// In a very narrow terminal, a report grows longer instead of losing more steps.
    fn rows(&self) -> usize {
        self.text.chars().count().div_ceil(labrecord::width().max(100) - MARGIN)
    }

    /// Returns `true` if both steps describe the same event. They can differ in their text, because each may have its
    /// own remark appended.
    fn repeats(&self, other: &Step) -> bool {
        let is_same_call = self.call.is_some() && self.call == other.call;
        let extends = |long: &Step, short: &Step| {
            long.text
                .strip_prefix(&short.text)
                .is_some_and(|remark| remark.is_empty() || remark.starts_with(" ("))
        };
        self.at == other.at && (is_same_call || extends(self, other) || extends(other, self))
    }
}

/// Returns the steps to quote for a run's failure, in order.
pub fn of(run: &Run, protocol: &dyn Protocol) -> Vec<Step> {
    beside(run, protocol, None)
}

/// Like [`of`], for a report that also shows `progress`. The two share their rows, and have no step in common.
pub fn beside(run: &Run, protocol: &dyn Protocol, progress: Option<&Progress>) -> Vec<Step> {
    let Some(subject) = Subject::of(run, protocol) else { return Vec::new() };
    let mut steps = events::of(&subject);
    for group in subject.groups.iter().filter(|group| !group.holders.is_empty()) {
        steps.extend(protocol.steps(&subject, group));
    }
    let own = steps.iter().filter(|step| step.weight <= Weight::History);
    let birth = own.map(|step| step.at).min().unwrap_or(subject.since);

    let shown = progress.map_or(&[][..], |progress| &progress.steps);
    let is_followed =
        |step: &Step| !shown.is_empty() && subject.operations.iter().any(|op| op.from == step.at);
    // `progress` tells the subject's own history in other words.
    let is_retold = |step: &Step| {
        step.weight <= Weight::History && shown.iter().any(|known| known.at == step.at)
    };
    steps.retain(|step| !is_followed(step) && !is_retold(step));

    let injected = faults::injected(&subject, protocol);
    // A restart must come before the step that shows the restarted server's first state, but the two have the same
    // timestamp. The sort by time is stable, so put restarts at the front of the list.
    let (restarts, others): (Vec<Step>, Vec<Step>) =
        injected.iter().cloned().partition(|fault| faults::starts_a_server(&subject, fault));
    steps.splice(..0, restarts);
    steps.extend(others);
    steps.extend(faults::stalls(&subject));
    steps.extend(faults::of_messages(&subject));
    steps.extend(calls::of(&subject));
    steps.retain(|step| step.at <= subject.end && !shown.iter().any(|known| known.repeats(step)));
    for step in steps.iter_mut().filter(|step| step.weight == Weight::Holder && step.at < birth) {
        step.weight = Weight::Context;
    }

    // If an operation's own steps show where it got stuck, the other servers are beside the point.
    let is_explained = progress.is_some_and(|progress| progress.finding.is_some());
    let activity = if is_explained { Vec::new() } else { activity::of(&subject) };
    let taken = shown.iter().chain(&activity).map(Step::rows).sum();
    let mut steps = cut(&steps, ROWS.saturating_sub(taken).max(ROWS / 3));
    steps.extend(faults::left_out(injected, &steps));
    steps.extend(events::left_out(&subject, &[&steps, shown].concat()));
    steps.sort_by_key(|step| step.at);
    steps.extend(activity);
    steps
}

/// Returns the step for the operation that went wrong, if the recording shows which one did.
pub(crate) fn failed_operation(run: &Run, protocol: &dyn Protocol) -> Option<Step> {
    let Subject { operations, names, .. } = Subject::of(run, protocol)?;
    let marked = run.operations.iter().rfind(|op| op.mark == Some(Mark::Culprit));
    let named =
        operations.into_iter().next().filter(|op| op.to.is_none() || names.contains(&&*op.client));
    let failed = marked.or(named).map(|op| events::quote(run, op, Weight::Decisive));
    failed.or_else(|| checked_operation(run))
}

/// Returns the step for the operation whose result the failed check has looked at. An earlier one may be the first that
/// went wrong.
pub(crate) fn checked_operation(run: &Run) -> Option<Step> {
    let verdict = run.verdict.as_ref().filter(|verdict| verdict.kind == Verdict::Safety)?;
    // A switch to another task takes time, so a check that fails in the same microsecond has looked at this result.
    let checked = run.operations.iter().rfind(|op| op.to == Some(verdict.at))?;
    Some(events::quote(run, checked, Weight::Decisive))
}

/// Returns the steps for the operations of a history's contradiction.
pub(crate) fn marked_operations(run: &Run) -> impl Iterator<Item = Step> {
    let marked = run.operations.iter().filter(|op| run.verdict.is_some() && op.mark.is_some());
    marked.map(|op| events::quote(run, op, Weight::Decisive))
}

/// Follows the operation that a run's failure is about.
pub fn progress(run: &Run, protocol: &dyn Protocol) -> Option<Progress> {
    let subject = Subject::of(run, protocol)?;
    refused::follow(&subject).or_else(|| protocol.follow(&subject))
}

/// Returns the findings that apply to any lab. They assume that clients behave as the labs require.
pub fn findings(run: &Run) -> Vec<Finding> {
    [blocking_lock(run), activity::blocked(run), contradictions::first(run), exits::first(run)]
        .into_iter()
        .flatten()
        .collect()
}

/// Finds a lock that was still blocking a task when the test stopped waiting.
fn blocking_lock(run: &Run) -> Option<Finding> {
    let verdict = run.verdict.as_ref().filter(|verdict| verdict.kind == Verdict::Liveness)?;
    let lock = run.blocking_lock.as_ref().filter(|lock| lock.until >= verdict.at)?;
    let holder = run.waiting.iter().find(|wait| !wait.holds.is_empty() && wait.wants.is_none());
    let stop = holder.map(|wait| Stop { node: format!("S{}", wait.server), at: verdict.at });
    Some(Finding { stop, ..Finding::shown(Source::Lock, LOCKS_HINT, lock.text.clone()) })
}

/// Formats these steps one per line, each with its time. Returns `None` if there are none.
pub fn lines(steps: &[Step]) -> Option<String> {
    let width = seconds(steps.last()?.at).len();
    let line =
        |step: &Step| format!("{:>width$}  {}", seconds(step.at), step.text.replace('\n', " "));
    Some(steps.iter().map(line).collect::<Vec<_>>().join("\n"))
}

/// Keeps as many steps as fit, most important first.
///
/// Among steps of equal weight, the middle ones are dropped first: the cause is usually in the first steps of a
/// history, and the effect in the last.
fn cut(steps: &[Step], rows: usize) -> Vec<Step> {
    let mut positions: Vec<usize> = (0..steps.len()).collect();
    positions.sort_by_key(|&position| (steps[position].weight, steps[position].at));

    let mut kept: Vec<usize> = Vec::new();
    // Reserve one row for the note about omitted faults.
    let mut free_rows = rows - 1;
    for equals in positions.chunk_by(|&a, &b| steps[a].weight == steps[b].weight) {
        let is_context = steps[equals[0]].weight == Weight::Context;
        if is_context {
            free_rows = free_rows.min(CONTEXT_ROWS);
        }
        let mut left = VecDeque::from(equals.to_vec());
        let mut takes_first = false;
        while let Some(position) = if takes_first { left.pop_front() } else { left.pop_back() } {
            takes_first = !takes_first && !is_context;
            let step = &steps[position];
            let rows = step.rows();
            if rows <= free_rows && !kept.iter().any(|&known| steps[known].repeats(step)) {
                free_rows -= rows;
                kept.push(position);
            }
        }
    }
    // Steps at the same instant keep the order in which they were recorded.
    kept.sort_unstable();
    kept.into_iter().map(|position| steps[position].clone()).collect()
}

#[cfg(test)]
mod tests;
