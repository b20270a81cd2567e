//! What a server would find on its disk if it crashed now.
//!
//! Only the server's own code can read what it saved. So a server is started from a copy of the disk, in a
//! separate run that has no effect on the current one, and its view is read.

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

/// Returns what a disk holds now.
pub fn copy(disk: &Persister) -> Disk {
    (disk.read_raft_state(), disk.read_snapshot())
}

/// Starts server `me` of `servers` from a copy of a disk, on a node of its own. Returns `None` if it does
/// not start. The caller must register its service on the network.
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

/// Calls a function in a separate run, which has no effect on the current one. Returns `None` if that run
/// fails: the same failure will then occur in the current run, and is reported there.
pub fn aside<T: Send + 'static>(
    seed: u64,
    run: impl FnOnce() -> Option<T> + Send + 'static,
) -> Option<T> {
    let config = Config { quiet: true, ..Config::with_seed(seed) };
    sim::run_aside(config, run).result.ok()?
}

/// Returns the view of a server that starts from a copy of a disk, in the current run. Returns `None` if it has no
/// view, or does not start.
pub fn view_of(system: System, me: ServerId, servers: usize, disk: Disk) -> Option<RaftView> {
    let (node, raft, _applies) = start(system, &Network::new(), me, servers, disk)?;
    // Some servers read their disk in a separate task.
    time::sleep(Duration::from_micros(10));
    let view = node.run(|| views::of(&*raft)).ok().flatten();
    node.kill();
    view
}

/// Longer than the election timeout of any server that passes 3A.
const LONGEST_TIMEOUT: Duration = Duration::from_secs(3);

/// Time for an election, even among servers that handle messages only every few milliseconds.
const ELECTION: Duration = Duration::from_millis(40);

/// Expires the election timer of a server in a separate run, and waits for the election.
pub fn campaign(node: &Node, network: &Network) {
    const REACTION: Duration = Duration::from_micros(50);
    // Some servers read their disk in a separate task.
    time::sleep(Duration::from_millis(1));
    let (sent, mut left) = (network.stats().requests, LONGEST_TIMEOUT);
    while !left.is_zero() && network.stats().requests == sent {
        left = left.saturating_sub(node.skip_wait(left) + REACTION);
        time::sleep(REACTION);
    }
    time::sleep(ELECTION);
}

/// The commands that a restarted server has applied.
pub(crate) type Commands = BTreeMap<LogIndex, (Term, Vec<u8>)>;

/// What restarted servers have done in a separate run.
#[non_exhaustive]
pub struct Takeover {
    /// The server that committed the probe.
    pub leader: ServerId,
    /// The term in which it did.
    pub term: Term,
    /// Everything that it has applied.
    pub applied: Commands,
}

/// How long restarted servers may take to agree on a command.
const PATIENCE: Duration = Duration::from_secs(20);

/// Like [`take_over`], but returns only the applied commands.
pub fn agree(
    system: System,
    disks: Vec<(ServerId, Disk)>,
    servers: usize,
    probe: &[u8],
) -> Option<Commands> {
    take_over(system, disks, servers, probe).map(|takeover| takeover.applied)
}

/// Starts servers from copies of their disks, as a part of a cluster of `servers`, and waits until a leader has
/// committed `probe`. The first server is the first to campaign. Returns `None` if they do not agree in time.
///
/// Must run in a separate simulation.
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
    // The first election may only tell it of a newer term.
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
        // Long enough for a leader that sends only with its heartbeats, but the usual one is much quicker.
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
