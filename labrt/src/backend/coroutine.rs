//! The default backend, which runs all tasks of a simulation on one OS thread as `corosensei` stackful coroutines.
//!
//! A coroutine suspends itself through its `Yielder`. A task must be able to suspend deep inside lab code, so a pointer
//! to the yielder is kept in a thread-local instead of being passed down. Using that pointer needs `unsafe` code. This
//! file and `overflow` are the only backend modules that contain `unsafe` code.

use std::cell::Cell;
use std::io;
use std::ptr;

use corosensei::stack::{DefaultStack, Stack as _};
use corosensei::{Coroutine, CoroutineResult, Yielder};
use parking_lot::Mutex;

use super::{DEFAULT_STACK_SIZE, Job, Signal, Step, overflow};
use crate::task;

#[cfg(not(panic = "unwind"))]
compile_error!("a killed task is unwound: this needs panic = \"unwind\"");

thread_local! {
    /// The yielder of the fiber that is running on this thread; null if there is none.
    static YIELDER: Cell<*const Yielder<Signal, ()>> = const { Cell::new(ptr::null()) };
}

pub(crate) struct Fiber {
    coroutine: Coroutine<Signal, (), ()>,
    /// The lowest address of the stack, where its guard page is.
    lowest: usize,
}

impl Fiber {
    /// Creates a fiber that runs `job` on `stack`. It starts at the first [`resume`](Self::resume).
    pub(crate) fn start(stack: DefaultStack, job: Job) -> Self {
        let lowest = stack.limit().get();
        let coroutine = Coroutine::with_stack(stack, move |yielder, first| {
            YIELDER.set(yielder);
            task::run(job, first);
        });
        Fiber { coroutine, lowest }
    }

    #[inline]
    pub(crate) fn resume(&mut self, signal: Signal) -> Step {
        overflow::LOWEST.set(self.lowest);
        let result = self.coroutine.resume(signal);
        YIELDER.set(ptr::null());
        overflow::LOWEST.set(0);
        match result {
            CoroutineResult::Yield(()) => Step::Suspended,
            CoroutineResult::Return(()) => Step::Finished,
        }
    }

    pub(crate) fn recycle(self, stacks: &mut Stacks) {
        stacks.idle.push(self.coroutine.into_stack());
    }
}

/// Suspends the running fiber until it is resumed, and returns the signal that it was resumed with. Returns `None`
/// immediately if no fiber is running on this thread.
#[inline]
#[expect(unsafe_code, reason = "the yielder outlives every call made from inside its fiber")]
pub(crate) fn suspend() -> Option<Signal> {
    let yielder = YIELDER.get();
    // SAFETY: `YIELDER` is set when a fiber starts, and again below each time it resumes. `Fiber::resume`
    // resets it as soon as the fiber stops running. So if it is not null, it points to the yielder of the
    // running fiber; a fiber never changes its OS thread, because `Coroutine` is not `Send`. The yielder
    // lives in the frame at the root of this stack, which exists as long as we run on top of it.
    let signal = unsafe { yielder.as_ref() }?.suspend(());
    YIELDER.set(yielder);
    Some(signal)
}

/// A pool of stacks from finished tasks. Reusing one saves the two system calls that a new stack costs.
pub(crate) struct Stacks {
    size: usize,
    idle: Vec<DefaultStack>,
}

/// Stacks left over from earlier runs, which a later run on any thread can reuse. All have the [`DEFAULT_STACK_SIZE`].
static SHARED: Mutex<Vec<DefaultStack>> = Mutex::new(Vec::new());

/// The maximum number of idle stacks to keep in `SHARED`. Any further stacks are freed.
const KEPT: usize = 512;

impl Stacks {
    pub(crate) fn new(size: usize) -> Self {
        Stacks { size, idle: Vec::new() }
    }

    /// Returns an unused stack, or an error if the OS cannot allocate one.
    pub(crate) fn take(&mut self) -> io::Result<DefaultStack> {
        if let Some(stack) = self.idle.pop() {
            return Ok(stack);
        }
        let shared = if self.size == DEFAULT_STACK_SIZE { SHARED.lock().pop() } else { None };
        shared.map_or_else(|| DefaultStack::new(self.size), Ok)
    }
}

impl Drop for Stacks {
    fn drop(&mut self) {
        if self.size != DEFAULT_STACK_SIZE {
            return;
        }
        let mut shared = SHARED.lock();
        let room = KEPT.saturating_sub(shared.len()).min(self.idle.len());
        shared.extend(self.idle.drain(..room));
    }
}
