//! Measures `raftd` on Linux: `make real-figures`. Comparisons alternate in short rounds, so that both sides meet
//! the same background load.

#![expect(clippy::print_stdout, clippy::cast_precision_loss, reason = "a benchmark")]

mod alone;
mod etcd;
mod slow;
mod store;
mod versus;

use std::path::PathBuf;
use std::time::{Duration, Instant};
use std::{env, thread};

use anyhow::{Result, bail, ensure};
use labhost::Config;
use labreal::{Cluster, Options};

fn main() -> Result<()> {
    let mut names: Vec<String> = env::args().skip(1).collect();
    if names.is_empty() {
        names.extend(
            "rpc puts large slow-links failover volume recovery kills".split(' ').map(String::from),
        );
    }
    names.iter().try_for_each(|name| match name.as_str() {
        "rpc" => versus::rpc(),
        "puts" => versus::speed(1).and_then(|()| versus::speed(100)),
        "puts-1" => versus::speed(1),
        "puts-100" => versus::speed(100),
        "large" => versus::large(),
        "slow-links" => slow::in_a_new_namespace(),
        slow::INSIDE => slow::measure(),
        "failover" => versus::failover(),
        "volume" => alone::volume(),
        "recovery" => alone::recovery(),
        "kills" => alone::kills(),
        _ => bail!("there is no figure `{name}`"),
    })
}

/// Starts three servers with the default settings, and without proxies.
fn raftd(port: u16) -> Result<Cluster> {
    Cluster::start_empty(options(port)?)
}

fn options(port: u16) -> Result<Options> {
    Ok(Options {
        program: env::current_exe()?.with_file_name("../raftd"),
        folder: folder(port),
        servers: 3,
        max_raft_state: Config::MAX_RAFT_STATE,
        port: Some(port),
        proxies: false,
        checked: false,
    })
}

fn folder(port: u16) -> PathBuf {
    format!("target/real-figures/{port}").into()
}

fn eventually<T>(mut attempt: impl FnMut() -> Option<T>) -> Result<T> {
    let began = Instant::now();
    loop {
        if let Some(value) = attempt() {
            return Ok(value);
        }
        ensure!(began.elapsed().as_secs() < 60, "the cluster does not respond");
        thread::sleep(Duration::from_millis(5));
    }
}

fn percentile(times: &mut [Duration], percent: usize) -> Duration {
    times.sort_unstable();
    times[(times.len() - 1) * percent / 100]
}
