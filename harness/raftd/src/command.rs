//! The command line.

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use clap::{Args, Parser, Subcommand, value_parser};
use labhost::extended::Start;
use labhost::{Address, Config, recovery, tls};
use labreal::trial::{self, Outcome};
use labreal::{Cluster, Options, page};
use labrecord::Seed;
use labstress::real::{Schedule, verdict_line};
use signal_hook::consts::{SIGINT, SIGTERM};

use crate::remote::Server;
use crate::solution;

/// `RELEASE` is a copy of the grader's file, because a package cannot include another package's files.
static VERSION: LazyLock<String> = LazyLock::new(|| {
    format!("{} (raftlab {})", env!("CARGO_PKG_VERSION"), include_str!("../RELEASE").trim())
});

/// Run your Raft and key/value service on real processes, sockets and disks. Redis clients can use
/// GET, SET, APPEND and DEL.
#[derive(Parser)]
#[command(name = "raftd", version = VERSION.as_str())]
enum Command {
    /// Run a cluster on this machine until Ctrl-C.
    Cluster {
        #[command(flatten)]
        size: Size,
        /// Directory for configuration files, logs and data.
        #[arg(long, default_value = "target/cluster")]
        data: PathBuf,
        /// Client port of the first server; 0 picks free ports.
        #[arg(long, default_value_t = 6380)]
        port: u16,
        /// Serve a web page for watching the cluster and injecting faults.
        #[arg(long)]
        page: bool,
    },
    /// Create the data folder for a new server, given its configuration file.
    ///
    /// Run this once for each server, before its first start, and when `raftd recover` says so.
    /// Never run it for a server that has lost its data, or from a script that restarts servers:
    /// that can undo acknowledged writes.
    Init { file: PathBuf },
    /// Run a single server from a TOML configuration file.
    ///
    /// Its data folder must come from `raftd init`.
    ///
    /// On its first start, a server enables the Lab 6 extensions if the solution implements them.
    /// It keeps the same mode when it restarts. All servers in a cluster must use the same mode.
    Serve {
        file: PathBuf,
        #[command(flatten)]
        mode: Mode,
    },
    /// Print the value of a key.
    Get {
        key: OsString,
        #[command(flatten)]
        server: Server,
    },
    /// Set the value of a key.
    Put(Write),
    /// Append to the value of a key.
    Append(Write),
    /// Remove a key.
    Del {
        key: OsString,
        #[command(flatten)]
        server: Server,
    },
    /// List, add or remove servers in a running cluster (requires Lab 6).
    Member {
        #[command(subcommand)]
        action: Member,
        #[command(flatten)]
        server: Server,
    },
    /// Print the last log entry of a stopped server, given its configuration file.
    ///
    /// The newest folder is the one with the highest term, and among those, the highest index.
    /// With Lab 6, this command also prints the members and their addresses.
    Inspect { file: PathBuf },
    /// Rebuild a cluster from one server, given its configuration file. Writes that its data folder
    /// lacks are lost.
    ///
    /// First disable automatic restarts, stop all servers, and find the newest folder with `raftd
    /// inspect`. This command keeps a copy of that folder's files, gives the cluster a new name,
    /// and prints the remaining steps.
    Recover { file: PathBuf },
    /// Generate TLS certificates for a cluster that spans several machines.
    Certs {
        /// Output directory.
        folder: PathBuf,
        /// IP address or host name of each server, in order. Include any servers that you may add
        /// later.
        #[arg(required = true)]
        hosts: Vec<String>,
    },
    /// Execute one run of `cargo test real`, deleting any existing data in its directory.
    #[command(hide = true)]
    Test {
        #[command(flatten)]
        size: Size,
        #[arg(long)]
        data: PathBuf,
        #[arg(long)]
        name: String,
        #[arg(long)]
        seed: Seed,
        #[arg(long)]
        json: bool,
    },
}

#[derive(Args)]
struct Size {
    /// Number of servers.
    #[arg(short = 'n', long, default_value_t = 3, value_parser = value_parser!(u8).range(1..=9))]
    servers: u8,
    /// Size limit for the persisted Raft state, in bytes; 0 disables snapshots.
    #[arg(long, default_value_t = Config::MAX_RAFT_STATE)]
    max_raft_state: usize,
}

impl Size {
    fn options(&self, folder: PathBuf) -> Result<Options> {
        Ok(Options {
            // In the sandbox of `grade`, only the relative path is accessible.
            program: std::env::args_os()
                .next()
                .context("cannot determine the path of this executable")?
                .into(),
            folder,
            servers: self.servers.into(),
            max_raft_state: self.max_raft_state,
            port: None,
            proxies: true,
            checked: true,
        })
    }
}

#[derive(Args)]
struct Write {
    key: OsString,
    value: OsString,
    #[command(flatten)]
    server: Server,
}

#[derive(Args)]
#[group(multiple = false)]
struct Mode {
    /// Enable the Lab 6 extensions. To upgrade an existing cluster, restart each server with this
    /// flag. This cannot be undone.
    #[arg(long)]
    extensions: bool,
    /// Start without the Lab 6 extensions, to match a cluster that does not use them.
    #[arg(long)]
    no_extensions: bool,
    /// Start as a new server and wait to be added with `raftd member add`.
    #[arg(long)]
    join: bool,
}

