//! Lets other labs test their services with Lab 4's generated runs.

use labrt::rand::seed;
use labtester::Cluster;

use super::setting::{Part, Payload, Setting, choose_crashes_after_pauses};
use super::{Load, play};

/// A generated run for any service that is built on Raft. The caller starts a cluster of the size that the seed has
/// chosen, and supplies the client operations.
pub struct OtherService(Setting);

impl OtherService {
    /// Derives the run's configuration from the current seed.
    ///
    /// One fault is disabled: pausing a task between two critical sections. The caller is therefore free to
    /// inject such pauses itself.
    pub fn draw() -> OtherService {
        let mut setting = Setting::draw(seed(), Part::CompactService);
        setting.environment.paused_gap_fraction = 0.0;
        setting.environment.crash_after_pauses = 0.0;
        if !matches!(setting.payload, Payload::Many(_)) {
            setting.payload = Payload::Plain;
        }
        OtherService(setting)
    }

    /// Pauses tasks in the source files whose path contains `sources`, instead of leaving that to the caller.
    #[doc(hidden)]
    #[must_use]
    pub fn with_pauses_in(mut self, sources: &'static str) -> OtherService {
        let environment = &mut self.0.environment;
        environment.paused_sources = Some(sources);
        environment.paused_gap_fraction = 0.3;
        choose_crashes_after_pauses(environment, seed());
        self
    }

    /// Returns the number of servers.
    pub fn servers(&self) -> usize {
        self.0.environment.servers
    }

    /// Returns the size limit for the persisted Raft state, in bytes.
    pub fn max_raft_state(&self) -> Option<usize> {
        self.0.environment.max_raft_state
    }

    /// Executes the run, with `load` as its workload.
    pub fn play(self, cluster: &Cluster, load: impl Load + 'static) {
        play(cluster, self.0, Box::new(load));
    }
}
