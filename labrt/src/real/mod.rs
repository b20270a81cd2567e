//! The real engine, which implements labrt's API with OS threads and the wall clock.
//!
//! Each task is an OS thread, which keeps its [`Context`] in a thread-local variable. The clock, the random numbers and
//! the waits also serve threads [outside any run](crate::outside), which have no context.

mod node;
mod timer;
mod wait;

use std::any::Any;
use std::cell::RefCell;
use std::panic::{self, AssertUnwindSafe, Location};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering::Relaxed, Ordering::SeqCst};
use std::sync::{Arc, OnceLock, Weak};
use std::thread;
use std::time::{Duration, Instant};

use crossbeam_channel::Sender;
use parking_lot::Mutex;

use crate::backend::{Job, Signal};
use crate::dying::{self, Frame, Heir};
use crate::hook::Panic;
use crate::kernel::{self, MAIN_NODE, NewClock, NodeId, to_nanos};
use crate::local::Locals;
use crate::mode::{Mode, mode, set_mode};
use crate::node::Killed;
use crate::outcome::seconds;
use crate::outside;
use crate::rand::Rng;
use crate::sim::{Config, Failure, FailureKind, Outcome, Summary, TaskInfo};
use crate::task::{self, Unwinding};
use crate::thread::{Builder, Thread};

use node::Node;

pub(crate) use node::Never;
pub(crate) use timer::after;
pub(crate) use wait::{
    Parcel, checkpoint, kills, recv, select, send, wait_for_end, wait_until, yield_now,
};

/// The state of one run on the real engine, shared by all of the run's threads.
struct Run {
    config: Config,
    started: Instant,
    /// Every node incarnation created so far, indexed by [`NodeId`].
    nodes: Mutex<Vec<Arc<Node>>>,
    /// The channel for submitting events to the event thread, or `None` once the run is over.
    events: Mutex<Option<Sender<Parcel>>>,
    spawned: AtomicU64,
    live: AtomicUsize,
    has_abandoned: AtomicBool,
    failure: Mutex<Option<Failure>>,
    /// Where the harness wants a copy of the fatal panic.
    panic_slot: Mutex<Arc<OnceLock<Panic>>>,
    /// The callback installed by [`tap_real`](crate::sim::tap_real).
    tap: Mutex<Option<Parcel>>,
    locals: Mutex<Locals>,
}

/// The state of the task that an OS thread is running.
struct Context {
    run: Arc<Run>,
    serial: u64,
    name: Option<Arc<str>>,
    handle: Option<Thread>,
    heir: Option<Weak<dyn Heir>>,
    /// Set once a kill has unwound the task, unless the task has survived that by leaving a node.
    has_unwound: bool,
    spawned_at: &'static Location<'static>,
    /// The node that the task was spawned on, followed by any nodes that it has entered with `Node::run`, innermost
    /// last.
    nodes: Vec<Arc<Node>>,
    /// As in a simulated [`Task`](kernel::Task::owned).
    owned: usize,
    /// The most recent panic, and the task's identity at that moment, as recorded by the panic hook.
    last_panic: Option<(Panic, TaskInfo)>,
    /// Counts the task until it ends or is abandoned. `None` on the event thread.
    live: Option<LiveTask>,
}

thread_local! {
    static CONTEXT: RefCell<Option<Context>> = const { RefCell::new(None) };
}

fn with<R>(f: impl FnOnce(&mut Context) -> R) -> R {
    CONTEXT.with_borrow_mut(|context| f(context.as_mut().expect("a task of the real engine")))
}

impl Context {
    fn node(&self) -> &Arc<Node> {
        self.nodes.last().expect("a task lives on a node")
    }

    fn info(&self) -> TaskInfo {
        TaskInfo {
            serial: self.serial,
            name: self.name.as_deref().map(str::to_owned),
            node: self.node().name.to_string(),
            spawned_at: self.spawned_at,
        }
    }

    fn start(self, stack_size: usize, body: impl FnOnce() + Send + 'static) {
        let spawned = thread::Builder::new()
            .name(self.name.as_deref().unwrap_or("task").to_owned())
            .stack_size(stack_size)
            .spawn(move || {
                set_mode(Mode::Real);
                CONTEXT.set(Some(self));
                body();
                set_mode(Mode::Outside);
                CONTEXT.set(None);
            });
        if let Err(error) = spawned {
            panic::panic_any(crate::sim::OutOfThreads(error));
        }
    }
}

impl Run {
    fn node(&self, id: NodeId) -> Arc<Node> {
        self.nodes.lock()[id.0].clone()
    }

