//! Checks that a server saves its state before it sends a message that depends on that state (Figure 2, "Updated on
//! stable storage before responding to RPCs").

use std::collections::BTreeMap;

use raftapi::{EntryId, ServerId, Term};

use super::{Act, Context, Finding, Rule};
use crate::cause::Cause;
use crate::fields::Method;
use crate::messages::{Message, Way};
use crate::model::Role;

#[derive(Default)]
pub(super) struct Persistence(BTreeMap<ServerId, Promised>);

/// The state that a server had when it last sent a reply or a vote request. This state must survive a crash. Later
/// changes may be lost, because no other server relies on them yet.
struct Promised {
    term: Term,
    vote: Option<ServerId>,
    committed: Option<EntryId>,
}

impl Persistence {
    /// Checks the first state that is observed after a crash.
    pub(super) fn check_restart(&mut self, context: &mut Context) {
        let server = context.server;
        let new = context.memory();
        let term = new.term();
        check_restored_snapshot(context);
        let Some(old) = self.0.remove(&server) else { return };
        check_restored_term(context, old.term, term);
        if let Some(vote) = old.vote.filter(|_| term == old.term && new.vote() != old.vote) {
            let text =
                format!("{server} no longer has its vote for {vote} in {term} after a restart");
            context.report(Rule::Persistence, Act::Restart, text).cause(Cause::VoteSaved);
        }
        if let Some(lost) = old.committed.filter(|entry| !new.contains(*entry)) {
            let last = new.last_entry().index;
            let text = format!(
                "{server} has a log up to {last} after a restart, but had committed {lost}"
            );
            context.report(Rule::Persistence, Act::Restart, text).index(lost.index);
        }
    }

    pub(super) fn on_message(&mut self, context: &mut Context, message: &Message) {
        let memory = context.memory();
        let campaigns = message.way == Way::RequestLeaves
            && message.method == Method::Vote
            && memory.role == Role::Candidate
            && message.request.term.is_none_or(|asked| asked == memory.term);
        if campaigns || (message.way == Way::ReplyLeaves && message.method != Method::Other) {
            // On a follower, the last committed entry must survive a crash. A leader is exempt, because it may commit
            // an entry before saving it if enough followers have saved the entry.
            let is_follower = message.reply.success == Some(true);
            let committed = memory.entry(memory.commit()).filter(|_| is_follower);
            let promised = Promised { term: memory.term(), vote: memory.vote(), committed };
            self.0.insert(context.server, promised);
            check_disk(context, message);
        }
    }
}

/// Checks that a restarted server's snapshot ends with the entry that was committed at the snapshot's last index.
fn check_restored_snapshot(context: &mut Context) {
    let last = context.memory().snapshot();
    let committed = context.past.committed.get(&last.index).map(|commit| commit.entry);
    if let Some(entry) = committed.filter(|entry| *entry != last) {
        let text = format!(
            "{} restarts with a snapshot up to {last}, but that entry was committed as {entry}",
            context.server
        );
        context
            .report(Rule::Persistence, Act::Restart, text)
            .index(last.index)
            .cause(Cause::SnapshotRestored);
    }
}

/// Checks that a restart did not lower a server's term, and returns `true` if the check passes. `before` is the term
/// that other servers saw before the crash. `term` is the server's term after the restart.
pub(super) fn check_restored_term(context: &mut Context, before: Term, term: Term) -> bool {
    if term < before {
        let text =
            format!("{} is in {term} after a restart; before, it was in {before}", context.server);
        context.report(Rule::Persistence, Act::Restart, text).cause(Cause::TermSaved).term(before);
    }
    term >= before
}

/// Reports that a server sent `message` before saving some state that the message depends on. `what` describes that
/// state. A disk is read by the server's own code, so the fault may also be in restoring it.
pub(super) fn report_unsaved<'a>(
    context: &'a mut Context,
    message: &Message,
    what: &str,
) -> &'a mut Finding {
    let does = if message.way == Way::RequestLeaves { "sends a request to" } else { "replies to" };
    let text =
        format!("{} {does} {} while a restart would lose {what}", message.server, message.other);
    context.report(Rule::Persistence, Act::Save, text)
}

/// Reports a leader that needs its own copy of an entry for a majority, but has not saved that copy.
pub(super) fn report_unsaved_own_copy(context: &mut Context, entry: EntryId) {
    let server = context.server;
    let text =
        format!("{server} commits {entry} and counts its own copy, which a restart would lose");
    context.report(Rule::Persistence, Act::Save, text).index(entry.index);
}

/// Checks that the sender has already saved the state that `message` depends on.
fn check_disk(context: &mut Context, message: &Message) {
    let Some(disk) = context.disk() else { return };
    let memory = context.memory();
    let term = memory.term();
    let last = memory.last_entry();
    // Skip the check if `memory` is older than `disk`. A server's memory cannot be observed while the server holds its
    // lock. So if the server changed and saved its state but still holds the lock, `memory` shows the old state.
    if disk.term() > term || disk.last_entry() > last {
        return;
    }
    let snapshot = memory.snapshot().index;
    let saved_snapshot = disk.snapshot().index;
    let acknowledges_log = message.method == Method::Append && memory.role == Role::Follower;
    let (unsaved, cause) = if term != disk.term() {
        (format!("its term, {term} (it would recover: {})", disk.term()), Cause::TermSaved)
    } else if let Some(vote) = memory.vote().filter(|_| memory.vote != disk.vote) {
        let saved = disk.vote().map_or("none".to_owned(), |vote| format!("for {vote}"));
        let whom = if vote == context.server { "itself".to_owned() } else { vote.to_string() };
        (format!("its vote for {whom} in {term} (it would recover: {saved})"), Cause::VoteSaved)
    } else if message.method == Method::Install && saved_snapshot < snapshot {
        let what =
            format!("the snapshot up to {snapshot} (it would recover: up to {saved_snapshot})");
        (what, Cause::SnapshotSaved)
    } else if acknowledges_log && last != disk.last_entry() {
        (
            format!("its log up to {last} (it would recover: up to {})", disk.last_entry()),
            Cause::LogSaved,
        )
    } else {
        return;
    };
    let found = report_unsaved(context, message, &unsaved).cause(cause);
    if matches!(cause, Cause::LogSaved | Cause::SnapshotSaved) {
        found.index(last.index);
    }
}
