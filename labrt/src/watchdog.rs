//! Detects a simulation that no longer makes progress.
//!
//! This is the only part of a simulation that uses real time. The watchdog looks at how much CPU time the simulation's
//! thread has used and how long it has waited for a core, so that a busy machine is not mistaken for a stuck task.

mod gauge;
pub(crate) mod output;

use std::mem::DropGuard;
use std::panic::Location;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use crossbeam_utils::atomic::AtomicCell;
use parking_lot::Mutex;

use self::gauge::Gauge;
pub(crate) use self::gauge::cpu_time;
use crate::blame::Stall;
use crate::budget::heap::{CEILING, Refused};
use crate::kernel;
use crate::place::file_line;
use crate::sim::{Failure, FailureKind, TaskInfo};
use crate::stack::{call_site, frames_of_lab_code};

/// State that the simulation's thread shares with the watchdog.
#[derive(Default)]
pub(crate) struct Progress {
    /// The run's ID, or 0 while it has no kernel.
    pub(crate) id: AtomicU64,
    /// The number of scheduler steps so far.
    steps: AtomicU64,
    /// The slot of the running task; `u32::MAX` while an event runs.
    slot: AtomicU32,
    /// Number of calls to `Node::run` so far.
    visits: AtomicU64,
    /// `true` while the running task is on a server or client, as opposed to the main node, which runs the test itself.
    is_away: AtomicBool,
    /// A counter that is incremented when a wait for another run begins, and again when it ends.
    other_runs: AtomicU64,
    /// The same for the harness's own work inside a task; see [`unwatched`].
    checks: AtomicU64,
    /// `true` if another test's timing has changed the schedule; see `foreign_locks.rs`.
    pub(crate) is_disturbed: AtomicBool,
    /// The length of all finished waits for a helper thread, and the start of the current one.
    helped: Mutex<(Duration, Option<Instant>)>,
    /// The identity of each task, indexed by slot, so that a failure can name the stuck task.
    tasks: Mutex<Vec<Identity>>,
    /// The source location of the running task's most recent labrt call, if it has made one.
    at: AtomicCell<Option<&'static Location<'static>>>,
    /// `true` once the run has been aborted. The scheduler then ends the run at its next step.
    pub(crate) abandoned: AtomicBool,
    /// The allocation that exceeded the memory limit, if the allocator has stopped the running task for that reason.
    pub(crate) refused: OnceLock<Refused>,
    /// The failure message, if a thread outside the simulation has called labrt; see `foreign.rs`.
    pub(crate) foreign_call: Mutex<Option<String>>,
    /// The virtual time at which the current step began, in nanoseconds.
    now: AtomicU64,
    /// A handle for measuring the OS thread that currently runs the simulation, or `None` until a thread has attached.
    thread: Mutex<Option<Arc<Gauge>>>,
}

struct Identity {
    serial: u64,
    name: Option<Arc<str>>,
    node: Arc<str>,
    spawned_at: &'static Location<'static>,
}

impl Progress {
    /// Registers the calling thread as the one that runs the simulation.
    pub(crate) fn attach(&self) {
        thread_local! {
            static GAUGE: Arc<Gauge> = Arc::new(Gauge::of_this_thread());
        }
        *self.thread.lock() = Some(GAUGE.with(Arc::clone));
    }

    pub(crate) fn running(&self, slot: u32, steps: u64, now: u64) {
        self.now.store(now, Relaxed);
        self.slot.store(slot, Relaxed);
        self.steps.store(steps, Relaxed);
    }

    /// Records whether the running task is on a server or client, as opposed to the main node.
    #[inline]
    pub(crate) fn set_away(&self, is_away: bool) {
        self.is_away.store(is_away, Relaxed);
    }

    /// Records that the running task is calling `Node::run` at `location`.
    pub(crate) fn begin_visit(&self, location: &'static Location<'static>) {
        self.visits.store(self.visits.load(Relaxed) + 1, Relaxed);
        self.at(Some(location));
    }

