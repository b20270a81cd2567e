//! The [coverage conditions](Premise) for key/value tests. See [`crate::premises`] for those about Raft itself.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use labrt::sim;
use labrt::time::Duration;
use labworld::Premise;
use linearize::{KvOp, KvOutput, Operation};
use raftapi::harness::Disk as _;
use raftapi::{ServerId, Term};

use super::KvCluster;

/// A get has returned a value that is not empty.
pub const WRITE_IS_READ: Premise = Premise::that("a get returns what was written");

/// An operation was called before an earlier one had returned.
pub const OPERATIONS_OVERLAP: Premise = Premise::new(
    "operations of different clients overlap",
    "that a clerk sends each operation to a server, and waits for the reply",
);

/// Operations have completed under at least two different leaders.
pub const TWO_LEADERS_SERVE: Premise =
    Premise::that("clients are served under two different leaders");

/// After all servers were down at the same time, a get has returned a value that was written before the outage.
pub const WRITE_SURVIVES_RESTART: Premise =
    Premise::that("a value is read after all servers have restarted");

/// A server has saved two different snapshots.
pub const SNAPSHOT_RENEWED: Premise = Premise::new(
    "a server replaces its snapshot with a newer one",
    "that a snapshot is taken whenever the Raft state nears `max_raft_state` (Raft 7)",
);

/// A majority of the servers have saved new snapshots and restarted from them. See
/// [`KvCluster::expect_snapshots_to_replace_the_log`].
pub const SNAPSHOT_RESTORED: Premise = Premise::new(
    "a majority of servers take new snapshots as their logs grow, and restart from them",
    "that a snapshot is taken whenever the Raft state nears `max_raft_state` (Raft 7)",
);

/// A clerk has retried a write that was executed, but whose reply was lost. See [`KvCluster::hold_a_retry_during`].
pub const WRITE_IS_RETRIED: Premise = Premise::new(
    "a clerk retries a write that was executed, but whose reply was lost",
    "that a clerk retries an operation until it gets a reply (Raft 8)",
);

/// The leader was paused right after it sent a request. See [`KvCluster::expect_speed_of_a_leader_that_stutters`].
pub const LEADER_STUTTERS: Premise = Premise::new(
    "the leader is paused right after it has sent a request",
    "that the leader sends each write to its followers",
);

/// A service was delayed in applying an entry while requests were waiting. See
/// [`KvCluster::expect_progress_after_abandoned_requests`].
pub const SERVICE_HELD_UP: Premise = Premise::new(
    "a server is slow to apply an entry for which requests wait",
    "that a request is passed to start, and its entry arrives on the apply channel",
);

/// A clerk has sent a request while there was no leader. See [`KvCluster::expect_few_requests_without_a_leader`].
pub const ASKED_WITHOUT_A_LEADER: Premise = Premise::new(
    "a clerk sends a request while there is no leader",
    "that a clerk sends each operation to a server",
);

/// A clerk's request has reached an isolated candidate. See [`KvCluster::expect_an_answer_past_a_candidate`].
pub const CANDIDATE_ASKED: Premise = Premise::new(
    "a clerk asks a server that cannot win its elections",
    "that a clerk tries the other servers when its leader does not reply",
);

/// A deposed leader has been reelected, and has served a client. See [`KvCluster::expect_no_answer_of_another_term`].
pub const LEADS_AGAIN: Premise =
    Premise::that("a leader that was replaced leads again, and serves a client");

/// A new leader has changed a key, and a get of that key has then reached the old leader. The old leader still believed
/// that it was the leader.
pub const OLD_LEADER_ASKED: Premise = Premise::new(
    "a get reaches an old leader after a new one has completed a write",
    "that a clerk sends each get to a server",
);

