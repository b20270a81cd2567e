//! The default backend, which runs all tasks of a simulation on one OS thread as `corosensei` stackful coroutines.
//!
//! A coroutine suspends itself through its `Yielder`. A task must be able to suspend deep inside lab code, so a pointer
//! to the yielder is kept in a thread-local instead of being passed down. Using that pointer needs `unsafe` code.

use std::cell::{Cell, RefCell};
use std::ops::Range;
use std::{io, mem, ptr};

use corosensei::stack::{DefaultStack, Stack as _};
use corosensei::{Coroutine, CoroutineResult, Yielder};
use parking_lot::Mutex;

use super::{DEFAULT_STACK_SIZE, Signal, Step, overflow};

#[cfg(not(panic = "unwind"))]
compile_error!("a killed task is unwound: this needs panic = \"unwind\"");

thread_local! {
    /// The yielder of the fiber that is running on this thread; null if there is none.
    static YIELDER: Cell<*const Yielder<Signal, Step>> = const { Cell::new(ptr::null()) };
    /// The size and the stack of the latest [`run_nested`] call. The tester makes one for every query of a server.
    static SPARE: Cell<Option<(usize, DefaultStack)>> = const { Cell::new(None) };
    /// The stacks of the fibers that were abandoned on this thread, each with the number of bytes that no frame uses.
    static ABANDONED: RefCell<Vec<(Range<usize>, usize)>> = const { RefCell::new(Vec::new()) };
    /// An address below the frames of the fiber that has just been abandoned, or 0.
    static DEPTH: Cell<usize> = const { Cell::new(0) };
}

pub(crate) struct Fiber<T = ()> {
    coroutine: Coroutine<Signal, Step, T>,
    /// The addresses of the stack, starting with its guard page.
    stack: Range<usize>,
}

impl<T: 'static> Fiber<T> {
    /// Creates a fiber that runs `body` on `stack`. It starts at the first [`resume`](Self::resume).
    pub(crate) fn start(stack: DefaultStack, body: impl FnOnce(Signal) -> T + 'static) -> Self {
        let addresses = stack.limit().get()..stack.base().get();
        let coroutine = Coroutine::with_stack(stack, move |yielder, first| {
            YIELDER.set(yielder);
            body(first)
        });
        Fiber { coroutine, stack: addresses }
    }

    #[inline]
    pub(crate) fn resume(&mut self, signal: Signal) -> Step {
        self.advance(signal).as_yield().unwrap_or(Step::Finished)
    }

    #[inline]
    fn advance(&mut self, signal: Signal) -> CoroutineResult<Step, T> {
        let (yielder, lowest) = (YIELDER.get(), overflow::LOWEST.replace(self.stack.start));
        #[cfg(windows)]
        grow_stack();
        let result = self.coroutine.resume(signal);
        YIELDER.set(yielder);
        overflow::LOWEST.set(lowest);
        result
    }

    pub(crate) fn recycle(self, stacks: &mut Stacks) {
        stacks.idle.push(self.coroutine.into_stack());
    }

    /// Forgets an unfinished fiber. Its stack stays valid, since scoped tasks may borrow from it.
    pub(crate) fn leak(self) {
        let depth = DEPTH.take();
        let unused = if self.stack.contains(&depth) { depth - self.stack.start } else { 0 };
        ABANDONED.with_borrow_mut(|stacks| stacks.push((self.stack.clone(), unused)));
        mem::forget(self.coroutine);
    }
}

/// Gives back the pages of abandoned stacks, and with them their mappings, of which a process can have only about 65,000.
/// Call this when all of a run's tasks have ended. The addresses stay reserved, because a stack may hold pinned values.
pub(crate) fn release_abandoned_stacks() {
    for (stack, unused) in ABANDONED.take() {
        super::count_leak(release(stack, unused));
    }
}

/// Returns what the stack still costs, in bytes.
#[cfg(unix)]
#[expect(unsafe_code, reason = "corosensei can only unmap a whole stack")]
fn release(stack: Range<usize>, unused: usize) -> usize {
    const PAGE_TABLES: usize = 1024;
    let mut limit = libc::rlimit { rlim_cur: libc::RLIM_INFINITY, rlim_max: 0 };
    // SAFETY: the only pointer is to the live local `limit`.
    let page = unsafe {
        libc::getrlimit(libc::RLIMIT_AS, &raw mut limit);
        usize::try_from(libc::sysconf(libc::_SC_PAGESIZE)).unwrap_or(usize::MAX)
    };
    // The grader limits the address space, which the runs of a single seed could fill. Elsewhere a hole is the greater
    // evil, since it keeps neighbouring stacks from sharing a mapping.
    let is_limited = limit.rlim_cur != libc::RLIM_INFINITY;
    let hole = if is_limited { unused / page * page } else { 0 };
    let (start, length) = (stack.start + hole, stack.len() - hole);
    let flags = libc::MAP_FIXED | libc::MAP_ANONYMOUS | libc::MAP_PRIVATE;
    // SAFETY: the two ranges make up the mapping of a stack that no task can use any more, and the hole holds no value.
    // An OS thread that still borrows from the stack gets a segmentation fault, which the book warns of.
    unsafe {
        libc::mmap(start as _, length, libc::PROT_NONE, flags, -1, 0);
        if hole > 0 {
            libc::munmap(stack.start as _, hole);
        }
    }
    if is_limited { length } else { PAGE_TABLES }
}

