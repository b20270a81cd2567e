//! Destructors that run only because a node was killed or the run has ended.
//!
//! A real crash runs no destructors. Ours run them to free memory, so they must not notice the crash: the node's other
//! tasks appear frozen, and a destructor that would have to wait for them never continues. Code in that situation is
//! *dying*. It runs either while a killed task unwinds, or inside `discard`.
//!
//! A panic cannot leave a destructor that runs during an unwind. Such a destructor is *abandoned* instead, like a thread
//! that blocks forever: the task ends, or control returns to the innermost `catch`, and whatever the skipped frames
//! own is leaked. Those frames may be in the middle of changing what they borrow, so `catch` takes only `'static` code.
//! A task that survives the kill of a node that it visits with [`Node::run`] thus cannot be abandoned. It is a live task,
//! and its waits fail.

use std::any::Any;
use std::cell::Cell;
use std::panic::{self, AssertUnwindSafe};
use std::sync::Weak;
use std::{mem, thread};

use crate::backend::{self, Signal, panics};
use crate::guard::IN_SOLUTION;
use crate::hook::Panic;
use crate::kernel::{self, Kernel, MAIN_NODE, NodeId, State};
use crate::mode::{Mode, ask, mode};
use crate::node::{Killed, Node};
use crate::real;
use crate::task::{self, Unwinding};

thread_local! {
    /// Inside [`discard`], the node that has crashed. The main node stands for the end of the run.
    static DISCARDING: Cell<Option<NodeId>> = const { Cell::new(None) };
    /// The number of nested [`refuse`] calls.
    static REFUSING: Cell<u32> = const { Cell::new(0) };
}

/// Returns `true` if the caller is a destructor that a real crash would not have run.
#[inline]
pub fn is_dying() -> bool {
    DISCARDING.get().is_some() || thread::panicking() && task::is_killed()
}

/// Returns `true` if the caller is dying, or is unwinding because of a panic.
#[inline]
pub(crate) fn is_unwinding() -> bool {
    thread::panicking() || DISCARDING.get().is_some()
}

/// Drops a value of a node that is crashing. Its destructor runs as that of a killed task does.
#[track_caller]
pub fn drop_after_crash(node: &Node, value: impl Any) {
    crate::harness_only!("dying::drop_after_crash");
    discard(node.id, value);
}

/// Like [`drop_after_crash`], for a value that is dropped because the test is over.
#[track_caller]
pub fn drop_after_test(value: impl Any) {
    crate::harness_only!("dying::drop_after_test");
    discard(MAIN_NODE, value);
}

/// Like [`Node::run`], but if the node is killed, the destructors in `f` can be abandoned.
///
/// # Errors
///
/// Returns [`Killed`] if the node is dead, or if it is killed while `f` runs.
#[track_caller]
pub fn run_owned<T: 'static>(node: &Node, f: impl FnOnce() -> T + 'static) -> Result<T, Killed> {
    node.run(|| catch(f).unwrap_or_else(|payload| resume(payload)))
}

/// Something that live tasks wait for, and that a destructor would release when the task ends.
pub trait Heir: Send + Sync {
    /// Does that destructor's work.
    fn release(self: std::sync::Arc<Self>);
}

/// Arranges for `heir` to be released if the running task is abandoned. A task has at most one heir.
pub fn name_heir(heir: Weak<dyn Heir>) {
    if mode() == Mode::Real {
        return real::name_heir(heir);
    }
    kernel::try_with(|kernel| kernel.current_mut().map(|task| task.heir = Some(heir)));
}

pub(crate) fn release(heir: Option<Weak<dyn Heir>>) {
    if let Some(heir) = heir.and_then(|heir| heir.upgrade()) {
        heir.release();
    }
}

/// Returns `true` if the running task has caught the unwind of its kill. A panic is then only a consequence of the kill.
pub(crate) fn has_caught_kill() -> bool {
    ask(real::has_unwound, |kernel| kernel.current_mut().is_some_and(|task| task.swallowed > 0))
}

