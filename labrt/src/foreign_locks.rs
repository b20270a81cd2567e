//! Lets a task release a *foreign* lock, such as one of std or `parking_lot`, when another task wants it.
//!
//! Only one task runs at a time, so a task that blocked on such a lock would keep its holder from ever running. Instead it
//! *gives way*: each task that the scheduler has interrupted runs until it next waits. Such a schedule is as valid as any
//! other. A lock that is held during a wait still blocks the run.
//!
//! labrt cannot see these locks. `raftlab` notices the contention, in the calls that they make to libc. Those do not say
//! who holds the lock, and a task must not give way to another test, whose timing would then change the run:
//!
//! 1. The task waits briefly in real time, which suffices for a logger's lock.
//! 2. Its run takes a turn (see `turns.rs`), after which no other run can release the lock.
//! 3. The task gives way. From now on its test runs alone, and skips the wait at this place in the code.
//! 4. If the lock is still held, no task of this run was the holder. The run is *disturbed*, and is repeated.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use parking_lot::Mutex;

use crate::backend::{self, Signal};
use crate::kernel::{self, Contention, Kernel};
use crate::mode::{Mode, mode};
use crate::turns::{self, Start};
use crate::{dying, task};

/// The waits in real time, one after each of the first tries.
const PAUSES: [Duration; 3] =
    [Duration::from_micros(100), Duration::from_millis(3), Duration::from_millis(80)];

/// Replaces the last of them where that has proved too short. It is less than the watchdog allows.
const LONG_PAUSE: Duration = Duration::from_millis(1500);

/// After this try, `parking_lot` and `dashmap` park. All later tasks would then park at once, without a call to libc in
/// which they could give way.
const LAST_TRY: usize = 7;

/// How often one wait passes the turn on. Runs that are all stuck would do so forever.
const MAX_PASSES: u32 = 3;

/// How often a disturbed run is repeated.
const REPEATS: usize = 3;

/// Who held the lock the last time that a task had to give way.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Holder {
    Task,
    /// A thread outside all runs.
    Thread,
}

/// The holders for each test, by the place where its tasks wanted the lock.
static HOLDERS: Mutex<BTreeMap<String, BTreeMap<u64, Holder>>> = Mutex::new(BTreeMap::new());

thread_local! {
    /// Set when a run that this thread has started turns out to be disturbed.
    pub(crate) static WAS_DISTURBED: Cell<bool> = const { Cell::new(false) };
}

enum Action {
    Block,
    Retry,
    GiveWay,
}

/// Handles a foreign lock that the caller has found held. Returns `true` if the caller should try again, and `false` if
/// it must block as usual.
///
/// `place` identifies the code that wants the lock. `wait` blocks for at most the given time, and returns `true` if it has
/// seen the lock released.
///
/// This never unwinds, so that a function of libc can call it. A caller that is killed is abandoned instead.
pub fn give_way(place: impl FnOnce() -> u64, wait: impl FnOnce(Duration) -> bool) -> bool {
    // If a lock in here is contended itself, the nested call finds the kernel borrowed.
    if kernel::try_with_unborrowed(|_| ()).is_none() {
        return false;
    }
    // The panic hook takes locks too, and no other task could panic while it is suspended.
    let may_suspend = mode() == Mode::Simulated
        && backend::is_on_a_fiber()
        && (!std::thread::panicking() || dying::is_dying());
    let (action, contention) = kernel::with(|kernel| {
        let mut contention = kernel.contention_at(place());
        let action = decide(kernel, &mut contention, may_suspend && kernel.can_hurry(), wait);
        (action, contention)
    });
    if let Action::GiveWay = action {
        // No live task may run during a crash, so a destructor stops here, as at any other wait.
        if dying::is_dying() || task::is_killed() || run_interrupted_tasks() == Signal::Kill {
            // It cannot find out any more whether the holder belongs to a waiting run.
            kernel::with(|kernel| {
                kernel.progress.is_disturbed.fetch_or(turns::has_rivals(&kernel.progress), Relaxed)
            });
            dying::abandon();
        }
    }
    kernel::with(|kernel| kernel.remember(contention));
    !matches!(action, Action::Block)
}

