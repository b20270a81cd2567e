//! The coverage conditions of Lab 2: what the tester must observe for a pass to count.

use std::collections::BTreeSet;

use kvcheck::{History, Output};
use kvsrv::PutError::{Maybe, WrongVersion};
use labworld::{Premise, World};

/// The key that lock tests write while they hold a lock. It is the only key that they use directly.
pub(crate) const GUARDED: &str = "guarded";

pub(crate) const SHARED: Premise =
    Premise::that("a clerk reads a value that another clerk has written");

pub(crate) const ACCEPTED: Premise = Premise::that("a put returns Ok");

pub(crate) const REJECTED: Premise = Premise::that("a put returns WrongVersion");

pub(crate) const IN_DOUBT: Premise = Premise::that("a put returns Maybe after its reply was lost");

/// A put was answered although one of its messages was lost. In part 2B, the put must come from the lock itself. The
/// test's puts to `GUARDED` do not meet this condition.
pub(crate) const RESENT: Premise = Premise::new(
    "a put is answered after a message was lost",
    "that puts are sent to the server, and sent again after a call without a reply",
);

pub(crate) const HANDED_OVER: Premise = Premise::new(
    "a waiting client learns from the server that a lock was released",
    "that the state of a lock is in the server, and that acquire reads it until the lock is free",
);

pub(crate) const CONTENDED: Premise = Premise::new(
    "a client acquires a lock that another is waiting for",
    "that acquire asks the server, and blocks while another handle holds the lock",
);

pub(crate) const CUT_OFF: Premise = Premise::new(
    "a client is cut off while it acquires or releases a lock",
    "that acquire and release use the server",
);

/// Records the coverage conditions that a run's operations meet.
pub(crate) fn witness_history(world: &World, history: &History) {
    let puts = history.operations().iter().filter(|operation| operation.op.put.is_some());
    let writers: BTreeSet<&str> = puts.map(|put| &*put.client).collect();

    for operation in history.operations().iter().filter(|operation| operation.op.key != GUARDED) {
        let Some(answer) = operation.output() else { continue };
        match answer.output {
            Output::Get(Some(_)) if !writers.contains(&*operation.client) => world.witness(SHARED),
            Output::Put(Ok(())) => world.witness(ACCEPTED),
            Output::Put(Err(WrongVersion)) => world.witness(REJECTED),
            Output::Put(Err(Maybe)) => world.witness(IN_DOUBT),
            _ => {}
        }
        if operation.op.put.is_some() && answer.traffic.replies < answer.traffic.requests {
            world.witness(RESENT);
        }
    }
}
