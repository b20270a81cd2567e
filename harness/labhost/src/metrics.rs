//! Collects a server's metrics, and formats them for the Redis `INFO` command and for Prometheus.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use prometheus::{
    Registry, TextEncoder, register_int_counter_with_registry, register_int_gauge_with_registry,
};
use raftapi::harness::Disk as _;
use raftapi::{Persister, ServerId};

use crate::executor::Executor;
use crate::http;
use crate::net::Connection;
use crate::peers::Peers;
use crate::role::Role;
use crate::server::Running;

/// The Redis version that `INFO` reports. Clients use the version to decide which commands to send. We report the
/// oldest version that supports RESP3, so that clients expect as few features as possible.
const REDIS_VERSION: &str = "6.0.0";

pub(crate) struct Metrics {
    pub(crate) server: Running,
    pub(crate) peers: Arc<Peers>,
    pub(crate) disk: Arc<Persister>,
    pub(crate) executor: Arc<Executor>,
    pub(crate) commands: AtomicU64,
}

struct Figure {
    name: &'static str,
    value: u64,
    help: &'static str,
}

impl Metrics {
    fn figures(&self) -> [Figure; 10] {
        let status = self.server.status();
        let figure = |name, value, help| Figure { name, value, help };
        let state_size = self.disk.contents().0.len();
        let is_extended = matches!(self.server, Running::Extended(_));
        let waiting = self.executor.in_flight.waiting();
        [
            figure("term", status.term, "The current term."),
            figure("is_leader", status.leads.into(), "1 if this server believes that it leads."),
            figure("has_extensions", is_extended.into(), "1 if it uses the extensions of Lab 6."),
            figure("commit_index", status.commit, "The last index known to be committed."),
            figure("last_index", status.last, "The index of the last entry in the log."),
            figure("raft_state_bytes", state_size as u64, "The size of the saved log."),
            figure("snapshot_bytes", self.disk.snapshot_size() as u64, "The size of the snapshot."),
            figure("waiting_clients", waiting as u64, "Clients held back by the writes in flight."),
            figure("saves_total", self.disk.saves(), "Saves since the start."),
            figure("commands_total", self.commands.load(Relaxed), "Commands since the start."),
        ]
    }

    /// Returns the reply to `INFO`. It begins with the fields that clients read to learn what kind of Redis this is.
    pub(crate) fn info(&self) -> String {
        let lines = self.figures().map(|Figure { name, value, .. }| format!("{name}:{value}\r\n"));
        let (state, view) = (self.server.get_state(), self.server.view());
        let role = Role::of(state, view.as_ref());
        let leader = view.filter(|_| matches!(role, Role::Leader(_))).unwrap_or_default();
        let followers = leader.followers.iter().map(|follower| {
            let (server, stored) = (follower.server, follower.match_index.0);
            let lag = leader.last().index.0.saturating_sub(stored);
            let answers = u8::from(self.peers.is_reachable(server.0));
            format!("follower_{server}:match_index={stored},lag={lag},answers={answers}\r\n")
        });
        let awaited =
            self.peers.awaited().into_iter().map(|peer| format!("waits_for_S{peer}:1\r\n"));
        format!(
            "# Server\r\nredis_version:{REDIS_VERSION}\r\narch_bits:{}\r\n\r\n\
             # Cluster\r\ncluster_enabled:0\r\n\r\n\
             # Raft\r\n{}{}{}",
            usize::BITS,
            lines.concat(),
            role.info(ServerId(self.peers.member.me), self.peers.steady_caller()),
            followers.chain(awaited).collect::<String>()
        )
    }

    /// Handles a Prometheus scrape request.
    pub(crate) fn serve(&self, connection: &mut Connection) -> io::Result<()> {
        const KIND: &str = "plain; version=0.0.4";
        let request = http::request(connection)?;
        match request.split('?').next() {
            Some("HEAD /metrics") => http::respond(connection, "200 OK", KIND, None),
            Some("GET /metrics") => {
                let text = self.text().map_err(io::Error::other)?;
                http::respond(connection, "200 OK", KIND, Some(&text))
            }
            _ => http::respond(connection, "404 Not Found", "plain", Some("try /metrics\n")),
        }
    }

    fn text(&self) -> prometheus::Result<String> {
        let registry = Registry::new_custom(Some("raftd".to_owned()), None)?;
        for Figure { name, value, help } in self.figures() {
            if name.ends_with("_total") {
                register_int_counter_with_registry!(name, help, registry)?.inc_by(value);
            } else {
                register_int_gauge_with_registry!(name, help, registry)?.set(value.cast_signed());
            }
        }
        TextEncoder.encode_to_string(&registry.gather())
    }
}
