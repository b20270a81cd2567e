//! Tracks the addresses of the other servers. Also guesses which servers cannot be the leader, so that clients do not
//! wait for them.
//!
//! A paused or powered-off server does not refuse connections, so a call to it takes the full timeout. However, a
//! leader calls each follower several times a second. So if one peer is calling this server and another is silent, the
//! silent peer is probably not the leader.

use std::io::{self, ErrorKind};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use anyhow::Result;
use labrpc::harness::{Transport, client_end, dispatch};
use labrpc::{ClientEnd, NoReply, Service};
use parking_lot::Mutex;
use raftapi::ServerId;
use raftext::Configuration;

use crate::data::Data;
use crate::socket::GiveUp;
use crate::wire::{Member, Peer};
use crate::{Address, caller};

/// The exclusive upper bound on server numbers when Lab 6 is enabled. A removed server's number is never reused.
pub(crate) const POOL: usize = 32;

/// A peer counts as silent if it has not called this server for this long. The value exceeds a heartbeat interval.
const SILENCE: Duration = Duration::from_millis(300);

/// The delay that keeps retry loops from spinning. It applies between handshake attempts, and before an unsent call
/// fails.
const PAUSE: Duration = Duration::from_millis(5);

pub(crate) struct Peers {
    pub(crate) member: Member,
    pub(crate) data: Arc<Data>,
    timeout: Duration,
    /// The other servers, indexed by server number.
    others: Vec<Mutex<Other>>,
    /// This server's own RPC handlers. Set once the server has started.
    pub(crate) local: OnceLock<Service>,
    /// Whether this server believed that it was the leader when its Raft was last polled.
    pub(crate) leads: AtomicBool,
    /// While this is set, Raft's calls to other servers fail.
    pub(crate) is_mute: AtomicBool,
}

#[derive(Default)]
struct Other {
    /// The connection pool for this peer, or `None` until its address is known.
    peer: Option<Arc<Peer>>,
    is_member: bool,
    /// When the peer last called this server, or `None` if it never has.
    called_at: Option<Instant>,
    /// When the peer last called after a silence.
    calling_since: Option<Instant>,
    /// Whether Raft's most recent call to the peer failed.
    is_unreachable: bool,
}

impl Other {
    fn is_calling(&self) -> bool {
        self.called_at.is_some_and(|at| at.elapsed() < SILENCE)
    }
}

impl Peers {
    /// Creates a table for `count` servers. The first `addresses.len()` of them start out as members, at those
    /// addresses; the rest have no address yet.
    pub(crate) fn new(
        member: Member,
        data: Arc<Data>,
        timeout: Duration,
        addresses: &[Address],
        count: usize,
    ) -> Arc<Peers> {
        let peers = Peers {
            member,
            is_mute: (data.identity.is_copying() || data.acceptance.is_founder).into(),
            data,
            timeout,
            others: (0..count).map(|_| Mutex::default()).collect(),
            local: OnceLock::new(),
            leads: AtomicBool::new(false),
        };
        for (server, address) in addresses.iter().enumerate() {
            peers.set_address(server, address);
            peers.others[server].lock().is_member = true;
        }
        Arc::new(peers)
    }

    /// Fails if traffic to this address could leave the machine unencrypted.
    pub(crate) fn ensure_protected(&self, address: &Address) -> Result<()> {
        address.ensure_protected(self.member.tls.as_ref())
    }

    /// Updates each server's address and membership to match `configuration`, and greets the members.
    ///
    /// Some could not be greeted at the start. The others learn this server's position, so they can refuse a snapshot of
    /// its disk, which would not know that it must also ask the new members.
    pub(crate) fn follow(&self, configuration: &Configuration) {
        // A server that is joining the cluster starts with an empty configuration. Ignore it, and keep the current
        // addresses and members.
        if configuration.voters.is_empty() {
            return;
        }
        for (server, other) in self.others.iter().enumerate() {
            let address = configuration.addresses.get(&ServerId(server));
            let is_member = configuration.is_member(ServerId(server));
            if let Some(Ok(address)) = address.map(|text| text.parse()) {
                self.set_address(server, &address);
            }
            other.lock().is_member = is_member;
            let peer = other.lock().peer.clone();
            if let Some(peer) = peer.filter(|_| is_member && server != self.member.me) {
                labrt::thread::spawn(move || peer.connect(None).map(drop));
            }
        }
    }

