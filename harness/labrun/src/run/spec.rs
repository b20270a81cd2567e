//! Implements `LAB_SPEC`, which checks the steps of a run against the formal specification of its protocol.

use labrecord::Seed;
use labrt::sim;
use labworld::note::Note;

use crate::kit::{Conformance, Refusal};
use crate::run::{Run, RunOptions, TestCase};

impl TestCase {
    /// Runs a seed. With `LAB_SPEC=yes`, an otherwise passing run fails if one of its steps violates the specification.
    pub(crate) fn play_with_spec(&self, seed: Seed, options: &RunOptions) -> Run {
        let run = sim::tracing_strays(|| self.play(seed, options), |run| run.failure.is_some());
        if !options.settings.spec || run.failure.is_some() {
            return run;
        }
        // Rerun the seed to record it. Only timelines need the original run's trace hash, so pass 0 instead.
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
