//! Randomized stress tests: all faults together, in an environment that the seed chooses.
//!
//! In the first phase, everything in the `Environment` is injected. Every rule of the
//! checker applies at each event, and occasionally a majority is started from copies of its disks (`durability`).
//! In the second phase, the faults end for some majority, which must make progress within a stated time, and then
//! for all servers. In the end `kill()` must stop all servers.
//!
//! - [`raft`] and [`kv`] are the stories of the two stress tests.
//! - The environment depends on the seed alone, and also decides the size of the cluster. It is printed in the log,
//!   and in a failure's report.
//! - [`Coverage`](labtester::coverage::Coverage) counts the situations that occurred, for the record of the run.
//! - `events.md` lists the events that expose bugs, the checks, and where each is implemented.

pub(crate) mod durability;
pub(crate) mod effects;
pub(crate) mod environment;
pub(crate) mod injector;
mod kv;
mod raft;
mod task_leaks;

use labrt::time::Duration;
use labrunner::Lab;

pub use kv::kv;
pub use raft::raft;

/// The limit on virtual time, which includes the faults, the progress of a majority and then of all
/// servers, and an idle period.
const TIME_LIMIT: Duration = Duration::from_mins(4);

/// Lets the seed choose the cluster of a test whose story is [`raft`].
pub const fn raft_setup(lab: Lab) -> Lab {
    lab.time_limit(TIME_LIMIT)
        .setup_by_seed(|setup, seed| environment::setup(setup.system, seed, environment::RAFT))
}

/// Lets the seed choose the cluster of a test whose story is [`kv`].
pub const fn kv_setup(lab: Lab) -> Lab {
    lab.kv(None)
        .time_limit(TIME_LIMIT)
        .setup_by_seed(|setup, seed| environment::setup(setup.system, seed, environment::KV))
}