    fn set_address(&self, server: usize, address: &Address) {
        if self.address(server).as_ref() != Some(address) {
            let peer = Peer::new(self.member.clone(), server, address.clone(), self.timeout);
            let peer = Arc::new(peer.with_data(Arc::clone(&self.data)));
            self.others[server].lock().peer = Some(peer);
        }
    }

    /// Returns the founders that this server must meet before it takes part.
    pub(crate) fn awaited(&self) -> Vec<usize> {
        let founders = (0..self.member.size).filter(|_| self.data.acceptance.is_founder);
        founders.filter(|&server| server != self.member.me && !self.has_met(server)).collect()
    }

    /// Returns a server's name and address, for a message.
    pub(crate) fn describe(&self, server: usize) -> String {
        let place = self.address(server).map_or_default(|address| format!(" at {address}"));
        format!("S{server}{place}")
    }

    pub(crate) fn address(&self, server: usize) -> Option<Address> {
        Some(self.others.get(server)?.lock().peer.as_ref()?.address().clone())
    }

    /// Returns `true` if this server has ever completed a handshake with `server`.
    pub(crate) fn has_met(&self, server: usize) -> bool {
        self.data.identity.of(server).is_some()
    }

    /// Performs a handshake with `server`. Retries if the connection is refused, because `server` may be starting up.
    ///
    /// This method may be called from an RPC handler. It gives up after half the RPC timeout, so that the handler can reply
    /// in time.
    pub(crate) fn greet(&self, server: usize, address: Address) -> io::Result<()> {
        let (began, patience) = (Instant::now(), self.timeout / 2);
        let peer = Peer::new(self.member.clone(), server, address, patience);
        let peer = peer.with_data(Arc::clone(&self.data));
        loop {
            match peer.connect(None) {
                Err(error)
                    if error.kind() == ErrorKind::ConnectionRefused
                        && began.elapsed() < patience =>
                {
                    std::thread::sleep(PAUSE);
                }
                result => return result.map(drop),
            }
        }
    }

    /// Makes one attempt at a handshake with `server`.
    pub(crate) fn greet_once(&self, server: usize) -> io::Result<()> {
        let peer = self.others.get(server).and_then(|other| other.lock().peer.clone());
        peer.ok_or(ErrorKind::NotConnected)?.connect(None).map(drop)
    }

    /// Records an incoming call from `server`.
    pub(crate) fn hear(&self, server: usize) {
        if let Some(other) = self.others.get(server) {
            let (mut other, now) = (other.lock(), Some(Instant::now()));
            if !other.is_calling() {
                other.calling_since = now;
            }
            other.called_at = now;
        }
    }

    /// Returns the peer that keeps calling this server, if all the others are silent. A request for a vote is not enough.
    pub(crate) fn steady_caller(&self) -> Option<ServerId> {
        let mut callers = (0..self.others.len()).filter(|n| self.others[*n].lock().is_calling());
        let caller = callers.next().filter(|_| callers.next().is_none())?;
        let since = self.others[caller].lock().calling_since?;
        (since.elapsed() > 2 * SILENCE).then_some(ServerId(caller))
    }

    /// Returns `false` if Raft's most recent call to `server` failed.
    pub(crate) fn is_reachable(&self, server: usize) -> bool {
        self.others.get(server).is_some_and(|other| !other.lock().is_unreachable)
    }

    /// Returns the client ends for the key/value server and its Raft, ordered by server number.
    pub(crate) fn server_ends(self: &Arc<Self>) -> Vec<ClientEnd> {
        (0..self.others.len()).map(|to| self.end(to, User::Server)).collect()
    }

    /// Returns the client ends for clerks. The first one calls this server directly, bypassing the network.
    pub(crate) fn clerk_ends(self: &Arc<Self>) -> Vec<ClientEnd> {
        let (me, count) = (self.member.me, self.others.len());
        (me..me + count).map(|to| self.end(to % count, User::Clerk)).collect()
    }

