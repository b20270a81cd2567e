//! The state of one simulation: tasks, nodes, run queue, waits, timers and clock.
//!
//! Each simulation has one [`Kernel`], stored in a thread-local. The kernel is plain data: it never switches tasks,
//! which is the job of `scheduler`, and never calls lab code. [`with`] borrows it briefly. A borrow must never be held
//! while lab code runs, including destructors, because that code may call labrt and borrow the kernel again.
//!
//! A *step* runs one task until it next suspends, or runs one event. A task *works for* the node whose clock and random
//! stream it is using. That is normally the node it was spawned on, but during a *visit* (a call to `Node::run`) it is
//! the visited node.

mod audit;
mod clock;
mod diagnose;
mod hurry;
mod locks;
mod nodes;
mod schedule;
mod stalls;
mod tasks;
mod timers;
mod trace;
mod waits;

use std::any::Any;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::mem::ManuallyDrop;
use std::panic::Location;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use crate::budget::heap;
use crate::debugger;
use crate::foreign;
use crate::gap;
use crate::hash_keys;
use crate::hook::Panic;
use crate::local::Locals;
use crate::mode::{Mode, set_mode};
use crate::place::{Owner, file_line, owner};
use crate::rand::{BRANCH, mix};
use crate::sim::{Config, Failure, FailureKind, OutOfThreads, Summary, TaskInfo};
use crate::watchdog::Progress;

pub use clock::Clock;
pub(crate) use clock::{NewClock, ORIGIN, Rate, to_nanos};
pub(crate) use hurry::Contention;
pub(crate) use locks::{Access, Users};
pub(crate) use nodes::{MAIN_NODE, NodeId};
pub(crate) use stalls::Stalls;
pub(crate) use tasks::{State, Task, TaskRef, Waiting};
pub(crate) use timers::EventFn;
pub(crate) use trace::{Trace, TraceStep, TraceWhat};
pub(crate) use waits::{Key, Kind};

use audit::Audits;
use hurry::Hurry;
use locks::{Held, Request};
use nodes::NodeState;
use schedule::Scheduling;
use timers::{Due, Timers};
use waits::Waits;

thread_local! {
    /// The kernel of the simulation that this thread is running, if any. `ManuallyDrop` ensures that the thread-local
    /// has no destructor. With a destructor, every access would have to check whether the thread is exiting.
    static KERNEL: RefCell<Option<ManuallyDrop<Box<Kernel>>>> = const { RefCell::new(None) };
}

/// Calls `f` with this thread's kernel. `f` must not call lab code.
#[inline]
#[track_caller]
pub(crate) fn with<R>(f: impl FnOnce(&mut Kernel) -> R) -> R {
    match try_with(f) {
        Some(result) => result,
        None => outside_a_run(),
    }
}

#[cold]
#[track_caller]
fn outside_a_run() -> ! {
    foreign::end_this_thread();
    panic!("called outside a labrt run: in a unit test, put the code into `labrt::simulate(|| ..)`")
}

/// Calls `f` with this thread's kernel, if there is one.
#[inline]
pub(crate) fn try_with<R>(f: impl FnOnce(&mut Kernel) -> R) -> Option<R> {
    KERNEL.try_with(|kernel| kernel.borrow_mut().as_mut().map(|kernel| f(kernel))).ok()?
}

/// Like [`try_with`], but also returns `None` if the kernel is already borrowed.
pub(crate) fn try_with_unborrowed<R>(f: impl FnOnce(&mut Kernel) -> R) -> Option<R> {
    KERNEL.with(|kernel| kernel.try_borrow_mut().ok()?.as_mut().map(|kernel| f(kernel)))
}

/// Makes this thread run the simulation that `kernel` belongs to, and restores the run's thread-local state.
pub(crate) fn install(kernel: Box<Kernel>) {
    set_mode(Mode::Simulated);
    BRANCH.set(kernel.branch);
    heap::HELD.set(kernel.audits.held);
    heap::CEILING.set(kernel.audits.ceiling);
    kernel.attach_hash_keys();
    KERNEL.set(Some(ManuallyDrop::new(kernel)));
}

