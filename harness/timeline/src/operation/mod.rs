//! Follows a failed operation through a replicated service, for a report's `progress` block.
//!
//! ```text
//!  sent ─▶ received by a leader ─▶ appended ─▶ committed ─▶ delivered to the service ─▶ answered
//!      clerk                  handler         Raft        apply loop                handler
//! ```
//!
//! The first step that is missing or out of order selects the hint. A step that the recording cannot attribute to the
//! operation is left out, and does not count as missing.
//!
//! - `trail` finds the steps, from calls, saves and the apply channel. It needs no `view`.
//! - `stalled` judges an operation that took too long, and `wrong` one that returned a wrong result.

mod stalled;
mod trail;
mod wrong;

use labpage::happened::{Progress, Subject};
use labrecord::Stop;
use labrecord::Verdict;
use labrecord::finding::{Finding, Source};
use labrecord::model::Micros;

use self::trail::Trail;

pub(crate) fn follow(subject: &Subject<'_>) -> Option<Progress> {
    let mut trail = Trail::of(subject, subject.operations.first()?)?;
    let finding = match subject.verdict.kind {
        Verdict::Liveness => stalled::judge(&mut trail),
        Verdict::Safety => wrong::judge(&mut trail),
        _ => return None,
    };
    trail.steps.sort_by_key(|step| step.at);
    Some(Progress { steps: trail.steps, finding })
}

/// Returns a hint about what `node` did, or failed to do, at this time.
fn suspect(node: String, at: Micros, rule: &str) -> Finding {
    Finding {
        stop: Some(Stop { node, at }),
        ..Finding::new(Source::Progress, format!("check {rule}"))
    }
}
