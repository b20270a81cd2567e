//! Finds a server that contradicts what it has acknowledged, applied or installed.
//!
//! By acknowledging an entry, applying it or installing it in a snapshot, a server *promises* that it has the entry.
//! The server breaks the promise if it later rejects a request with that entry as its previous entry, campaigns with a
//! log that lacks the entry, or applies another entry in its place. These rules use only messages and the apply
//! channel, so they work without `Raft::view`.
//!
//! A promise lapses for three legitimate reasons:
//! - A newer leader may overwrite an entry that is not committed.
//! - A crash may lose an entry that was never acknowledged (section 10.2.1 of Ongaro's thesis).
//! - A server need not look up entries before its snapshot or its commit index.

use std::collections::{BTreeMap, BTreeSet};

use raftapi::{EntryId, LogIndex, ServerId, Term};

use super::{Act, Context, Rule};
use crate::cause::Cause;
use crate::fields::{Method, UNBOUNDED, entry_id};
use crate::messages::{Message, Way};
use crate::model::{EventKind, Micros, seconds};

/// The longest delay between committing and applying an entry that still counts as prompt. After a longer delay, the
/// entry may have been waiting in a queue for a slow service.
const PROMPTLY: Micros = 20_000;

/// A server may apply an entry up to this long before it sends an acknowledgement, and the two events still count as
/// simultaneous. An RPC handler may wake the applier task just before the handler's reply is sent.
const SAME_STEP: Micros = 100;

#[derive(Default)]
pub(super) struct Contradictions {
    servers: BTreeMap<ServerId, Promises>,
    /// All entries that leaders have sent. An applied entry that is not in this set must have a wrong index or term.
    /// This module ignores such an entry, because another check reports it.
    replicated: BTreeSet<EntryId>,
}

/// One server's promises, across all its incarnations.
#[derive(Default)]
struct Promises {
    entries: BTreeMap<LogIndex, Promise>,
    /// The highest index that the server has applied, or installed from a snapshot.
    applied: LogIndex,
    /// An upper bound on the server's commit index.
    commit: LogIndex,
    /// When a request last raised `commit`.
    commit_raised: Micros,
    /// The last index of the newest snapshot that the server has taken or installed.
    snapshot: LogIndex,
    /// The last index of the newest snapshot that must survive a crash.
    durable_snapshot: LogIndex,
    started: Micros,
    took_snapshot: Micros,
}

#[derive(Clone, Copy)]
struct Promise {
    entry: EntryId,
    kind: Kind,
    at: Micros,
    /// The newest term whose leader is known to have the entry.
    term: Term,
}

#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Acknowledged,
    Applied,
    Installed,
}

impl Contradictions {
    pub(super) fn on_event(&mut self, context: &mut Context, what: &EventKind) {
        let own = self.servers.entry(context.server).or_default();
        match *what {
            EventKind::Started => own.on_start(context.at),
            EventKind::Snapshot { index } => {
                own.snapshot = own.snapshot.max(LogIndex(index));
                own.commit = own.commit.max(own.snapshot);
                own.took_snapshot = context.at;
            }
            EventKind::Saved { snapshot: 1.., same: false, .. } => {
                own.durable_snapshot = own.durable_snapshot.max(own.snapshot);
            }
            EventKind::Applied { index, term, .. } | EventKind::Installed { index, term } => {
                let entry = entry_id((index, term));
                own.commit = own.commit.max(entry.index);
                match what {
                    _ if !self.replicated.contains(&entry) => {}
                    EventKind::Applied { .. } => own.on_apply(context, entry),
                    _ => own.on_install(context, entry),
                }
            }
            _ => {}
        }
    }

