//! Connecting, disconnecting and partitioning the servers of a group.

use labdisk::ServerId;

use super::Group;
use crate::choices::Verb;
use crate::fault;
use crate::topic;

/// # Partitions
impl Group {
    /// Connects a server, in both directions, to every connected server on its side of any
    /// partition.
    pub fn connect(&self, server: ServerId) {
        {
            let mut servers = self.shared.servers.lock();
            // The initial connections are not faults, so they are not logged.
            if !servers[server.0].connected && servers[server.0].was_connected {
                tracing::info!(target: topic::FAULT, "connect {}", self.name_of(server));
            }
            servers[server.0].connected = true;
            servers[server.0].was_connected = true;
            servers[server.0].belief.connected = true;
        }
        self.link(server);
    }

    /// Updates a connected server's links to match the current partition. A link to another connected server is up if
    /// both servers are on the same side, and down otherwise.
    fn link(&self, server: ServerId) {
        for other in self.reachable() {
            let together = {
                let servers = self.shared.servers.lock();
                servers[server.0].side == servers[other.0].side
            };
            self.set_links(server, other, together);
        }
    }

    /// Partitions the network. `side_of` assigns each server to a side.
    ///
    /// Links between different sides go down, and links between connected servers on the same side
    /// come up. Client links are unaffected, but client deadlines are suspended until
    /// [`World::settle`](crate::World::settle).
    pub fn partition(&self, side_of: impl Fn(ServerId) -> usize) {
        let mut sides: Vec<usize> = self.servers().map(side_of).collect();
        if fault::is_dead("Partition") {
            sides.fill(0);
        }
        let parts = sides.iter().any(|side| *side != sides[0]);
        if parts {
            self.world().disturb();
        }
        if parts && !self.world().choices().fault(Verb::Partition, || self.describe_sides(&sides)) {
            sides.fill(0);
        }
        let mut servers = self.shared.servers.lock();
        let was_whole = servers.iter().all(|entry| entry.side == servers[0].side);
        if sides.iter().any(|side| *side != sides[0]) {
            tracing::info!(target: topic::FAULT, "partition the servers into {}", self.describe_sides(&sides));
        } else if !was_whole {
            let of = if self.name().is_empty() { "" } else { " of " };
            tracing::info!(target: topic::FAULT, "end the partition{of}{}", self.name());
        }
        for (entry, side) in servers.iter_mut().zip(sides) {
            entry.side = side;
        }
        drop(servers);
        for server in self.reachable() {
            self.link(server);
        }
    }

    /// Describes a partition, as in `{S0 S2} and {S1}`.
    #[cold]
    fn describe_sides(&self, sides: &[usize]) -> String {
        let firsts = (0..sides.len()).filter(|n| !sides[..*n].contains(&sides[*n]));
        labrecord::words::list(firsts.map(|first| {
            let members = self.servers().filter(|server| sides[server.0] == sides[first]);
            let names: Vec<&str> = members.map(|server| self.name_of(server)).collect();
            format!("{{{}}}", names.join(" "))
        }))
    }

    /// [Partitions](Self::partition) the group in two, with the servers in `side` on one side and all others on the
    /// other.
    ///
    /// This replaces any earlier partition, and lasts until the next one or until [`heal`](Self::heal) is called.
    pub fn split_off(&self, side: &[ServerId]) {
        self.partition(|server| usize::from(side.contains(&server)));
    }

    /// Ends a [`partition`](Self::partition).
    pub fn heal(&self) {
        self.partition(|_| 0);
    }

    /// Disconnects a server from the other servers in its group. It keeps running, and the test can
    /// still call it.
    pub fn disconnect(&self, server: ServerId) {
        let happens =
            self.world().choices().fault(Verb::Disconnect, || self.name_of(server).to_owned());
        {
            let mut servers = self.shared.servers.lock();
            servers[server.0].belief.connected = false;
            if !happens {
                return;
            }
            servers[server.0].connected = false;
        }
        tracing::info!(target: topic::FAULT, "disconnect {}", self.name_of(server));
        if fault::is_dead("Disconnect") {
            return;
        }
        self.cut(server);
    }

    pub(super) fn cut(&self, server: ServerId) {
        for other in self.servers() {
            self.set_links(server, other, false);
        }
    }

    fn set_links(&self, one: ServerId, other: ServerId, up: bool) {
        if one == other {
            return;
        }
        for (from, to) in [(one, other), (other, one)] {
            self.shared.monitor.link(from, to, up);
            self.world().network().set_link(self.name_of(from), self.name_of(to), up);
        }
    }

    /// Connects these servers, one after the other.
    pub fn connect_each(&self, servers: &[ServerId]) {
        for server in servers {
            self.connect(*server);
        }
    }

    /// Disconnects these servers, one after the other.
    pub fn disconnect_each(&self, servers: &[ServerId]) {
        for server in servers {
            self.disconnect(*server);
        }
    }

    /// Connects every server.
    pub fn connect_all(&self) {
        self.connect_each(&self.all_but(&[]));
    }

    /// Disconnects every server.
    pub fn disconnect_all(&self) {
        self.disconnect_each(&self.all_but(&[]));
    }
}
