#![doc = include_str!("../REAL.md")]

mod marks;

use std::fmt;
use std::net::SocketAddr;
use std::num::NonZeroU64;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use anyhow::{Context as _, anyhow, ensure};
use labhost::extended::Start;
use labhost::process::{self, StopSignal};
use labhost::{Address, Config, Host, TOPIC, wire};
use labrpc::harness::{Transport, client_end, flush};
use labrt::node::Node;

use self::marks::Marks;
use crate::boot::{Env, Running, ServerId};
use crate::net::{NoReply, Peer};

const REMEDY: &str = "Otherwise, stop all servers. Replace all their folders with copies from one moment, or empty \
     them all and import your service's data. `raftlab::real` cannot rebuild a cluster from one folder";

/// The addresses and settings of a cluster, which its servers and clients share.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Cluster(Settings);

#[derive(Debug, Clone, serde::Deserialize)]
#[serde(deny_unknown_fields)]
struct Settings {
    #[serde(skip)]
    file: PathBuf,
    cluster: String,
    servers: Vec<Address>,
    data: PathBuf,
    certs: Option<PathBuf>,
    listen: Option<SocketAddr>,
    call_timeout_ms: Option<NonZeroU64>,
    max_message: Option<u32>,
}

impl Settings {
    fn read(file: &Path) -> anyhow::Result<Settings> {
        let mut settings: Settings = labhost::read_toml(file)?;
        let servers = &settings.servers;
        ensure!(!servers.is_empty(), "`servers` is empty");
        ensure!(settings.max_message != Some(0), "`max_message` is 0");
        for (server, address) in servers.iter().enumerate() {
            ensure!(!servers[..server].contains(address), "`servers` lists {address} twice");
        }
        let folder = file.parent().unwrap_or(Path::new(""));
        file.clone_into(&mut settings.file);
        settings.data = folder.join(&settings.data);
        settings.certs = settings.certs.map(|certs| folder.join(certs));
        Ok(settings)
    }

    fn of_server(self, me: usize) -> Config {
        Config {
            cluster: self.cluster,
            servers: self.servers,
            me,
            listen: self.listen,
            data: self.data.join(format!("S{me}")),
            certs: self.certs,
            call_timeout_ms: self.call_timeout_ms,
            max_message: self.max_message,
            ..Config::default()
        }
    }
}

impl Cluster {
    /// Reads a [cluster file](self#the-cluster-file).
    ///
    /// # Errors
    ///
    /// Fails if the file cannot be read, or has a missing, unknown or invalid setting.
    pub fn read(file: impl AsRef<Path>) -> Result<Cluster, Error> {
        let file = file.as_ref();
        Settings::read(file).with_context(|| file.display().to_string()).map(Cluster).map_err(Error)
    }

    /// Runs server number `me` until SIGINT or SIGTERM arrives, and then exits the process.
    ///
    /// `boot` is the function that a test passes to `start_with_env`. Clients may call only the `client_methods`, each of
    /// which is the [`METHOD`](crate::net::Rpc::METHOD) of an RPC.
    ///
    /// # Errors
    ///
    /// Returns only if the server cannot start: for example, its address or its data folder is in use, its data is
    /// lost or damaged, or it has no handler for one of the `client_methods`. The program should then exit.
    pub fn serve<S: Running>(
        &self,
        me: usize,
        client_methods: &[&'static str],
        boot: impl FnOnce(Env) -> S + Send + 'static,
    ) -> Result<(), Error> {
        let last = self.0.servers.len() - 1;
        if me > last {
            return Err(Error(anyhow!("invalid server number {me}: expected 0 to {last}")));
        }
        let (methods, file) = (client_methods.to_vec(), self.0.file.clone());
        let main = move |config: &Config| run(config, &file, &methods, boot);
        process::run_server("server", self.0.clone().of_server(me), main).map_err(Error)
    }

    /// Runs a client program, which gets a [`Peer`] for each server, and returns its result.
    ///
    /// raftlab's threads, time, random numbers and `Peer`s work only inside `client` and the tasks that it spawns. Those
    /// tasks end when it returns, after waiting up to `call_timeout` for its one-way messages to be delivered.
    /// A server that cannot be reached causes [`NoReply`], and a warning that says why.
    ///
    /// # Errors
    ///
    /// Fails if the certificates are missing, or `client` panics. Also stops `client` and fails if it sends a request
    /// that can never succeed, because it is too large, cannot be decoded, or has a method that clients may not call.
    /// The same happens if a reply exceeds `max_message`, although that request has been executed, or if more servers
    /// refuse the client's cluster file or certificates than accept them.
    pub fn connect<T: Send + 'static>(
        &self,
        client: impl FnOnce(Vec<Peer>) -> T + Send + 'static,
    ) -> Result<T, Error> {
        let config = self.0.clone().of_server(0);
        let main = move || {
            let (member, refusal) = (config.member("client")?, Arc::new(OnceLock::new()));
            let is_over = Arc::new(AtomicBool::new(false));
            let pool = |(to, address): (usize, &Address)| {
                wire::Peer::new(member.clone(), to, address.clone(), config.call_timeout())
            };
            let servers: Arc<[_]> = config.servers.iter().enumerate().map(pool).collect();
            let peers = (0..servers.len()).map(|to| {
                let (is_over, servers) = (Arc::clone(&is_over), Arc::clone(&servers));
                let give_up = Arc::new(move || is_over.load(Relaxed));
                let route = Route { servers, to, give_up, refusal: Arc::clone(&refusal) };
                client_end(&format!("S{to}"), Arc::new(route))
            });
            let result = Node::new("client").run(|| {
                let peers: Vec<Peer> = peers.collect();
                let result = client(peers.clone());
                flush(&peers, config.call_timeout());
                result
            });
            is_over.store(true, Relaxed);
            match refusal.get() {
                Some(refusal) => Err(anyhow!("{refusal}")),
                None => result.ok().context("the client called `exit`"),
            }
        };
        process::on_real_engine(main).map_err(Error)
    }

