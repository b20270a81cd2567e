//! Measures `raftd` on Linux: `make real-figures`. Comparisons alternate in short rounds, so that both sides meet
//! the same background load.

#![expect(clippy::print_stdout, clippy::cast_precision_loss, reason = "a benchmark")]

mod alone;
mod etcd;
mod versus;

use std::path::PathBuf;
use std::time::{Duration, Instant};
use std::{env, thread};

use anyhow::{Result, bail, ensure};
use labreal::{Cluster, Options};

fn main() -> Result<()> {
    let mut names: Vec<String> = env::args().skip(1).collect();
    if names.is_empty() {
        names.extend("rpc puts failover volume recovery kills".split(' ').map(String::from));
    }
    names.iter().try_for_each(|name| match name.as_str() {
        "rpc" => versus::rpc(),
        "puts" => versus::puts(),
        "failover" => versus::failover(),
        "volume" => alone::volume(10_000_000),
        "recovery" => alone::recovery(),
        "kills" => alone::kills(),
        _ => bail!("there is no figure `{name}`"),
    })
}

/// Starts three servers without proxies.
fn raftd(port: u16, max_raft_state: usize) -> Result<Cluster> {
    Cluster::start_empty(Options {
        program: env::current_exe()?.with_file_name("../raftd"),
        folder: folder(port),
        servers: 3,
        max_raft_state,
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

/// A connection to raftd or to etcd.
trait Client: Send {
    fn put(&mut self, key: &str, value: &str) -> Result<()>;
    /// Returns `true` if the server believes that it is the leader.
    fn leads(&mut self) -> Result<bool>;
}

/// A cluster of three servers.
trait Store {
    fn client(&self, server: usize) -> Result<Box<dyn Client>>;
    fn kill(&mut self, server: usize) -> Result<()>;
    fn restart(&mut self, server: usize) -> Result<()>;

    fn find_leader(&self) -> Result<usize> {
        eventually(|| {
            (0..3).find(|n| matches!(self.client(*n).and_then(|mut to| to.leads()), Ok(true)))
        })
    }

    /// Has clients of the leader put values of `size` bytes while `key` returns a key for the number of the put and
    /// the time. Returns the latencies, and the total time.
    fn load(
        &self,
        clients: usize,
        size: usize,
        key: &(dyn Fn(usize, Duration) -> Option<usize> + Sync),
    ) -> Result<(Vec<Duration>, Duration)> {
        let leader = self.find_leader()?;
        let connections: Vec<_> =
            (0..clients).map(|_| self.client(leader)).collect::<Result<_>>()?;
        let (value, began) = ("v".repeat(size), Instant::now());
        let run = &|first: usize, mut client: Box<dyn Client>| -> Result<Vec<Duration>> {
            let put = |key| {
                let sent = Instant::now();
                client.put(&format!("key{key}"), &value).map(|()| sent.elapsed())
            };
            (first..).step_by(clients).map_while(|n| key(n, began.elapsed())).map(put).collect()
        };
        let times: Result<Vec<_>> = thread::scope(|scope| {
            let start = |(first, client)| scope.spawn(move || run(first, client));
            let threads: Vec<_> = connections.into_iter().enumerate().map(start).collect();
            threads.into_iter().map(|thread| thread.join().expect("no panic")).collect()
        });
        Ok((times?.concat(), began.elapsed()))
    }
}

impl Client for labhost::net::Connection {
    fn put(&mut self, key: &str, value: &str) -> Result<()> {
        Ok(labhost::resp::call(self, &["SET", key, value]).map(drop)?)
    }

    fn leads(&mut self) -> Result<bool> {
        Ok(labhost::resp::call(self, &["INFO"])?.contains("is_leader:1"))
    }
}

impl Store for Cluster {
    fn client(&self, server: usize) -> Result<Box<dyn Client>> {
        let mut client = self.connect(server)?;
        client.leads()?;
        Ok(Box::new(client))
    }

    fn kill(&mut self, server: usize) -> Result<()> {
        Cluster::kill(self, server);
        Ok(())
    }

    fn restart(&mut self, server: usize) -> Result<()> {
        self.revive(server)
    }
}
