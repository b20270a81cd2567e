//! What the log of a server without a view must contain, judging by what it has acknowledged and sent.

use std::collections::BTreeMap;

use raftapi::{EntryId, LogIndex};

use super::{Act, Context, Moment, Rule};
use crate::fields::Fields;
use crate::hints;
use crate::model::{Micros, Role, seconds};

#[derive(Default)]
pub(super) struct InferredLog {
    entries: BTreeMap<LogIndex, Held>,
    rebuilds: Vec<Rebuild>,
    /// When a restart last showed that the log was complete.
    complete: Micros,
    /// When the server last saved a shorter Raft state without a new snapshot.
    truncated: Micros,
}

#[derive(Clone, Copy)]
struct Held {
    entry: EntryId,
    /// When the server last showed that it has the entry.
    shown: Micros,
    /// When it first let another server rely on the entry.
    acknowledged: Option<Micros>,
    /// `true` if it did so as the leader, by counting its own copy.
    is_counted: bool,
}

impl Held {
    /// Returns what the server did that shows that it had the entry, and when.
    fn evidence(&self) -> (&'static str, String) {
        match self.acknowledged {
            Some(at) if self.is_counted => ("committed", seconds(at)),
            Some(at) => ("acknowledged", seconds(at)),
            None => ("still had", seconds(self.shown)),
        }
    }
}

/// A step in which the server rebuilds its log, and so may damage it: a restart, or something with a snapshot.
struct Rebuild {
    when: Moment,
    role: Role,
    act: Act,
    does: String,
}

impl InferredLog {
    pub(super) fn entry(&self, index: LogIndex) -> Option<EntryId> {
        self.entries.get(&index).map(|held| held.entry)
    }

    pub(super) fn had_before(&self, time: Micros, entry: EntryId) -> bool {
        self.entries.get(&entry.index).is_some_and(|held| held.entry == entry && held.shown < time)
    }

    /// Returns `true` if the server has acknowledged this entry to a leader.
    pub(super) fn has_received(&self, entry: EntryId) -> bool {
        let held = self.entries.get(&entry.index).filter(|held| held.entry == entry);
        held.is_some_and(|held| held.acknowledged.is_some() && !held.is_counted)
    }

    pub(super) fn last_entry(&self) -> EntryId {
        self.entries.values().next_back().map(|held| held.entry).unwrap_or_default()
    }

    /// Adds the entries of a request that the server sends or acknowledges.
    pub(super) fn learn(&mut self, now: Micros, request: &Fields, acknowledges: bool) {
        for entry in request.named() {
            let old = self.entries.get(&entry.index).filter(|old| old.entry == entry);
            let acknowledged = old.and_then(|old| old.acknowledged).or(acknowledges.then_some(now));
            let is_counted = old.is_some_and(|old| old.is_counted);
            self.entries.insert(entry.index, Held { entry, shown: now, acknowledged, is_counted });
        }
    }

    /// Notes that a leader has counted its own copy of this entry.
    pub(super) fn count(&mut self, now: Micros, index: LogIndex) {
        if let Some(held) = self.entries.get_mut(&index).filter(|it| it.acknowledged.is_none()) {
            held.acknowledged = Some(now);
            held.is_counted = true;
        }
    }

    /// Removes the entries that a request may replace, whether or not the server answers it.
    pub(super) fn forget_conflicts(&mut self, request: &Fields) {
        if request.term() <= Some(self.last_entry().term) {
            return;
        }
        let same = request.named().take_while(|entry| self.entry(entry.index) == Some(*entry));
        let first = request.prev().unwrap_or_default().index;
        let differs = same.last().map_or(first, |entry| entry.index.next());
        if differs <= request.reach() {
            self.entries.split_off(&differs);
        }
    }

    /// Leaders may send entries before they save them (section 10.2.1 of Ongaro's thesis).
    pub(super) fn forget_unacknowledged(&mut self) {
        self.entries.retain(|_, held| held.acknowledged.is_some());
    }