    pub(super) fn on_message(&mut self, context: &mut Context, message: &Message) {
        let own = self.servers.entry(message.server).or_default();
        let Some(term) = message.request.term() else { return };
        let is_current = term >= context.history().newest_term;
        let is_obeyed = is_current && message.reply.term() == Some(term);
        match (message.way, message.method) {
            (Way::RequestLeaves, Method::Vote) if is_current => {
                own.check_campaign(context, message, term);
            }
            (Way::RequestLeaves, Method::Append) => {
                self.replicated.extend(message.request.new_entries());
                own.commit = own.commit.max(message.request.commit().unwrap_or_default());
            }
            (Way::RequestArrives, Method::Append | Method::Install) => {
                own.on_request(message, term);
                if is_obeyed && message.accepts() == Some(true) {
                    own.on_acceptance(context, message, term);
                }
            }
            (Way::ReplyLeaves, Method::Install) if is_obeyed => {
                let last = message.request.snapshot().unwrap_or_default();
                own.durable_snapshot = own.durable_snapshot.max(last.index);
            }
            (Way::ReplyLeaves, _) if is_obeyed && message.accepts() == Some(false) => {
                own.check_rejection(context, message);
            }
            _ => {}
        }
    }
}

impl Promises {
    fn on_start(&mut self, now: Micros) {
        self.started = now;
        self.entries.retain(|index, promise| {
            promise.kind == Kind::Acknowledged || *index <= self.durable_snapshot
        });
    }

    fn on_apply(&mut self, context: &mut Context, entry: EntryId) {
        self.applied = self.applied.max(entry.index);
        let term = context.history().newest_term.max(entry.term);
        let applied = Promise { entry, kind: Kind::Applied, at: context.at, term };
        let promise = *self.entries.entry(entry.index).or_insert(applied);
        // The server may have acknowledged a different entry at this index. Report that conflict only if `entry` was
        // applied soon after its commit. Otherwise the bug may be older. `entry` may have been committed incorrectly,
        // and then waited in the apply queue while the acknowledged entry replaced it in the log.
        let is_prompt = context.at < self.commit_raised + PROMPTLY;
        if promise.entry != entry && is_prompt && promise.at <= context.at + SAME_STEP {
            self.report(context, promise, &format!("applied {entry} instead"), Cause::Stores);
        }
    }

    fn on_install(&mut self, context: &Context, entry: EntryId) {
        self.applied = self.applied.max(entry.index);
        self.snapshot = self.snapshot.max(entry.index);
        let term = context.history().newest_term.max(entry.term);
        let promise = Promise { entry, kind: Kind::Installed, at: context.at, term };
        self.entries.insert(entry.index, promise);
    }

    /// Drops the promises that no longer bind the server once it receives this request from the leader of `term`.
    fn on_request(&mut self, message: &Message, term: Term) {
        let request = &message.request;
        if message.accepts() != Some(false) {
            let commit = request.commit().unwrap_or(UNBOUNDED).min(request.reach());
            if commit > self.commit {
                self.commit = commit;
                self.commit_raised = message.at;
            }
        }

        // If the leader and the server share an entry, then by Log Matching they share all earlier entries, so the
        // promises up to that entry still hold.
        //
        // If the leader has a different entry at a promised index, drop all promises, even for applied entries. A
        // conflict with an applied entry is not this server's fault: the bug was in the commit or in the election.
        let mut shared = self.applied;
        for entry in request.named() {
            match self.entries.get(&entry.index) {
                Some(promise) if promise.entry == entry => shared = shared.max(entry.index),
                Some(promise) if promise.term <= term => return self.entries.clear(),
                _ => {}
            }
        }
        if self.entries.last_key_value().is_some_and(|(_, last)| last.term < term) {
            self.entries.retain(|index, _| *index <= shared);
            self.entries.values_mut().for_each(|promise| promise.term = term);
        }
    }

    /// Records that the server has accepted a request. The server thereby promises to keep the entries that the request
    /// mentions.
    fn on_acceptance(&mut self, context: &Context, message: &Message, term: Term) {
        // If the reply was sent before this request arrived, the request is a late duplicate. Skip the duplicate,
        // because its own reply is not in the recording.
        let Some(at) = message.replied.filter(|at| *at >= message.at) else { return };
        // A server may answer a request that begins inside its snapshot without looking at the entries.
        if message.prev_index() < Some(self.snapshot_bound(context)) {
            return;
        }
        for entry in message.request.named() {
            self.entries.insert(entry.index, Promise { entry, kind: Kind::Acknowledged, at, term });
        }
    }

