//! Rules for followers that append entries, and for leaders, which only append to their logs.

use std::collections::BTreeMap;

use raftapi::{EntryId, LogIndex, ServerId, Term};

use super::{Act, Context, Rule};
use crate::fields::{Method, UNBOUNDED, entry_id, indexes_after};
use crate::hints;
use crate::messages::{Message, Way};
use crate::model::{Change, EventKind, Role};
use crate::replay::State;
use crate::titles::Symptom;

#[derive(Default)]
pub(super) struct Logs {
    /// For each entry, the term of the one before it.
    predecessors: BTreeMap<EntryId, Term>,
    /// The last index that was sent to each server in each term; at first, the end of its own log.
    sent: BTreeMap<(ServerId, Term), LogIndex>,
    /// What was on each server's disk when it started, if that is known.
    booted: BTreeMap<ServerId, State>,
    rejections: BTreeMap<ServerId, Rejections>,
}

/// How often in a row a server has rejected requests with the same previous entry.
#[derive(Default)]
struct Rejections {
    prev: EntryId,
    times: u32,
}

impl Logs {
    pub(super) fn on_start(&mut self, context: &Context) {
        let server = context.server;
        let has_saved = context.run.events[..context.event].iter().any(|event| {
            event.server == Some(server.0) && matches!(event.what, EventKind::Saved { .. })
        });
        match context.disk() {
            None if has_saved => self.booted.remove(&server),
            disk => self.booted.insert(server, disk.cloned().unwrap_or_default()),
        };
    }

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

        let act = if installs { Act::Install } else { Act::Append };
        for entry in indexes_after(kept.0).zip(terms.iter().copied()).map(entry_id) {
            if let Some(prev) = new.entry(entry.index.prev()) {
                self.check_log_matching(context, prev, entry, act);
            }
        }
        if starts {
            // Its log comes from its disk.
            if let Some(disk) = self.booted.remove(&server) {
                check_origin_of_entries(context, &disk);
            }
        } else if !installs {
            check_deletion(context, old);
            check_origin_of_entries(context, old);
        }
    }

    /// Log Matching (Raft 5.3), for an entry that a server has just put after `prev`.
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
                "{server} holds {entry} after an entry of {}, but on another server it follows \
                 one of {elsewhere}",
                prev.term
            )
        } else {
            return;
        };
        context.report(Rule::LogMatching, act, text).index(entry.index).term(entry.term);
    }

    pub(super) fn on_message(&mut self, context: &mut Context, message: &Message) {
        let (Method::Append, Some(term)) = (message.method, message.request.term()) else { return };
        if message.way == Way::RequestArrives {
            let own_end = context.memory().last_entry().index;
            let sent = self.sent.entry((context.server, term)).or_insert(own_end);
            *sent = message.request.end_index().unwrap_or(UNBOUNDED).max(*sent);
        } else if message.way == Way::ReplyLeaves {
            self.check_reply(context, message, term);
        }
    }

    /// Checks the reply to an AppendEntries of this term.
    fn check_reply(&mut self, context: &mut Context, message: &Message, term: Term) {
        let Message { server, other, .. } = *message;
        let memory = context.memory();
        let own = memory.term();
        let (Some(prev), Some(accepts)) = (message.request.prev(), message.accepts()) else {
            return;
        };
        // What the request has changed has not been observed yet.
        if term > own || context.history().unobserved_since.is_some() {
            return;
        }
        if term < own {
            if accepts && context.was_in_term(message) {
                let text = format!(
                    "{server}, in {own}, accepts a request from {other}, which leads {term}"
                );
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
            context.report(Rule::OldLeader, Act::Append, text).hint(hints::CANDIDATE_YIELDS);
        }
        // Without saves, only later events show that its lock has hidden a change.
        let is_observed = || {
            context.disk().is_some()
                || !context.change_may_be_hidden_by_lock(|change| change.log.is_some())
        };
        if accepts && is_observed() {
            self.check_acceptance(context, message, prev);
        } else if !accepts && memory.contains(prev) {
            self.check_rejection(context, other, prev);
        }
    }

    /// Reports a server that rejects the entries after `prev`, although it has that entry.
    fn check_rejection(&mut self, context: &mut Context, leader: ServerId, prev: EntryId) {
        let server = context.server;
        let rejections = self.rejections.entry(server).or_default();
        let times = if rejections.prev == prev { rejections.times + 1 } else { 1 };
        *rejections = Rejections { prev, times };
        let (has, hint) = if prev.index >= context.memory().snapshot().index {
            ("it has", hints::REJECTS)
        } else if times == 3 {
            ("its snapshot includes", hints::BEFORE_SNAPSHOT)
        } else {
            // It may reject entries that follow one in its snapshot, and say what to send instead.
            return;
        };
        let text = format!(
            "{server} rejects AppendEntries from {leader} that follow {prev}, although {has} that \
             entry"
        );
        context.report(Rule::Consistency, Act::Append, text).index(prev.index).hint(hint);
    }

    fn check_acceptance(&self, context: &mut Context, message: &Message, prev: EntryId) {
        let Message { server, other, .. } = *message;
        let memory = context.memory();
        let term = memory.term();
        let last = memory.last_entry();
        let snapshot = memory.snapshot().index;
        let has = |index| match memory.entry(index) {
            Some(entry) => format!("{entry} there"),
            None => format!("a log up to {}", last.index),
        };
        if !memory.contains(prev) {
            let has = has(prev.index);
            let text = format!(
                "{server} accepts AppendEntries from {other} that follow {prev}, but has {has}"
            );
            context
                .report(Rule::Consistency, Act::Append, text)
                .index(prev.index)
                .hint(hints::PREVIOUS);
            return;
        }
        if message.request.entries.is_none() {
            return;
        }
        if let Some(lost) = message.request.new_entries().find(|entry| !memory.contains(*entry)) {
            let text = format!("{server} accepts {lost} from {other}, but has {}", has(lost.index));
            let hint = if prev.index < snapshot { hints::BEFORE_SNAPSHOT } else { hints::STORES };
            context.report(Rule::Consistency, Act::Append, text).index(lost.index).hint(hint);
            return;
        }

        let sent = self.sent.get(&(server, term)).copied().unwrap_or(UNBOUNDED);
        // A snapshot may end later than what was sent.
        if memory.role != Role::Follower || last.index <= sent.max(snapshot) {
            return;
        }
        // Later entries that do not conflict with what was sent may stay. But this term's entries all come from
        // its leader, and terms never decrease along a log.
        if last.term == term || memory.entry(sent).is_some_and(|sent| last.term < sent.term) {
            let text = format!(
                "{server} has been sent entries up to {sent} in {term}, but its log ends with \
                 {last}"
            );
            context.report(Rule::Consistency, Act::Append, text).index(last.index);
        }
    }
}

