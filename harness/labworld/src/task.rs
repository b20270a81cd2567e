//! Spawning the tester's own tasks, and waiting for a condition.
//!
//! The names of these tasks begin with `tester:`, so that reports distinguish them from the solution's tasks.

use labrt::sim::TaskInfo;
use labrt::thread::Builder;
use labrt::time::{self, Duration, Instant};

/// Spawns a tester task on the caller's node.
pub fn start(name: &str, task: impl FnOnce() + Send + 'static) {
    let started = Builder::new().name(format!("tester: {name}")).spawn(task);
    drop(started.expect("a simulation can start a task"));
}

/// Returns `true` if the task was spawned by [`start`]. This checks where the task was spawned rather than its name,
/// because a student's task could use the same name.
pub fn is_testers(task: &TaskInfo) -> bool {
    task.spawned_at.file() == file!()
}

/// Blocks until `holds` returns `true`, or until `patience` has elapsed. The condition is checked immediately, and then
/// once every `interval`.
///
/// A timeout does not fail the run, so check the condition again afterwards if the test depends on it.
pub fn poll(patience: Duration, interval: Duration, mut holds: impl FnMut() -> bool) {
    let deadline = Instant::now() + patience;
    while !holds() && Instant::now() < deadline {
        time::sleep(interval);
    }
}

#[cfg(test)]
mod tests; // a separate file, because `is_testers` classifies a task by the file that spawned it
