//! Hints that both the tester and the timeline analysis can add to a report. Both use the same text, so that a report
//! does not give the same advice twice. Each hint is printed after the word "check".

/// The hint for a server that starts an election although it has a leader.
pub const HEEDS_LEADER: &str = "what resets the election timer (5.2): any request from the current leader, even a \
    rejected one, and no matter whom this server voted for. A candidate that receives one becomes a follower";

/// The hint for a newly elected leader that sends no heartbeats.
pub const FIRST_HEARTBEAT: &str = "what a server does each time it wins an election (5.2): it \
    sends heartbeats immediately, and starts or wakes whatever repeats them, even if it has led \
    before";

/// The hint for a server that becomes leader without a majority of the votes.
#[doc(hidden)]
pub const COUNTED_VOTES: &str = "which votes a candidate counts (5.2): a majority of all servers, each once, in the \
    term that it asked for. If it never campaigned in this term, did it stay leader when its term rose? If a reply's \
    term differs from its request's, why did that voter grant the vote?";

/// The hint for a snapshot that is delivered to the service out of order.
#[doc(hidden)]
pub const SNAPSHOT_ORDER: &str = "the order on the apply channel (7): one task sends \
    commands and snapshots. A snapshot is delivered only if it is ahead of what was applied, and \
    the next command is the one after it";
