//! Starts a server, and stops it.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use anyhow::{Result, anyhow};
use labrpc::harness::{Transport, client_end, dispatch};
use labrpc::{ClientEnd, NoReply, Service};
use labrt::node::Node;
use labrt::sim::{self, Engine};
use raftapi::ApplyMsg;
use raftapi::harness::system::{RaftServer, System};
use signal_hook::consts::{SIGINT, SIGTERM};

use crate::clients::Clients;
use crate::log::{self, TOPIC};
use crate::net::{self, spawn_task};
use crate::tls::Tls;
use crate::wire::{MAX_MESSAGE, Member, Peer};
use crate::{Address, Config, Event, Status, disk};

/// How long a server that stops waits for the commands in progress.
const GRACE: Duration = Duration::from_secs(2);

/// How many bytes of the message of a panic a supervisor gets.
const LONGEST_PANIC: usize = 2000;

const POLL: Duration = Duration::from_millis(50);

/// Runs a server until SIGINT or SIGTERM arrives, and then exits the process. Returns only after a failure.
pub fn serve<A>(system: System, config: Config<A>) -> Result<()>
where
    A: Clone + Into<Address> + Send + 'static,
{
    log::install(config.me, config.servers.len())?;
    net::raise_file_limit();
    // Clerks draw their ids from this seed, so no two processes may have the same.
    let seed = getrandom::u64().map_err(|error| anyhow!("no random numbers: {error}"))?;
    let engine =
        sim::Config { engine: Engine::Real, stack_size: 1 << 20, ..sim::Config::with_seed(seed) };
    let main = move || Node::new(&format!("S{}", config.me)).run(|| run(system, &config))?;
    sim::run(engine, main).result.map_err(|failure| anyhow!("{failure}"))?
}

/// Makes a panic in any task end the process before it unwinds, so that no other task sees half an update.
fn exit_on_panic(supervised: bool) {
    let print = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        print(panic);
        // A machine that has run out of threads proves nothing about the server.
        let lacks_threads = panic.payload().is::<sim::OutOfThreads>();
        let mut message = panic.to_string().replace('\n', " ");
        if lacks_threads {
            "stops, because the system cannot start another thread".clone_into(&mut message);
        }
        tracing::error!(target: TOPIC, "{message}");
        if supervised && !lacks_threads {
            message.truncate(message.floor_char_boundary(LONGEST_PANIC));
            Event::Panicked(message).print();
        }
        std::process::exit(101)
    }));
}

fn run(system: System, config: &Config<impl Clone + Into<Address>>) -> Result<()> {
    exit_on_panic(config.supervised);
    if config.supervised {
        std::thread::spawn(|| {
            let _ = io::copy(&mut io::stdin(), &mut io::sink());
            std::process::exit(0)
        });
    }
    let servers: Vec<Address> = config.servers.iter().cloned().map(Into::into).collect();
    let (me, size) = (config.me, servers.len());
    let tls = config.certs.as_ref().map(|certs| Tls::load(certs, &format!("S{me}"))).transpose()?;
    let max_message = config.max_message.map_or(MAX_MESSAGE, |limit| limit as usize);
    let member =
        Member { cluster: config.cluster.clone(), size, me, max_message, tls: tls.clone() };
    let local = Arc::new(Local::default());
    let timeout = Duration::from_millis(config.call_timeout_ms.map_or(2000, u64::from));
    let ends = ends(&servers, timeout, &member, &local)?;
    let disk = disk::open(&config.data, &format!("S{me} of {size} in {:?}", config.cluster))?;
    if config.report_applied {
        sim::tap_real(|message: &ApplyMsg| {
            if let ApplyMsg::Command { index, command, .. } = message {
                Event::Applied(index.0, crc32fast::hash(command)).print();
            }
        });
    }
    let limit = config.max_raft_state.unwrap_or(Config::MAX_RAFT_STATE);
    let server = (system.kv)(ends.clone(), me, Arc::clone(&disk), (limit > 0).then_some(limit));
    let service = local.0.get_or_init(|| server.service()).clone();
    let (spare, commands, open) = Default::default();
    let idle_limit = Duration::from_millis(config.client_timeout_ms.map_or(3_600_000, u64::from));
    let raft = server.raft();
    let clients = Arc::new(Clients { system, ends, raft, disk, idle_limit, spare, commands, open });

    // Until here a signal ends the process immediately, even if the lab's code never returns.
    let stop = stop_flag()?;
    let address = config.listen.map_or_else(|| servers[me].to_listen_on(), Ok)?;
    let for_servers =
        net::listen(address, tls.clone(), spawn_task, move |to| member.answer(to, &service))?;
    let (address, shared) = (config.clients.unwrap_or(net::loopback(6380)), Arc::clone(&clients));
    let for_clients = net::listen(address, tls.clone(), spawn_task, move |to| shared.serve(to))?;
    if let Some(address) = config.metrics {
        let shared = Arc::clone(&clients);
        let address = net::listen(address, tls, spawn_task, move |to| shared.serve_metrics(to))?;
        tracing::info!(target: TOPIC, "serves /metrics at {address}");
    }
    tracing::info!(target: TOPIC, "listens for servers at {for_servers}, for clients at {for_clients}");
    if config.supervised {
        Event::Ready(for_servers, for_clients).print();
        let raft = server.raft();
        labrt::thread::spawn(move || report(&*raft));
    }

    while !stop.load(Relaxed) {
        labrt::time::sleep(2 * POLL);
    }
    let _closed = clients.open.try_write_for(GRACE);
    tracing::info!(target: TOPIC, "stops");
    // Every save is durable already. Calling `kill` could block forever if the server has a deadlock.
    std::process::exit(0)
}

/// Returns a flag that is set when the server should stop.
fn stop_flag() -> io::Result<Arc<AtomicBool>> {
    let stop = Arc::new(AtomicBool::new(false));
    for signal in [SIGINT, SIGTERM] {
        signal_hook::flag::register(signal, Arc::clone(&stop))?;
    }
    Ok(stop)
}

fn ends(
    servers: &[Address],
    timeout: Duration,
    member: &Member,
    local: &Arc<Local>,
) -> Result<Vec<ClientEnd>> {
    let end = |(to, address): (usize, &Address)| {
        address.ensure_protected(member.tls.as_ref())?;
        let transport: Arc<dyn Transport> = if to == member.me {
            local.clone()
        } else {
            Arc::new(Peer::new(member.clone(), to, address.clone(), timeout))
        };
        Ok(client_end(&format!("S{to}"), transport))
    };
    servers.iter().enumerate().map(end).collect()
}

/// Calls to the server in this process.
#[derive(Default)]
struct Local(OnceLock<Service>);

impl Transport for Local {
    fn call(&self, method: &str, request: &[u8]) -> Result<Vec<u8>, NoReply> {
        let reply = dispatch(self.0.wait(), method, request);
        Ok(reply.unwrap_or_else(|refusal| panic!("{method} was called, but {refusal}")))
    }
}

fn report(raft: &dyn RaftServer) {
    let mut reported = Status::default();
    loop {
        let status = Status::of(raft);
        if status != reported {
            reported = status.clone();
            Event::Status(status).print();
        }
        labrt::time::sleep(POLL);
    }
}
