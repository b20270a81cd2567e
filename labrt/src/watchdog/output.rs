//! Tells a task that waits for the reader of its output, such as a pager, from one that is stuck.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// The number of calls to [`while_writing`] in progress. It covers all runs, since they share the output.
static WRITERS: AtomicUsize = AtomicUsize::new(0);

/// Runs a write of the harness that may block for as long as its reader likes.
#[track_caller]
pub fn while_writing(write: impl FnOnce()) {
    crate::harness_only!("sim::while_writing");
    WRITERS.fetch_add(1, Relaxed);
    write();
    WRITERS.fetch_sub(1, Relaxed);
}

/// Returns `true` if a task may be waiting to write right now.
pub(super) fn is_backed_up() -> bool {
    WRITERS.load(Relaxed) > 0 || print_would_block()
}

#[cfg(unix)]
#[expect(unsafe_code, reason = "std cannot ask whether a write would block")]
fn print_would_block() -> bool {
    [libc::STDOUT_FILENO, libc::STDERR_FILENO].into_iter().any(|fd| {
        let mut stream = libc::pollfd { fd, events: libc::POLLOUT, revents: 0 };
        // SAFETY: the pointer points to one live local.
        unsafe { libc::poll(&raw mut stream, 1, 0) == 0 }
    })
}

/// Windows has no documented call for this.
#[cfg(not(unix))]
fn print_would_block() -> bool {
    false
}
