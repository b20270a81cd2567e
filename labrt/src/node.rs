//! Nodes: simulated machines that the harness can kill and pause, each with its own clock.
//!
//! See [Node lifecycle](crate#node-lifecycle) for what happens to tasks, destructors and locks when a node is
//! killed.

use std::fmt;
use std::panic::Location;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use crate::dying;
#[doc(hidden)]
pub use crate::kernel::Clock;
use crate::kernel::{self, Kill, NewClock, NodeId};
use crate::local;
use crate::mode::{Mode, act, ask, mode};
use crate::real;
use crate::sim::TaskInfo;
use crate::task;
use crate::thread::{Builder, JoinHandle, spawn_on};

/// A handle to one incarnation of a node.
///
/// A node is a simulated server or client: a group of tasks that share a clock and a random stream. An incarnation
/// lasts from [`Node::new`] until [`Node::kill`], and a killed incarnation never runs again. To restart a node,
/// create a new incarnation with the same name. Clones of a handle refer to the same incarnation.
///
/// ```
/// # labrt::sim::run(labrt::sim::Config::with_seed(1), || {
/// use labrt::{node::Node, time};
/// use std::time::Duration;
///
/// let server = Node::new("S0");
/// let task = server.spawn(|| time::sleep(Duration::from_secs(60)));
/// server.kill();
/// assert!(task.is_finished());
/// assert!(task.join().is_err());
///
/// let restarted = Node::new("S0");
/// assert_eq!(restarted.incarnation(), 1);
/// # }).result.unwrap();
/// ```
#[derive(Clone)]
pub struct Node {
    pub(crate) id: NodeId,
    name: Arc<str>,
    incarnation: u32,
}

/// A snapshot of a task that has not finished.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LiveTask {
    /// The identity of the task.
    pub info: TaskInfo,
    /// What the task is waiting for, or `None` if it is runnable.
    pub waits_for: Option<&'static str>,
    /// The source line where the task is blocked.
    pub at: Option<&'static Location<'static>>,
    /// `true` if the task will run again without being notified, because it is runnable or its wait has a timeout.
    pub will_run: bool,
    /// The source lines where the task acquired the locks it currently holds.
    pub holds: Vec<&'static Location<'static>>,
    /// If the task is waiting for a lock, the source line where the lock's holder acquired it.
    pub wants: Option<&'static Location<'static>>,
}

impl LiveTask {
    /// The value of [`waits_for`](Self::waits_for) while the task waits for an RPC reply.
    pub const REPLY: &str = "a reply";
    /// The value of [`waits_for`](Self::waits_for) while the task waits on a condition variable.
    pub const CONDVAR: &str = "a condition variable";
    pub(crate) const MESSAGE: &str = "a message";
    pub(crate) const SELECT: &str = "one of several channel operations";
    pub(crate) const JOIN: &str = "a task to end";
    pub(crate) const SCOPE: &str = "its scoped tasks";

    /// Returns `true` if the task is waiting for work, or for other tasks to end.
    #[doc(hidden)]
    pub fn is_idle(&self) -> bool {
        matches!(
            self.waits_for,
            Some(Self::MESSAGE | Self::CONDVAR | Self::SELECT | Self::JOIN | Self::SCOPE)
        )
    }
}

/// The error returned when a node is dead, or is killed before the work is complete.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Killed;

impl fmt::Display for Killed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the node was killed")
    }
}

impl std::error::Error for Killed {}

impl Node {
    /// Creates a new incarnation of the node called `name`. Incarnations are numbered from 0.
    ///
    /// Earlier incarnations keep running, so kill a server before you restart it.
    #[track_caller]
    pub fn new(name: &str) -> Self {
        crate::harness_only!("Node::new");
        let clock = if drift_hook().is_some() { NewClock::Kept } else { NewClock::Reset };
        Node::of(act(|| real::add_node(name, clock), |kernel| kernel.add_node(name, clock)))
    }

    /// Returns the calling task's node. Returns the node `main` if called from one of the test's own tasks, or from an
    /// event (a closure that the scheduler runs outside any task).
    #[track_caller]
    pub fn current() -> Self {
        crate::harness_only!("Node::current");
        Node::of(ask(real::current_node, |kernel| kernel.node))
    }

    fn of(id: NodeId) -> Self {
        let real = || {
            let node = real::node(id);
            (node.name.clone(), node.incarnation)
        };
        let (name, incarnation) = ask(real, |kernel| kernel.node_name(id));
        Node { id, name, incarnation }
    }

    /// Returns the name of the node.
    pub fn name(&self) -> Arc<str> {
        self.name.clone()
    }

    /// Returns the number of earlier incarnations with this name.
    pub fn incarnation(&self) -> u32 {
        self.incarnation
    }

    /// Returns `true` until the node is killed.
    #[inline]
    pub fn is_alive(&self) -> bool {
        ask(|| real::node(self.id).is_alive(), |kernel| kernel.is_alive(self.id))
    }

    /// Returns the live tasks of the node, oldest first. The list is empty on the
    /// [real engine](crate::sim::Engine::Real).
    pub fn tasks(&self) -> Vec<LiveTask> {
        ask(Vec::new, |kernel| kernel.tasks_of(self.id))
    }