    fn end_all(&self, patience: Duration) {
        let nodes = self.nodes.lock().clone();
        for node in &nodes {
            node.mark_dead();
        }
        let deadline = Instant::now() + patience;
        for node in &nodes {
            node.wait_until_empty(deadline);
        }
    }
}

/// Returns the time since the run began, in nanoseconds.
pub(crate) fn now() -> u64 {
    with(|context| to_nanos(context.run.started.elapsed()))
}

/// Returns the time on the clock of this task's node, in nanoseconds.
#[cold]
#[track_caller]
pub(crate) fn local_now() -> u64 {
    if mode() == Mode::Outside {
        return outside::now();
    }
    let now = now();
    with(|context| context.node().rate.lock().local_at(now))
}

/// Returns the wall-clock time at which the clock of this task's node will read `local` nanoseconds.
pub(crate) fn to_wall(local: u64) -> Instant {
    if mode() == Mode::Outside {
        return outside::to_wall(local);
    }
    with(|context| {
        let since = context.node().rate.lock().true_at(local);
        context.run.started + Duration::from_nanos(since)
    })
}

pub(crate) fn seed() -> u64 {
    with(|context| context.run.config.seed)
}

pub(crate) fn with_node_rng<R>(f: impl FnOnce(&mut Rng) -> R) -> R {
    if mode() == Mode::Outside {
        return f(&mut outside::rng());
    }
    let node = with(|context| context.node().clone());
    f(&mut node.rng.lock())
}

pub(crate) fn set_tap(tap: Parcel) {
    with(|context| *context.run.tap.lock() = Some(tap));
}

/// Returns the callback installed by `sim::tap_real`, or `None` if there is no callback of type `T`.
pub(crate) fn tap<T: Clone + 'static>() -> Option<T> {
    with(|context| context.run.tap.lock().as_ref()?.downcast_ref().cloned())
}

pub(crate) fn with_locals<R>(f: impl FnOnce(&mut Locals) -> R) -> R {
    with(|context| f(&mut context.run.locals.lock()))
}

pub(crate) fn with_handle<R>(f: impl FnOnce(&mut Option<Thread>, &Option<Arc<str>>) -> R) -> R {
    with(|context| f(&mut context.handle, &context.name))
}

pub(crate) fn name_heir(heir: Weak<dyn Heir>) {
    with(|context| context.heir = Some(heir));
}

pub(crate) fn has_unwound() -> bool {
    with(|context| context.has_unwound)
}

pub(crate) fn recorded_panics() -> usize {
    with(|context| context.last_panic.iter().len())
}

pub(crate) fn current_node() -> NodeId {
    with(|context| context.node().id)
}

/// Returns `owner` if it is dead, or else a dead node that this task is on.
pub(crate) fn dead_node(owner: Option<NodeId>) -> Option<NodeId> {
    with(|context| {
        let owner = owner.and_then(|id| context.run.nodes.lock().get(id.0).cloned());
        owner.iter().chain(&context.nodes).find(|node| !node.is_alive()).map(|node| node.id)
    })
}

/// Returns `true` if a kill ends this task, or its innermost [`Frame`]. A cancelled scope does not count, because its
/// owner could not tell an abandoned task from a slow one.
pub(crate) fn can_abandon() -> bool {
    with(|context| {
        context.nodes[..context.owned].iter().any(|node| !context.run.node(node.id).is_alive())
    })
}

pub(crate) fn enter_frame() -> Frame {
    with(|context| {
        let owned = std::mem::replace(&mut context.owned, context.nodes.len());
        Frame { stack_size: context.run.config.stack_size, owned, locks: 0 }
    })
}

pub(crate) fn leave_frame(frame: Frame) {
    with(|context| {
        let depth = std::mem::replace(&mut context.owned, frame.owned);
        context.nodes.drain(depth..).for_each(|node| node.leave());
    });
}

pub(crate) fn node(id: NodeId) -> Arc<Node> {
    with(|context| context.run.node(id))
}

pub(crate) fn add_node(name: &str, clock: NewClock) -> NodeId {
    let earlier = latest_incarnation(name).filter(|_| clock == NewClock::Kept);
    let rate = earlier.map(|earlier| *node(earlier).rate.lock());
    let run = with(|context| context.run.clone());
    let mut nodes = run.nodes.lock();
    let incarnation = nodes.iter().filter(|node| *node.name == *name).count();
    let incarnation = u32::try_from(incarnation).expect("fewer than 2^32 restarts");
    let id = NodeId(nodes.len());
    nodes.push(Node::new(run.config.seed, id, name.into(), incarnation));
    if let Some(rate) = rate {
        *nodes[id.0].rate.lock() = rate;
    }
    id
}

