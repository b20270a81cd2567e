//! The titles of failures that get a specialized explanation. The tester uses these constants to raise the failures,
//! and the failure analysis uses them to recognize the failures.

/// A leader was replaced although nothing was wrong with it.
pub const NEEDLESS_ELECTION: &str = "a needless election";
/// Elections keep happening, one after another.
pub const TERM_KEEPS_CHANGING: &str = "the term keeps changing";
/// `start` refused a command on the leader.
pub const COMMAND_REFUSED: &str = "a leader refused a command";
/// Agreement on a command takes longer than necessary.
pub const SLOW_AGREEMENT: &str = "agreement is slow";
/// Agreement on a command takes longer than necessary when commands arrive continuously.
pub const SLOW_UNDER_LOAD: &str = "agreement is slow under load";
/// The test reached its virtual time limit.
pub const TOO_LONG: &str = crate::report::TOO_LONG;
/// A server skipped an index, or applied one twice.
pub const APPLY_OUT_OF_ORDER: &str = "apply out of order";
/// No server was elected in time.
pub const NO_LEADER: &str = "no leader";
/// Only one server's log was up to date enough to win an election, but that server was not elected in time.
pub const ONLY_CANDIDATE_LOSES: &str = "the only server that can win is not elected";
/// Connected servers stay in different terms.
pub const TERMS_DIFFER: &str = "servers disagree on the term";
/// A command was not committed in time.
pub const NO_AGREEMENT: &str = "no agreement";
/// A command was not applied, although the leader did not change.
pub const NOT_APPLIED: &str = "an accepted command was not applied";
/// Heartbeats alone do not bring a follower's log up to date.
pub const FOLLOWER_BEHIND: &str = "a follower does not catch up without a new command";
/// A client completed too few operations.
pub const LITTLE_PROGRESS: &str = "a client makes little progress";
/// A server restarted in an older term.
pub const TERM_FORGOTTEN: &str = "a term was forgotten in a crash";
/// A server restarted without its vote.
pub const VOTE_FORGOTTEN: &str = "a vote was forgotten in a crash";
/// A server restarted with an older snapshot.
pub const SNAPSHOT_LOST: &str = "a snapshot was lost in a crash";
/// A service's snapshot did not reach the disk.
pub const SNAPSHOT_NOT_SAVED: &str = "a snapshot was not saved";
/// A crash of all servers could lose an applied entry.
pub const ENTRY_NOT_ON_DISKS: &str = "an applied entry is lost if a majority restarts";
/// A majority of servers, restarted from copies of their disks, elected a second leader for the same term.
#[doc(hidden)]
pub const VOTE_NOT_ON_DISKS: &str = "a term gets a second leader if a majority restarts";
