//! Heartbeats and entries.

use std::sync::Arc;

use labrpc::Rpc;
use labrt::{thread, time::Duration};
use raftapi::Term;
use serde::{Deserialize, Serialize};

use crate::raft::{Entry, Role, Server, State};

const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(101);

#[derive(Serialize, Deserialize)]
pub(crate) struct AppendEntriesArgs {
    term: Term,
    leader_id: usize,
    prev_log_index: usize,
    prev_log_term: Term,
    entries: Vec<Entry>,
    leader_commit: usize,
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct AppendEntriesReply {
    term: Term,
    success: bool,
    /// The term of the conflicting entry; `None` if the log is too short.
    x_term: Option<Term>,
    /// The first index of that term.
    x_index: usize,
    /// The index after the last entry.
    x_len: usize,
}

impl Rpc for AppendEntriesArgs {
    const METHOD: &'static str = "Raft.AppendEntries";
    type Reply = AppendEntriesReply;
}

impl Server {
    pub(crate) fn broadcast(self: &Arc<Self>, st: &mut State) {
        st.hurried = false;
        self.heartbeat_timer.reset(HEARTBEAT_INTERVAL);
        for peer in self.others() {
            self.replicate(st, peer);
        }
    }

    pub(crate) fn replicate(self: &Arc<Self>, st: &mut State, peer: usize) {
        let needs_snapshot = st.next_index[peer] <= st.last_included_index;
        if needs_snapshot && self.try_send_snapshot(st, peer) {
            return;
        }
        // While a snapshot is in flight, the follower gets empty heartbeats.
        let prev = (st.next_index[peer] - 1).max(st.last_included_index);
        let args = AppendEntriesArgs {
            term: st.current_term,
            leader_id: self.me,
            prev_log_index: prev,
            prev_log_term: st.term_at(prev),
            entries: if needs_snapshot { Vec::new() } else { st.log[st.real(prev + 1)..].to_vec() },
            leader_commit: st.commit_index,
        };
        let server = Arc::clone(self);
        thread::spawn(move || server.send_entries(peer, &args));
    }

    fn send_entries(self: &Arc<Self>, peer: usize, args: &AppendEntriesArgs) {
        let Ok(reply) = self.peers[peer].call(args) else { return };
        let mut st = self.state.lock();
        self.update_term(&mut st, reply.term);
        if st.role != Role::Leader || st.current_term != args.term {
            return;
        }
        let prev = args.prev_log_index;
        if reply.success {
            self.update_match_index(&mut st, peer, prev + args.entries.len());
            return;
        }
        // A late rejection describes a log that has changed since.
        if prev + 1 != st.next_index[peer] || prev <= st.match_index[peer] {
            return;
        }
        let next = match reply.x_term {
            None => reply.x_len,
            Some(term) => match st.log.iter().rposition(|entry| entry.term == term) {
                Some(position) => st.last_included_index + position + 1,
                None => reply.x_index,
            },
        };
        st.next_index[peer] = next.max(st.match_index[peer] + 1);
        self.replicate(&mut st, peer);
    }

    pub(crate) fn update_match_index(&self, st: &mut State, peer: usize, index: usize) {
        st.match_index[peer] = st.match_index[peer].max(index);
        st.next_index[peer] = st.next_index[peer].max(index + 1);
        self.update_commit_index(st);
    }

    pub(crate) fn update_commit_index(&self, st: &mut State) {
        let mut stored = st.match_index.clone();
        stored[self.me] = st.last_log_index();
        stored.sort_unstable();
        let n = stored[(stored.len() - 1) / 2];
        if n > st.commit_index && st.term_at(n) == st.current_term {
            st.commit_index = n;
            self.apply_cond.notify_one();
        }
    }

    pub(crate) fn append_entries(&self, args: &AppendEntriesArgs) -> AppendEntriesReply {
        let mut st = self.state.lock();
        self.update_term(&mut st, args.term);
        let mut reply = AppendEntriesReply { term: st.current_term, ..Default::default() };
        if args.term < st.current_term {
            return reply;
        }
        st.role = Role::Follower;
        self.reset_election_timer();

        let prev = args.prev_log_index;
        reply.x_len = st.last_log_index() + 1;
        if prev > st.last_log_index() {
            return reply;
        }
        if prev >= st.last_included_index && st.term_at(prev) != args.prev_log_term {
            let term = st.term_at(prev);
            reply.x_term = Some(term);
            reply.x_index = st.last_included_index + st.log.partition_point(|e| e.term < term);
            return reply;
        }

        // Entries that the snapshot includes are committed, so this server has them.
        let skip = st.last_included_index.saturating_sub(prev);
        for (i, entry) in args.entries.iter().enumerate().skip(skip) {
            let position = st.real(prev + 1 + i);
            if st.log.get(position).is_none_or(|own| own.term != entry.term) {
                st.log.truncate(position);
                st.log.extend_from_slice(&args.entries[i..]);
                self.persist(&st);
                break;
            }
        }
        let commit = args.leader_commit.min(prev + args.entries.len());
        if commit > st.commit_index {
            st.commit_index = commit;
            self.apply_cond.notify_one();
        }
        reply.success = true;
        reply
    }
}
