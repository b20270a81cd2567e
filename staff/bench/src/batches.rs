//! Throughput and latency by the number of commands that are started together.
//!
//! While a leader waits for a follower's reply, it collects further commands and then sends them together
//! (`raft/src/progress.rs`). So with more commands at a time, each needs fewer messages.

use std::{fmt::Write as _, sync::atomic::Ordering::Relaxed, time::Duration};

use labrt::sim::{self, Config};
use labrt::time::sleep;

use crate::cluster::{Cluster, command};
use crate::plot::Plot;
use crate::{File, cpu_time, machine};

/// Numbers of commands that are started together. The next ones are started when the last is applied.
const SIZES: [u64; 10] = [1, 2, 5, 10, 20, 50, 100, 200, 500, 1000];

/// Minimum number of commands measured for each size.
const COMMANDS: u64 = 2000;

struct Measured {
    size: u64,
    /// Mean virtual time from `start` until the leader has applied a command.
    latency: Duration,
    /// Commands per virtual second.
    throughput: f64,
    requests: f64,
    /// Bytes sent for a command of 19 bytes.
    bytes: f64,
    /// CPU time of three servers for a command.
    cpu: Duration,
}

pub(crate) fn run() -> Vec<File> {
    let all: Vec<Measured> = SIZES.into_iter().map(measure).collect();
    let mut table = String::new();
    let mut cpu = format!("On {}:\n\n", machine());
    cpu.push_str("| batch | µs of CPU per command |\n| ---: | ---: |\n");
    for m in &all {
        let _ = writeln!(
            table,
            "| {} | {:.2} | {:.0} | {:.2} | {:.0} |",
            m.size,
            m.latency.as_secs_f64() * 1e3,
            m.throughput,
            m.requests,
            m.bytes
        );
        let _ = writeln!(cpu, "| {} | {:.0} |", m.size, m.cpu.as_secs_f64() * 1e6);
    }
    vec![("batches.svg", plot(&all)), ("batches.md", table), ("batches-cpu.md", cpu)]
}

fn measure(size: u64) -> Measured {
    let scenario = move || {
        let mut cluster = Cluster::new(3, true);
        (0..3).for_each(|server| cluster.start(server));
        let leader = cluster.leader();
        let me = (0..3).find(|server| {
            leader.view().is_some_and(|view| view.voted_for == Some(raft::ServerId(*server)))
        });
        let me = me.expect("a leader has voted for itself");
        sleep(Duration::from_secs(1));

        let rounds = COMMANDS.div_ceil(size);
        let (before, began) = (cluster.network.stats(), sim::elapsed());
        let mut waited = Duration::ZERO;
        let mut next = 0;
        let cpu = cpu_time(|| {
            for _ in 0..rounds {
                let started = sim::elapsed();
                for _ in 0..size {
                    next += 1;
                    leader.start(command(next)).expect("nothing disturbs this leader");
                }
                cluster.wait(me, next);
                waited += sim::elapsed().saturating_sub(started);
            }
        });
        assert_eq!(cluster.progress(me).executed.load(Relaxed), next, "each one once");
        let took = sim::elapsed().saturating_sub(began);
        let spent = cluster.network.stats();
        #[expect(clippy::cast_precision_loss, reason = "thousands of messages, millions of bytes")]
        let each = |total: u64| total as f64 / next as f64;
        Measured {
            size,
            latency: waited / u32::try_from(rounds).expect("a few thousand rounds"),
            throughput: 1.0 / (each(1) * took.as_secs_f64()),
            requests: each(spent.requests - before.requests),
            bytes: each(spent.bytes - before.bytes),
            cpu: cpu / u32::try_from(next).expect("a few thousand commands"),
        }
    };
    sim::run(Config::with_seed(1), scenario).result.expect("a cluster without faults works")
}

fn plot(all: &[Measured]) -> String {
    #[expect(clippy::cast_precision_loss, reason = "small numbers")]
    let points = all.iter().map(|m| (m.size as f64, m.requests)).collect();
    Plot {
        x_title: "commands started together / 同时提交的命令数",
        y_title: "RPCs per command / 每条命令的 RPC 数",
        x: (1.0, 1000.0),
        y: (0.0, 2.5),
        lines: vec![("3 servers".into(), points)],
    }
    .svg()
}