pub(crate) fn latest_incarnation(name: &str) -> Option<NodeId> {
    with(|context| {
        context.run.nodes.lock().iter().rposition(|node| *node.name == *name).map(NodeId)
    })
}

/// If a dying task has waited this long for another, it assumes that the other was abandoned.
pub(crate) const ABANDONED_AFTER: Duration = Duration::from_millis(80);

/// Returns `true` if any task of this run was abandoned. Until then, a task that has not ended is only slow.
pub(crate) fn has_abandoned() -> bool {
    with(|context| context.run.has_abandoned.load(SeqCst))
}

/// How long a kill waits for the node's tasks to exit. A thread cannot be stopped until it next calls labrt.
const KILL_PATIENCE: Duration = Duration::from_millis(500);

/// Kills a node, and waits up to [`KILL_PATIENCE`] for its tasks to exit. Blocked tasks wake up and unwind immediately;
/// running tasks unwind at their next labrt call.
pub(crate) fn kill(id: NodeId) {
    let node = node(id);
    let is_own = with(|context| context.nodes.iter().any(|visited| visited.id == id));
    node.mark_dead();
    if !is_own && !dying::is_unwinding() {
        node.wait_until_empty(Instant::now() + KILL_PATIENCE);
    }
    checkpoint();
}

/// Calls `f` on behalf of a node. Returns an error if the node is dead, or is killed while `f` runs.
pub(crate) fn visit(id: NodeId, f: Box<dyn FnOnce() + '_>) -> Result<(), Killed> {
    let node = node(id);
    if !node.enter() {
        return Err(Killed);
    }
    with(|context| context.nodes.push(node.clone()));
    let result = panic::catch_unwind(AssertUnwindSafe(|| {
        checkpoint();
        f();
    }));
    with(|context| context.nodes.pop());
    node.leave();
    match result {
        Ok(()) => Ok(()),
        Err(payload) if (payload.is::<Unwinding>() || has_unwound()) && !node.is_alive() => {
            with(|context| context.has_unwound = false);
            checkpoint(); // unwinds further if a node that the task entered earlier is dead too
            Err(Killed)
        }
        Err(payload) => dying::resume(payload),
    }
}

/// The nodes of a [scope](crate::thread::scope)'s owner, preceded by an unlisted node that stands for the scope itself.
#[derive(Debug)]
pub(crate) struct Lineage(Vec<Arc<Node>>, usize);

impl Lineage {
    pub(crate) fn of_new_scope() -> Self {
        let scope = Node::new(0, MAIN_NODE, "scope".into(), 0);
        with(|context| Lineage([&[scope], &context.nodes[..]].concat(), context.owned + 1))
    }

    /// Makes this task, which has just started, end with any of the nodes.
    pub(crate) fn inherit(&self) {
        with(|context| (context.nodes, context.owned) = (self.0.clone(), self.1));
        checkpoint();
    }

    pub(crate) fn cancel(&self) {
        self.0[0].mark_dead();
    }
}

/// Starts a task. Does nothing if the node is dead.
pub(crate) fn spawn(
    node: NodeId,
    builder: Builder,
    spawned_at: &'static Location<'static>,
    job: Job,
) {
    start(with(|context| context.run.clone()), node, builder, spawned_at, job);
}

fn start(
    run: Arc<Run>,
    node: NodeId,
    Builder { name, stack_size }: Builder,
    spawned_at: &'static Location<'static>,
    job: Job,
) {
    let Some(task) = LiveTask::new(&run, node) else { return dying::refuse(job) };
    let serial = run.spawned.fetch_add(1, Relaxed);
    let (home, stack_size) =
        (task.home.clone(), run.config.stack_size.max(stack_size.unwrap_or(0)));
    let (nodes, live) = (vec![home.clone()], Some(task));
    let context = Context {
        run,
        serial,
        name,
        handle: None,
        heir: None,
        has_unwound: false,
        spawned_at,
        nodes,
        owned: 1,
        last_panic: None,
        live,
    };
    context.start(stack_size, move || {
        home.wait_while_paused();
        task::run(job, if home.is_alive() { Signal::Run } else { Signal::Kill });
    });
}

/// Ends this task without unwinding it. Its thread blocks forever.
pub(crate) fn abandon_thread() -> ! {
    if recorded_panics() > 0 {
        dying::fail_unfinished();
    }
    with(|context| context.run.has_abandoned.store(true, SeqCst));
    dying::release(with(|context| context.heir.take()));
    drop(with(|context| context.live.take()));
    loop {
        thread::park();
    }
}

