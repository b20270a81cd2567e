//! Hints that several tests share. Each completes "check".

/// If no leader is elected although a majority could.
pub const ELECTION_WITH_PRE_VOTE: &str = "when a pre-vote is granted: a server protects its leader \
    only for an election timeout after it last heard from it, and neither a request for a pre-vote \
    nor its own timeout renews that; that a yes counts even if the voter's term is older; and that \
    a majority of pre-votes starts a real election";

/// If a term rises, or an election is delayed, although no pre-vote has succeeded.
pub const ASKING_CHANGES_NOTHING: &str = "that every election begins with a pre-vote, even after \
    one that failed; and that asking for a pre-vote or granting it changes no term, no vote, no \
    timer of the voter, and not the time at which it last heard from a leader; and that a leader \
    grants none";

/// If a leader with a majority is deposed.
pub const PROTECTED: &str = "who grants a pre-vote: neither the leader itself, nor a server that \
    has heard from it within the shortest election timeout; and that the term in a request for a \
    pre-vote is never adopted";

/// If commands stay refused after a transfer that failed.
pub const TRANSFER_ENDS: &str = "that a leader gives up a transfer after about an election \
    timeout, whatever else it does meanwhile, and then accepts commands again";

/// If a majority of the voters makes no progress.
pub const WHO_DECIDES: &str = "that majorities are those of the voters, not of all members or all \
    peers; that a server answers requests whatever its own configuration says; and where a server \
    takes its configuration from, after a deletion, a snapshot or a restart";

/// If a server acts on another configuration than its log gives it.
pub const WRONG_CONFIGURATION: &str = "where a server takes its configuration from: when entries \
    are deleted, when it takes or installs a snapshot, and when it restarts";

/// If servers decide without a majority of the voters.
pub const WHO_COUNTS: &str = "who counts towards a majority: no learner, no removed server, the \
    server itself only in the sets that it belongs to, and in a joint configuration each set \
    separately, even a set of one";

/// If no leader is elected after a change was interrupted.
pub const MAY_CAMPAIGN: &str = "who may campaign: every voter of its latest configuration, and a \
    server that an uncommitted configuration removes; that a candidate asks the voters of both \
    sets; that servers grant votes whatever their own configuration says; and where a server takes \
    its configuration from, after a deletion, a snapshot or a restart";
