//! Part 3D: log compaction (Raft 7).

/// What is on the disk when a server crashes.
mod saves;
/// How a snapshot reaches a follower, and what it does to the follower's log.
mod transfer;

use std::time::Duration;

use labrt::rand::Rng;
use labrt::time::Instant;
use labstress::generated::{self, Part};
use labsystem::lab;
use labtester::expect::AGREEMENT;
use labtester::text::{at, span};
use labtester::{Cluster, Failure};
use raftapi::{LogIndex, ServerId};
use rand::RngExt as _;

/// Size of each command, in bytes: that of a number in the Go tests.
const COMMAND: usize = 12;

/// Limit on a server's saved Raft state, in bytes. Snapshots are taken every ten commands, so at most about
/// twenty entries are left; this is room for a hundred, as in the Go tests.
const STATE_LIMIT: usize = 2000;

/// A server that missed this many commands needs a snapshot, even if the others keep some entries before theirs.
const MISSED: usize = 80;

/// The time limit of the tests with thirty rounds. In each, a call to the absent server may hang for 7 s.
const THIRTY_ROUNDS: Duration = Duration::from_mins(10);

/// Snapshots keep the logs short (Raft 7).
#[test]
fn snapshot_basic() {
    lab("3D", "snapshots, basic").points(1).snapshots().run(|cluster| {
        let mut dice = cluster.dice("snapshots");
        agree(cluster, 3);
        let leader = cluster.expect_one_leader();
        for _ in 0..30 {
            start_some(cluster, leader, &mut dice);
            agree(cluster, 3);
            expect_small_states(cluster);
        }
    });
}

/// A server that was disconnected is brought up to date by a snapshot (Raft 7).
#[test]
fn snapshot_install() {
    let lab = lab("3D", "install snapshots (disconnect)").points(2);
    lab.snapshots().time_limit(THIRTY_ROUNDS).run(|cluster| {
        miss_commands(cluster, disconnect, Cluster::connect);
    });
}

/// A server that was disconnected is brought up to date by a snapshot, over a network that loses messages (Raft 7).
#[test]
fn snapshot_install_unreliable() {
    let lab = lab("3D", "install snapshots (disconnect, unreliable)").points(2);
    lab.snapshots().unreliable().time_limit(THIRTY_ROUNDS).run(|cluster| {
        miss_commands(cluster, disconnect, Cluster::connect);
    });
}

/// A server that crashed is brought up to date by a snapshot (Raft 7).
#[test]
fn snapshot_install_crash() {
    let lab = lab("3D", "install snapshots (crash)").points(2);
    lab.snapshots().time_limit(THIRTY_ROUNDS).run(|cluster| {
        miss_commands(cluster, crash, restart);
    });
}

/// A server that crashed is brought up to date by a snapshot, over a network that loses messages (Raft 7).
#[test]
fn snapshot_install_un_crash() {
    let lab = lab("3D", "install snapshots (unreliable, crash)").points(2);
    lab.snapshots().unreliable().time_limit(THIRTY_ROUNDS).run(|cluster| {
        miss_commands(cluster, crash, restart);
    });
}

/// Committed commands, including those that are only in snapshots, survive a crash of all servers (Raft 7).
#[test]
fn snapshot_all_crash() {
    lab("3D", "crash and restart all servers").points(1).snapshots().run(|cluster| {
        let mut dice = cluster.dice("all crash");
        agree(cluster, 3);
        for _ in 0..5 {
            for _ in 0..dice.random_range(5..15) {
                agree(cluster, 3);
            }
            let before = agree(cluster, 3);
            restart_all(cluster);
            let after = agree(cluster, 3);
            if after <= before {
                cluster.expect_index(after, LogIndex(before.0 + 1));
            }
        }
    });
}

/// A server that restarts from a snapshot, and saves its state before it takes another one, still has the snapshot
/// at its next restart. It also keeps its vote (Raft 7, Figure 2).
#[test]
fn snapshot_init() {
    lab("3D", "snapshot initialization after crash").points(1).snapshots().run(|cluster| {
        take_snapshots(cluster);
        restart_all(cluster);
        agree(cluster, 3);
        restart_all(cluster);
        agree(cluster, 3);
        ask_for_a_second_vote(cluster);
        agree(cluster, 3);
    });
}

/// A server misses an election, and then campaigns in the same term, while only a restarted voter can hear it.
fn ask_for_a_second_vote(cluster: &Cluster) {
    let late = cluster.expect_one_leader();
    cluster.crash(late);
    let leader = cluster.expect_one_leader();
    let voter = cluster.all_but(&[late, leader])[0];
    cluster.disconnect(leader);
    restart(cluster, late);
    // The restarts also keep the voter from starting an election itself.
    for _ in 0..15 {
        restart(cluster, voter);
        cluster.sleep(Duration::from_millis(100));
    }
    cluster.connect(leader);
}

