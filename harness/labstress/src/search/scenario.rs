//! The scenario that systematic exploration runs repeatedly.

use labrt::time::Duration;
use labtester::cluster::Cluster;
use labtester::expect::PROGRESS;

use super::explorer::Explorer;
use super::scope::Scope;

/// How quickly commands are submitted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Pace {
    /// Each command is submitted after the cluster has settled, so consecutive commands may go to different leaders.
    OneByOne,
    /// Each command is submitted while the previous one's messages are still in flight. Tasks can be preempted.
    Together,
}

/// The interval between commands with [`Pace::Together`]. It is shorter than a round trip.
const TOGETHER: Duration = Duration::from_micros(300);

/// Submits commands to the current leader while faults are injected, and checks that all servers agree afterwards.
///
/// It waits for a leader first, and restarts any crashed server before the final check.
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