#[cfg(not(unix))]
fn release(_stack: Range<usize>, _unused: usize) -> usize {
    super::RESIDENT
}

/// Runs `f` on a separate stack, as part of the calling task. Returns `None` if `f` is [abandoned](super::abandon).
///
/// If the OS has no stack, `f` runs on the caller's, and can be abandoned only together with the caller.
pub(crate) fn run_nested<T: 'static>(
    stack_size: usize,
    f: impl FnOnce() -> T + 'static,
) -> Option<T> {
    let spare = SPARE.take().filter(|(size, _)| *size == stack_size).map(|(_, stack)| Ok(stack));
    let Ok(stack) = spare.unwrap_or_else(|| Stacks::new(stack_size).take()) else {
        return Some(f());
    };
    let mut fiber = Fiber::start(stack, move |_| f());
    let mut signal = Signal::Run;
    loop {
        match fiber.advance(signal) {
            CoroutineResult::Yield(Step::Suspended) => signal = super::switch(),
            CoroutineResult::Yield(_) => break fiber.leak(),
            CoroutineResult::Return(value) => {
                if let Some((size, stack)) =
                    SPARE.replace(Some((stack_size, fiber.coroutine.into_stack())))
                {
                    Stacks::new(size).idle.push(stack);
                }
                return Some(value);
            }
        }
    }
    None
}

/// Suspends the running fiber until it is resumed, and returns the signal that it was resumed with. Returns `None`
/// immediately if no fiber is running on this thread.
#[inline]
#[expect(unsafe_code, reason = "the yielder outlives every call made from inside its fiber")]
pub(crate) fn suspend(step: Step) -> Option<Signal> {
    #[cfg(windows)]
    grow_stack();
    let yielder = YIELDER.get();
    // SAFETY: `YIELDER` is set when a fiber starts, and again below each time it resumes. `Fiber::resume`
    // restores it as soon as the fiber stops running. So if it is not null, it points to the yielder of the
    // running fiber; a fiber never changes its OS thread, because `Coroutine` is not `Send`. The yielder
    // lives in the frame at the root of this stack, which exists as long as we run on top of it.
    let signal = unsafe { yielder.as_ref() }?.suspend(step);
    YIELDER.set(yielder);
    Some(signal)
}

/// Touches the stack that a switch is about to use. corosensei saves the stack's limit first, so if the switch itself
/// grew the stack, it would restore an outdated limit. An unwind from beyond that limit ends the process.
#[cfg(windows)]
#[inline(never)]
pub(super) fn grow_stack() {
    // Enough for the switch's own frames in an unoptimized build, and less than a page, so that one store suffices.
    let mut room = [const { mem::MaybeUninit::<u8>::uninit() }; 2048];
    room[0].write(0);
    std::hint::black_box(&mut room);
}

pub(crate) fn is_running() -> bool {
    !YIELDER.get().is_null()
}

/// Leaves the running fiber for good. Returns if no fiber is running on this thread.
#[inline(never)] // this frame must lie below those of the fiber's own code
pub(crate) fn abandon() {
    let marker = 0_u8;
    DEPTH.set(ptr::from_ref(&marker).addr());
    suspend(Step::Abandoned);
}

/// A pool of stacks from finished tasks. Reusing one saves the two system calls that a new stack costs.
pub(crate) struct Stacks {
    size: usize,
    idle: Vec<DefaultStack>,
}

/// Stacks left over from earlier runs, which a later run on any thread can reuse. All have the [`DEFAULT_STACK_SIZE`].
/// No run waits for this lock, since it might then [give way](crate::foreign_locks) because of another run's timing.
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
        let shared = SHARED.try_lock().filter(|_| self.size == DEFAULT_STACK_SIZE);
        shared.and_then(|mut shared| shared.pop()).map_or_else(|| DefaultStack::new(self.size), Ok)
    }
}

impl Drop for Stacks {
    fn drop(&mut self) {
        let shared = SHARED.try_lock().filter(|_| self.size == DEFAULT_STACK_SIZE);
        let Some(mut shared) = shared else { return };
        let room = KEPT.saturating_sub(shared.len()).min(self.idle.len());
        shared.extend(self.idle.drain(..room));
    }
}
