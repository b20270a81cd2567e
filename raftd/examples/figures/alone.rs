//! Large data, and crashes.

use std::os::unix::fs::FileExt as _;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};
use std::{fs, thread};

use anyhow::{Context as _, Result, ensure};
use labhost::resp;
use labreal::Cluster;
use rand::RngExt as _;

use crate::{Client as _, Store as _, eventually, percentile, raftd};

/// Writes 1 GB to 100 keys, in four parts.
pub(crate) fn volume(limit: usize) -> Result<()> {
    let cluster = raftd(21_040, limit)?;
    for part in 1..=4 {
        let ((stop, stopped), file) =
            (mpsc::channel(), fs::File::create(cluster.path(0, ".probe"))?);
        let probe = thread::spawn(move || slowest_sync(&file, &stopped));
        let largest = std::sync::atomic::AtomicU64::new(0);
        let (mut times, total) = cluster.load(16, 25_000, &|n, _| {
            let size = |name| fs::metadata(cluster.path(n % 3, name)).map_or(0, |file| file.len());
            largest.fetch_max(
                size("/state") + size("/state.new"),
                std::sync::atomic::Ordering::Relaxed,
            );
            (n < 10_000).then_some(n % 100)
        })?;
        drop(stop);
        let sync = probe.join().expect("no panic")?;
        let memory = cluster.servers().filter_map(|server| peak_kib(&cluster, server)).max();
        let (memory, disk) = (memory.context("no /proc")? >> 10, largest.into_inner() >> 20);
        let [p50, p99, most] = [50, 99, 100].map(|percent| percentile(&mut times, percent));
        print!(
            "log limit {limit}, part {part}: {total:.0?}, memory {memory} MiB, disk {disk} MiB, "
        );
        println!(
            "p50 {p50:.0?}, p99 {p99:.0?}, longest {most:.0?}; slowest sync of a byte {sync:.0?}"
        );
    }
    Ok(())
}

/// Syncs one byte 20 times a second, to tell a stall of the disk from a stall of the servers.
fn slowest_sync(file: &fs::File, stopped: &Receiver<()>) -> Result<Duration> {
    let mut slowest = Duration::ZERO;
    while stopped.recv_timeout(Duration::from_millis(50)) == Err(RecvTimeoutError::Timeout) {
        let began = Instant::now();
        file.write_all_at(b".", 0)?;
        file.sync_data()?;
        slowest = slowest.max(began.elapsed());
    }
    Ok(slowest)
}

fn peak_kib(cluster: &Cluster, server: usize) -> Option<u64> {
    let status = fs::read_to_string(format!("/proc/{}/status", cluster.pid(server)?)).ok()?;
    status.split_once("VmHWM:")?.1.split_whitespace().next()?.parse().ok()
}

/// Measures the time from the start of a follower until it has loaded its state, and knows that its log is committed.
pub(crate) fn recovery() -> Result<()> {
    let cluster = raftd(21_050, 1_000_000)?;
    cluster.load(256, 100, &|n, _| (n < 100_000).then_some(n))?;
    let mut times = Vec::new();
    for _ in 0..9 {
        let leader = cluster.find_leader()?;
        let commit = |server| {
            let info = resp::call(&mut cluster.connect(server).ok()?, &["INFO"]).ok()?;
            info.lines().find(|line| line.starts_with("commit_index")).map(str::to_owned)
        };
        let (server, goal) = ((leader + 1) % 3, eventually(|| commit(leader))?);
        cluster.kill(server);
        let began = Instant::now();
        cluster.revive(server)?;
        eventually(|| commit(server).filter(|commit| *commit == goal))?;
        times.push(began.elapsed());
    }
    let [p50, most] = [50, 100].map(|percent| percentile(&mut times, percent));
    println!("recovery with 100,000 keys: p50 {p50:.0?}, longest {most:.0?}");
    Ok(())
}

/// Kills all servers while a client of each counts upwards; every second time, unsynced data is lost as well.
pub(crate) fn kills() -> Result<()> {
    let cluster = &raftd(21_060, 4000)?;
    let mut dice = labrt::rand::Stream::new(0, "kills").fixed_rng();
    let mut acknowledged = [0_u64; 3];
    let check = |server: usize, acknowledged| {
        let mut client = eventually(|| cluster.connect(server).ok())?;
        let found = resp::call(&mut client, &["GET", &server.to_string()])?.parse().unwrap_or(0);
        ensure!(found >= acknowledged, "{acknowledged} was acknowledged, but {found} is stored");
        Ok(client)
    };
    let check_all =
        |counts: [u64; 3]| (0..3).map(|n| check(n, counts[n])).collect::<Result<Vec<_>>>();
    for round in 0..200 {
        let clients = check_all(acknowledged)?;
        thread::scope(|scope| {
            for ((key, mut client), count) in clients.into_iter().enumerate().zip(&mut acknowledged)
            {
                scope.spawn(move || {
                    while client.put(&key.to_string(), &(*count + 1).to_string()).is_ok() {
                        *count += 1;
                    }
                });
            }
            thread::sleep(Duration::from_micros(dice.random_range(0..100_000)));
            cluster.kill_all();
        });
        if round % 2 == 0 {
            cluster.lose_power()?;
        }
        cluster.heal()?;
    }
    check_all(acknowledged)?;
    println!("200 kills of all servers: none of {} writes lost", acknowledged.iter().sum::<u64>());
    Ok(())
}
