//! Load tests, in which clients run operations while faults are injected, and the results are checked after each round.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use labrecord::raft::titles;
use labrpc::Conditions;
use labrt::rand::Rng;
use labrt::time::{self, Duration};
use rand::RngExt as _;

use super::{Begun, Client, KvCluster, faults};
use crate::report::Failure;
use crate::text::span;

/// The number of rounds, as in the Go tests.
const ROUNDS: u64 = 3;

/// The length of the fault-free phase at the start of a round.
const CALM: Duration = Duration::from_secs(1);
/// The length of a round's main phase, in which faults are injected.
const LOAD: Duration = Duration::from_secs(4);
/// How long clients keep running after a round's faults have ended.
const AFTERWARDS: Duration = Duration::from_secs(1);

/// A client's longest pause between two bursts of operations.
const PAUSE: Duration = Duration::from_millis(200);

/// The minimum number of operations that each client must complete in a round without faults. This amounts to one
/// operation every 240 ms, including the client's pauses.
const FEWEST: u64 = 25;

/// A load test in which clients run operations while faults are injected, by default for three rounds of six seconds.
///
/// By default clients share keys, so each sees the others' writes. Operations are in flight whenever a server crashes
/// or a link breaks, and all of them must complete soon after the faults end. Some clerks are replaced by new ones, and
/// one client at a time is paused, possibly in the middle of an operation.
///
/// ```
/// use labtester::kv::{Campaign, KvCluster};
///
/// fn five_clients_survive_faults(kv: &KvCluster) {
///     Campaign::of(5).crashes().partitions().run(kv);
/// }
/// ```
#[derive(Debug, Clone, Copy)]
#[must_use = "a campaign does nothing until you call `run`"]
#[expect(clippy::struct_excessive_bools, reason = "each is an option of its own")]
pub struct Campaign {
    pub(super) clients: u64,
    rounds: u64,
    own_keys: bool,
    checks_logs: bool,
    pub(super) crashes: bool,
    pub(super) partitions: bool,
    pub(super) as_in_go: bool,
}

impl Campaign {
    /// Creates a campaign with `clients` clients, shared keys and no faults.
    pub const fn of(clients: u64) -> Campaign {
        Campaign {
            clients,
            rounds: ROUNDS,
            own_keys: false,
            checks_logs: true,
            crashes: false,
            partitions: false,
            as_in_go: false,
        }
    }

    /// Sets the number of rounds.
    pub const fn rounds(self, rounds: u64) -> Campaign {
        Campaign { rounds, ..self }
    }

    /// Gives each client a separate key, so that it can predict the result of every get.
    pub const fn own_keys(self) -> Campaign {
        Campaign { own_keys: true, ..self }
    }

    /// Enables crashes. Servers crash one at a time under load, sometimes just after answering a client, and the leader
    /// crashes more often than the others. At the end of each round, all servers are down for a second.
    pub const fn crashes(self) -> Campaign {
        Campaign { crashes: true, ..self }
    }

    /// Enables partitions. The servers are split into two random groups, which change about once a second. One
    /// partition in three is chosen to put the leader in the minority.
    pub const fn partitions(self) -> Campaign {
        Campaign { partitions: true, ..self }
    }

    /// Limits the faults to those in MIT's Go tests. Clients are never paused, and servers crash all at once rather
    /// than one at a time.
    pub const fn as_in_go(self) -> Campaign {
        Campaign { as_in_go: true, ..self }
    }

    /// Skips the check that the logs are short after each round. Raft may keep its latest entries, so that check is
    /// fair only if those are small compared with `max_raft_state`.
    #[doc(hidden)]
    pub const fn with_long_logs(self) -> Campaign {
        Campaign { checks_logs: false, ..self }
    }

    /// Runs the campaign with the default workload, in which clients call `get`, `put` and `append`.
    pub fn run(self, kv: &KvCluster) {
        let reader = kv.expect_prompt_answers();
        if !self.is_calm(kv) {
            kv.set_patience(labworld::client::PATIENCE);
        }
        self.run_workload(kv, &mut Appends { campaign: self, reader });
    }

    /// Runs the campaign with a custom workload, for any service. [`own_keys`](Self::own_keys) has no effect.
    pub fn run_workload(self, kv: &KvCluster, workload: &mut impl Workload) {
        for round in 0..self.rounds {
            let stop = Arc::new(AtomicBool::new(false));
            let start = |n| {
                let rng = kv.rng(&format!("client {n} in round {round}"));
                workload.start(kv, n, Arc::clone(&stop), rng)
            };
            let workers = (0..self.clients).map(start).collect();

            kv.sleep(CALM);
            if self.has_no_faults() {
                kv.sleep(LOAD);
            } else {
                faults::inject(kv, self, round, LOAD);
            }
            kv.sleep(AFTERWARDS);

            stop.store(true, Ordering::Relaxed);
            workload.finish(kv, workers);
            if self.checks_logs {
                kv.expect_short_logs_at_rest();
            }
        }
    }

    /// Returns `true` if several clients can write to the same key, so that their writes race.
    pub const fn has_races(self) -> bool {
        self.clients > 1 && !self.own_keys
    }

