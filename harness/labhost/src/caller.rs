//! Tracks which client the current thread is serving, so that a clerk stops retrying when that client disconnects.
//!
//! The lab's clerk does not support cancellation. To stop the clerk, the host unwinds the thread's stack at the clerk's
//! next RPC, and unwinding drops the clerk. A clerk that makes its RPCs from other tasks cannot be stopped this way, so
//! it runs its operation to completion.
//!
//! Nor is a write stopped once one of its requests has gone unanswered. That request could still reach a leader, after
//! later writes. If the clerk completes the write first, the service discards the request as a duplicate.

use std::cell::{Cell, RefCell};
use std::panic::{self, AssertUnwindSafe};
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::socket::Backlog;

/// How long a command may run even if its client has disconnected. Some clients close their side of the connection
/// right after sending a command.
const GRACE: Duration = Duration::from_millis(500);

/// The error for a command that was abandoned because its client disconnected. It may still take effect.
#[derive(Debug)]
pub(crate) struct Left;

struct Caller {
    backlog: Arc<Backlog>,
    since: Instant,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Writing {
    No,
    Yes,
    WithLostReply,
}

thread_local! {
    static WRITING: Cell<Writing> = const { Cell::new(Writing::No) };
    static CALLER: RefCell<Option<Caller>> = const { RefCell::new(None) };
}

/// Runs `work` on behalf of a connection's client. Returns `Left` if the client's disconnection cancelled the work.
pub(crate) fn on_behalf<T>(backlog: &Arc<Backlog>, work: impl FnOnce() -> T) -> Result<T, Left> {
    CALLER.set(Some(Caller { backlog: Arc::clone(backlog), since: Instant::now() }));
    let result = panic::catch_unwind(AssertUnwindSafe(work));
    CALLER.set(None);
    WRITING.set(Writing::No);
    match result {
        Ok(value) => Ok(value),
        Err(payload) if payload.is::<Left>() => Err(Left),
        Err(payload) => panic::resume_unwind(payload),
    }
}

/// Returns `true` if the current thread is inside [`on_behalf`], which means that a client is waiting for it.
pub(crate) fn is_waiting() -> bool {
    CALLER.with_borrow(Option::is_some)
}

/// Runs the part of a client's work that may change the data.
pub(crate) fn writing<T>(write: impl FnOnce() -> T) -> T {
    WRITING.set(Writing::Yes);
    let result = write();
    WRITING.set(Writing::No);
    result
}

/// Records that this thread has sent a request, and got no reply.
pub(crate) fn note_lost_reply() {
    if WRITING.get() == Writing::Yes {
        WRITING.set(Writing::WithLostReply);
    }
}

/// Unwinds to [`on_behalf`] if the client has disconnected, and its work can be abandoned.
pub(crate) fn stop_if_left() {
    let has_left = |caller: &Caller| caller.since.elapsed() > GRACE && caller.backlog.is_closed();
    if WRITING.get() != Writing::WithLostReply
        && CALLER.with_borrow(|caller| caller.as_ref().is_some_and(has_left))
    {
        stop();
    }
}

/// Unwinds to [`on_behalf`].
pub(crate) fn stop() -> ! {
    panic::resume_unwind(Box::new(Left))
}
