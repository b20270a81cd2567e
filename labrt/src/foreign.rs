//! Detects *foreign threads*: threads started with `std::thread::spawn` from inside a run. The simulation cannot
//! control such a thread, so the run fails as soon as the thread calls labrt.
//!
//! The difficulty is finding out which run started the thread. On Linux, the thread's name identifies the run: an
//! unnamed thread inherits its parent's name, and each run's thread has a unique name. Names do not help on other
//! systems, without `/proc`, or with the threads backend.
//!
//! A thread whose run is unknown is called a *stray*. [`tracing_strays`] identifies the run by repeating the suspected
//! runs one at a time. Until then, the stray works as if it were [outside a run](crate::outside).

use std::cell::{Cell, OnceCell};
use std::fs;
use std::panic::{self, Location};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use parking_lot::{Mutex, RwLock};

use crate::foreign_locks;
use crate::place::file_line;
use crate::sim::{Failure, FailureKind};
use crate::watchdog::Progress;

/// The active runs in this process, each with the name of its thread.
static RUNS: Mutex<Vec<(String, Arc<Progress>)>> = Mutex::new(Vec::new());

/// Each run's thread is named with this prefix and a unique number.
const PREFIX: &str = "run ";

/// How long to wait after a failed run for a foreign thread to make its first labrt call. Virtual time does not wait
/// for such a thread, so the run may have failed only because the thread had not done its work yet.
const GRACE: Duration = Duration::from_millis(100);

/// The name of every task thread in the threads backend.
pub(crate) const WORKER: &str = "simulation";

/// The number of stray threads seen in this process. A stray is a foreign thread whose run could not be identified.
static STRAYS: AtomicU64 = AtomicU64::new(0);

/// The name of the run that `tracing_strays` is currently repeating, if any. That run executes alone, so it must have
/// started any foreign thread that appears in the meantime.
static SUSPECT: Mutex<Option<String>> = Mutex::new(None);

/// Keeps other runs from executing while [`tracing_strays`] repeats a run. That function takes a read lock for a run's
/// first attempt, and the write lock for the repeat.
static TURNS: RwLock<()> = RwLock::new(());

thread_local! {
    /// `true` if this thread is a stray (a foreign thread from an unknown run) that appeared during `tracing_strays`.
    /// Such a thread's panic message is not printed, because the run's failure report will be more useful.
    pub(crate) static IS_TRACED: Cell<bool> = const { Cell::new(false) };
    /// `true` while this thread is repeating a run in isolation, to find out whether that run starts a foreign thread.
    static REPEATS: Cell<bool> = const { Cell::new(false) };
    /// The run that started this thread, if it is known.
    static RUN: OnceCell<Option<String>> = const { OnceCell::new() };
}

/// Records that this thread, which has just started, was not started from inside a run.
pub(crate) fn exempt_this_thread() {
    RUN.with(|run| drop(run.set(None)));
}

/// Calls `play` to perform a run. If a stray thread appears during the run, calls `play` again in isolation.
///
/// A stray is a thread that some unknown run started with `std::thread::spawn`, and that then called labrt. The rerun
/// waits until no other call to this function is in progress, so any new stray must come from the rerun.
///
/// A run is also repeated if another test has [disturbed](foreign_locks) it. If the first attempt failed and the rerun
/// passes, the first attempt's failure is returned.
#[track_caller]
pub fn tracing_strays<T>(play: impl Fn() -> T, has_failed: impl Fn(&T) -> bool) -> T {
    // After a failed run, this function may wait briefly for a stray thread to appear. Waiting after every failure
    // would slow down shrinking and sweeps. So until a stray has been seen, it waits only after the first failure. On
    // Linux it skips even that wait, because a thread's name usually identifies its run.
    static HAS_WAITED: AtomicBool = AtomicBool::new(cfg!(target_os = "linux"));

    crate::harness_only!("sim::tracing_strays");
    let play = || foreign_locks::undisturbed(&play, &has_failed);
    let shared = TURNS.read();
    let before = STRAYS.load(Relaxed);
    let has_stray = || STRAYS.load(Relaxed) != before;
    let result = play();
    if has_failed(&result) && (before > 0 || !HAS_WAITED.load(Relaxed)) {
        wait_until(has_stray);
        HAS_WAITED.store(true, Relaxed);
    }
    if !has_stray() {
        return result;
    }
    drop(shared);

    let _alone = TURNS.write();
    REPEATS.set(true);
    let repeated = play();
    REPEATS.set(false);
    if has_failed(&result) && !has_failed(&repeated) { result } else { repeated }
}

/// Polls `is_over` until it returns `true`, for at most [`GRACE`].
fn wait_until(is_over: impl Fn() -> bool) {
    let began = Instant::now();
    while began.elapsed() < GRACE && !is_over() {
        std::thread::sleep(Duration::from_millis(1));
    }
}