/// Returns the dead node on whose account a value is being dropped, if the value's `owner` or the caller is dead.
pub(crate) fn crashed(owner: Option<NodeId>) -> Option<NodeId> {
    let simulated = || kernel::try_with_unborrowed(|kernel| kernel.dead_node(owner)).flatten();
    DISCARDING
        .get()
        .or_else(|| if mode() == Mode::Real { real::dead_node(owner) } else { simulated() })
}

/// Drops `value` as dying code. No other live task runs in the meantime. Fails the run if a destructor panics.
pub(crate) fn discard(crashed: NodeId, value: impl Any) {
    discard_boxed(crashed, Box::new(value));
}

fn discard_boxed(crashed: NodeId, value: Box<dyn Any>) {
    if !matches!(mode(), Mode::Simulated | Mode::Real) {
        return drop(value);
    }
    let is_failing = thread::panicking() && !is_dying();
    // With the caller's own unwinds out of the way, a destructor that has to wait can unwind, which leaks nothing.
    let unwinds = panics::take();
    let outer = DISCARDING.replace(Some(crashed));
    let earlier = recorded_panics();
    let result = catch(|| drop(value));
    DISCARDING.set(outer);
    panics::restore(unwinds);
    if let Err(payload) = result
        && !is_failing
    {
        // If one destructor panics and the next is abandoned, the panic's own payload never arrives.
        let is_lost = payload.is::<Unwinding>() && recorded_panics() > earlier;
        if is_lost { fail_unfinished() } else { task::fail_unless_killed(payload) }
    }
}

/// Drops the job of a task that cannot start. Its destructors may spawn tasks in turn, but at a depth of four such a job is
/// leaked: a pool that replaces its workers in `Drop` would otherwise recurse forever.
pub(crate) fn refuse(job: backend::Job) {
    if REFUSING.get() == 4 {
        return mem::forget(job);
    }
    REFUSING.set(REFUSING.get() + 1);
    let _leave = mem::DropGuard::new((), |()| REFUSING.set(REFUSING.get().saturating_sub(1)));
    drop(job);
}

fn recorded_panics() -> usize {
    ask(real::recorded_panics, |kernel| kernel.panics.len())
}

/// Fails the run with the running task's panic, whose unwind will never finish.
pub(crate) fn fail_unfinished() {
    ask(
        || real::fail_with_panic(Box::new("a task panicked")),
        |kernel| kernel.fail_with_panic(None),
    );
}

/// Explains why the calling destructor runs, if it is dying or a check has failed.
pub(crate) fn cause() -> Option<String> {
    let has_failed = || kernel::try_with_unborrowed(|kernel| kernel.is_raising()) == Some(true);
    let crashed = crashed(None).or_else(|| has_failed().then_some(MAIN_NODE))?;
    let is_over = crashed == MAIN_NODE || self::crashed(Some(MAIN_NODE)) == Some(MAIN_NODE);
    let event =
        if is_over { "the test ended".into() } else { format!("{} crashed", name(crashed)?) };
    Some(format!("the destructor ran because {event}"))
}

fn name(node: NodeId) -> Option<std::sync::Arc<str>> {
    if mode() == Mode::Real {
        return Some(real::node(node).name.clone());
    }
    kernel::try_with_unborrowed(|kernel| kernel.node_name(node).0)
}

/// Like [`panic::catch_unwind`], but also returns if `f` is abandoned. The payload is then [`Unwinding`].
fn catch<T: 'static>(f: impl FnOnce() -> T + 'static) -> thread::Result<T> {
    let unwinds = if thread::panicking() { panics::take() } else { 0 };
    panics::restore(unwinds);
    let entry = IN_SOLUTION.get();
    let frame = ask(real::enter_frame, Kernel::enter_frame);

    let result = backend::run_nested(frame.stack_size, || panic::catch_unwind(AssertUnwindSafe(f)));
    ask(|| real::leave_frame(frame), |kernel| kernel.leave_frame(frame, result.is_none()));
    result.unwrap_or_else(|| {
        panics::restore(unwinds);
        IN_SOLUTION.set(entry);
        Err(Box::new(Unwinding))
    })
}

