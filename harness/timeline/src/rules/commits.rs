//! Rules for servers that commit and apply entries.

use std::collections::BTreeMap;

use raftapi::{EntryId, LogIndex, ServerId};

use super::persistence::report_unsaved_own_copy;
use super::{Act, Context, Rule};
use crate::cause::Cause;
use crate::messages::{Message, Way, majority};
use crate::model::Extension;
use crate::replay::{Server, State};

#[derive(Default)]
pub(super) struct Commits {
    /// For each log index, the first entry that any server applied there.
    applied: BTreeMap<LogIndex, Applied>,
    /// The last index that each server has applied since it last started.
    last_applied: BTreeMap<ServerId, LogIndex>,
    /// For each server, the last included index of the latest snapshot that it delivered to its service.
    last_installed: BTreeMap<ServerId, LogIndex>,
}

struct Applied {
    entry: EntryId,
    command: String,
    by: ServerId,
}

impl Commits {
    pub(super) fn on_start(&mut self, server: ServerId) {
        self.last_applied.remove(&server);
    }

    pub(super) fn applied_at(&self, index: LogIndex) -> Option<EntryId> {
        self.applied.get(&index).map(|applied| applied.entry)
    }

    pub(super) fn on_install(&mut self, context: &mut Context, index: LogIndex) {
        let server = context.server;
        self.last_installed.insert(server, index);
        if let Some(last) = self.last_applied.insert(server, index).filter(|last| *last > index) {
            let text = format!(
                "{server} delivers a snapshot up to {index} to its service, but has already applied {last}"
            );
            context.report(Rule::InOrder, Act::Install, text).index(index);
        }
    }

    pub(super) fn on_apply(&mut self, context: &mut Context, entry: EntryId, command: &str) {
        let server = context.server;
        let EntryId { term, index } = entry;
        if let Some(last) = self
            .last_applied
            .insert(server, index)
            .filter(|previous| previous.0.checked_add(1) != Some(index.0))
        {
            let text = format!("{server} applies {index} after {last}");
            let follows_snapshot = self.last_installed.get(&server) == Some(&last);
            let cause = if follows_snapshot { Cause::SnapshotOrder } else { Cause::Applies };
            context.report(Rule::InOrder, Act::Apply, text).index(index).term(term).cause(cause);
        }
        let own = || Applied { entry, command: command.to_owned(), by: server };
        let first = self.applied.entry(index).or_insert_with(own);
        if first.entry != entry || first.command != command {
            let text = format!(
                "{server} applies {command} of {term} at {index}, where {} applied {} of {}",
                first.by, first.command, first.entry.term
            );
            context.report(Rule::StateMachineSafety, Act::Apply, text).index(index).term(term);
        }
    }

    /// Checks that a leader's `prevLogTerm` is the term of the entry that the leader applied at `prevLogIndex`.
    pub(super) fn check_prev_term(&self, context: &mut Context, message: &Message) {
        let Message { server, other, .. } = *message;
        let (Way::RequestLeaves, Some(prev)) = (message.way, message.request.prev()) else {
            return;
        };
        // A correct leader may send a wrong `prevLogTerm` on purpose, to have the request rejected. Report a wrong term
        // only if the run failed.
        if context.run.verdict.is_none() {
            return;
        }
        // Skip the check if the leader has been deposed, or if it has not yet applied up to `prev.index`. Such a
        // leader's entry at that index may differ from the entry that other servers applied.
        if Some(context.history().newest_term) > message.request.term()
            || self.last_applied.get(&server) < Some(&prev.index)
        {
            return;
        }
        let Some(applied) = self.applied_at(prev.index).filter(|applied| *applied != prev) else {
            return;
        };
        let text = format!(
            "{server} sends {other} prevLogIndex {} with prevLogTerm {}, but that entry has {}",
            prev.index.0, prev.term.0, applied.term
        );
        context.report(Rule::Consistency, Act::Request, text).index(prev.index);
    }
}

/// If a server's commit index has advanced, checks that the advance was allowed. `old` is the server's previous state.
pub(super) fn check_commit(context: &mut Context, old: &State) {
    let server = context.server;
    let new = context.memory();
    let commit = new.commit();
    if commit <= old.commit() {
        return;
    }
    let last = new.last_entry().index;
    if commit > last {
        let text = format!("{server} commits up to {commit}, but its log ends at {last}");
        context.report(Rule::Stored, Act::Commit, text).index(last.next());
    }

    // Installing a snapshot may also raise the commit index.
    let installs = commit <= new.snapshot().index && old.base != new.base;
    if new.leads() && !installs {
        check_replicas(context);
    }
    check_same_entries(context, old);
}