/// Reports a follower that deletes an entry that its leader has.
fn check_deletion(context: &mut Context, old: &State) {
    let server = context.server;
    let new = context.memory();
    let Some(deleted) = old.entry(new.last_entry().index.next()) else { return };
    let Some((leader, leaders_state)) = context.leader() else { return };
    if leaders_state.entry(deleted.index) == Some(deleted) {
        let term = new.term();
        let text = format!(
            "{server} deletes {deleted}, which {leader}, the leader of {term}, has as well"
        );
        context
            .report(Rule::Consistency, Act::Append, text)
            .index(deleted.index)
            .hint(hints::DELETES);
    }
}

/// Reports a server that adds entries that it got neither from a leader nor from its service.
fn check_origin_of_entries(context: &mut Context, old: &State) {
    let server = context.server;
    let new = context.memory();
    let last = new.last_entry();
    if last.index <= old.last_entry().index {
        return;
    }
    // Only in Lab 3 is it certain that the test makes all calls of `start`.
    let knows_commands = context.run.test.starts_with("raft_") && !context.may_append_unrecorded();
    if new.is_elected_since(old) && knows_commands && !context.is_accepting_command() {
        let text = format!(
            "{server} begins to lead {} and adds {last}, a command that no client has sent",
            new.term()
        );
        context.report(Rule::Consistency, Act::Elected, text).index(last.index);
    } else if !new.leads() && !old.leads() && !context.just_received_entries() {
        let text =
            format!("{server} does not lead, but appends {last}, which no leader has sent it");
        context.report(Rule::Consistency, Act::Start, text).index(last.index);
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
        // Only leaders accept commands.
        context.report(Rule::ElectionSafety, Act::Start, text).index(entry.index).role =
            Role::Leader;
    }
}

/// Reports a leader that refuses a command and never accepts one again, if that is why the run failed.
pub(super) fn check_refused_command(context: &mut Context) {
    let Context { run, server, event, .. } = *context;
    let mut later = run.events[event..].iter().filter(|event| event.server == Some(server.0));
    if context.symptom() == Symptom::CommandRefused
        && !later.any(|event| matches!(event.what, EventKind::Command { .. }))
    {
        let term = context.memory().term();
        let text = format!("{server} leads {term}, but its start() refuses a command");
        context.report(Rule::Progress, Act::Start, text);
    }
}
