//! `LAB_SPEC`: checks the steps of a run against the formal specification of its protocol.

use labrecord::Seed;
use labrt::sim;
use labworld::note::Note;

use crate::kit::{Conformance, Refusal};
use crate::run::{Run, RunOptions, TestCase};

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
            run.measures.note(Note::NotCheckedBySpec(what));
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
