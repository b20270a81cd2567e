//! Rules for servers that commit and apply entries.

use crate::hints;
use crate::model::{Extension, Micros, Role};
use crate::replay::{Server, State};
use crate::table::Table;

use super::snapshots::Snapshots;
use super::{Act, Context, Rule};
use crate::messages::{Message, Method, Way};

/// A leader that knows that a majority has an entry commits it within this time.
const COMMIT_LIMIT: Micros = 200_000;

#[derive(Default)]
pub(super) struct Commits {
    /// For each applied index: the entry's term, the command, and the first server that applied it.
    applied: Table<u64, (u64, String, usize)>,
    /// The index that each server applied last since it started.
    last_applied: Table<usize, u64>,
    /// The last index of the snapshot that each server delivered last.
    last_installed: Table<usize, u64>,
    /// The highest index that a leader has committed.
    by_leaders: u64,
    /// For each leader, an index that it could commit but has not: the index, since when, and at which event.
    idle: Table<usize, (u64, Micros, usize)>,
}

impl Commits {
    pub(super) fn started(&mut self, server: usize) {
        self.last_applied.remove(&server);
        self.idle.remove(&server);
    }

    /// Returns the term of the entry that was applied at this index.
    pub(super) fn term_at(&self, index: u64) -> Option<u64> {
        self.applied.get(&index).map(|(term, ..)| *term)
    }

    pub(super) fn installed(&mut self, context: &mut Context, index: u64) {
        let server = context.server;
        self.last_installed.insert(server, index);
        if let Some(last) = self.last_applied.insert(server, index).filter(|last| *last > index) {
            let text = format!(
                "S{server} installs a snapshot up to i{index}, but has already applied i{last}"
            );
            context.report(Rule::InOrder, Act::Install, Some(index), text);
        }
    }

    pub(super) fn applied(&mut self, context: &mut Context, index: u64, term: u64, command: &str) {
        let server = context.server;
        if let Some(last) = self.last_applied.insert(server, index)
            && index != last + 1
        {
            let text = format!("S{server} applies i{index} after i{last}");
            let found = context.report(Rule::InOrder, Act::Apply, Some(index), text);
            found.term = term;
            if self.last_installed.get(&server) == Some(&last) {
                found.hint = hints::SNAPSHOT_ORDER;
            }
        }
        let (of, other, by) = self.applied.or_insert(index, (term, command.to_owned(), server));
        if (*of, other.as_str()) != (term, command) {
            let text = format!(
                "S{server} applies {command} of T{term} at i{index}, where S{by} applied {other} of T{of}"
            );
            context.report(Rule::StateMachineSafety, Act::Apply, Some(index), text).term = term;
        }
    }

    /// Checks the term with which a leader names an entry that it has applied. A wrong one is harmless if it is meant to
    /// be rejected, so this applies only to runs that failed.
    pub(super) fn previous(&self, context: &mut Context, message: &Message, snapshots: &Snapshots) {
        let Message { server, other, way, ref request, .. } = *message;
        if way == Way::RequestLeaves
            && context.run.verdict.is_some()
            && let Some((index, sent)) = request.prev
            && self.last_applied.get(&server) >= Some(&index)
            && context.past.newest.get(&server) <= request.term.as_ref()
            && let Some(term) = self.term_at(index).filter(|term| *term != sent)
        {
            let is_base = snapshots.one_ends_at(index);
            let which = if is_base { ", the last one in a snapshot," } else { "" };
            let text = format!(
                "S{server} sends S{other} prevLogIndex {index} with prevLogTerm {sent}, but that entry{which} has T{term}"
            );
            // Only a view shows whether the snapshot was labelled correctly.
            let act =
                if is_base && !context.run.shows(server) { Act::Snapshot } else { Act::Request };
            context.report(Rule::Consistency, act, Some(index), text);
        }
    }

    pub(super) fn state(&mut self, context: &mut Context, old: &State) {
        let (server, new) = (context.server, context.memory());
        let (commit, last) = (new.commit, new.last().0);
        if new.role == Role::Leader {
            self.could(context);
        } else {
            self.idle.remove(&server);
        }
        if commit <= old.commit {
            return;
        }
        if commit > last {
            let text = format!("S{server} commits up to i{commit}, but its log ends at i{last}");
            context.report(Rule::Stored, Act::Commit, Some(last + 1), text);
        }
        let restarted = old.term == 0;
        // Installing a snapshot may also raise the commit index.
        let own = commit > new.base.0 || old.base == new.base;
        if new.role == Role::Leader && own {
            counts(context);
            self.by_leaders = self.by_leaders.max(commit);
        } else if old.role == Role::Leader {
            // It may have committed before it stepped down.
            self.by_leaders = self.by_leaders.max(commit);
        } else if own && new.role != Role::Leader && commit > self.by_leaders && !restarted {
            let text = format!(
                "S{server} commits up to i{commit}, but no leader has committed more than i{}",
                self.by_leaders
            );
            context.report(Rule::Stored, Act::Commit, Some(commit), text);
        }
        agrees(context, old);
    }

