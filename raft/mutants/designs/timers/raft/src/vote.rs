//! Elections.

use std::sync::Arc;

use labrpc::Rpc;
use labrt::thread;
use raftapi::Term;
use serde::{Deserialize, Serialize};

use crate::raft::{Role, Server, State};

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct RequestVoteArgs {
    term: Term,
    candidate_id: usize,
    last_log_index: usize,
    last_log_term: Term,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct RequestVoteReply {
    term: Term,
    vote_granted: bool,
}

impl Rpc for RequestVoteArgs {
    const METHOD: &'static str = "Raft.RequestVote";
    type Reply = RequestVoteReply;
}

impl Server {
    pub(crate) fn start_election(self: &Arc<Self>, st: &mut State) {
        st.role = Role::Candidate;
        st.current_term = st.current_term.next();
        st.voted_for = Some(self.me);
        st.votes = 0;
        self.persist(st);
        self.reset_election_timer();
        let args = RequestVoteArgs {
            term: st.current_term,
            candidate_id: self.me,
            last_log_index: st.last_log_index(),
            last_log_term: st.term_at(st.last_log_index()),
        };
        for peer in self.others() {
            let (server, args) = (Arc::clone(self), args.clone());
            thread::spawn(move || server.collect_vote(peer, &args));
        }
        self.add_vote(st);
    }

    fn collect_vote(self: &Arc<Self>, peer: usize, args: &RequestVoteArgs) {
        let Ok(reply) = self.peers[peer].call(args) else { return };
        let mut st = self.state.lock();
        self.update_term(&mut st, reply.term);
        if reply.vote_granted && st.role == Role::Candidate && st.current_term == args.term {
            self.add_vote(&mut st);
        }
    }

    fn add_vote(self: &Arc<Self>, st: &mut State) {
        let servers = self.peers.len();
        st.votes += 1;
        if st.votes > servers / 2 {
            st.role = Role::Leader;
            st.next_index = vec![st.last_log_index() + 1; servers];
            st.match_index = vec![0; servers];
            st.installing_until = vec![None; servers];
            self.election_timer.stop();
            self.broadcast(st);
        }
    }

    pub(crate) fn request_vote(&self, args: &RequestVoteArgs) -> RequestVoteReply {
        let mut st = self.state.lock();
        self.update_term(&mut st, args.term);
        let own_last = (st.term_at(st.last_log_index()), st.last_log_index());
        let vote_granted = args.term == st.current_term
            && st.voted_for.is_none_or(|id| id == args.candidate_id)
            && (args.last_log_term, args.last_log_index) >= own_last;
        if vote_granted {
            st.voted_for = Some(args.candidate_id);
            self.persist(&st);
            self.reset_election_timer();
        }
        RequestVoteReply { term: st.current_term, vote_granted }
    }
}
