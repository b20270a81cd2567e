//! The tester. A test is a *story*: it starts servers in a [`World`], injects faults, and states what it expects, with
//! `assert!`, a [`Failure`] or a [`History`].
//!
//! ```no_run
//! use raftlab::net::Service;
//! use raftlab::test::{ServerId, lose_power, scenario, start};
//!
//! scenario("a server comes back").run(|world| {
//!     let servers = start(world, 3, |_me, _peers| Service::new());
//!     lose_power(&servers, ServerId(0));
//!     assert!(servers.is_up(ServerId(0)));
//! });
//! ```

mod history;

use std::sync::{Arc, Once};

use labfs::Volume;
pub use labrpc::{Conditions, DelayRange, Network};
pub use labrun::Test;
pub use labworld::{Begun, Client, Env, Failure, Group, Running, ServerId, UNRELIABLE, World};
pub use linearize::model::Model;

pub use self::history::History;
use crate::net::{Peer, Service};

/// Creates a test with this title. [`Test::run`] runs its story on ten seeds, or as the `LAB_` variables say.
#[track_caller]
pub fn scenario(title: &'static str) -> Test {
    static ADVICE: Once = Once::new();
    if !labrt::sim::IS_OPTIMIZED {
        ADVICE.call_once(|| {
            labrun::log::print(
                "note: without optimization, runs are many times slower, and shrink less. \
                 Put `opt-level = 2` under [profile.dev] in Cargo.toml.\n",
            );
        });
    }
    Test::new("", title)
}

/// Starts the servers `S0`, `S1`, ... At each start of one, `boot` gets its number and a handle to every server, and returns
/// its handlers. The tasks that it spawns end with a crash; its [files](crate::fs) stay.
///
/// For several groups, or to look into a running server, use [`World::start_group`].
pub fn start(
    world: &World,
    servers: usize,
    boot: impl Fn(usize, Vec<Peer>) -> Service + Send + Sync + 'static,
) -> Group {
    world.start_group("", servers, move |env: Env| -> Arc<dyn Running> {
        // On the wall clock, it would otherwise write into the working directory.
        Volume::of(&env.node.name());
        Arc::new(boot(env.me.0, env.peers))
    })
}

/// Crashes a server, lets its files [lose what was not synced](Volume::lose_power), and starts and connects it again.
pub fn lose_power(servers: &Group, server: ServerId) {
    servers.crash(server);
    // Unless shrinking has left the crash out.
    if servers.node_if_up(server).is_none() {
        let name = servers.name_of(server);
        let losses = Volume::of(name).lose_power();
        let lost = if losses.is_empty() { "no data".to_owned() } else { losses.join(", ") };
        tracing::info!(target: labworld::topic::FAULT, "the power loss costs {name} {lost}");
    }
    servers.bring_up(server);
}
