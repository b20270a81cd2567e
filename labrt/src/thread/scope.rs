//! Scoped tasks, which borrow from their *owner*: the task that called [`scope`].
//!
//! Soundness rests on one rule: the owner neither returns nor unwinds from `scope` while a task's closure exists. If
//! a scoped task is [abandoned](crate::dying), so is its owner, and the borrowed data is never dropped.
//!
//! An unwinding owner must not wait for long, so its tasks unwind too. They inherit all the nodes that the owner is on,
//! so that any kill that reaches the owner also reaches them. If the owner panics, it cancels them.

use std::any::Any;
use std::io;
use std::marker::PhantomData;
use std::mem;
use std::panic::{self, AssertUnwindSafe, Location};
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Weak};

use super::{Builder, JoinHandle, Result, Thread, here};
use crate::backend::Job;
use crate::guard::Guarded;
use crate::kernel::{self, Key, Kind, NodeId};
use crate::mode::{Mode, act, mode};
use crate::node::LiveTask;
use crate::outside::{OsThread, OsThreads};
use crate::{dying, oneshot, real, stall, task};

/// Runs `f` with a [`Scope`] for spawning tasks that borrow local variables, then waits for all of those tasks.
///
/// In a run, the tasks are on the caller's node. If the caller is killed or `f` panics, they are killed before anything that they
/// borrow is dropped. (After a panic, `std` would wait for them instead.) If one of them panics, the whole run fails.
/// As in `std`, do not hold a lock across the scope if a task needs it to finish, even in a destructor.
///
/// ```
/// # labrt::simulate(|| {
/// let mut votes = [false; 3];
/// labrt::thread::scope(|scope| {
///     for vote in &mut votes {
///         scope.spawn(move || *vote = true);
///     }
/// });
/// assert_eq!(votes, [true; 3]);
/// # });
/// ```
///
/// # Panics
///
/// Panics if `f` panics, or if called from a simulated [event](crate::event), which must not block.
#[track_caller]
pub fn scope<'env, F, T>(f: F) -> T
where
    F: for<'scope> FnOnce(&'scope Scope<'scope, 'env>) -> T,
{
    let (open, closed) = oneshot::channel();
    let open = Arc::new(open);
    let key = Key::of(Arc::as_ptr(&open), Kind::Receive);
    let (lineage, node, unfinished) = (Lineage::of_new_scope(key), here(), AtomicUsize::new(0));
    let scope = Scope { open: Arc::downgrade(&open), node, lineage, unfinished, life: PhantomData };

    let result = panic::catch_unwind(AssertUnwindSafe(|| f(&scope)));
    drop(open);
    if let Lineage::Outside(threads) = &scope.lineage {
        let has_panicked = threads.join_all();
        let value = result.unwrap_or_else(|payload| panic::resume_unwind(payload));
        assert!(!has_panicked, "a scoped thread panicked");
        return value;
    }
    let (value, mut panic) =
        result.map_or_else(|payload| (None, Some(payload)), |v| (Some(v), None));
    let ending = Ending { lineage: &scope.lineage, key, closed, panic: &mut panic };
    let waited =
        if value.is_some() { ending.closed.try_wait_for(LiveTask::SCOPE) } else { Ok(None) };
    drop(ending);

    let value = value.unwrap_or_else(|| panic::resume_unwind(panic.expect("`f` has panicked")));
    task::or_unwind(waited);
    if scope.unfinished.load(SeqCst) > 0 {
        await_kill();
    }
    value
}

/// A scope in which to spawn tasks; see [`scope`].
#[derive(Debug)]
#[non_exhaustive]
pub struct Scope<'scope, 'env: 'scope> {
    /// The owner's closure and each task keep this sender alive, so its channel closes when all of them have ended.
    open: Weak<oneshot::Sender<()>>,
    /// `None` outside a run.
    node: Option<NodeId>,
    lineage: Lineage,
    /// The number of tasks that have not returned normally.
    unfinished: AtomicUsize,
    /// Both lifetimes are invariant. If `'scope` could shrink, a task could borrow data that the scope outlives.
    life: PhantomData<(&'scope mut &'scope (), &'env mut &'env ())>,
}

