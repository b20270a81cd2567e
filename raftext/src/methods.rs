use std::sync::Arc;
use std::time::Duration;

use labrpc::ClientEnd;
use labrt::channel::Sender;
use raftapi::{LogIndex, Persister, ServerId};

use crate::{Applied, Change, Configuration, Options, Refused};

/// The functions that Lab 6 adds to `Raft`. Below, E is your shortest election timeout.
///
/// Every type has this trait, and its functions only report that they are not written yet. A
/// function of the same name in `impl Raft` takes precedence, so a program that imports the trait
/// compiles with any Raft. Such a program must name the type, as in `Raft::read_index(&raft)`: a
/// method call on an `Arc<Raft>` would find the trait first.
pub trait Extensions: Sized {
    /// The parts that are written. The tests ignore this; `raftd` offers only what is listed.
    const EXTENSIONS: &'static [Extension] = &[];

    /// Part 6A. Starts or restarts a server like `Raft::new`, but with all extensions that are
    /// written. All servers of a cluster are created by the same constructor.
    ///
    /// - **Pre-vote** (§9.6). A server raises its term only after a majority has said that it would
    ///   vote for it. Asking and answering change no term, vote or timer of the server asked.
    /// - **A working leader is protected** (§4.2.3). The leader, and a server that has heard from
    ///   it within E, grant neither a pre-vote nor a vote, and do not adopt the candidate's term.
    /// - **Check-quorum** (§6.2). A leader that no majority has answered for an election timeout
    ///   stops accepting commands and sending heartbeats.
    ///
    /// A leader may append no-ops: see [`Applied`]. In part 6D, `peers` lists every server that
    /// may ever be a member. One that is not in `options.initial` waits until a leader calls it.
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

    /// Part 6B. Begins to hand the leadership to `target` (§3.10), and returns immediately.
    ///
    /// The leader refuses commands, brings the target's log up to date, and tells it to start an
    /// election now, without a pre-vote and in spite of the leader's protection. `get_state` shows
    /// the outcome. If the target has not taken over after about an election timeout, the cluster
    /// accepts commands again. If `target` is the leader itself, nothing changes.
    ///
    /// # Errors
    ///
    /// If this server is not the leader, or `target` is not a voter. During another transfer or a
    /// change of membership, the request may be refused as well.
    fn transfer_leadership(&self, target: ServerId) -> Result<(), Refused> {
        let _ = target;
        todo!("Part 6B: add `Raft::transfer_leadership`")
    }

    /// Part 6C. Returns a committed index that is at least as high as every index that any server
    /// had applied when the call began (§6.4). Once the service has applied that index, it can
    /// answer a read from its own state. Waiting for that is the caller's job.
    ///
    /// Unlike all other methods, this one waits for other servers, and many tasks may call it at
    /// the same time. Reads append no entries, apart from one no-op in a term, and save nothing.
    ///
    /// - The leader asks a majority whether it still leads. Reads that wait together share these
    ///   messages. A new leader answers even if no command is started.
    /// - A follower asks the leader.
    /// - With [`Options::max_clock_ratio`], a leader that holds a lease asks nobody (§6.4.1).
    ///
    /// # Errors
    ///
    /// If no leader is known, or none could be confirmed. The call does not wait forever: it gives
    /// up after a few election timeouts, or when its RPC fails.
    fn read_index(&self) -> Result<LogIndex, Refused> {
        todo!("Part 6C: add `Raft::read_index`")
    }

    /// Part 6D. Begins a change of the configuration (§4), and returns immediately.
    ///
    /// Like `start`, `Ok` promises nothing. The change is complete when a configuration that has
    /// it and is not joint is delivered as [`Applied::Configuration`]. Until then the caller
    /// repeats its request, to whichever server leads.
    ///
    /// Voters may change by joint consensus, or one at a time. In the second case, a request for a
    /// larger change is refused with [`Refused::OneAtATime`], or makes one step towards it. A
    /// configuration may take effect when it is appended, or when it is applied. It survives
    /// restarts and snapshots. A leader that is no longer a voter gives way to one that is.
    ///
    /// # Errors
    ///
    /// If this server is not the leader, is not ready for another change, or finds the change
    /// invalid. A learner that is unreachable or far behind is not promoted, since the cluster
    /// might have to wait for it (§4.2.1).
    fn change_membership(&self, change: Change) -> Result<(), Refused> {
        drop(change);
        todo!("Part 6D: add `Raft::change_membership`")
    }

    /// Returns the state that a `RaftView` has no place for. Like `view`, this is optional, waits
    /// for nothing but a lock, and changes no points.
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
    /// The configuration by which this server counts majorities. It may not be committed.
    pub configuration: Configuration,
    /// On a leader that holds a lease: how much of it is left, by this server's clock.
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