    /// Marks the running task as waiting for another run, until the returned guard is dropped. The watchdog does not
    /// report the task as stuck during that time.
    pub(crate) fn wait_for_another_run(&self) -> impl Drop {
        odd_until_dropped(&self.other_runs)
    }

    pub(crate) fn is_waiting_for_another_run(&self) -> bool {
        self.other_runs.load(Relaxed) % 2 == 1
    }

    /// Stops the wall clock of the watchdog's measurements until the returned guard is dropped. They do not restart, or a
    /// stuck task could hide behind frequent waits.
    #[cfg(coroutines)]
    pub(crate) fn wait_for_helper(&self) -> impl Drop {
        self.helped.lock().1 = Some(Instant::now());
        DropGuard::new(self, |progress| {
            let total = progress.helped(Instant::now());
            *progress.helped.lock() = (total, None);
        })
    }

    fn helped(&self, now: Instant) -> Duration {
        let (finished, current) = *self.helped.lock();
        finished + current.map_or(Duration::ZERO, |start| now.saturating_duration_since(start))
    }

    /// Records the location of the running task's latest labrt call.
    #[inline]
    pub(crate) fn at(&self, location: Option<&'static Location<'static>>) {
        self.at.store(location);
    }

    pub(crate) fn spawned(
        &self,
        slot: u32,
        serial: u64,
        name: Option<Arc<str>>,
        node: &Arc<str>,
        spawned_at: &'static Location<'static>,
    ) {
        let identity = Identity { serial, name, node: node.clone(), spawned_at };
        let mut tasks = self.tasks.lock();
        match tasks.get_mut(slot as usize) {
            Some(place) => *place = identity,
            None => tasks.push(identity), // slots are allocated in order
        }
    }

    fn current_task(&self) -> Option<TaskInfo> {
        let slot = self.slot.load(Relaxed) as usize;
        let tasks = self.tasks.lock();
        let task = tasks.get(slot)?;
        Some(TaskInfo {
            serial: task.serial,
            name: task.name.as_deref().map(str::to_owned),
            node: task.node.to_string(),
            spawned_at: task.spawned_at,
        })
    }
}

fn odd_until_dropped(counter: &AtomicU64) -> impl Drop {
    counter.fetch_add(1, Relaxed);
    DropGuard::new(counter, |counter| _ = counter.fetch_add(1, Relaxed))
}

/// Calls `check`, and charges neither its time nor its memory to the running task. `check` must limit both itself, and
/// must not wait.
#[track_caller]
pub fn unwatched<T>(check: impl FnOnce() -> T) -> T {
    crate::harness_only!("sim::unwatched");
    let progress = kernel::try_with(|kernel| Arc::clone(&kernel.progress));
    let _checking = progress.as_deref().map(|progress| odd_until_dropped(&progress.checks));
    let _ceiling = DropGuard::new(CEILING.replace(i64::MAX), |ceiling| CEILING.set(ceiling));
    check()
}

/// Tasks on the main node run the test itself, so their CPU time limit is multiplied by this factor.
const MAIN: u32 = 4;

/// The longest expected interval between two checks. After a longer one, the watchdog assumes that the whole process
/// was suspended, and restarts its measurements.
const STOPPED: Duration = Duration::from_secs(1);

/// The wall-clock limit for a step, as a multiple of the step's CPU time limit. This limit is a fallback. It applies
/// only if the OS cannot report a thread's CPU time, or cannot report whether the thread is asleep.
const WALL: u32 = 20;

