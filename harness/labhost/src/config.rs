//! Reads and validates a server's configuration file.

use std::net::SocketAddr;
use std::num::NonZeroU64;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer};

use crate::Address;
use crate::tls::Tls;
use crate::wire::{MAX_MESSAGE, Member};

/// The contents of a server's TOML file. Paths are relative to that file.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The cluster's name. Connections from servers with a different cluster name are rejected.
    pub cluster: String,
    /// The address of every server, as seen from this one. All servers must use the same order.
    pub servers: Vec<Address>,
    /// This server's position in `servers`.
    pub me: usize,
    /// The address to listen on for peers. Default: this server's address in `servers`.
    #[serde(default, deserialize_with = "own_address")]
    pub listen: Option<SocketAddr>,
    /// The address to listen on for clients. Default: `127.0.0.1:6380`.
    #[serde(default, deserialize_with = "own_address")]
    pub clients: Option<SocketAddr>,
    /// The address on which to serve `/metrics`. Default: disabled.
    #[serde(default, deserialize_with = "own_address")]
    pub metrics: Option<SocketAddr>,
    /// The directory for persistent state.
    pub data: PathBuf,
    /// The certificate directory created by `raftd certs`. If unset, only loopback addresses are
    /// allowed.
    pub certs: Option<PathBuf>,
    /// The size limit for the persisted Raft state, in bytes; 0 disables snapshots. Default:
    /// [`Config::MAX_RAFT_STATE`]. The limit grows by a fraction of the snapshot's size, so that
    /// large snapshots are taken less often.
    pub max_raft_state: Option<usize>,
    /// How long an RPC waits for an unresponsive server, in milliseconds. Default: 2,000. If the server is reachable
    /// but slow, each retry waits twice as long.
    pub call_timeout_ms: Option<NonZeroU64>,
    /// The idle timeout for client connections, in milliseconds. Default: one hour.
    pub client_timeout_ms: Option<NonZeroU64>,
    /// The size limit for an RPC request or reply, in bytes, which also limits the size of a snapshot. It must be below
    /// 4 GiB, and the same on all servers. Default: 4 GiB, which is also the limit of a save.
    pub max_message: Option<u32>,
    /// If set, the server prints [`Event`](crate::Event)s, and stops when its standard input is closed.
    #[serde(default)]
    pub supervised: bool,
    /// If set, the server prints an event for every command that it applies.
    #[serde(default)]
    pub report_applied: bool,
}

impl Config {
    /// The default size limit for the Raft state, in bytes. It is small, because most Raft implementations pass their
    /// whole log to every save.
    pub const MAX_RAFT_STATE: usize = 256 << 10;

    /// Reads and validates a configuration file.
    pub fn read(file: &Path) -> Result<Config> {
        read(file).with_context(|| file.display().to_string())
    }

    /// Returns the settings for connections, with the certificate of `owner`. Fails if an address lacks the TLS that it
    /// needs.
    pub fn member(&self, owner: &str) -> Result<Member> {
        let tls = self.certs.as_ref().map(|certs| Tls::load(certs, owner)).transpose();
        let tls = tls.context(
            "cannot load `certs`, which `raftd certs` or `Cluster::create_certs` creates",
        )?;
        for address in &self.servers {
            address.ensure_protected(tls.as_ref())?;
        }
        let max_message = self.max_message.map_or(MAX_MESSAGE, |limit| limit as usize);
        let (cluster, size) = (self.cluster.clone(), self.servers.len());
        Ok(Member { cluster, size, me: self.me, max_message, tls })
    }

    /// Returns `call_timeout_ms`, or its default.
    pub fn call_timeout(&self) -> Duration {
        Duration::from_millis(self.call_timeout_ms.map_or(2000, u64::from))
    }
}

/// Reads a TOML file.
pub fn read_toml<T: DeserializeOwned>(file: &Path) -> Result<T> {
    toml::from_str(&labrecord::read_text(file)?).map_err(|error| {
        // Truncate the error, because the parser quotes the offending line in full.
        let error = error.to_string();
        let lines: Vec<_> = error.lines().map(|line| labrecord::words::clip(line, 400)).collect();
        anyhow::Error::msg(lines.join("\n"))
    })
}

fn read(file: &Path) -> Result<Config> {
    let mut config: Config = read_toml(file)?;
    let (me, servers) = (config.me, config.servers.len());
    ensure!(me < servers, "`me` is {me}, but there are {servers} servers, numbered from 0");
    let folder = file.parent().unwrap_or(Path::new(""));
    config.data = folder.join(&config.data);
    config.certs = config.certs.map(|certs| folder.join(certs));
    Ok(config)
}

/// Deserializes an address to listen on, resolving any host name immediately.
fn own_address<'de, D: Deserializer<'de>>(value: D) -> Result<Option<SocketAddr>, D::Error> {
    let address = Address::deserialize(value)?.to_listen_on();
    address.map(Some).map_err(|error| D::Error::custom(format!("{error:#}")))
}
