//! The part of a server that is the same for every service: its data folder, and its connections to its peers.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use anyhow::{Result, anyhow, ensure};
use labrpc::{ClientEnd, Service};
use raftapi::harness::Disk as _;
use raftapi::{ApplyMsg, Persister};
use raftext::Extension;

use crate::extended::Start;
use crate::identity::Identity;
use crate::log::{Complaints, TOPIC};
use crate::net::{self, spawn_task};
use crate::peers::{POOL, Peers};
use crate::wire::{self, Gate, Member};
use crate::{Address, Config, Event, disk};

/// A server's disk and network.
pub struct Host {
    pub(crate) identity: Arc<Identity>,
    pub(crate) peers: Arc<Peers>,
    /// The server's disk.
    pub disk: Arc<Persister>,
    address: SocketAddr,
}

impl Host {
    /// Locks and reads the data folder. `extensions` are the parts of Lab 6 that the service has, if it can use any.
    /// `remedy` tells the operator what to do if the data is lost.
    pub fn open(
        config: &Config<impl Clone + Into<Address>>,
        start: Start,
        extensions: Option<&[Extension]>,
        remedy: &str,
    ) -> Result<Host> {
        let me = config.me;
        let servers: Vec<Address> = config.servers.iter().cloned().map(Into::into).collect();
        let member = config.member(&format!("S{me}"))?;
        let address = config.listen.map_or_else(|| servers[me].to_listen_on(), Ok)?;
        let can_grow = extensions.is_some_and(|parts| parts.contains(&Extension::Membership));
        ensure!(start != Start::Join || can_grow, "`--join` needs part 6D");
        let (identity, disk) = open_data(config, start, extensions.is_some(), remedy)?;

        let member = Member { size: if identity.has_joined { 0 } else { member.size }, ..member };
        let count = servers.len().max(if identity.is_extended && can_grow { POOL } else { 0 });
        let peers =
            Peers::new(member, Arc::clone(&identity), config.call_timeout(), &servers, count);
        watch_deliveries(config.report_applied, crc32fast::hash(&disk.contents().1));
        Ok(Host { identity, peers, disk, address })
    }

    /// Returns a client end for each server, including this one.
    pub fn ends(&self) -> Vec<ClientEnd> {
        self.peers.server_ends()
    }

    /// Starts to accept connections from servers, and from clients if there is a `gate`. Calls fail until
    /// [`answer_with`](Self::answer_with) is called.
    pub fn listen(&self, gate: Option<Arc<Gate>>) -> Result<SocketAddr> {
        let (identity, peers) = (Arc::clone(&self.identity), Arc::clone(&self.peers));
        net::listen(self.address, peers.member.tls.clone(), spawn_task, move |to| {
            let hear = |caller| peers.hear(caller);
            peers.member.answer_as(Some(&identity), gate.as_deref(), to, &peers.local, hear)
        })
    }

    /// Sets the server's RPC handlers.
    pub fn answer_with(&self, service: Service) {
        self.peers.local.get_or_init(|| service);
    }

    /// Returns the initial members with which this server has never exchanged data folder IDs.
    fn strangers(&self) -> impl Iterator<Item = (usize, Address)> {
        let Member { size, me, .. } = self.peers.member;
        let strangers = (0..size).filter(move |&peer| peer != me && !self.peers.has_met(peer));
        strangers.filter_map(|peer| Some((peer, self.peers.address(peer)?)))
    }

    /// Greets the strangers in the background. Followers do not call each other, so they could not otherwise tell when
    /// one of them has lost its data. A few attempts are enough, since a server that starts later greets this one.
    pub(crate) fn greet_strangers(&self) {
        for (peer, address) in self.strangers() {
            let peers = Arc::clone(&self.peers);
            labrt::thread::spawn(move || {
                for attempt in 0..10 {
                    if peers.has_met(peer) || peers.greet(peer, address.clone()).is_ok() {
                        break;
                    }
                    labrt::time::sleep(Duration::from_millis(50 << attempt));
                }
            });
        }
    }

    /// Blocks until there is no stranger. If every server does this before it starts its service, one that has lost its
    /// data can never form a majority with servers that do not remember it.
    pub fn meet_everyone(&self) {
        let complaints = Complaints::default();
        while self.strangers().next().is_some() {
            for (peer, address) in self.strangers() {
                if let Err(error) = self.peers.greet(peer, address.clone()) {
                    let error = wire::cause(&error);
                    complaints.log(format!(
                        "has a new data folder, and waits until every server has seen it; S{peer} at {address}: {error}"
                    ));
                    labrt::time::sleep(Duration::from_millis(50));
                }
            }
        }
    }
}

fn open_data<A>(
    config: &Config<A>,
    start: Start,
    can_extend: bool,
    remedy: &str,
) -> Result<(Arc<Identity>, Arc<Persister>)> {
    let (me, size) = (config.me, config.servers.len());
    let advice = format!(
        "S{me} cannot rejoin without its data. The other servers keep working if they form a majority. {remedy}"
    );
    let folder = disk::Locked::new(&config.data)?;
    let identity = Identity::open(&config.data, me, folder.is_unused(), start, can_extend)?;
    let disk = folder.open(&format!("S{me} of {size} in {:?}", config.cluster));
    let disk = disk.map_err(|error| match error.downcast_ref::<disk::Damaged>() {
        Some(_) => anyhow!("{error:#}. {advice}"),
        None => error,
    })?;
    let (state, snapshot) = (disk.contents().0.len(), disk.snapshot_size());
    if state > 0 {
        let place = config.data.display();
        tracing::info!(
            target: TOPIC,
            "recovers {state} bytes of Raft state and {snapshot} bytes of snapshot from {place}"
        );
    }
    Ok((Arc::new(identity.with_advice(advice)), disk))
}

/// Logs the snapshots that Raft delivers to the service, and optionally reports the commands to the supervisor.
/// `recovered` is the checksum of the snapshot on disk, which some Rafts deliver at startup.
fn watch_deliveries(reports_commands: bool, recovered: u32) {
    // A message may pass through several channels.
    let installed = AtomicU64::new(0);
    labrt::sim::tap_real(move |message: &ApplyMsg| match message {
        ApplyMsg::Command { index, command, .. } if reports_commands => {
            Event::Applied(index.0, crc32fast::hash(command)).print();
        }
        ApplyMsg::Snapshot { index, data, .. }
            if installed.swap(index.0, Relaxed) != index.0
                && crc32fast::hash(data) != recovered =>
        {
            tracing::info!(target: TOPIC, "installs a snapshot up to {index} ({} bytes)", data.len());
        }
        _ => {}
    });
}
