//! Detects a simulation that no longer makes progress.
//!
//! This is the only part of a simulation that uses real time. It considers the thread's CPU time and
//! run-queue wait, so that a busy machine is not mistaken for a stuck task.

use std::fs;
use std::panic::Location;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use crossbeam_utils::atomic::AtomicCell;
use parking_lot::Mutex;

use crate::kernel::file_line;
use crate::sim::{Failure, FailureKind, TaskInfo};

/// State that the simulation's thread shares with the watchdog.
#[derive(Default)]
pub(crate) struct Progress {
    /// Number of steps so far.
    steps: AtomicU64,
    /// The slot of the running task; `u32::MAX` while an event runs.
    slot: AtomicU32,
    /// The task in each slot.
    tasks: Mutex<Vec<Identity>>,
    /// The latest labrt call of the running task.
    at: AtomicCell<Option<&'static Location<'static>>>,
    /// Set when the run is aborted. It must then end at the next step.
    pub(crate) abandoned: AtomicBool,
    /// A message about the labrt call of a thread that the simulation cannot see; see `foreign.rs`.
    pub(crate) foreign_call: Mutex<Option<String>>,
    /// Start of the current step, in nanoseconds of virtual time.
    now: AtomicU64,
    /// The folder in `/proc` of the current simulation thread.
    thread: Mutex<Option<Arc<str>>>,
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
            static PATH: Option<Arc<str>> = fs::read_link("/proc/thread-self")
                .ok()
                .map(|path| format!("/proc/{}", path.display()).into());
        }
        PATH.with(|path| self.thread.lock().clone_from(path));
    }

    pub(crate) fn running(&self, slot: u32, steps: u64, now: u64) {
        self.now.store(now, Relaxed);
        self.slot.store(slot, Relaxed);
        self.steps.store(steps, Relaxed);
    }

    /// Notes the latest labrt call of the running task.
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

    /// Reads the CPU usage of the simulation's thread. Returns `None` if the system does not report it.
    fn cpu(&self) -> Option<Cpu> {
        Cpu::parse(&self.read("schedstat")?)
    }

    /// Returns `true` if the simulation's thread sleeps right now, and does not wait for a core or for a page.
    fn is_asleep(&self) -> bool {
        self.read("stat").is_some_and(|stat| {
            stat.rsplit_once(") ").is_some_and(|(_, state)| state.starts_with('S'))
        })
    }

    fn read(&self, file: &str) -> Option<String> {
        let thread = self.thread.lock().clone()?;
        fs::read_to_string(format!("{thread}/{file}")).ok()
    }
}

/// CPU time and run-queue wait of a thread.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Cpu {
    used: Duration,
    /// Time in the run queue.
    queued: Duration,
}

impl Cpu {
    /// Parses `/proc/<pid>/task/<tid>/schedstat`: nanoseconds on a core, nanoseconds in a run queue, and how
    /// many times the thread ran.
    fn parse(schedstat: &str) -> Option<Cpu> {
        let mut nanos = schedstat.split_whitespace().map(str::parse);
        let mut next = || Some(Duration::from_nanos(nanos.next()?.ok()?));
        Some(Cpu { used: next()?, queued: next()? })
    }

    fn since(self, then: Cpu) -> Cpu {
        Cpu {
            used: self.used.saturating_sub(then.used),
            queued: self.queued.saturating_sub(then.queued),
        }
    }
}

/// Returns the CPU time that the calling thread has used, or `None` where the system does not report it.
pub(crate) fn cpu_time() -> Option<Duration> {
    std::thread::yield_now(); // Linux updates the figure when it schedules
    Some(Cpu::parse(&fs::read_to_string("/proc/thread-self/schedstat").ok()?)?.used)
}

/// Tasks of the main node may compute this many times as long as others, since they run the test itself.
const MAIN: u32 = 4;

/// If the watchdog was not called for this long, the whole process was stopped.
const STOPPED: Duration = Duration::from_secs(1);

pub(crate) struct Watchdog {
    progress: Arc<Progress>,
    patience: Duration,
    called: Instant,
    /// The latest step.
    step: Seen,
    /// The step at the beginning of the latest period of `patience`.
    period: Seen,
}

/// The state of the run at an instant.
#[derive(Clone)]
struct Seen {
    steps: u64,
    at: Instant,
    cpu: Option<Cpu>,
    thread: Option<Arc<str>>,
}

