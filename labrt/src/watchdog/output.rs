//! Detects blocked output, so that a task waiting on a slow reader, such as a pager, is not reported as stuck.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// The number of calls to [`while_writing`] in progress. It is global, because all runs share the process's output.
static WRITERS: AtomicUsize = AtomicUsize::new(0);

/// Calls `write`, which writes harness output and may block indefinitely if the reader is slow. The watchdog does not
/// report the task as stuck while it is blocked there.
#[track_caller]
pub fn while_writing(write: impl FnOnce()) {
    crate::harness_only!("sim::while_writing");
    WRITERS.fetch_add(1, Relaxed);
    write();
    WRITERS.fetch_sub(1, Relaxed);
}

/// Returns `true` if a task may currently be blocked writing output.
pub(super) fn is_backed_up() -> bool {
    WRITERS.load(Relaxed) > 0 || print_would_block()
}

#[cfg(unix)]
#[expect(unsafe_code, reason = "std cannot ask whether a write would block")]
fn print_would_block() -> bool {
    [libc::STDOUT_FILENO, libc::STDERR_FILENO].into_iter().any(|fd| {
        let mut stream = libc::pollfd { fd, events: libc::POLLOUT, revents: 0 };
        // SAFETY: the pointer refers to the local `stream`, which outlives the call, and the count of entries is 1.
        unsafe { libc::poll(&raw mut stream, 1, 0) == 0 }
    })
}

/// Always returns `false`, because Windows has no documented API for checking whether a write would block.
#[cfg(not(unix))]
fn print_would_block() -> bool {
    false
}