fn decide(
    kernel: &Kernel,
    contention: &mut Contention,
    can_give_way: bool,
    wait: impl FnOnce(Duration) -> bool,
) -> Action {
    let (run, test, place) = (&kernel.progress, &kernel.config.name, contention.place);
    let has_rivals = turns::has_rivals(run);
    if !can_give_way && !has_rivals && contention.tries == 0 {
        return Action::Block;
    }
    contention.tries += 1;

    let holder = HOLDERS.lock().get(test).and_then(|places| places.get(&place).copied());
    let has_turn = turns::is_taken_by(run);
    let is_known = contention.has_given_way || has_turn && holder == Some(Holder::Task);
    if !is_known && let Some(&pause) = PAUSES.get(contention.tries - 1) {
        let is_long = contention.tries == PAUSES.len() && holder == Some(Holder::Thread);
        if wait(if is_long { LONG_PAUSE } else { pause }) {
            contention.tries = 0;
        }
        return Action::Retry;
    }
    if !has_turn && contention.tries == PAUSES.len() + 1 {
        turns::take(run);
        return Action::Retry;
    }

    let note = |holder| {
        let mut holders = HOLDERS.lock();
        let places = holders.entry(test.clone()).or_default();
        match holder {
            Some(holder) => places.insert(place, holder),
            None => places.remove(&place),
        }
    };
    let must_pass = has_rivals && (!can_give_way || contention.tries == LAST_TRY);
    if contention.has_given_way && (must_pass || !can_give_way) {
        run.is_disturbed.store(true, Relaxed);
        note((!has_rivals && contention.passes == 0).then_some(Holder::Thread));
    }
    let passes = must_pass && contention.passes < MAX_PASSES;
    if passes {
        contention.passes += 1;
        turns::take(run);
    }
    if !can_give_way {
        if passes {
            return Action::Retry;
        }
        // The task may be waiting for a run that has yet to start.
        turns::give_back(run);
        return Action::Block;
    }
    if !std::mem::replace(&mut contention.has_given_way, true) {
        note(Some(Holder::Task));
    }
    Action::GiveWay
}

/// Returns how the runs of the test with this name must start.
pub(crate) fn start_of(test: &str) -> Start {
    let has_task = |places: &BTreeMap<_, _>| places.values().any(|holder| *holder == Holder::Task);
    if HOLDERS.lock().get(test).is_some_and(has_task) { Start::Alone } else { Start::Shared }
}

/// Calls `play`, which performs a run, and calls it again if the run was disturbed. Even a disturbed schedule is valid,
/// so a failure is returned rather than a later pass.
pub(crate) fn undisturbed<T>(play: impl Fn() -> T, has_failed: impl Fn(&T) -> bool) -> T {
    WAS_DISTURBED.set(false);
    let mut result = play();
    for _ in (0..REPEATS).take_while(|_| WAS_DISTURBED.take()) {
        let repeated = play();
        if has_failed(&repeated) || !has_failed(&result) {
            result = repeated;
        }
    }
    result
}

/// Lets the interrupted tasks release their foreign locks once the test is over. The end of the run would otherwise
/// poison those locks, and a `static` one would then fail the next seed.
#[track_caller]
pub fn release_at_end() {
    crate::harness_only!("foreign_locks::release_at_end");
    if mode() == Mode::Simulated && kernel::with(|kernel| kernel.has_interrupted_tasks()) {
        kernel::with(|kernel| kernel.hurry.is_over = true);
        run_interrupted_tasks();
        kernel::with(|kernel| (kernel.hurry.is_over, kernel.fatal_panic) = (false, None));
    }
}

fn run_interrupted_tasks() -> Signal {
    kernel::with(Kernel::hurry);
    backend::suspend()
}
