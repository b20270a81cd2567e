//! A task's identity, and parking.

use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use crate::mode::{Mode, ask, mode};
use crate::sync::{Condvar, Mutex};
use crate::{local, outside, real};

/// A handle to a task.
#[derive(Clone)]
pub struct Thread(Arc<Shared>);

#[derive(Default)]
struct Shared {
    name: Option<Arc<str>>,
    id: OnceLock<ThreadId>,
    is_unparked: Mutex<bool>,
    unparked: Condvar,
}

/// Identifies a task within its run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct ThreadId(u64);

#[derive(Default)]
struct LastId(AtomicU64);

// No method panics while it holds the lock.
impl std::panic::UnwindSafe for Thread {}
impl std::panic::RefUnwindSafe for Thread {}

impl Thread {
    pub(super) fn new(name: Option<Arc<str>>) -> Self {
        Thread(Arc::new(Shared { name, ..Shared::default() }))
    }

    /// Makes this the handle of the running task.
    pub(super) fn adopt(self) {
        with_own(|own, _| *own = Some(self.clone()));
    }

    /// Returns the name of the task, if it has one.
    pub fn name(&self) -> Option<&str> {
        self.0.name.as_deref()
    }

    /// Returns the task's ID.
    pub fn id(&self) -> ThreadId {
        // Far above the IDs of any run.
        static LAST_OUTSIDE: LastId = LastId(AtomicU64::new(1 << 32));
        *self.0.id.get_or_init(|| {
            let last = local::of_labrt::<LastId>();
            ThreadId(last.as_deref().unwrap_or(&LAST_OUTSIDE).0.fetch_add(1, Relaxed) + 1)
        })
    }

    /// Ends the task's current or next [`park`].
    #[track_caller]
    pub fn unpark(&self) {
        *self.0.is_unparked.lock() = true;
        self.0.unparked.notify_one();
    }
}

impl fmt::Debug for Thread {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Thread").field("name", &self.0.name).finish()
    }
}

/// Calls `f` with the running task's handle, if it has one yet, and its name. Returns `None` in an event.
#[track_caller]
fn with_own<R>(f: impl Fn(&mut Option<Thread>, &Option<Arc<str>>) -> R) -> Option<R> {
    if mode() == Mode::Outside {
        return outside::with_handle(f);
    }
    ask(
        || Some(real::with_handle(&f)),
        |kernel| kernel.current_mut().map(|task| f(&mut task.handle, &task.name)),
    )
}

/// Drops the running task's handle while the kernel is not borrowed, so that its `Condvar` does not count as leaked.
pub(crate) fn release_handle() {
    drop(with_own(|own, _| own.take()));
}

/// Returns a handle to the running task.
#[track_caller]
pub fn current() -> Thread {
    let own = with_own(|own, name| own.get_or_insert_with(|| Thread::new(name.clone())).clone());
    own.unwrap_or_else(|| Thread::new(None))
}

/// Blocks until the task is [unparked](Thread::unpark). Returns at once if it has been unparked since
/// it last parked.
#[track_caller]
pub fn park() {
    let own = current().0;
    let mut is_unparked = own.is_unparked.lock();
    own.unparked.wait_while(&mut is_unparked, |is_unparked| !*is_unparked);
    *is_unparked = false;
}

/// Like [`park`], but blocks for at most `timeout`.
#[track_caller]
pub fn park_timeout(timeout: Duration) {
    let own = current().0;
    let mut is_unparked = own.is_unparked.lock();
    own.unparked.wait_while_for(&mut is_unparked, |is_unparked| !*is_unparked, timeout);
    *is_unparked = false;
}