    const fn has_no_faults(self) -> bool {
        !self.crashes && !self.partitions
    }

    /// Returns `true` if the campaign injects no faults and the network is reliable.
    fn is_calm(self, kv: &KvCluster) -> bool {
        self.has_no_faults() && kv.setup().conditions == Conditions::reliable()
    }

    /// Returns the number of keys to use. If `own_keys` is set, there is one key per client. Otherwise there is one key
    /// for every three clients, so clients share keys.
    fn keys(self) -> u64 {
        if self.own_keys { self.clients } else { self.clients.div_ceil(3) }
    }
}

/// The operations that the clients of a [`Campaign`] perform.
pub trait Workload {
    /// A handle to a running client.
    type Worker;

    /// Starts the client with this number for one round. The client must keep working until `stop` is set.
    ///
    /// This must create a new client rather than reuse an existing one. When the campaign pauses a client, it picks one
    /// of the most recently created clients.
    fn start(
        &mut self,
        kv: &KvCluster,
        number: u64,
        stop: Arc<AtomicBool>,
        rng: Rng,
    ) -> Self::Worker;

    /// Waits for a round's clients to finish, and checks their results. The faults have ended when this is called.
    fn finish(&mut self, kv: &KvCluster, workers: Vec<Self::Worker>);
}

/// The workload of parts 4A and 4B.
struct Appends {
    campaign: Campaign,
    /// The client that reads the keys after each round.
    reader: Client,
}

impl Workload for Appends {
    /// A client's background task. With `own_keys`, it returns the final value of the client's key.
    type Worker = Begun<String>;

    fn start(
        &mut self,
        kv: &KvCluster,
        number: u64,
        stop: Arc<AtomicBool>,
        mut rng: Rng,
    ) -> Begun<String> {
        let campaign = self.campaign;
        // A test that uses the deadlines of MIT's Go tests does not require a minimum number of operations. Its clients
        // can therefore pause for longer.
        let longest_pause = if kv.world().has_deadlines_of_go() { 2 * PAUSE } else { PAUSE };
        kv.client().begin(move |client| {
            if campaign.own_keys {
                work_on_own_key(client, &number.to_string(), &stop, &mut rng)
            } else {
                work_on_shared_keys(client, campaign.keys(), longest_pause, &stop, &mut rng)
            }
        })
    }

    fn finish(&mut self, kv: &KvCluster, workers: Vec<Begun<String>>) {
        let Appends { campaign, reader } = self;
        for (n, worker) in (0..).zip(workers) {
            let done = worker.operations();
            let client = worker.client().to_owned();
            let last = worker.wait();
            if campaign.is_calm(kv) && done < FEWEST && !kv.world().has_deadlines_of_go() {
                Failure::liveness(titles::LITTLE_PROGRESS)
                    .expected(format!(
                        "on a healthy cluster each client completes at least {FEWEST} operations in {}",
                        span(CALM + LOAD + AFTERWARDS)
                    ))
                    .observed(format!("{client} completed only {done}"))
                    .about(&client)
                    .raise();
            }
            if campaign.own_keys {
                reader.expect(&n.to_string(), &last);
            }
        }
        if !campaign.own_keys {
            for key in 0..campaign.keys() {
                reader.get(&key.to_string());
            }
        }
    }
}

/// Writes and reads a key that no other client writes, checking each result. Returns the final value.
fn work_on_own_key(client: &mut Client, key: &str, stop: &AtomicBool, rng: &mut Rng) -> String {
    let mut last = String::new();
    client.put(key, "");
    for j in (0..).take_while(|_| !stop.load(Ordering::Relaxed)) {
        if rng.random_bool(0.5) {
            let value = format!("{}.{j} ", client.name());
            client.append(key, &value);
            last.push_str(&value);
        } else {
            client.expect(key, &last);
        }
        pause(rng, 0.25, PAUSE);
    }
    last
}

/// Reads and writes keys that are shared with other clients. The results are checked later, for linearizability.
fn work_on_shared_keys(
    client: &mut Client,
    keys: u64,
    longest_pause: Duration,
    stop: &AtomicBool,
    rng: &mut Rng,
) -> String {
    for j in (0..).take_while(|_| !stop.load(Ordering::Relaxed)) {
        let key = rng.random_range(0..keys).to_string();
        let value = format!("{}.{j} ", client.name());
        match rng.random_range(0..100) {
            0..45 => client.append(&key, &value),
            45..50 => client.put(&key, &value),
            _ => drop(client.get(&key)),
        }
        if rng.random_bool(0.01) {
            client.take_new_clerk();
        }
        pause(rng, if keys > 2 { 0.6 } else { 0.35 }, longest_pause);
    }
    String::new()
}

/// Sleeps briefly with the given probability, so that operations come in bursts. With many clients and a healthy
/// cluster, this gives a few hundred operations a second.
fn pause(rng: &mut Rng, probability: f64, longest: Duration) {
    if rng.random_bool(probability) {
        time::sleep(rng.random_range(Duration::ZERO..longest));
    }
}