/// Removes this thread's kernel. The thread is then outside any simulation.
pub(crate) fn uninstall() -> Option<Box<Kernel>> {
    set_mode(Mode::Outside);
    let mut kernel = ManuallyDrop::into_inner(KERNEL.take()?);
    kernel.audits.held = heap::held();
    kernel.audits.ceiling = heap::CEILING.replace(i64::MAX);
    Some(kernel)
}

pub(crate) enum Runnable {
    Task(u32),
    Event(EventFn),
}

pub(crate) enum Kill {
    Node(NodeId),
    /// The tasks of a scope, and the owner that waits for them to unwind. Each is a serial number and a slot.
    Scope(Vec<(u64, u32)>, (u64, u32)),
}

/// A reason to interrupt the running task before it performs a lock or channel operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Interruption {
    /// The task has been polling without ever blocking.
    Polls,
    /// The scheduler has decided to preempt the task.
    Preempted,
    /// The task may [stall](crate::stall) for this many microseconds.
    Stall(u32),
    /// A [`gap`] hook is installed, and must be called if this operation ends a gap between two critical sections.
    Gap,
}

/// The default limit for detecting livelock. It applies to two counts: the labrt calls that a task makes without blocking, and
/// the events at one instant. A run fails if either count exceeds the limit. A polling loop reaches the limit within a
/// fraction of a second.
const MAX_OPERATIONS: u32 = 200_000;

/// The virtual time that each context switch takes, in nanoseconds. It is not zero, so that time advances even in a
/// loop that only polls and yields.
const SWITCH_COST: u64 = 1000;

pub(crate) struct Kernel {
    pub(crate) config: Config,
    /// Virtual time since the run began, in nanoseconds. Never decreases.
    pub(crate) now: u64,
    time_limit: u64,
    /// The time at which the run exceeds its time limit or forks, whichever comes first.
    horizon: u64,
    /// The branch number from [`Config::fork`], or `None` if the run has not forked.
    branch: Option<u64>,
    tasks: Vec<Task>,
    free: Vec<u32>,
    /// The slot of the running task, or `None` while the scheduler or an event is running.
    pub(crate) current: Option<u32>,
    /// The node whose clock and random stream the running task is using. Outside any task, this is the main node.
    pub(crate) node: NodeId,
    /// Number of labrt calls since the running task last waited.
    calls: u32,
    /// The run fails if `calls` exceeds this.
    pub(crate) max_calls: u32,
    /// The locks that tasks hold, in the order in which they were acquired.
    held: Vec<Held>,
    /// The locks whose guards have been abandoned.
    leaked: Vec<Key>,
    /// The value of [`Users`] for a lock that several tasks of this run have acquired.
    several_users: u64,
    /// The tasks that are queued for any `RwLock`, in order of arrival. Each task appears at most once.
    requests: Vec<Request>,
    queue: Vec<Runnable>,
    pub(crate) hurry: Hurry,
    timers: Timers,
    waits: Waits,
    nodes: Vec<NodeState>,
    chooser: Scheduling,
    /// Number of events since virtual time last advanced.
    events: u32,
    hash: u64,
    /// The log of every step so far, or `None` if this run does not keep one.
    pub(crate) trace: Option<Trace>,
    pub(crate) switches: u64,
    audits: Audits,
    spawned: u64,
    live: usize,
    /// Number of live condition variables and channels; see `live.rs`.
    pub(crate) waitables: usize,
    /// The callbacks that observe messages as they are received from channels. A new channel uses the callback that was
    /// added last for its message type; see `channel/tap.rs`.
    pub(crate) taps: Vec<Box<dyn Any + Send>>,
    pub(crate) gap_hook: Option<gap::Hook>,
    pub(crate) stalls: Option<Box<Stalls>>,
    pub(crate) locals: Locals,
    /// The folders of the solution's crates. Code in these folders must not call functions that are reserved for the
    /// harness; see `guard.rs`.
    pub(crate) solution: &'static [&'static str],
    /// `true` if the seed decides the order of std's hash maps; see `hash_keys.rs`.
    pub(crate) seeds_std_hashers: bool,
    pub(crate) debugger: Option<debugger::Hook>,
    pub(crate) failure: Option<Failure>,
    /// The panics that the panic hook has recorded in this step, each with the task that raised it. The hook captures
    /// the task's details because, once the panic has unwound the task, the node where it occurred is no longer known.
    pub(crate) panics: Vec<(Panic, Option<TaskInfo>)>,
    /// A copy of the payload that `blame::raise` was last given, and the step in which that happened.
    pub(crate) raised: Option<(Box<dyn Any + Send>, u64)>,
    /// The panic that failed the run, and the task that raised it. If a destructor later aborts the process during
    /// teardown, the abort message reports this panic.
    pub(crate) fatal_panic: Option<(Panic, Option<TaskInfo>)>,
    /// The latest task that was abandoned.
    pub(crate) abandoned: Option<TaskInfo>,
    /// Where the harness wants a copy of the fatal panic.
    pub(crate) panic_slot: Arc<OnceLock<Panic>>,
    pub(crate) waits_slot: Option<Arc<OnceLock<crate::blame::Waits>>>,
    /// The nodes and scopes that the running task or event has asked to kill.
    pub(crate) kill_requests: Vec<Kill>,
    pub(crate) warnings: BTreeSet<String>,
    locked_calls: BTreeSet<String>,
    blocking_lock: Option<(Duration, String)>,
    pub(crate) progress: Arc<Progress>,
}