impl Mode {
    fn start(&self) -> Start {
        match self {
            Mode { extensions: true, .. } => Start::Extended,
            Mode { no_extensions: true, .. } => Start::Plain,
            Mode { join: true, .. } => Start::Join,
            _ => Start::AsBefore,
        }
    }
}

#[derive(Subcommand)]
enum Member {
    /// Print the leader's list of members.
    List,
    /// Add a server that was started with `--join`. It becomes a voter once it has caught up.
    Add {
        /// The new server's number (`me` in its configuration file). No other server in this
        /// cluster may ever have used it.
        number: usize,
        /// Address on which the new server listens for its peers.
        address: Address,
    },
    /// Remove a server, even if it is down. This does not stop its process.
    Remove { number: usize },
}

impl Member {
    fn words(&self) -> Vec<OsString> {
        let line = match self {
            Member::List => "MEMBER LIST".to_owned(),
            Member::Add { number, address } => format!("MEMBER ADD {number} {address}"),
            Member::Remove { number } => format!("MEMBER REMOVE {number}"),
        };
        line.split(' ').map(OsString::from).collect()
    }
}

pub(crate) fn run() -> Result<ExitCode> {
    match Command::parse() {
        Command::Cluster { size, data, port, page } => {
            let (port, proxies) = ((port != 0).then_some(port), page || port == 0);
            cluster(Options { port, proxies, checked: false, ..size.options(data)? }, page)?;
        }
        Command::Init { file } => labhost::init(Config::read(&file)?)?,
        Command::Serve { file, mode } => {
            let config = Config::read(&file)?;
            labhost::serve(labsystem::SYSTEM, solution::lab6(), config, mode.start())?;
        }
        Command::Get { key, server } => server.call(&["GET".into(), key])?,
        Command::Put(Write { key, value, server }) => server.call(&["SET".into(), key, value])?,
        Command::Append(Write { key, value, server }) => {
            server.call(&["APPEND".into(), key, value])?;
        }
        Command::Del { key, server } => server.call(&["DEL".into(), key])?,
        Command::Member { action, server } => server.call(&action.words())?,
        Command::Inspect { file } => {
            let config = Config::read(&file)?;
            println!("{}", recovery::inspect(labsystem::SYSTEM, solution::lab6(), config)?);
        }
        Command::Recover { file } => {
            let config = Config::read(&file)?;
            println!("{}", recovery::recover(labsystem::SYSTEM, solution::lab6(), config)?);
        }
        Command::Certs { folder, hosts } => tls::make_certs(&folder, &hosts)?,
        Command::Test { size, data, name, seed, json } => {
            return test(&size.options(data)?, &name, seed, json);
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn cluster(options: Options, with_page: bool) -> Result<()> {
    let stop = Arc::new(AtomicBool::new(false));
    for signal in [SIGINT, SIGTERM] {
        signal_hook::flag::register(signal, Arc::clone(&stop))?;
    }
    println!("data and logs are in {}; Ctrl-C stops the cluster", options.folder.display());
    let cluster = Arc::new(Cluster::start(options)?);
    if with_page {
        println!("page: {}", page::serve(Arc::clone(&cluster))?);
    }
    let mut shown = Vec::new();
    while !stop.load(Relaxed) {
        if let Err(error) = cluster.ensure_running() {
            println!("{error}");
            // A server that was killed from the page can still be restarted there.
            ensure!(!cluster.all_have_exited(), "all servers have exited");
        }
        let server = |n| {
            let (pid, address) = cluster.pid(n).zip(cluster.address(n))?;
            Some(format!("S{n} is process {pid}, with clients at {address}"))
        };
        let leader = cluster.leader().map(|(term, leader)| format!("S{leader} leads T{term}"));
        let lines: Vec<String> = cluster.servers().filter_map(server).chain(leader).collect();
        lines.iter().filter(|line| !shown.contains(*line)).for_each(|line| println!("{line}"));
        shown = lines;
        std::thread::sleep(Duration::from_millis(100));
    }
    cluster.stop();
    Ok(())
}

fn test(options: &Options, name: &str, seed: Seed, json: bool) -> Result<ExitCode> {
    ensure!(options.servers >= 3, "a test needs at least three servers");
    let schedule = Schedule::draw(seed.0, options.servers, 14_000);
    let Outcome { failure, operations, leaders, .. } =
        trial::run(&Cluster::start_empty(options.clone())?, &schedule)?;
    let rerun = format!("LAB_SEED={seed} cargo test {name} -- --exact");
    let failure = failure.map(|failure| (failure.verdict, failure.report(rerun)));
    if json {
        println!("{}", verdict_line(failure.as_ref()));
        return Ok(ExitCode::SUCCESS);
    }
    let Some((_, report)) = failure else {
        println!("{name}, seed {seed}: passed, with {operations} operations and {leaders} leaders");
        return Ok(ExitCode::SUCCESS);
    };
    let files = format!("  files      {}", options.folder.display());
    println!("{name}, seed {seed}: FAILED: {report}\n{files}\n  simulate   cargo test from_{name}");
    Ok(ExitCode::FAILURE)
}