pub(super) fn check_commit_is_kept(context: &mut Context, old: &State) {
    let new = context.memory();
    let before = old.commit();
    if new.commit() < before {
        let act = if new.base == old.base { Act::Commit } else { Act::Install };
        let text = format!(
            "{} moves its commit index back from {before} to {}",
            context.server,
            new.commit()
        );
        context.report(Rule::OnlyForward, act, text).index(before);
    }
}

/// Checks that each entry that a server has just committed matches what other servers committed at that index.
fn check_same_entries(context: &mut Context, old: &State) {
    let server = context.server;
    let new = context.memory();
    for own in new.committed_since(old) {
        if let Some(first) =
            context.past.committed.get(&own.index).filter(|committed| committed.entry != own)
        {
            let text = format!(
                "{server} commits {own}, but {} had committed an entry of {} there",
                first.by, first.entry.term
            );
            context.report(Rule::StateMachineSafety, Act::Commit, text).index(own.index);
            break;
        }
    }
}

/// Checks that the entry at a leader's new commit index is from the leader's current term and is stored on a majority.
fn check_replicas(context: &mut Context) {
    let Context { run, past, server, .. } = *context;
    let new = context.memory();
    let Some(entry @ EntryId { term, index }) = new.entry(new.commit()) else { return };
    if term != new.term() {
        let text =
            format!("{server} leads {} and commits up to {index}, an entry of {term}", new.term());
        context.report(Rule::OwnTerm, Act::Commit, text).index(index);
    }
    let copies = past.replay.servers.iter().filter(|peer| stores(peer, entry)).count();
    let needs_own_copy =
        copies == majority(run) && !run.extensions.contains(&Extension::Membership);
    if copies < majority(run) {
        let text = format!(
            "{server} commits {entry}, which only {copies} of {} servers hold",
            run.servers
        );
        report_miscount(context, index, text, None);
    } else if needs_own_copy && context.disk().is_some_and(|disk| !disk.contains(entry)) {
        report_unsaved_own_copy(context, entry);
    }
}

/// Returns `true` if a server has an entry, in memory or on disk. The disk matters because the server's memory cannot
/// be observed while its lock is held, so the recorded memory may be out of date.
pub(super) fn stores(server: &Server, entry: EntryId) -> bool {
    server.memory.contains(entry) || server.disk.as_ref().is_some_and(|disk| disk.contains(entry))
}

/// Reports that a leader committed `index` without a majority.
///
/// The leader may have sent a request in an earlier term, and counted a success reply that arrived in its current term.
/// Or it may have kept a `matchIndex` from that term. The report mentions either. Otherwise `cause` replaces the usual one.
pub(super) fn report_miscount(
    context: &mut Context,
    index: LogIndex,
    text: String,
    cause: Option<Cause>,
) {
    if let Some(request) = context.history().outdated_successes.get(&context.memory().term())
        && request.end_index() >= Some(index)
        && let Some(term) = request.term()
    {
        let text =
            format!("{text}; a success reply to its request from {term} arrived in a later term");
        context.report(Rule::Stored, Act::Progress, text).index(index);
    } else if let Some(stale) = stale_acknowledgement(context, index) {
        let text = format!("{text}; {stale}");
        context.report(Rule::Stored, Act::Commit, text).index(index).cause(Cause::InitialIndexes);
    } else if let Some(cause) = cause {
        context.report(Rule::Stored, Act::Commit, text).index(index).cause(cause);
    } else {
        context.report(Rule::Stored, Act::Commit, text).index(index);
    }
}

/// Describes an acknowledgement from an earlier term, if a `matchIndex` left from it would complete a majority for
/// `index`. A view that shows `matchIndex` is checked directly instead.
fn stale_acknowledgement(context: &Context, index: LogIndex) -> Option<String> {
    let leader =
        Some(context.memory()).filter(|state| state.leads() && state.followers.is_empty())?;
    let counted =
        || context.history().acknowledged.iter().filter(|(_, (highest, _))| *highest >= index);
    let (follower, (highest, term)) = counted().find(|(_, (_, term))| *term < leader.term())?;
    (counted().count() + 1 >= majority(context.run))
        .then(|| format!("{follower} had acknowledged {highest} to it, but in {term}"))
}
