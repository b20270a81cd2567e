//! Tests of `labrt`, and their helpers. Those that need a process to themselves are in the folder above.

mod channel_model;
mod channels;
mod channels_outside;
mod dates;
mod destructors;
mod forbidden;
mod guard;
mod hash_order;
mod lock_guards;
mod mirror;
mod nodes;
mod outside;
mod process;
mod rwlock;
mod scope;
mod sync;
mod timer;

use std::time::Duration;

use labrt::node::Node;
use labrt::sim::{self, Backend, Config, Engine, run};
use labrt::thread::{self, JoinHandle};
use labrt::time::sleep;

pub(crate) const MS: Duration = Duration::from_millis(1);
/// Longer than any test takes, even on the wall clock.
pub(crate) const LONG: Duration = Duration::from_secs(1000);

/// Runs a scenario with many seeds, because its assertions must hold under every schedule. The first seeds
/// run on both backends, which must agree on every step.
#[track_caller]
pub(crate) fn for_many_seeds(scenario: impl Fn() + Clone + Send + 'static) {
    for seed in 0..200 {
        let outcome = run(Config::with_seed(seed), scenario.clone());
        if let Err(failure) = outcome.result {
            panic!("seed {seed}: {failure}");
        }
        assert_eq!(outcome.report.warnings, Vec::<String>::new(), "seed {seed}");
        assert_eq!(outcome.report.locked_calls, Vec::<String>::new(), "seed {seed}");
        if seed < 3 {
            let config = Config { backend: Backend::Threads, ..Config::with_seed(seed) };
            let other = run(config, scenario.clone());
            assert_eq!(other.report, outcome.report, "seed {seed}: the backends differ");
        }
    }
}

/// Runs a scenario on OS threads and the wall clock.
#[track_caller]
pub(crate) fn really<T: Send + 'static>(scenario: impl FnOnce() -> T + Send + 'static) -> T {
    let outcome = run(Config { engine: Engine::Real, ..Config::with_seed(1) }, move || {
        assert!(!sim::active());
        scenario()
    });
    assert_eq!(outcome.report.warnings, Vec::<String>::new());
    assert_eq!(outcome.report.locked_calls, Vec::<String>::new());
    outcome.result.unwrap_or_else(|failure| panic!("{failure}"))
}

/// Runs a scenario on both engines.
#[track_caller]
pub(crate) fn on_both_engines(scenario: fn()) {
    for_many_seeds(scenario);
    really(scenario);
}

/// Returns an upper bound on a time: exact in the simulation, and generous on the real engine, since the
/// machine may be busy.
pub(crate) fn at_most(limit: Duration) -> Duration {
    if sim::active() { limit } else { limit + LONG }
}

/// Calls a closure when it is dropped.
pub(crate) struct OnDrop<F: Fn()>(pub(crate) F);

impl<F: Fn()> Drop for OnDrop<F> {
    fn drop(&mut self) {
        (self.0)();
    }
}

/// Spawns a task that owns `value`, and waits until it is killed.
pub(crate) fn hold(node: &Node, value: impl Send + 'static) {
    node.spawn(move || {
        let _value = value;
        sleep(LONG);
    });
}

/// Spawns `count` tasks, each with a clone of `task` and its number.
pub(crate) fn spawn_all<T: Send + 'static>(
    count: u32,
    task: impl FnOnce(u32) -> T + Clone + Send + 'static,
) -> Vec<JoinHandle<T>> {
    let spawn = |number| {
        let task = task.clone();
        thread::spawn(move || task(number))
    };
    (0..count).map(spawn).collect()
}

/// Waits for all tasks, and returns their results.
pub(crate) fn join_all<T>(tasks: Vec<JoinHandle<T>>) -> Vec<T> {
    tasks.into_iter().map(|task| task.join().expect("no task is killed")).collect()
}
