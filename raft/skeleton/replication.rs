//! Part 3A: heartbeats (§5.2). Part 3B: the log (§5.3, §5.4.2).

use std::sync::Arc;

use raftapi::{ApplyMsg, EntryId, NotLeader};

use crate::{
    message::{AppendEntriesArgs, AppendEntriesReply},
    raft::Shared,
    state::State,
};

impl Shared {
    /// Sends a heartbeat to every other server if this server is the leader and one is due, so that none
    /// starts an election. Send about ten a second, and step down if a reply has a newer term.
    ///
    /// Part 3B: send each follower the entries from its `nextIndex` on, and handle the reply as Figure 2
    /// describes (Rules for Servers, Leaders). A heartbeat is the same request without entries, and
    /// followers handle it in the same way.
    pub(crate) fn send_heartbeats_if_due(self: &Arc<Self>) {
        if !self.event(|state| state.is_leader()) {
            return;
        }
        todo!("Part 3A: send heartbeats to all others")
    }
}

impl State {
    /// Handles an AppendEntries request (Figure 2, AppendEntries RPC, Receiver implementation).
    ///
    /// Part 3A: handle a newer term first, as in `on_request_vote`; then implement rule 1. Any other
    /// request is from the current leader: become its follower, and reset the election timer.
    ///
    /// Part 3B: implement rules 2 to 5. Read rule 3 with care: delete entries *only* if they conflict. A
    /// delayed request may lack entries that were appended in the meantime (§5.5).
    pub(crate) fn on_append_entries(&mut self, args: &AppendEntriesArgs) -> AppendEntriesReply {
        let _ = args;
        todo!("Part 3A: follow the leader that sent the heartbeat; reject an old term")
    }

    /// Appends a command to the leader's log; see [`Raft::start`](crate::Raft::start).
    ///
    /// The leader commits an entry of its own term once a majority has stored it. Older entries are
    /// only committed together with a newer one (§5.4.2, Figure 8).
    pub(crate) fn start(&mut self, command: Vec<u8>) -> Result<EntryId, NotLeader> {
        if !self.is_leader() {
            return Err(NotLeader { leader: None });
        }
        // An entry is a command and the term in which the leader received it (Figure 6).
        let _ = (self.current_term, command);
        todo!("Part 3B: append the command to the log, and replicate it")
    }

    /// Returns the messages to send to the service next, and advances `last_applied`: an
    /// [`ApplyMsg::Command`] for each entry after `last_applied`, up to `commit_index`.
    ///
    /// Part 3D: if a leader has sent a snapshot, return it first, as an [`ApplyMsg::Snapshot`].
    pub(crate) fn take_committed(&mut self) -> Vec<ApplyMsg> {
        if self.last_applied >= self.commit_index {
            return Vec::new();
        }
        todo!("Part 3B: return the entries that are committed but not yet applied")
    }
}