/// Makes one server miss some commands in each of thirty rounds; in every third round, it is the leader. In the last
/// two rounds, one with the leader and one with a follower, it misses so many that only a snapshot can help.
fn miss_commands(
    cluster: &Cluster,
    leave: fn(&Cluster, ServerId),
    come_back: fn(&Cluster, ServerId),
) {
    const ROUNDS: usize = 30;
    let mut dice = cluster.dice("snapshots");
    agree(cluster, 3);
    for round in 0..ROUNDS {
        let leader = cluster.expect_one_leader();
        let follower = cluster.after(leader, 1);
        let (victim, other) = if round % 3 == 1 { (leader, follower) } else { (follower, leader) };
        leave(cluster, victim);
        agree(cluster, 2);
        start_some(cluster, other, &mut dice);
        let needs_snapshot = round + 2 >= ROUNDS;
        if needs_snapshot {
            agree_on_many(cluster, 1);
        }
        agree(cluster, 2);
        expect_small_states(cluster);

        let before = snapshots_installed(cluster, victim);
        come_back(cluster, victim);
        agree(cluster, 3);
        let installed = snapshots_installed(cluster, victim) > before;
        cluster.note_premise(installed || !needs_snapshot, "a server needs a snapshot");
    }
}

/// Disconnects a server. If it is the leader, it then accepts commands that will be lost.
fn disconnect(cluster: &Cluster, server: ServerId) {
    cluster.disconnect(server);
    start_stale(cluster, server);
}

/// Crashes a server. If it is the leader, it accepts commands just before the crash, which may be lost.
fn crash(cluster: &Cluster, server: ServerId) {
    start_stale(cluster, server);
    cluster.crash(server);
}

/// Restarts a server that is down, and connects it.
fn restart(cluster: &Cluster, server: ServerId) {
    cluster.restart(server);
    cluster.connect(server);
}

fn restart_all(cluster: &Cluster) {
    for server in cluster.servers() {
        cluster.crash(server);
    }
    for server in cluster.servers() {
        restart(cluster, server);
    }
}

/// Gives a server more commands than there are between two snapshots, without waiting for any of them.
fn start_stale(cluster: &Cluster, server: ServerId) {
    start_many(cluster, server, 12);
}

/// Gives a server a few commands, without waiting for any of them.
fn start_some(cluster: &Cluster, server: ServerId, dice: &mut Rng) {
    start_many(cluster, server, dice.random_range(5..15));
}

fn start_many(cluster: &Cluster, server: ServerId, commands: usize) {
    for _ in 0..commands {
        cluster.start(server, &cluster.command_of(COMMAND));
    }
}

fn agree(cluster: &Cluster, servers: usize) -> LogIndex {
    cluster.expect_agreement_on(&cluster.command_of(COMMAND), servers, AGREEMENT)
}

/// Agrees on enough commands for every server to take a snapshot.
fn take_snapshots(cluster: &Cluster) {
    for _ in 0..12 {
        agree(cluster, 3);
    }
}

/// Agrees on [`MISSED`] commands.
fn agree_on_many(cluster: &Cluster, servers: usize) {
    for _ in 0..MISSED {
        agree(cluster, servers);
    }
}

fn snapshots_installed(cluster: &Cluster, server: ServerId) -> u64 {
    cluster.checker().ask(|history| history.applied.installs(server))
}

/// Expects the saved Raft state of every server to be below [`STATE_LIMIT`], now or within a tenth of a second.
fn expect_small_states(cluster: &Cluster) {
    const MOMENT: Duration = Duration::from_millis(100);
    let deadline = Instant::now() + MOMENT;
    loop {
        let (size, server) = cluster.largest_state();
        if size < STATE_LIMIT {
            cluster.spends("bytes of Raft state", size as u64, STATE_LIMIT as u64);
            return;
        }
        if Instant::now() >= deadline {
            Failure::budget("a log is too long")
                .expected(format!(
                    "less than {STATE_LIMIT} bytes of Raft state, {} after the last command: with a \
                     snapshot every ten commands of {COMMAND} bytes (Raft 7)",
                    span(MOMENT)
                ))
                .observed(format!("{server} has saved {size} bytes, {}", at(labrt::sim::elapsed())))
                .hint("what snapshot() drops, and what is saved then; and that InstallSnapshot keeps later entries only if the entry at its index has its term (Figure 13, rules 6 and 7)")
                .raise();
        }
        cluster.sleep(MOMENT / 10);
    }
}

/// Snapshots of any size, at any distance from the end of the log, change nothing that services apply; and a server
/// that was brought up to date by one can lead (Raft 7).
#[test]
fn generated_runs() {
    let lab = lab("3D", "generated runs").points(3);
    generated::setup(lab, Part::Snapshots, 40)
        .run(|cluster| generated::raft(cluster, Part::Snapshots));
}