    /// Notes whether this leader could commit more than it has.
    fn could(&mut self, context: &Context) {
        let (server, new) = (context.server, context.memory());
        let mut stored: Vec<u64> = new.followers.iter().map(|(.., matched)| *matched).collect();
        stored.push(new.last().0);
        stored.sort_unstable();
        let Some(place) = stored.len().checked_sub(context.majority()) else { return };
        let index = stored[place];
        if index <= new.commit || new.term_at(index) != Some(new.term) {
            self.idle.remove(&server);
        } else if self.idle.get(&server).is_none_or(|(since, ..)| *since <= new.commit) {
            self.idle.insert(server, (index, context.at, context.event));
        }
    }

    pub(super) fn message(&mut self, context: &mut Context, message: &Message) {
        let (server, memory) = (context.server, context.memory());
        let term = memory.term;
        if let Some((index, since, event)) = self.idle.get(&server).copied()
            && since + COMMIT_LIMIT < context.at
            && memory.role == Role::Leader
        {
            self.idle.remove(&server);
            let holders = memory.followers.iter().filter(|(.., matched)| *matched >= index);
            let holders: Vec<String> = holders.map(|(peer, ..)| format!("S{peer}")).collect();
            let text = format!(
                "S{server} leads T{term} and knows that T{term}:i{index} is on {} and itself, a majority, but does not commit it",
                holders.join(", ")
            );
            let place = (since, event, server);
            context.report_at(place, Rule::Progress, Act::Commit, Some(index), text);
        }
        let request = &message.request;
        if message.way == Way::RequestLeaves && message.method == Method::Append {
            self.by_leaders = self.by_leaders.max(request.commit.unwrap_or(0));
        }
        if let (Some(commit), Some(end)) = (request.commit, request.end())
            && message.way == Way::ReplyLeaves
            && message.method == Method::Append
            && message.reply.success == Some(true)
            && request.term == Some(term)
            && memory.commit < commit.min(end)
            && !context.past.unobserved.contains_key(&server)
            && !context.turns_out(|change| change.commit >= Some(commit.min(end)))
        {
            let text = format!(
                "S{server} learns from S{0} that i{commit} is committed, and its log equals S{0}'s up to i{end}, but it commits only up to i{1}",
                message.other, memory.commit
            );
            context.report(Rule::Progress, Act::Commit, Some(commit.min(end)), text);
        }
    }
}

/// Checks that a server commits the entries that its leader has, and that others have committed.
fn agrees(context: &mut Context, old: &State) {
    let (server, new) = (context.server, context.memory());
    let leader = context.leader();
    let clash = new.committed_since(old).find_map(|index| {
        let (own, theirs) = (new.term_at(index)?, leader?.1.term_at(index)?);
        (own != theirs).then_some((index, own, theirs))
    });
    if let (Some((index, own, theirs)), Some((leader, _))) = (clash, leader) {
        let text = format!(
            "S{server} commits T{own}:i{index}, where S{leader}, the leader of T{}, has an entry of T{theirs}",
            new.term
        );
        context.report(Rule::StateMachineSafety, Act::Commit, Some(index), text);
    }
    let clash = new.committed_since(old).find_map(|index| {
        let (own, (term, by, _)) = (new.term_at(index)?, *context.past.committed.get(&index)?);
        (own != term).then_some((index, own, term, by))
    });
    if let Some((index, own, term, by)) = clash {
        let text = format!(
            "S{server} commits T{own}:i{index}, but S{by} had committed an entry of T{term} there"
        );
        context.report(Rule::StateMachineSafety, Act::Commit, Some(index), text);
    }
}

/// Checks that a leader commits an entry of its own term that is on a majority.
fn counts(context: &mut Context) {
    let (server, new) = (context.server, context.memory());
    let index = new.commit;
    let Some(term) = new.term_at(index) else { return };
    if term != new.term {
        let text = format!(
            "S{server} leads T{} and commits up to i{index}, an entry of T{term}",
            new.term
        );
        context.report(Rule::OwnTerm, Act::Commit, Some(index), text);
    }
    let servers = &context.past.replay.servers;
    let saves = |peer: &Server| peer.disk.as_ref().map(|disk| disk.holds(index, term));
    let stores = |peer: &&Server| peer.memory.holds(index, term) || saves(peer) == Some(true);
    let copies = servers.iter().filter(stores).count();
    if copies < context.majority() {
        let text = format!(
            "S{server} commits T{term}:i{index}, which only {copies} of {} servers hold",
            servers.len()
        );
        miscounts(context, index, text);
    } else if copies == context.majority()
        && !context.run.extensions.contains(&Extension::Membership)
        && saves(&servers[server]) == Some(false)
    {
        let text = format!(
            "S{server} commits T{term}:i{index} and counts its own copy, which it has not saved"
        );
        context.report(Rule::Persistence, Act::Save, Some(index), text);
    }
}

/// Reports a commit without a majority, and the outdated reply that explains it, if there is one.
pub(super) fn miscounts(context: &mut Context, index: u64, text: String) {
    let outdated = context.past.outdated.get(&(context.server, context.memory().term));
    let (act, text) = match outdated
        .filter(|request| request.end() >= Some(index))
        .and_then(|request| request.term)
    {
        Some(term) => {
            (Act::Progress, format!("{text}; a reply to its request of T{term} does not count"))
        }
        None => (Act::Commit, text),
    };
    context.report(Rule::Stored, act, Some(index), text);
}
