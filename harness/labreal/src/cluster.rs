//! Starts, stops and monitors a cluster's server processes.

use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, ErrorKind, Read as _};
use std::net::SocketAddr;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use labhost::net::{self, Connection, loopback};
use labstress::real::Link;
use nix::sys::signal::{self, Signal};
use nix::unistd::Pid;
use parking_lot::Mutex;

use crate::state::{Server, Shared, State};
use crate::{folder, proxy};

/// The maximum length of a line of server output, in bytes. A longer line is read in fragments, which do not parse as
/// events and are ignored.
const LONGEST_LINE: u64 = 1 << 20;

/// The settings for starting a cluster.
#[derive(Debug, Clone)]
pub struct Options {
    /// The path of the `raftd` executable.
    pub program: PathBuf,
    /// The folder for the servers' settings (`S0.toml`), logs (`S0.log`) and data (`S0/`).
    pub folder: PathBuf,
    /// The number of servers, at most 100.
    pub servers: usize,
    /// The size limit for the Raft state in bytes; 0 disables snapshots.
    pub max_raft_state: usize,
    /// The base port. Server `n` listens for clients on `port + n`, for peers on `port + 100 + n`, and for Prometheus
    /// on `port + 200 + n`. With `None`, the OS picks the ports, and servers can only find each other through proxies.
    pub port: Option<u16>,
    /// If set, RPCs pass through proxies, so that link faults can be injected.
    pub proxies: bool,
    /// If set, the cluster checks that all servers apply the same commands, which costs memory for each command. The
    /// servers also run as in Lab 4, without the Lab 6 extensions.
    pub checked: bool,
}

/// A cluster of servers, each running in a child process.
///
/// The servers are killed when the `Cluster` is dropped, and they exit if this process dies.
pub struct Cluster {
    pub(crate) options: Options,
    pub(crate) state: Shared,
    /// The number of initial members. The other servers wait to be added.
    founders: usize,
    processes: Vec<Mutex<Option<Process>>>,
    lock: File,
}

struct Process {
    child: Child,
    /// The thread that reads events from the server's standard output.
    listener: JoinHandle<()>,
}

impl Cluster {
    /// Starts all servers, keeping any data that is already in the folder. A missing data folder may be a lost one, so
    /// it is created only if no server has ever run, or at the first start after a recovery. Does not wait for them to be ready.
    pub fn start(options: Options) -> Result<Cluster> {
        // Refuse to change the size: new servers would have no data, and could form a majority without the old ones.
        if let Ok(size) = fs::read_to_string(options.folder.join("size")) {
            let (folder, size) = (options.folder.display(), size.trim());
            ensure!(
                size.is_empty() || size == options.servers.to_string(),
                "{folder} contains data for a {size}-server cluster: use `-n {size}` or a \
                 different directory"
            );
        }
        folder::ensure_unedited(&options.folder, options.servers)?;
        let is_recovered = folder::is_newly_recovered(&options.folder);
        let cluster = Cluster::prepare(options, 0, false)?;
        let has_run =
            |server| ["", ".log"].iter().any(|ending| cluster.path(server, ending).exists());
        if is_recovered || !cluster.servers().any(has_run) {
            cluster.init()?;
        }
        cluster.heal().map(|()| cluster)
    }

    /// Like [`start`](Self::start), but deletes the data and logs of an earlier cluster first.
    pub fn start_empty(options: Options) -> Result<Cluster> {
        Cluster::start_with_spares(options, 0)
    }

    /// Like [`start_empty`](Self::start_empty), but the last `spares` servers start as non-members. To add one, send
    /// `MEMBER ADD` with its [`peer_address`](Self::peer_address). This requires Lab 6.
    pub fn start_with_spares(options: Options, spares: usize) -> Result<Cluster> {
        ensure!(
            spares < options.servers,
            "a cluster needs at least one server that is not a spare"
        );
        let cluster = Cluster::prepare(options, spares, true)?;
        for server in cluster.servers() {
            File::create(cluster.path(server, ".log"))?;
            if cluster.path(server, "").exists() {
                fs::remove_dir_all(cluster.path(server, ""))?;
            }
        }
        cluster.init()?;
        cluster.heal().map(|()| cluster)
    }

    fn init(&self) -> Result<()> {
        let folders = self.servers().map(|server| self.path(server, ""));
        folders.filter(|path| !path.exists()).try_for_each(|path| labhost::init_unchecked(&path))
    }

