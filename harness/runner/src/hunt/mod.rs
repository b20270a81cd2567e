//! Coverage-guided stress: a hunt remembers how it reached each state, and goes on from the rare ones.
//!
//! ```text
//!  lineage: faults aimed at the causes of a commit ──┐
//!  a new seed, with random choices ──────────────────┼──▶ run ──▶ fails ──▶ shrunk ──▶ LAB_REPLAY
//!  the way to a rare state, and other choices after ─┘     │
//!          ▲                                               │ the state at each point
//!          └─────────────────── corpus ◀───────────────────┘
//! ```
//!
//! A run is a seed and a list of forced choices, as in [`search`](crate::search). A hunt depends only on its own seed
//! and on the corpus that it starts with, not on the number of cores.

mod corpus;
mod input;
mod lineage;
mod shrink;
#[cfg(test)]
mod tests;

use std::io::{self, IsTerminal as _};
use std::time::Duration;

use labrecord::Seed;
use labrt::rand::{Rng, Stream};
use labtester::forced::{Forced, Point};
use rand::RngExt as _;

use self::corpus::Corpus;
use self::input::Input;
use self::lineage::Lineage;
use crate::repeat::{in_parallel, now, workers};
use crate::run::{How, Run, Test};
use crate::search::Found;
use crate::settings::Settings;
use crate::{artefacts, log};

/// What guides a hunt. The alternatives to [`Guide::Both`] serve to measure what each part contributes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Guide {
    /// Coverage and lineage.
    Both,
    /// Only the corpus of rare states.
    Coverage,
    /// Only the causes of a commit.
    Lineage,
    /// Nothing: every run has a new seed and random choices.
    None,
}

/// The number of runs, unless the environment sets a limit.
const RUNS: u64 = 300;

/// The number of runs that are chosen together, and can run in parallel.
const BATCH: usize = 12;

/// How often the corpus is saved, and progress is printed on a terminal.
const INTERVAL: Duration = Duration::from_secs(10);

/// What a hunt has learned, and how it chooses runs. Nothing here depends on a cluster.
struct Hunter {
    dice: Rng,
    guide: Guide,
    corpus: Corpus,
    lineage: Lineage,
    runs: u64,
}

/// The points of a run, and the kind of its failure.
type Tried = (Vec<Point>, Option<String>);

impl Hunter {
    fn new(seed: Seed, guide: Guide, corpus: Corpus) -> Hunter {
        Hunter {
            dice: Stream::new(seed.0, "hunt").rng(),
            guide,
            corpus,
            lineage: Lineage::new(seed),
            runs: 0,
        }
    }

    /// Makes a batch of runs, and returns the first that fails.
    fn step(&mut self, run: &(impl Fn(&Input) -> Tried + Sync)) -> Option<Input> {
        if let Guide::Both | Guide::Lineage = self.guide
            && let Some(input) = self.lineage.next()
        {
            let outcome = run(&input);
            self.lineage.met(&input, &outcome.0);
            let failed = self.learn(input, &outcome);
            if failed.is_some() || self.lineage.has_single_faults_left() {
                return failed;
            }
        }
        let inputs: Vec<Input> = (0..BATCH).map(|_| self.choose()).collect();
        let chunks = inputs.chunks(BATCH.div_ceil(workers()));
        let outcomes: Vec<Vec<Tried>> = in_parallel(chunks, |chunk| {
            // Runs that get stuck take seconds each, so the first failure is the last run.
            let mut failed = false;
            chunk
                .iter()
                .map_while(|input| {
                    (!failed).then(|| run(input)).inspect(|outcome| failed = outcome.1.is_some())
                })
                .collect()
        });
        inputs
            .into_iter()
            .zip(outcomes.iter().flatten())
            .find_map(|(input, outcome)| self.learn(input, outcome))
    }

    fn choose(&mut self) -> Input {
        let dice = &mut self.dice;
        let is_guided =
            matches!(self.guide, Guide::Both | Guide::Coverage) && dice.random_bool(0.8);
        let child = if is_guided { self.corpus.next(dice) } else { None };
        child.unwrap_or_else(|| Input::random(dice))
    }

    /// Adds a run to the corpus, or returns it if it failed.
    fn learn(&mut self, input: Input, (points, failure): &Tried) -> Option<Input> {
        self.runs += 1;
        let input = Input::of(input.seed, points);
        if failure.is_some() {
            return Some(input);
        }
        self.corpus.add(input, points);
        None
    }
}

/// Hunts until a run fails, or a limit of the settings is reached. The error is about the file of the corpus.
pub(crate) fn hunt(test: &Test, seed: Seed, settings: &Settings) -> Result<Found, String> {
    let name = format!("{}.corpus", test.name.replace("::", "."));
    let file = settings.corpus.as_ref().map(|folder| artefacts::place(folder).join(name));
    let corpus = file.as_deref().map(Corpus::read).transpose()?.unwrap_or_default();
    let save = |corpus: &Corpus| file.as_ref().map_or(Ok(()), |file| corpus.write(file));
    let run = |input: &Input| -> Run {
        let how = How { quiet: true, ..How::forcing(input.forced.clone(), settings) };
        test.set_up_for(input.seed).run(input.seed, &how)
    };
    let outcome = |input: &Input| {
        let run = run(input);
        (run.happened.points, run.signature)
    };

    let most =
        settings.search_runs.unwrap_or(if settings.hunt.is_some() { u64::MAX } else { RUNS });
    let (began, mut saved) = (now(), now());
    let describe = |hunter: &Hunter| {
        let seconds = began.elapsed().as_secs_f64();
        format!("{} runs, {} states, {seconds:.1} s", hunter.runs, hunter.corpus.states())
    };
    let (mut hunter, mut failed) = (Hunter::new(seed, settings.guide, corpus), None);
    while failed.is_none()
        && hunter.runs < most
        && settings.hunt.is_none_or(|time| began.elapsed() < time)
    {
        failed = hunter.step(&outcome);
        if saved.elapsed() > INTERVAL {
            saved = now();
            save(&hunter.corpus)?;
            if io::stderr().is_terminal() {
                log::print(&format!("  {}: {}\n", test.name, describe(&hunter)));
            }
        }
    }
    save(&hunter.corpus)?;
    let summary = describe(&hunter);
    let Some(mut input) = failed else {
        return Ok(Found { seed, forced: Forced::new(), summary });
    };
    let summary = format!("found after {summary}, with {} forced choices", input.forced.len());
    if let Some(limit) = settings.shrink.filter(|_| run(&input).is_worth_analysing()) {
        input = shrink::shrink(input, outcome, now() + limit);
    }
    Ok(Found { seed: input.seed, forced: input.forced, summary })
}
