//! The steps that led to a failure, as far as they can be found without knowing the protocol.

use labrecord::model::{Mark, Micros, Operation, Run};
use serde::Serialize;

/// Maximum number of operations listed that contradict the one that cannot fit.
const AGAINST: usize = 5;

/// One step on the path to the verdict.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Step {
    /// When it happened.
    pub at: Micros,
    /// The server, or the client, as an index into the run's peers.
    pub server: usize,
    /// The event of the run, if the step is one.
    pub event: Option<usize>,
    /// The call whose message the step is about, if there is one.
    pub call: Option<usize>,
    /// What happened.
    pub text: String,
    /// `true` if it violates the protocol.
    pub wrong: bool,
}

/// Returns the operation that fits into no linearization, the last ones that it contradicts, and the replies that ended
/// them, in order of time.
pub fn steps_of_contradiction(run: &Run) -> Vec<Step> {
    let marked = |mark| run.operations.iter().filter(move |op| op.mark == Some(mark));
    let mut steps = Vec::new();
    for operation in marked(Mark::Against).rev().take(AGAINST).chain(marked(Mark::Culprit).take(1))
    {
        let Some(client) = run.peers.iter().position(|peer| *peer == operation.client) else {
            continue;
        };
        let outcome = match (&operation.answer, operation.to) {
            (Some(answer), _) => format!("returns {answer}"),
            (None, Some(_)) => "completes".to_owned(),
            (None, None) => "never returns".to_owned(),
        };
        steps.push(Step {
            at: operation.from,
            server: client,
            event: None,
            call: None,
            text: format!("{}: {} {outcome}", operation.client, operation.call),
            wrong: operation.mark == Some(Mark::Culprit),
        });
        steps.extend(last_reply(run, client, operation));
    }
    steps.sort();
    steps
}

fn last_reply(run: &Run, client: usize, operation: &Operation) -> Option<Step> {
    let end = operation.to.unwrap_or(run.end);
    run.calls.iter().enumerate().rev().find_map(|(number, call)| {
        let at = call.reply.as_ref()?.arrived?;
        if call.from != client || call.request.sent < operation.from || at > end {
            return None;
        }
        let text = format!("{} receives the reply from S{}", operation.client, call.to);
        Some(Step { at, server: client, event: None, call: Some(number), text, wrong: false })
    })
}
