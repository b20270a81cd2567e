//! Measures how long a worker was ready to run but got no CPU, so that an overloaded machine does not cause a timeout.
//!
//! The measurements come from Linux's `/proc`. On other systems, a worker never counts as starved.

use std::fs;
use std::time::Duration;

use crate::clock::Stopwatch;

const INTERVAL: Duration = Duration::from_millis(250);

/// The unit of the CPU times in `/proc`.
const TICK: Duration = Duration::from_millis(10);

/// Samples one process and its descendants. In the grader's sandbox, the test runs in a descendant.
pub(super) struct Starvation {
    root: u32,
    sampled: Stopwatch,
    /// The CPU time that the processes had used at the last sample.
    cpu: Duration,
}

impl Starvation {
    pub(super) fn of(root: u32) -> Starvation {
        Starvation { root, sampled: Stopwatch::start(), cpu: Duration::ZERO }
    }

    /// Returns the time that the processes have lost since the last sample, or zero if no sample is due yet.
    pub(super) fn sample(&mut self) -> Duration {
        let interval = self.sampled.elapsed();
        if interval < INTERVAL {
            return Duration::ZERO;
        }
        let processes = with_descendants(self.root);
        let cpu: Duration = processes.iter().copied().filter_map(cpu_time).sum();
        let unused = interval.saturating_sub(cpu.saturating_sub(self.cpu));
        (self.sampled, self.cpu) = (Stopwatch::start(), cpu);

        // A small difference is only rounding, and a process that sleeps has not asked for the CPU.
        let is_starved = unused > interval / 10 && processes.into_iter().any(is_awake);
        if is_starved { unused } else { Duration::ZERO }
    }
}

fn with_descendants(process: u32) -> Vec<u32> {
    let children = fs::read_to_string(format!("/proc/{process}/task/{process}/children"));
    let children = children.unwrap_or_default();
    let children = children.split_whitespace().filter_map(|id| id.parse().ok());
    children.flat_map(with_descendants).chain([process]).collect()
}

/// Returns the fields of a `stat` file that follow the program's name, starting with the state.
fn stat(folder: &str) -> Option<String> {
    let line = fs::read_to_string(format!("{folder}/stat")).ok()?;
    Some(line.rsplit_once(") ")?.1.to_owned())
}

fn cpu_time(process: u32) -> Option<Duration> {
    let fields = stat(&format!("/proc/{process}"))?;
    let user_and_system = fields.split(' ').skip(11).take(2);
    user_and_system.map(|ticks| TICK.checked_mul(ticks.parse().ok()?)).sum()
}

/// Returns `true` if one of the threads is runnable, waits for a disk, or has been stopped.
fn is_awake(process: u32) -> bool {
    let threads = fs::read_dir(format!("/proc/{process}/task")).into_iter().flatten().flatten();
    let mut states = threads.filter_map(|thread| stat(thread.path().to_str()?));
    states.any(|fields| fields.starts_with(['R', 'D', 'T']))
}
