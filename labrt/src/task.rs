//! Operations on the running task: spawning, waiting, yielding and unwinding.
//!
//! Every operation that can block goes through [`park`]. A killed task unwinds from `park` with a private panic
//! payload. The payload is normally caught at the task's entry point. However, a task can temporarily run on another
//! node by calling `Node::run`. If only that other node is killed, `Node::run` catches the payload instead.

use std::any::Any;
use std::panic::{self, AssertUnwindSafe, Location};
use std::thread;

use crate::backend::{self, Job, Signal};
use crate::dying;
use crate::gap;
use crate::guard::IN_SOLUTION;
use crate::kernel::{self, Interruption, Kernel, Key, Kill, NodeId, State};
use crate::mode::{Mode, is_real_time, mode};
use crate::node::Killed;
use crate::observe::{self, ObserveError};
use crate::real;
use crate::stall::{self, StallPlace};
use crate::thread::Builder;
use crate::time::Instant;

/// The panic payload of a killed task.
pub(crate) struct Unwinding;

/// How a wait ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Woken {
    /// Another task or an event woke this task.
    Notified,
    /// The deadline passed first.
    TimedOut,
    /// The task did not wait, because it is [dying](crate::dying). The caller must not report that to lab code.
    Refused,
}

/// How many times a killed task may catch its unwind and keep running before it is abandoned.
const MAX_SWALLOWED: u32 = 100;

/// The entry point of every task. `signal` says whether to run `job` or only drop it. Fails the run if the task panics.
pub(crate) fn run(job: Job, signal: Signal) {
    let body = move || match signal {
        Signal::Run => {
            gap::offer_start();
            crate::debugger::run_task(job);
        }
        Signal::Kill => drop(job), // the job never ran, but its destructors may call labrt
    };
    let ended = panic::catch_unwind(AssertUnwindSafe(body));
    IN_SOLUTION.set(None);
    crate::thread::release_handle();
    if let Err(payload) = ended
        && !dying::has_caught_kill()
    {
        fail_unless_killed(payload);
    }
}

/// Fails the run with a panic that was caught, unless it is only the unwind of a killed task.
pub(crate) fn fail_unless_killed(payload: Box<dyn Any + Send>) {
    if payload.is::<Unwinding>() {
        return;
    }
    if mode() == Mode::Real {
        real::fail_with_panic(payload);
    } else {
        kernel::with(|kernel| kernel.fail_with_panic(Some(payload)));
    }
}

/// Spawns a detached task. Does nothing if the node is dead, or if the caller is dying.
pub(crate) fn spawn_detached(
    node: NodeId,
    builder: Builder,
    at: &'static Location<'static>,
    job: Job,
) {
    observe::abort_if_observing();
    if dying::is_dying() {
        return dying::refuse(job);
    }
    if mode() == Mode::Real {
        return real::spawn(node, builder, at, job);
    }
    let (refused, too_many) = kernel::with(|kernel| {
        if !kernel.is_alive(node) {
            return (Some(job), false);
        }
        (None, !kernel.add_task(node, builder, at, job))
    });
    if let Some(job) = refused {
        dying::refuse(job); // destructors must not run while the kernel is borrowed
    }
    if too_many {
        end_this_task();
    }
}

/// Unwinds the running task after it has caused the run to fail. Returns normally if the task is already unwinding.
pub(crate) fn end_this_task() {
    if mark_killed() && !dying::is_unwinding() {
        or_unwind(check_killed());
    }
}

/// Makes the running task count as killed. Returns `false` in an event.
pub(crate) fn mark_killed() -> bool {
    kernel::with(|kernel| kernel.current_mut().map(|task| task.unwind_to = Some(0)).is_some())
}

/// Ends a task that has made too many calls without waiting. That fails the run, unless the task is dying: a destructor
/// that polls is waiting for tasks that the kill has stopped.
#[cold]
pub(crate) fn stop_polling(location: &'static Location<'static>) {
    dying::stop();
    kernel::with(|kernel| kernel.fail_polling(location));
    end_this_task();
    dying::stop(); // a panicking task cannot unwind again
}

