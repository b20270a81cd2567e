//! The input that determines a run in a hunt, and the mutations that derive new inputs from it.

use std::fmt;
use std::str::FromStr;

use labrecord::Seed;
use labrt::rand::Rng;
use labworld::forced::{Choice, Forced, ForcedChoice, Point};
use rand::RngExt as _;
use rand::seq::{IndexedRandom as _, IteratorRandom as _};

use super::mix::Mix;

/// The number of upcoming choice points for which random choices are generated.
const HORIZON: u32 = 300;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Input {
    pub(super) seed: Seed,
    /// The choices to force, keyed by choice point. A choice has no effect if its point does not offer it.
    pub(super) forced: Forced,
}

/// The outcome of a run.
pub(super) struct Tried {
    pub(super) points: Vec<Point>,
    /// If the run failed, the failure's signature: a string that similar failures share.
    pub(super) failure: Option<String>,
}

impl Input {
    /// Reconstructs a run's input from its choice points, dropping choices that had no effect.
    pub(super) fn of(seed: Seed, points: &[Point]) -> Input {
        let chosen = (1..).zip(points).filter_map(|(number, point)| Some((number, point.chosen?)));
        Input { seed, forced: chosen.collect() }
    }

    pub(super) fn random(mix: Mix, rng: &mut Rng) -> Input {
        let mut input = Input { seed: Seed(rng.random::<u32>().into()), forced: Forced::new() };
        input.redraw_after(0, mix, rng);
        input
    }

    /// Returns a mutated copy of this input. The copy has new random choices after `point`, and may have a new choice
    /// at `point`. Occasionally, one earlier choice changes too. `offered` holds the choices available at `point`.
    pub(super) fn child(&self, point: u32, offered: &[Choice], mix: Mix, rng: &mut Rng) -> Input {
        let mut child = self.clone();
        child.redraw_after(point, mix, rng);
        if rng.random_bool(0.2) {
            child.mutate_before(point, rng);
        } else if rng.random_bool(0.7) {
            child.forced.extend(offered.choose(rng).map(|choice| (point, *choice)));
        }
        child
    }

    /// Replaces all choices after `point` with new random ones.
    fn redraw_after(&mut self, point: u32, mix: Mix, rng: &mut Rng) {
        let (kinds, spacing) = mix.draw(rng);
        self.forced.split_off(&(point + 1));
        let mut next = point;
        while next < point + HORIZON {
            next += rng.random_range(1..=spacing);
            self.forced.extend(kinds.choose(rng).map(|choice| (next, *choice)));
        }
    }

    /// Picks one of the last few choices before `point`, and drops it, moves it, or swaps it with its predecessor.
    fn mutate_before(&mut self, point: u32, rng: &mut Rng) {
        let Some((&at, &choice)) = self.forced.range(..point).rev().take(3).choose(rng) else {
            return;
        };
        self.forced.remove(&at);
        match (rng.random_range(0..3), self.forced.range(..at).next_back()) {
            (0, _) => {}
            (1, Some((&earlier, &other))) => self.forced.extend([(earlier, choice), (at, other)]),
            _ => _ = self.forced.insert(rng.random_range(at.saturating_sub(4)..=at + 4), choice),
        }
    }

    pub(super) fn choices(&self) -> impl Iterator<Item = ForcedChoice> {
        self.forced.iter().map(|(&point, &choice)| ForcedChoice { point, choice })
    }
}

/// Formats the input as its seed followed by its forced choices, as in `0x5eed, 17 lose, 20 crash`.
impl fmt::Display for Input {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.seed)?;
        self.choices().try_for_each(|choice| write!(f, ", {choice}"))
    }
}

impl FromStr for Input {
    type Err = ();

    fn from_str(line: &str) -> Result<Input, ()> {
        let mut parts = line.split(',').map(str::trim);
        let seed = parts.next().and_then(|seed| seed.parse().ok()).ok_or(())?;
        let choices =
            parts.map(|part| part.parse().map(|ForcedChoice { point, choice }| (point, choice)));
        Ok(Input { seed, forced: choices.collect::<Result<_, _>>()? })
    }
}