    /// Creates a certificate authority, and certificates for the servers and their clients, in the folder `certs`.
    ///
    /// # Errors
    ///
    /// Fails if `certs` is not set, or a file cannot be created. No file is overwritten.
    pub fn create_certs(&self) -> Result<(), Error> {
        let hosts: Vec<_> = self.0.servers.iter().map(|server| server.host().to_owned()).collect();
        let folder = self.0.certs.as_ref().context("the cluster file does not set `certs`");
        folder.and_then(|folder| labhost::tls::make_certs(folder, &hosts)).map_err(Error)
    }
}

fn run<S: Running>(
    config: &Config,
    cluster_file: &Path,
    client_methods: &[&'static str],
    boot: impl FnOnce(Env) -> S,
) -> anyhow::Result<()> {
    let marks = Marks::check(config, cluster_file)?;
    let host = Arc::new(Host::open(config, Start::Plain, None, REMEDY)?);
    let gate = Arc::new(wire::Gate::new(client_methods.to_vec()));
    let address = host.listen(Some(Arc::clone(&gate)))?;
    let (stop, stopping) = (StopSignal::install()?, Arc::clone(&host));
    labrt::thread::spawn(move || {
        stop.wait();
        gate.stop(&stopping)
    });
    host.await_founders();
    marks.record()?;
    host.begin_use(labfs::Volume::real_syncs)?;
    labfs::Volume::mount_directory(std::path::absolute(marks.files())?);
    let (me, persister) = (ServerId(config.me), Arc::clone(&host.disk));
    let server = boot(Env { me, node: Node::current(), peers: host.ends(), persister });
    let service = server.service();
    for method in client_methods {
        let is_handled = service.methods().any(|handled| handled == *method);
        ensure!(is_handled, "unknown client method {method:?}: the service has {service:?}");
    }
    host.answer_with(service);
    tracing::info!(target: TOPIC, "serves at {address}");
    loop {
        labrt::time::sleep(Duration::from_hours(1));
    }
}

/// A client's transport to one server.
struct Route {
    servers: Arc<[wire::Peer]>,
    to: usize,
    give_up: Arc<dyn Fn() -> bool + Send + Sync>,
    refusal: Arc<OnceLock<String>>,
}

impl Transport for Route {
    fn call(&self, method: &str, request: &[u8]) -> Result<Vec<u8>, NoReply> {
        // Lets a task end with its client, even if it does nothing but call.
        labrt::thread::yield_now();
        self.servers[self.to]
            .call_as_client(&self.servers, method, request, &self.give_up)
            .unwrap_or_else(|reason| {
                // Given `NoReply`, a clerk would retry forever.
                self.refusal.get_or_init(|| format!("{method} failed: {reason}"));
                Node::current().kill();
                Err(NoReply)
            })
    }
}

/// Why a server or a client could not run. `Debug` prints the message too, so that `main` can return this error.
#[non_exhaustive]
pub struct Error(anyhow::Error);

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:#}", self.0)
    }
}

impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl std::error::Error for Error {}
