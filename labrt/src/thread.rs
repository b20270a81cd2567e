//! Tasks (simulated threads), with an API modelled on [`std::thread`].
//!
//! A task's stack is 256 KiB by default (see [`Config::stack_size`](crate::sim::Config::stack_size)), an eighth of
//! what a `std` thread gets. [`Builder::stack_size`] gives it more. In a simulation, a stack overflow aborts the whole
//! process with a message that identifies the task, the run and the seed.
//!
//! Outside a run, these functions start and use ordinary OS threads.

mod handle;
mod scope;

use std::any::Any;
use std::fmt;
use std::io;
use std::num::NonZero;
use std::panic::Location;
use std::sync::Arc;

use crate::backend::Job;
use crate::dying;
use crate::foreign;
use crate::guard::Guarded;
use crate::kernel::NodeId;
use crate::mode::{Mode, ask, is_real_time, mode};
use crate::node::{Killed, LiveTask};
use crate::oneshot;
use crate::outside::OsThread;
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
/// If a task of a run panics, the whole run fails, even if the task is never joined.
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
pub fn spawn<F, T>(f: F) -> JoinHandle<T>
where
    F: FnOnce() -> T + Send + 'static,
    T: Send + 'static,
{
    spawn_on(here(), Builder::new(), Location::caller(), f)
}

/// A builder for spawning a task with a name or a larger stack.
#[derive(Debug, Default)]
#[must_use = "a builder does nothing until it spawns"]
pub struct Builder {
    pub(crate) name: Option<Arc<str>>,
    pub(crate) stack_size: Option<usize>,
}

impl Builder {
    /// Creates a builder for an unnamed task with the default stack.
    pub fn new() -> Self {
        Builder::default()
    }

    pub(crate) fn named(name: Arc<str>) -> Self {
        Builder { name: Some(name), stack_size: None }
    }

    /// Names the task. The name appears in failure reports.
    pub fn name(self, name: String) -> Self {
        Builder { name: Some(name.into()), ..self }
    }

    /// Gives the task a stack of at least `size` bytes.
    pub fn stack_size(self, size: usize) -> Self {
        Builder { stack_size: Some(size), ..self }
    }

    /// Spawns a task, like [`spawn`].
    ///
    /// # Errors
    ///
    /// Never fails. It returns a `Result` only to match `std`.
    #[track_caller]
    pub fn spawn<F, T>(self, f: F) -> io::Result<JoinHandle<T>>
    where
        F: FnOnce() -> T + Send + 'static,
        T: Send + 'static,
    {
        Ok(spawn_on(here(), self, Location::caller(), f))
    }
}

/// Returns the caller's node, or `None` outside a run.
#[track_caller]
fn here() -> Option<NodeId> {
    if mode() == Mode::Outside {
        foreign::end_this_thread();
        return None;
    }
    Some(ask(real::current_node, |kernel| kernel.node))
}

/// Spawns a task on `node`, or without one, an OS thread.
pub(crate) fn spawn_on<T, F>(
    node: Option<NodeId>,
    builder: Builder,
    at: &'static Location<'static>,
    f: F,
) -> JoinHandle<T>
where
    F: FnOnce() -> T + Send + 'static,
    T: Send + 'static,
{
    stall::point(BothSides, StallPlace::Before(at));
    let (send, end) = oneshot::channel();
    let thread = Thread::new(builder.name.clone());
    let own = thread.clone();
    // If the new task ends early or never starts, `send` is dropped. Dropping it wakes any task that waits in `join`.
    let body = Guarded::of_task(move || {
        own.adopt();
        send.close_if_abandoned();
        send.send(before_end(f()));
    });
    let os_thread = start(node, builder, at, Box::new(move || body.run_task()));
    let handle = JoinHandle { end, thread, os_thread };
    task::preemption_point_at(StallPlace::After(at));
    handle
}

/// The part of [`spawn_on`] that is compiled once, instead of for every closure.
fn start(
    node: Option<NodeId>,
    builder: Builder,
    at: &'static Location<'static>,
    job: Job,
) -> Option<Arc<OsThread>> {
    let Some(node) = node else { return Some(OsThread::spawn(builder, job)) };
    task::spawn_detached(node, builder, at, job);
    None
}

fn before_end<T>(result: T) -> T {
    stall::point(BothSides, StallPlace::Other("before it ends"));
    result
}

/// Returns the number of cores. In a simulation that is always 4, since a run must not depend on the machine.
///
/// # Errors
///
/// Fails only outside a simulation, as in `std`.
pub fn available_parallelism() -> io::Result<NonZero<usize>> {
    const CORES: NonZero<usize> = NonZero::new(4).unwrap();
    if is_real_time() { std::thread::available_parallelism() } else { Ok(CORES) }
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
    /// Set if this was spawned outside a run.
    os_thread: Option<Arc<OsThread>>,
}

impl<T> JoinHandle<T> {
    /// Waits for the task to finish, and returns its result.
    ///
    /// # Errors
    ///
    /// Returns an error containing [`Killed`] if the task's node was killed before the task finished. Outside a run,
    /// returns the payload if the thread has panicked.
    #[track_caller]
    pub fn join(self) -> Result<T> {
        if let Some(os_thread) = &self.os_thread {
            os_thread.join()?;
        }
        let end = self.end.wait_for(LiveTask::JOIN);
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
