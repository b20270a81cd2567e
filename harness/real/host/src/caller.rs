//! The client for which a thread works, so that a clerk stops retrying when that client has left.
//!
//! The lab's clerk has no way to be cancelled. So its next call unwinds, and the clerk is dropped. A clerk that makes
//! its calls from other tasks cannot be stopped in this way, and finishes its operation.

use std::cell::RefCell;
use std::panic::{self, AssertUnwindSafe};
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::socket::Backlog;

/// A command is given this time even if its client has left: some close their side as soon as they have sent it.
const GRACE: Duration = Duration::from_millis(500);

/// The error of a command that was given up. It may still take effect.
#[derive(Debug)]
pub(crate) struct Left;

struct Caller {
    backlog: Arc<Backlog>,
    since: Instant,
}

thread_local! {
    static CALLER: RefCell<Option<Caller>> = const { RefCell::new(None) };
}

/// Runs `work` for the client of a connection.
pub(crate) fn on_behalf<T>(backlog: &Arc<Backlog>, work: impl FnOnce() -> T) -> Result<T, Left> {
    CALLER.set(Some(Caller { backlog: Arc::clone(backlog), since: Instant::now() }));
    let result = panic::catch_unwind(AssertUnwindSafe(work));
    CALLER.set(None);
    match result {
        Ok(value) => Ok(value),
        Err(payload) if payload.is::<Left>() => Err(Left),
        Err(payload) => panic::resume_unwind(payload),
    }
}

/// Returns `true` inside [`on_behalf`].
pub(crate) fn is_waiting() -> bool {
    CALLER.with_borrow(Option::is_some)
}

/// Unwinds to [`on_behalf`] if the client has left.
pub(crate) fn stop_if_left() {
    let has_left = |caller: &Caller| caller.since.elapsed() > GRACE && caller.backlog.is_closed();
    if CALLER.with_borrow(|caller| caller.as_ref().is_some_and(has_left)) {
        panic::resume_unwind(Box::new(Left));
    }
}
