//! The Lab 6 coverage conditions: what must happen in a test for a pass to count. See also
//! [`labtester::premises`].

pub use labtester::premises::{SNAPSHOT_INSTALLED, TWO_LEADERS_COMMIT};
use labworld::Premise;

/// A coverage condition of part 6A, met when [`look_for_pre_vote`](crate::ExtCluster::look_for_pre_vote) isolates a
/// follower and the follower's term does not change.
pub const PRE_VOTE: Premise = Premise::new(
    "a follower that is cut off asks for votes, keeps its term, and returns without an election",
    "that a server asks for pre-votes within 1.3 s of its last heartbeat, and raises its term only \
     after a majority has said yes (dissertation 9.6)",
);

/// A coverage condition of part 6A, met during [`expect_to_give_up`](crate::ExtCluster::expect_to_give_up). The leader
/// must accept commands at first, and then stop accepting them.
pub const LEADER_GIVES_UP: Premise = Premise::new(
    "a leader accepts commands, and stops after it has lost its majority",
    "that a leader accepts commands until no majority has answered it for an election timeout \
     (dissertation 6.2)",
);

/// A coverage condition of part 6A, met when two servers advance by several terms while the third is cut off.
pub const TERMS_APART: Premise =
    Premise::that("two servers hold several elections while the third is away");

/// A coverage condition of part 6A, met when a server becomes a candidate while a reply to its pre-vote is delayed.
pub const CANDIDATE_CUT_OFF: Premise =
    Premise::that("a server begins an election while a reply to its pre-vote is late");

/// A coverage condition of part 6B, met when a transfer in [`expect_transfer`](crate::ExtCluster::expect_transfer)
/// takes at most 300 ms.
pub const PROMPT_TAKEOVER: Premise =
    Premise::that("the target of a transfer takes over within 300 ms");

/// A coverage condition of parts 6B and 6C, met when a leader accepts a transfer to a server that has just crashed.
pub const FUTILE_TRANSFER: Premise = Premise::new(
    "a leader accepts a transfer to a target that has just failed",
    "when transfer_leadership refuses: the leader cannot know yet that the target has failed",
);

/// A coverage condition of part 6B, met when the target of a transfer raises its term within 300 ms.
pub const TARGET_CAMPAIGNS: Premise =
    Premise::that("the target of a transfer begins an election within 300 ms");

/// A coverage condition of part 6C. The tester issues reads at the end of a test, and the condition is met if those
/// reads add no log entries.
pub const READS_OUTSIDE_THE_LOG: Premise = Premise::new(
    "a leader answers reads, and its log does not grow",
    "that heartbeats confirm a read, and not a new entry: a leader needs only one entry of its \
     term (dissertation 6.4)",
);

/// A coverage condition of part 6C, met when a [`read_index`](crate::ExtCluster::read_index) call returns an index
/// within 350 ms.
///
/// Without this condition, a leader could avoid stale reads just by waiting. It could delay each answer long enough to
/// find out whether it has been deposed.
pub const PROMPT_READ: Premise = Premise::new(
    "a read is answered within 350 ms",
    "that a leader answers as soon as a majority has replied to requests that it sent after the \
     read arrived, and does not wait for time to pass (dissertation 6.4)",
);

/// A coverage condition of part 6C, met when a new leader answers a read before it has been given a command.
pub const NEW_LEADER_READS: Premise = Premise::new(
    "a new leader answers a read before it gets a command",
    "that a leader commits a no-op if it has no entry of its term, and answers reads from then on \
     (dissertation 6.4)",
);

/// A coverage condition of part 6C, met when [`write_behind`](crate::ExtCluster::write_behind) commits a command at a
/// new leader and then starts a read at the old one.
pub const READ_AT_OLD_LEADER: Premise =
    Premise::that("a new leader commits a command, and the old one is then asked for a read");

/// A coverage condition of part 6C, met when [`read_index`](crate::ExtCluster::read_index) returns an index even though
/// its server received no message during the call.
pub const READ_FROM_LEASE: Premise = Premise::new(
    "a leader answers a read from its lease, without waiting for a message",
    "that a leader uses a lease if max_clock_ratio is set, and that the replies of a majority \
     renew it (dissertation 6.4.1)",
);

/// A coverage condition of parts 6C and 6D, met when one of the [clients](crate::Clients) reads a value that a client
/// has written.
pub const CLIENTS_SERVED: Premise =
    Premise::that("a client of the tester's service reads a value that a client has written");

/// A coverage condition of part 6D. At the end of a test that requests a membership change, the tester changes the
/// voters once more. The condition is met when the new voters commit without any other server.
pub const NEW_VOTERS_DECIDE: Premise =
    Premise::that("the voters change, and a bare majority of the new ones commits");

/// A coverage condition of part 6D, met when [`expect_change_to`](crate::ExtCluster::expect_change_to) removes the
/// leader from the voters.
pub const LEADER_REMOVED: Premise = Premise::new(
    "the server that leads is removed from the voters",
    "what a leader does if the new voters do not include it (dissertation 4.2.2)",
);

/// A coverage condition of part 6D, met when [`expect_members_to_follow`](crate::ExtCluster::expect_members_to_follow)
/// submits a command and a learner applies it.
pub const LEARNER_FOLLOWS: Premise = Premise::new(
    "a learner applies a command",
    "that a leader sends its log to learners as well (dissertation 4.2.1)",
);

/// A coverage condition of part 6D, met when a learner's promotion is committed before that learner has applied it.
pub const PROMOTION_MISSED: Premise = Premise::new(
    "a promotion is delivered before the promoted learner has applied it",
    "that a change is complete once majorities have stored it, without waiting for all members",
);
