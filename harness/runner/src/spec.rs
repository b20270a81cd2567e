//! `LAB_SPEC`: checks the steps of a run against the formal specification of Raft. See [`labspec`].

use labrecord::{Passes, Seed};
use labspec::{Outcome, Refusal};
use labtester::report::Failure;
use raftapi::ServerId;

use crate::log;
use crate::run::{How, Run, Test};

const TITLE: &str = "the specification permits no such step";

const UNCHECKED: &str = "the specification did not check";

/// Repeats a run with a recorder. Returns the first step that the specification refuses, if any, and what it could not
/// check.
pub(crate) fn check(test: &Test, seed: Seed, how: &How) -> Outcome {
    // Only a timeline compares the trace.
    labspec::check(&test.recording(seed, how, 0, None))
}

/// With `LAB_SPEC=yes`, turns a run that passed into a failure if the specification refuses one of its steps.
pub(crate) fn enforce(test: &Test, seed: Seed, how: &How, run: Run) -> Run {
    if !how.settings.spec || run.failure.is_some() {
        return run;
    }
    let Outcome { refusal, unchecked, .. } = check(test, seed, how);
    for what in unchecked {
        run.measures.remarks.lock().push(format!("{UNCHECKED} {what}"));
    }
    let Some(refusal) = refusal else { return run };
    let (failure, signature) = (Some(failure(&refusal)), Some(TITLE.to_owned()));
    Run { failure, signature, ended: Some(refusal.at), ..run }
}

/// Returns the line `spec` for the recording of a failed run, unless the report is about that refusal already.
pub(crate) fn line(run: &timeline::Run) -> Option<String> {
    run.verdict.as_ref().filter(|verdict| verdict.title != TITLE)?;
    Some(labspec::check(run).refusal?.to_string())
}

/// Prints what was not checked in these runs, so that a pass does not seem to prove more than it does.
pub(crate) fn print_unchecked(passes: &Passes) {
    for warning in passes.warnings.iter().filter(|warning| warning.starts_with(UNCHECKED)) {
        log::print(&format!("  {warning}\n"));
    }
}

/// Returns the variable that a command needs to repeat a failure with this signature.
pub(crate) fn variable(signature: Option<&str>) -> &'static str {
    if signature == Some(TITLE) { "LAB_SPEC=yes " } else { "" }
}

/// Returns the failure for a step that was refused.
pub(crate) fn failure(refusal: &Refusal) -> Failure {
    Failure::safety(TITLE)
        .servers([ServerId(refusal.server)])
        .expected("every step is an action of raft.tla, the formal specification of Raft")
        .observed(refusal)
        .hint("that condition, which harness/spec/README.md explains; or view() itself")
        .always()
}
