//! Rules for logs. They cover how followers append entries, and they require a leader's log to be append-only.

use std::collections::BTreeMap;

use raftapi::{EntryId, LogIndex, Term};

use super::{Act, Context, Rule, SOON};
use crate::cause::Cause;
use crate::fields::{entry_id, indexes_after};
use crate::messages::{Message, Way};
use crate::model::{Change, Role};
use crate::replay::State;

#[derive(Default)]
pub(super) struct Logs {
    /// Maps each entry to the term of the entry just before it, as first seen on any server. Log Matching requires all
    /// other servers to agree.
    predecessors: BTreeMap<EntryId, Term>,
}

impl Logs {
    pub(super) fn on_state(
        &mut self,
        context: &mut Context,
        old: &State,
        change: &Change,
        starts: bool,
    ) {
        let server = context.server;
        let new = context.memory();
        let Some((kept, terms)) = &change.log else { return };
        let kept = LogIndex(*kept);
        let installs = new.base != old.base;
        let still_leads = old.leads() && new.leads() && old.term == new.term;
        if still_leads && kept < old.last_entry().index && !installs {
            let text = format!("{server} leads {} and deletes its log after {kept}", new.term());
            context.report(Rule::LeaderAppendOnly, Act::Append, text).index(kept.next());
        }

        let act = match (starts, installs) {
            (true, _) => Act::Restart,
            (false, true) => Act::Install,
            (false, false) => Act::Append,
        };
        for entry in indexes_after(kept.0).zip(terms.iter().copied()).map(entry_id) {
            if let Some(prev) = new.entry(entry.index.prev()) {
                self.check_log_matching(context, prev, entry, act);
            }
        }
        if !starts && !installs {
            check_deletion(context, old);
        }
    }

    /// Checks Log Matching (Raft 5.3) for an entry that a server has just stored after `prev`.
    fn check_log_matching(
        &mut self,
        context: &mut Context,
        prev: EntryId,
        entry: EntryId,
        act: Act,
    ) {
        let server = context.server;
        let elsewhere = *self.predecessors.entry(entry).or_insert(prev.term);
        let text = if prev.term > entry.term {
            format!("{server} holds {entry} after {prev}: terms decrease along its log")
        } else if elsewhere != prev.term {
            format!(
                "{server} holds {entry} after an entry of {}, but on another server the preceding \
                 entry is from {elsewhere}",
                prev.term
            )
        } else {
            return;
        };
        context.report(Rule::LogMatching, act, text).index(entry.index).term(entry.term);
    }
}

/// Checks the reply to an AppendEntries.
pub(super) fn check_reply(context: &mut Context, message: &Message) {
    let (Way::ReplyLeaves, Some(term)) = (message.way, message.request.term()) else { return };
    let Message { server, other, .. } = *message;
    let memory = context.memory();
    let own = memory.term();
    let (Some(prev), Some(accepts)) = (message.request.prev(), message.accepts()) else {
        return;
    };
    // The request's effects on the server have not been observed yet, so the reply cannot be checked against them.
    if term > own || context.history().unobserved_since.is_some() {
        return;
    }
    if term < own {
        if accepts && context.was_in_term(message) {
            let text =
                format!("{server}, in {own}, accepts a request from {other}, which leads {term}");
            context.report(Rule::OldLeader, Act::Append, text);
        }
        return;
    }
    if memory.role == Role::Candidate
        && !context.change_may_be_hidden_by_lock(|change| change.role == Some(Role::Follower))
    {
        let text = format!(
            "{server} receives a request from {other}, which leads {term}, but remains a \
             candidate in that term"
        );
        context.report(Rule::OldLeader, Act::Append, text).cause(Cause::CandidateYields);
    }
    // Check an accepted request only if the recorded log is known to be up to date. The log cannot be observed while
    // the server holds its lock, so a change may be recorded late. If the recording includes the server's disk, each
    // save reveals its change without delay. Otherwise, look ahead a few events for a change that was recorded late.
    let is_observed = || {
        context.disk().is_some()
            || !context.change_may_be_hidden_by_lock(|change| change.log.is_some())
    };
    if accepts && is_observed() {
        check_acceptance(context, message, prev);
    } else if !accepts
        && memory.entry(prev.index) == Some(prev)
        && context.history().undisturbed == Some(message.call)
    {
        let text = format!(
            "{server} rejects AppendEntries from {other} with prev {prev}, although it has that \
             entry"
        );
        context.report_append(prev.index, Cause::Rejects, text);
    }
}

fn check_acceptance(context: &mut Context, message: &Message, prev: EntryId) {
    let Message { server, other, .. } = *message;
    let memory = context.memory();
    let last = memory.last_entry();
    let snapshot = memory.snapshot().index;
    let has = |index| match memory.entry(index) {
        Some(entry) => format!("{entry} there"),
        None => format!("a log up to {}", last.index),
    };
    if !memory.contains(prev) {
        let has = has(prev.index);
        let text =
            format!("{server} accepts AppendEntries from {other} with prev {prev}, but has {has}");
        context.report_append(prev.index, Cause::Previous, text);
        return;
    }
    if let Some(lost) = message.request.new_entries().find(|entry| !memory.contains(*entry)) {
        let text = format!("{server} accepts {lost} from {other}, but has {}", has(lost.index));
        let cause = if prev.index < snapshot { Cause::BeforeSnapshot } else { Cause::Stores };
        context.report_append(lost.index, cause, text);
    }
}

/// Reports a follower that deletes an entry even though its leader has the same entry.
fn check_deletion(context: &mut Context, old: &State) {
    let server = context.server;
    let new = context.memory();
    let Some(deleted) = old.entry(new.last_entry().index.next()) else { return };
    let got_snapshot = context.history().got_snapshot.is_some_and(|at| at + SOON > context.at);
    if got_snapshot && new.log.is_empty() {
        let text = format!(
            "{server} receives a snapshot and deletes its log from {deleted} on, but its own \
             snapshot still ends at {}",
            new.snapshot().index
        );
        context.report(Rule::Compaction, Act::Install, text).index(old.last_entry().index);
        return;
    }
    let Some((leader, leaders_state)) = context.leader() else { return };
    if leaders_state.entry(deleted.index) == Some(deleted) {
        let term = new.term();
        let text = format!(
            "{server} deletes {deleted}, although {leader}, the leader of {term}, has the same \
             entry"
        );
        context.report_append(deleted.index, Cause::Deletes, text);
    }
}

/// Checks the entry that `start` returns.
pub(super) fn check_accepted_command(context: &mut Context, entry: EntryId) {
    let server = context.server;
    if let Some(leader) = context.past.leaders.rival(entry.term, server) {
        let text = format!(
            "{server} accepts a command as {entry}, but {} leads {}",
            leader.server, entry.term
        );
        // Report the server's role as leader. By accepting a command, it has acted as one.
        context.report(Rule::ElectionSafety, Act::Start, text).index(entry.index).role =
            Role::Leader;
    }
}
