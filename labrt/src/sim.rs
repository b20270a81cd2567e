//! Runs a closure, and everything that it spawns, as one deterministic simulation in virtual time.

use std::panic::{self, Location};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::thread;
use std::time::Duration;

use crossbeam_channel::RecvTimeoutError;
use parking_lot::Mutex;

use crate::backend::Job;
use crate::budget::heap;
pub use crate::channel::tap::{tap, tap_real};
pub use crate::config::{Backend, Config, Engine, Fork, Preempt, Schedule};
use crate::foreign::Registered;
#[doc(hidden)]
pub use crate::foreign::tracing_strays;
pub use crate::gap::{
    Gap, Opening, PausePoint, at_every_pause_point, at_gaps, at_gaps_and_wakeups, at_pause_points,
    before_shared_access, remove_pause_hook,
};
#[doc(hidden)]
pub use crate::hash_keys::can_seed_std_hashers;
use crate::kernel::{self, Kernel, Trace, TraceStep, TraceWhat};
#[doc(hidden)]
pub use crate::local::local;
use crate::mode::{Mode, ask, mode};
pub use crate::observe::{ObserveError, is_observing, observe, try_observe};
pub use crate::outcome::{
    Difference, Failure, FailureKind, OutOfThreads, Outcome, Summary, TaskInfo,
};
use crate::scheduler::Scheduler;
#[doc(hidden)]
pub use crate::stall::{
    Stall, StallPlace, StallPoints, after_select, may_stall, stall_at, stall_tasks,
};
#[doc(hidden)]
pub use crate::watchdog::output::while_writing;
#[doc(hidden)]
pub use crate::watchdog::unwatched;
use crate::watchdog::{Progress, Watchdog, cpu_time};
use crate::{foreign_locks, real, turns};

/// `false` if this crate was compiled without optimization.
#[doc(hidden)]
pub const IS_OPTIMIZED: bool = cfg!(optimized);

/// The target triple that this crate was compiled for.
#[doc(hidden)]
pub const TARGET: &str = env!("TARGET");

/// Starts a new run on a separate OS thread, with `main` as the first task.
///
/// The run ends when `main` returns, or at the first failure. The remaining tasks are then unwound, oldest first,
/// and pending timers and events are dropped.
///
/// This function blocks until the run ends. Several threads may call it concurrently, and each gets an independent
/// simulation.
///
/// # Panics
///
/// Panics if the system cannot start a thread.
#[track_caller]
pub fn run<T: Send + 'static>(
    config: Config,
    main: impl FnOnce() -> T + Send + 'static,
) -> Outcome<T> {
    crate::harness_only!("sim::run");
    run_traced(config, None, main).0
}

/// Like [`run`], but starts a nested run from a task of another run.
///
/// The outer run is suspended until the nested run ends. The calling task is not reported as stuck, however long
/// this takes, because a separate watchdog monitors the nested run.
///
/// # Panics
///
/// Panics if the system cannot start a thread.
#[track_caller]
pub fn run_aside<T: Send + 'static>(
    config: Config,
    main: impl FnOnce() -> T + Send + 'static,
) -> Outcome<T> {
    crate::harness_only!("sim::run_aside");
    let outer = kernel::try_with(|kernel| Arc::clone(&kernel.progress));
    let _waiting = outer.as_deref().map(Progress::wait_for_another_run);
    let is_seeded = kernel::try_with(|kernel| kernel.seeds_std_hashers) == Some(true);
    let main = move || {
        if is_seeded {
            kernel::with(Kernel::seed_std_hashers);
        }
        main()
    };
    run_traced(config, None, main).0
}

#[track_caller]
fn run_traced<T: Send + 'static>(
    config: Config,
    trace: Option<Trace>,
    main: impl FnOnce() -> T + Send + 'static,
) -> (Outcome<T>, Trace) {
    let returned = Arc::new(Mutex::new(None));
    let slot = returned.clone();
    let main = Box::new(move || *slot.lock() = Some(main()));
    let (Outcome { result, report, cpu }, trace) = run_job(config, trace, Location::caller(), main);
    let value = returned.lock().take();
    let result = result.map(|()| value.expect("a run without a failure ends when main returns"));
    (Outcome { result, report, cpu }, trace)
}

/// The non-generic part of [`run_traced`], split out so that it is compiled once instead of for every closure.
#[track_caller]
fn run_job(
    config: Config,
    trace: Option<Trace>,
    started_at: &'static Location<'static>,
    main: Job,
) -> (Outcome<()>, Trace) {
    crate::hook::install();
    if config.engine == Engine::Real {
        return (real::run(config, started_at, main), Trace::default());
    }
    let progress = Arc::new(Progress::default());
    let _active = turns::enter(&progress, foreign_locks::start_of(&config.name));
    let registered = Registered::new(&progress);
    let mut watchdog = Watchdog::new(progress.clone(), config.patience);
    let (running, finished) = crossbeam_channel::bounded::<real::Never>(0);
    let on_one_thread = config.backend == Backend::Coroutines;
    let shared = Arc::clone(&progress);
    let simulation = move || {
        let _running = running;
        shared.attach();
        let mut end = Scheduler::run(Kernel::new(config, trace, shared), main, started_at);
        let result = end.failure.take().map_or(Ok(()), Err);
        let trace = end.trace.take().unwrap_or_default();
        // Windows measures CPU time in 16 ms ticks, which is longer than most runs take.
        let cpu = cpu_time().filter(|_| on_one_thread && !cfg!(windows));
        (Outcome { result, report: end.into_report(), cpu }, trace, heap::held())
    };
    let thread = thread::Builder::new()
        .name(registered.name.clone())
        .stack_size(4 << 20)
        .spawn(simulation)
        .expect("the system can start a thread");
    while let Err(RecvTimeoutError::Timeout) = finished.recv_timeout(watchdog.interval()) {
        if let Some(stuck) = watchdog.check() {
            let failure = registered.failure(stuck.at, true).unwrap_or(stuck);
            let outcome = Outcome { result: Err(failure), report: Summary::default(), cpu: None };
            return (outcome, Trace::default());
        }
    }
    // Only a bug in the scheduler itself makes the thread panic.
    let (mut outcome, trace, held) =
        thread.join().unwrap_or_else(|panic| panic::resume_unwind(panic));
    heap::inherit(held);
    if progress.is_disturbed.load(Relaxed) {
        foreign_locks::WAS_DISTURBED.set(true);
    }
    if let Some(failure) = registered.failure(outcome.report.virtual_time, outcome.result.is_err())
    {
        outcome.result = Err(failure);
    }
    (outcome, trace)
}

