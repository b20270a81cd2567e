//! The corpus of a hunt: every state reached so far, with the input that reaches it soonest.
//!
//! States are identified by two kinds of hash. An *outline* summarizes an event and the state of the cluster at that
//! event. A *shape* summarizes the differences between the servers' logs.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::rc::Rc;
use std::{fs, io, process};

use labrt::collections::HashMap;
use labrt::rand::Rng;
use labworld::forced::{Choice, Point, Trigger};
use rand::RngExt as _;
use rand::seq::{IndexedRandom as _, IteratorRandom as _};

use super::input::Input;
use super::mix::Mix;

/// The number of candidate states for the start of the next run. The candidates are drawn at random, and the best one
/// is used (tournament selection). A state is better if it is rarely visited and cheap to reach.
const TOURNAMENT: usize = 4;

/// The fixed cost of a run, measured in choice points. The cost of a state is this plus the number of points needed to
/// reach it.
const OVERHEAD: u32 = 100;

#[derive(Default)]
pub(super) struct Corpus {
    /// The states, identified by *outline*: a summary of an event and of the cluster at that event. The states are
    /// grouped by kind of event, so that rare kinds get as many runs as common ones.
    outlines: BTreeMap<Kind, States>,
    shapes: States,
    /// Inputs from an earlier hunt. They are rerun before use, because the server code may have changed.
    pub(super) inherited: Vec<Input>,
}

/// A kind of event, identified by its RPC method (if any) and the choices that it offers.
type Kind = (&'static str, &'static [Choice]);

#[derive(Default)]
struct States {
    all: Vec<State>,
    /// The position of each state in `all`, by its hash.
    positions: HashMap<u64, usize>,
}

struct State {
    visits: u64,
    input: Rc<Input>,
    /// The choice point at which `input` reaches the state. `offered` holds the choices available there.
    point: u32,
    offered: &'static [Choice],
}

impl States {
    fn visit(&mut self, hash: u64, input: &Rc<Input>, point: u32, offered: &'static [Choice]) {
        let reached = |visits| State { visits, input: Rc::clone(input), point, offered };
        let position = *self.positions.entry(hash).or_insert(self.all.len());
        match self.all.get_mut(position) {
            None => self.all.push(reached(1)),
            Some(known) if point < known.point => *known = reached(known.visits + 1),
            Some(known) => known.visits += 1,
        }
    }
}

impl Corpus {
    /// Returns the number of distinct states, counted in two ways: by outline (a summary of an event and the cluster's
    /// state), and by shape (a summary of how the servers' logs differ).
    pub(super) fn states(&self) -> [usize; 2] {
        [self.outlines.values().map(|states| states.all.len()).sum(), self.shapes.all.len()]
    }

    /// Adds the states of a run, and returns `true` if any of them is new.
    pub(super) fn add(&mut self, input: Input, points: &[Point]) -> bool {
        let (input, before, mut last_shape) = (Rc::new(input), self.states(), None);
        for (point, &Point { what, choices, state, shape, .. }) in (1..).zip(points) {
            let method = match what {
                Trigger::Message { method, .. } => method,
                Trigger::Client { .. } => "client",
                _ => "",
            };
            self.outlines
                .entry((method, choices))
                .or_default()
                .visit(state, &input, point, choices);
            if last_shape.replace(shape) != Some(shape) {
                self.shapes.visit(shape, &input, point, choices);
            }
        }
        self.states() != before
    }

    /// Returns the input for a run that first reaches a rarely visited state, and then explores from there. Returns
    /// `None` if the corpus is empty.
    pub(super) fn child(&self, mix: Mix, rng: &mut Rng) -> Option<Input> {
        // A *shape* summarizes how the servers' logs differ. Reaching a new shape requires leader changes, and
        // `Mix::Harsh` causes many of them. With that mix, the run therefore usually continues from a rare shape.
        let states = match mix {
            Mix::Harsh if rng.random_bool(0.75) => &self.shapes,
            _ => self.outlines.values().choose(rng)?,
        };
        let some = (0..TOURNAMENT).filter_map(|_| states.all.choose(rng));
        let rare = some.min_by_key(|state| state.visits * u64::from(state.point + OVERHEAD))?;
        Some(rare.input.child(rare.point, rare.offered, mix, rng))
    }

    /// Reads a corpus file, which has one input per line. A missing file is treated as empty.
    pub(super) fn read(file: &Path) -> Result<Corpus, String> {
        let text = match labrecord::read_text(file) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
            text => text.map_err(|error| format!("{}: {error}", file.display()))?,
        };
        let parse = |(n, line): (usize, &str)| {
            line.parse().map_err(|()| {
                let line = labrecord::excerpt(line);
                format!("{}: cannot parse line {n}: {line}", file.display())
            })
        };
        let lines = (1..).zip(text.lines()).filter(|(_, line)| !line.trim().is_empty());
        let inherited = lines.map(parse).collect::<Result<_, _>>()?;
        Ok(Corpus { inherited, ..Corpus::default() })
    }

    /// Saves the corpus, one input per line. The file is replaced atomically, so that Ctrl-C cannot corrupt it.
    pub(super) fn write(&self, file: &Path) -> Result<(), String> {
        let inputs: BTreeSet<&Input> = self
            .outlines
            .values()
            .chain([&self.shapes])
            .flat_map(|states| &states.all)
            .map(|state| &*state.input)
            .chain(&self.inherited)
            .collect();
        let text: String = inputs.iter().map(|input| input.to_string() + "\n").collect();
        let new = file.with_extension(process::id().to_string());
        fs::create_dir_all(file.parent().unwrap_or(file))
            .and_then(|()| fs::write(&new, text))
            .and_then(|()| fs::rename(&new, file))
            .map_err(|error| format!("{}: {error}", file.display()))
    }
}
