//! The result of a run: its statistics, and the failure that ended it, if any.

use std::any::Any;
use std::fmt;
use std::panic::Location;
use std::time::Duration;

use crate::node::LiveTask;
use crate::place::file_line;

/// The panic payload that the real engine uses when the OS refuses to start another thread.
#[derive(Debug)]
pub struct OutOfThreads(pub std::io::Error);

/// The outcome of a run.
#[derive(Debug)]
pub struct Outcome<T> {
    /// What the main closure returned, or the failure that ended the run.
    pub result: Result<T, Failure>,
    /// Statistics for the run, whether or not it failed.
    pub report: Summary,
    /// The CPU time that the run used, which varies even for the same seed. `None` if the OS cannot measure it, or if
    /// the tasks did not run as coroutines on a single thread.
    pub cpu: Option<Duration>,
}

/// Statistics and warnings from one run.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Summary {
    /// Duration of the run in virtual time.
    pub virtual_time: Duration,
    /// Number of scheduler steps. Each step runs one task or one event.
    pub switches: u64,
    /// A hash of all steps and their times. Two runs with equal hashes almost certainly took the same steps.
    pub trace_hash: u64,
    /// Problems that did not fail the run but are worth checking, in alphabetical order, without duplicates.
    pub warnings: Vec<String>,
    /// A warning for each lock that was held across an RPC, in alphabetical order.
    pub locked_calls: Vec<String>,
    /// The virtual time at which the most recent lock stall ended, and a description of that stall. `None` if no stall
    /// was recorded.
    ///
    /// In a lock stall, one task blocks while holding a lock, and another task waits a long time for that lock. If the
    /// holder was waiting for an RPC reply, the stall is always recorded. Other stalls are recorded only if they lasted
    /// until the run failed.
    pub blocking_lock: Option<(Duration, String)>,
}

/// The failure that ended a run before its main closure returned.
#[derive(Debug)]
pub struct Failure {
    /// The kind of failure.
    pub kind: FailureKind,
    /// Virtual time of the failure, since the start of the run.
    pub at: Duration,
    /// The task that was running, if any.
    pub task: Option<TaskInfo>,
    /// A description of the failure.
    ///
    /// For a deadlock, a livelock or a stuck task, if `task` is set, the message is written to follow the task's
    /// name, as in "waits at ... for a lock that it already holds".
    pub message: String,
    /// The location of the panic, or the last known location of a stuck task, as `file:line`.
    pub place: Option<String>,
    /// The panic payload, if a task panicked.
    pub payload: Option<Box<dyn Any + Send>>,
    /// The live tasks, if a simulation ended in a deadlock or at its time limit; otherwise empty.
    pub tasks: Vec<LiveTask>,
}

/// The kinds of failures that end a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FailureKind {
    /// A task panicked.
    Panic,
    /// All tasks are blocked with no timer pending, or a task is waiting for a lock that will never be released.
    Deadlock,
    /// A task is polling without ever blocking, so virtual time cannot advance.
    Livelock,
    /// A task computed for too long without a context switch, or was blocked outside labrt.
    Stuck,
    /// A thread started with `std::thread::spawn` made a call into labrt. The simulation does not control such threads.
    ForeignThread,
    /// [`Config::time_limit`](crate::sim::Config::time_limit) elapsed.
    TimeLimit,
    /// The number of live tasks exceeded [`Config::max_tasks`](crate::sim::Config::max_tasks), or the OS could not
    /// allocate a stack for a new task.
    TooManyTasks,
}

/// The identity of a task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskInfo {
    /// The task's sequence number within the run. The main task is 0.
    pub serial: u64,
    /// The name given to [`Builder::name`](crate::thread::Builder::name), if any.
    pub name: Option<String>,
    /// The node that the task was running on.
    pub node: String,
    /// The source line where the task was spawned.
    pub spawned_at: &'static Location<'static>,
}

impl fmt::Display for TaskInfo {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "task #{}", self.serial)?;
        if let Some(name) = &self.name {
            write!(f, " '{name}'")?;
        }
        write!(f, " ({}, spawned at {})", self.node, file_line(self.spawned_at))
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "[{}] ", seconds(self.at))?;
        match (self.kind, &self.task) {
            (FailureKind::Panic, Some(task)) => write!(f, "{task} panicked: {}", self.message),
            (FailureKind::Deadlock | FailureKind::Livelock | FailureKind::Stuck, Some(task)) => {
                write!(f, "{task} {}", self.message)
            }
            _ => f.write_str(&self.message),
        }?;
        // A stuck task's message already includes the location.
        let place = self.place.as_ref().filter(|_| self.kind != FailureKind::Stuck);
        place.iter().try_for_each(|place| write!(f, ", at {place}"))
    }
}

pub(crate) fn seconds(time: Duration) -> String {
    format!("{}.{:06}s", time.as_secs(), time.subsec_micros())
}

/// The first difference between two runs with the same seed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Difference {
    /// Number of steps that the runs have in common.
    pub step: usize,
    /// A description of the first run's step at the point where the runs diverge.
    pub first: String,
    /// A description of the second run's step at the same point.
    pub second: String,
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "two runs with the same seed differ after {} equal steps\n  first run   {}\n  second run  {}",
            self.step, self.first, self.second
        )
    }
}
