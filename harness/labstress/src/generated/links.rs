//! Link helpers and time constants for scenes that control which messages arrive, and when.

use labrpc::{DelayRange, MessageKind};
use labrt::time::Duration;
use labtester::Cluster;
use labworld::names;
use raftapi::ServerId;

/// How long a held-back message is delayed, unless a scene delivers it earlier.
pub(super) const HELD: DelayRange = DelayRange::millis(3000, 3000);

/// A short wait that allows for a few round trips, even if servers send and handle messages only every few
/// milliseconds.
pub(super) const MOMENT: Duration = Duration::from_millis(12);

/// The longest interval that scenes expect between a leader's heartbeats.
pub(super) const HEARTBEAT: Duration = Duration::from_millis(150);

/// Returns the directed links for which `is_chosen(from, to)` is `true`.
pub(super) fn links(
    cluster: &Cluster,
    is_chosen: impl Fn(ServerId, ServerId) -> bool,
) -> Vec<(ServerId, ServerId)> {
    let links = cluster.servers().flat_map(|from| cluster.servers().map(move |to| (from, to)));
    links.filter(|&(from, to)| from != to && is_chosen(from, to)).collect()
}

/// Immediately delivers each delayed message for which `arrives(kind, from, to)` is `true`. Returns the number of
/// messages delivered.
pub(super) fn deliver_early(
    cluster: &Cluster,
    mut arrives: impl FnMut(MessageKind, ServerId, ServerId) -> bool,
) -> u64 {
    let server = |name: &str| names::server(names::split(name).1);
    labrpc::harness::deliver_early(cluster.network(), |message| {
        arrives(message.kind, server(message.from)?, server(message.to)?)
            .then_some(Duration::from_micros(100))
    })
}
