//! Rules for what leaders know about their followers.

use std::collections::BTreeMap;

use raftapi::{EntryId, LogIndex, ServerId};

use super::commits::stores;
use super::{Act, Context, Moment, Rule};
use crate::fields::Method;
use crate::messages::{Message, Way};
use crate::model::Micros;
use crate::replay::{Follower, State};

/// A leader that has to send a snapshot does so within this time.
const SNAPSHOT_LIMIT: Micros = 1_500_000;

/// A request that leaves within this time after the leader's indexes changed may have been prepared before.
const PREPARED: Micros = 1_000;

/// The keys are a leader and one of its followers.
#[derive(Default)]
pub(super) struct Progress(BTreeMap<(ServerId, ServerId), Replication>);

#[derive(Default)]
struct Replication {
    /// Since when the follower has needed a snapshot and has not been sent one.
    needs_snapshot: Option<Moment>,
    /// When the leader's indexes for the follower last changed.
    changed: Option<Micros>,
    /// The last index of the snapshot that the follower acknowledged last, with the term of that request.
    installed: Option<EntryId>,
}

impl Progress {
    pub(super) fn on_state(&mut self, context: &mut Context, old: &State) {
        let new = context.memory();
        let is_elected = new.is_elected_since(old);
        for follower in new.followers().filter(|_| new.leads()) {
            let before = old.followers().find(|it| it.id == follower.id && !is_elected);
            if before != Some(follower) {
                self.0.entry((context.server, follower.id)).or_default().changed = Some(context.at);
            }
            if is_elected {
                check_initial_indexes(context, old, follower);
            } else if let Some(before) = before {
                check_new_indexes(context, before.matched, follower);
            }
        }
    }

    pub(super) fn on_message(&mut self, context: &mut Context, message: &Message) {
        let replication = self.0.entry((message.server, message.other)).or_default();
        if message.way == Way::ReplyArrives
            && let (Some(term), Some(last)) = (message.request.term(), message.request.snapshot())
        {
            replication.installed = Some(EntryId { term, index: last.index });
        }
        let memory = context.memory();
        if message.way != Way::RequestLeaves || !memory.leads() {
            return;
        }
        let Some(follower) = memory.followers().find(|it| it.id == message.other) else { return };
        if message.method == Method::Install {
            replication.needs_snapshot = None;
        } else if message.method == Method::Append {
            replication.check_snapshot_is_sent(context, follower);
            replication.check_entries_are_new(context, message, follower);
        }
    }
}

impl Replication {
    fn check_snapshot_is_sent(
        &mut self,
        context: &mut Context,
        Follower { id, next, .. }: Follower,
    ) {
        let server = context.server;
        let term = context.memory().term();
        let base = context.memory().snapshot().index;
        // A leader need not send a snapshot to a follower that does not answer.
        let lately = context.at.saturating_sub(SNAPSHOT_LIMIT / 3)..context.at;
        if next > base || base.0 == 0 || !context.history().was_answered(id, &lately) {
            self.needs_snapshot = None;
            return;
        }
        let since = *self.needs_snapshot.get_or_insert(context.now());
        if context.at <= since.at + SNAPSHOT_LIMIT {
            return;
        }
        let text = format!(
            "{server} leads {term} but does not send its snapshot to {id}, which lacks {next}, \
             although {server}'s log begins after {base}"
        );
        let found = context.report_at(since, Rule::Followers, Act::Request, text);
        if let Some(installed) = self.installed.filter(|it| *it >= EntryId { term, index: next }) {
            found.act = Act::Progress;
            found.text = format!(
                "{server} leaves nextIndex of {id} at {next}, although {id} has acknowledged its \
                 snapshot up to {}",
                installed.index
            );
        }
    }

    fn check_entries_are_new(&self, context: &mut Context, message: &Message, follower: Follower) {
        let Follower { id, matched, .. } = follower;
        let Some(first) = message.request.new_entries().next() else { return };
        let is_current = message.request.term == Some(context.memory().term)
            && self.changed.is_none_or(|at| at + PREPARED < context.at);
        if first.index <= matched && is_current {
            let text = format!(
                "{} sends {id} its log from {} on, although {id} has acknowledged everything up \
                 to {matched}",
                context.server, first.index
            );
            context.report(Rule::Followers, Act::Request, text).index(matched);
        }
    }
}

/// Checks what a new leader assumes about a follower.
fn check_initial_indexes(
    context: &mut Context,
    old: &State,
    Follower { id, next, matched }: Follower,
) {
    let server = context.server;
    let term = context.memory().term();
    let last = context.memory().last_entry().index;
    if matched.0 > 0 {
        let text = format!(
            "{server} begins to lead {term} and assumes that {id} has its log up to {matched}, \
             before it has acknowledged anything"
        );
        context.report(Rule::Followers, Act::Elected, text).index(matched);
    } else if next > last.next() || next <= old.last_entry().index.min(last) {
        let text = format!(
            "{server} begins to lead {term} with nextIndex {next} for {id}, but {server}'s log \
             ends at {last}"
        );
        context.report(Rule::Followers, Act::Elected, text).index(next);
    }
}

/// Checks what a leader knows about a follower whose match index was `before`.
fn check_new_indexes(
    context: &mut Context,
    before: LogIndex,
    Follower { id, next, matched }: Follower,
) {
    let server = context.server;
    let new = context.memory();
    let Some(peer) = context.past.replay.servers.get(id.0) else { return };
    // In a later term, it may have followed another leader.
    let is_comparable = context.run.shows(id.0) && peer.memory.term == new.term;
    let lacked = new.entry(matched).filter(|entry| is_comparable && !stores(peer, *entry));
    let text = if matched < before {
        format!("{server} moves matchIndex of {id} back from {before} to {matched}")
    } else if let (Some(own), Some(other)) = (lacked, peer.memory.entry(matched)) {
        format!("{server} assumes that {id} has {own}, but {id} has {other}")
    } else if lacked.is_some() {
        let last = peer.memory.last_entry();
        format!(
            "{server} assumes that {id} has its log up to {matched}, but {id}'s log ends with \
             {last}"
        )
    } else if next <= matched {
        format!(
            "{server} moves nextIndex of {id} back to {next}, although {id} has acknowledged \
             everything up to {matched}"
        )
    } else {
        return;
    };
    context.report(Rule::Followers, Act::Progress, text).index(matched.max(before));
}
