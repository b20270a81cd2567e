//! Test support for Lab 4: a cluster of key/value servers, its clients, and checks on their results.
//!
//! Every client operation is recorded in a history, which is checked for linearizability when the scenario ends. Other
//! properties are checked during the run: a key with a single writer holds the value that was written, operations
//! complete in time, and logs and snapshots stay within their size limits.
//!
//! - [`KvCluster`] extends [`Cluster`] with clients and checks for the service.
//! - [`Client`] wraps a clerk and records its operations.
//! - [`Campaign`] runs rounds of client load with faults, and is used by most scenarios. Implement [`Workload`] to use
//!   it with another service.
//! - [`premises`] defines the coverage conditions: events that must occur for a pass to count.
//! - `scenarios/` contains complete scenarios, and the final checks of the graded tests.

mod arrivals;
mod campaign;
mod client;
mod faults;
mod linearizability;
mod pieces;
pub mod premises;
mod rewrites;
mod scenarios;
mod sizes;

use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use labrpc::NetEventKind;
use labrt::sim;
use labrt::time::Duration;
use linearize::{Budget, Recorder};
use parking_lot::Mutex;
use raftapi::ServerId;

use crate::cluster::{Cluster, ServiceKind};
use crate::report::Failure;
use crate::text::at;

pub use self::linearizability::check_linearizable;
pub use campaign::{Campaign, Workload};
pub use client::{Begun, Client};
pub use labworld::names::is_client;
#[doc(hidden)]
pub use rewrites::rewrites;
pub use scenarios::Incarnations;
use {arrivals::Arrivals, sizes::Sizes};

/// A cluster of key/value servers.
///
/// It creates [`Client`]s, and checks at the end of the scenario that their operations were linearizable. It
/// dereferences to a [`Cluster`], which controls servers and links. Clones are handles to the same cluster.
///
/// ```
/// fn a_write_is_visible_to_other_clients(kv: &labtester::KvCluster) {
///     kv.client().put("colour", "blue");
///     kv.client().expect("colour", "blue");
/// }
/// ```
#[derive(Clone)]
pub struct KvCluster {
    cluster: Cluster,
    shared: Arc<Shared>,
}

struct Shared {
    history: Recorder,
    sizes: Arc<Mutex<Sizes>>,
    requests: Arc<AtomicU64>,
    arrivals: Arc<Arrivals>,
    /// `true` once the scenario has ended and the test's final checks have started.
    scenario_is_over: AtomicBool,
}

impl KvCluster {
    /// Wraps a cluster and starts checking its service. Panics if the cluster does not run a service under test.
    pub fn of(cluster: &Cluster) -> KvCluster {
        let is_kv = matches!(cluster.setup().service, ServiceKind::Kv { .. });
        assert!(is_kv, "`run_kv` needs a test declared with `Lab::kv`");
        let requests = Arc::new(AtomicU64::new(0));
        let arrivals = Arc::new(Arrivals::default());
        let (count, arrived) = (Arc::clone(&requests), Arc::clone(&arrivals));
        cluster.network().observe(move |event| {
            if event.kind == NetEventKind::RequestSent && is_client(event.from) {
                count.fetch_add(1, Ordering::Relaxed);
            } else if event.kind == NetEventKind::RequestDelivered && is_client(event.from) {
                arrived.on_request(event);
            }
        });
        let sizes = sizes::watch(cluster);
        let (history, scenario_is_over) = (Recorder::default(), AtomicBool::new(false));
        let shared = Arc::new(Shared { history, sizes, requests, arrivals, scenario_is_over });
        let kv = KvCluster { cluster: cluster.clone(), shared };
        let checked = kv.clone();
        kv.world().before_failing(move || checked.expect_linearizable());
        kv.world().watch_deadlines();
        cluster.recorder().watch_clients(&kv.shared.history);
        kv
    }

    /// Checks the size of the saved state, and the history of operations. Called at the end of the scenario.
    pub fn finish(&self) {
        self.expect_sizes();
        self.expect_linearizable();
        self.witness_scenario();
    }

    /// Fails the run with `failure`. If the history is not linearizable, reports the linearizability violation instead.
    /// Such a violation is often the root cause: a client that times out may be waiting for data that was lost.
    pub(crate) fn fail(&self, failure: Failure) -> ! {
        self.world().fail(failure)
    }