/// A guard that keeps a run listed in `RUNS`.
pub(crate) struct Registered {
    pub(crate) name: String,
    progress: Arc<Progress>,
}

impl Registered {
    pub(crate) fn new(progress: &Arc<Progress>) -> Registered {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        // Keep the number to ten digits, because Linux truncates thread names to 15 bytes.
        let name = format!("{PREFIX}{}", NEXT.fetch_add(1, Relaxed) % 10_000_000_000);
        RUNS.lock().push((name.clone(), progress.clone()));
        if REPEATS.get() {
            *SUSPECT.lock() = Some(name.clone());
        }
        Registered { name, progress: progress.clone() }
    }

    /// Returns a failure if one of this run's foreign threads has called labrt. `at` is the time when the run ended.
    ///
    /// This method first waits briefly for such a call if `failed` is `true`, or if the run is being repeated in
    /// isolation.
    pub(crate) fn failure(&self, at: Duration, failed: bool) -> Option<Failure> {
        let has_called = || self.progress.foreign_call.lock().is_some();
        if REPEATS.get() {
            wait_until(has_called);
        } else if failed {
            wait_until(|| has_called() || !self.has_threads());
        }
        let message = self.progress.foreign_call.lock().take()?;
        Some(Failure {
            kind: FailureKind::ForeignThread,
            at,
            task: None,
            message,
            place: None,
            payload: None,
            tasks: Vec::new(),
        })
    }

    fn has_threads(&self) -> bool {
        let Ok(threads) = fs::read_dir("/proc/self/task") else { return false };
        let name = |path: std::path::PathBuf| fs::read_to_string(path.join("comm")).ok();
        threads
            .flatten()
            .filter_map(|thread| name(thread.path()))
            .any(|name| name.trim() == self.name)
    }
}

impl Drop for Registered {
    fn drop(&mut self) {
        RUNS.lock().retain(|(name, _)| *name != self.name);
        SUSPECT.lock().take_if(|name| *name == self.name);
    }
}

/// Fails the run that started this thread, and unwinds the thread. Returns normally if no run is known to have started
/// it.
#[cold]
#[track_caller]
pub(crate) fn end_this_thread() {
    // Ignore threads that were explicitly named through std. (A name inherited from the parent does not count.) This
    // exempts the run's own thread, whose final destructors may still use locks.
    if std::thread::current().name().is_some() {
        return;
    }
    let caller = Location::caller();
    // `RUN` is gone if the caller is the destructor of another thread-local.
    let Ok(Some(run)) = RUN.try_with(|run| run.get_or_init(run_of_this_thread).clone()) else {
        return;
    };
    // A run that is missing from `RUNS` has already ended, so there is nothing to fail.
    let run = RUNS.lock().iter().find(|(name, _)| *name == run).map(|(_, run)| Arc::clone(run));
    end(run.as_deref(), caller);
}

/// Fails the run with this ID and unwinds this thread, unless the run is over. This catches a thread whose own name hides
/// where it was started, once it uses one of the run's channels.
#[cold]
#[track_caller]
pub(crate) fn end_if_running(id: u64) {
    let is_it = |run: &Arc<Progress>| id != 0 && run.id.load(Relaxed) == id;
    let run = RUNS.lock().iter().map(|(_, run)| Arc::clone(run)).find(is_it);
    if run.is_some() {
        end(run.as_deref(), Location::caller());
    }
}

fn end(run: Option<&Progress>, caller: &Location<'_>) {
    if let Some(run) = run {
        run.foreign_call.lock().get_or_insert_with(|| {
            let frames =
                crate::stack::frames_of_lab_code(&std::backtrace::Backtrace::force_capture());
            let place =
                frames.into_iter().next().map_or_else(|| file_line(caller), |(_, place)| place);
            format!("a thread started with std::thread::spawn called labrt at {place}")
        });
        run.abandoned.store(true, Relaxed);
    }
    if !std::thread::panicking() {
        panic::resume_unwind(Box::new("this thread is not part of the simulation"));
    }
}

/// Returns the name of the run that started this thread, if it can be identified.
fn run_of_this_thread() -> Option<String> {
    let name = cfg!(target_os = "linux").then(|| fs::read_to_string("/proc/thread-self/comm"));
    match name.and_then(Result::ok).as_deref().map(str::trim) {
        Some(WORKER) | None => {
            STRAYS.fetch_add(1, Relaxed);
            IS_TRACED.set(TURNS.is_locked());
            SUSPECT.lock().clone()
        }
        Some(name) => name.starts_with(PREFIX).then(|| name.to_owned()),
    }
}
