//! The faults that a campaign injects while its clients run operations.

use labrt::channel;
use labrt::rand::Rng;
use labrt::time::{self, Duration};
use labworld::group::driver::{Driver, Every};
use raftapi::ServerId;
use rand::RngExt as _;

use super::{Campaign, KvCluster, is_client};
use crate::fault::Phase;

/// How long all servers are down at the end of a round.
const ALL_DOWN: Duration = Duration::from_secs(1);

/// The timing of partitions. They follow each other back to back and last 1.1 s on average, as in the Go tests.
const PARTITIONS: Every = Every { interval: Duration::ZERO, length: Duration::from_millis(2200) };

const CRASHES: Every =
    Every { interval: Duration::from_millis(650), length: Duration::from_millis(700) };

/// The probability that a server crashes right after it has answered a client.
const CRASH_AFTER_ANSWER: f64 = 0.003;

/// The state shared by the tasks that inject a round's faults.
#[derive(Clone)]
struct Round {
    kv: KvCluster,
    phase: Phase,
    driver: Driver,
    clients: u64,
}

/// Injects one round of the campaign's faults for `length`, then restarts and connects all servers.
pub(super) fn inject(kv: &KvCluster, campaign: Campaign, round: u64, length: Duration) {
    kv.disturb();
    let phase = Phase::default();
    let watched = kv.clone();
    let driver = Driver::new(kv, &phase, move || watched.leader_now().map(|(_, leader)| leader));
    let start = |name: &str, run: fn(&Round, &mut Rng)| {
        let task = Round {
            kv: kv.clone(),
            phase: phase.clone(),
            driver: driver.clone(),
            clients: campaign.clients,
        };
        let mut rng = kv.rng(&format!("{name} in round {round}"));
        phase.start(name, move || run(&task, &mut rng));
    };
    if !campaign.as_in_go {
        start("sleeping client", Round::put_a_client_to_sleep);
    }
    if campaign.partitions {
        start("partitions", |round, rng| round.driver.partitions(PARTITIONS, 1.0 / 3.0, rng));
    }
    if campaign.crashes && !campaign.as_in_go {
        start("crashes", |round, rng| round.driver.crashes(CRASHES, 0.5, rng));
        start("crashes after answers", Round::crash_after_answers);
    }
    time::sleep(length);
    phase.end();
    if campaign.crashes {
        // Crashing every server interrupts all client operations that are in flight.
        kv.servers().for_each(|server| kv.crash(server));
        time::sleep(ALL_DOWN);
    }
    kv.heal();
    for server in kv.servers().filter(|server| !kv.is_up(*server)) {
        kv.start_again(server);
    }
    kv.settle();
}

fn millis(rng: &mut Rng, from: u64, to: u64) -> Duration {
    Duration::from_millis(rng.random_range(from..to))
}

impl Round {
    fn put_a_client_to_sleep(&self, rng: &mut Rng) {
        self.phase.sleep(millis(rng, 0, 2000));
        let sleeper = self.kv.recent_client(self.clients, rng);
        self.kv.world().pause_client(&sleeper);
        self.phase.sleep(millis(rng, 500, 2000));
        sleeper.resume();
    }

    fn crash_after_answers(&self, rng: &mut Rng) {
        let (victims, next) = channel::unbounded::<ServerId>();
        let fate = labrt::rand::stream(&format!("test/crash after answer {}", rng.random::<u64>()));
        let phase = self.phase.clone();
        self.kv.strike_after_replies(victims, fate, CRASH_AFTER_ANSWER, move |reply| {
            !phase.is_over() && is_client(reply.from)
        });
        while !self.phase.is_over() {
            if let Ok(victim) = next.recv_timeout(Duration::from_millis(20))
                && !self.phase.is_over()
                && self.kv.is_up(victim)
            {
                self.kv.crash(victim);
                self.kv.start_again(victim);
            }
        }
    }
}
