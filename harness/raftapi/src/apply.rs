use crate::{LogIndex, ServerId, Term};

/// A message from Raft to its service: a committed command or a snapshot.
///
/// Each instance of Raft delivers its messages in log order, without gaps or repetitions. The command at
/// index i is followed by the command at i+1, or by a snapshot that covers more than i. The first message is
/// the command that follows the snapshot in the [`Persister`](crate::Persister) (index 1 if there is none), or
/// a newer snapshot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ApplyMsg {
    /// A committed command. All servers apply the same command at the same index.
    Command {
        /// The index of the command in the log.
        index: LogIndex,
        /// The term in which the leader received the command. If index and term match those that `start`
        /// returned, this is the command that was passed to `start`. If only the index matches, another
        /// command has taken its place.
        term: Term,
        /// The bytes that were passed to `start`.
        command: Vec<u8>,
    },
    /// A snapshot, which replaces the entire state of the service (Raft §7).
    Snapshot {
        /// The last index that the snapshot covers. The next command has the index after it.
        index: LogIndex,
        /// The term of the entry at `index`.
        term: Term,
        /// The bytes that the service passed to `snapshot`.
        data: Vec<u8>,
    },
}

/// The error returned by `start` on a server that does not believe it is the leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub struct NotLeader {
    /// The leader, if this server knows of one. May be out of date.
    pub leader: Option<ServerId>,
}

impl std::fmt::Display for NotLeader {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.leader {
            Some(leader) => write!(f, "not the leader; try {leader}"),
            None => write!(f, "not the leader; none is known"),
        }
    }
}