/// Monitors a simulation from the thread that started it, by comparing snapshots of its progress.
pub(crate) struct Watchdog {
    progress: Arc<Progress>,
    patience: Duration,
    called: Instant,
    /// The snapshot taken when the watchdog first saw the current step.
    step: Seen,
    /// The snapshot from which the current visit is measured. A *visit* is a `Node::run` call that executes a server's
    /// or client's code. The snapshot is retaken for each new step and each new visit.
    visit: Seen,
    /// The snapshot taken at the start of the current measurement window. A window lasts for `patience`, and can span
    /// many steps. It therefore reveals a task that blocks outside labrt briefly but repeatedly.
    period: Seen,
    /// The last time at which the watchdog saw a slow reader blocking the process's output. Initially, this is the
    /// start of the run.
    backed_up: Instant,
}

/// A snapshot of the run's progress, and of the CPU time and run-queue time of its thread.
#[derive(Clone)]
struct Seen {
    steps: u64,
    visits: u64,
    /// The counters that are odd while the task's time is not its own.
    excuses: [u64; 2],
    is_away: bool,
    at: Instant,
    thread: Option<Arc<Gauge>>,
    used: Option<Duration>,
    queued: Option<Duration>,
    helped: Duration,
}

/// How the simulation's thread spent the time between two snapshots, as far as the OS reports it.
#[derive(Clone, Copy)]
struct Spent {
    /// The elapsed time, without the waits for a helper thread.
    wall: Duration,
    /// The CPU time used, or `None` if the OS does not report it.
    used: Option<Duration>,
    /// The time spent waiting for a core, or `None` if the OS does not report it.
    queued: Option<Duration>,
}

impl Seen {
    fn now(progress: &Progress) -> Seen {
        let thread = progress.thread.lock().clone();
        let at = Instant::now();
        Seen {
            at,
            helped: progress.helped(at),
            used: thread.as_deref().and_then(Gauge::used),
            queued: thread.as_deref().and_then(Gauge::queued),
            thread,
            steps: progress.steps.load(Relaxed),
            is_away: progress.is_away.load(Relaxed),
            visits: progress.visits.load(Relaxed),
            excuses: [&progress.other_runs, &progress.checks].map(|count| count.load(Relaxed)),
        }
    }

    /// Returns how the thread has spent its time since `then`. Both snapshots must come from the same thread.
    fn since(&self, then: &Seen) -> Spent {
        let growth = |now: Option<Duration>, then| Some(now?.saturating_sub(then?));
        Spent {
            wall: (self.at - then.at).saturating_sub(self.helped.saturating_sub(then.helped)),
            used: growth(self.used, then.used),
            queued: growth(self.queued, then.queued),
        }
    }
}

impl Spent {
    /// Returns `true` if running and waiting for a core together took up only a small part of the elapsed time.
    fn is_idle(self) -> bool {
        match (self.used, self.queued) {
            (Some(used), Some(queued)) => (used + queued) * 4 < self.wall,
            // Even on a very busy machine, a runnable thread gets more than 1 % of a core.
            (Some(used), None) => used * 100 < self.wall,
            (None, _) => false,
        }
    }
}

impl Watchdog {
    pub(crate) fn new(progress: Arc<Progress>, patience: Duration) -> Self {
        let now = Seen::now(&progress);
        let (step, visit) = (now.clone(), now.clone());
        Watchdog { progress, patience, called: now.at, backed_up: now.at, step, visit, period: now }
    }

    /// Returns how often [`check`](Self::check) should be called. With a short patience, most runs should still end
    /// before the first check, which takes a thread switch and several system calls.
    pub(crate) fn interval(&self) -> Duration {
        (self.patience / 5).clamp(Duration::from_millis(10), STOPPED / 8)
    }

