use raftapi::{NotLeader, ServerId};

/// Why a server did not do what it was asked. The request has had no effect.
///
/// The tests distinguish only [`Refused::OneAtATime`] from the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Refused {
    /// This server does not believe that it is the leader.
    #[error(transparent)]
    NotLeader(#[from] NotLeader),
    /// A transfer or a change is in progress, or the leader has not committed an entry of its
    /// term yet. Ask again later.
    #[error("the leader is busy with an election, a transfer or another change; try again")]
    Busy,
    /// No majority has confirmed the leader in time. Ask again, perhaps another server.
    #[error("no majority has confirmed the leader in time")]
    Unconfirmed,
    /// This learner cannot become a voter before it has caught up. Ask again later.
    #[error("{0} has not caught up with the leader")]
    Lagging(ServerId),
    /// This Raft adds or removes only one voter in a change (§4.1). Ask for smaller changes.
    #[error("only one voter can be added or removed at a time")]
    OneAtATime,
    /// The request makes no sense in the leader's configuration, for this reason.
    #[error("{0}")]
    Invalid(&'static str),
}
