//! Rules for servers that commit and apply entries.

use std::collections::BTreeMap;

use raftapi::{EntryId, LogIndex, ServerId};

use super::persistence::report_unsaved_own_copy;
use super::snapshots::Snapshots;
use super::{Act, Context, Moment, Rule};
use crate::fields::Method;
use crate::hints;
use crate::messages::{Message, Way, majority};
use crate::model::{Extension, Micros};
use crate::replay::{Server, State};

/// A leader that knows that a majority has an entry commits it within this time.
const COMMIT_LIMIT: Micros = 200_000;

#[derive(Default)]
pub(super) struct Commits {
    /// What was first applied at each index.
    applied: BTreeMap<LogIndex, Applied>,
    /// The index that each server applied last since it started.
    last_applied: BTreeMap<ServerId, LogIndex>,
    /// The last index of the snapshot that each server delivered last.
    last_installed: BTreeMap<ServerId, LogIndex>,
    /// The highest index that a leader has committed.
    by_leaders: LogIndex,
    committable: BTreeMap<ServerId, Committable>,
}

struct Applied {
    entry: EntryId,
    command: String,
    by: ServerId,
}

/// An entry that a leader could commit, but has not.
#[derive(Clone, Copy)]
struct Committable {
    index: LogIndex,
    since: Moment,
}

impl Commits {
    pub(super) fn on_start(&mut self, server: ServerId) {
        self.last_applied.remove(&server);
        self.committable.remove(&server);
    }

    pub(super) fn applied_at(&self, index: LogIndex) -> Option<EntryId> {
        self.applied.get(&index).map(|applied| applied.entry)
    }