    pub(super) fn note_rebuild(&mut self, context: &Context, act: Act, does: impl Into<String>) {
        let role = context.memory().role;
        self.rebuilds.push(Rebuild { when: context.now(), role, act, does: does.into() });
    }

    pub(super) fn note_truncation(&mut self, now: Micros) {
        self.truncated = now;
    }

    /// Checks the last entry with which the server has just restarted.
    pub(super) fn check_restored(&mut self, context: &mut Context, last: EntryId) {
        if self.check_saved(context, last, Act::Restart) {
            self.complete = context.at + 1;
        } else {
            self.entries.clear();
        }
    }

    /// Checks that a saved log with this last entry has all that was acknowledged. Returns `true` if it does.
    pub(super) fn check_saved(&self, context: &mut Context, last: EntryId, act: Act) -> bool {
        let Some(lost) = self.entries.values().next_back().filter(|held| held.entry > last) else {
            return true;
        };
        let server = context.server;
        let does = if act == Act::Restart { "restarts" } else { "would restart" };
        let log = match last.index {
            LogIndex(0) => "an empty log".to_owned(),
            _ => format!("a log that ends with {last}"),
        };
        let (had, when) = lost.evidence();
        let text =
            format!("{server} {does} with {log}, although it {had} {} at {when}", lost.entry);
        // A snapshot may have replaced too much, or what follows it may not have been restored.
        let is_compacted = self.rebuilds_since(lost).any(|rebuild| rebuild.act != Act::Restart);
        let (text, hint) = if is_compacted {
            (text, hints::COMPACTED_LOG_SAVED)
        } else if self.truncated > lost.shown && last.index > LogIndex(0) {
            let when = seconds(self.truncated);
            (format!("{text}; it saved a shorter Raft state at {when}"), hints::DELETES)
        } else {
            (text, hints::LOG_SAVED)
        };
        context.report(Rule::Persistence, act, text).index(lost.entry.index).hint(hint);
        false
    }

    /// Returns the steps that may have damaged an entry since it was last seen.
    fn rebuilds_since(&self, held: &Held) -> impl Iterator<Item = &Rebuild> {
        let since = held.shown.max(self.complete);
        self.rebuilds.iter().filter(move |rebuild| rebuild.when.at >= since)
    }

    /// Returns `true` if the log was rebuilt since the entry at this index was last seen.
    pub(super) fn was_rebuilt(&self, index: LogIndex) -> bool {
        self.rebuilds_since(&self.entries[&index]).next().is_some()
    }

    /// Returns when the server acknowledged the entry at this index, if it may have lost it in a restart since.
    pub(super) fn acknowledged_before_restart(&self, index: LogIndex) -> Option<Micros> {
        let held = &self.entries[&index];
        let has_restarted = self.rebuilds_since(held).any(|rebuild| rebuild.act == Act::Restart);
        held.acknowledged.filter(|_| has_restarted && !held.is_counted)
    }

    /// Reports that the entry at this index is gone, as shown by what the server `does`.
    pub(super) fn report_lost(&mut self, context: &mut Context, index: LogIndex, does: &str) {
        let held = self.entries[&index];
        let (had, when) = held.evidence();
        let what = format!("lacks {}, which it {had} at {when}: it {does}", held.entry);
        self.report_damage(context, held.shown.max(self.complete), index, &what);
        self.entries.clear();
    }

    /// Reports `what` is wrong with the log, at the first step that has rebuilt it `since` it was correct.
    pub(super) fn report_damage(
        &self,
        context: &mut Context,
        since: Micros,
        index: LogIndex,
        what: &str,
    ) {
        let server = context.server;
        let Some(rebuild) = self.rebuilds.iter().find(|rebuild| rebuild.when.at >= since) else {
            context.report(Rule::Consistency, Act::Append, format!("{server} {what}")).index(index);
            return;
        };
        let (rule, act) = match rebuild.act {
            Act::Restart => (Rule::Persistence, Act::Save),
            act => (Rule::Compaction, act),
        };
        let text = format!("{server} {}, and then {what}", rebuild.does);
        context.report_at(rebuild.when, rule, act, text).index(index).role = rebuild.role;
    }
}
