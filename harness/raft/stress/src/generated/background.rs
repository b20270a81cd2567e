//! The faults of generated runs, for the scenes of other labs.

use labrt::rand::seed;
use labtester::{Cluster, topic};

use super::setting::{Part, background};
use crate::torture::environment::Environment;
use crate::torture::injector::{FaultInjector, Lateness, Traps};

/// The faults of a generated run of part 3D, until [`end`](Self::end): lost, late and repeated messages, crashes at
/// saves, slow disks and services, and tasks that stop before a lock. Clocks are left alone.
#[must_use = "the faults go on until they are ended"]
pub struct Background(FaultInjector);

impl Background {
    /// Begins the faults that the seed chooses; with `has_random_faults`, partitions, pauses and crashes at any time as well. This
    /// sets the cluster's hooks, which take snapshots and relax its deadlines.
    pub fn begin(cluster: &Cluster, has_random_faults: bool) -> Background {
        Background::of(cluster, background(seed(), cluster.len(), has_random_faults))
    }

    /// Like [`begin`](Self::begin), for a [`Chain`](super::Chain): callers wait for late requests, and servers may
    /// also crash between two saves of one step.
    pub fn of_a_chain(cluster: &Cluster) -> Background {
        let usual = background(seed(), cluster.len(), false);
        let lateness = Lateness { is_awaited: 1.0, ..usual.lateness };
        Background::of(cluster, Environment { lateness, crash_between_saves: 0.33, ..usual })
    }

    fn of(cluster: &Cluster, environment: Environment) -> Background {
        tracing::info!(target: topic::TEST, "{environment}");
        let injector = FaultInjector::without_effects(cluster, environment);
        injector.begin();
        Background(injector)
    }

    /// Returns what stops tasks for a scene, if these faults include stopped tasks.
    #[doc(hidden)]
    pub fn traps(&self) -> Option<Traps> {
        self.0.traps(Part::Snapshots.trapped_wakeups())
    }

    /// Ends the faults: all servers are up and connected. Messages that are already delayed still arrive, within 3 s.
    pub fn end(self) {
        self.0.end();
        // A fault that began at the last moment ends now.
        self.0.cluster.sleep(labrt::time::Duration::from_millis(1));
        self.0.cluster.connect_all();
        self.0.shared.coverage.count_history(&self.0.cluster);
    }
}
