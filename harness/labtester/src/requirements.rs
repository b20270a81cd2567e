//! Requirements: rules that every run checks, but that cost points only in the tests dedicated to them.
//!
//! A dedicated test passes its requirement to [`Cluster::enforce`](crate::Cluster::enforce). Other graded tests only
//! print a warning if the requirement is violated. See [`Requirement`].

pub use labworld::Requirement;

/// The first leader's term is at least 1.
pub const FIRST_TERM: Requirement = Requirement::new("the first term", "3A::initial_election");

/// A follower does not start an election just after hearing from its leader.
pub const ELECTION_TIMER: Requirement =
    Requirement::new("the election timer", "-- 3A still_follows");

/// `start` returns promptly, without waiting for the network or the apply channel.
pub const PROMPT_START: Requirement =
    Requirement::new("a prompt start", "heartbeats_commit_no_stale_entries");

/// A command on the apply channel carries the term of its log entry.
pub const APPLIED_TERM: Requirement =
    Requirement::new("the term of what is applied", "3B::generated_runs");

/// A server does not deliver a command twice, unless it has restarted in between.
///
/// In a test whose service takes snapshots, a violation always fails the test instead of just causing a warning. The Go
/// tests are equally strict.
pub const APPLIED_ONCE: Requirement = Requirement::new("a single delivery", "3B::generated_runs");

/// A restarted server applies its log again from the beginning.
///
/// In a test whose service takes snapshots, a violation always fails the test instead of just causing a warning. The Go
/// tests are equally strict.
pub const APPLIED_AGAIN: Requirement =
    Requirement::new("applying after a restart", "acknowledged_entries_survive_a_crash");

/// A snapshot on the apply channel carries the term of the last entry that it includes.
pub const SNAPSHOT_TERM: Requirement =
    Requirement::new("the term of a snapshot", "a_snapshot_has_the_term_of_its_last_entry");

/// A snapshot is saved to the persister within 100 ms after `snapshot` returns.
pub const PROMPT_SAVE: Requirement =
    Requirement::new("a prompt save", "a_snapshot_is_saved_immediately");

/// A service takes no snapshots if `max_raft_state` is `None`.
pub const NO_NEEDLESS_SNAPSHOT: Requirement = Requirement::new("no needless snapshot", "4A::basic");