/// The nodes and scopes whose end also ends a scope's tasks.
#[derive(Debug)]
enum Lineage {
    Simulated {
        nodes: Vec<NodeId>,
        owned: usize,
        scopes: Vec<Key>,
    },
    Real(real::Lineage),
    /// Outside a run nothing ends a thread early, so the owner waits for them all.
    Outside(OsThreads),
}

impl Lineage {
    #[track_caller]
    fn of_new_scope(key: Key) -> Lineage {
        if mode() == Mode::Outside {
            return Lineage::Outside(OsThreads::default());
        }
        act(
            || Lineage::Real(real::Lineage::of_new_scope()),
            |kernel| {
                let owner = kernel.current_mut().expect("an event must not wait for a scope");
                let scopes = [&owner.scopes[..], &[key]].concat();
                Lineage::Simulated { nodes: owner.nodes.clone(), owned: owner.owned, scopes }
            },
        )
    }
}

impl Builder {
    /// Spawns a task, like [`Scope::spawn`].
    ///
    /// # Errors
    ///
    /// Never fails. It returns a `Result` only to match `std`.
    #[track_caller]
    pub fn spawn_scoped<'scope, F, T>(
        self,
        scope: &'scope Scope<'scope, '_>,
        f: F,
    ) -> io::Result<ScopedJoinHandle<'scope, T>>
    where
        F: FnOnce() -> T + Send + 'scope,
        T: Send + 'scope,
    {
        Ok(scope.spawn_with(self, f))
    }

    /// Like [`spawn`](Self::spawn), but the task may borrow from its caller.
    ///
    /// # Errors
    ///
    /// Never fails. It returns a `Result` only to match `std`.
    ///
    /// # Safety
    ///
    /// The task must end before anything that `f` or its result borrows. Remember that a crash unwinds the caller too.
    #[track_caller]
    #[expect(unsafe_code, reason = "std's signature")]
    pub unsafe fn spawn_unchecked<F, T>(self, f: F) -> io::Result<JoinHandle<T>>
    where
        F: FnOnce() -> T + Send,
        T: Send,
    {
        let (send, end) = oneshot::channel();
        let body: Box<dyn FnOnce() + Send + '_> = Box::new(move || send.send(f()));
        // SAFETY: only the lifetime changes, and the caller answers for that.
        let task =
            self.spawn(unsafe { mem::transmute::<Box<dyn FnOnce() + Send + '_>, Job>(body) })?;
        Ok(JoinHandle { end, thread: task.thread, os_thread: task.os_thread })
    }
}

impl<'scope> Scope<'scope, '_> {
    /// Spawns a task that may borrow anything that outlives the scope.
    #[track_caller]
    pub fn spawn<F, T>(&'scope self, f: F) -> ScopedJoinHandle<'scope, T>
    where
        F: FnOnce() -> T + Send + 'scope,
        T: Send + 'scope,
    {
        self.spawn_with(Builder::new(), f)
    }

    #[track_caller]
    #[expect(unsafe_code, reason = "the scheduler takes only `'static` jobs")]
    fn spawn_with<T: Send + 'scope>(
        &'scope self,
        builder: Builder,
        f: impl FnOnce() -> T + Send + 'scope,
    ) -> ScopedJoinHandle<'scope, T> {
        stall::may_stall(stall::StallPoints::BothSides);
        let open = self.open.upgrade().expect("the caller keeps the scope open");
        let (send, end) = oneshot::channel();
        let thread = Thread::new(builder.name.clone());
        let mut handle = JoinHandle { end, thread: thread.clone(), os_thread: None };
        self.unfinished.fetch_add(1, SeqCst);
        let body = Guarded::of_task(move || {
            if let Lineage::Real(lineage) = &self.lineage {
                lineage.inherit();
            }
            thread.adopt();
            send.send(super::before_end(f()));
            self.unfinished.fetch_sub(1, SeqCst);
        });
        let body: Box<dyn FnOnce() + Send + 'scope> = Box::new(move || body.run_task());
        // SAFETY: only the lifetime changes. `Ending` keeps the owner inside `scope` until `open` is dropped, and that
        // happens after `body` is gone: the call consumes it, and a tuple that is never used drops its fields in order.
        // Outside a run, the owner joins every thread instead.
        let parts = (unsafe { mem::transmute::<Box<dyn FnOnce() + Send + '_>, Job>(body) }, open);
        let job = Box::new(move || {
            let whole = parts; // otherwise the closure would capture only the first field
            whole.0();
        });
        handle.os_thread = self.start(builder, job);
        task::preemption_point_at(stall::StallPlace::After(Location::caller()));
        ScopedJoinHandle(handle, PhantomData)
    }

    /// The part of [`spawn_with`](Self::spawn_with) that is compiled once, instead of for every closure.
    #[track_caller]
    fn start(&self, builder: Builder, job: Job) -> Option<Arc<OsThread>> {
        let node = || self.node.expect("the scope belongs to a run");
        match &self.lineage {
            Lineage::Outside(threads) => return Some(threads.spawn(builder, job)),
            // A task that a killed task's destructor spawned would miss the kill.
            _ if dying::is_dying() || task::is_killed() => dying::refuse(job),
            Lineage::Real(_) => real::spawn(node(), builder, Location::caller(), job),
            Lineage::Simulated { nodes, owned, scopes } => {
                task::spawn_detached(node(), builder, Location::caller(), job);
                kernel::with(|kernel| kernel.bind_new_task(nodes, *owned, scopes));
            }
        }
        None
    }
}

/// When dropped, kills a scope's remaining tasks and waits until they are gone. This wait never unwinds.
struct Ending<'a> {
    lineage: &'a Lineage,
    key: Key,
    closed: oneshot::Receiver<()>,
    /// The owner's panic. It fails the run if the owner can never leave the scope.
    panic: &'a mut Option<Box<dyn Any + Send>>,
}

