//! Runs the lab's key/value server on a [`Host`], for Redis clients.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use labrpc::Service;
use raftapi::harness::system::{RaftServer, System};
use raftapi::{RaftView, Term};
use raftext::{Extension, Options};

use crate::acceptance;
use crate::clients::Clients;
use crate::departures::Departures;
use crate::executor::{Executor, NewClerk};
use crate::extended::{ExtendedServer, Lab6, Relay, Start, Startup};
use crate::host::Host;
use crate::log::{self, TOPIC};
use crate::members::Members;
use crate::metrics::Metrics;
use crate::net::{self, spawn_task};
use crate::peers::Peers;
use crate::process::{self, StopSignal};
use crate::role::Role;
use crate::{Config, Event, Status, recovery};

/// How long a leader waits for another server to take over during shutdown.
const TRANSFER: Duration = Duration::from_secs(1);

/// How often to poll Raft's state.
const POLL: Duration = Duration::from_millis(25);

/// How often to check the role of a server whose term has stayed the same for this long. Each check calls
/// `view`, which takes time proportional to the log's length.
const ROLE_POLL: Duration = Duration::from_secs(1);

const TOO_MANY_CLIENTS: &[u8] = b"-ERR max number of clients reached\r\n";

/// Runs a server until SIGINT or SIGTERM arrives, and then exits the process. Returns only after a failure. `start`
/// decides whether the server runs with the Lab 6 extensions.
pub fn serve(system: System, lab6: Option<Lab6>, config: Config, start: Start) -> Result<()> {
    tune_allocator();
    process::run_server(TOPIC, config, move |config| run(system, lab6, config, start))
}

/// Stops glibc from holding on to freed memory. By default, glibc retains freed buffers of up to 32 MiB. In addition,
/// most threads cannot reuse memory that another thread has freed.
#[cfg(target_env = "gnu")]
#[expect(unsafe_code, reason = "the standard library has no interface to the allocator's settings")]
fn tune_allocator() {
    // Buffers above this size are returned to the OS as soon as they are freed. Every command is smaller than this
    // size, so the allocator keeps and reuses command buffers.
    const LARGE: i32 = 5 << 20;
    for (setting, value) in [
        (libc::M_MMAP_THRESHOLD, LARGE),
        (libc::M_TRIM_THRESHOLD, 2 * LARGE),
        (libc::M_ARENA_MAX, 2),
    ] {
        // SAFETY: `mallopt` takes only numbers, and this server has not started a thread yet.
        unsafe { libc::mallopt(setting, value) };
    }
}

#[cfg(not(target_env = "gnu"))]
fn tune_allocator() {}

/// Tells the operator what to do about a server that has lost its data.
pub(crate) fn remedy(config: &Config) -> String {
    format!(
        "If a recovery has renamed the cluster from {:?}, give this server the new `cluster` name and a new folder \
         from `raftd init`. Otherwise, with a majority and Lab 6, replace it: run `raftd member remove {}`, then `raftd init` \
         and `raftd serve --join` with a new server number N, then `raftd member add N ADDRESS`. Failing that, stop all \
         servers, find the newest folder or backup with `raftd inspect`, and run `raftd recover` on it",
        config.cluster, config.me
    )
}

