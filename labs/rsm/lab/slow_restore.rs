//! Simulates a server that is slow to restore a snapshot. Later messages from Raft queue up behind the snapshot.

use std::time::Duration;

use labrt::time;
use labtester::Cluster;
use labtester::service::Hooks;
use labworld::ServerId;
use labworld::choices::ScenarioFault;
use labworld::token::{Hold, Token};
use raft::ApplyMsg;

/// Stalls a server's apply loop when Raft next delivers a snapshot, until the returned guard is dropped. Returns `None`
/// if shrinking has removed this fault.
///
/// This always calls `Cluster::set_hooks`, which may be called only once per cluster.
pub(crate) fn hold_up_at_a_snapshot(cluster: &Cluster, server: ServerId) -> Option<Hold> {
    let token = Token::default();
    cluster.set_hooks(Box::new(SlowRestore { server, token: token.clone() }));
    let what = format!("the apply loop of {server} is held up at its next snapshot from Raft");
    cluster.world().injects(ScenarioFault::HOLD_UP, &what).then(|| token.hold())
}

struct SlowRestore {
    server: ServerId,
    token: Token,
}

impl Hooks for SlowRestore {
    fn on_message(&self, server: ServerId, message: &ApplyMsg) {
        let stops = server == self.server && matches!(message, ApplyMsg::Snapshot { .. });
        while stops && self.token.is_held() {
            time::sleep(Duration::from_millis(10));
        }
    }
}
