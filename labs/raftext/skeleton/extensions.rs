//! Lab 6: pre-vote, leadership transfer, reads outside the log, and membership changes. Finish Lab 3 first.
//!
//! This file has only the new public functions, which [`raftext::Extensions`] specifies. Most of your work is in
//! the files that you have written already. Section numbers are those of
//! [Ongaro's dissertation](https://github.com/ongardie/dissertation).
//!
//! This file is compiled only if `lib.rs` has `mod extensions;`. Add both if your `raft/src` is from another hand-out.
//!
//! `Raft::new` must still pass Labs 3 and 4. It may have pre-vote and check-quorum as well, but its log has only
//! commands.

use std::sync::Arc;

use crossbeam_channel::Sender;
use labrpc::ClientEnd;
use raftapi::{LogIndex, Persister, ServerId};
use raftext::{Applied, Change, ExtendedView, Extension, Options, Refused};

use crate::Raft;

impl Raft {
    /// The parts that you have finished, such as `Extension::PreVote`. Only `raftd` looks at this.
    pub const EXTENSIONS: &[Extension] = &[];

    /// Starts a server like [`Raft::new`], but with the extensions that you have written.
    ///
    /// Let both constructors call one private function. If that takes a [`raftext::ApplySender`], either can pass
    /// `apply.into()`, and your applier stays as it is.
    ///
    /// Part 6A needs neither `options` nor new kinds of entries:
    ///
    /// - When the election timeout passes, ask the others whether they would vote for this server in the next term.
    ///   Start the election only if a majority says yes (§9.6). Count a yes only in the round that asked for it.
    /// - Refuse pre-votes and votes, without adopting their term, as the leader and for the shortest election timeout
    ///   after hearing from one (§4.2.3).
    /// - As the leader, step down if no majority has answered for an election timeout (§6.2). The term stays the
    ///   same, so check the role as well as the term when a reply arrives.
    pub fn with_options(
        peers: Vec<ClientEnd>,
        me: usize,
        persister: Arc<Persister>,
        apply: Sender<Applied>,
        options: Options,
    ) -> Raft {
        drop((peers, me, persister, apply, options));
        todo!("Part 6A: start a server with pre-vote and check-quorum")
    }

    /// Begins to hand the leadership to `target`, and returns immediately (§3.10).
    ///
    /// Refuse commands, wait until the target has the whole log, and send it a new RPC, TimeoutNow. The target
    /// skips the pre-vote, and marks its RequestVote so that voters do not protect the old leader. Give up after
    /// about an election timeout.
    ///
    /// # Errors
    ///
    /// If this server is not the leader, or `target` is not a voter.
    pub fn transfer_leadership(&self, target: ServerId) -> Result<(), Refused> {
        let _ = (self, target);
        todo!("Part 6B: bring the target up to date, and tell it to start an election")
    }

    /// Returns a committed index that covers all that any server had applied when the call began (§6.4). This method
    /// waits for other servers, so it must not hold the lock meanwhile.
    ///
    /// A leader needs a committed entry of its own term. Append a no-op for that, and deliver it as
    /// [`Applied::Noop`]. Then it needs answers from a majority to requests that it sent *after* the call began. A
    /// follower asks the leader.
    ///
    /// Add leases last (§6.4.1), and only if [`Options::max_clock_ratio`] is set. List every way in which another
    /// server could be elected while the lease runs: think of clocks, slow replies, restarts and transfers.
    ///
    /// # Errors
    ///
    /// If no leader is known, or none is confirmed within a few election timeouts.
    pub fn read_index(&self) -> Result<LogIndex, Refused> {
        let _ = self;
        todo!("Part 6C: confirm the leader, and return its commit index")
    }

    /// Begins a change of the configuration, and returns immediately (chapter 4).
    ///
    /// Begin by making every majority, and every loop over the other servers, depend on a
    /// [`raftext::Configuration`]: [`Options::initial`] at first. Then add entries that hold one, and deliver them
    /// as [`Applied::Configuration`]. The latest in the log applies, also after entries were deleted, after a
    /// snapshot was taken or installed, and after a restart.
    ///
    /// Changing one voter at a time is less work than joint consensus (§4.3), but read the dissertation's errata.
    ///
    /// # Errors
    ///
    /// If this server is not the leader or is not ready, the change is invalid, or a new voter has not caught up.
    pub fn change_membership(&self, change: Change) -> Result<(), Refused> {
        drop((self, change));
        todo!("Part 6D: append the next configuration, if that is safe")
    }

    /// Returns this server's configuration and lease, which the timeline then shows. This is optional, like
    /// [`view`](Raft::view).
    pub fn extended_view(&self) -> Option<ExtendedView> {
        let _ = self;
        None
    }
}