impl Kernel {
    pub(crate) fn new(config: Config, trace: Option<Trace>, progress: Arc<Progress>) -> Self {
        let several_users = Users::several_in_a_new_run();
        progress.id.store(several_users, Relaxed);
        Kernel {
            chooser: Scheduling::new(&config),
            hash: mix(config.seed),
            nodes: vec![NodeState::new(config.seed, Arc::from("main"), 0)],
            time_limit: config.time_limit.map_or(u64::MAX, to_nanos),
            config,
            now: 0,
            horizon: 0,
            branch: None,
            tasks: Vec::new(),
            free: Vec::new(),
            current: None,
            node: MAIN_NODE,
            calls: 0,
            max_calls: MAX_OPERATIONS,
            held: Vec::new(),
            leaked: Vec::new(),
            several_users,
            requests: Vec::new(),
            queue: Vec::new(),
            hurry: Hurry::default(),
            timers: Timers::default(),
            waits: Waits::default(),
            events: 0,
            trace,
            switches: 0,
            audits: Audits::new(),
            spawned: 0,
            live: 0,
            waitables: 0,
            taps: Vec::new(),
            gap_hook: None,
            stalls: None,
            locals: Locals::new(),
            solution: &[],
            seeds_std_hashers: false,
            debugger: None,
            failure: None,
            panics: Vec::new(),
            raised: None,
            fatal_panic: None,
            abandoned: None,
            panic_slot: Arc::default(),
            waits_slot: None,
            kill_requests: Vec::new(),
            warnings: BTreeSet::new(),
            locked_calls: BTreeSet::new(),
            blocking_lock: None,
            progress,
        }
    }

    /// Returns the next task or event to run, or `None` if the run has failed or nothing can ever run again.
    /// Advances the clock to the next timer if nothing can run now.
    #[inline]
    pub(crate) fn next(&mut self) -> Option<Runnable> {
        if let Some(slot) = self.hurry.next() {
            return Some(Runnable::Task(slot));
        }
        loop {
            if self.now >= self.horizon && !self.pass_horizon() {
                return None;
            }
            while let Some(due) = self.timers.pop_due(self.now) {
                match due {
                    Due::Wake(task) => self.wake(task, true),
                    Due::Event(event) => self.queue.push(Runnable::Event(event)),
                }
            }
            if let Some(next) = self.chooser.pick(&mut self.queue, &self.tasks) {
                if let Runnable::Task(slot) = next
                    && self.stall_if_paused(slot)
                {
                    continue;
                }
                return Some(next);
            }
            let at = self.timers.next_at()?;
            if at > self.time_limit {
                self.fail_time_limit();
                return None;
            }
            self.now = at.max(self.now);
            self.events = 0;
        }
    }

