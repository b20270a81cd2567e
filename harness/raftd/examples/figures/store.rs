//! What raftd and etcd have in common, the load that both get, and what their processes use.

use std::time::{Duration, Instant};
use std::{fs, thread};

use anyhow::{Context as _, Result, anyhow};
use labhost::net::{self, Connection};
use labhost::resp;
use labreal::Cluster;
use nix::sys::signal::{self, Signal};
use nix::unistd::Pid;

use crate::eventually;

/// A connection that may have several requests in flight.
pub(crate) trait Client: Send {
    /// Queues a put, or a linearizable get if there is no value.
    fn request(&mut self, key: &str, value: Option<&str>) -> Result<()>;
    /// Waits for one reply. Unless one has arrived already, it first sends what is queued.
    fn reply(&mut self) -> Result<()>;
    /// Returns the server's term, and whether it believes that it is the leader.
    fn state(&mut self) -> Result<(u64, bool)>;

    fn put(&mut self, key: &str, value: &str) -> Result<()> {
        self.request(key, Some(value))?;
        self.reply()
    }
}

/// Requests to the leader.
#[derive(Clone, Copy)]
pub(crate) struct Load {
    pub(crate) connections: usize,
    /// The requests in flight on each connection.
    pub(crate) depth: usize,
    /// The bytes of each put; `None` for gets.
    pub(crate) size: Option<usize>,
    /// Requests go to this many keys in turn.
    pub(crate) keys: usize,
}

impl Load {
    /// Puts a kilobyte to each key, as fast as possible.
    pub(crate) fn filling(keys: usize) -> Load {
        Load { connections: 4, depth: 64, size: Some(1000), keys }
    }
}

/// When a load ends.
#[derive(Clone, Copy)]
pub(crate) enum Until {
    Requests(usize),
    Time(Duration),
}

/// What a process has used since its start.
#[derive(Clone, Copy)]
pub(crate) struct Usage {
    pub(crate) cpu: Duration,
    /// The bytes that it has caused to be written to the disk.
    pub(crate) written: u64,
    pub(crate) peak_megabytes: u64,
}

/// A cluster of three servers.
pub(crate) trait Store {
    /// Connects to a server. Each read and write fails after `timeout`.
    fn connect_within(&self, server: usize, timeout: Duration) -> Result<Box<dyn Client>>;
    fn process(&self, server: usize) -> Result<u32>;
    fn kill(&mut self, server: usize) -> Result<()>;
    fn restart(&mut self, server: usize) -> Result<()>;

    /// Returns a connection that has been answered.
    fn client(&self, server: usize) -> Result<Box<dyn Client>> {
        let mut client = self.connect_within(server, Duration::from_mins(1))?;
        client.state()?;
        Ok(client)
    }

    fn signal(&self, server: usize, signal: Signal) -> Result<()> {
        Ok(signal::kill(Pid::from_raw(self.process(server)?.cast_signed()), signal)?)
    }

    fn find_leader(&self) -> Result<usize> {
        let state = |server| self.client(server)?.state();
        eventually(|| (0..3).find(|server| matches!(state(*server), Ok((_, true)))))
    }

    fn term(&self) -> Result<u64> {
        Ok(self.client(self.find_leader()?)?.state()?.0)
    }

    fn usage(&self, server: usize) -> Result<Usage> {
        let process = self.process(server)?;
        let read = |file| fs::read_to_string(format!("/proc/{process}/{file}"));
        let number = |text: &str, label, position| -> Result<u64> {
            let (_, rest) = text.split_once(label).context("an unknown format in /proc")?;
            Ok(rest.split_whitespace().nth(position).unwrap_or_default().parse()?)
        };
        let stat = read("stat")?;
        let ticks = number(&stat, ")", 11)? + number(&stat, ")", 12)?;
        Ok(Usage {
            cpu: Duration::from_millis(10 * ticks),
            written: number(&read("io")?, "\nwrite_bytes:", 0)?,
            peak_megabytes: number(&read("status")?, "VmHWM:", 0)? * 1024 / 1_000_000,
        })
    }

    /// Returns the CPU time of all servers.
    fn cpu(&self) -> Result<Duration> {
        (0..3).map(|server| Ok(self.usage(server)?.cpu)).sum()
    }

    /// Returns the peak memory of the server that has needed the most.
    fn peak_megabytes(&self) -> Result<u64> {
        (0..3).try_fold(0, |most, server| Ok(self.usage(server)?.peak_megabytes.max(most)))
    }

    /// Returns the number of requests that were answered, and the time that they took.
    fn run(&self, load: Load, until: Until) -> Result<(usize, Duration)> {
        let leader = self.find_leader()?;
        let clients: Vec<_> =
            (0..load.connections).map(|_| self.client(leader)).collect::<Result<_>>()?;
        let value = load.size.map(|size| "v".repeat(size));
        let began = Instant::now();
        let goes_on = |number: &usize| match until {
            Until::Requests(count) => *number < count,
            Until::Time(length) => began.elapsed() < length,
        };
        let run = &|first: usize, mut client: Box<dyn Client>| -> Result<usize> {
            let mut sent = 0;
            for number in (first..).step_by(load.connections).take_while(goes_on) {
                if sent >= load.depth {
                    client.reply()?;
                }
                client.request(&format!("key{}", number % load.keys), value.as_deref())?;
                sent += 1;
            }
            (0..sent.min(load.depth)).try_for_each(|_| client.reply())?;
            Ok(sent)
        };
        let count: Result<usize> = thread::scope(|scope| {
            let start = |(first, client)| scope.spawn(move || run(first, client));
            let threads: Vec<_> = clients.into_iter().enumerate().map(start).collect();
            threads.into_iter().map(|thread| thread.join().expect("no panic")).sum()
        });
        Ok((count?, began.elapsed()))
    }
}

struct Redis {
    connection: Connection,
    output: Vec<u8>,
}

/// Returns a figure of `INFO`.
pub(crate) fn figure(connection: &mut Connection, name: &str) -> Result<u64> {
    let info = resp::call(connection, &["INFO"])?;
    let value = info.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
    Ok(value.with_context(|| format!("there is no {name}"))?.parse()?)
}

impl Client for Redis {
    fn request(&mut self, key: &str, value: Option<&str>) -> Result<()> {
        self.output.append(&mut match value {
            Some(value) => resp::encode_command(&["SET", key, value]),
            None => resp::encode_command(&["GET", key]),
        });
        Ok(())
    }

    fn reply(&mut self) -> Result<()> {
        if self.connection.buffer().is_empty() {
            self.connection.get_mut().send(&std::mem::take(&mut self.output))?;
        }
        resp::read_reply(&mut self.connection)?.map(drop).map_err(|refusal| anyhow!(refusal))
    }

    fn state(&mut self) -> Result<(u64, bool)> {
        let term = figure(&mut self.connection, "term")?;
        Ok((term, figure(&mut self.connection, "is_leader")? == 1))
    }
}

impl Store for Cluster {
    fn connect_within(&self, server: usize, timeout: Duration) -> Result<Box<dyn Client>> {
        let address = self.address(server).context("the server is down")?;
        Ok(Box::new(Redis {
            connection: net::connect(address, None, timeout)?,
            output: Vec::new(),
        }))
    }

    fn process(&self, server: usize) -> Result<u32> {
        self.pid(server).context("the server is down")
    }

    fn kill(&mut self, server: usize) -> Result<()> {
        Cluster::kill(self, server);
        Ok(())
    }

    fn restart(&mut self, server: usize) -> Result<()> {
        self.revive(server)
    }
}
