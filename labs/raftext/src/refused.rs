use raftapi::{NotLeader, ServerId};

/// The reason why a server refused a request. A refused request has no effect.
///
/// The tests treat all variants alike, except for [`Refused::OneAtATime`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Refused {
    /// This server does not believe that it is the leader.
    #[error(transparent)]
    NotLeader(#[from] NotLeader),
    /// A leadership transfer or a membership change is in progress, or the leader has not yet
    /// committed an entry from its current term. Retry later.
    #[error("the leader is busy with an election, a transfer or another change; try again")]
    Busy,
    /// Leadership was not confirmed by a majority in time. Retry, possibly on another server.
    #[error("no majority has confirmed the leader in time")]
    Unconfirmed,
    /// This learner cannot become a voter until it has caught up. Retry later.
    #[error("{0} has not caught up with the leader")]
    Lagging(ServerId),
    /// This implementation adds or removes only one voter at a time (§4.1). Split the request into
    /// smaller changes.
    #[error("only one voter can be added or removed at a time")]
    OneAtATime,
    /// The request is invalid in the leader's configuration. The string gives the reason.
    #[error("{0}")]
    Invalid(&'static str),
}
