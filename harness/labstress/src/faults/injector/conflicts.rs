//! Counts, for coverage, how many entries each log conflict overwrites.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use labrpc::NetEventKind;
use labtester::cluster::Cluster;
use labtester::coverage::Situation;
use labtester::nemesis::server;
use raftapi::{EntryId, LogIndex, ServerId, Term};

use super::{FaultInjector, Shared};

impl FaultInjector {
    pub(super) fn watch(&self) {
        let (cluster, shared) = (self.cluster.downgrade(), Arc::clone(&self.shared));
        let logs: parking_lot::Mutex<Vec<Option<(u32, LogIndex, Term)>>> =
            parking_lot::Mutex::new(vec![None; self.cluster.len()]);
        self.cluster.network().observe(move |event| {
            if event.kind == NetEventKind::ReplySent
                && let Some(who) = server(event.to)
                && let Some(cluster) = cluster.upgrade()
            {
                count_conflicts(&cluster, who, &shared, &mut logs.lock());
            }
        });
    }
}

/// Counts a log conflict if entries in server `who`'s log have been overwritten since it was last observed.
fn count_conflicts(
    cluster: &Cluster,
    who: ServerId,
    shared: &Shared,
    logs: &mut [Option<(u32, LogIndex, Term)>],
) {
    let Some(sight) = cluster.observe(who) else { return };
    let Some(view) = sight.view else { return };
    let last = view.last();
    if last != EntryId::default() {
        shared.logs_are_shown.store(true, Ordering::Relaxed);
    }
    let before = logs[who.0].replace((sight.incarnation, last.index, last.term));
    let Some((incarnation, index, term)) = before else { return };
    if incarnation != sight.incarnation || index <= view.last_included.index {
        return;
    }
    if view.term_at(index) != Some(term) {
        // The point of divergence is unknown, because only the old log's last entry, (`index`, `term`), was recorded.
        // Count only the indexes up to `index` that were certainly overwritten. At such an index, the log now has
        // either no entry or an entry with a term newer than `term`.
        let taken = (view.last_included.index.0 + 1..=index.0)
            .rev()
            .take_while(|index| view.term_at(LogIndex(*index)).is_none_or(|found| found > term))
            .count();
        shared.coverage.met(match taken {
            0 | 1 => Situation::ConflictsOfOne,
            2..=9 => Situation::ConflictsOfFew,
            _ => Situation::ConflictsOfMany,
        });
    }
}