    /// Spawns a task on the node. If the node is dead, nothing runs and joining returns an error.
    #[track_caller]
    pub fn spawn<T: Send + 'static>(
        &self,
        f: impl FnOnce() -> T + Send + 'static,
    ) -> JoinHandle<T> {
        spawn_on(Some(self.id), Builder::new(), Location::caller(), f)
    }

    /// Spawns a detached task on the node. Does nothing if the node is dead.
    ///
    /// Reports identify the task by `name` and show `at` as its spawn location. `at` should be a line in lab code.
    pub fn spawn_detached(
        &self,
        name: Arc<str>,
        at: &'static Location<'static>,
        f: impl FnOnce() + Send + 'static,
    ) {
        task::spawn_detached(self.id, Builder::named(name), at, Box::new(f));
    }

    /// Runs `f` on behalf of the node: `f` uses the node's clock and randomness, and tasks that it spawns
    /// belong to the node.
    ///
    /// # Errors
    ///
    /// Returns [`Killed`] if the node is dead, or if it is killed while `f` runs, in which case `f` is unwound.
    #[track_caller]
    pub fn run<T>(&self, f: impl FnOnce() -> T) -> Result<T, Killed> {
        task::run_on(self.id, f)
    }

    /// Kills the node, terminating all of its tasks and any [`run`](Self::run) calls in progress. Does nothing if
    /// the node is already dead.
    ///
    /// Each task unwinds from the labrt call where it is blocked, which runs its destructors and releases its
    /// locks. None of the node's code runs after that. If the calling task belongs to the node, it unwinds too.
    ///
    /// If this is called from an event (a closure that the scheduler runs outside any task), the kill is deferred until
    /// the event ends. If it is called from a destructor of a killed task, the kill is deferred until that task ends.
    pub fn kill(&self) {
        if mode() == Mode::Real {
            return real::kill(self.id);
        }
        if self.is_alive() {
            kernel::with(|kernel| kernel.kill_requests.push(Kill::Node(self.id)));
            task::yield_now();
        }
    }

    /// Pauses the node, simulating a long garbage collection pause. None of its tasks run until
    /// [`resume`](Self::resume) is called, but timers still expire and messages queue up.
    pub fn pause(&self) {
        act(|| real::node(self.id).set_paused(true), |kernel| kernel.pause_node(self.id));
    }

    /// Resumes a paused node.
    pub fn resume(&self) {
        act(|| real::node(self.id).set_paused(false), |kernel| kernel.resume_node(self.id));
    }

    /// Returns the virtual time when the node was last resumed. Returns `None` if it has never been resumed, or if
    /// called outside a simulation.
    pub fn resumed_at(&self) -> Option<Duration> {
        ask(|| None, |kernel| kernel.resumed_at(self.id)).map(Duration::from_nanos)
    }

    /// Sets the rate of the node's clock, relative to virtual time. Waits that have already begun are not affected.
    ///
    /// In a `raftlab` scenario, all incarnations of a node share one clock. Elsewhere, each starts with an accurate one.
    ///
    /// # Panics
    ///
    /// Panics if `rate` is not a positive, finite number.
    pub fn set_clock_rate(&self, rate: f64) {
        assert!(
            rate > 0.0 && rate.is_finite(),
            "the rate of a clock must be positive and finite, not {rate}"
        );
        let mut id = self.id;
        if let Some(happens) = drift_hook() {
            if !happens(&self.name, rate) {
                return;
            }
            let real = || real::latest_incarnation(&self.name);
            id = ask(real, |kernel| kernel.latest_incarnation(&self.name)).unwrap_or(id);
        }
        let real = || real::node(id).set_clock_rate(real::now(), rate);
        act(real, |kernel| kernel.set_clock_rate(id, rate));
    }

    /// Returns the node's clock. Must be called in a simulation.
    #[doc(hidden)]
    pub fn clock(&self) -> Clock {
        kernel::with(|kernel| kernel.clock(self.id))
    }

    /// Moves the node's clock forward to the end of its next sleep or timeout, but by no more than `most`. Returns the
    /// amount of time skipped.
    ///
    /// To the node, it looks as if it had waited that long and nothing had arrived. Does nothing outside a simulation.
    #[doc(hidden)]
    pub fn skip_wait(&self, most: Duration) -> Duration {
        Duration::from_nanos(ask(|| 0, |kernel| kernel.skip_wait(self.id, kernel::to_nanos(most))))
    }
}

type DriftHook = Arc<dyn Fn(&str, f64) -> bool + Send + Sync>;

/// From now on, a new incarnation continues the clock of the previous one. `happens` is called with the node's name and
/// the new rate before each [change of rate](Node::set_clock_rate), and can veto it.
#[doc(hidden)]
#[track_caller]
pub fn keep_clocks(happens: impl Fn(&str, f64) -> bool + Send + Sync + 'static) {
    crate::harness_only!("node::keep_clocks");
    if let Some(hook) = local::of_labrt::<OnceLock<DriftHook>>() {
        hook.get_or_init(|| Arc::new(happens));
    }
}

fn drift_hook() -> Option<DriftHook> {
    local::of_labrt::<OnceLock<DriftHook>>()?.get().cloned()
}

/// Terminates the calling node and all of its tasks. This is the simulated equivalent of [`std::process::exit`].
///
/// # Panics
///
/// Panics if called on the main node.
#[track_caller]
pub fn exit() -> ! {
    crate::harness_only!("node::exit");
    let node = Node::current();
    assert!(node.id != kernel::MAIN_NODE, "only a server or a client can exit");
    tracing::info!(target: "process", "exits");
    node.kill();
    task::yield_now();
    dying::stop();
    unreachable!("the task was killed");
}

/// Returns `true` if the running task belongs to a simulated node that has been killed. This is the case in destructors
/// that run during a kill.
#[doc(hidden)]
pub fn is_killed() -> bool {
    kernel::try_with(|kernel| !kernel.is_alive(kernel.node)) == Some(true) || dying::is_dying()
}

impl PartialEq for Node {
    fn eq(&self, other: &Self) -> bool {
        self.id == other.id
    }
}

impl Eq for Node {}

impl fmt::Debug for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Node({}, incarnation {})", self.name, self.incarnation)
    }
}
