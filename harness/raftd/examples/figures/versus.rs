//! Comparisons with etcd and with plain TCP.

use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow};
use labgob::Bytes;
use labhost::extended::Start;
use labhost::wire::{Gate, Peer};
use labhost::{Config, Host, net};
use labrpc::{Rpc, Service};
use labrt::sim::{self, Engine};
use nix::sys::signal::Signal::{self, SIGCONT, SIGKILL, SIGSTOP};
use serde::{Deserialize, Serialize};

use crate::etcd::Etcd;
use crate::store::{Load, Store, Until};
use crate::{eventually, folder, percentile, raftd};

const NAMES: [&str; 2] = ["raftd", "etcd"];

/// Compares puts and linearizable gets of a kilobyte, with this much stored.
pub(crate) fn speed(megabytes: usize) -> Result<()> {
    let stores: [&dyn Store; 2] = [&raftd(21_000)?, &Etcd::start(21_010, &[])?];
    let filling = Load::filling(1000 * megabytes);
    let mut terms = Vec::new();
    for store in stores {
        terms.push(store.term()?);
        store.run(filling, Until::Requests(filling.keys))?;
    }
    for (name, size) in [("puts", filling.size), ("gets", None)] {
        for (connections, depth) in [(1, 1), (16, 1), (256, 1), (4, 64), (1, 64)] {
            print!(
                "{megabytes} MB stored, {name}, {connections} connections with {depth} in flight"
            );
            compare(stores, Load { connections, depth, size, ..filling })?;
        }
    }
    for ((name, store), term) in NAMES.into_iter().zip(stores).zip(terms) {
        println!(
            "{name}: memory {} MB, {} elections",
            store.peak_megabytes()?,
            store.term()? - term
        );
    }
    Ok(())
}

/// Prints the requests per second, and the CPU time of all servers for each.
fn compare(stores: [&dyn Store; 2], load: Load) -> Result<()> {
    #[derive(Default)]
    struct Total {
        requests: usize,
        time: Duration,
        cpu: Duration,
    }
    let mut totals = [Total::default(), Total::default()];
    for side in [0, 1].repeat(4) {
        let before = stores[side].cpu()?;
        let (requests, time) = stores[side].run(load, Until::Time(Duration::from_millis(500)))?;
        totals[side].requests += requests;
        totals[side].time += time;
        totals[side].cpu += stores[side].cpu()?.saturating_sub(before);
    }
    for (name, Total { requests, time, cpu }) in NAMES.into_iter().zip(totals) {
        let rate = requests as f64 / time.as_secs_f64();
        print!("; {name} {rate:.0}/s, CPU {:.0?}", cpu.div_f64(requests as f64));
    }
    println!();
    Ok(())
}

/// Has 50 clients put large values to one key, as `redis-benchmark` does.
pub(crate) fn large() -> Result<()> {
    for (size, puts) in [(1_000_000, 100), (4_000_000, 50)] {
        let etcd = Etcd::start(21_010, &["--max-request-bytes=5000000"])?;
        let stores: [&dyn Store; 2] = [&raftd(21_000)?, &etcd];
        for (name, store) in NAMES.into_iter().zip(stores) {
            let term = store.term()?;
            let load = Load { connections: 50, depth: 1, size: Some(size), keys: 1 };
            print!("{puts} puts of {size} bytes, {name}: ");
            match store.run(load, Until::Requests(puts)) {
                Ok((_, time)) => print!("{time:.1?}"),
                Err(error) => print!("{error}"),
            }
            println!(", memory {} MB, {} elections", store.peak_megabytes()?, store.term()? - term);
        }
    }
    Ok(())
}

