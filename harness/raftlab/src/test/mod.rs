//! The API for writing simulation tests.
//!
//! A test is a *scenario*: a closure that starts servers in a [`World`], injects faults, and checks
//! the outcome with `assert!`, a [`Failure`] or a [`History`].
//!
//! ```
//! use raftlab::net::Service;
//! use raftlab::test::{ServerId, lose_power, scenario, start};
//!
//! scenario("a server comes back").run(|world| {
//!     let servers = start(world, 3, |_me, _peers| Service::new());
//!     lose_power(&servers, ServerId(0));
//!     assert!(servers.is_up(ServerId(0)));
//! });
//! ```
//!
//! - [`scenario`] creates a [`Test`], which runs the closure once for each seed.
//! - [`start`] starts a [`Group`] of servers, which you can crash, pause and partition.
//! - [`lose_power`] and [`set_disk_fault`] inject storage faults.
//! - A [`Client`] performs operations, and a [`History`] checks that they are linearizable.
//!
//! A failing run can be *shrunk*: the harness reruns it with some faults and operations omitted, to
//! find a smaller run that still fails.
//!
//! The [fault reference](crate#faults) lists every fault that a scenario can inject.

mod history;

cfg_select! {
    all(
        target_os = "linux",
        target_env = "gnu",
        any(target_arch = "x86_64", target_arch = "aarch64"),
        not(any(target_feature = "crt-static", feature = "no-libc-hooks"))
    ) => {
        mod libc_hooks;
        use self::libc_hooks::link as link_hooks;
    }
    _ => {
        fn link_hooks() -> bool {
            false
        }
    }
}

use std::sync::{Arc, Once};

pub use labfs::DiskFault;
use labfs::Volume;
use labrecord::model::micros;
pub use labrpc::{Bandwidth, Conditions, Decision, DelayRange, MessageKind, Network, Outgoing};
pub use labrun::{FailedSeed, Seed, Tally, Test};
use labworld::choices::Verb;
pub use labworld::{
    BandwidthLimit, Begun, Client, Env, Failure, Group, Program, Running, ServerId, UNRELIABLE,
    World,
};
pub use linearize::model::Model;

pub use self::history::History;
use crate::net::{Peer, Service};

const LOST_NAME: &str = "a power loss undid a creation, rename or removal, which is durable only once its directory is \
    synced";

/// Creates a test with the given title.
///
/// Pass the scenario to [`Test::run`]. [Every check](crate#defaults) is on, and options only relax
/// them.
#[inline] // so that only its callers link the hooks
#[track_caller]
pub fn scenario(title: &'static str) -> Test {
    static ADVICE: Once = Once::new();
    if !labrt::sim::IS_OPTIMIZED {
        ADVICE.call_once(|| {
            labrun::log::print(
                "note: without optimization, runs are many times slower. \
                 Put `opt-level = 2` under [profile.dev] in Cargo.toml.\n",
            );
        });
    }
    let test = Test::new("", title).strict(make_strict).max_calls_without_wait(1_000_000);
    // Without the hooks, a stall under a std lock could block a correct program.
    if link_hooks() { test } else { test.stall_only_at_switches() }
}

fn make_strict(world: &World) {
    world.crash_strictly_at_saves();
    labrpc::harness::check_variants(world.network());
    let measures = Arc::clone(world.measures());
    Volume::require_directory_syncs_by_default(move || measures.note_on_failure(LOST_NAME));
}

/// Starts a group of servers named `S0`, `S1`, and so on.
///
/// `boot` is called each time a server starts or restarts. It receives the server's index and a
/// handle to every server, and returns the server's RPC handlers. A crash kills the tasks that the
/// server has spawned, but keeps its [files](crate::fs).
///
/// If a server needs a `Persister`, or you want to inspect it, use [`start_with_env`].
pub fn start(
    world: &World,
    servers: usize,
    boot: impl Fn(usize, Vec<Peer>) -> Service + Send + Sync + 'static,
) -> Group {
    start_with_env(world, servers, move |env| boot(env.me.0, env.peers))
}

/// Like [`start`], but passes `boot` the server's whole [`Env`], including the `Persister` that
/// `Raft::new` needs.
///
/// `boot` returns a [`Service`], or your own [`Running`] type, which you can then inspect through
/// [`Group::running`]. To start several groups, use [`World::start_group`].
pub fn start_with_env<S: Running>(
    world: &World,
    servers: usize,
    boot: impl Fn(Env) -> S + Send + Sync + 'static,
) -> Group {
    world.start_group("", servers, move |env: Env| -> Arc<dyn Running> {
        // On the wall clock, it would otherwise write into the working directory.
        Volume::of(&env.node.name());
        Arc::new(boot(env))
    })
}

/// Simulates a power loss: crashes the server, [discards some of its unsynced
/// data](Volume::lose_power), then restarts and reconnects it.
pub fn lose_power(servers: &Group, server: ServerId) {
    servers.crash(server);
    // Unless shrinking has left the crash out.
    if servers.node_if_up(server).is_none() {
        let name = servers.name_of(server);
        let volume = Volume::of(name);
        let unsynced_since = volume.unsynced_since();
        let losses = volume.lose_power_with(&|path| {
            let what = || format!("the disk of {name} tears a change of the size of {path}");
            servers.world().choices().fault(Verb::TornSize, what)
        });
        let lost = if losses.is_empty() { "no data".to_owned() } else { losses.join(", ") };
        tracing::info!(target: labworld::topic::FAULT, "the power loss costs {name} {lost}");

        // The timeline has rows only for the servers of a group without a name.
        if let Some(since) =
            unsynced_since.filter(|_| !losses.is_empty() && servers.name().is_empty())
        {
            let now = micros(labrt::sim::elapsed());
            servers.world().record(move |run| {
                let row = run.server_track(server.0, "disk");
                row.begin(micros(since), "unsynced changes");
                row.end(now);
            });
        }
    }
    servers.bring_up(server);
}

/// Enables a fault on a server's disk.
///
/// From now on, the fault occurs with the given probability in each operation to which it applies.
/// A probability of 0 disables it. Each occurrence counts as a separate fault, which reports list
/// and shrinking can omit.
///
/// # Panics
///
/// Panics if the probability is not between 0 and 1.
#[track_caller]
pub fn set_disk_fault(servers: &Group, server: ServerId, fault: DiskFault, probability: f64) {
    assert!((0.0..=1.0).contains(&probability), "a probability is from 0 to 1, not {probability}");
    let kind = match fault {
        DiskFault::Full => Verb::FullDisk,
        DiskFault::ReadError => Verb::ReadError,
        DiskFault::WriteError => Verb::WriteError,
        DiskFault::FailedSync => Verb::FailedSync,
        DiskFault::ShortRead => Verb::ShortRead,
        DiskFault::ShortWrite => Verb::ShortWrite,
        DiskFault::Garbage => Verb::Garbage,
        _ => unreachable!("{fault:?} has no name in replay files"),
    };
    let choices = Arc::clone(servers.world().choices());
    let happens = move |what: &str| choices.fault(kind, || what.to_owned());
    Volume::of(servers.name_of(server)).set_fault(fault, probability, happens);
}
