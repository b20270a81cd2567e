//! Tasks (simulated threads), with an API modelled on [`std::thread`].
//!
//! A task's stack is 256 KiB by default (see [`Config::stack_size`](crate::sim::Config::stack_size)), an eighth of
//! what a `std` thread gets. Keep large arrays on the heap, and avoid deep recursion. In a simulation, a stack
//! overflow aborts the whole process with a message that identifies the task, the run and the seed.

mod handle;
mod scope;

use std::any::Any;
use std::fmt;
use std::io;
use std::panic::Location;
use std::sync::Arc;

use crate::dying;
use crate::guard::Guarded;
use crate::kernel::NodeId;
use crate::mode::ask;
use crate::node::Killed;
use crate::oneshot;
use crate::real;
use crate::stall::{self, StallPlace, StallPoints::BothSides};
use crate::task;

pub use crate::time::sleep;
pub(crate) use handle::release_handle;
pub use handle::{Thread, ThreadId, current, park, park_timeout};
pub use scope::{Scope, ScopedJoinHandle, scope};

/// The result of [`JoinHandle::join`]: the task's return value, or the reason why it ended early.
pub type Result<T> = std::result::Result<T, Box<dyn Any + Send>>;

/// Spawns a new task on the caller's node.
///
/// If the task panics, the whole run fails, even if the task is never joined.
///
/// ```
/// # labrt::sim::run(labrt::sim::Config::with_seed(1), || {
/// use labrt::thread;
///
/// let task = thread::spawn(|| 6 * 7);
/// assert_eq!(task.join().unwrap(), 42);
/// # }).result.unwrap();
/// ```
#[track_caller]
pub fn spawn<T, F>(f: F) -> JoinHandle<T>
where
    F: FnOnce() -> T + Send + 'static,
    T: Send + 'static,
{
    spawn_on(here(), None, Location::caller(), f)
}

/// A builder for spawning a named task. The name appears in failure reports.
#[derive(Debug, Default)]
pub struct Builder {
    name: Option<Arc<str>>,
}

impl Builder {
    /// Creates a builder with no task name set.
    pub fn new() -> Self {
        Builder::default()
    }

    /// Names the task.
    #[must_use]
    pub fn name(self, name: String) -> Self {
        Builder { name: Some(name.into()) }
    }

    /// Spawns a task, like [`spawn`].
    ///
    /// # Errors
    ///
    /// Never fails. It returns a `Result` only to match [`std::thread::Builder::spawn`].
    #[track_caller]
    pub fn spawn<T, F>(self, f: F) -> io::Result<JoinHandle<T>>
    where
        F: FnOnce() -> T + Send + 'static,
        T: Send + 'static,
    {
        Ok(spawn_on(here(), self.name, Location::caller(), f))
    }
}

impl crate::ext::BuilderExt for Builder {
    fn spawn_scoped<'scope, T: Send + 'scope>(
        self,
        scope: &'scope Scope<'scope, '_>,
        f: impl FnOnce() -> T + Send + 'scope,
    ) -> io::Result<ScopedJoinHandle<'scope, T>> {
        Ok(scope.spawn_named(self.name, f))
    }
}

#[track_caller]
fn here() -> NodeId {
    ask(real::current_node, |kernel| kernel.node)
}

pub(crate) fn spawn_on<T, F>(
    node: NodeId,
    name: Option<Arc<str>>,
    at: &'static Location<'static>,
    f: F,
) -> JoinHandle<T>
where
    F: FnOnce() -> T + Send + 'static,
    T: Send + 'static,
{
    stall::point(BothSides, StallPlace::Before(at));
    let (send, end) = oneshot::channel();
    let thread = Thread::new(name.clone());
    let handle = JoinHandle { end, thread: thread.clone() };
    // If the new task ends early or never starts, `send` is dropped. Dropping it wakes any task that waits in `join`.
    let body = Guarded::of_task(move || {
        thread.adopt();
        send.close_if_abandoned();
        send.send(before_end(f()));
    });
    task::spawn_detached(node, name, at, Box::new(move || body.run_task()));
    task::preemption_point_at(StallPlace::After(at));
    handle
}

fn before_end<T>(result: T) -> T {
    stall::point(BothSides, StallPlace::Other("before it ends"));
    result
}

/// Yields to the scheduler.
pub fn yield_now() {
    task::yield_now();
    dying::stop();
}

/// Returns `true` if the task is unwinding because of a panic, or if the caller is a destructor that runs because its
/// node was [killed](crate#node-lifecycle).
pub fn panicking() -> bool {
    dying::is_unwinding()
}

/// An owned permission to join a task. Dropping it detaches the task.
pub struct JoinHandle<T> {
    end: oneshot::Receiver<T>,
    thread: Thread,
}

impl<T> JoinHandle<T> {
    /// Waits for the task to finish, and returns its result.
    ///
    /// # Errors
    ///
    /// Returns an error containing [`Killed`] if the task's node was killed before the task finished.
    #[track_caller]
    pub fn join(self) -> Result<T> {
        let end = self.end.wait_for("a task to end");
        end.ok_or_else(|| Box::new(Killed) as _)
    }

    /// Returns `true` if the task has finished.
    #[track_caller]
    pub fn is_finished(&self) -> bool {
        stall::after_nonblocking(
            self.end.is_closed() && (self.end.has_value() || !dying::must_stop()),
        )
    }

    /// Returns a handle to the task.
    pub fn thread(&self) -> &Thread {
        &self.thread
    }
}

impl<T> fmt::Debug for JoinHandle<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("JoinHandle").field("thread", &self.thread).finish_non_exhaustive()
    }
}