/// Runs `main` twice with the same seed and compares every step.
///
/// # Errors
///
/// Returns the first step that differs. The cause is code that depends on something other than the seed, such as
/// the system's clock or randomness, an OS thread, or a static that an earlier run changed. The iteration order of
/// std's hash tables is another cause, unless it is [seeded](seed_std_hashers).
#[track_caller]
pub fn check_determinism<T: Send + 'static>(
    config: &Config,
    main: impl Fn() -> T + Send + Sync + 'static,
) -> Result<Outcome<T>, Difference> {
    crate::harness_only!("sim::check_determinism");
    let main = Arc::new(main);
    let again = main.clone();
    let trace = || Some(Trace::default());
    let (first, first_trace) = run_traced(config.clone(), trace(), move || main());
    let (second, second_trace) = run_traced(config.clone(), trace(), move || again());
    let pairs = first_trace.steps.iter().zip(&second_trace.steps);
    let step = pairs.take_while(|(a, b)| a == b).count();
    let both_over = step == first_trace.steps.len() && step == second_trace.steps.len();
    if both_over && first.report.trace_hash == second.report.trace_hash {
        // The traces can match even though only one run failed, because a failure in the last step does not change the
        // trace. In that case, return the run that failed.
        return Ok(if second.result.is_ok() && first.result.is_err() { first } else { second });
    }
    Err(Difference { step, first: first_trace.describe(step), second: second_trace.describe(step) })
}

/// Lets the seed decide the iteration order of the std `HashMap`s and `HashSet`s that this run creates from now on,
/// including those in [nested runs](run_aside).
///
/// The lab tests, `raftlab`'s scenarios and [`simulate`](crate::simulate) do this for you. The order still differs from
/// map to map and from seed to seed. Maps that are created outside the run, and all other uses of the system's
/// randomness, stay random.
///
/// This works only on Linux, and on x86-64 Windows with MSVC. It does nothing outside a simulation. A seed gives the
/// same order wherever the Rust version and the processor architecture are the same. For an order that is also
/// reproducible on other systems, such as macOS, use [`collections`](crate::collections).
#[track_caller]
pub fn seed_std_hashers() {
    crate::harness_only!("sim::seed_std_hashers");
    kernel::try_with(Kernel::seed_std_hashers);
}

/// Sets how many labrt calls a task may make without waiting, for the rest of this simulation. A task that makes more
/// fails the run as a [livelock](FailureKind::Livelock). The default is 200,000.
#[track_caller]
pub fn set_max_calls_without_wait(calls: u32) {
    crate::harness_only!("sim::set_max_calls_without_wait");
    kernel::try_with(|kernel| kernel.max_calls = calls);
}

/// Returns `true` if the calling thread is inside a simulation.
#[track_caller]
pub fn active() -> bool {
    crate::harness_only!("sim::active");
    mode() == Mode::Simulated
}

/// Returns the number of live channels and condition variables, or `None` outside a simulation.
///
/// This is used to detect leaks. If the count keeps growing, a server is not dropping the channels or condition
/// variables that its requests waited on. A condition variable is counted once a task has waited on it.
#[track_caller]
pub fn waitables() -> Option<usize> {
    crate::harness_only!("sim::waitables");
    kernel::try_with(|kernel| kernel.waitables)
}

/// Returns the virtual time since the start of the run, independent of any node's own clock.
#[inline]
#[track_caller]
pub fn elapsed() -> Duration {
    crate::harness_only!("sim::elapsed");
    Duration::from_nanos(ask(real::now, |kernel| kernel.now))
}

/// Mixes `n` into the run's [trace hash](Summary::trace_hash), so that runs that pass different values get
/// different hashes. Does nothing outside a simulation.
#[track_caller]
pub fn mix_trace(n: u64) {
    crate::harness_only!("sim::mix_trace");
    kernel::try_with(|kernel| kernel.mix(n));
}

/// Records a hash of a message's contents, so that [`check_determinism`] can compare it between the two runs. Does not
/// affect the trace hash.
#[doc(hidden)]
#[track_caller]
pub fn compare_message(method: &'static str, bytes: &[u8]) {
    crate::harness_only!("sim::compare_message");
    let hash = bytes.iter().fold(0, |hash, byte| crate::rand::mix(hash ^ u64::from(*byte)));
    kernel::try_with(|kernel| {
        let step = TraceStep { at: kernel.now, what: TraceWhat::Message { method, hash } };
        kernel.trace.as_mut().map(|trace| trace.steps.push(step))
    });
}