impl Drop for Ending<'_> {
    fn drop(&mut self) {
        if let Lineage::Real(lineage) = self.lineage {
            lineage.cancel();
            while !self.closed.block_thread(real::ABANDONED_AFTER) {
                if dying::must_stop() && real::has_abandoned() {
                    dying::abandon();
                }
            }
            return;
        }
        if !self.closed.is_closed() && !task::is_killed() {
            task::cancel_scope(self.key);
        }
        while !self.closed.is_closed() {
            if !dying::await_other_victims() {
                if let Some(payload) = self.panic.take().filter(|_| !task::is_killed()) {
                    task::fail_unless_killed(payload);
                    task::mark_killed();
                }
                dying::abandon();
            }
        }
    }
}

/// Keeps the caller from using partial results. A scoped task ends early only if its owner is killed or the run fails,
/// but on the real engine, the caller may see the task end first.
fn await_kill() {
    if mode() == Mode::Real {
        real::wait_until(None);
    }
    dying::stop();
}

/// An owned permission to join a scoped task. The scope waits for the task even if this is dropped.
#[derive(Debug)]
#[non_exhaustive]
pub struct ScopedJoinHandle<'scope, T>(JoinHandle<T>, PhantomData<&'scope ()>);

impl<T> ScopedJoinHandle<'_, T> {
    /// Waits for the task to finish, and returns its result.
    ///
    /// # Errors
    ///
    /// In a run, fails only if the calling task is unwinding. Outside one, returns the payload if the thread has panicked.
    #[track_caller]
    pub fn join(self) -> Result<T> {
        self.0.join().inspect_err(|_| await_kill())
    }

    /// Returns `true` if the task has finished.
    #[track_caller]
    pub fn is_finished(&self) -> bool {
        self.0.is_finished()
    }

    /// Returns a handle to the task.
    pub fn thread(&self) -> &Thread {
        self.0.thread()
    }
}
