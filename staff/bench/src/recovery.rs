//! The cost of a server's recovery by the length of the log, with and without snapshots.
//!
//! Virtual time passes only for messages, so this counts bytes and commands instead.

use std::{fmt::Write as _, sync::atomic::Ordering::Relaxed, time::Duration};

use labrt::sim::{self, Config};
use labrt::time::sleep;

use crate::cluster::{Cluster, command};
use crate::{File, cpu_time, machine};

const LENGTHS: [u64; 4] = [500, 5_500, 20_500, 50_500];

struct Measured {
    /// Bytes that a restarted server reads from its disk.
    disk: usize,
    /// Commands that it executes again.
    executed: u64,
    /// Bytes sent to a server with an empty disk.
    network: u64,
    /// CPU time of the recovery after a restart.
    cpu: Duration,
}

pub(crate) fn run() -> Vec<File> {
    let mut table = String::new();
    let mut cpu = format!("On {}:\n\n", machine());
    cpu.push_str("| log | log alone, ms of CPU | with snapshots |\n| ---: | ---: | ---: |\n");
    for length in LENGTHS {
        let [without, with] = [false, true].map(|snapshots| measure(length, snapshots));
        let _ = writeln!(
            table,
            "| {length} | {} | {} | {} | {} | {} | {} |",
            without.disk, with.disk, without.executed, with.executed, without.network, with.network
        );
        let ms = |time: Duration| time.as_secs_f64() * 1e3;
        let _ = writeln!(cpu, "| {length} | {:.1} | {:.1} |", ms(without.cpu), ms(with.cpu));
    }
    vec![("recovery.md", table), ("recovery-cpu.md", cpu)]
}

fn measure(length: u64, snapshots: bool) -> Measured {
    const BATCH: u64 = 500;
    let scenario = move || {
        let mut cluster = Cluster::new(3, snapshots);
        cluster.start(0);
        cluster.start(1);
        let leader = cluster.leader();
        for next in 1..=length {
            let id = leader.start(command(next)).expect("it leads");
            if id.index.0.is_multiple_of(BATCH) {
                cluster.wait(0, id.index.0);
                cluster.wait(1, id.index.0);
            }
        }
        sleep(Duration::from_secs(1));

        let before = cluster.network.stats().bytes;
        cluster.start(2);
        cluster.wait(2, length);
        let network = cluster.network.stats().bytes - before;
        sleep(Duration::from_secs(1));

        let disk = cluster.disk(2).raft_state_size() + cluster.disk(2).snapshot_size();
        let cpu = cpu_time(|| {
            cluster.restart(2);
            cluster.wait(2, length);
        });
        let executed = cluster.progress(2).executed.load(Relaxed);
        Measured { disk, executed, network, cpu }
    };
    sim::run(Config::with_seed(1), scenario).result.expect("a cluster without faults works")
}
