//! Blocking operations for the real engine, which uses OS threads and the wall clock.
//!
//! Each task has *kill channels*, and killing the task disconnects one of them. A task waits with a `crossbeam` select
//! that includes these channels, unless it is paused or waiting for a lock. A killed task therefore wakes immediately,
//! and unwinds with the same payload as in a simulation.

use std::any::Any;
use std::panic;
use std::thread;

use crossbeam_channel::{
    Receiver, RecvTimeoutError, Select, SelectedOperation, SendTimeoutError, Sender, TryRecvError,
};

use super::node::Never;
use super::with;
use crate::dying;
use crate::foreign;
use crate::mode::{Mode, mode};
use crate::task::Unwinding;
use crate::time::Instant;

/// Unwinds this task if it was killed, and blocks while its node is paused. Outside a run, unwinds a foreign thread.
#[track_caller]
pub(crate) fn checkpoint() {
    if mode() == Mode::Outside {
        return foreign::end_this_thread();
    }
    if dying::is_unwinding() {
        return;
    }
    let (killed, paused) = with(|context| {
        context.last_panic = None; // it was caught
        let killed = context.nodes.iter().any(|node| !node.is_alive());
        context.has_unwound |= killed;
        let node = context.node();
        (killed, node.is_paused().then(|| node.clone()))
    });
    if killed {
        panic::resume_unwind(Box::new(Unwinding));
    }
    if let Some(node) = paused {
        node.wait_while_paused();
        checkpoint();
    }
}

pub(crate) fn yield_now() {
    checkpoint();
    thread::yield_now();
}

/// Returns the channels that disconnect when this task is killed: one for its own node, and one for each node that it
/// has entered with `Node::run`.
pub(crate) fn kills() -> Vec<Receiver<Never>> {
    if mode() == Mode::Outside {
        return Vec::new();
    }
    with(|context| context.nodes.iter().map(|node| node.killed.clone()).collect())
}

/// Waits until one of the channel operations registered by `add` is ready, and returns it. The caller must complete the
/// operation.
///
/// Returns `None` if the deadline passes first, or if no operation is ready and the caller is dying. If the
/// task is killed, this function unwinds.
pub(crate) fn select<'s>(
    kills: &'s [Receiver<Never>],
    deadline: Option<Instant>,
    add: impl FnOnce(&mut Select<'s>),
) -> Option<SelectedOperation<'s>> {
    checkpoint();
    let mut select = Select::new();
    add(&mut select);
    if dying::is_dying() {
        return select.try_select().ok();
    }
    let first_kill = kills.iter().map(|killed| select.recv(killed)).min();
    let chosen = match deadline {
        None => select.select(),
        Some(deadline) => select.select_deadline(deadline.to_wall()).ok()?,
    };
    match first_kill.and_then(|first| chosen.index().checked_sub(first)) {
        None => Some(chosen),
        Some(kill) => {
            let _disconnected = chosen.recv(&kills[kill]);
            if thread::panicking() {
                dying::fail_unfinished();
            }
            checkpoint(); // unwinds, because the task has been killed
            None
        }
    }
}

/// A type-erased message. Erasing the type lets the channel code be compiled once, instead of in every crate and for
/// every message type.
pub(crate) type Parcel = Box<dyn Any + Send>;

pub(crate) fn recv(
    receiver: &Receiver<Parcel>,
    deadline: Option<Instant>,
) -> Result<Parcel, RecvTimeoutError> {
    checkpoint();
    match receiver.try_recv() {
        Ok(message) => return Ok(message),
        Err(TryRecvError::Disconnected) => return Err(RecvTimeoutError::Disconnected),
        Err(TryRecvError::Empty) => {}
    }
    match select(&kills(), deadline, |select| _ = select.recv(receiver)) {
        Some(chosen) => chosen.recv(receiver).map_err(|_| RecvTimeoutError::Disconnected),
        None => Err(RecvTimeoutError::Timeout),
    }
}

pub(crate) fn send(
    sender: &Sender<Parcel>,
    message: Parcel,
    deadline: Option<Instant>,
) -> Result<(), SendTimeoutError<Parcel>> {
    checkpoint();
    match select(&kills(), deadline, |select| _ = select.send(sender)) {
        Some(chosen) => {
            chosen.send(sender, message).map_err(|e| SendTimeoutError::Disconnected(e.0))
        }
        None => Err(SendTimeoutError::Timeout(message)),
    }
}

/// Waits until `signal` is disconnected. Returns early if the caller is dying.
pub(crate) fn wait_for_end(signal: &Receiver<Never>) {
    if let Some(chosen) = select(&kills(), None, |select| _ = select.recv(signal)) {
        let _disconnected = chosen.recv(signal);
    }
}

/// Waits until the deadline. Without a deadline, waits until the task is killed.
pub(crate) fn wait_until(deadline: Option<Instant>) {
    select(&kills(), deadline, |_| ());
}
