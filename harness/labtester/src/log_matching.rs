//! Records the contents of servers' logs, and checks Log Matching (Raft 5.3), Leader Completeness (5.4) and State
//! Machine Safety (5.4.3).
//!
//! Like [`crate::elections`], this module only processes the observations that callers pass to it. Logs are read
//! through `Raft::view`, so these checks do not apply to a Raft that does not implement that method.

use std::collections::BTreeSet;

use labrt::collections::HashMap;
use labrt::time::Duration;
use raftapi::{EntryId, LogIndex, RoleView, ServerId, Term};

use crate::applied::Applied;
use crate::report::Failure;
use crate::text::at;
use crate::views::Seen;

/// The first sighting of an entry: its term, the server in whose view it appeared, and the time of that view.
type First = (Term, ServerId, Duration);

#[derive(Debug, Clone, Default)]
pub(crate) struct Logs {
    /// Maps each entry to its predecessor in the first log where the entry was seen. By Log Matching, the entry must
    /// have the same predecessor in every log.
    before: HashMap<EntryId, First>,
    /// For each index, the first sighting of a committed entry at that index.
    committed: HashMap<LogIndex, First>,
    /// The leaders that have already been checked for Leader Completeness, with their terms.
    led: BTreeSet<(Term, ServerId)>,
}

impl Logs {
    /// Records a server's log and commit index. Returns a failure if the log is malformed. Also returns a failure if
    /// the log or the commit index conflicts with another server's log or with the applied entries.
    ///
    /// `known` is the index up to which an earlier call has checked this server's committed entries. `began` is when
    /// this server's current term was first seen on any server.
    pub(crate) fn saw(
        &mut self,
        seen: &Seen,
        known: LogIndex,
        began: Option<Duration>,
        applied: &Applied,
    ) -> Result<(), Failure> {
        let known = known.max(seen.view.last_included.index);
        agrees_with_services(seen, known, applied)?;
        self.matches_others(seen, known)?;
        self.commits_the_same(seen, known)?;
        self.is_complete(seen, began)
    }

    /// Checks Log Matching: if this log shares an entry with another log, the two are identical up to that entry.
    fn matches_others(&mut self, seen: &Seen, known: LogIndex) -> Result<(), Failure> {
        let (server, view, now) = (seen.server, &seen.view, at(seen.when));
        let mut previous =
            EntryId { term: view.term_at(known).unwrap_or(view.last_included.term), index: known };
        let skipped = usize::try_from(known.0 - view.last_included.index.0).unwrap_or(usize::MAX);
        for &term in view.entries.get(skipped..).unwrap_or_default() {
            let entry = EntryId { term, index: previous.index.next() };
            let current = view.current_term;
            if term > current {
                return Err(Failure::safety("a log has an entry of a newer term than its server")
                    .servers([server])
                    .index(entry.index)
                    .expected("a server adopts a newer term before it stores entries of that term (Raft 5.1)")
                    .observed(format!("{server}, in {current}, holds {entry}, {now}"))
                    .hint("that every request with a newer term is handled by adopting the term first"));
            }
            if term < previous.term {
                return Err(Failure::safety("terms decrease along a log")
                    .servers([server])
                    .index(entry.index)
                    .expected("terms never decrease along a log (Raft 5.3)")
                    .observed(format!("{server} holds {entry} after {previous}, {now}")));
            }
            let shown = (previous.term, server, seen.when);
            let (first, by, when) = *self.before.entry(entry).or_insert(shown);
            if first != previous.term {
                let (other, when) = (EntryId { term: first, ..previous }, at(when));
                return Err(Failure::safety("two logs share an entry but not the one before it")
                    .servers([by, server])
                    .index(entry.index)
                    .expected(
                        "logs that hold an entry with the same index and term are identical up to \
                         that entry (Raft 5.3, Log Matching)",
                    )
                    .observed(format!(
                        "the entry before {entry} is {other} on {by} {when}, but {previous} on \
                         {server} {now}"
                    )));
            }
            previous = entry;
        }
        if view.last_applied > view.commit_index || view.commit_index > previous.index {
            let (applied, commit) = (view.last_applied, view.commit_index);
            return Err(Failure::safety("commit index and log are inconsistent")
                .servers([server])
                .index(commit)
                .expected("lastApplied <= commitIndex <= the log's last index (Raft Figure 2)")
                .observed(format!(
                    "{server}'s view() has lastApplied {applied}, commitIndex {commit} and the \
                     last entry {previous}, {now}"
                )));
        }
        Ok(())
    }

