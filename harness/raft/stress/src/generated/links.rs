//! The links between servers, for scenes that decide which messages arrive, and when.

use labrpc::{DelayRange, MessageKind};
use labrt::time::Duration;
use labtester::Cluster;
use labworld::names;
use raftapi::ServerId;

/// How long a message is held back, unless a scene lets it arrive sooner.
pub(super) const HELD: DelayRange = DelayRange::millis(3000, 3000);

/// Time for a few round trips. Some servers send and handle messages only every few milliseconds.
pub(super) const MOMENT: Duration = Duration::from_millis(12);

/// The longest interval between heartbeats.
pub(super) const HEARTBEAT: Duration = Duration::from_millis(150);

/// Returns the links from one server to another for which `is_chosen` returns `true`.
pub(super) fn links(
    cluster: &Cluster,
    is_chosen: impl Fn(ServerId, ServerId) -> bool,
) -> Vec<(ServerId, ServerId)> {
    let links = cluster.servers().flat_map(|from| cluster.servers().map(move |to| (from, to)));
    links.filter(|&(from, to)| from != to && is_chosen(from, to)).collect()
}

/// Lets a late message from one server to another arrive now if `arrives` returns `true`. Returns how many do.
pub(super) fn hasten(
    cluster: &Cluster,
    mut arrives: impl FnMut(MessageKind, ServerId, ServerId) -> bool,
) -> u64 {
    let server = |name: &str| names::server(names::split(name).1);
    labrpc::harness::hasten(cluster.network(), |message| {
        arrives(message.kind, server(message.from)?, server(message.to)?)
            .then_some(Duration::from_micros(100))
    })
}
