//! Rules for snapshots, both those that a server's service takes and those that a leader sends (Figure 13).

use std::collections::BTreeMap;

use raftapi::{EntryId, LogIndex, ServerId, Term};

use super::{Act, Context, Rule, SOON};
use crate::cause::Cause;
use crate::messages::{Message, Way};
use crate::replay::State;

#[derive(Default)]
pub(super) struct Snapshots {
    /// The size of the snapshot on each server's disk, in bytes.
    sizes: BTreeMap<ServerId, usize>,
    /// The last entry of every snapshot that a service has taken, as a map from the entry's index to its term.
    ends: BTreeMap<LogIndex, Term>,
}

impl Snapshots {
    pub(super) fn on_snapshot(&mut self, last: Option<EntryId>) {
        self.ends.extend(last.map(|last| (last.index, last.term)));
    }

    /// Checks that the `lastIncludedTerm` in a leader's InstallSnapshot is the term of the snapshot's last entry.
    pub(super) fn check_label(&self, context: &mut Context, message: &Message) {
        let (Way::RequestLeaves, Some(label)) = (message.way, message.request.snapshot()) else {
            return;
        };
        if let Some(term) = self.ends.get(&label.index).filter(|term| **term != label.term) {
            let text = format!(
                "{} sends a snapshot labelled {label}, but that entry has {term}",
                context.server
            );
            context
                .report(Rule::Compaction, Act::Snapshot, text)
                .index(label.index)
                .cause(Cause::SnapshotLabel);
        }
    }

    /// Checks a save that includes a snapshot of `size` bytes. `old` is the previously saved state, if known, and
    /// `is_new` says whether the snapshot differs from the previously saved one.
    pub(super) fn on_save(
        &mut self,
        context: &mut Context,
        old: Option<&State>,
        size: usize,
        is_new: bool,
    ) {
        let server = context.server;
        let old_size = self.sizes.insert(server, size).unwrap_or(0);
        // `old` may be `None`, because only the last saves of a large run are decoded. The check does not need `old` if
        // the previous save had no snapshot.
        let is_comparable = old.is_some() || old_size == 0;
        // Skip empty snapshots, because a new one cannot be distinguished from the previous one.
        if let Some(disk) =
            context.disk().filter(|_| context.has_view() && size > 0 && is_comparable)
        {
            check_disk(context, old.unwrap_or(&State::default()), disk, is_new);
        }
        if old_size > 0 && size == 0 {
            let text = format!("{server} saves its state without the snapshot that it had saved");
            context.report(Rule::Compaction, Act::Save, text);
        }
    }
}

/// Checks that whenever a server discards the start of its saved log, it stores a new snapshot in the same save.
fn check_disk(context: &mut Context, old: &State, disk: &State, has_new_snapshot: bool) {
    let server = context.server;
    let base = disk.snapshot().index;
    // Skip the check if the servers run the student's service. That service may take a new snapshot with the same bytes
    // as the previous one, in which case `has_new_snapshot` is `false`.
    if base > old.snapshot().index && !has_new_snapshot && !context.past.has_service {
        let text = format!(
            "{server} saves a state whose log begins after {base}, but the snapshot on its disk does \
             not change in the same save"
        );
        context.report(Rule::Compaction, Act::Save, text).index(base);
    }
}

/// Checks that a new snapshot is consistent with the server's old state, and that the server kept the right entries.
pub(super) fn check_compaction(context: &mut Context, old: &State) {
    let new = context.memory();
    if new.base == old.base {
        return;
    }
    let label @ EntryId { index, .. } = new.snapshot();
    let last = new.last_entry().index;
    let old_last = old.last_entry().index;
    let keeps_rest = last > index && new.entry(index.next()) == old.entry(index.next());
    let but = match old.entry(index) {
        _ if index < old.snapshot().index => format!("had one up to {}", old.snapshot().index),
        Some(own) if own != label && index <= old.commit() => format!("had committed {own}"),
        Some(own) if own != label && keeps_rest => format!("keeps the entries after its own {own}"),
        Some(own) if own == label && last < old_last => {
            format!("its log, which ended at {old_last}, now ends at {last}")
        }
        _ => return,
    };
    let got_one = context.history().got_snapshot.is_some_and(|at| at + SOON > context.at);
    let act = if got_one { Act::Install } else { Act::Snapshot };
    let text = format!("{} has a new snapshot up to {label}, but {but}", context.server);
    // Give a hint only if it is known whether the server took the snapshot itself or received it. If some messages
    // could not be parsed, one of them may have carried the snapshot.
    let is_known = got_one || context.past.is_understood;
    let found = context.report(Rule::Compaction, act, text).index(old_last);
    if !is_known {
        found.cause = None;
    }
}
