//! Links that the kernel throttles, in a network namespace that exists only for this benchmark.

use std::env;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};

use crate::etcd::Etcd;
use crate::store::{Load, Store, Until, figure};
use crate::{eventually, raftd};

/// The name under which the benchmark runs itself in the new namespace.
pub(crate) const INSIDE: &str = "slow-links-inside";
const PORT: u16 = 21_000;

pub(crate) fn in_a_new_namespace() -> Result<()> {
    let mut unshare = Command::new("unshare");
    unshare.args(["--net", "--map-root-user"]).arg(env::current_exe()?).arg(INSIDE);
    ensure!(unshare.status().context("cannot run `unshare`")?.success(), "the benchmark failed");
    Ok(())
}

fn run(line: &str) -> Result<String> {
    let output = Command::new("sh").args(["-ec", line]).output()?;
    ensure!(output.status.success(), "`{line}`: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

/// Sends all traffic of these servers' peer ports through one bottleneck, whose queue holds 100 ms.
fn throttle(megabits: usize, port: u16, servers: &[usize]) -> Result<()> {
    run(&format!(
        "tc qdisc add dev lo root handle 1: htb
         tc class add dev lo parent 1: classid 1:1 htb rate {megabits}mbit
         tc qdisc add dev lo parent 1:1 bfifo limit {}",
        megabits * 12_500
    ))?;
    for port in servers.iter().map(|server| usize::from(port) + 100 + server) {
        for side in ["sport", "dport"] {
            run(&format!(
                "tc filter add dev lo parent 1: protocol ip u32 match ip {side} {port} 0xffff flowid 1:1"
            ))?;
        }
    }
    Ok(())
}

pub(crate) fn measure() -> Result<()> {
    ensure!(run("ip -o link show up")?.is_empty(), "this is not a new namespace: use `slow-links`");
    run("ip link set lo up mtu 1500 gso_max_segs 1")?;
    for (connections, size, megabits) in [(16, 10_000, 10), (16, 10_000, 4), (50, 1000, 1)] {
        let load = Load { connections, depth: 1, size: Some(size), keys: connections };
        let rate = |store: &dyn Store, port| -> Result<String> {
            let term = store.term()?;
            throttle(megabits, port, &[0, 1, 2])?;
            let (puts, time) = store.run(load, Until::Time(Duration::from_secs(40)))?;
            run("tc qdisc del dev lo root")?;
            Ok(format!(
                "{:.1}/s, {} elections",
                puts as f64 / time.as_secs_f64(),
                store.term()? - term
            ))
        };
        let of_raftd = rate(&raftd(PORT)?, PORT)?;
        let of_etcd = rate(&Etcd::start(PORT + 10, &[])?, PORT + 10)?;
        println!(
            "{connections} clients, {size} bytes, {megabits} Mbit/s: raftd {of_raftd}; etcd {of_etcd}"
        );
    }

    let cluster = raftd(PORT)?;
    let slow = (cluster.find_leader()? + 1) % 3;
    cluster.kill(slow);
    cluster.run(Load::filling(5000), Until::Requests(5000))?;
    let leader = cluster.find_leader()?;
    throttle(2, PORT, &[slow])?;
    cluster.kill(3 - leader - slow);
    let began = Instant::now();
    cluster.revive(slow)?;
    eventually(|| cluster.connect_within(leader, Duration::from_secs(3)).ok()?.put("k", "").ok())?;
    let bytes = figure(&mut cluster.connect(leader)?, "snapshot_bytes")?;
    println!(
        "a snapshot of {bytes} bytes at 2 Mbit/s: a put succeeds after {:.1?}",
        began.elapsed()
    );
    Ok(())
}
