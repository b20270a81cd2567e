//! Snapshots.

use std::sync::Arc;

use labgob::Bytes;
use labrpc::Rpc;
use labrt::{
    thread,
    time::{Duration, Instant},
};
use raftapi::{SnapshotWrite, Term};
use serde::{Deserialize, Serialize};

use crate::raft::{Entry, Role, Server, State};

/// After this time without a reply, the snapshot is sent again.
const INSTALL_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Serialize, Deserialize)]
pub(crate) struct InstallSnapshotArgs {
    term: Term,
    leader_id: usize,
    last_included_index: usize,
    last_included_term: Term,
    data: Bytes,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct InstallSnapshotReply {
    term: Term,
}

impl Rpc for InstallSnapshotArgs {
    const METHOD: &'static str = "Raft.InstallSnapshot";
    type Reply = InstallSnapshotReply;
}

impl Server {
    /// Replaces the log up to `index` with a snapshot, and saves both.
    pub(crate) fn trim(&self, st: &mut State, index: usize, term: Term, data: Bytes) {
        let mut log = vec![Entry { term, cmd: Bytes::default() }];
        if index <= st.last_log_index() && st.term_at(index) == term {
            log.extend_from_slice(&st.log[st.real(index + 1)..]);
        }
        st.log = log;
        st.last_included_index = index;
        st.snapshot = data;
        self.persister.save(st.encode(), SnapshotWrite::Replace(st.snapshot.to_vec()));
    }

    /// Sends the snapshot, or returns `false` if one is in flight.
    pub(crate) fn try_send_snapshot(self: &Arc<Self>, st: &mut State, peer: usize) -> bool {
        if st.installing_until[peer].is_some_and(|until| Instant::now() < until) {
            return false;
        }
        st.installing_until[peer] = Some(Instant::now() + INSTALL_TIMEOUT);
        let args = InstallSnapshotArgs {
            term: st.current_term,
            leader_id: self.me,
            last_included_index: st.last_included_index,
            last_included_term: st.log[0].term,
            data: st.snapshot.clone(),
        };
        let server = Arc::clone(self);
        thread::spawn(move || server.send_snapshot(peer, &args));
        true
    }

    fn send_snapshot(&self, peer: usize, args: &InstallSnapshotArgs) {
        let Ok(reply) = self.peers[peer].call(args) else { return };
        let mut st = self.state.lock();
        self.update_term(&mut st, reply.term);
        if st.role == Role::Leader && st.current_term == args.term {
            st.installing_until[peer] = None;
            self.update_match_index(&mut st, peer, args.last_included_index);
            self.hurry(&mut st);
        }
    }

    pub(crate) fn install_snapshot(&self, args: &InstallSnapshotArgs) -> InstallSnapshotReply {
        let mut st = self.state.lock();
        self.update_term(&mut st, args.term);
        let reply = InstallSnapshotReply { term: st.current_term };
        if args.term < st.current_term {
            return reply;
        }
        st.role = Role::Follower;
        self.reset_election_timer();
        if args.last_included_index > st.commit_index {
            self.trim(
                &mut st,
                args.last_included_index,
                args.last_included_term,
                args.data.clone(),
            );
            st.commit_index = args.last_included_index;
            self.apply_cond.notify_one();
        }
        reply
    }
}