    /// Returns the highest index that the server's snapshot may include.
    fn snapshot_bound(&self, context: &Context) -> LogIndex {
        // When a student's service takes a snapshot, the recording does not show it. Any applied entry may therefore be
        // in a snapshot.
        let taken = if context.past.has_service { self.applied } else { self.snapshot };
        taken.max(self.durable_snapshot)
    }

    fn check_rejection(&mut self, context: &mut Context, message: &Message) {
        let Some(prev) = message.request.prev().filter(|prev| prev.index >= self.commit) else {
            return;
        };
        let Some(&promise) = self.entries.get(&prev.index) else { return };
        // The rejection is a contradiction only if the server had promised to keep `prev` before this request arrived.
        // Requests that overlap in time may be handled in either order.
        if promise.entry != prev || promise.at >= message.came() {
            return;
        }
        let cause =
            if prev.index == self.snapshot { Cause::SnapshotBoundary } else { Cause::KeepsEntries };
        self.report(context, promise, &format!("rejected AppendEntries with prev {prev}"), cause);
    }

    fn check_campaign(&mut self, context: &mut Context, message: &Message, term: Term) {
        let Some(last) = message.request.last() else { return };
        let Some((_, &promise)) = self.entries.last_key_value() else { return };
        // A candidate may resend an old vote request after the election is over. Such a request describes the log as it
        // was during the election, so do not compare the request with later promises.
        if promise.term >= term || promise.at >= message.at {
            return;
        }
        let is_longer = last.index > promise.entry.index && last.term >= promise.entry.term;
        if last != promise.entry && !is_longer {
            // A negative term is read as 0.
            let denial = if last.term.0 == 0 && last.index.0 > 0 {
                format!("asked for votes with last index {} and a last term below 1", last.index)
            } else {
                format!("asked for votes with last entry {last}")
            };
            let is_mislabelled = last.index == promise.entry.index && last.index == self.snapshot;
            let cause = if is_mislabelled { Cause::SnapshotBoundary } else { Cause::LastEntry };
            self.report(context, promise, &denial, cause);
        }
    }

    /// Reports a broken promise. `denial` describes the step that broke the promise, and `cause` is the default
    /// diagnosis. The report may give another cause if a restart or a snapshot rebuilt the log after the promise.
    fn report(&mut self, context: &mut Context, promise: Promise, denial: &str, cause: Cause) {
        let Promise { entry, at, .. } = promise;
        let is_in_snapshot = entry.index <= self.snapshot;
        let got_snapshot = context.history().got_snapshot.unwrap_or_default();
        let (between, rule, act, cause) = if self.started > at {
            let cause = if is_in_snapshot { Cause::SnapshotRestored } else { Cause::LogSaved };
            (Some(("restarted", self.started)), Rule::Persistence, Act::Restart, cause)
        } else if got_snapshot > at && !is_in_snapshot {
            let step = ("received a snapshot", got_snapshot);
            (Some(step), Rule::Compaction, Act::Install, Cause::Installs)
        } else if self.took_snapshot > at {
            let cause = if cause == Cause::KeepsEntries { Cause::TakesSnapshot } else { cause };
            (Some(("took a snapshot", self.took_snapshot)), Rule::Compaction, Act::Snapshot, cause)
        } else {
            (None, Rule::Consistency, Act::Append, cause)
        };
        let promised = match promise.kind {
            Kind::Acknowledged => "acknowledged",
            Kind::Applied => "applied",
            Kind::Installed => "delivered a snapshot up to",
        };
        let between = between.map(|(step, at)| format!(" {step} at {},", seconds(at)));
        let text = format!(
            "{} {promised} {entry} at {},{} then {denial} at {}",
            context.server,
            seconds(at),
            between.unwrap_or_default(),
            seconds(context.at)
        );
        context.report(rule, act, text).index(entry.index).cause(cause);
        // Forget this server's promises, because any further contradiction would follow from the one just reported.
        self.entries.clear();
    }
}
