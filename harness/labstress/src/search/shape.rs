//! Summarizes how the servers' logs differ, as in Figures 7 and 8 of the Raft paper. This summary is called a *shape*.
//!
//! A shape reflects history: reaching most shapes takes several leaders, each interrupted at the right moment. It omits
//! the entries that all servers agree on, so a run does not reach new shapes just by running longer.

use raftapi::{EntryId, LogIndex, RaftView};

use super::state::{Server, hash_of};

/// A shape includes at most this many terms of each log, counting back from the end.
const TERMS: usize = 3;

/// A summary of one server's log. A shape, which describes how the logs differ, is computed from these summaries.
#[derive(Clone, Default, PartialEq)]
pub(super) struct Log {
    /// The last index in the snapshot.
    base: LogIndex,
    /// The last entry of each term.
    ends: Vec<EntryId>,
}

impl Log {
    pub(super) fn of(view: &RaftView) -> Log {
        let mut ends = vec![view.last_included];
        let mut index = view.last_included.index;
        for entries in view.entries.chunk_by(PartialEq::eq) {
            index.0 += entries.len() as u64;
            ends.pop_if(|end| end.term == entries[0]);
            ends.push(EntryId { term: entries[0], index });
        }
        Log { base: view.last_included.index, ends }
    }

    fn agrees_on(&self, end: EntryId) -> bool {
        end.index.0 == 0 || end.index < self.base || self.ends.contains(&end)
    }
}

/// Returns a hash of the shape. It ignores server IDs, and uses only the relative order of terms and indexes.
pub(super) fn of(servers: &[Server]) -> u64 {
    let disputed = |server: &Server| -> Vec<EntryId> {
        let is_disputed = |end: &EntryId| !servers.iter().all(|other| other.log.agrees_on(*end));
        server.log.ends.iter().rev().copied().take(TERMS).take_while(is_disputed).collect()
    };
    let logs: Vec<_> = servers.iter().map(disputed).collect();
    let all = logs.concat();
    let ranks = |end: &EntryId| {
        let older = all.iter().filter(|other| other.term < end.term).count();
        (older, all.iter().filter(|other| other.index < end.index).count())
    };
    let mut rows = Vec::new();
    for (server, log) in servers.iter().zip(&logs) {
        let last = server.log.ends.last().copied().unwrap_or_default();
        let needs_snapshot = servers.iter().any(|other| other.leads && other.log.base > last.index);
        let log: Vec<_> = log.iter().map(ranks).collect();
        rows.push(hash_of(&(log, server.leads, needs_snapshot)));
    }
    rows.sort_unstable();
    hash_of(&rows)
}

#[cfg(test)]
mod tests;
