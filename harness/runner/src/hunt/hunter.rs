//! What a hunt has learned, and how it chooses runs. Nothing here depends on a cluster.

use labrecord::Seed;
use labrt::rand::{Rng, Stream};
use rand::RngExt as _;

use super::corpus::Corpus;
use super::input::Input;
use super::lineage::Lineage;
use super::{Guide, Tried};
use crate::repeat::{in_parallel, workers};

/// The number of runs that are chosen together, and can run in parallel.
const BATCH: usize = 12;

pub(super) struct Hunter {
    dice: Rng,
    guide: Guide,
    pub(super) corpus: Corpus,
    lineage: Lineage,
    /// The recent number of new states per run, by [`Origin`].
    yields: [f64; 3],
    pub(super) runs: u64,
    /// The latest run that reached a new state.
    pub(super) novel: Option<Input>,
}

#[derive(Clone, Copy)]
enum Origin {
    Random,
    Child,
    Other,
}

impl Hunter {
    pub(super) fn new(seed: Seed, guide: Guide, corpus: Corpus) -> Hunter {
        let (dice, lineage) = (Stream::new(seed.0, "hunt").rng(), Lineage::new(seed));
        Hunter { dice, guide, corpus, lineage, yields: [0.0; 3], runs: 0, novel: None }
    }

    /// Makes a batch of runs, and returns the first that fails.
    pub(super) fn step(&mut self, run: &(dyn Fn(&Input) -> Tried + Sync)) -> Option<Input> {
        if let Guide::Both | Guide::Lineage = self.guide
            && let Some(input) = self.lineage.next()
        {
            let tried = run(&input);
            self.lineage.met(&input, &tried.0);
            if let Some(failed) = self.learn(input.seed, Origin::Other, &tried) {
                return Some(failed);
            }
        }
        let batch: Vec<(Input, Origin)> = (0..BATCH).map(|_| self.choose()).collect();
        let results = in_parallel(batch.chunks(BATCH.div_ceil(workers())), |chunk| {
            let mut results: Vec<(Seed, Origin, Tried)> = Vec::new();
            for (input, origin) in chunk {
                // A run that gets stuck takes seconds, so nothing is tried after a failure.
                if results.last().is_none_or(|(.., (_, failure))| failure.is_none()) {
                    results.push((input.seed, *origin, run(input)));
                }
            }
            results
        });
        results.iter().flatten().find_map(|(seed, origin, tried)| self.learn(*seed, *origin, tried))
    }

    /// Chooses between a new seed and a rare state, by what each has recently found. At first new seeds find more,
    /// because they repeat nothing.
    fn choose(&mut self) -> (Input, Origin) {
        if let Some(input) = self.corpus.inherited.pop() {
            return (input, Origin::Other);
        }
        let [random, child, _] = self.yields;
        if let Guide::Both | Guide::Coverage = self.guide
            && self.dice.random_bool(if child > random { 0.8 } else { 0.2 })
            && let Some(input) = self.corpus.child(&mut self.dice)
        {
            return (input, Origin::Child);
        }
        (Input::random(&mut self.dice), Origin::Random)
    }

    /// Adds a run to the corpus, or returns it if it failed.
    fn learn(&mut self, seed: Seed, origin: Origin, (points, failure): &Tried) -> Option<Input> {
        const MEMORY: f64 = 50.0; // runs
        self.runs += 1;
        let input = Input::of(seed, points);
        if failure.is_some() {
            return Some(input);
        }
        let new = self.corpus.add(input.clone(), points);
        let average = &mut self.yields[origin as usize];
        *average += (f64::from(new) - *average) / MEMORY;
        if new > 0 {
            self.novel = Some(input);
        }
        None
    }
}