/// What [`catch`] must know about its caller, in order to restore it after an abandonment.
#[derive(Clone, Copy, Default)]
pub(crate) struct Frame {
    pub(crate) stack_size: usize,
    /// The caller's value of `Task::owned`.
    pub(crate) owned: usize,
    /// The number of locks that the caller holds.
    pub(crate) locks: usize,
}

/// Starts or continues an unwind. This is inlined so that a killed task has one less frame to unwind.
#[inline(always)]
pub(crate) fn resume(payload: Box<dyn Any + Send>) -> ! {
    if thread::panicking() && payload.is::<Unwinding>() {
        abandon();
    }
    panic::resume_unwind(payload)
}

/// Returns `true` if the caller must not see an error or a timeout, because a kill may have caused it.
pub fn must_stop() -> bool {
    DISCARDING.get().is_some() || task::is_killed() && (!thread::panicking() || can_abandon())
}

fn can_abandon() -> bool {
    ask(real::can_abandon, |kernel| {
        kernel.current_mut().is_some_and(|task| task.unwind_to.is_some_and(|to| to < task.owned))
    })
}

/// Never returns if [`must_stop`] holds.
#[inline]
pub(crate) fn stop() {
    if must_stop() {
        resume(Box::new(Unwinding));
    }
}

/// Ends the calling destructor without running any more code in its frame or in those of its callers.
#[cold]
pub fn abandon() -> ! {
    assert!(is_dying() || task::is_killed(), "only dying code can be abandoned");
    if DISCARDING.get().is_none() && mode() == Mode::Simulated && !can_abandon() {
        kernel::with(Kernel::warn_of_lost_task);
    }
    REFUSING.set(0);
    panics::take();
    backend::abandon()
}

/// Suspends a dying task until the other killed tasks have unwound, since they may hold what it needs. Returns `false`
/// if there is no point in trying again.
pub(crate) fn await_other_victims() -> bool {
    let waits = kernel::with(|kernel| {
        let task = kernel.current_mut().filter(|task| task.unwind_to.is_some());
        task.map(|task| task.state = State::StuckUnwinding).is_some()
    });
    let discarding = DISCARDING.take();
    let may_retry = waits && backend::suspend() == Signal::Kill;
    DISCARDING.set(discarding);
    may_retry
}

/// Like [`await_other_victims`], but only for a killed task that cannot be abandoned.
pub(crate) fn visitor_waits() -> bool {
    mode() == Mode::Simulated
        && DISCARDING.get().is_none()
        && !can_abandon()
        && await_other_victims()
}

/// Calls `switch`, which suspends a task in the middle of an unwind.
///
/// A live task's destructors may wait, because its panic might yet be caught. But the panic must not get lost: if the
/// task is killed first, the panic fails the run, in place of any failure that followed from it.
#[cold]
#[inline(never)]
pub(crate) fn switch_while_unwinding(switch: fn() -> Signal) -> Signal {
    let (recorded, is_settled) = kernel::with(|kernel| {
        if let Some(payload) = kernel.take_raised() {
            kernel.fail_with_panic(Some(payload));
        }
        (mem::take(&mut kernel.panics), kernel.failure.is_some() || kernel.is_killed())
    });
    let unwinds = panics::take();
    let signal = switch();
    panics::restore(unwinds);
    let _replaced = kernel::with(|kernel| {
        kernel.panics = recorded;
        let began = kernel.panics.last().map(|(panic, _)| panic.step);
        let is_first = |(other, _): &(Panic, _)| began.is_some_and(|began| began < other.step);
        let is_lost =
            !is_settled && kernel.is_killed() && kernel.fatal_panic.as_ref().is_none_or(is_first);
        is_lost.then(|| {
            let later = kernel.failure.take();
            kernel.fail_with_panic(None);
            later
        })
    });
    signal
}