    fn end(self: &Arc<Self>, to: usize, user: User) -> ClientEnd {
        let peers = Arc::clone(self);
        let give_up = Arc::new(move || peers.is_hopeless(to));
        client_end(
            &format!("S{to}"),
            Arc::new(Route { peers: Arc::clone(self), to, user, give_up }),
        )
    }

    /// Returns `true` if `server` is probably not the leader, in which case a client should not wait for it. The guess
    /// depends on whether we are the leader, whether `server` is a member, and which servers have called us recently.
    fn is_hopeless(&self, server: usize) -> bool {
        let calls = |other: &Mutex<Other>| other.lock().is_calling();
        if self.leads.load(Relaxed) {
            return true;
        }
        if calls(&self.others[server]) {
            return false;
        }
        let is_member = self.others[server].lock().is_member;
        !is_member || self.others.iter().any(calls)
    }

    /// Returns `true` if this server is the leader but cannot reach a majority. Such a leader should not accept a
    /// command, because the command could take effect much later, after its client has gone.
    ///
    /// Always returns `false` if Lab 6's extensions are enabled, because they make such a leader step down.
    fn leads_alone(&self) -> bool {
        if self.data.identity.is_extended || !self.leads.load(Relaxed) {
            return false;
        }
        let reachable = (0..self.others.len()).filter(|server| self.is_reachable(*server));
        reachable.count() <= self.others.len() / 2
    }

    fn call_local(&self, method: &str, request: &[u8]) -> Result<Vec<u8>, NoReply> {
        let Some(service) = self.local.get() else {
            std::thread::sleep(PAUSE);
            return Err(NoReply);
        };
        let reply = dispatch(service, method, request);
        Ok(reply.unwrap_or_else(|refusal| panic!("{method} was called, but {refusal}")))
    }
}

#[derive(Clone, Copy)]
enum User {
    Server,
    Clerk,
}

/// The transport for calls to one server.
struct Route {
    peers: Arc<Peers>,
    to: usize,
    user: User,
    give_up: GiveUp,
}

impl Route {
    fn call_for_server(&self, method: &str, request: &[u8]) -> Result<Vec<u8>, NoReply> {
        if self.to == self.peers.member.me {
            return self.peers.call_local(method, request);
        }
        if self.peers.is_mute.load(Relaxed) {
            std::thread::sleep(PAUSE);
            return Err(NoReply);
        }
        // A client may be waiting for this call, as when a follower asks its leader for a read index. If so, give up as
        // soon as the target no longer seems to be the leader, so that the client does not wait for the full timeout.
        if caller::is_waiting() {
            return self.call_peer(method, request, Some(&self.give_up));
        }
        let reply = self.call_peer(method, request, None);
        self.peers.others[self.to].lock().is_unreachable = reply.is_err();
        reply
    }

    fn call_for_clerk(&self, method: &str, request: &[u8]) -> Result<Vec<u8>, NoReply> {
        caller::stop_if_left();
        if self.to != self.peers.member.me {
            if self.peers.is_hopeless(self.to) {
                return Err(NoReply);
            }
            return self.call_peer(method, request, Some(&self.give_up));
        }
        if self.peers.leads_alone() {
            std::thread::sleep(PAUSE);
            return Err(NoReply);
        }
        self.peers.call_local(method, request)
    }

    fn call_peer(
        &self,
        method: &str,
        request: &[u8],
        give_up: Option<&GiveUp>,
    ) -> Result<Vec<u8>, NoReply> {
        let Some(peer) = self.peers.others[self.to].lock().peer.clone() else {
            std::thread::sleep(PAUSE);
            return Err(NoReply);
        };
        peer.call_unless(method, request, give_up)
    }
}

impl Transport for Route {
    fn call(&self, method: &str, request: &[u8]) -> Result<Vec<u8>, NoReply> {
        match self.user {
            User::Server => self.call_for_server(method, request),
            User::Clerk => self.call_for_clerk(method, request),
        }
    }
}