    pub(super) fn on_install(&mut self, context: &mut Context, index: LogIndex) {
        let server = context.server;
        self.last_installed.insert(server, index);
        if let Some(last) = self.last_applied.insert(server, index).filter(|last| *last > index) {
            let text = format!(
                "{server} installs a snapshot up to {index}, but has already applied {last}"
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
            .filter(|it| it.0.checked_add(1) != Some(index.0))
        {
            let text = format!("{server} applies {index} after {last}");
            let follows_snapshot = self.last_installed.get(&server) == Some(&last);
            let hint = if follows_snapshot { hints::SNAPSHOT_ORDER } else { hints::APPLIES };
            context.report(Rule::InOrder, Act::Apply, text).index(index).term(term).hint(hint);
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

    /// Checks the term with which a leader names an entry that it has applied.
    pub(super) fn check_prev_term(
        &self,
        context: &mut Context,
        message: &Message,
        snapshots: &Snapshots,
    ) {
        let Message { server, other, .. } = *message;
        let (Way::RequestLeaves, Some(prev)) = (message.way, message.request.prev()) else {
            return;
        };
        // A wrong term is harmless if the request is meant to be rejected.
        if context.run.verdict.is_none() {
            return;
        }
        // A deposed leader, or one that has not applied that far, may have another entry there.
        if Some(context.history().newest_term) > message.request.term()
            || self.last_applied.get(&server) < Some(&prev.index)
        {
            return;
        }
        let Some(applied) = self.applied_at(prev.index).filter(|it| *it != prev) else { return };
        let ends_snapshot = snapshots.one_ends_at(prev.index);
        let which = if ends_snapshot { ", the last one in a snapshot," } else { "" };
        let text = format!(
            "{server} sends {other} prevLogIndex {} with prevLogTerm {}, but that entry{which} \
             has {}",
            prev.index.0, prev.term.0, applied.term
        );
        // Only a view shows whether the snapshot was labelled correctly.
        let act = if ends_snapshot && !context.has_view() { Act::Snapshot } else { Act::Request };
        context.report(Rule::Consistency, act, text).index(prev.index);
    }

    pub(super) fn on_state(&mut self, context: &mut Context, old: &State) {
        let server = context.server;
        let new = context.memory();
        let commit = new.commit();
        self.note_committable(context);
        if commit <= old.commit() {
            return;
        }
        let last = new.last_entry().index;
        if commit > last {
            let text = format!("{server} commits up to {commit}, but its log ends at {last}");
            context.report(Rule::Stored, Act::Commit, text).index(last.next());
        }

        // Installing a snapshot may also raise the commit index, and a restart may restore it.
        let installs = commit <= new.snapshot().index && old.base != new.base;
        let restarts = old.term == 0;
        if new.leads() && !installs {
            check_replicas(context);
            self.by_leaders = self.by_leaders.max(commit);
        } else if old.leads() {
            // It may have committed before it stepped down.
            self.by_leaders = self.by_leaders.max(commit);
        } else if commit > self.by_leaders && !installs && !restarts {
            let most = self.by_leaders;
            let text = format!(
                "{server} commits up to {commit}, but no leader has committed more than {most}"
            );
            context.report(Rule::Stored, Act::Commit, text).index(commit);
        }
        check_same_entries(context, old);
    }

    /// Notes whether this server leads, and could commit more than it has.
    fn note_committable(&mut self, context: &Context) {
        let server = context.server;
        let new = context.memory();
        let copies = new.followers().map(|it| it.matched).chain([new.last_entry().index]);
        let index = highest_index_on(majority(context.run), copies);
        let is_of_own_term = new.entry(index).is_some_and(|entry| entry.term == new.term());
        if !new.leads() || index <= new.commit() || !is_of_own_term {
            self.committable.remove(&server);
        } else if self.committable.get(&server).is_none_or(|it| it.index <= new.commit()) {
            self.committable.insert(server, Committable { index, since: context.now() });
        }
    }

    pub(super) fn on_message(&mut self, context: &mut Context, message: &Message) {
        self.check_leader_commits(context);
        match (message.method, message.way, message.request.commit()) {
            (Method::Append, Way::RequestLeaves, Some(commit)) => {
                self.by_leaders = self.by_leaders.max(commit);
            }
            (Method::Append, Way::ReplyLeaves, Some(commit)) => {
                check_follower_commits(context, message, commit);
            }
            _ => {}
        }
    }

    fn check_leader_commits(&mut self, context: &mut Context) {
        let server = context.server;
        let memory = context.memory();
        let term = memory.term();
        let Some(&Committable { index, since }) = self.committable.get(&server) else { return };
        if context.at <= since.at + COMMIT_LIMIT {
            return;
        }
        self.committable.remove(&server);
        let holders = memory.followers().filter(|follower| follower.matched >= index);
        let holders =
            holders.map(|follower| follower.id.to_string()).collect::<Vec<_>>().join(", ");
        let text = format!(
            "{server} leads {term} and knows that {term}:{index} is on {holders} and itself, a \
             majority, but does not commit it"
        );
        context.report_at(since, Rule::Progress, Act::Commit, text).index(index);
    }
}

/// Returns the highest index that `count` of the logs with these last indexes have.
pub(super) fn highest_index_on(count: usize, ends: impl Iterator<Item = LogIndex>) -> LogIndex {
    let mut ends: Vec<LogIndex> = ends.collect();
    ends.sort_unstable();
    ends.len().checked_sub(count).map(|place| ends[place]).unwrap_or_default()
}

/// Checks that a follower that accepts a request commits what the request allows.
fn check_follower_commits(context: &mut Context, message: &Message, leader_commit: LogIndex) {
    let Message { server, other, .. } = *message;
    let memory = context.memory();
    let Some(end) = message.request.end_index() else { return };
    let due = leader_commit.min(end);
    let accepts = message.reply.success == Some(true) && message.request.term == Some(memory.term);
    if !accepts || memory.commit() >= due {
        return;
    }
    if context.history().unobserved_since.is_some()
        || context.change_may_be_hidden_by_lock(|change| change.commit >= Some(due.0))
    {
        return;
    }
    let text = format!(
        "{server} learns from {other} that {leader_commit} is committed, and its log equals \
         {other}'s up to {end}, but it commits only up to {}",
        memory.commit()
    );
    context.report(Rule::Progress, Act::Commit, text).index(due);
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

/// Checks that a server commits the entries that its leader has, and that others have committed.
fn check_same_entries(context: &mut Context, old: &State) {
    let server = context.server;
    let new = context.memory();
    for own in new.committed_since(old) {
        if let Some((leader, leaders_state)) = context.leader()
            && let Some(theirs) = leaders_state.entry(own.index).filter(|theirs| *theirs != own)
        {
            let text = format!(
                "{server} commits {own}, where {leader}, the leader of {}, has an entry of {}",
                new.term(),
                theirs.term
            );
            context.report(Rule::StateMachineSafety, Act::Commit, text).index(own.index);
            break;
        }
    }
    for own in new.committed_since(old) {
        if let Some(first) = context.past.committed.get(&own.index).filter(|it| it.entry != own) {
            let text = format!(
                "{server} commits {own}, but {} had committed an entry of {} there",
                first.by, first.entry.term
            );
            context.report(Rule::StateMachineSafety, Act::Commit, text).index(own.index);
            break;
        }
    }
}

/// Checks that a leader commits an entry of its own term that is on a majority.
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
        report_miscount(context, index, text);
    } else if needs_own_copy && context.disk().is_some_and(|disk| !disk.contains(entry)) {
        report_unsaved_own_copy(context, entry);
    }
}

/// Returns `true` if a server has an entry. While its lock is held, only its disk may show that.
pub(super) fn stores(server: &Server, entry: EntryId) -> bool {
    server.memory.contains(entry) || server.disk.as_ref().is_some_and(|disk| disk.contains(entry))
}

/// Reports a commit without a majority, and the outdated reply that explains it, if there is one.
pub(super) fn report_miscount(context: &mut Context, index: LogIndex, text: String) {
    if let Some(request) = context.history().outdated_successes.get(&context.memory().term())
        && request.end_index() >= Some(index)
        && let Some(term) = request.term()
    {
        let text = format!("{text}; a reply to its request of {term} does not count");
        context.report(Rule::Stored, Act::Progress, text).index(index);
    } else {
        context.report(Rule::Stored, Act::Commit, text).index(index);
    }
}
