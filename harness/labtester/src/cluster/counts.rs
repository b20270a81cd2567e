//! Statistics on messages, snapshots and saved state, which tests use to check efficiency.

use labrpc::{NetEvent, NetEventKind, Stats};
use labrt::time::Duration;
use raftapi::ServerId;

use super::Cluster;
use crate::nemesis::server;
use crate::purpose::Purpose;

pub(super) struct Request {
    from: ServerId,
    to: ServerId,
    at: Duration,
    method: &'static str,
    bytes: u64,
}

impl Request {
    pub(super) fn of(event: &NetEvent<'_>) -> Option<Request> {
        if event.kind != NetEventKind::RequestSent {
            return None;
        }
        let (from, to) = (server(event.from)?, server(event.to)?);
        Some(Request { from, to, at: event.at, method: event.method, bytes: event.bytes as u64 })
    }
}

impl Cluster {
    /// Returns the network's traffic statistics so far.
    pub fn stats(&self) -> Stats {
        self.network().stats()
    }

    /// Returns how many requests the servers' handlers have executed so far.
    pub fn requests_served(&self) -> u64 {
        let served = |server: ServerId| self.network().requests_served(self.name_of(server));
        self.servers().map(served).sum()
    }

    /// Returns the times at which this server sent requests as leader. Times before `from` are left out. This assumes
    /// that only a leader sends requests other than vote requests.
    pub(crate) fn calls_since(&self, server: ServerId, from: Duration) -> Vec<Duration> {
        let requests = self.shared.requests.lock();
        let first = requests.partition_point(|request| request.at < from);
        let is_call =
            |call: &&Request| call.from == server && self.purpose(call.method) != Purpose::Vote;
        requests[first..].iter().filter(is_call).map(|call| call.at).collect()
    }

    /// Returns when this server last requested a vote, at or before `time`.
    pub(crate) fn last_vote_request(&self, server: ServerId, time: Duration) -> Option<Duration> {
        let requests = self.shared.requests.lock();
        let earlier = &requests[..requests.partition_point(|request| request.at <= time)];
        let is_vote =
            |call: &&Request| call.from == server && self.purpose(call.method) == Purpose::Vote;
        earlier.iter().rfind(is_vote).map(|call| call.at)
    }

    /// Returns `true` if this server has sent a request to any other server since the given time.
    #[doc(hidden)]
    pub fn has_called_since(&self, server: ServerId, since: Duration) -> bool {
        let requests = self.shared.requests.lock();
        requests.iter().rev().take_while(|call| call.at >= since).any(|call| call.from == server)
    }

    /// Returns the number of requests that `from` has sent to `to` since the start of the run, including lost ones.
    pub fn requests_sent(&self, from: ServerId, to: ServerId) -> u64 {
        let requests = self.shared.requests.lock();
        requests.iter().filter(|request| (request.from, request.to) == (from, to)).count() as u64
    }

    /// Returns the total size in bytes of the requests that `from` has sent to `to` so far.
    pub fn bytes_sent(&self, from: ServerId, to: ServerId) -> u64 {
        let requests = self.shared.requests.lock();
        let on_link = requests.iter().filter(|request| (request.from, request.to) == (from, to));
        on_link.map(|request| request.bytes).sum()
    }

    /// Returns the number of snapshots that `from` has sent to `to` since the given time.
    pub fn snapshots_sent(&self, from: ServerId, to: ServerId, since: Duration) -> u64 {
        let is_snapshot = |request: &&Request| {
            (request.from, request.to) == (from, to)
                && self.purpose(request.method) == Purpose::Snapshot
                && request.at >= since
        };
        self.shared.requests.lock().iter().filter(is_snapshot).count() as u64
    }

    /// Returns the size in bytes of the largest saved Raft state, and the server that has it. Snapshots do not count
    /// towards the size.
    pub fn largest_state(&self) -> (usize, ServerId) {
        let disks = self.persisters();
        let size = |server: ServerId| (disks[server.0].raft_state_size(), server);
        self.servers().map(size).max().unwrap_or_default()
    }
}
