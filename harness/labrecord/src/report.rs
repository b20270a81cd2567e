//! Test verdicts and the main fields of a failure report. Also defines the failure titles and hints that several crates
//! share.

use serde::{Deserialize, Serialize};

/// The failure title for a client operation that misses its deadline.
pub const SLOW_OPERATION: &str = "an operation takes too long";

/// The failure title for a client operation that never returns.
pub const ENDLESS_OPERATION: &str = "an operation does not end";

/// The failure title for a test that reached its virtual time limit.
pub const TOO_LONG: &str = "the test took too long";

/// The failure title for a timeout caused by a lock: one task waited while holding the lock, and so blocked other tasks
/// until the test ran out of time.
pub const LOCKED_WAIT: &str = "a lock is held during a wait";

/// The hint for a lock that blocked other tasks. It is printed after the word "check".
pub const LOCKS_HINT: &str = "which locks a task holds while it waits: release the guard before a call, a send on a \
    channel, or a sleep";

/// The failure title for a run that cannot start any more tasks.
pub const TOO_MANY_TASKS: &str = "too many tasks";

/// The failure title for a stuck task, which the watchdog detects in real time.
pub const STUCK_TASK: &str = "a task is stuck";

/// The failure title for a run that exceeds its heap limit.
pub const TOO_MUCH_MEMORY: &str = "too much memory";

/// The outcome of running one test on one seed: a pass, or the category of the failure.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Verdict {
    /// No violation was found.
    #[default]
    Pass,
    /// A safety property was violated: something happened that must never happen.
    Safety,
    /// A liveness property was violated: the expected progress was not made in time.
    Liveness,
    /// The servers work, but use too many messages or tasks, or too much data or storage.
    Budget,
    /// The lab's code panicked.
    Panic,
    /// Tasks were blocked waiting for each other.
    Deadlock,
    /// A task never returned control to labrt.
    Stuck,
    /// The same seed produced two different runs.
    Nondeterministic,
    /// The tester itself has a bug.
    Tester,
    /// The test process exited, or was killed for exceeding a limit, before it sent a record. Only a supervisor reports
    /// this verdict.
    Missing,
}

/// The core of a failure report: a title and four labelled lines.
///
/// ```text
/// two leaders in one term
///   expected   at most one leader in each term (Raft 5.2, Election Safety)
///   observed   S1 led T7 since 1.840 s, and S4 leads it too at 1.911 s
///   hint       what your server saves before it answers RequestVote (Figure 2)
///   rerun      LAB_SEED=0x5eed cargo test raft_3A::re_election
/// ```
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// A short description of the failure.
    pub title: String,
    /// The rule that was broken.
    pub expected: String,
    /// What was observed.
    #[serde(alias = "happened")]
    pub observed: String,
    /// Where to look for the bug.
    #[serde(alias = "look_at")]
    pub hint: String,
    /// The shell command that reproduces the run.
    #[serde(alias = "again")]
    pub rerun: String,
}