    /// Aborts the run and returns the failure if a step has taken too long, or if tasks keep blocking outside labrt.
    /// Must be called regularly.
    pub(crate) fn check(&mut self) -> Option<Failure> {
        let now = self.look();
        let task = self.progress.current_task();
        let is_main = task.as_ref().is_none_or(|task| task.node == "main");
        let longest = if is_main { self.patience * MAIN } else { self.patience };
        let (step, visit) = (now.since(&self.step), now.since(&self.visit));
        // The test's own tasks get a longer CPU time limit. But when such a task calls into a server, the normal limit,
        // `patience`, applies to that call.
        let too_long = visit.used.filter(|used| *used >= self.patience);
        let too_long = too_long.or(step.used.filter(|used| *used >= longest));

        // Linux counts run-queue time only once the wait ends, so a thread that looks idle may be waiting for a core.
        let is_asleep = now.thread.as_deref().and_then(Gauge::is_asleep);
        let is_blocked = |spent: Spent| {
            spent.wall >= self.patience && spent.is_idle() && is_asleep == Some(true)
        };
        // A slow reader, such as a pager, can block the process's output. If that happened during this step, do not
        // report the task as blocked. The CPU time limit still applies.
        let is_excused = self.backed_up > self.step.at;
        let is_measured = step.used.is_some() && is_asleep.is_some();

        let call = self.progress.at.load();
        let since = call.map_or_else(
            || "since it began".to_owned(),
            |place| format!("since its labrt call at {}", file_line(place)),
        );
        let mut stall = None;
        let message = if let Some(Refused { bytes, ceiling, backtrace }) =
            self.progress.refused.get()
        {
            stall = Some(Stall::OutOfMemory);
            let place = call_site(&frames_of_lab_code(backtrace))
                .map_or(since, |place| format!("at {place}"));
            let ceiling = ceiling >> 20;
            format!(
                "has taken the run beyond {ceiling} MiB of memory by allocating {bytes} bytes {place}"
            )
        } else if let Some(used) = too_long {
            format!(
                "has computed for {:.1} s {since}: is it an endless loop, or one that polls an atomic?",
                used.as_secs_f64()
            )
        } else if !is_excused && is_blocked(step) || is_blocked(now.since(&self.period)) {
            stall = Some(Stall::Blocked);
            let after = call.map(|place| format!(", after its labrt call at {}", file_line(place)));
            format!(
                "is blocked outside labrt{}: in a real sleep, lock or channel, or in I/O. Use simulated ones",
                after.unwrap_or_default()
            )
        } else if !is_measured && step.wall.min(now.at - self.backed_up) >= WALL * longest {
            format!("has not returned to labrt for {:.1} s {since}", step.wall.as_secs_f64())
        } else {
            if now.since(&self.period).wall >= self.patience {
                self.period = now;
            }
            return None;
        };
        self.progress.abandoned.store(true, Relaxed);
        Some(Failure {
            kind: FailureKind::Stuck,
            at: Duration::from_nanos(self.progress.now.load(Relaxed)),
            place: call.or(task.as_ref().map(|task| task.spawned_at)).map(file_line),
            task,
            message,
            payload: stall.map(|stall| Box::new(stall) as _),
            tasks: Vec::new(),
        })
    }

    /// Takes a snapshot and returns it.
    ///
    /// `step`, `visit` and `period` are the earlier snapshots from which durations are measured. If one of those
    /// measurements has ended or been interrupted, it restarts from the new snapshot.
    fn look(&mut self) -> Seen {
        let now = Seen::now(&self.progress);
        let has_waited =
            now.excuses.iter().any(|count| count % 2 == 1) || now.excuses != self.period.excuses;
        let is_fresh =
            has_waited || now.at - self.called > STOPPED || now.thread != self.period.thread;
        self.called = now.at;
        let is_backed_up = output::is_backed_up();
        if is_backed_up {
            self.backed_up = now.at;
        }
        if is_fresh || is_backed_up {
            self.period = now.clone();
        }
        let is_new_step = is_fresh || now.steps != self.step.steps;
        if is_new_step {
            self.step = now.clone();
        }
        if is_new_step || now.visits != self.visit.visits || !now.is_away {
            self.visit = now.clone();
        }
        now
    }
}

#[cfg(all(test, any(target_os = "linux", target_os = "macos", windows)))]
mod tests;