    fn prepare(options: Options, spares: usize, is_new: bool) -> Result<Cluster> {
        net::raise_file_limit();
        let folder = &options.folder;
        folder::ensure_usable(folder, options.servers)?;
        fs::create_dir_all(folder).with_context(|| folder.display().to_string())?;
        let lock = File::options().create(true).append(true).open(folder.join("lock"))?;
        lock.try_lock().map_err(|_| anyhow!("another cluster is using {}", folder.display()))?;
        // Under the name of a recovery, empty servers would wait for its data.
        if is_new || !folder.join("name").exists() {
            fs::write(folder.join("name"), format!("local-{:016x}", crate::random()))?;
            File::open(folder.join("name"))?.sync_all()?;
        }
        let name = fs::read_to_string(folder.join("name"))?;
        fs::write(folder.join("size"), options.servers.to_string())?;
        let state = Shared::new(State::new(options.servers));
        let processes = (0..options.servers).map(|_| Mutex::default()).collect();
        let founders = options.servers - spares;
        let cluster = Cluster { options, state, founders, processes, lock };
        for me in cluster.servers() {
            folder::write_settings(&cluster.options.folder, me, &cluster.config(name.trim(), me)?)?;
        }
        Ok(cluster)
    }

    fn config(&self, name: &str, me: usize) -> Result<String> {
        let Options { proxies, max_raft_state, checked, .. } = self.options;
        let address = |offset| self.port(offset);
        let peer = |to| {
            let peer = if proxies && to != me {
                proxy::start(self.state.clone(), me, to)
            } else {
                address(100 + to)
            };
            Ok(peer?.to_string())
        };
        let servers: Vec<String> =
            (0..self.founders.max(me + 1)).map(peer).collect::<Result<_>>()?;
        let (clients, metrics) = (address(me)?, address(200 + me)?);
        Ok(format!(
            "cluster = {name:?}\nservers = {servers:?}\nme = {me}\ndata = \"S{me}\"\n\
             clients = \"{clients}\"\nmetrics = \"{metrics}\"\nmax_raft_state = {max_raft_state}\n\
             call_timeout_ms = 1000\nsupervised = true\nreport_applied = {checked}\n"
        ))
    }

    fn port(&self, offset: usize) -> Result<SocketAddr> {
        let port = self.options.port.map_or(0, |port| usize::from(port) + offset);
        Ok(loopback(port.try_into().context("the port number is too high")?))
    }

    /// Returns an address at which all other servers can reach `server`, even after it restarts. Link faults do not
    /// affect connections to this address.
    pub fn peer_address(&self, server: usize) -> Result<SocketAddr> {
        if self.options.proxies {
            proxy::start(self.state.clone(), server, server)
        } else {
            self.port(100 + server)
        }
    }

    /// Returns the ids of all servers.
    pub fn servers(&self) -> std::ops::Range<usize> {
        0..self.options.servers
    }

    /// Returns the path of one of a server's files. `ending` is the file's suffix, such as `.log`. If `ending` is
    /// empty, returns the path of the server's data folder.
    pub fn path(&self, server: usize, ending: &str) -> PathBuf {
        self.options.folder.join(format!("S{server}{ending}"))
    }

    /// Starts a server if it is down, and resumes it if it is paused.
    pub fn revive(&self, server: usize) -> Result<()> {
        self.signal(server, Signal::SIGCONT);
        let mut process = self.processes[server].lock();
        if process.is_some() {
            return Ok(());
        }
        self.state.lock().restart(server);
        let mut child = Command::new(&self.options.program)
            .arg("serve")
            .args(self.options.checked.then_some("--no-extensions"))
            .args((server >= self.founders).then_some("--join"))
            .arg(self.path(server, ".toml"))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(File::options().create(true).append(true).open(self.path(server, ".log"))?)
            // Give the server its own process group. If this process dies while the server is paused, the server cannot
            // notice and exit. The OS terminates it instead, because its group is orphaned and has a paused member.
            .process_group(0)
            .spawn()
            .with_context(|| self.options.program.display().to_string())?;
        let mut events = BufReader::new(
            child.stdout.take().context("cannot read the server's standard output")?,
        );
        let state = self.state.clone();
        let listener = thread::spawn(move || {
            // Lines that are not events were printed by the lab's code, and are ignored.
            let mut line = Vec::new();
            while let Ok(1..) = events.by_ref().take(LONGEST_LINE).read_until(b'\n', &mut line) {
                if let Ok(event) = serde_json::from_slice(&line) {
                    state.lock().hear(server, event);
                }
                line.clear();
            }
            let known = &mut state.lock().servers[server];
            *known = Server { last_status: known.last_status.clone(), ..Server::default() };
        });
        *process = Some(Process { child, listener });
        Ok(())
    }

    /// Returns a server's process id, or `None` if the server is down.
    pub fn pid(&self, server: usize) -> Option<u32> {
        self.processes[server].lock().as_ref().map(|process| process.child.id())
    }

    fn signal(&self, server: usize, signal: Signal) {
        let process = self.processes[server].lock();
        if let Some(Process { child, .. }) = &*process {
            let known = &mut self.state.lock().servers[server];
            known.paused = signal == Signal::SIGSTOP;
            if signal == Signal::SIGKILL {
                known.addresses = None;
            }
            // The PID cannot have been reused, because the child has not been reaped yet.
            let _ = signal::kill(Pid::from_raw(child.id().cast_signed()), signal);
        }
    }