    /// Called when the clock reaches `horizon`. If the time limit is exceeded, fails the run and returns `false`.
    /// Otherwise, forks the run if `Config::fork` is due. After a fork, the run uses different random numbers.
    #[cold]
    fn pass_horizon(&mut self) -> bool {
        if self.now > self.time_limit {
            self.fail_time_limit();
            return false;
        }
        if let Some(fork) = self.config.fork.take_if(|fork| self.now >= to_nanos(fork.at)) {
            self.branch = Some(fork.branch);
            BRANCH.set(self.branch);
        }
        let fork_at = self.config.fork.map_or(u64::MAX, |fork| to_nanos(fork.at));
        self.horizon = self.time_limit.min(fork_at);
        true
    }

    #[inline(always)]
    pub(crate) fn begin_step(&mut self, slot: u32) {
        self.now += SWITCH_COST;
        self.events = 0;
        self.switches += 1;
        let task = &mut self.tasks[slot as usize];
        task.state = State::Running;
        (task.notified, task.is_interrupted) = (false, false);
        self.node = task.node();
        self.calls = std::mem::take(&mut task.calls);
        let (serial, from) = (task.serial, task.wait.location);
        self.progress.at(from);
        self.progress.set_away(self.node != MAIN_NODE);
        self.current = Some(slot);
        self.progress.running(slot, self.switches, self.now);
        hash_keys::begin_step(self.config.seed, self.switches);
        self.record(TraceWhat::Task { serial, from }, serial);
    }

    /// Ends a step. Returns `true` if there are [`kill_requests`](Self::kill_requests).
    #[inline]
    pub(crate) fn end_step(&mut self) -> bool {
        if self.switches >= self.audits.next {
            self.audit();
        }
        (self.current, self.node) = (None, MAIN_NODE);
        if !self.panics.is_empty() {
            std::hint::cold_path();
            self.panics.clear(); // a panic that was caught must not be reported with the next one
        }
        !self.kill_requests.is_empty()
    }

    /// Switches the running task to `node`'s clock and random stream in the middle of a step.
    pub(crate) fn work_for(&mut self, node: NodeId) {
        self.node = node;
        self.progress.set_away(node != MAIN_NODE);
    }

    pub(crate) fn begin_event(&mut self) {
        self.events += 1;
        if self.events > MAX_OPERATIONS {
            let message =
                format!("{MAX_OPERATIONS} events in a row, while virtual time stood still");
            self.fail(FailureKind::Livelock, message);
        }
        self.switches += 1;
        self.progress.set_away(false);
        self.progress.running(u32::MAX, self.switches, self.now);
        hash_keys::begin_step(self.config.seed, self.switches);
        self.record(TraceWhat::Event, u64::MAX);
    }

    pub(crate) fn seed_std_hashers(&mut self) {
        self.seeds_std_hashers = true;
        self.attach_hash_keys();
    }

    /// Sets the keys that std's hash maps use on the calling thread, deriving them from the seed and the current step.
    /// Does nothing unless `seeds_std_hashers` is set.
    fn attach_hash_keys(&self) {
        if self.seeds_std_hashers {
            hash_keys::attach();
            hash_keys::begin_step(self.config.seed, self.switches);
        }
    }

    pub(crate) fn mix(&mut self, n: u64) {
        self.record(TraceWhat::Mixed(n), n);
    }

