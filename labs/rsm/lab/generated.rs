//! Generated runs. Each run is one round of a campaign: clients perform operations while faults occur. The seed chooses
//! the cluster and the faults. This module also pauses the solution's tasks, to expose races.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use labrpc::{Conditions, DelayRange};
use labrt::node::Node;
use labrt::rand::Rng;
use labrt::sim;
use labstress::generated::OtherService;
use labtester::KvCluster;
use labtester::kv::{Campaign, Workload};
use labworld::{Gaps, World};
use parking_lot::Mutex;
use rand::RngExt as _;

use crate::servers::{LIMIT, RELIABLE, Shape};

/// A part of the path of every source file of `rsm` and `kvrsm`.
const SOURCES: &str = "rsm/src";

/// A fast network on which many requests arrive twice, or arrive late.
const ECHOING: Conditions = Conditions {
    duplicate: 0.2,
    duplicate_delay: DelayRange::millis(0, 1000),
    late_request: 0.05,
    late_request_delay: DelayRange::millis(10, 1000),
    ..RELIABLE
};

/// Chooses the number of servers, their log size limit, and the network.
pub(crate) fn shape(world: &World) -> Shape {
    let mut rng = world.rng("shape");
    let conditions = [&RELIABLE, &labworld::UNRELIABLE, &ECHOING][rng.random_range(0..3)];
    Shape {
        servers: [3, 3, 4, 5][rng.random_range(0..4)],
        max_raft_state: [None, Some(LIMIT / 2), Some(LIMIT)][rng.random_range(0..3)],
        conditions,
        as_in_go: false,
        padding: 0,
    }
}

/// Runs a workload through crashes, partitions or both, while the student's tasks are paused at random.
///
/// The size of the logs is not checked. With large values or a small limit, it depends on how many entries Raft keeps.
pub(crate) fn run(cluster: &KvCluster, workload: &mut impl Workload) {
    let mut rng = cluster.rng("campaign");
    let campaign = Campaign::of(rng.random_range(2..=4)).rounds(1).with_long_logs();
    let campaign = match rng.random_range(0..3) {
        0 => campaign.crashes(),
        1 => campaign.partitions(),
        _ => campaign.crashes().partitions(),
    };

    hold_up_new_tasks(cluster.world());
    campaign.run_workload(cluster, workload);
    sim::remove_pause_hook();
}

/// Pauses tasks to expose races at startup. After a server starts or restarts, each of its first few operations on a
/// lock or channel may be delayed by up to a second. Later pauses are occasional, and last a few milliseconds.
pub(crate) fn hold_up_new_tasks(world: &World) {
    const FIRST: u32 = 3;
    let mut steps = BTreeMap::new();
    hold_up_tasks(world, move |rng| {
        let node = Node::current();
        let step = steps.entry((node.name(), node.incarnation())).or_insert(0);
        *step += 1;
        if *step <= FIRST && rng.random_bool(0.5) {
            return Duration::from_millis(rng.random_range(0..1000));
        }
        if rng.random_bool(0.02) {
            return Duration::from_millis(rng.random_range(0..10));
        }
        Duration::ZERO
    });
}

/// The longest task pause that is considered harmless, because it is too short to make a call to `submit` time out.
const MOMENT: Duration = Duration::from_millis(10);

/// The latest end time of any task pause longer than [`MOMENT`], or zero if there has been no such pause.
#[derive(Default)]
struct HeldUntil(Mutex<Duration>);

/// Returns `true` if a task pause longer than `MOMENT` was in progress at any time after `since`.
pub(crate) fn has_held_up_since(world: &World, since: Duration) -> bool {
    *world.singleton(Arc::<HeldUntil>::default).0.lock() > since
}

/// Pauses the tasks of `rsm` and `kvrsm` at their pause points. `length` chooses the duration of each pause.
pub(crate) fn hold_up_tasks(
    world: &World,
    mut length: impl FnMut(&mut Rng) -> Duration + Send + 'static,
) {
    let mut rng = world.rng("hold-ups");
    let held_until = world.singleton(Arc::<HeldUntil>::default);
    let length = move || {
        let length = length(&mut rng);
        if length > MOMENT {
            let mut until = held_until.0.lock();
            *until = (*until).max(sim::elapsed() + length);
        }
        (!length.is_zero()).then_some(length)
    };
    world.hold_up("tasks", Gaps::PausePoints(SOURCES), Box::new(length));
}

/// Lets the scenes pause tasks at a few of their pause points, and crash a server once a paused task has saved.
pub(crate) fn with_pauses(world: &World, run: OtherService) -> OtherService {
    *world.singleton(Arc::<HeldUntil>::default).0.lock() = Duration::MAX;
    run.with_pauses_in(SOURCES)
}
