//! Faults that are injected while clients run operations.

use labrt::channel;
use labrt::rand::Rng;
use labrt::time::{self, Duration};
use raftapi::ServerId;
use rand::RngExt as _;

use super::{Campaign, KvCluster, is_client};
use crate::fault::Phase;

/// How long all servers are down at the end of a round.
const ALL_DOWN: Duration = Duration::from_secs(1);

/// The probability that a server crashes right after it has answered a client.
const CRASH_AFTER_ANSWER: f64 = 0.003;

/// What the tasks that inject the faults of a round need.
#[derive(Clone)]
struct Round {
    kv: KvCluster,
    phase: Phase,
    clients: u64,
}

/// Injects the faults of a round of this campaign for `length`, then restarts and connects all servers.
pub(super) fn inject(kv: &KvCluster, campaign: Campaign, round: u64, length: Duration) {
    kv.disturb();
    let phase = Phase::default();
    let start = |name: &str, run: fn(&Round, &mut Rng)| {
        let task = Round { kv: kv.clone(), phase: phase.clone(), clients: campaign.clients };
        let mut dice = kv.dice(&format!("{name} in round {round}"));
        phase.start(name, move || run(&task, &mut dice));
    };
    start("sleeping client", Round::put_a_client_to_sleep);
    if campaign.partitions {
        start("partitions", Round::partition_servers);
    }
    if campaign.crashes {
        start("crashes", Round::crash_one_at_a_time);
        start("crashes after answers", Round::crash_after_answers);
    }
    time::sleep(length);
    phase.end();
    if campaign.crashes {
        // This interrupts everything that clients have in flight.
        kv.servers().for_each(|server| kv.crash(server));
        time::sleep(ALL_DOWN);
    }
    kv.heal();
    for server in kv.servers().filter(|server| !kv.is_up(*server)) {
        kv.start_again(server);
    }
    kv.settle();
}

fn millis(dice: &mut Rng, from: u64, to: u64) -> Duration {
    Duration::from_millis(dice.random_range(from..to))
}

impl Round {
    fn partition_servers(&self, dice: &mut Rng) {
        let all = self.kv.len();
        while !self.phase.is_over() {
            let mut sides: Vec<usize> =
                self.kv.servers().map(|_| dice.random_range(0..2)).collect();
            if dice.random_bool(1.0 / 3.0)
                && let Some((_, leader)) = self.kv.leader_now()
            {
                sides.fill(0);
                sides[leader.0] = 1;
                let (companions, first) =
                    (dice.random_range(0..(all - 1) / 2), dice.random_range(0..all));
                for n in 0..companions {
                    sides[self.kv.after(leader, 1 + (first + n) % (all - 1)).0] = 1;
                }
            }
            self.kv.partition(|server| sides[server.0]);
            self.phase.sleep(millis(dice, 1000, 1200));
        }
    }

    fn put_a_client_to_sleep(&self, dice: &mut Rng) {
        self.phase.sleep(millis(dice, 0, 2000));
        let sleeper = self.kv.recent_client(self.clients, dice);
        sleeper.pause();
        self.phase.sleep(millis(dice, 500, 2000));
        sleeper.resume();
    }

    fn crash_one_at_a_time(&self, dice: &mut Rng) {
        while self.phase.sleep(millis(dice, 300, 1000)) {
            let anybody = ServerId(dice.random_range(0..self.kv.len()));
            let leader = self.kv.leader_now().filter(|_| dice.random_bool(0.5));
            let victim = leader.map_or(anybody, |(_, leader)| leader);
            let away = if dice.random_bool(0.3) { Duration::ZERO } else { millis(dice, 1, 1000) };
            self.crash_for(victim, away);
        }
    }

    fn crash_after_answers(&self, dice: &mut Rng) {
        let (victims, next) = channel::unbounded::<ServerId>();
        let fate =
            labrt::rand::stream(&format!("test/crash after answer {}", dice.random::<u64>()));
        let phase = self.phase.clone();
        self.kv.strike_after_replies(victims, fate, CRASH_AFTER_ANSWER, move |reply| {
            !phase.is_over() && is_client(reply.from)
        });
        while !self.phase.is_over() {
            if let Ok(victim) = next.recv_timeout(Duration::from_millis(20))
                && !self.phase.is_over()
            {
                self.crash_for(victim, Duration::ZERO);
            }
        }
    }

    fn crash_for(&self, victim: ServerId, away: Duration) {
        if self.kv.is_up(victim) {
            self.kv.crash(victim);
            if away.is_zero() || self.phase.sleep(away) {
                self.kv.start_again(victim);
            }
        }
    }
}