impl KvCluster {
    /// Records the coverage conditions that the history satisfies. This does not affect scheduling.
    ///
    /// Only the first call has an effect. It is made before the final checks that all tests share, so operations from
    /// those checks cannot satisfy a test's conditions.
    pub(super) fn witness_scenario(&self) {
        if self.shared.scenario_is_over.swap(true, Ordering::Relaxed) {
            return;
        }
        let leaders = || self.checker().ask(|history| history.elections.leaders());
        let leaders = sim::observe(leaders).unwrap_or_else(leaders);
        let history = self.shared.history.history();
        let operations: Vec<&Operation> = history.operations().iter().collect();
        let outages = self.outages();

        let shown = [
            (WRITE_IS_READ, operations.iter().any(|op| finds_a_value(op))),
            (OPERATIONS_OVERLAP, overlap(&operations)),
            (TWO_LEADERS_SERVE, serving_leaders(&operations, &leaders).len() > 1),
            (WRITE_SURVIVES_RESTART, outages.iter().any(|at| is_read_across(&operations, *at))),
            (SNAPSHOT_RENEWED, self.servers().any(|server| self.persister(server).snapshots() > 1)),
        ];
        for (premise, has_happened) in shown {
            self.world().witness_if(has_happened, premise);
        }
    }
}

fn finds_a_value(op: &Operation) -> bool {
    matches!(op.returned(), Some((_, KvOutput::Value(value))) if !value.as_str().is_empty())
}

fn returned_at(op: &Operation) -> Option<Duration> {
    op.returned().map(|(moment, _)| moment.time)
}

/// Returns `true` if any operation returned after the next one was called. `operations` must be in call order.
fn overlap(operations: &[&Operation]) -> bool {
    operations.array_windows().any(|[op, next]| returned_at(op) > Some(next.called.time))
}

/// Returns each server that was the newest leader when some operation returned. `leaders` must be sorted by term.
fn serving_leaders(
    operations: &[&Operation],
    leaders: &[(Term, ServerId, Duration)],
) -> BTreeSet<ServerId> {
    let leader_at = |time| leaders.iter().rfind(|(.., since)| *since <= time);
    let serving = operations.iter().filter_map(|op| leader_at(returned_at(op)?));
    serving.map(|(_, server, _)| *server).collect()
}

/// Returns `true` if some get started after `moment`, and returned a value that must have been written before `moment`.
fn is_read_across(operations: &[&Operation], moment: Duration) -> bool {
    let mut written_before = BTreeSet::new();
    for op in operations {
        let is_before = returned_at(op).is_some_and(|time| time <= moment);
        match &op.op {
            KvOp::Put(key, _) | KvOp::Append(key, _) if is_before => _ = written_before.insert(key),
            KvOp::Put(key, _) => _ = written_before.remove(key),
            KvOp::Get(key) if op.called.time >= moment && written_before.contains(key) => {
                if finds_a_value(op) {
                    return true;
                }
            }
            KvOp::Append(..) | KvOp::Get(_) => {}
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use linearize::History;

    use super::*;

    const fn at(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    /// Builds a history from operations on one key, each given with its call time and return time.
    fn history(operations: &[(KvOp, u64, u64)]) -> History {
        let mut history = History::default();
        for (op, called, returned) in operations {
            let is_get = matches!(op, KvOp::Get(_));
            let id = history.call("C0", at(*called), op.clone());
            let output = if is_get { KvOutput::value("v") } else { KvOutput::Done };
            history.returned(id, at(*returned), output);
        }
        history
    }

    fn all(history: &History) -> Vec<&Operation> {
        history.operations().iter().collect()
    }

    #[test]
    fn a_value_that_is_put_again_has_not_survived() {
        let (put, get) = (KvOp::put("k", "v"), KvOp::get("k"));
        let kept = history(&[(put.clone(), 1, 2), (get.clone(), 6, 7)]);
        assert!(is_read_across(&all(&kept), at(3)));
        assert!(!is_read_across(&all(&kept), at(8)));

        let replaced = history(&[(put.clone(), 1, 2), (put, 4, 5), (get, 6, 7)]);
        assert!(!is_read_across(&all(&replaced), at(3)));
    }

    #[test]
    fn a_leader_without_an_answer_has_not_served() {
        let history = history(&[(KvOp::put("k", "v"), 1, 2), (KvOp::get("k"), 3, 7)]);
        let leaders = [(1, 0, 0), (2, 1, 4), (3, 2, 6)];
        let leaders =
            leaders.map(|(term, server, since)| (Term(term), ServerId(server), at(since)));
        assert_eq!(serving_leaders(&all(&history), &leaders), [ServerId(0), ServerId(2)].into());
        assert!(!overlap(&all(&history)));
    }
}
