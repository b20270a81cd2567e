//! Checks that servers save what their messages depend on (Figure 2, "Updated on stable storage before responding to
//! RPCs").

use crate::fields::Entry;
use crate::hints;
use crate::model::Role;
use crate::table::Table;

use super::{Act, Context, Rule};
use crate::messages::{Message, Method, Way};

/// The state of each server when it last replied or asked for votes. It may lose later changes in a crash, because no
/// other server relies on them.
#[derive(Default)]
pub(super) struct Promises(Table<usize, Promised>);

struct Promised {
    term: u64,
    vote: Option<usize>,
    committed: Option<Entry>,
}

impl Promises {
    /// Checks the first state that is observed after a crash.
    pub(super) fn remembers(&mut self, context: &mut Context) {
        let (server, new) = (context.server, context.memory());
        let Some(old) = self.0.remove(&server) else { return };
        let term = new.term;
        if term < old.term {
            let text = format!("S{server} restarts in T{term}; before, it was in T{}", old.term);
            context
                .report(Rule::Persistence, Act::Restart, None, text)
                .hint(hints::TERM_SAVED)
                .term = old.term;
        }
        if let Some(vote) = old.vote.filter(|_| term == old.term && new.vote != old.vote) {
            let text = format!("S{server} restarts without its vote for S{vote} in T{term}");
            context.report(Rule::Persistence, Act::Restart, None, text).hint(hints::VOTE_SAVED);
        }
        if let Some((index, term)) = old.committed.filter(|&(index, term)| !new.holds(index, term))
        {
            let last = new.last().0;
            let text = format!(
                "S{server} restarts with a log up to i{last}, but had committed T{term}:i{index}"
            );
            context.report(Rule::Persistence, Act::Restart, Some(index), text);
        }
    }

    pub(super) fn message(&mut self, context: &mut Context, message: &Message) {
        let memory = context.memory();
        let asks = message.way == Way::RequestLeaves
            && message.method == Method::Vote
            && memory.role == Role::Candidate
            && message.request.term.is_none_or(|asked| asked == memory.term);
        if asks || (message.way == Way::ReplyLeaves && message.method != Method::Other) {
            // A leader may commit an entry that only its followers have saved.
            let term =
                memory.term_at(memory.commit).filter(|_| message.reply.success == Some(true));
            let committed = term.map(|term| (memory.commit, term));
            self.0.insert(
                context.server,
                Promised { term: memory.term, vote: memory.vote, committed },
            );
            check_disk(context, message, asks);
        }
    }
}

/// Checks that the state on which a message depends is on the disk when the message leaves.
fn check_disk(context: &mut Context, message: &Message, asks: bool) {
    let (server, other) = (context.server, message.other);
    let peer = &context.past.replay.servers[server];
    let (memory, Some(disk)) = (&peer.memory, &peer.disk) else { return };
    let term = memory.term;
    // If the disk is newer than the observed memory, the memory was last observed before the save, because its lock
    // was held.
    let ((index, last), (on_disk, disk_last)) = (memory.last(), disk.last());
    let is_stale = disk.term > term || (disk_last, on_disk) > (last, index);
    if is_stale {
        return;
    }
    let of_log = message.method == Method::Append && memory.role == Role::Follower;
    let (unsaved, hint) = if term != disk.term {
        (format!("its term, T{term} (on disk: T{})", disk.term), hints::TERM_SAVED)
    } else if let (Some(vote), true) = (memory.vote, memory.vote != disk.vote) {
        let there = disk.vote.map_or("none".to_owned(), |vote| format!("for S{vote}"));
        let whom = if vote == server { "itself".to_owned() } else { format!("S{vote}") };
        (format!("its vote for {whom} in T{term} (on disk: {there})"), hints::VOTE_SAVED)
    } else if message.method == Method::Install && disk.base.0 < memory.base.0 {
        let (own, saved) = (memory.base.0, disk.base.0);
        (format!("the snapshot up to i{own} (on disk: up to i{saved})"), hints::SNAPSHOT_SAVED)
    } else if of_log && (index, last) != (on_disk, disk_last) {
        let log =
            format!("its log up to T{last}:i{index} (on disk: up to T{disk_last}:i{on_disk})");
        (log, hints::LOG_SAVED)
    } else {
        return;
    };
    let does = if asks { "sends a request to" } else { "replies to" };
    let text = format!("S{server} {does} S{other} before it has saved {unsaved}");
    context.report(Rule::Persistence, Act::Save, None, text).hint(hint);
}