/// Measures the time from a fault until a put through a follower is acknowledged.
pub(crate) fn failover() -> Result<()> {
    // etcd draws its timeout in whole heartbeats: this gives 400 to 790 ms, and the reference has 400 to 800 ms.
    let flags = &[
        "--election-timeout=400",
        "--heartbeat-interval=10",
        "--initial-election-tick-advance=false",
        "--pre-vote",
    ];
    let stores: [&mut dyn Store; 2] = [&mut raftd(21_020)?, &mut Etcd::start(21_030, flags)?];
    for (signal, victim, rank) in
        [(SIGKILL, "leader", 0), (SIGSTOP, "leader", 0), (SIGSTOP, "follower", 1)]
    {
        let mut results = [Vec::new(), Vec::new()];
        for side in [0, 1].repeat(21) {
            results[side].push(outage(&mut *stores[side], signal, rank)?);
        }
        for (name, mut times) in NAMES.into_iter().zip(results) {
            let [p50, most] = [50, 100].map(|percent| percentile(&mut times, percent));
            println!("{signal} of a {victim}, {name}: p50 {p50:.0?}, longest {most:.0?}");
        }
    }
    Ok(())
}

/// Sends a signal to the server with this rank after the leader, and times a put through the last one.
fn outage(store: &mut dyn Store, signal: Signal, rank: usize) -> Result<Duration> {
    // etcd drops a put that it has forwarded to a dead leader, so the client tries again soon.
    const RETRY: Duration = Duration::from_millis(50);
    for server in 0..3 {
        eventually(|| store.connect_within(server, 10 * RETRY).ok()?.put("caught", "up").ok())?;
    }
    let leader = store.find_leader()?;
    let victim = (leader + rank) % 3;
    store.client(leader)?.put("timers", "reset")?;
    let began = Instant::now();
    store.signal(victim, signal)?;
    eventually(|| store.connect_within((leader + 2) % 3, RETRY).ok()?.put("after", "fault").ok())?;
    let time = began.elapsed();
    if signal == SIGKILL {
        store.kill(victim)?;
        store.restart(victim)?;
    } else {
        store.signal(victim, SIGCONT)?;
    }
    Ok(time)
}

#[derive(Serialize, Deserialize)]
struct Echo(Bytes);

impl Rpc for Echo {
    const METHOD: &'static str = "Bench.Echo";
    type Reply = Bytes;
}

pub(crate) fn rpc() -> Result<()> {
    let config = sim::Config { engine: Engine::Real, ..sim::Config::default() };
    sim::run(config, round_trips).result.map_err(|failure| anyhow!("{failure}"))?
}

fn round_trips() -> Result<()> {
    let listener = TcpListener::bind(net::loopback(0))?;
    let (mut raw, mut echo) = (TcpStream::connect(listener.local_addr()?)?, listener.accept()?.0);
    raw.set_nodelay(true).and(echo.set_nodelay(true))?;
    let mut bytes = [7; 100];
    thread::spawn(
        move || while echo.read_exact(&mut bytes).is_ok() && echo.write_all(&bytes).is_ok() {},
    );

    let (servers, data) = (vec![net::loopback(0).into()], folder(0));
    let config = Config { cluster: "bench".to_owned(), servers, data, ..Config::default() };
    let _ = std::fs::remove_dir_all(&config.data);
    let host = Host::open(&config, Start::Plain, None, "")?;
    let address = host.listen(Some(Arc::new(Gate::new(vec![Echo::METHOD]))))?;
    host.answer_with(Service::new().on(|Echo(bytes)| bytes));
    let peer = Peer::new(config.member("client")?, 0, address, Duration::from_secs(2));
    let (end, request) = (labrpc::harness::client_end("S0", Arc::new(peer)), Echo((&bytes).into()));

    let mut results = [Vec::new(), Vec::new()];
    for side in (0..100_000).map(|n| n / 500 % 2) {
        let sent = Instant::now();
        if side == 0 {
            end.call(&request)?;
        } else {
            raw.write_all(&bytes)?;
            raw.read_exact(&mut bytes)?;
        }
        results[side].push(sent.elapsed());
    }
    let [rpc, raw] = results.map(|mut times| percentile(&mut times, 50));
    println!("round trip: RPC {rpc:.1?}, TCP {raw:.1?}, ratio {:.2}", rpc.div_duration_f64(raw));
    Ok(())
}