    /// Checks that this server's committed entries after `known` match those of the other servers.
    fn commits_the_same(&mut self, seen: &Seen, known: LogIndex) -> Result<(), Failure> {
        let (server, now) = (seen.server, seen.when);
        for entry in committed(seen, known.next()) {
            let EntryId { term, index } = entry;
            let (first, by, when) = *self.committed.entry(index).or_insert((term, server, now));
            if first != term {
                let (other, [when, now]) = (EntryId { term: first, index }, [when, now].map(at));
                let title = if by == server {
                    "a server committed two different entries at one index"
                } else {
                    "two servers committed different entries at one index"
                };
                return Err(Failure::safety(title)
                    .servers([by, server])
                    .index(index)
                    .expected("all servers commit the same entry at each index (Raft 5.4.3, State Machine Safety)")
                    .observed(format!("{by} shows {other} as committed, {when}; {server} shows {entry}, {now}")));
            }
        }
        Ok(())
    }

    /// Checks that a new leader has every entry that was committed before its term began.
    ///
    /// `began` is when the term was first seen on any server. An entry that was committed before then was already on a
    /// majority when the leader requested its votes, so the leader must have that entry.
    ///
    /// Entries that were committed later are not checked. A server may learn late that it won an old term, and need not
    /// have the entries that a newer leader has committed in the meantime.
    fn is_complete(&mut self, seen: &Seen, began: Option<Duration>) -> Result<(), Failure> {
        let (server, view, now) = (seen.server, &seen.view, at(seen.when));
        let current = view.current_term;
        if view.role != RoleView::Leader || !self.led.insert((current, server)) {
            return Ok(());
        }
        let Some(began) = began else { return Ok(()) };
        let committed =
            self.committed.iter().filter(|(index, _)| **index > view.last_included.index);
        let missing = committed
            .filter(|(index, (term, _, when))| {
                *when < began && view.term_at(**index) != Some(*term)
            })
            .min();
        let Some((&index, &(term, by, when))) = missing else { return Ok(()) };
        let found = match view.term_at(index) {
            Some(term) => EntryId { term, index }.to_string(),
            None => format!("a log that ends at {}", view.last()),
        };
        let (entry, when) = (EntryId { term, index }, at(when));
        Err(Failure::safety("a leader lacks a committed entry")
            .servers([by, server])
            .index(index)
            .expected(
                "the leader of a term has every entry committed in earlier terms (Raft 5.4, \
                 Leader Completeness)",
            )
            .observed(format!(
                "{by} shows {entry} as committed, {when}; {server} leads {current} {now}, and has \
                 {found}"
            )))
    }
}

/// Returns the committed entries in a server's view, starting at `from`.
fn committed(seen: &Seen, from: LogIndex) -> impl Iterator<Item = EntryId> {
    let indexes = (from.0..=seen.view.commit_index.0).map(LogIndex);
    indexes.map_while(|index| Some(EntryId { term: seen.view.term_at(index)?, index }))
}

/// Checks that this server's committed entries, from `known` onwards, match the entries that were applied.
fn agrees_with_services(seen: &Seen, known: LogIndex, applied: &Applied) -> Result<(), Failure> {
    let (server, commit, now) = (seen.server, seen.view.commit_index, at(seen.when));
    let differing = committed(seen, known).find_map(|entry| {
        let term = applied.term_at(entry.index).filter(|term| *term != entry.term)?;
        Some((entry, term))
    });
    let Some((entry, term)) = differing else { return Ok(()) };
    let index = entry.index;
    let failure = if applied.progress(server) >= Some(index) {
        Failure::safety("what view() shows is not what was applied")
            .expected("an applied entry never changes, and view() shows it (Raft 5.4.3)")
            .observed(format!(
                "{server} has applied an entry from {term} at {index}, but {now} its view() shows \
                 {entry} there"
            ))
    } else {
        Failure::safety("a server committed an entry that differs from the one applied there")
            .expected("all servers commit and apply the same entry at each index (Raft 5.4.3)")
            .observed(format!(
                "{server} has committed up to {commit} and holds {entry} {now}, but the entry \
                 applied at that index has term {term}"
            ))
    };
    Err(failure.servers([server]).index(index))
}