/// Blocks the running task until one of `keys` is notified or the deadline passes. Reports describe the task as "waits
/// for `what`", and show the line of lab code where it is blocked.
///
/// # Panics
///
/// Panics if called from an event, because events must not block. Unwinds if the task is killed.
#[inline]
#[track_caller]
pub(crate) fn park(what: &'static str, keys: &[Key], deadline: Option<Instant>) -> Woken {
    or_unwind(try_park(what, keys, deadline))
}

/// Returns the value, or starts unwinding if the task was killed.
///
/// Call this as close to lab code as possible. Returning an error is much cheaper than unwinding, which costs thousands
/// of instructions for each frame and each destructor.
#[inline]
pub(crate) fn or_unwind<T>(result: Result<T, Unwinding>) -> T {
    match result {
        Ok(value) => value,
        Err(unwinding) => dying::resume(Box::new(unwinding)),
    }
}

/// Like [`park`], but returns an error if the task is killed. The caller must then start the unwind.
#[track_caller]
pub(crate) fn try_park(
    what: &'static str,
    keys: &[Key],
    deadline: Option<Instant>,
) -> Result<Woken, Unwinding> {
    observe::abort_if_observing();
    if dying::is_dying() {
        kernel::with(Kernel::forget_park_ref);
        return Ok(Woken::Refused);
    }
    let location = Location::caller();
    let parked = kernel::with(|kernel| {
        kernel.current_mut().filter(|task| task.unwind_to.is_none())?;
        let deadline = deadline.map(|deadline| kernel.to_true(deadline.nanos));
        kernel.begin_park(what, keys, deadline, location);
        kernel.current
    });
    let Some(slot) = parked else {
        check_killed()?;
        panic!("an event must not block: this one waits for {what}");
    };
    if backend::suspend() == Signal::Kill {
        if thread::panicking() {
            return Ok(Woken::Refused);
        }
        check_killed()?;
    }
    let timed_out = deadline.is_some() && kernel::with(|kernel| kernel.task(slot).timed_out);
    Ok(if timed_out { Woken::TimedOut } else { Woken::Notified })
}

pub(crate) fn yield_now() {
    if is_real_time() {
        return real::yield_now();
    }
    observe::abort_if_observing();
    if !dying::is_dying() {
        suspend_unless_killed(|kernel| kernel.begin_yield(true));
    }
}

pub(crate) fn preempt() {
    if !dying::is_unwinding() {
        suspend_unless_killed(|kernel| kernel.begin_yield(false));
    }
}

/// Suspends the running task. `begin` arranges for it to run again, or returns `false` if it has been killed.
#[inline(always)]
pub(crate) fn suspend_unless_killed(begin: impl FnOnce(&mut Kernel) -> bool) {
    if !kernel::with(begin) || backend::suspend() == Signal::Kill {
        or_unwind(check_killed());
    }
}

/// Marks an operation at which the schedule may preempt the running task.
#[track_caller]
pub(crate) fn preemption_point() {
    preemption_point_at(StallPlace::Before(Location::caller()));
}

/// Like [`preemption_point`], with the place at which a stall is reported.
#[inline]
#[track_caller]
pub(crate) fn preemption_point_at(place: StallPlace) {
    match mode() {
        Mode::Real | Mode::Outside => return real::checkpoint(),
        Mode::Observing => observe::abort(ObserveError::SideEffect),
        Mode::Simulated => {}
    }
    let location = Location::caller();
    if let Some(interruption) = kernel::with(|kernel| kernel.interruption(location)) {
        interrupt(interruption, place);
    }
}

#[inline(never)]
#[track_caller]
pub(crate) fn interrupt(interruption: Interruption, place: StallPlace) {
    match interruption {
        Interruption::Polls => stop_polling(Location::caller()),
        Interruption::Preempted => preempt(),
        Interruption::Stall(micros) => stall::offer(micros, Some(place), None),
        Interruption::Gap => {}
    }
    if kernel::with(|kernel| kernel.gap_hook.is_some()) {
        gap::offer(Location::caller());
    }
}

