//! Part 3A: leader election (§5.1, §5.2). Part 3B adds the election restriction (§5.4.1).

use std::sync::Arc;

use raftapi::ServerId;
#[allow(unused_imports, reason = "for your random timeouts")]
use rand::RngExt as _;

use crate::{
    message::{RequestVoteArgs, RequestVoteReply},
    raft::Shared,
    state::State,
};

impl Shared {
    /// Starts an election: begins a new term, and requests votes from all other servers in parallel.
    ///
    /// This shows how to call other servers; do the same in `replication.rs`. Each call runs in its
    /// own task and holds no lock, because it may take seconds.
    pub(crate) fn campaign(self: &Arc<Self>) {
        let args = self.event(State::become_candidate);
        for peer in self.others() {
            let args = args.clone();
            self.spawn("ask for a vote", move |shared| {
                if let Ok(reply) = shared.peers[peer.0].call(&args) {
                    shared.event(|state| state.on_vote_reply(peer, &args, &reply));
                }
            });
        }
    }
}

impl State {
    /// Returns `true` if this server should start an election: it is not the leader, and for one election
    /// timeout it has not heard from the current leader, granted a vote, or started an election.
    ///
    /// Use random timeouts, to avoid split votes (§5.2): call `rand::rng().random_range(..)`. Measure time
    /// with `std::time::Instant`. Timeouts must be long enough that a few lost heartbeats (of about ten a
    /// second) do not cause an election, and short enough that a new leader is elected within five seconds
    /// (§5.6).
    pub(crate) fn is_election_due(&self) -> bool {
        todo!("Part 3A: return whether the election timeout has passed")
    }

    /// Starts a new term as candidate, and returns the request to send (Figure 2, Candidates).
    pub(crate) fn become_candidate(&mut self) -> RequestVoteArgs {
        let _ = self.me;
        todo!("Part 3A: start a new term as candidate, and vote for yourself")
    }

    /// Handles a RequestVote request (Figure 2, RequestVote RPC, Receiver implementation).
    ///
    /// Handle a newer term first: "If RPC request or response contains term T > currentTerm: set
    /// currentTerm = T, convert to follower" (All Servers). Also clear the vote, which was for the old
    /// term. Write a function for this, because every handler of a request or reply starts with it.
    ///
    /// Part 3B: grant the vote only if the candidate's log is at least as up-to-date as this one (§5.4.1).
    pub(crate) fn on_request_vote(&mut self, args: &RequestVoteArgs) -> RequestVoteReply {
        let _ = args;
        todo!("Part 3A: grant or refuse the vote")
    }

    /// Counts a vote, and becomes leader if a majority has voted for this server (§5.2). A new leader
    /// must send heartbeats immediately, before another server times out.
    ///
    /// `args` is the request that `reply` answers. Ignore the reply if that election is over.
    pub(crate) fn on_vote_reply(
        &mut self,
        from: ServerId,
        args: &RequestVoteArgs,
        reply: &RequestVoteReply,
    ) {
        let _ = (from, args, reply, self.quorum());
        todo!("Part 3A: count the vote, and become leader on a majority")
    }
}
