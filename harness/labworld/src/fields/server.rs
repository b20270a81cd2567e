//! Tracks the fields of one incarnation of a server, from sample to sample.

use std::collections::BTreeMap;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::time::Duration;

use labrecord::fields::SERVICE;
use labrecord::model::{Field, FieldChange, Micros, micros, seconds};
use labrt::node::{Clock, Node};
use labrt::sim::{self, ObserveError};

use super::split::{self, LOCKED};
use super::{Broken, Layer, Source};

/// The longest `Debug` text, in bytes. A command of a megabyte takes up to five.
const LONGEST: usize = 16 << 20;

/// What it costs to take a sample, and to compare one field, in bytes of text that take as long.
const SAMPLE_COST: usize = 100;
const FIELD_COST: usize = 50;

pub(super) struct Server {
    pub(super) node: Node,
    source: Box<dyn Source>,
    /// The time of the server's first step since its last sample, if it has taken one.
    pub(super) active_since: Option<Micros>,
    /// The node's clock after each of its jumps and changes of rate.
    clocks: Vec<Clock>,
    term: Option<u64>,
    /// The texts of the last sample, by layer.
    texts: [String; 2],
    /// The fields that were locked in the last sample, each with the time until which its contents were known.
    locked: Vec<(String, Micros)>,
    /// The whole text of each field that exists.
    values: BTreeMap<String, String>,
    /// The position of each field in `fields`, which are in the order in which they were first printed.
    places: BTreeMap<String, usize>,
    fields: Vec<Field>,
}

impl Server {
    pub(super) fn new(node: Node, source: Box<dyn Source>, now: Micros) -> Server {
        Server {
            clocks: vec![node.clock()],
            node,
            source,
            active_since: Some(now),
            term: None,
            texts: Default::default(),
            locked: Vec::new(),
            values: BTreeMap::new(),
            places: BTreeMap::new(),
            fields: Vec::new(),
        }
    }

    pub(super) fn note_activity(&mut self, now: Micros) {
        self.active_since.get_or_insert(now);
        let clock = self.node.clock();
        if self.clocks.last() != Some(&clock) {
            self.clocks.push(clock);
        }
    }

    /// Records the fields that have changed. Returns the cost in bytes.
    pub(super) fn sample(&mut self, now: Micros) -> Result<usize, Broken> {
        let texts = [self.read(Layer::Raft)?, self.read(Layer::Service)?];
        let mut cost = SAMPLE_COST + texts[0].len() + texts[1].len();
        // Only now, since the indentation of `{:#?}` also takes time to print.
        let texts = texts.map(split::on_one_line);
        if texts != self.texts {
            self.term = sim::observe(|| self.source.term()).flatten();
            let service = split::without_raft(&texts[1], &texts[0]);
            let mut seen = split::fields("", &texts[0]);
            seen.extend(split::fields(SERVICE, &service));
            cost += FIELD_COST * seen.len();
            self.compare(&seen, now);
            self.texts = texts;
        }
        self.active_since = None;
        Ok(cost)
    }

    fn read(&self, layer: Layer) -> Result<String, Broken> {
        let mut text = Text(String::new());
        // `observe` alone would not tell a panic from a lock that is held.
        match sim::observe(|| {
            catch_unwind(AssertUnwindSafe(|| self.source.describe(layer, &mut text)))
        }) {
            Some(Ok(())) => Ok(text.0),
            Some(Err(why)) => match why.downcast_ref() {
                Some(ObserveError::Unavailable) => Ok(LOCKED.to_owned()),
                Some(_) => Err(Broken::SideEffect),
                None => Err(why.downcast_ref().copied().unwrap_or(Broken::Panic)),
            },
            None => Err(Broken::SideEffect),
        }
    }

    fn compare(&mut self, seen: &[split::Part<'_>], now: Micros) {
        let mut locked = Vec::new();
        let mut missing = std::mem::take(&mut self.values);
        for (name, value) in seen {
            if value == LOCKED {
                locked.push((name.clone(), self.known_until(name, now)));
                continue;
            }
            let (name, mut text) =
                missing.remove_entry(name).unwrap_or_else(|| (name.clone(), String::new()));
            if text != *value {
                self.record(&name, Some(split::shortened(value)), now);
                text = value.to_string();
            }
            self.values.insert(name, text);
        }
        for (name, text) in missing {
            if locked.iter().any(|(lock, _)| split::contains(lock, &name)) {
                self.values.insert(name, text);
            } else {
                self.record(&name, None, now);
            }
        }
        self.locked = locked;
    }

    /// Returns the time until which a field is known to have kept its last recorded value.
    fn known_until(&self, name: &str, now: Micros) -> Micros {
        let lock = self.locked.iter().find(|(lock, _)| split::contains(lock, name));
        lock.map(|(_, until)| *until).or(self.active_since).unwrap_or(now)
    }

    fn record(&mut self, name: &str, value: Option<String>, now: Micros) {
        let change =
            FieldChange { after: self.known_until(name, now), at: now, term: self.term, value };
        let place = *self.places.entry(name.to_owned()).or_insert(self.fields.len());
        if place == self.fields.len() {
            let node = self.node.name().to_string();
            self.fields.push(Field { node, name: name.to_owned(), changes: Vec::new() });
        }
        self.fields[place].changes.push(change);
    }

    /// Returns the fields, when the server has crashed or the run has ended. No value outlasts what is known of it.
    pub(super) fn finish(mut self, now: Micros, has_crashed: bool) -> Vec<Field> {
        for name in std::mem::take(&mut self.values).keys() {
            if has_crashed || self.known_until(name, now) < now {
                self.record(name, None, now);
            }
        }
        let changes = self.fields.iter_mut().flat_map(|field| &mut field.changes);
        for value in changes.filter_map(|change| change.value.as_mut()) {
            *value = in_virtual_time(value, &self.clocks);
        }
        self.fields
    }
}

/// Converts every `Instant` in a text from the node's clock to the time of the timeline.
fn in_virtual_time(text: &str, clocks: &[Clock]) -> String {
    let convert = |piece: &str| {
        let (reading, rest) = piece.split_once("s)")?;
        let reading = Duration::try_from_secs_f64(reading.parse().ok()?).ok()?;
        // The first clock that had the reading when it was set has jumped there, unless the one before got there sooner.
        let next = clocks.partition_point(|clock| clock.reaches(reading) > clock.since());
        let candidates = clocks.iter().take(next + 1).skip(next.saturating_sub(1));
        let reached = candidates.map(|clock| clock.reaches(reading)).min()?;
        Some(format!("{}){rest}", seconds(micros(reached))))
    };
    let mut pieces = text.split("Instant(");
    let mut converted = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        converted.extend(["Instant(", convert(piece).as_deref().unwrap_or(piece)]);
    }
    converted
}

/// A writer that unwinds when it is full. An error would not do, since a `Debug` may ignore it.
struct Text(String);

impl fmt::Write for Text {
    fn write_str(&mut self, piece: &str) -> fmt::Result {
        if self.0.len() + piece.len() > LONGEST {
            resume_unwind(Box::new(Broken::TooLong));
        }
        self.0.push_str(piece);
        Ok(())
    }
}
