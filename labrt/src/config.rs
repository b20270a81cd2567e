use std::time::Duration;

use crate::backend;

/// The settings of a run. Start from [`Config::with_seed`] and change what you need.
#[derive(Debug, Clone, PartialEq)]
pub struct Config {
    /// The seed from which all random choices of the run are derived.
    pub seed: u64,
    /// The point from which the run makes other choices than those of its seed, if any.
    pub fork: Option<Fork>,
    /// Virtual time after which the run fails; `None` for no limit.
    pub time_limit: Option<Duration>,
    /// The name of the run, such as the name of the test. It is printed if a stack overflow ends the process.
    pub name: String,
    /// Maximum number of live tasks. Default: 10,000.
    pub max_tasks: usize,
    /// Address space reserved for each task's stack, in bytes. Only the part that is touched uses memory.
    /// Default: 256 KiB.
    pub stack_size: usize,
    /// How often a task is preempted at a lock or channel operation.
    pub preempt: Preempt,
    /// How the scheduler picks the next runnable task.
    pub schedule: Schedule,
    /// How tasks are implemented. This does not affect the run.
    pub backend: Backend,
    /// Simulation, or OS threads and the wall clock.
    pub engine: Engine,
    /// How much CPU time a task may use between context switches, or how long it may block outside labrt, before
    /// the run fails as stuck. Tasks of the main node, which run the test itself, may compute four times as long,
    /// except in [`Node::run`](crate::node::Node::run). Where the system does not measure a thread (blocking needs
    /// `/proc` on Linux), the limit is twenty times as long, on the wall clock.
    /// Default: 3 s.
    pub patience: Duration,
    /// Set to print nothing when a task panics. The message is still in the [`Failure`](crate::sim::Failure).
    pub quiet: bool,
}

impl Config {
    /// Returns the default settings with the given seed.
    pub fn with_seed(seed: u64) -> Self {
        Config {
            seed,
            fork: None,
            time_limit: None,
            name: String::new(),
            max_tasks: 10_000,
            stack_size: backend::DEFAULT_STACK_SIZE,
            preempt: Preempt::BySeed,
            schedule: Schedule::Random,
            backend: Backend::Coroutines,
            engine: Engine::Simulated,
            patience: Duration::from_secs(3),
            quiet: false,
        }
    }
}

impl Default for Config {
    fn default() -> Self {
        Config::with_seed(0)
    }
}

/// An alternative continuation of a run: the same up to an instant, and with other random numbers from then on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fork {
    /// The virtual time of the fork.
    pub at: Duration,
    /// The number of the continuation. Each gives different random numbers.
    pub branch: u64,
}

/// How often a task is preempted at a lock or channel operation.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Preempt {
    /// The seed picks a probability of 0, 1, 10 or 50 %: some bugs need many switches, others few.
    BySeed,
    /// Tasks are preempted with this probability (0 to 1) at each operation.
    Probability(f64),
}

/// How the scheduler picks the next runnable task.
///
/// The table shows how many of 1,000 seeds find each of three planted bugs, and the first seed that does.
/// (`labrt/examples/exploration.rs` prints it.) The bugs are an update that is lost if a context switch comes
/// between two particular operations out of about sixty, two locks that are acquired in opposite order in one
/// of thirty rounds, and a notification sent before the wait. No probability of preemption is best for all, so
/// by default the seed picks one.
///
/// | schedule, preemption | lost update | lock-order inversion | lost wake-up |
/// | --- | --- | --- | --- |
/// | random, never preempted | 0 of 1000, never | 0 of 1000, never | 0 of 1000, never |
/// | random, 1 % | 6 of 1000, first 175 | 1 of 1000, first 553 | 0 of 1000, never |
/// | random, 10 % | 3 of 1000, first 91 | 64 of 1000, first 20 | 6 of 1000, first 317 |
/// | random, 50 % | 0 of 1000, never | 393 of 1000, first 0 | 86 of 1000, first 1 |
/// | random, by seed (the default) | 2 of 1000, first 91 | 119 of 1000, first 2 | 25 of 1000, first 1 |
/// | PCT, 1 change | 11 of 1000, first 71 | 4 of 1000, first 61 | 8 of 1000, first 122 |
/// | PCT, 3 changes | 21 of 1000, first 71 | 16 of 1000, first 164 | 26 of 1000, first 90 |
/// | POS | 23 of 1000, first 8 | 32 of 1000, first 19 | 137 of 1000, first 13 |
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Schedule {
    /// A random runnable task.
    Random,
    /// Priorities with change points (PCT; Burckhardt et al., ASPLOS 2010). Every task has a random
    /// priority, and runs until it waits or a task of higher priority can run. At `changes` operations,
    /// chosen at random among the first `length` of the run, the running task gets the lowest priority. This
    /// finds bugs that need few but well-placed switches. [`Config::preempt`] has no effect.
    Pct {
        /// Number of change points: one less than the depth of the bugs to find.
        changes: u32,
        /// Approximate number of lock and channel operations of a run.
        length: u64,
    },
    /// Partial order sampling, in its basic form (POS; Yuan et al., CAV 2018). Every operation has a random priority,
    /// and the pending operation with the highest runs. So an operation with a low priority waits for many others.
    /// [`Config::preempt`] has no effect.
    Pos,
}

/// The engine of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Engine {
    /// Virtual time, one task at a time, with every choice derived from the seed.
    Simulated,
    /// OS threads and the wall clock. The seed affects only [`rand`](crate::rand). Of the other settings,
    /// only `time_limit` and `stack_size` are used, and a task that never returns to labrt is not detected
    /// before the time limit.
    Real,
}

/// How tasks are implemented. A seed gives the same trace with both backends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Backend {
    /// Coroutines on one OS thread (the default). On platforms without coroutines, this is the same as `Threads`.
    Coroutines,
    /// OS threads that run one at a time: slower, but without unsafe code.
    Threads,
}
