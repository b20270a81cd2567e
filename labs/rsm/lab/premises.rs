//! The coverage conditions of parts 4C and 4D: what the tester must observe for a pass to count.

use labworld::Premise;

// Part 4C.

pub(crate) const SUBMIT_SUCCEEDS: Premise =
    Premise::that("a call of submit returns the output of its operation");

pub(crate) const CALLS_OVERLAP: Premise = Premise::new(
    "a call of submit succeeds although another has begun on the same server",
    "that several calls can wait at the same time",
);

pub(crate) const TWO_SERVERS_SUCCEED: Premise =
    Premise::that("calls of submit succeed on two different servers");

pub(crate) const CALL_IS_STRANDED: Premise = Premise::new(
    "a call of submit waits on a leader that is disconnected",
    "that submit waits for its entry",
);

pub(crate) const LOG_IS_REPLAYED: Premise = Premise::new(
    "a restarted server executes an operation of its earlier life again",
    "that the apply loop executes every command that Raft delivers",
);

pub(crate) const RESTORED_AT_START: Premise =
    Premise::that("a restarted server restores the snapshot in its persister");

pub(crate) const RESTORED_FROM_RAFT: Premise =
    Premise::that("a server that is behind restores another server's snapshot");

// Part 4D.

pub(crate) const PUT_ACKNOWLEDGED: Premise = Premise::that("a put returns Ok");

pub(crate) const PUT_REJECTED: Premise = Premise::that("a put returns an error");

pub(crate) const PUTS_RACE: Premise = Premise::new(
    "puts of two clients for the same version of a key are answered",
    "that a server serves several clients at the same time",
);

pub(crate) const ANSWERED_DESPITE_LOSS: Premise = Premise::new(
    "an operation is answered although one of its calls got no reply",
    "that the clerk sends its request again",
);

pub(crate) const TWO_LEADERS_ANSWER: Premise =
    Premise::that("operations are answered under two different leaders");

pub(crate) const READ_AFTER_RESTART: Premise =
    Premise::that("after a put, all servers restart, and a get is answered");

pub(crate) const RESTART_FROM_SNAPSHOT: Premise = Premise::new(
    "a server restarts from a snapshot",
    "that the server passes max_raft_state on to its layer, which takes snapshots",
);

pub(crate) const PUT_OUTLIVES_LEADER: Premise = Premise::new(
    "a put is still waiting when its leader is disconnected",
    "that a put is answered only after it is committed",
);
