//! What stands in for a run on a thread that belongs to none, such as that of a plain `#[test]`.
//!
//! There, threads, time and random numbers behave as they do in std. The waits are those of the [real engine](crate::real).
//! A thread that was started from inside a run is not outside it, but [foreign].

use std::any::Any;
use std::cell::RefCell;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::{Arc, LazyLock};
use std::thread;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rand::SeedableRng as _;

use crate::backend::Job;
use crate::foreign;
use crate::kernel::{ORIGIN, to_nanos};
use crate::rand::Rng;
use crate::thread::{Builder, Thread};

/// When the clock read [`ORIGIN`].
static STARTED: LazyLock<Instant> = LazyLock::new(Instant::now);

/// Returns the reading of the clock, in nanoseconds.
#[track_caller]
pub(crate) fn now() -> u64 {
    foreign::end_this_thread();
    ORIGIN + to_nanos(STARTED.elapsed())
}

/// Returns the wall-clock time at which the clock will read `nanos`.
pub(crate) fn to_wall(nanos: u64) -> Instant {
    *STARTED + Duration::from_nanos(nanos.saturating_sub(ORIGIN))
}

/// Returns a new generator with an unpredictable seed.
pub(crate) fn rng() -> Rng {
    foreign::end_this_thread();
    Rng::seed_from_u64(RandomState::new().hash_one(()))
}

/// Calls `f` with this thread's handle, if it has one yet, and its name. Returns `None` if the thread is exiting.
#[track_caller]
pub(crate) fn with_handle<R>(
    f: impl FnOnce(&mut Option<Thread>, &Option<Arc<str>>) -> R,
) -> Option<R> {
    thread_local! {
        static HANDLE: RefCell<Option<Thread>> = const { RefCell::new(None) };
    }
    foreign::end_this_thread();
    let name = thread::current().name().map(Arc::from);
    HANDLE.try_with(|handle| f(&mut handle.borrow_mut(), &name)).ok()
}

/// An OS thread that both its handle and its scope may wait for.
#[derive(Debug)]
pub(crate) struct OsThread(Mutex<Ending>);

#[derive(Debug)]
struct Ending {
    /// `None` once the thread has ended.
    running: Option<thread::JoinHandle<()>>,
    /// The thread's panic, until `join` takes it.
    panic: Option<Box<dyn Any + Send>>,
}

impl OsThread {
    /// # Panics
    ///
    /// Panics if the OS cannot start a thread.
    pub(crate) fn spawn(Builder { name, stack_size }: Builder, job: Job) -> Arc<OsThread> {
        let mut builder = thread::Builder::new();
        if let Some(name) = name {
            builder = builder.name(name.to_string());
        }
        if let Some(size) = stack_size {
            builder = builder.stack_size(size);
        }
        let spawned = builder.spawn(move || {
            foreign::exempt_this_thread();
            job();
        });
        let running = Some(spawned.expect("failed to spawn thread"));
        Arc::new(OsThread(Mutex::new(Ending { running, panic: None })))
    }

    fn wait(&self) {
        let mut ending = self.0.lock();
        if let Some(thread) = ending.running.take() {
            ending.panic = thread.join().err();
        }
    }

    /// Waits for the thread to end. Only the first caller gets its panic.
    pub(crate) fn join(&self) -> thread::Result<()> {
        self.wait();
        self.0.lock().panic.take().map_or(Ok(()), Err)
    }
}

/// The threads of a [scope](crate::thread::scope).
#[derive(Debug, Default)]
pub(crate) struct OsThreads(Mutex<Vec<Arc<OsThread>>>);

impl OsThreads {
    pub(crate) fn spawn(&self, builder: Builder, job: Job) -> Arc<OsThread> {
        let thread = OsThread::spawn(builder, job);
        self.0.lock().push(Arc::clone(&thread));
        thread
    }

    /// Waits for all threads, and for those that they add. Returns `true` if one that nobody has joined has panicked.
    pub(crate) fn join_all(&self) -> bool {
        let mut ended = Vec::new();
        while let Some(thread) = { self.0.lock().pop() } {
            thread.wait();
            ended.push(thread);
        }
        // Only now, since one thread may join another.
        ended.iter().any(|thread| thread.join().is_err())
    }
}