    /// Checks that the history so far is linearizable: each operation appears to take effect at one instant
    /// between its call and its return.
    pub fn expect_linearizable(&self) {
        self.expect_linearizable_within(Budget::default());
    }

    /// Like [`expect_linearizable`](Self::expect_linearizable), but limits the number of steps that the check may take.
    /// The test fails if the check exceeds this budget.
    pub fn expect_linearizable_within(&self, budget: Budget) {
        check_linearizable(&self.shared.history.history(), budget);
    }

    /// Checks that `value` contains each of the appended strings in `pieces` exactly once, and in the given order. This
    /// shows that each append was executed once, and that a client's appends were executed in the order it sent them.
    pub fn expect_once_and_in_order(&self, value: &str, pieces: impl Iterator<Item = String>) {
        let mut from = 0;
        for piece in pieces {
            let places: Vec<usize> = value.match_indices(&piece).map(|(place, _)| place).collect();
            match places[..] {
                [place] if place >= from => from = place + piece.len(),
                _ => self.fail(misplaced(&piece, places.len(), value)),
            }
        }
    }

    /// Checks that the background operations have not completed yet.
    pub fn expect_under_way<T>(&self, begun: &Begun<T>, what: &str) {
        self.expect_waiting(&begun.task, what);
    }

    /// Like [`expect_under_way`](Self::expect_under_way), for a client of any service.
    #[doc(hidden)]
    pub fn expect_waiting<T>(&self, begun: &labworld::Begun<T>, what: &str) {
        if begun.has_ended() && self.all_faults_applied() {
            let client = begun.client().name();
            let failure = Failure::safety("a minority completed an operation")
                .about(client)
                .expected("no operation completes without a majority (Raft 5.3, 8)")
                .observed(format!(
                    "{what} of {client} had already completed when the test checked {}",
                    at(sim::elapsed())
                ));
            self.fail(failure);
        }
    }

    /// Crashes a server; see [`Cluster::crash`].
    pub fn crash(&self, server: ServerId) {
        self.cluster.crash(server);
        // The result is unused, but calling `is_up` affects scheduling. Without this line, the seeds stored in replay
        // files and tables would produce different runs.
        _ = self.servers().any(|server| self.is_up(server));
    }

    /// Starts a crashed server again, and connects it.
    pub fn start_again(&self, server: ServerId) {
        self.cluster.reboot(server);
    }

    /// Crashes all servers, and starts them again.
    pub(super) fn restart_all(&self) {
        self.servers().for_each(|server| self.crash(server));
        self.servers().for_each(|server| self.start_again(server));
    }

    /// Partitions the servers; see [`Cluster::partition`]. Links between clients and servers are not affected.
    pub fn partition(&self, side_of: impl Fn(ServerId) -> usize) {
        self.cluster.partition(side_of);
    }

    /// Declares that all faults have ended, so that operation timeouts apply from now on.
    ///
    /// # Panics
    ///
    /// Panics if a server is down or disconnected, which indicates a bug in the test.
    pub fn settle(&self) {
        assert!(self.connected().len() == self.len(), "not all servers are connected");
        self.world().settle();
    }

    /// Suspends operation timeouts until [`settle`](Self::settle) is called.
    pub fn disturb(&self) {
        self.world().disturb();
    }

    /// Sets the timeout that applies to operations while there are no faults. Call this only after a leader has been
    /// elected.
    pub fn set_patience(&self, limit: Duration) {
        self.world().set_patience(limit);
    }

    /// Relaxes the limits to match the Go tests. Use this in tests that are named after a Go test.
    ///
    /// An operation may take two minutes, requests are not counted, and the size of the Raft state is checked only
    /// while clients are idle. The test's own time limit must allow for this.
    pub fn use_limits_of_go(&self) {
        self.world().use_deadlines_of_go();
        self.allow_long_logs();
    }
}

impl Deref for KvCluster {
    type Target = Cluster;

    fn deref(&self) -> &Cluster {
        &self.cluster
    }
}

fn misplaced(piece: &str, times: usize, value: &str) -> Failure {
    let what = match times {
        0 => "is not in the value".to_owned(),
        1 => "comes before what the same client appended earlier".to_owned(),
        times => format!("is in the value {times} times"),
    };
    Failure::safety("an append was lost, repeated or misplaced")
        .expected("each append takes effect exactly once, in the order in which the client sent them (Raft 8)")
        .observed(format!("{piece:?} {what}, {}: {value:?}", at(sim::elapsed())))
}
