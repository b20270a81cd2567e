//! Platform-specific context switching. A backend runs each task as a *fiber*: a coroutine or an OS thread with a
//! separate stack, so that the task can be suspended in the middle of a call.
//!
//! The interface is deliberately small: start a fiber, resume it with a [`Signal`], suspend the running fiber, reuse a
//! finished fiber's stack, or abandon a fiber. The higher layers (scheduling, time and waiting) are the same for every
//! backend.

#[cfg(coroutines)]
mod coroutine;
#[cfg(coroutines)]
mod overflow;
#[cfg(coroutines)]
pub(crate) mod panics;
mod threads;

/// Without coroutines, each task has its own thread, and so its own count of unwinds.
#[cfg(not(coroutines))]
pub(crate) mod panics {
    pub(crate) fn take() -> usize {
        0
    }

    pub(crate) fn restore(_unwinds: usize) {}
}

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::{io, thread};

#[cfg(coroutines)]
pub(crate) use coroutine::{release_abandoned_stacks, run_nested};

use crate::guard::IN_SOLUTION;
use crate::mode::{Mode, mode};
use crate::sim::Backend;
use crate::{dying, real};

/// The default size of a task's stack, in bytes. This only reserves address space: untouched pages use no memory.
pub(crate) const DEFAULT_STACK_SIZE: usize = 256 * 1024;

/// Roughly what an abandoned stack costs if its pages cannot be given back, in bytes.
const RESIDENT: usize = 32 * 1024;

static LEAKED: AtomicU64 = AtomicU64::new(0);

/// Estimates how many bytes this process has lost to the stacks of abandoned tasks.
pub fn leaked_by_stacks() -> u64 {
    LEAKED.load(Relaxed)
}

fn count_leak(bytes: usize) {
    LEAKED.fetch_add(bytes as u64, Relaxed);
}

/// The reason why a suspended task was resumed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Signal {
    /// The scheduler picked the task to run next. For a task that is stuck unwinding, this means that it must give up.
    Run,
    /// The task must unwind, because its node was killed or the run is over.
    Kill,
}

/// The outcome of resuming a fiber.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Step {
    /// The fiber called [`suspend`], and can be resumed again.
    Suspended,
    /// The fiber's job has ended.
    Finished,
    /// The fiber called [`abandon`], and must not be resumed.
    Abandoned,
}

/// The body of a task, which [`task::run`](crate::task::run) runs.
pub(crate) type Job = Box<dyn FnOnce() + Send>;

/// A run's pool of stacks or worker threads, from which it creates fibers.
pub(crate) enum Fibers {
    #[cfg(coroutines)]
    Coroutines(coroutine::Stacks),
    Threads(threads::Workers),
}

/// A task with its own stack.
pub(crate) enum Fiber {
    #[cfg(coroutines)]
    Coroutine(coroutine::Fiber),
    Thread(threads::Fiber),
}

impl Fibers {
    pub(crate) fn new(backend: Backend, stack_size: usize) -> Self {
        match backend {
            #[cfg(coroutines)]
            Backend::Coroutines => Fibers::Coroutines(coroutine::Stacks::new(stack_size)),
            #[cfg(not(coroutines))]
            Backend::Coroutines => Fibers::Threads(threads::Workers::new(stack_size)),
            Backend::Threads => Fibers::Threads(threads::Workers::new(stack_size)),
        }
    }

    /// Creates a fiber for `job`, which runs when the fiber is first resumed. If the OS cannot allocate a stack,
    /// returns the job along with the error.
    pub(crate) fn start(&mut self, job: Job) -> Result<Fiber, (io::Error, Job)> {
        match self {
            #[cfg(coroutines)]
            Fibers::Coroutines(stacks) => match stacks.take() {
                Ok(stack) => Ok(Fiber::Coroutine(coroutine::Fiber::start(stack, |first| {
                    crate::task::run(job, first);
                }))),
                Err(problem) => Err((problem, job)),
            },
            Fibers::Threads(workers) => workers.start(job).map(Fiber::Thread),
        }
    }

    /// Makes the stack of a finished fiber available to the next one.
    pub(crate) fn recycle(&mut self, fiber: Fiber) {
        match (self, fiber) {
            #[cfg(coroutines)]
            (Fibers::Coroutines(stacks), Fiber::Coroutine(fiber)) => fiber.recycle(stacks),
            (Fibers::Threads(workers), Fiber::Thread(fiber)) => workers.recycle(fiber),
            #[cfg(coroutines)]
            _ => unreachable!("a run has fibers of one kind"),
        }
    }
}

impl Fiber {
    /// Runs the fiber until it suspends or finishes.
    #[inline]
    pub(crate) fn resume(&mut self, signal: Signal) -> Step {
        match self {
            #[cfg(coroutines)]
            Fiber::Coroutine(fiber) => fiber.resume(signal),
            Fiber::Thread(fiber) => fiber.resume(signal),
        }
    }

    /// Leaks a fiber that cannot be unwound. Dropping it would force it to unwind, or abort the process.
    pub(crate) fn leak(self) {
        match self {
            #[cfg(coroutines)]
            Fiber::Coroutine(fiber) => fiber.leak(),
            Fiber::Thread(fiber) => drop(fiber),
        }
    }
}

/// Suspends the running task, and returns the signal that it is later resumed with. Must be called by a task.
#[inline]
pub(crate) fn suspend() -> Signal {
    // `IN_SOLUTION` is a thread-local, but coroutines share one thread, so save this task's value across the switch.
    let entry = IN_SOLUTION.take();
    let signal = if thread::panicking() { dying::switch_while_unwinding(switch) } else { switch() };
    IN_SOLUTION.set(entry);
    signal
}

/// Returns `true` if the caller runs on a fiber, and not on the scheduler's stack.
pub(crate) fn is_on_a_fiber() -> bool {
    threads::is_worker() || cfg_select! { coroutines => coroutine::is_running(), _ => false }
}

#[inline]
fn switch() -> Signal {
    #[cfg(coroutines)]
    if let Some(signal) = coroutine::suspend(Step::Suspended) {
        return signal;
    }
    threads::suspend(Step::Suspended)
}

/// Leaves the innermost [`run_nested`] call for good, or ends the task if there is none.
pub(crate) fn abandon() -> ! {
    #[cfg(coroutines)]
    coroutine::abandon();
    if mode() == Mode::Real {
        real::abandon_thread();
    }
    count_leak(RESIDENT);
    threads::suspend(Step::Abandoned);
    unreachable!("an abandoned fiber is never resumed")
}

/// Without coroutines, `f` cannot be abandoned separately from its task.
#[cfg(not(coroutines))]
pub(crate) fn run_nested<T>(_stack_size: usize, f: impl FnOnce() -> T) -> Option<T> {
    Some(f())
}

#[cfg(not(coroutines))]
pub(crate) fn release_abandoned_stacks() {}

/// Installs a handler that reports which task overflowed its stack before the process aborts.
pub(crate) fn install_overflow_handler() {
    #[cfg(coroutines)]
    overflow::install();
}
