//! Advances one server's clock so that its timeouts expire early. A scene can then choose which server acts next, no
//! matter how long the solution's timeouts are.
//!
//! Raft's safety does not depend on clocks (Raft 5.6). Liveness does depend on them, so clocks never jump while the
//! test expects progress. Leases also depend on clocks, so clocks never jump while a server may hold one.

use labrt::sim;
use labrt::time::{self, Duration};
use labtester::choices::Verb;
use labtester::{Cluster, fault, topic};
use raftapi::ServerId;
use timeline::ClockJump;

/// The furthest that a clock is advanced to make a server time out. This is longer than the election timeout of any
/// solution that passes 3A.
pub(super) const LONGEST_JUMP: Duration = Duration::from_secs(3);

/// The time that a server is given to act on a timeout before its clock jumps again.
const REACTION: Duration = Duration::from_micros(40);

/// Advances a server's clock until it sends a request: a heartbeat if it is the leader, otherwise a vote request.
pub fn hurry(cluster: &Cluster, server: ServerId) {
    let since = sim::elapsed();
    jump(cluster, server, LONGEST_JUMP, || cluster.has_called_since(server, since));
}

/// Advances a server's clock one timeout at a time, until `is_done` returns `true` or the clock has advanced by `most`.
pub(super) fn jump(
    cluster: &Cluster,
    server: ServerId,
    mut most: Duration,
    is_done: impl Fn() -> bool,
) {
    let Some(node) = cluster.node_if_up(server) else { return };
    let about = || format!("{server}, whose clock jumps ahead");
    if fault::is_dead("Hurry") || !cluster.choices().fault(Verb::Drift, about) {
        return;
    }
    tracing::info!(target: topic::FAULT, "{}", ClockJump(server));
    let limit = most;
    while !most.is_zero() && !is_done() {
        cluster.note_clock_jump(server);
        most = most.saturating_sub(node.skip_wait(most) + REACTION);
        time::sleep(REACTION);
    }
    cluster.measures().add_skipped_time(limit.saturating_sub(most));
}
