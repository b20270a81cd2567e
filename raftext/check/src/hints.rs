//! Hints that instructors can use in their own tests. Reports print each one after the word
//! "check".
//!
//! Most of these hints list several possible causes. The built-in tests avoid such broad hints, and leave that advice
//! to the book's symptom reference.

/// The hint to use when a majority could elect a leader, but does not.
pub const ELECTION_WITH_PRE_VOTE: &str = "that a server refuses pre-votes only for an \
     election timeout after it last heard from a leader: nothing else extends that \
     period\ncheck that a majority of pre-votes, even from older terms, starts an election";

/// The hint to use when no pre-vote has succeeded, yet a server's term rises or an election is delayed.
pub const ASKING_CHANGES_NOTHING: &str = "that every election begins with a pre-vote, even after \
    one that failed\ncheck that a pre-vote changes no term, vote or timer, and that a leader \
    grants none";

/// The hint to use when a leader is deposed even though it can reach a majority.
pub const PROTECTED: &str = "that neither the leader nor a server that has heard from it \
     within the shortest election timeout grants a pre-vote, and that the term in a pre-vote \
     request is never adopted";

/// The hint to use when a leader keeps refusing commands after a failed transfer.
pub const TRANSFER_ENDS: &str = "that a leader gives up a transfer after about an election \
    timeout, whatever else it does meanwhile, and then accepts commands again";

/// The hint to use when a majority of the voters makes no progress.
pub const WHO_DECIDES: &str = "that only voters count towards a majority, and that a server \
     answers requests regardless of its own configuration\ncheck which configuration applies \
     after log truncation, a snapshot or a restart";

/// The hint to use when a server's configuration does not match its log.
pub const WRONG_CONFIGURATION: &str = "that a server's configuration follows its log: it must \
     roll back when entries are deleted, even after a restart, and be stored in snapshots";

/// The hint to use when servers commit an entry or elect a leader without a majority of the voters.
pub const WHO_COUNTS: &str = "who counts towards a majority: learners and removed servers \
     never do, and a server counts itself only in sets that it belongs to. A joint \
     configuration needs a majority of each set, even a set of one";

/// The hint to use when no leader is elected after an interrupted membership change.
pub const MAY_CAMPAIGN: &str = "that every voter campaigns, even one that an uncommitted \
     configuration removes, and asks the voters of both sets\ncheck that a server votes \
     regardless of its configuration, and that its configuration follows its log";
