//! Builds the list of steps in the timeline page's *why* tab. They are the same steps that the failure report quotes.

use labrecord::model::{Mark, Micros, Run};
use serde::Serialize;

use crate::happened::{self, Protocol};

/// One step in the explanation of a failure.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Step {
    /// The virtual time of the step.
    pub at: Micros,
    /// The server or client, as an index into the run's peers. The index is out of range if the
    /// step has no lane in the timeline.
    pub server: usize,
    /// The index of the corresponding event in the run, if there is one.
    pub event: Option<usize>,
    /// The index of the call whose request or reply the step describes, if there is one.
    pub call: Option<usize>,
    /// What happened.
    pub text: String,
    /// `true` if the step violates the protocol.
    pub wrong: bool,
}

/// Returns the steps that a run's report quotes, in chronological order.
pub fn quoted_steps(run: &Run, protocol: &dyn Protocol) -> Vec<Step> {
    let culprit = run.operations.iter().rfind(|op| op.mark == Some(Mark::Culprit));
    let step = |happened::Step { at, text, peer, call, .. }| {
        let name = peer.map(|peer| &run.peers[peer]);
        let wrong =
            call.is_none() && culprit.is_some_and(|op| (op.from, Some(&op.client)) == (at, name));
        // Keep `call` only if the step has a `peer`. The page can look up a call by index only if the run has no server
        // groups, and steps inside a group have no `peer`.
        let call = peer.and(call);
        Step { at, server: peer.unwrap_or(run.peers.len()), event: None, call, text, wrong }
    };
    happened::of(run, protocol).into_iter().map(step).collect()
}
