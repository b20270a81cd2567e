//! Reads the servers' own fields from their `Debug` text, in a replay of a failed run.
//!
//! A server's state can change only while one of its tasks runs, so a sample after each of its steps dates every change
//! exactly. That is too slow for a large state, and a writer cannot skip a large field: after an error, a derived
//! `Debug` prints nothing more. So each step earns some bytes of text, and samples are skipped while the credit is
//! used up. The date of a change is then an interval.

mod server;
mod split;

use std::collections::BTreeMap;
use std::fmt;

use labrecord::Stop;
use labrecord::model::{Field, Micros, micros};
use labrt::debugger::{Observer, Point};
use labrt::node::Node;
use labrt::sim;
use parking_lot::Mutex;

use self::server::Server;

/// The bytes that a step earns for the blamed server, and again for all the others together.
const BYTES_PER_STEP: i64 = 200;

/// The most that either earns in a run. A long run costs less per step to analyse, since only its end is recorded.
const BYTES_PER_RUN: i64 = 6 << 20;

/// The credit at the start, so that no sample of a short run is skipped.
const CREDIT: i64 = 256 << 10;

/// For this long before the blamed step, its server has [`CREDIT`] again, whatever its debts.
const FOCUS: Micros = 1_000;

/// A part of a server that has its own `Debug`.
#[derive(Debug, Clone, Copy)]
pub enum Layer {
    Raft,
    Service,
}

/// What a `Debug` did that ended the sampling.
#[derive(Debug, Clone, Copy)]
pub enum Broken {
    Panic,
    /// It tried to wait, or to affect the run in another way.
    SideEffect,
    TooLong,
}

/// One incarnation of a server. The methods are called inside [`sim::observe`].
pub trait Source: Send {
    /// Writes the `Debug` text of a layer, if there is one.
    fn describe(&self, layer: Layer, out: &mut dyn fmt::Write);
    /// Returns the server's term.
    fn term(&self) -> Option<u64>;
}

/// Collects the changes of all servers' fields in one run.
pub struct Sampler(Mutex<Samples>);

#[derive(Default)]
struct Samples {
    blamed: Option<Stop>,
    /// Whether the run has come within [`FOCUS`] of the blamed step.
    is_in_focus: bool,
    bytes_per_step: i64,
    blamed_credit: i64,
    others_credit: i64,
    now: Micros,
    running: Vec<Server>,
    /// The fields of the incarnations that have crashed.
    past: Vec<Field>,
    broken: Option<Broken>,
}

impl Sampler {
    /// Creates a sampler for a run of this many steps, whose report shows the fields at `blamed`.
    pub fn new(blamed: Option<Stop>, steps: u64) -> Sampler {
        let steps = i64::try_from(steps).unwrap_or(i64::MAX).max(1);
        Sampler(Mutex::new(Samples {
            blamed,
            bytes_per_step: BYTES_PER_STEP.min(BYTES_PER_RUN / steps),
            blamed_credit: CREDIT,
            others_credit: CREDIT,
            ..Samples::default()
        }))
    }

    /// Samples a server until its node is killed.
    pub fn add(&self, node: &Node, source: Box<dyn Source>) {
        self.0.lock().running.push(Server::new(node.clone(), source, micros(sim::elapsed())));
    }

    /// Returns the fields after the run has ended.
    ///
    /// # Errors
    ///
    /// Fails if a `Debug` was broken.
    pub fn finish(&self) -> Result<Vec<Field>, Broken> {
        let Samples { running, past, now, broken, .. } = &mut *self.0.lock();
        if let Some(broken) = *broken {
            return Err(broken);
        }
        let last = running.drain(..).flat_map(|server| server.finish(*now, false));

        // Join the incarnations of each server.
        let (mut fields, mut places) = (Vec::<Field>::new(), BTreeMap::new());
        for field in past.drain(..).chain(last) {
            let key = (field.node.clone(), field.name.clone());
            let place = *places.entry(key).or_insert(fields.len());
            match fields.get_mut(place) {
                Some(earlier) => earlier.changes.extend(field.changes),
                None => fields.push(field),
            }
        }
        split::remove_struct_names(&mut fields);
        Ok(fields)
    }
}

impl Observer for Sampler {
    fn point(&self, point: Point) {
        let (mut samples, node) = (self.0.lock(), Node::current());
        if point.is_visit {
            // A task can visit a server and leave it again within one step.
            samples.note_activity(&node);
        } else if samples.running.iter().all(|server| server.node != node)
            && samples.comes_into_focus()
        {
            // The test may fail in this very step, after a long sleep. No sample would follow that.
            samples.after_step(&node);
        }
    }

    fn stepped(&self, node: &Node) {
        self.0.lock().after_step(node);
    }
}

impl Samples {
    fn after_step(&mut self, node: &Node) {
        if self.broken.is_none() {
            self.note_activity(node);
            self.broken = self.take().err();
        }
    }

    fn comes_into_focus(&self) -> bool {
        let is_near = |blamed: &Stop| micros(sim::elapsed()) + FOCUS >= blamed.at;
        !self.is_in_focus && self.blamed.as_ref().is_some_and(is_near)
    }

    fn note_activity(&mut self, node: &Node) {
        self.now = micros(sim::elapsed());
        if let Some(server) = self.running.iter_mut().find(|server| server.node == *node) {
            server.note_activity(self.now);
        }
    }

    /// Samples the servers that may have changed, as far as the credit goes.
    fn take(&mut self) -> Result<(), Broken> {
        let now = self.now;
        for crashed in self.running.extract_if(.., |server| !server.node.is_alive()) {
            self.past.extend(crashed.finish(now, true));
        }

        self.blamed_credit += self.bytes_per_step;
        self.others_credit += self.bytes_per_step;
        if self.comes_into_focus() {
            self.is_in_focus = true;
            self.blamed_credit = self.blamed_credit.max(CREDIT);
        }

        // The server that has waited longest goes first.
        let mut active: Vec<_> =
            self.running.iter_mut().filter(|server| server.active_since.is_some()).collect();
        active.sort_by_key(|server| server.active_since);
        for server in active {
            let is_blamed =
                self.blamed.as_ref().is_some_and(|stop| *stop.node == *server.node.name());
            let credit = if is_blamed { &mut self.blamed_credit } else { &mut self.others_credit };
            if *credit > 0 {
                *credit -= i64::try_from(server.sample(now)?).unwrap_or(i64::MAX);
            }
        }
        Ok(())
    }
}
