//! Tells the student what a directed scenario does: each step is logged with its source line, and is recorded for the
//! report.

use std::cell::Cell;
use std::panic::Location;

use labrecord::model::micros;
use labrecord::words::SCENARIO;
use labrt::place::file_line;
use labrt::sim;
use labtester::{Cluster, topic};

pub(super) struct Script<'a> {
    cluster: &'a Cluster,
    /// `true` while a scenario is between two of its steps. The steps within a step are not listed.
    is_listening: Cell<bool>,
}

/// A step that is under way.
#[must_use]
pub(super) struct Step<'a>(Option<&'a Cell<bool>>);

impl Drop for Step<'_> {
    fn drop(&mut self) {
        self.0.inspect(|is_listening| is_listening.set(true));
    }
}

impl<'a> Script<'a> {
    pub(super) fn new(cluster: &'a Cluster) -> Script<'a> {
        Script { cluster, is_listening: Cell::new(false) }
    }

    /// Begins a scenario. Its steps are described only if the run is logged or recorded.
    pub(super) fn begin(&self, title: impl FnOnce() -> String) {
        self.is_listening.set(tracing::enabled!(target: topic::TEST, tracing::Level::INFO));
        if self.is_listening.get() {
            let (at, title) = (micros(sim::elapsed()), title());
            tracing::info!(target: topic::TEST, "scene: {title}");
            self.cluster.world().record(move |run| {
                run.track(SCENARIO).end(at);
                run.track(SCENARIO).begin(at, title);
            });
        }
    }

    /// Names the scenario's place in the code, and the roles of its servers.
    #[track_caller]
    pub(super) fn cast(&self, roles: impl FnOnce() -> String) {
        if self.is_listening.get() {
            self.tell(format!("{}: {}", file_line(Location::caller()), roles()));
        }
    }

    #[track_caller]
    pub(super) fn step(&self, text: impl FnOnce() -> String) -> Step<'_> {
        let is_own = self.is_listening.replace(false);
        if is_own {
            let place = file_line(Location::caller());
            self.tell(format!("{}: {}", place.rsplit('/').next().unwrap_or(&place), text()));
        }
        Step(is_own.then_some(&self.is_listening))
    }

    fn tell(&self, text: String) {
        tracing::info!(target: topic::TEST, "{text}");
        let at = micros(sim::elapsed());
        self.cluster.world().record(move |run| run.track(SCENARIO).mark(at, text));
    }
}