    /// Mixes `n` and the current time into the trace hash, and appends a step to the trace if one is being recorded.
    #[inline]
    fn record(&mut self, what: TraceWhat, n: u64) {
        let h = (self.hash ^ n).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(29);
        self.hash = (h ^ self.now).wrapping_mul(0xd6e8_feb8_6659_fd93).rotate_left(32);
        if let Some(trace) = &mut self.trace {
            std::hint::cold_path();
            trace.steps.push(TraceStep { at: self.now, what });
        }
    }

    /// Counts a labrt call by the running task at `location`. Returns `true` if the task has made too many calls without
    /// blocking.
    #[inline(always)]
    pub(crate) fn polls(&mut self, location: &'static Location<'static>) -> bool {
        if self.current.is_none() {
            return false;
        }
        self.progress.at(Some(location));
        if self.calls < self.max_calls {
            self.calls += 1;
            return false;
        }
        self.calls = 0;
        true
    }

    #[cold]
    #[inline(never)]
    pub(crate) fn fail_polling(&mut self, location: &'static Location<'static>) {
        self.fail(FailureKind::Livelock, polling_message(self.max_calls, &file_line(location)));
    }

    /// Counts an operation that the running task is about to perform at `location`. Returns the reason to interrupt the
    /// task first, if there is one.
    #[inline(always)]
    pub(crate) fn interruption(
        &mut self,
        location: &'static Location<'static>,
    ) -> Option<Interruption> {
        if self.polls(location) { Some(Interruption::Polls) } else { self.preemption_or_gap() }
    }

    /// Like [`interruption`](Self::interruption), but does not count an operation.
    #[inline(always)]
    pub(crate) fn preemption_or_gap(&mut self) -> Option<Interruption> {
        // Preemption is drawn first, so that a run in which every stall is omitted equals one without stalls.
        if self.preempts() {
            Some(Interruption::Preempted)
        } else if self.stalls.is_some()
            && let Some(micros) = self.draw_stall()
        {
            Some(Interruption::Stall(micros))
        } else {
            self.gap_hook.as_ref().map(|_| Interruption::Gap)
        }
    }

    /// Returns `true` if the harness may interrupt a task at any lock operation, and needs to know where it is.
    #[inline(always)]
    fn is_watching_locks(&self) -> bool {
        self.gap_hook.is_some() || self.stalls.is_some()
    }

    /// Returns `true` if another task should run before the next operation of the running task.
    #[inline(always)]
    pub(crate) fn preempts(&mut self) -> bool {
        self.current.is_some_and(|slot| self.chooser.preempts(&self.queue, &mut self.tasks, slot))
    }

    pub(crate) fn choose(&mut self, n: usize) -> usize {
        self.chooser.one_of(n)
    }

    /// Puts the running task back into the run queue, because it yields or is preempted. Returns `false` if no task is
    /// running, if the task has been killed, or if it is [spared](Hurry::spares).
    pub(crate) fn begin_yield(&mut self, voluntary: bool) -> bool {
        let Some(slot) = self.current else { return false };
        let task = &mut self.tasks[slot as usize];
        if task.unwind_to.is_some() || !voluntary && self.hurry.spares() {
            return false;
        }
        if voluntary {
            task.priority = self.chooser.priority_after_yield();
        } else {
            (task.calls, task.is_interrupted) = (self.calls, true);
        }
        task.state = State::Ready;
        self.queue.push(Runnable::Task(slot));
        true
    }

    /// Fails the run and attributes the failure to the running task. Only the first failure is kept.
    pub(crate) fn fail(&mut self, kind: FailureKind, message: String) {
        if self.hurry.is_over {
            return;
        }
        // A destructor's deadlock or polling loop is only a consequence of the panic that runs it.
        if kind != FailureKind::Panic && std::thread::panicking() {
            self.fail_with_panic(None);
        }
        if self.failure.is_none() {
            self.note_blocked_by_waiting_tasks();
            self.waits_slot.as_ref().inspect(|slot| drop(slot.set(self.blocked_tasks())));
        }
        let task = self.current.map(|slot| self.task_info(slot));
        let at = Duration::from_nanos(self.now);
        self.failure.get_or_insert(Failure {
            kind,
            at,
            task,
            message,
            place: None,
            payload: None,
            tasks: Vec::new(),
        });
    }

