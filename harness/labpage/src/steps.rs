//! Builds the list of steps in the timeline page's *why* tab. They are the same steps that the failure report quotes.

use labrecord::model::{Micros, Run};
use serde::Serialize;

use crate::happened::{self, Protocol};

/// One step in the explanation of a failure.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Step {
    /// The virtual time of the step.
    pub at: Micros,
    /// The name of the group that `server`, `event` and `call` belong to. Empty for the whole run.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub group: String,
    /// The server or client that took the step, if there is one, as an index into the peers.
    pub server: Option<usize>,
    /// The index of the corresponding event, if there is one.
    pub event: Option<usize>,
    /// The index of the call whose request or reply the step describes, if there is one.
    pub call: Option<usize>,
    /// The index of the client operation that the step describes, if there is one.
    pub operation: Option<usize>,
    /// What happened.
    pub text: String,
    /// `true` if the step violates the protocol, is the operation that failed, or is a wait that blocks its server.
    pub wrong: bool,
}

impl Step {
    /// Sorts steps by time, and those of one microsecond by their events. Steps without an event keep their order.
    pub fn sort(steps: &mut [Step]) {
        steps.sort_by_key(|step| step.at);
        // Only some pairs can be compared by their events, so this is not an order that `sort_by` accepts.
        for next in 0..steps.len() {
            if let Some(later) = steps[..next].iter().position(|step| steps[next].precedes(step)) {
                steps[later..=next].rotate_right(1);
            }
        }
    }

    fn precedes(&self, other: &Step) -> bool {
        let is_comparable = self.at == other.at && self.group == other.group;
        is_comparable && self.event.zip(other.event).is_some_and(|(own, other)| own < other)
    }
}

/// Returns the steps that a run's report quotes and the operations that it cites, in chronological order.
pub fn quoted_steps(run: &Run, protocol: &dyn Protocol) -> Vec<Step> {
    let mut steps = happened::of(run, protocol);
    let failed = happened::failed_operation(run, protocol);
    let failed_operation = failed.as_ref().and_then(|step| step.operation);
    // A report leaves out steps that do not fit, but the page has room.
    let cited = [failed, happened::checked_operation(run)].into_iter().flatten();
    for wanted in cited.chain(happened::marked_operations(run)) {
        if steps.iter().all(|step| step.operation != wanted.operation) {
            steps.push(wanted);
        }
    }

    let convert = |step: happened::Step| {
        let happened::Step { at, group, peer, event, call, operation, text, .. } = step;
        let wrong = operation.is_some() && operation == failed_operation;
        Step { at, group, server: peer, event, call, operation, text, wrong }
    };
    let mut steps: Vec<Step> = steps.into_iter().map(convert).collect();
    steps.extend(happened::blocked_steps(run).map(|wait| Step { wrong: true, ..convert(wait) }));
    Step::sort(&mut steps);
    steps
}