fn run(system: System, lab6: Option<Lab6>, config: &Config, start: Start) -> Result<()> {
    let remedy = remedy(config);
    ensure!(
        !acceptance::is_blank(&config.data),
        "{} is missing or empty. If it was moved or is not mounted, put it back. If this server has never run, or \
         `raftd recover` has told you to, create the folder with `raftd init`. {remedy}",
        config.data.display()
    );
    let host = Arc::new(Host::open(config, start, lab6.map(|lab6| lab6.parts), &remedy)?);
    let (peers, tls) = (&host.peers, host.peers.member.tls.clone());
    let is_alone = peers.member.size == 1 && host.data.identity.is_copying();
    ensure!(!is_alone, "this server would lead without the recovered data: start it with `--join`");
    let for_clients = config.clients.unwrap_or(net::loopback(6380));
    // Fail now, while the data folder is unchanged.
    for address in [for_clients].into_iter().chain(config.metrics) {
        net::bind(address, tls.as_ref())?;
    }
    let for_servers = host.listen(None)?;
    let lab6 = lab6.filter(|_| host.data.identity.is_extended);
    host.begin_use(|| 0)?;
    let has = |part| lab6.is_some_and(|lab6| lab6.parts.contains(&part));
    let limit = Some(config.max_raft_state.unwrap_or(Config::MAX_RAFT_STATE)).filter(|n| *n > 0);
    let (server, service, members) = start_server(system, lab6, &host, limit);
    let last = server.view().map(|view| format!(", with a log that ends at {}", view.last()));
    tracing::info!(target: TOPIC, "starts in {}{}", server.get_state().0, last.unwrap_or_default());
    // A founder's Raft neither calls nor answers while it waits.
    let founder = Arc::clone(&host);
    let take_part = move || {
        founder.await_founders();
        founder.answer_with(service);
    };
    if peers.awaited().is_empty() {
        take_part();
    } else {
        spawn_task(Box::new(take_part));
    }
    let (watched, known, is_supervised) = (server.clone(), Arc::clone(peers), config.supervised);

    let new_clerk = lab6.and_then(|lab6| lab6.batch_clerk).map(NewClerk::Batch);
    let new_clerk = new_clerk.unwrap_or(NewClerk::Plain(system.clerk));
    let reader = members.as_ref().filter(|_| has(Extension::Reads));
    let reader = reader.map(|members| Arc::clone(&members.server));
    let executor = Arc::new(Executor::new(peers.clerk_ends(), new_clerk, reader));
    let (peers, disk, commands) = (Arc::clone(peers), Arc::clone(&host.disk), AtomicU64::new(0));
    let metrics = Arc::new(Metrics { server, peers, disk, executor, commands });
    let idle_limit = Duration::from_millis(config.client_timeout_ms.map_or(3_600_000, u64::from));
    let clients = Arc::new(Clients::new(metrics, has(Extension::Membership), idle_limit));
    let successors = members.filter(|_| has(Extension::Transfer));

    // As late as possible, so that a signal ends the process even if the lab's code hangs during startup.
    let stop = StopSignal::install()?;
    let shared = Arc::clone(&clients);
    let listener = net::bind(for_clients, tls.as_ref())?;
    let (for_clients, departures) = (listener.local_addr()?, Departures::new(listener)?);
    let (accept, serve) =
        (move || departures.accept(), move |to: &mut _, ticket| shared.serve(to, ticket));
    net::serve_each(for_clients, accept, tls.clone(), spawn_task, TOO_MANY_CLIENTS, serve)?;
    if let Some(address) = config.metrics {
        let metrics = Arc::clone(&clients.metrics);
        let address = net::listen(address, tls, spawn_task, move |to| metrics.serve(to))?;
        tracing::info!(target: TOPIC, "serves /metrics at {address}");
    }
    tracing::info!(target: TOPIC, "listens for servers at {for_servers}, for clients at {for_clients}");
    if config.supervised {
        Event::Ready(for_servers, for_clients).print();
    }
    if host.data.identity.is_copying() {
        tracing::info!(target: TOPIC, "cannot be elected until it has copied the data that `raftd recover` kept");
    }
    let logged = watched.clone();
    labrt::thread::spawn(move || log_roles(&logged));
    labrt::thread::spawn(move || watch(&watched, &known, is_supervised));

    stop.wait();
    shut_down(successors, &clients, &host)
}

/// A handle to the running lab solution, with or without the Lab 6 extensions.
#[derive(Clone)]
pub(crate) enum Running {
    Plain(Arc<dyn RaftServer>),
    Extended(Arc<dyn ExtendedServer>),
}

impl Running {
    pub(crate) fn get_state(&self) -> (Term, bool) {
        match self {
            Running::Plain(raft) => raft.get_state(),
            Running::Extended(server) => server.get_state(),
        }
    }

    pub(crate) fn view(&self) -> Option<RaftView> {
        match self {
            Running::Plain(raft) => raft.view(),
            Running::Extended(server) => server.view(),
        }
    }