    /// Fails the run because the running task panicked. The payload is `None` if the task is still unwinding.
    pub(crate) fn fail_with_panic(&mut self, payload: Option<Box<dyn Any + Send>>) {
        if self.failure.is_some() {
            return;
        }
        let payload = payload.or_else(|| self.take_raised());
        let said = payload.as_deref().map(panic_message);
        // The fatal panic is not always the latest: a destructor may have raised and caught another during the unwind.
        let is_fatal =
            |panic: &Panic| said.as_ref().is_none_or(|prefix| panic.message.starts_with(prefix));
        let fatal = self.panics.iter().rfind(|(panic, _)| is_fatal(panic));
        self.fatal_panic = fatal.or(self.panics.last()).cloned();
        let (message, place, task) = match self.fatal_panic.clone() {
            Some((panic, task)) => (panic.message_with_caller(), panic.place, task),
            None => (said.unwrap_or_else(|| "a task panicked".to_owned()), None, None),
        };
        self.fail(FailureKind::Panic, message);
        if let Some(failure) = &mut self.failure {
            failure.task = task.or(failure.task.take());
            failure.at = self.fatal_panic.as_ref().map_or(failure.at, |(panic, _)| panic.at);
            failure.place = place;
            failure.payload = payload;
        }
    }

    /// Returns `true` if a payload was raised in this step. An earlier one has been caught.
    pub(crate) fn is_raising(&self) -> bool {
        self.raised.as_ref().is_some_and(|&(_, step)| step == self.switches)
    }

    pub(crate) fn take_raised(&mut self) -> Option<Box<dyn Any + Send>> {
        self.is_raising().then(|| Some(self.raised.take()?.0))?
    }

    /// Removes and returns the run queue and the timers. Do not drop them while the kernel is borrowed, because that
    /// can run destructors in lab code.
    pub(crate) fn take_pending(&mut self) -> (Vec<Runnable>, Timers) {
        (std::mem::take(&mut self.queue), std::mem::take(&mut self.timers))
    }

    pub(crate) fn into_report(self) -> Summary {
        // The destructors of the kernel's callbacks may still use the run's channels.
        self.progress.id.store(0, Relaxed);
        if let Some((panic, _)) = self.fatal_panic {
            let _ = self.panic_slot.set(panic);
        }
        Summary {
            virtual_time: Duration::from_nanos(self.now),
            switches: self.switches,
            trace_hash: self.hash,
            warnings: self.warnings.into_iter().collect(),
            locked_calls: self.locked_calls.into_iter().collect(),
            blocking_lock: self.blocking_lock,
        }
    }
}

pub(crate) fn panic_message(payload: &(dyn Any + Send)) -> String {
    payload
        .downcast_ref::<&str>()
        .map(ToString::to_string)
        .or_else(|| payload.downcast_ref::<String>().cloned())
        .or_else(|| {
            let OutOfThreads(error) = payload.downcast_ref()?;
            Some(format!("the system cannot start another thread: {error}"))
        })
        .unwrap_or_else(|| "a panic without a message".to_owned())
}

fn polling_message(calls: u32, place: &str) -> String {
    // A line of the simulator itself tells a user nothing.
    let is_ours = owner(place) == Owner::Simulator;
    let last = if is_ours { "" } else { &format!(", the last at {place}") };
    format!("made {calls} labrt calls without waiting for anything{last}")
}

#[cfg(test)]
mod tests {
    use super::polling_message;

    #[test]
    fn a_busy_task_is_not_traced_to_the_simulator() {
        for (place, is_named) in [("raft/src/raft.rs:7", true), ("labrt/src/thread.rs:7", false)] {
            assert_eq!(polling_message(9, place).contains(place), is_named);
        }
    }
}
