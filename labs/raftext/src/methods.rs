use std::sync::Arc;
use std::time::Duration;

use labrpc::ClientEnd;
use labrt::channel::Sender;
use raftapi::{LogIndex, Persister, ServerId};

use crate::{Applied, Change, Configuration, Options, Refused};

/// The functions that Lab 6 adds to `Raft`. Below, E is your shortest election timeout.
///
/// This trait is implemented for every type, with stubs that report that a function is not
/// implemented yet. A function of the same name in `impl Raft` takes precedence, so code that
/// imports the trait compiles with any Raft. Such code must name the type, as in
/// `Raft::read_index(&raft)`, because a method call on an `Arc<Raft>` would resolve to the stub.
pub trait Extensions: Sized {
    /// The parts that you have implemented. `raftd` enables only these; the tests ignore this list.
    const EXTENSIONS: &'static [Extension] = &[];

    /// Part 6A. Starts or restarts a server like `Raft::new`, but enables every extension that you
    /// have implemented. All servers in a cluster are created by the same constructor.
    ///
    /// - **Pre-vote** (§9.6). A server increments its term only after a majority has indicated that
    ///   it would vote for that server. Receiving and answering a pre-vote request does not change
    ///   the receiver's term, vote or timer.
    /// - **A working leader is protected** (§4.2.3). The leader, and any server that has heard from
    ///   it within the last E, rejects both pre-vote and vote requests, and does not adopt the
    ///   candidate's term.
    /// - **Check-quorum** (§6.2). A leader that has not received replies from a majority for an
    ///   election timeout stops accepting commands and stops sending heartbeats.
    ///
    /// A leader may append no-ops: see [`Applied`]. In part 6D, `peers` lists every server that may
    /// ever be a member. A server that is not in `options.initial` waits until a leader contacts
    /// it.
    fn with_options(
        peers: Vec<ClientEnd>,
        me: usize,
        persister: Arc<Persister>,
        apply: Sender<Applied>,
        options: Options,
    ) -> Self {
        drop((peers, me, persister, apply, options));
        todo!("Part 6A: add `Raft::with_options`, a server with pre-vote and check-quorum")
    }

    /// Part 6B. Starts transferring leadership to `target` (§3.10), and returns immediately.
    ///
    /// The leader stops accepting commands, brings the target's log up to date, and tells the
    /// target to start an election at once. That election skips the pre-vote and overrides the rule
    /// that protects a working leader. Callers learn the outcome from `get_state`. If the target
    /// has not taken over after about an election timeout, the cluster accepts commands again. If
    /// `target` is the leader itself, nothing changes.
    ///
    /// # Errors
    ///
    /// Fails if this server is not the leader, or if `target` is not a voter. The request may also
    /// be refused while another transfer or a membership change is in progress.
    fn transfer_leadership(&self, target: ServerId) -> Result<(), Refused> {
        let _ = target;
        todo!("Part 6B: add `Raft::transfer_leadership`")
    }

    /// Part 6C. Returns a committed index that is at least as high as every index that any server
    /// had applied when the call began (§6.4). Once the service has applied that index, it can
    /// answer a read from its own state. Waiting for that is the caller's job.
    ///
    /// Unlike all other methods, this one blocks while it waits for other servers, and many tasks
    /// may call it concurrently. Reads do not append entries, apart from one no-op per term, and do
    /// not persist anything.
    ///
    /// - The leader confirms with a majority that it is still the leader. Reads that are waiting at
    ///   the same time share these messages. A new leader answers reads even if no command is
    ///   submitted.
    /// - A follower asks the leader for the index.
    /// - If [`Options::max_clock_ratio`] is set, a leader that holds a lease answers without
    ///   contacting other servers (§6.4.1).
    ///
    /// # Errors
    ///
    /// Fails if no leader is known, or if leadership could not be confirmed. The call does not
    /// block forever: it gives up after a few election timeouts, or when its RPC fails.
    fn read_index(&self) -> Result<LogIndex, Refused> {
        todo!("Part 6C: add `Raft::read_index`")
    }

    /// Part 6D. Starts a membership change (§4), and returns immediately.
    ///
    /// As with `start`, `Ok` does not guarantee that the change will be committed. The change is
    /// complete when a non-joint configuration that includes it is delivered as
    /// [`Applied::Configuration`]. Until then, the caller keeps retrying the request on the current
    /// leader.
    ///
    /// You may change voters by joint consensus or one at a time. In the latter case, either refuse
    /// a larger change with [`Refused::OneAtATime`] or take one step towards it. A configuration
    /// may take effect either when it is appended or when it is applied, and must survive restarts
    /// and snapshots. A leader that is no longer a voter steps down so that a voter can take over.
    ///
    /// # Errors
    ///
    /// Fails if this server is not the leader, if it is not ready for another change, or if the
    /// change is invalid. A learner that is unreachable or far behind is not promoted, since the
    /// cluster might have to wait for it (§4.2.1).
    fn change_membership(&self, change: Change) -> Result<(), Refused> {
        drop(change);
        todo!("Part 6D: add `Raft::change_membership`")
    }

    /// Returns the Lab 6 state that `RaftView` does not cover. Like `view`, this method is
    /// optional, does not affect your score, and must not block except to take a lock.
    fn extended_view(&self) -> Option<ExtendedView> {
        None
    }
}

impl<T> Extensions for T {}

/// A part of Lab 6, for [`Extensions::EXTENSIONS`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Extension {
    /// Part 6A: `with_options`.
    PreVote,
    /// Part 6B: `transfer_leadership`.
    Transfer,
    /// Part 6C: `read_index`.
    Reads,
    /// Part 6D: `change_membership`.
    Membership,
}

/// The state of a server's extensions at one instant, for timelines and for `raftd`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ExtendedView {
    /// The configuration that this server uses to count majorities. It is not necessarily
    /// committed.
    pub configuration: Configuration,
    /// If this server is a leader with a lease, the time remaining on that lease, measured by its
    /// own clock.
    pub lease: Option<Duration>,
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A Raft that has only part 6C.
    struct Raft;

    impl Raft {
        const EXTENSIONS: &[Extension] = &[Extension::Reads];

        #[expect(clippy::unused_self, reason = "the lab's interface")]
        fn read_index(&self) -> Result<LogIndex, Refused> {
            Err(Refused::Unconfirmed)
        }
    }

    #[test]
    fn what_is_written_takes_precedence() {
        assert_eq!(Raft::EXTENSIONS, [Extension::Reads]);
        assert_eq!(Raft::read_index(&Raft), Err(Refused::Unconfirmed));
        assert_eq!(Raft::extended_view(&Raft), None);
    }

    #[test]
    #[should_panic(expected = "not yet implemented: Part 6B: ")]
    fn what_is_missing_names_its_part() {
        let _ = Raft::transfer_leadership(&Raft, ServerId(1));
    }
}
