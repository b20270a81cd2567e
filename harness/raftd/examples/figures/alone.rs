//! Large data, and crashes.

use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use labhost::resp;
use labreal::{Cluster, Options};
use rand::RngExt as _;

use crate::store::{Load, Store as _, Until, figure};
use crate::{eventually, options, percentile, raftd};

/// Measures what a put of a kilobyte costs with 1, 10 and 100 MB stored. Then a follower misses 100 MB.
pub(crate) fn volume() -> Result<()> {
    for megabytes in [1, 10, 100] {
        let cluster = raftd(21_040)?;
        let keys = 1000 * megabytes;
        let term = cluster.term()?;
        cluster.run(Load::filling(keys), Until::Requests(keys))?;
        let leader = cluster.find_leader()?;
        let before = cluster.usage(leader)?;
        // Enough for two snapshots of the largest size.
        let load = Load { connections: 16, depth: 1, ..Load::filling(keys) };
        let (puts, _) =
            cluster.run(load, Until::Requests(if megabytes == 100 { 24_000 } else { 10_000 }))?;
        let after = cluster.usage(leader)?;
        println!(
            "{megabytes} MB stored: for a put the leader writes {:.1} kB and computes {:.0?}; memory {} MB, {} elections",
            (after.written - before.written) as f64 / 1000.0 / puts as f64,
            after.cpu.saturating_sub(before.cpu).div_f64(puts as f64),
            cluster.peak_megabytes()?,
            cluster.term()? - term,
        );
    }
    catch_up()
}

fn catch_up() -> Result<()> {
    let cluster = raftd(21_040)?;
    let term = cluster.term()?;
    let leader = cluster.find_leader()?;
    let follower = (leader + 1) % 3;
    // The second time, it has 100 MB of older values.
    for has in ["nothing", "old values"] {
        cluster.kill(follower);
        cluster.run(Load::filling(100_000), Until::Requests(100_000))?;
        let time = time_to_return(&cluster, follower, leader)?;
        println!(
            "a follower with {has} catches up on 100 MB in {time:.1?}; memory {} MB, the leader's {} MB, {} elections",
            cluster.usage(follower)?.peak_megabytes,
            cluster.usage(leader)?.peak_megabytes,
            cluster.term()? - term,
        );
    }
    Ok(())
}

/// Starts a server, and waits until it knows that the leader's log is committed, and then until it has applied it.
fn time_to_return(cluster: &Cluster, server: usize, leader: usize) -> Result<Duration> {
    let commit = |server| figure(&mut cluster.connect(server).ok()?, "commit_index").ok();
    let goal = eventually(|| commit(leader))?;
    let began = Instant::now();
    cluster.revive(server)?;
    eventually(|| commit(server).filter(|commit| *commit >= goal))?;
    // A server that lags reads through the leader's log.
    eventually(|| {
        let before = commit(leader)?;
        resp::call(&mut cluster.connect(server).ok()?, &["GET", "key0"]).ok()?;
        (commit(leader)? == before).then_some(())
    })?;
    Ok(began.elapsed())
}

/// Measures the time from the start of a follower until it answers reads from its own state.
pub(crate) fn recovery() -> Result<()> {
    let cluster = raftd(21_050)?;
    cluster.run(Load { size: Some(100), ..Load::filling(100_000) }, Until::Requests(100_000))?;
    let mut times = Vec::new();
    for _ in 0..9 {
        let leader = cluster.find_leader()?;
        let server = (leader + 1) % 3;
        cluster.kill(server);
        times.push(time_to_return(&cluster, server, leader)?);
    }
    let [p50, most] = [50, 100].map(|percent| percentile(&mut times, percent));
    println!("recovery with 100,000 keys: p50 {p50:.0?}, longest {most:.0?}");
    Ok(())
}

/// Kills all servers while a client of each counts upwards. Every second time, unsynced data is lost as well. Every
/// third time, an operator keeps adding and removing a fourth server.
pub(crate) fn kills() -> Result<()> {
    let options = Options { servers: 4, max_raft_state: 4000, ..options(21_060)? };
    let cluster = &Cluster::start_with_spares(options, 1)?;
    let spare = cluster.peer_address(3)?.to_string();
    let mut rng = labrt::rand::Stream::new(0, "kills").fixed_rng();
    let mut acknowledged = [0_u64; 3];
    let check = |server: usize, acknowledged| {
        let mut client = eventually(|| cluster.connect(server).ok())?;
        let found = resp::call(&mut client, &["GET", &server.to_string()])?.parse().unwrap_or(0);
        ensure!(found >= acknowledged, "{acknowledged} was acknowledged, but {found} is stored");
        Ok(client)
    };
    let check_all =
        |counts: [u64; 3]| (0..3).map(|n| check(n, counts[n])).collect::<Result<Vec<_>>>();
    let (mut changes, mut interrupted) = (0, 0);
    for round in 0..200 {
        let clients = check_all(acknowledged)?;
        let mut operator = cluster.connect(0)?;
        let is_changing = AtomicBool::new(false);
        thread::scope(|scope| {
            for ((key, mut client), count) in clients.into_iter().enumerate().zip(&mut acknowledged)
            {
                scope.spawn(move || {
                    let key = key.to_string();
                    while resp::call(&mut client, &["SET", &key, &(*count + 1).to_string()]).is_ok()
                    {
                        *count += 1;
                    }
                });
            }
            if round % 3 == 0 {
                scope.spawn(|| {
                    is_changing.store(true, SeqCst);
                    let commands =
                        [&["MEMBER", "ADD", "3", &spare][..], &["MEMBER", "REMOVE", "3"]];
                    for command in commands.iter().cycle() {
                        if resp::call(&mut operator, command).is_err() {
                            break;
                        }
                        changes += 1;
                    }
                    is_changing.store(false, SeqCst);
                });
            }
            thread::sleep(Duration::from_micros(rng.random_range(0..200_000)));
            interrupted += u32::from(is_changing.load(SeqCst));
            cluster.kill_all();
        });
        if round % 2 == 0 {
            cluster.lose_power()?;
        }
        cluster.heal()?;
    }
    check_all(acknowledged)?;
    let writes: u64 = acknowledged.iter().sum();
    println!(
        "200 kills of all servers, {interrupted} during a change of members ({changes} completed): none of {writes} writes lost"
    );
    Ok(())
}
