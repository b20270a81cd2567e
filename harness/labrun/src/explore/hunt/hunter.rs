//! The hunt's state and its strategy for choosing runs. Nothing here depends on a cluster.

use labrecord::Seed;
use labrt::rand::{Rng, Stream};
use rand::RngExt as _;

use super::corpus::Corpus;
use super::input::{Input, Tried};
use super::mix::Mix;
use crate::method::Guide;
use crate::run::leaks;
use crate::run::repeat::{in_parallel, workers};

/// The number of runs per batch. A batch's inputs are all chosen in advance, so that they can run in parallel.
const BATCH: usize = 12;

/// The fraction of runs that replay inputs from an earlier hunt, while any remain.
const INHERITED: f64 = 0.3;

/// The fraction of runs that continue from a rare state, not counting runs replayed from an earlier hunt.
///
/// The actual fraction ramps up from zero, and reaches half this value after `WARM_UP` runs. Early in a hunt, fresh
/// seeds are more productive, because a continued run must first repeat an earlier run's steps to reach the rare state.
const CONTINUED: f64 = 0.8;
const WARM_UP: u64 = 100;

pub(super) struct Hunter {
    rng: Rng,
    guide: Guide,
    mixes: &'static [Mix],
    pub(super) corpus: Corpus,
    pub(super) runs: u64,
    /// The input of the latest run that reached a new state. The hunt periodically reruns this input, and checks the
    /// rerun against the protocol's specification.
    pub(super) novel: Option<Input>,
}

impl Hunter {
    pub(super) fn new(seed: Seed, guide: Guide, mixes: &'static [Mix], corpus: Corpus) -> Hunter {
        let rng = Stream::new(seed.0, "hunt").rng();
        Hunter { rng, guide, mixes, corpus, runs: 0, novel: None }
    }

    /// Continues a hunt that has made `runs` runs in other processes, without repeating their inputs.
    pub(super) fn resume(&mut self, seed: Seed, runs: u64) {
        self.rng = Stream::new(seed.0, &format!("hunt/{runs}")).rng();
        self.runs = runs;
    }

    /// Runs one batch. Returns the first input that fails, with its failure signature.
    pub(super) fn step(
        &mut self,
        run: &(dyn Fn(&Input) -> Tried + Sync),
    ) -> Option<(Input, String)> {
        let batch: Vec<Input> = (0..BATCH).map(|_| self.choose()).collect();
        let results = in_parallel(batch.chunks(BATCH.div_ceil(workers())), |chunk| {
            let mut results: Vec<(Seed, Tried)> = Vec::new();
            for input in chunk {
                // Skip the rest of the chunk after a failure. If the bug makes runs hang, each would take seconds.
                if results.last().is_none_or(|(_, last)| last.failure.is_none()) {
                    results.push((input.seed, leaks::count(|| run(input))));
                }
            }
            results
        });
        let failed = results.iter().flatten().find_map(|(seed, tried)| self.learn(*seed, tried));
        leaks::count(|| drop(results));
        failed
    }

    /// Chooses the next input: one from an earlier hunt, a continuation from a rare state, or a fresh seed.
    fn choose(&mut self) -> Input {
        let inherited = &mut self.corpus.inherited;
        if !inherited.is_empty() && self.rng.random_bool(INHERITED) {
            return inherited.swap_remove(self.rng.random_range(0..inherited.len()));
        }
        let mix = self.mixes[self.rng.random_range(0..self.mixes.len())];
        if self.guide == Guide::Coverage
            && self.rng.random_range(0..self.runs + WARM_UP) >= WARM_UP
            && self.rng.random_bool(CONTINUED)
            && let Some(input) = self.corpus.child(mix, &mut self.rng)
        {
            return input;
        }
        Input::random(mix, &mut self.rng)
    }

    /// Adds a passing run to the corpus. For a failing run, returns its input and failure signature instead.
    fn learn(&mut self, seed: Seed, Tried { points, failure }: &Tried) -> Option<(Input, String)> {
        self.runs += 1;
        let input = Input::of(seed, points);
        if let Some(failure) = failure {
            return Some((input, failure.clone()));
        }
        if self.corpus.add(input.clone(), points) {
            self.novel = Some(input);
        }
        None
    }
}