/// Returns `true` if the running task has been killed.
pub(crate) fn is_killed() -> bool {
    if mode() == Mode::Real {
        return real::dead_node(None).is_some();
    }
    kernel::try_with_unborrowed(|kernel| kernel.is_killed()) == Some(true)
}

/// Unwinds the tasks of a scope that the running task owns. No other task runs in the meantime, so if the owner has
/// panicked, that is still the run's first failure.
pub(crate) fn cancel_scope(scope: Key) {
    let panics = kernel::with(|kernel| {
        let mut tasks = kernel.live_tasks();
        tasks.retain(|&(_, slot)| kernel.task(slot).scopes.contains(&scope));
        for &(_, slot) in &tasks {
            kernel.task_mut(slot).unwind_to = Some(0);
        }
        let owner = kernel.current.expect("only a task can own a scope");
        kernel.task_mut(owner).state = State::StuckUnwinding;
        kernel.kill_requests.push(Kill::Scope(tasks, (kernel.task(owner).serial, owner)));
        std::mem::take(&mut kernel.panics) // the end of the step would clear them
    });
    backend::suspend();
    kernel::with(|kernel| kernel.panics = panics);
}

/// Returns an error if the running task has been killed. A killed task must unwind again, even if lab code caught its
/// earlier unwind.
#[cold]
fn check_killed() -> Result<(), Unwinding> {
    let swallowed = kernel::with(|kernel| {
        let task = kernel.current_mut()?;
        task.unwind_to?;
        task.swallowed += 1;
        Some(task.swallowed)
    });
    let Some(swallowed) = swallowed else { return Ok(()) };
    if swallowed > MAX_SWALLOWED {
        kernel::with(Kernel::warn_of_lost_task);
        dying::abandon();
    }
    Err(Unwinding)
}

/// Runs `f` on behalf of `node`. Returns an error if the node is dead, or is killed while `f` runs.
#[track_caller]
pub(crate) fn run_on<T>(node: NodeId, f: impl FnOnce() -> T) -> Result<T, Killed> {
    let mut value = None;
    visit(node, Box::new(|| value = Some(f())))?;
    Ok(value.expect("`f` has returned"))
}

/// The non-generic part of [`run_on`], split out so that it is compiled once instead of for every closure.
#[track_caller]
fn visit(node: NodeId, f: Box<dyn FnOnce() + '_>) -> Result<(), Killed> {
    if mode() == Mode::Real {
        return real::visit(node, f);
    }
    observe::abort_if_observing();
    let location = Location::caller();
    let (entered, is_paused) = kernel::with(|kernel| {
        let alive = kernel.is_alive(node);
        if alive && let Some(task) = kernel.current_mut() {
            task.enter(node);
            kernel.progress.begin_visit(location);
            kernel.work_for(node);
        }
        (alive, kernel.is_paused(node))
    });
    if !entered {
        return Err(Killed);
    }
    let result = panic::catch_unwind(AssertUnwindSafe(|| {
        if is_paused {
            yield_now(); // blocks until the node is resumed or killed
        }
        f();
    }));
    // Leave the node. If the task is unwinding because this node was killed, the unwinding stops here and the task
    // survives. However, `Node::run` calls can be nested, so the unwinding continues if an outer node was killed too.
    let (depth, unwound) = kernel::with(|kernel| {
        let Some(task) = kernel.current_mut() else { return (0, false) };
        task.leave();
        let depth = task.nodes.len();
        let unwound = task.unwind_to == Some(depth);
        if unwound {
            task.unwind_to = None;
            task.swallowed = 0;
        }
        let previous = task.node();
        kernel.work_for(previous);
        (depth, unwound)
    });
    match result {
        Ok(()) if !unwound => Ok(()),
        Err(payload) if !unwound => dying::resume(payload),
        _ => {
            assert!(depth > 0, "the home of a task is not a visit");
            yield_now(); // let the task that killed the node continue first
            Err(Killed)
        }
    }
}
