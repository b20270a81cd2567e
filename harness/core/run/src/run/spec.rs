//! `LAB_SPEC`: checks the steps of a run against the formal specification of its protocol.

use labrecord::{Passes, Seed};
use labrt::sim;

use crate::kit::{Conformance, Refusal};
use crate::output::log;
use crate::run::{Run, RunOptions, TestCase};

const UNCHECKED: &str = "the specification did not check";

impl TestCase {
    /// Makes a run. With `LAB_SPEC=yes`, one that passes still fails if the specification refuses one of its steps.
    pub(crate) fn run(&self, seed: Seed, options: &RunOptions) -> Run {
        let run = sim::tracing_strays(|| self.play(seed, options), |run| run.failure.is_some());
        if !options.settings.spec || run.failure.is_some() {
            return run;
        }
        // Only a timeline compares the trace.
        let Conformance { refusal, unchecked } =
            self.test.kit.check(&self.recording(seed, options, 0, None));
        for what in unchecked {
            run.measures.remarks.lock().push(format!("{UNCHECKED} {what}"));
        }
        let Some(Refusal { at, failure }) = refusal else { return run };
        Run {
            signature: Some(failure.title.clone()),
            failure: Some(failure),
            ended: Some(at),
            ..run
        }
    }
}

/// Prints what was not checked in these runs, so that a pass does not seem to prove more than it does.
pub(crate) fn print_unchecked(passes: &Passes) {
    for warning in passes.warnings.iter().filter(|warning| warning.starts_with(UNCHECKED)) {
        log::print(&format!("  {warning}\n"));
    }
}
