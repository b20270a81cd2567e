//! What the cluster does during an exploration.

use labrt::time::Duration;
use labtester::cluster::Cluster;
use labtester::expect::PROGRESS;

use super::explorer::Explorer;
use super::scope::Scope;

/// When commands are given.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Pace {
    /// Each command is given after the effects of the previous one, perhaps to another leader.
    OneByOne,
    /// Each command is given while messages about the previous one are still in flight. Tasks can be preempted.
    Together,
}

/// The time between two commands of [`Pace::Together`]: less than a round trip.
const TOGETHER: Duration = Duration::from_micros(300);

/// Elects a leader, gives each command to the current leader, restarts servers that are down, and, once no
/// more faults are injected, expects all servers to agree.
pub fn commands(cluster: &Cluster, commands: u32, pace: Pace) {
    let explorer = Explorer::begin(cluster, Scope::Search { preempts: pace == Pace::Together });
    for n in 0..commands {
        if n > 0 && pace == Pace::Together {
            cluster.sleep(TOGETHER);
        } else {
            explorer.quiet(cluster);
        }
        if let Some((_, leader)) = cluster.leader_now() {
            explorer.gives();
            let _ = cluster.propose(leader);
        }
    }
    explorer.quiet(cluster);
    explorer.bring_back(cluster);
    explorer.quiet(cluster);
    explorer.end();
    explorer.bring_back(cluster);
    cluster.expect_agreement_on(&cluster.command(), cluster.len(), PROGRESS);
}
