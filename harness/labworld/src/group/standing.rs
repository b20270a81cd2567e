//! Tracks which servers are up and connected, both in reality and from the scenario's point of view. The two differ
//! when shrinking omits a fault.

use std::sync::atomic::{AtomicU64, Ordering};

use labdisk::ServerId;
use labrt::sim;

use super::{Group, conditions};
use crate::text::list;

/// A set of servers. It uses an atomic rather than a lock, so that reading it does not affect
/// scheduling.
#[derive(Default)]
pub struct ServerSet(AtomicU64);

impl ServerSet {
    /// The maximum number of servers in a set, and therefore in a group.
    pub const MOST: usize = u64::BITS as usize;

    /// Returns whether the server is in the set.
    #[inline]
    pub fn has(&self, server: ServerId) -> bool {
        (self.0.load(Ordering::Relaxed) >> server.0) & 1 == 1
    }

    /// Adds the server if `to` is `true`, and removes it otherwise. Returns `true` if it was in the set before.
    #[inline]
    pub fn set(&self, server: ServerId, to: bool) -> bool {
        let bit = 1 << server.0;
        let before = if to {
            self.0.fetch_or(bit, Ordering::Relaxed)
        } else {
            self.0.fetch_and(!bit, Ordering::Relaxed)
        };
        before & bit != 0
    }
}

/// A server's state as the scenario sees it. The scenario assumes that shrinking omitted none of its faults.
#[derive(Clone, Copy)]
pub(super) struct Belief {
    pub(super) up: bool,
    pub(super) connected: bool,
}

/// # Server state
impl Group {
    /// Returns the servers that the scenario considers connected. This assumes that shrinking omitted no faults.
    pub fn connected(&self) -> Vec<ServerId> {
        let servers = self.shared.servers.lock();
        self.servers().filter(|server| servers[server.0].belief.connected).collect()
    }

    /// Returns whether the scenario considers this server connected. This assumes that shrinking omitted no faults.
    pub fn is_connected(&self, server: ServerId) -> bool {
        self.shared.servers.lock()[server.0].belief.connected
    }

    /// Returns whether the scenario considers this server up. This assumes that shrinking omitted no faults.
    pub fn is_up(&self, server: ServerId) -> bool {
        self.shared.servers.lock()[server.0].belief.up
    }

    /// Returns how many servers the scenario considers up. This assumes that shrinking omitted no faults.
    pub fn count_up(&self) -> usize {
        self.shared.servers.lock().iter().filter(|server| server.belief.up).count()
    }

    /// Returns the servers that are actually connected. This differs from
    /// [`connected`](Self::connected) only when shrinking omits a fault.
    pub fn reachable(&self) -> Vec<ServerId> {
        let servers = self.shared.servers.lock();
        self.servers().filter(|server| servers[server.0].connected).collect()
    }

    /// Groups the [reachable](Self::reachable) servers by their side of the partition.
    #[doc(hidden)]
    pub fn sides(&self) -> Vec<Vec<ServerId>> {
        let servers = self.shared.servers.lock();
        let mut reachable: Vec<_> = self.servers().filter(|id| servers[id.0].connected).collect();
        reachable.sort_by_key(|id| servers[id.0].side);
        reachable.chunk_by(|a, b| servers[a.0].side == servers[b.0].side).map(Vec::from).collect()
    }

    /// Returns whether the server is actually connected. A server whose disconnection was omitted by shrinking is still
    /// connected; see [`reachable`](Self::reachable).
    pub fn is_reachable(&self, server: ServerId) -> bool {
        self.shared.servers.lock()[server.0].connected
    }

    /// Returns whether the server is actually running. A server whose crash was omitted by shrinking is still running.
    /// Calling this does not affect scheduling.
    #[inline]
    pub fn is_running(&self, server: ServerId) -> bool {
        self.shared.running.has(server)
    }

    /// Returns whether the server is [paused](Self::pause). A call into a paused server would block.
    #[inline]
    pub fn is_paused(&self, server: ServerId) -> bool {
        self.shared.paused.has(server)
    }

    /// Returns a phrase about the current faults, for a failure report. Calling this does not affect scheduling.
    ///
    /// `described` is the scenario's own phrase, such as `while the leader is down`. A [shrunk](crate::World::is_shrunk)
    /// run may lack the faults that it mentions, so the result is then the actual state, as in `while S0 and S1 are up
    /// and connected; S2 is down`.
    pub fn circumstances(&self, described: &str) -> String {
        if !self.world().is_shrunk() {
            return described.to_owned();
        }
        let Some(sides) = sim::observe(|| self.sides()) else { return "in this run".to_owned() };
        let connected = sides.concat();
        let state = |server: &ServerId| match server {
            _ if !self.is_running(*server) => "down",
            _ if self.is_paused(*server) => "paused",
            _ if !connected.contains(server) => "disconnected",
            _ if sides.len() > 1 => "up",
            _ => "up and connected",
        };

        let mut clauses = Vec::new();
        for wanted in ["up and connected", "up", "disconnected", "paused", "down"] {
            let servers: Vec<_> = self.servers().filter(|server| state(server) == wanted).collect();
            let verb = if servers.len() == 1 { "is" } else { "are" };
            clauses.extend(
                (!servers.is_empty()).then(|| format!("{} {verb} {wanted}", list(&servers))),
            );
        }
        if sides.len() > 1 {
            let sides: Vec<_> = sides.iter().map(|side| list(side)).collect();
            clauses.push(format!("the partition is {}", sides.join(" | ")));
        }
        let links = self.servers().flat_map(|from| self.servers().map(move |to| (from, to)));
        let faulty: Vec<_> =
            links.filter(|(from, to)| self.shared.faulty_links[from.0].has(*to)).collect();
        if !faulty.is_empty() {
            clauses.push(format!(
                "messages {} may be lost, late or repeated",
                conditions::describe(&faulty)
            ));
        }
        format!("while {}", clauses.join("; "))
    }
}