    fn end(&self, servers: &[usize], signal: Signal) {
        for server in servers {
            self.signal(*server, signal);
            self.signal(*server, Signal::SIGCONT);
        }
        for server in servers {
            let mut process = self.processes[*server].lock();
            if let Some(process) = process.take() {
                let _ = self.reap(*server, process);
            }
        }
    }

    /// Waits for a process to exit, and describes how it exited.
    fn reap(&self, server: usize, Process { mut child, listener }: Process) -> Result<String> {
        let _ = listener.join(); // before `wait`, which closes the child's standard input
        let (status, log) = (child.wait()?, fs::read(self.path(server, ".log"))?);
        let log = String::from_utf8_lossy(&log);
        let end =
            format!("S{server} exited ({status}): {}", log.lines().last().unwrap_or_default());
        self.state.lock().ended(status, &end);
        Ok(end)
    }

    /// Kills a server with SIGKILL.
    pub fn kill(&self, server: usize) {
        self.end(&[server], Signal::SIGKILL);
    }

    /// Kills all servers at the same time.
    pub fn kill_all(&self) {
        self.end(&self.servers().collect::<Vec<_>>(), Signal::SIGKILL);
    }

    /// Simulates a power failure: kills all servers, and discards their unsynced writes.
    pub fn lose_power(&self) -> Result<()> {
        self.kill_all();
        self.servers().try_for_each(|server| labhost::disk::lose_power(&self.path(server, "")))
    }

    /// Stops all servers with SIGTERM.
    pub fn stop(&self) {
        self.end(&self.servers().collect::<Vec<_>>(), Signal::SIGTERM);
    }

    /// Stops one server with SIGTERM.
    pub fn stop_one(&self, server: usize) {
        self.end(&[server], Signal::SIGTERM);
    }

    /// Pauses a server with SIGSTOP.
    pub fn pause(&self, server: usize) {
        self.signal(server, Signal::SIGSTOP);
    }

    /// Injects or clears a fault on the one-way link between two servers. This has no effect without proxies.
    pub fn set_link(&self, from: usize, to: usize, link: Link) {
        self.state.lock().links[from][to].link = link;
    }

    /// Ends all faults: repairs every link, and restarts or resumes every server.
    pub fn heal(&self) -> Result<()> {
        self.state.lock().links.iter_mut().flatten().for_each(|traffic| traffic.link = Link::Up);
        self.state.lock().isolated.clear();
        self.servers().try_for_each(|server| self.revive(server))
    }

    /// Returns the term and id of the server that claims to be leader. If several do, returns the one with the highest
    /// term.
    pub fn leader(&self) -> Option<(u64, usize)> {
        let state = self.state.lock();
        let leaders = state.servers.iter().zip(0..).filter(|(server, _)| server.status.leads);
        leaders.map(|(server, number)| (server.status.term, number)).max()
    }

    /// Fails if a server has exited unexpectedly. The error includes the last line of its log.
    pub fn ensure_running(&self) -> Result<()> {
        for server in self.servers() {
            // The lock keeps the server from restarting before its exit is recorded.
            let mut process = self.processes[server].lock();
            if let Some(ended) = process.take_if(|process| process.listener.is_finished()) {
                let exit = self.reap(server, ended)?;
                self.state.lock().servers[server].exit = Some(exit.clone());
                bail!(exit);
            }
        }
        Ok(())
    }

    /// Returns `true` if [`ensure_running`](Self::ensure_running) has found that every server exited unexpectedly.
    pub fn all_have_exited(&self) -> bool {
        self.state.lock().servers.iter().all(|server| server.exit.is_some())
    }

    /// Returns the address on which a server listens for clients, or `None` if the server is down or not ready yet.
    pub fn address(&self, server: usize) -> Option<SocketAddr> {
        self.state.lock().servers[server].addresses.map(|(_, clients)| clients)
    }

    /// Connects to a server as a client. Commands have no timeout, and wait for as long as the server is alive.
    pub fn connect(&self, server: usize) -> io::Result<Connection> {
        let address = self.address(server).ok_or(ErrorKind::NotConnected)?;
        let mut connection = net::connect(address, None, Duration::from_secs(10))?;
        connection.get_mut().socket().set_idle_limit(None)?;
        // If the server was killed meanwhile, its port may now belong to another cluster.
        if self.address(server) == Some(address) {
            Ok(connection)
        } else {
            Err(ErrorKind::NotConnected.into())
        }
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.kill_all();
        // Unlock explicitly. Closing is not enough, because a child being spawned by another thread holds a copy of the
        // file descriptor until it calls `exec`.
        let _ = self.lock.unlock();
    }
}