/// Counts a task in its run and its node until dropped, which also happens if the task's thread cannot be started.
struct LiveTask {
    run: Arc<Run>,
    home: Arc<Node>,
}

impl LiveTask {
    /// Returns `None` if the node is dead.
    fn new(run: &Arc<Run>, node: NodeId) -> Option<Self> {
        let home = run.node(node);
        home.enter().then(|| {
            run.live.fetch_add(1, SeqCst);
            LiveTask { run: run.clone(), home }
        })
    }
}

impl Drop for LiveTask {
    fn drop(&mut self) {
        self.run.live.fetch_sub(1, SeqCst);
        self.home.leave();
    }
}

/// Records a panic of this task. Returns the line that the panic hook prints, which includes the time and the task.
pub(crate) fn note_panic(panic: Panic) -> String {
    with(|context| {
        let info = context.info();
        let line = format!("[{}] {info} panicked: {panic}", seconds(context.run.started.elapsed()));
        context.last_panic = Some((panic, info));
        line
    })
}

pub(crate) fn keep_fatal_panic(slot: Arc<OnceLock<Panic>>) {
    with(|context| *context.run.panic_slot.lock() = slot);
}

/// Fails the run because this task panicked with `payload`.
pub(crate) fn fail_with_panic(payload: Box<dyn Any + Send>) {
    with(|context| {
        let noted = context.last_panic.take();
        let (panic, task) = noted.unwrap_or_else(|| {
            let message = kernel::panic_message(&*payload);
            (Panic { message, ..Panic::default() }, context.info())
        });
        let _ = context.run.panic_slot.lock().set(panic.clone());
        context.run.failure.lock().get_or_insert(Failure {
            kind: FailureKind::Panic,
            at: context.run.started.elapsed(),
            task: Some(task),
            message: panic.message_with_caller(),
            place: panic.place,
            payload: Some(payload),
            tasks: Vec::new(),
        });
        context.run.node(MAIN_NODE).mark_dead(); // wakes `run`, which ends the run
    });
}

/// How long to wait for tasks to exit after the run ends. Any that take longer are left running.
const END_PATIENCE: Duration = Duration::from_secs(2);

/// Runs `main` as the first task until the run ends.
pub(crate) fn run(
    config: Config,
    started_at: &'static Location<'static>,
    main: Job,
) -> Outcome<()> {
    let (send_event, events) = crossbeam_channel::unbounded();
    let main_node = Node::new(config.seed, MAIN_NODE, "main".into(), 0);
    let run = Arc::new(Run {
        config,
        started: Instant::now(),
        nodes: Mutex::new(vec![main_node.clone()]),
        events: Mutex::new(Some(send_event)),
        spawned: AtomicU64::new(0),
        live: AtomicUsize::new(0),
        has_abandoned: AtomicBool::new(false),
        failure: Mutex::new(None),
        panic_slot: Mutex::default(),
        tap: Mutex::new(None),
        locals: Mutex::default(),
    });
    let events_ended = timer::start(&run, events, started_at);
    let returned = Arc::new(AtomicBool::new(false));
    let (has_returned, home) = (returned.clone(), main_node.clone());
    let job = move || {
        main();
        has_returned.store(true, SeqCst);
        home.mark_dead();
    };
    start(run.clone(), MAIN_NODE, Builder::named("main".into()), started_at, Box::new(job));

    // The main node dies when `main` returns, or when a task panics.
    let _disconnected = match run.config.time_limit {
        Some(limit) => main_node.killed.recv_deadline(run.started + limit).ok(),
        None => main_node.killed.recv().ok(),
    };
    let virtual_time = run.started.elapsed();
    if !returned.load(SeqCst) {
        run.failure.lock().get_or_insert_with(|| Failure {
            kind: FailureKind::TimeLimit,
            at: virtual_time,
            task: None,
            message: format!(
                "the run was not over after {}; {} tasks were alive",
                seconds(virtual_time),
                run.live.load(SeqCst)
            ),
            place: None,
            payload: None,
            tasks: Vec::new(),
        });
    }
    run.end_all(END_PATIENCE);
    *run.events.lock() = None;
    let _disconnected = events_ended.recv_timeout(END_PATIENCE);
    run.locals.lock().clear();
    let mut report = Summary { virtual_time, ..Summary::default() };
    let left = run.live.load(SeqCst);
    if left > 0 {
        report.warnings.push(format!(
            "{left} tasks outlived the run: they cannot be stopped until they call labrt"
        ));
    }
    let failure = run.failure.lock().take();
    Outcome { result: failure.map_or(Ok(()), Err), report, cpu: None }
}
