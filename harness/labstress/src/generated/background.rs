//! Lets other labs run their own scenes under the background faults of a generated run.

use labrt::rand::seed;
use labtester::{Cluster, topic};

use super::setting::{Part, background};
use crate::faults::environment::Environment;
use crate::faults::injector::{FaultInjector, Lateness, Traps};

/// Injects the same faults as a generated run for part 3D, until [`end`](Self::end) is called.
///
/// Messages are lost, delayed and duplicated. Servers crash when they save their state. Disks and services are slow,
/// and tasks are paused before and after their critical sections. Clocks are not affected.
#[must_use = "the faults go on until they are ended"]
pub struct Background(FaultInjector);

impl Background {
    /// Starts injecting the faults that the seed selects.
    ///
    /// If `has_random_faults` is `true`, the faults include partitions, pauses and crashes at random times.
    ///
    /// This method also installs hooks that make the servers take snapshots, and that relax the cluster's deadlines.
    pub fn begin(cluster: &Cluster, has_random_faults: bool) -> Background {
        Background::of(cluster, background(seed(), cluster.len(), has_random_faults))
    }

    /// Like [`begin`](Self::begin), but adjusts the faults for a [`Chain`](super::Chain) of scenes. If a request is
    /// delayed, its sender always waits for the reply. In addition, a server may crash between two back-to-back saves.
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

    /// Returns a handle with which a scene can pause a server's tasks, or `None` if this run does not pause tasks.
    #[doc(hidden)]
    pub fn traps(&self) -> Option<Traps> {
        self.0.traps(Part::Snapshots.trapped_wakeups())
    }

    /// Stops the faults, leaving all servers up and connected. Messages that are already delayed still arrive, within
    /// three seconds.
    pub fn end(self) {
        self.0.end();
        // A fault may have started just as the injector stopped. Let it take effect, then reconnect the servers.
        self.0.cluster.sleep(labrt::time::Duration::from_millis(1));
        self.0.cluster.connect_all();
        self.0.shared.coverage.count_history(&self.0.cluster);
    }
}