    pub(crate) fn status(&self) -> Status {
        Status::of(self.get_state(), &self.view().unwrap_or_default())
    }
}

/// Starts the lab's server. Returns the server, its RPC handlers and, with Lab 6, the handler for membership commands.
pub(crate) fn start_server(
    system: System,
    lab6: Option<Lab6>,
    Host { peers, disk, .. }: &Host,
    max_raft_state: Option<usize>,
) -> (Running, Service, Option<Arc<Members>>) {
    let (me, persister) = (peers.member.me, Arc::clone(disk));
    let Some(lab6) = lab6 else {
        let server = (system.kv)(peers.server_ends(), me, persister, max_raft_state);
        let (running, service) = (Running::Plain(server.raft()), server.service());
        // Leak the handle: the server must run until the process exits, and dropping it might stop its tasks.
        std::mem::forget(server);
        return (running, service, None);
    };
    let relay = Arc::new(Relay::default());
    let server = (lab6.server)(Startup {
        peers: peers.server_ends(),
        me,
        persister,
        max_raft_state,
        options: Options::new(peers.member.size),
        relay: Arc::clone(&relay),
    });
    let members =
        Arc::new(Members { me, server: Arc::clone(&server), relay, peers: Arc::clone(peers) });
    let handler = Arc::clone(&members);
    let service = server.service().on(move |request| handler.step(&request));
    (Running::Extended(server), service, Some(members))
}

fn shut_down(successors: Option<Arc<Members>>, clients: &Clients, host: &Host) -> ! {
    if let Some(members) = successors {
        // Do the transfer in a separate task, in case Raft is deadlocked.
        let (done, is_done) = mpsc::channel();
        labrt::thread::spawn(move || {
            members.hand_over();
            done.send(())
        });
        let _ = is_done.recv_timeout(TRANSFER);
    }
    process::stop(&clients.open, &host.data)
}

/// Logs each change of role. This is not part of `watch`, which must go on even if nobody reads the log.
fn log_roles(server: &Running) {
    let (mut role, mut state, mut changed_at) = (Role::Other, server.get_state(), Instant::now());
    let mut checked_at = changed_at;
    loop {
        if std::mem::replace(&mut state, server.get_state()) != state {
            changed_at = Instant::now();
        }
        let is_settled = role != Role::Candidate && changed_at.elapsed() > ROLE_POLL;
        if !is_settled || checked_at.elapsed() > ROLE_POLL {
            checked_at = Instant::now();
            match std::mem::replace(&mut role, Role::of(state, server.view().as_ref())) {
                Role::Follower(_, leader) if role == Role::Other => {
                    tracing::info!(target: TOPIC, "no longer follows {leader}, and knows of no leader");
                }
                previous if previous != role => tracing::info!(target: TOPIC, "{role}"),
                _ => {}
            }
        }
        labrt::time::sleep(POLL);
    }
}

/// Polls Raft forever. Tells `peers` whether this server is the leader, and which servers are members. Also reports
/// status changes to the supervisor, if there is one.
fn watch(server: &Running, peers: &Peers, is_supervised: bool) {
    let mut reported = Status::default();
    let mut followed = None;
    for reports in [is_supervised, false].into_iter().cycle() {
        if let Err(error) = recovery::check_copy(server, peers) {
            log::exit_with_line(2, &format!("{error:#}"));
        }
        peers.leads.store(server.get_state().1, Relaxed);
        if let Running::Extended(server) = server
            && let Some(view) = server.extended_view()
            && followed.as_ref() != Some(&view.configuration)
        {
            peers.follow(&view.configuration);
            tracing::info!(target: TOPIC, "has the members {}", view.configuration);
            followed = Some(view.configuration);
        }
        // Computing a status takes time proportional to the log's length, so a supervised server does it only on
        // alternate polls.
        if reports
            && let status = server.status()
            && status != reported
        {
            reported = status.clone();
            Event::Status(status).print();
        }
        labrt::time::sleep(POLL);
    }
}
