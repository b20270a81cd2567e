//! Comparisons with etcd and with plain TCP.

use std::io::{Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow};
use labgob::Bytes;
use labhost::wire::{Member, Peer};
use labhost::{Config, net};
use labrpc::{Rpc, Service};
use labrt::sim::{self, Engine};
use serde::{Deserialize, Serialize};

use crate::etcd::Etcd;
use crate::{Store, eventually, percentile, raftd};

const NAMES: [&str; 2] = ["raftd", "etcd"];

pub(crate) fn puts() -> Result<()> {
    let stores: [&dyn Store; 2] =
        [&raftd(21_000, Config::MAX_RAFT_STATE)?, &Etcd::start(21_010, &[])?];
    let keys = 1000;
    for clients in [1, 16, 256] {
        let mut results: [(Vec<Duration>, Duration); 2] = Default::default();
        for store in stores {
            store.load(256, 100, &|n, _| (n < keys).then_some(n))?;
        }
        for side in [0, 1].repeat(5) {
            let (times, total) =
                stores[side].load(clients, 100, &|n, at| (at.as_secs() < 1).then_some(n % keys))?;
            results[side].0.extend(times);
            results[side].1 += total;
        }
        for (name, (mut times, total)) in NAMES.into_iter().zip(results) {
            let rate = times.len() as f64 / total.as_secs_f64();
            let [p50, p99] = [50, 99].map(|percent| percentile(&mut times, percent));
            println!(
                "puts, {clients} clients, {keys} keys, {name}: {rate:.0}/s, p50 {p50:.2?}, p99 {p99:.2?}"
            );
        }
    }
    Ok(())
}

pub(crate) fn failover() -> Result<()> {
    // etcd draws its timeout in whole heartbeats: this gives 400 to 790 ms, and the reference has 400 to 800 ms.
    let flags = &[
        "--election-timeout=400",
        "--heartbeat-interval=10",
        "--initial-election-tick-advance=false",
    ];
    let stores: [&mut dyn Store; 2] = [&mut raftd(21_020, 0)?, &mut Etcd::start(21_030, flags)?];
    let mut results = [Vec::new(), Vec::new()];
    for side in [0, 1].repeat(100) {
        let store = &mut *stores[side];
        let mut clients = Vec::new();
        for server in 0..3 {
            clients.push(eventually(|| store.client(server).ok())?);
            eventually(|| clients[server].put("caught", "up").ok())?;
        }
        let leader = store.find_leader()?;
        clients.remove(leader).put("timers", "reset")?;
        let killed = Instant::now();
        store.kill(leader)?;
        eventually(|| clients.iter_mut().position(|client| matches!(client.leads(), Ok(true))))?;
        results[side].push(killed.elapsed());
        store.restart(leader)?;
    }
    for (name, mut times) in NAMES.into_iter().zip(results) {
        // With 100 samples, the true median is between these two with a confidence of 95 %.
        let [low, high] = [40, 60].map(|percent| percentile(&mut times, percent));
        let [p50, p99] = [50, 99].map(|percent| percentile(&mut times, percent));
        println!(
            "without a leader, {name}: p50 {p50:.0?} ({low:.0?} to {high:.0?}), p99 {p99:.0?}"
        );
    }
    Ok(())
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

    let member =
        |me| Member { cluster: "bench".to_owned(), size: 2, me, max_message: 1000, tls: None };
    let service = Service::new().on(|Echo(bytes)| bytes);
    let address = net::listen(net::loopback(0), None, net::spawn_task, move |to| {
        member(0).answer(to, &service)
    })?;
    let peer = Peer::new(member(1), 0, address, Duration::from_secs(2));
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
