//! Finds out what a server would recover from its disk if it crashed at this moment.
//!
//! Only the server's own code can decode the saved state. The tester therefore starts a second instance of the server
//! from a copy of the disk, and reads that instance's `RaftView`. The instance runs in a separate simulation, so it
//! does not affect the current run.

use std::collections::BTreeMap;
use std::sync::Arc;

use labrpc::{ClientEnd, Network};
use labrt::channel::{self, Receiver};
use labrt::node::Node;
use labrt::sim::{self, Config};
use labrt::sync::Mutex;
use labrt::time::{self, Duration, Instant};
use raftapi::{ApplyMsg, LogIndex, Persister, RaftView, ServerId, SnapshotWrite, Term};

use crate::system::{RaftServer, System};
use crate::views;

/// One server's disk: its Raft state and its snapshot.
pub type Disk = (Vec<u8>, Vec<u8>);

/// Returns a copy of a disk's current contents.
pub fn copy(disk: &Persister) -> Disk {
    (disk.read_raft_state(), disk.read_snapshot())
}

/// Starts a server on a new node, from a copy of a disk. `me` is the server's ID, and `servers` is the size of the
/// cluster. Returns `None` if the server fails to start.
///
/// The caller must register the server's RPC service on the network.
pub fn start(
    system: System,
    network: &Network,
    me: ServerId,
    servers: usize,
    (state, snapshot): Disk,
) -> Option<(Node, Arc<dyn RaftServer>, Receiver<ApplyMsg>)> {
    let node = Node::new(&me.to_string());
    let peers: Vec<ClientEnd> =
        (0..servers).map(|to| network.client_end(&node, &ServerId(to).to_string())).collect();
    let disk = Arc::new(Persister::new());
    disk.save(state, SnapshotWrite::Replace(snapshot));
    let (apply, applies) = channel::unbounded();
    let raft = node.run(|| (system.raft)(peers, me.0, disk, apply)).ok()?;
    Some((node, raft, applies))
}

/// Calls a function in a separate simulation, which does not affect the current run.
///
/// Returns `None` if the separate simulation fails. The caller need not report that failure, because the current run
/// will fail in the same way and report it.
pub fn aside<T: Send + 'static>(
    seed: u64,
    run: impl FnOnce() -> Option<T> + Send + 'static,
) -> Option<T> {
    let config = Config { quiet: true, ..Config::with_seed(seed) };
    sim::run_aside(config, run).result.ok()?
}

/// Starts a server from a copy of a disk, within the current simulation, and returns its view. Returns `None` if it has
/// no view, or fails to start.
pub fn view_of(system: System, me: ServerId, servers: usize, disk: Disk) -> Option<RaftView> {
    let (node, raft, _applies) = start(system, &Network::new(), me, servers, disk)?;
    // Some solutions read their disk in a background task, so give that task time to run.
    time::sleep(Duration::from_micros(10));
    let view = node.run(|| views::of(&*raft)).ok().flatten();
    node.kill();
    view
}

/// An upper bound on the election timeout of any server that passes 3A.
const LONGEST_TIMEOUT: Duration = Duration::from_secs(3);

/// The time allowed for an election. It is enough even for servers that handle messages only every few milliseconds.
const ELECTION: Duration = Duration::from_millis(40);

/// Advances a server's clock until its election timer expires, and waits for the election. Call this only in a
/// simulation that is separate from the test's run, such as one that `aside` starts.
pub fn campaign(node: &Node, network: &Network) {
    const REACTION: Duration = Duration::from_micros(50);
    // Some solutions read their disk in a background task, so give that task time to run.
    time::sleep(Duration::from_millis(1));
    let (sent, mut left) = (network.stats().requests, LONGEST_TIMEOUT);
    while !left.is_zero() && network.stats().requests == sent {
        left = left.saturating_sub(node.skip_wait(left) + REACTION);
        time::sleep(REACTION);
    }
    time::sleep(ELECTION);
}

/// The commands that a restarted server has applied, with their terms, by log index.
pub(crate) type Commands = BTreeMap<LogIndex, (Term, Vec<u8>)>;

/// The outcome of restarting servers from copies of their disks.
#[non_exhaustive]
pub struct Takeover {
    /// The leader that committed the probe command.
    pub leader: ServerId,
    /// The term in which the probe command was committed.
    pub term: Term,
    /// The commands that the leader has applied since it restarted.
    pub applied: Commands,
}

/// How long restarted servers may take to agree on a command.
const PATIENCE: Duration = Duration::from_secs(20);

/// Starts a server from each of `disks`, and waits for a leader to commit the command `probe`. `servers` is the size of
/// the whole cluster.
///
/// The first server in `disks` starts the first election. Returns `None` if the servers do not agree in time. Call this
/// only in a simulation that is separate from the test's run, such as one that `aside` starts.
pub fn take_over(
    system: System,
    disks: Vec<(ServerId, Disk)>,
    servers: usize,
    probe: &[u8],
) -> Option<Takeover> {
    let network = Network::new();
    let start = |(me, disk)| {
        let (node, raft, messages) = start(system, &network, me, servers, disk)?;
        let applied = Arc::new(Mutex::new(Commands::new()));
        let log = Arc::clone(&applied);
        drop(node.spawn(move || {
            while let Ok(message) = messages.recv() {
                if let ApplyMsg::Command { index, term, command } = message {
                    log.lock().insert(index, (term, command));
                }
            }
        }));
        network.serve(&node, raft.service());
        Some((me, node, raft, applied))
    };
    let started: Vec<_> = disks.into_iter().map(start).collect::<Option<_>>()?;
    let (_, node, raft, _) = started.first()?;
    // Allow two attempts. A server with a stale term may lose the first election, but that election tells it the newer
    // term.
    for _ in 0..2 {
        if !node.run(|| raft.get_state().1).ok()? {
            campaign(node, &network);
        }
    }

    let deadline = Instant::now() + PATIENCE;
    while Instant::now() < deadline {
        let mut accepted = Vec::new();
        for (me, node, raft, applied) in &started {
            if let Ok(Ok(id)) = node.run(|| raft.start(probe.to_vec())) {
                accepted.push((*me, id, applied));
            }
        }
        // Most leaders commit within the short wait. The long one allows for a leader that sends entries only with its
        // heartbeats.
        for wait in [ELECTION / 2, 10 * ELECTION] {
            time::sleep(wait);
            for &(leader, id, applied) in &accepted {
                let applied = applied.lock();
                // Most tests tolerate a wrong term in `ApplyMsg`, so only the command is compared.
                if applied.get(&id.index).is_some_and(|(_, command)| command == probe) {
                    return Some(Takeover { leader, term: id.term, applied: applied.clone() });
                }
            }
        }
    }
    None
}
