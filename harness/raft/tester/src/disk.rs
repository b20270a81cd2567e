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

/// The commands that a restarted server has applied.
pub(crate) type Commands = BTreeMap<LogIndex, (Term, Vec<u8>)>;

/// How long restarted servers may take to agree on a command.
const PATIENCE: Duration = Duration::from_secs(20);

/// Starts servers from copies of their disks, as a part of a cluster of `servers`, and waits until they agree on
/// `probe`. Returns everything that one of them has applied by then; `None` if they do not agree in time.
///
/// Must run in a separate simulation.
pub fn agree(
    system: System,
    disks: Vec<(ServerId, Disk)>,
    servers: usize,
    probe: &[u8],
) -> Option<Commands> {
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
        Some((node, raft, applied))
    };
    let started: Vec<_> = disks.into_iter().map(start).collect::<Option<_>>()?;
    let deadline = Instant::now() + PATIENCE;
    while Instant::now() < deadline {
        for (node, raft, _) in &started {
            let _ = node.run(|| raft.start(probe.to_vec()));
        }
        time::sleep(Duration::from_millis(100));
        for (_, _, applied) in &started {
            let applied = applied.lock();
            if applied.values().any(|(_, command)| command == probe) {
                return Some(applied.clone());
            }
        }
    }
    None
}
