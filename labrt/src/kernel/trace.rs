//! A step-by-step log of a run, which lets `sim::check_determinism` show where two runs diverged.

use std::panic::Location;
use std::time::Duration;

use super::file_line;
use crate::outcome::seconds;
use crate::sim::TaskInfo;

/// Every step of a run, and the identities of its tasks.
#[derive(Debug, Default)]
pub(crate) struct Trace {
    pub(crate) steps: Vec<TraceStep>,
    /// The details of each task, indexed by its serial number.
    pub(crate) tasks: Vec<TaskInfo>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TraceStep {
    /// Virtual time, in nanoseconds.
    pub(crate) at: u64,
    pub(crate) what: TraceWhat,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TraceWhat {
    /// A task ran. `from` is the source location of the wait that it resumed from, or `None` if it had just started.
    Task { serial: u64, from: Option<&'static Location<'static>> },
    /// An event ran.
    Event,
    /// The harness mixed this number into the trace hash.
    Mixed(u64),
    /// A request or a reply was delivered.
    Message { method: &'static str, hash: u64 },
}

impl Trace {
    pub(crate) fn describe(&self, n: usize) -> String {
        let Some(step) = self.steps.get(n) else { return "was over".to_owned() };
        let what = match step.what {
            TraceWhat::Event => "ran an event".to_owned(),
            TraceWhat::Mixed(n) => format!("noted {n:#x}"),
            TraceWhat::Message { method, hash } => {
                format!("delivered a message for {method} with content hash {hash:#x}")
            }
            TraceWhat::Task { serial, from } => {
                let task = &self.tasks[usize::try_from(serial).expect("tasks are in memory")];
                let from =
                    from.map_or("beginning".to_owned(), |at| format!("wait at {}", file_line(at)));
                format!("ran {task}, from its {from}")
            }
        };
        format!("[{}] {what}", seconds(Duration::from_nanos(step.at)))
    }
}