impl Seen {
    fn now(progress: &Progress) -> Seen {
        Seen {
            steps: progress.steps.load(Relaxed),
            at: Instant::now(),
            cpu: progress.cpu(),
            thread: progress.thread.lock().clone(),
        }
    }

    /// Returns the time since `then`, and the CPU time if the run was on one thread and the system measures it.
    fn since(&self, then: &Seen) -> (Duration, Option<Cpu>) {
        let cpu = self.cpu.zip(then.cpu).filter(|_| self.thread == then.thread);
        (self.at - then.at, cpu.map(|(now, then)| now.since(then)))
    }
}

impl Watchdog {
    pub(crate) fn new(progress: Arc<Progress>, patience: Duration) -> Self {
        let now = Seen::now(&progress);
        Watchdog { progress, patience, called: now.at, step: now.clone(), period: now }
    }

    /// Aborts the run if it has been in one step for too long, or blocks outside labrt again and again. Returns the
    /// reason. Must be called regularly.
    pub(crate) fn check(&mut self) -> Option<Failure> {
        let now = Seen::now(&self.progress);
        if now.at - self.called > STOPPED || now.thread != self.period.thread {
            (self.step, self.period) = (now.clone(), now.clone());
        }
        self.called = now.at;
        if now.steps != self.step.steps {
            self.step = now.clone();
        }
        let task = self.progress.current_task();
        let is_main = task.as_ref().is_none_or(|task| task.node == "main");
        let longest = if is_main { self.patience * MAIN } else { self.patience };
        // If a thread neither runs nor waits for a core, it is blocked. Linux counts a wait for a core only when it ends.
        let is_blocked = |(time, cpu): (Duration, Option<Cpu>)| {
            time >= self.patience
                && cpu.is_some_and(|cpu| (cpu.used + cpu.queued) * 4 < time)
                && self.progress.is_asleep()
        };
        let since = self.progress.at.load().map_or_else(
            || "since it began".to_owned(),
            |place| format!("since its labrt call at {}", file_line(place)),
        );
        let message = match now.since(&self.step) {
            (_, Some(cpu)) if cpu.used >= longest => format!(
                "has computed for {:.1} s {since}: is it an endless loop, or one that polls an atomic?",
                cpu.used.as_secs_f64()
            ),
            (time, None) if time >= 20 * longest => {
                format!("has not returned to labrt for {:.1} s {since}", time.as_secs_f64())
            }
            waited if is_blocked(waited) || is_blocked(now.since(&self.period)) => format!(
                "has been blocked outside labrt for most of the last {:.1} s, most recently {since}: in a \
                 sleep, lock or channel of std, or in I/O",
                self.patience.as_secs_f64()
            ),
            _ => {
                if now.at - self.period.at >= self.patience {
                    self.period = now;
                }
                return None;
            }
        };
        self.progress.abandoned.store(true, Relaxed);
        Some(Failure {
            kind: FailureKind::Stuck,
            at: Duration::from_nanos(self.progress.now.load(Relaxed)),
            task,
            message,
            place: None,
            payload: None,
            tasks: Vec::new(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_thread_that_gets_no_core_is_not_blocked() {
        let folder = std::env::temp_dir().join(format!("labrt-watchdog-{}", std::process::id()));
        fs::create_dir_all(&folder).unwrap();
        fs::write(folder.join("schedstat"), "5 5 1").unwrap();
        let is_stuck = |state: char| {
            fs::write(folder.join("stat"), format!("7 (run 1) {state} 1")).unwrap();
            let thread = Mutex::new(folder.to_str().map(Arc::from));
            let progress = Arc::new(Progress { thread, ..Progress::default() });
            let mut watchdog = Watchdog::new(progress, Duration::from_nanos(1));
            (0..10).any(|_| watchdog.check().is_some())
        };
        assert_eq!(['R', 'D', 'S'].map(is_stuck), [false, false, true]);
        fs::remove_dir_all(folder).unwrap();
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn work_takes_cpu_time_and_sleep_takes_none() {
        let start = cpu_time().unwrap();
        std::thread::sleep(Duration::from_millis(200));
        let slept = cpu_time().unwrap();
        std::hint::black_box((0..20_000_000_u64).fold(0, |sum, n| std::hint::black_box(sum ^ n)));
        let worked = cpu_time().unwrap();
        assert!(worked + start > 2 * slept, "{start:?}, {slept:?}, {worked:?}");
    }
}
