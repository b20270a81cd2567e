//! The states that a hunt has reached, each with the quickest way to it.

use std::collections::BTreeSet;
use std::path::Path;
use std::rc::Rc;
use std::{fs, io, process};

use labrt::collections::HashMap;
use labrt::rand::Rng;
use labrt::time::Duration;
use labtester::forced::{Choice, Point};
use rand::seq::IndexedRandom as _;

use super::input::Input;

/// The next run starts from the rarest of this many random states.
const TOURNAMENT: usize = 4;

#[derive(Default)]
pub(super) struct Corpus {
    states: Vec<State>,
    /// The position of each state in `states`, by its hash.
    positions: HashMap<u64, usize>,
    /// Runs of an earlier hunt. They are repeated before they are used, because the servers may have changed.
    pub(super) inherited: Vec<Input>,
}

struct State {
    visits: u64,
    input: Rc<Input>,
    /// Where and when that run reaches the state, and which choices it has there.
    point: u32,
    at: Duration,
    offered: &'static [Choice],
}

impl Corpus {
    pub(super) fn states(&self) -> usize {
        self.states.len()
    }

    /// Adds the states of a run, and returns how many of them are new.
    pub(super) fn add(&mut self, input: Input, points: &[Point]) -> u32 {
        let (input, mut new) = (Rc::new(input), 0);
        for (point, &Point { at, choices, state, .. }) in (1..).zip(points) {
            let reached =
                |visits| State { visits, input: Rc::clone(&input), point, at, offered: choices };
            let position = *self.positions.entry(state).or_insert(self.states.len());
            match self.states.get_mut(position) {
                None => {
                    self.states.push(reached(1));
                    new += 1;
                }
                // The earlier a state is reached, the more can happen after it.
                Some(known) if at < known.at => *known = reached(known.visits + 1),
                Some(known) => known.visits += 1,
            }
        }
        new
    }

    /// Returns a run that goes on from a rare state, or `None` if the corpus is empty.
    pub(super) fn child(&self, dice: &mut Rng) -> Option<Input> {
        let some = (0..TOURNAMENT).filter_map(|_| self.states.choose(dice));
        let rare = some.min_by_key(|state| state.visits)?;
        Some(rare.input.child(rare.point, rare.offered, dice))
    }

    /// Reads a file with one run on each line. A file that does not exist is an empty corpus.
    pub(super) fn read(file: &Path) -> Result<Corpus, String> {
        let text = match fs::read_to_string(file) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
            text => text.map_err(|error| format!("{}: {error}", file.display()))?,
        };
        let parse = |(n, line): (usize, &str)| {
            line.parse()
                .map_err(|()| format!("{}: line {n} is not understood: {line}", file.display()))
        };
        let inherited = (1..).zip(text.lines()).map(parse).collect::<Result<_, _>>()?;
        Ok(Corpus { inherited, ..Corpus::default() })
    }

    /// Replaces the file in one step, so that Ctrl-C cannot damage it.
    pub(super) fn write(&self, file: &Path) -> Result<(), String> {
        let inputs: BTreeSet<&Input> =
            self.states.iter().map(|state| &*state.input).chain(&self.inherited).collect();
        let text: String = inputs.iter().map(|input| input.to_string() + "\n").collect();
        let new = file.with_extension(process::id().to_string());
        fs::create_dir_all(file.parent().unwrap_or(file))
            .and_then(|()| fs::write(&new, text))
            .and_then(|()| fs::rename(&new, file))
            .map_err(|error| format!("{}: {error}", file.display()))
    }
}
