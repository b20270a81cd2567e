//! The states that a hunt has reached, each with the quickest way to it.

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

/// The next run starts from the rarest and cheapest of this many random states.
const TOURNAMENT: usize = 4;

/// The cost of a run apart from the way to its state, in points.
const OVERHEAD: u32 = 100;

#[derive(Default)]
pub(super) struct Corpus {
    /// By kind of event, so that rare kinds get as many runs as common ones.
    outlines: BTreeMap<Kind, States>,
    shapes: States,
    /// Runs of an earlier hunt. They are repeated before they are used, because the servers may have changed.
    pub(super) inherited: Vec<Input>,
}

/// The method that an event concerns, if any, and the choices that it offers.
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
    /// Where that run reaches the state, and which choices it has there.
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
    /// Returns the numbers of outlines and of shapes.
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

    /// Returns a run that goes on from a rare state, or `None` if the corpus is empty.
    pub(super) fn child(&self, mix: Mix, dice: &mut Rng) -> Option<Input> {
        // It takes new leaders to get from one shape to the next.
        let states = match mix {
            Mix::Harsh if dice.random_bool(0.75) => &self.shapes,
            _ => self.outlines.values().choose(dice)?,
        };
        let some = (0..TOURNAMENT).filter_map(|_| states.all.choose(dice));
        let rare = some.min_by_key(|state| state.visits * u64::from(state.point + OVERHEAD))?;
        Some(rare.input.child(rare.point, rare.offered, mix, dice))
    }

    /// Reads a file with one run on each line. A file that does not exist is an empty corpus.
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
        let inherited = (1..).zip(text.lines()).map(parse).collect::<Result<_, _>>()?;
        Ok(Corpus { inherited, ..Corpus::default() })
    }

    /// Replaces the file in one step, so that Ctrl-C cannot damage it.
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
