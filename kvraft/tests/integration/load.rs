//! Large values, on links and disks whose time depends on the number of bytes. The labs do not demand this.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::thread::{self, sleep};
use std::time::Duration;

use super::cluster::{Cluster, millis, on_seeds};
use kvraft::KvServer;
use labrpc::Conditions;
use raft::Term;
use raft::harness::{Device as _, Write};

type Kv = Cluster<KvServer>;

const MEGABYTE: usize = 1_000_000;

/// The links between servers carry 10 MB a second.
const LINK_TIME_PER_KILOBYTE: Duration = Duration::from_micros(100);

/// The disks write 50 MB a second.
const DISK_TIME_PER_BYTE: Duration = Duration::from_nanos(20);

/// Starts three servers with slow links and disks. Also returns the number of bytes that the leader writes.
fn slow_cluster(max_raft_state: Option<usize>) -> (Kv, Arc<AtomicUsize>) {
    let cluster = Kv::of(3, max_raft_state);
    let slow = Conditions::reliable().with_slow_links(LINK_TIME_PER_KILOBYTE);
    let leader = cluster.expect_leader();
    let written = Arc::<AtomicUsize>::default();
    for server in cluster.all() {
        for peer in cluster.all() {
            let (from, to) = (format!("S{server}"), format!("S{peer}"));
            cluster.network.set_link_conditions(&from, &to, Some(slow));
        }
        let counter = if server == leader { Arc::clone(&written) } else { Arc::default() };
        let prepared = AtomicUsize::new(0);
        cluster.disks[server].on_write(move |write| {
            let bytes = bytes_of(write, &prepared);
            counter.fetch_add(bytes, Relaxed);
            sleep(DISK_TIME_PER_BYTE * u32::try_from(bytes).unwrap());
        });
    }
    (cluster, written)
}

/// Returns how many bytes a write takes. `prepared` is the address of the snapshot that is on the disk already.
fn bytes_of(write: Write<'_>, prepared: &AtomicUsize) -> usize {
    match write {
        Write::Whole { raft_state, snapshot } => {
            let unwritten = snapshot.filter(|new| new.as_ptr().addr() != prepared.load(Relaxed));
            raft_state.len() + unwritten.map_or(0, |snapshot| snapshot.len())
        }
        Write::Appended { head, tail, .. } => head.len() + tail.len(),
        Write::Prepared(snapshot) => {
            prepared.store(snapshot.as_ptr().addr(), Relaxed);
            snapshot.len()
        }
        other => panic!("the model of the disk lacks {other:?}"),
    }
}

/// Lets clients put values of a megabyte at the same time, each value under a key of its own.
fn put_megabytes(cluster: &Kv, clients: usize, puts: usize) {
    let client = |client| {
        let mut clerk = cluster.clerk();
        thread::spawn(move || {
            for put in 0..puts {
                clerk.put(&format!("{client}.{put}"), &"x".repeat(MEGABYTE));
            }
        })
    };
    for task in (0..clients).map(client).collect::<Vec<_>>() {
        task.join().unwrap();
    }
}

fn newest_term(cluster: &Kv) -> Term {
    let terms = cluster.all().into_iter().map(|server| cluster.server(server).raft().get_state().0);
    terms.max().unwrap()
}

/// Twelve megabytes are what three servers of `raftd` let in at a time. In one request they would take longer than
/// an election timeout, and be sent again with every heartbeat.
#[test]
fn large_values_are_sent_and_written_once_without_an_election() {
    on_seeds(1, || {
        let (cluster, written) = slow_cluster(None);
        let (term, leader) = (newest_term(&cluster), format!("S{}", cluster.expect_leader()));
        let sent = Arc::<AtomicUsize>::default();
        let counter = Arc::clone(&sent);
        cluster.network.intercept(move |message| {
            if message.from == leader {
                counter.fetch_add(message.bytes.len(), Relaxed);
            }
            labrpc::Decision::Default
        });
        put_megabytes(&cluster, 12, 2);
        assert_eq!(newest_term(&cluster), term, "the load has caused an election");
        // A clerk that has waited for long may get its put into the log a second time.
        assert!(sent.load(Relaxed) < 2 * 30 * MEGABYTE, "{sent:?} bytes were sent");
        assert!(written.load(Relaxed) < 30 * MEGABYTE, "{written:?} bytes were written");
    });
}

/// Writing or sending a snapshot of 40 MB takes longer than an election timeout.
#[test]
fn a_large_snapshot_is_taken_and_installed_without_an_election() {
    on_seeds(1, || {
        let (mut cluster, _) = slow_cluster(Some(8 * MEGABYTE));
        let (term, leader) = (newest_term(&cluster), cluster.expect_leader());
        let follower = (leader + 1) % 3;
        cluster.crash(follower);
        put_megabytes(&cluster, 1, 50);
        sleep(millis(2000));
        assert!(cluster.disks[leader].snapshot_size() > 40 * MEGABYTE);

        let before = cluster.network.stats().bytes;
        cluster.start(follower);
        sleep(millis(10_000));
        let applied = |server| cluster.server(server).raft().view().unwrap().last_applied;
        assert_eq!(applied(follower), applied(leader));
        assert_eq!(newest_term(&cluster), term, "a snapshot has caused an election");
        let sent = cluster.network.stats().bytes - before;
        assert!(sent < 51 * MEGABYTE as u64, "{sent} bytes were sent");
    });
}
