//! Derives a stress test's environment from the seed: cluster size, network conditions, server faults and workload.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;

use labrpc::{Conditions, DelayRange};
use labrt::rand::Stream;
use labrt::time::Duration;
use labtester::cluster::{ServiceKind, Setup};
use labtester::coverage::Situation;
use labtester::system::System;
pub(crate) use labworld::group::driver::Every;
use rand::RngExt as _;
use rand::rngs::Xoshiro256PlusPlus as Rng;

use super::injector::Lateness;

/// The names of the stress tests.
pub(crate) const RAFT: &str = "raft";
pub(crate) const KV: &str = "kv";

/// The maximum duration of a slow save.
pub(super) const SLOW_SAVE: Duration = Duration::from_millis(30);

/// How long a slow service takes per entry. A backlog of a few hundred entries is enough to make requests time out.
pub(super) const SLOW_APPLY: Duration = Duration::from_millis(1);

/// The longest time for which a server is isolated after being the first to apply an entry.
pub(super) const CUT_OFF: Duration = Duration::from_secs(1);

/// The settings that the seed chooses for a whole run.
///
/// Each fault is absent in about half of all environments, because one fault can hide the effect of another.
#[derive(Debug, Clone, Default)]
pub(crate) struct Environment {
    pub(crate) servers: usize,
    pub(crate) conditions: Conditions,
    pub(crate) lateness: Lateness,
    /// Faults that recur on a timer, independently of events.
    pub(crate) recurring: BTreeMap<Situation, Every>,
    /// The probability of each fault that is triggered by an event, such as a save. A fault with no entry never occurs.
    pub(crate) chances: BTreeMap<Situation, f64>,
    /// The probability that a randomly timed crash targets the leader.
    pub(crate) crash_leader: f64,
    /// The probability that a partition leaves the leader alone or on the smaller side. One-way link faults target the
    /// leader with the same probability.
    pub(crate) isolate_leader: f64,
    /// The fraction of gaps at which tasks may be paused. A *gap* is a place in the solution's code between two
    /// critical sections. Zero disables these pauses.
    pub(crate) paused_gap_fraction: f64,
    /// A part of the path of the source files in which tasks are paused, if not those of `raft` and `kvraft`.
    pub(crate) paused_sources: Option<&'static str>,
    /// The probability that a server crashes right after a paused task has resumed and saved.
    pub(crate) crash_after_pauses: f64,
    pub(crate) slow_applies: bool,
    /// A service is occasionally delayed while it handles an apply message. This is the longest such delay. Zero
    /// disables these delays.
    pub(crate) longest_apply: Duration,
    /// The rate of each server's clock; 1.0 is accurate.
    pub(crate) clocks: Vec<f64>,
    /// Each server's snapshot interval, in entries, or `None` for no snapshots.
    pub(crate) snapshots: Option<Vec<u64>>,
    /// For each server, the number of entries by which its snapshots lag behind the last applied entry. Empty if no
    /// server's snapshots lag.
    pub(crate) snapshot_lags: Vec<u64>,
    /// The probability that a newly applied entry triggers a durability probe. A probe restarts a majority of the
    /// servers from copies of their disks.
    pub(crate) disk_probe_chance: f64,
    /// The fraction of snapshots that are delayed, so that heartbeats can overtake them.
    pub(crate) slow_snapshots: f64,
    /// The probability that a server crashes between two back-to-back saves. This is the initial value: the crash
    /// becomes less likely with each such pair of saves.
    pub(crate) crash_between_saves: f64,
    /// `true` if the scenario pauses servers or advances their clocks directly, rather than through the fault injector.
    pub(crate) has_pauses: bool,
    /// The size limit for the saved Raft state, in bytes, or `None` for no limit (Lab 4 only).
    pub(crate) max_raft_state: Option<usize>,
    /// The size of a command or value, in bytes.
    pub(crate) command_bytes: usize,
    /// The total number of commands that all clients together may submit. It is lower when commands are large.
    pub(crate) commands: u64,
    pub(crate) burst: u64,
    /// The mean time that a client waits between two bursts of commands.
    pub(crate) between_bursts: Duration,
    pub(crate) clients: u64,
    /// `true` if commands go to every server that believes it is the leader, rather than only to the newest leader.
    pub(crate) all_leaders: bool,
    /// How long faults are injected.
    pub(crate) length: Duration,
}

impl Environment {
    /// Derives the environment from the seed.
    ///
    /// The settings are drawn from one random stream, so reordering the draws changes the run of every seed. Draw any
    /// new setting from a separate stream, as is done for `slow_applies`.
    ///
    /// The graded tests' generated runs also start from this environment, and override only some of its settings.
    pub(crate) fn draw(seed: u64, campaign: &str) -> Environment {
        let rng = &mut Stream::new(seed, &format!("torture/{campaign}/environment")).fixed_rng();
        let mut drawn = Environment {
            servers: [3, 3, 5, 5, 7][rng.random_range(0..5)],
            conditions: network(rng),
            disk_probe_chance: 0.12,
            ..Environment::default()
        };
        drawn.recurs(rng, Situation::CrashesAnyTime, 0.6, 200..2000, 1..1500);
        drawn.crash_leader = rng.random_range(0.0..0.8);
        drawn.occurs(rng, Situation::CrashesAtSave, 0.5, 0.01..0.1);
        drawn.occurs(rng, Situation::CrashesAtSend, 0.5, 0.002..0.02);
        drawn.occurs(rng, Situation::CrashesAtReply, 0.5, 0.002..0.03);
        drawn.occurs(rng, Situation::CrashesAtApply, 0.5, 0.005..0.05);
        drawn.occurs(rng, Situation::CrashesAtInstall, 0.5, 0.05..0.5);
        drawn.occurs(rng, Situation::CrashesAtFirstApply, 0.5, 0.02..0.2);
        drawn.recurs(rng, Situation::Partitions, 0.5, 300..2000, 100..2500);
        drawn.isolate_leader = rng.random_range(0.0..0.8);
        drawn.recurs(rng, Situation::OneWay, 0.35, 300..2000, 100..1500);
        drawn.recurs(rng, Situation::Flaps, 0.3, 20..400, 10..300);
        drawn.recurs(rng, Situation::Pauses, 0.35, 300..2000, 5..1200);
        drawn.recurs(rng, Situation::Stalls, 0.25, 300..2000, 10..1000);
        if rng.random_bool(0.25) {
            drawn.chances.insert(Situation::SlowSaves, rng.random_range(0.02..0.3));
        }
        let drifts = rng.random_bool(0.35);
        let mut clock = |_| if drifts { rng.random_range(0.6..1.5) } else { 1.0 };
        drawn.clocks = (0..drawn.servers).map(&mut clock).collect();
        drawn.snapshots = rng.random_bool(0.7).then(|| {
            let mut interval = || match rng.random_range(0..4) {
                0 => 1,
                1 => rng.random_range(2..6),
                2 => rng.random_range(6..30),
                _ => 10,
            };
            (0..drawn.servers).map(|_| interval()).collect()
        });
        drawn.max_raft_state = [None, Some(1000), Some(1000), Some(4000)][rng.random_range(0..4)];
        drawn.command_bytes = [0, 0, 40, 400, 4000][rng.random_range(0..5)];
        let is_kv = campaign == KV;
        if is_kv {
            // This test runs the student's key/value service, which builds its own commands and takes its own
            // snapshots. The tester also cannot stall that service.
            drawn.snapshots = None;
            drawn.command_bytes = 0;
            drawn.recurring.remove(&Situation::Stalls);
        } else {
            drawn.max_raft_state = None;
        }
        drawn.commands = if drawn.command_bytes > 1000 { 100 } else { 400 };
        drawn.burst = [1, 1, 3, 10, 30][rng.random_range(0..5)];
        drawn.between_bursts = Duration::from_millis(rng.random_range(5..400));
        drawn.clients = rng.random_range(1..5);
        drawn.all_leaders = rng.random_bool(0.7);
        drawn.length = Duration::from_millis(rng.random_range(3000..9000));
        drawn.occurs(rng, Situation::SlowDisk, 0.25, 0.02..0.3);
        drawn.occurs(rng, Situation::CrashesInSave, 0.5, 0.05..0.3);
        drawn.occurs(rng, Situation::LeadersCrashAtInstall, 0.5, 0.05..0.5);
        drawn.occurs(rng, Situation::LeadersCutOffAtApply, 0.35, 0.01..0.1);
        drawn.occurs(rng, Situation::CallsBack, 0.3, 0.05..0.5);
        drawn.occurs(rng, Situation::CrashesAtVote, 0.4, 0.05..0.5);
        let slow_links = [0, 10, 50, 100][rng.random_range(0..4)];
        if rng.random_bool(0.4) {
            drawn.conditions.per_kilobyte = Duration::from_micros(slow_links);
        }
        if !drawn.chances.contains_key(&Situation::SlowDisk) {
            drawn.chances.remove(&Situation::CrashesInSave);
        }
        if is_kv {
            drawn.suit_clients(rng);
        }
        // Only the key/value stress test sets `slow_applies`. The Raft stress test has `Situation::Stalls` instead,
        // which holds up the service for longer.
        let applies = &mut Stream::new(seed, &format!("torture/{campaign}/applies")).fixed_rng();
        drawn.slow_applies = is_kv && applies.random_bool(0.3);
        drawn
    }

    /// Enables a recurring fault with the given probability. The fault's interval and length are drawn from the given
    /// ranges, which are in milliseconds.
    fn recurs(
        &mut self,
        rng: &mut Rng,
        what: Situation,
        probability: f64,
        interval: Range<u64>,
        length: Range<u64>,
    ) {
        let interval = Duration::from_millis(rng.random_range(interval));
        let length = Duration::from_millis(rng.random_range(length));
        if rng.random_bool(probability) {
            self.recurring.insert(what, Every { interval, length });
        }
    }

    fn occurs(&mut self, rng: &mut Rng, what: Situation, probability: f64, range: Range<f64>) {
        let chance = sometimes(rng, probability, range);
        if chance > 0.0 {
            self.chances.insert(what, chance);
        }
    }

    pub(super) fn chance(&self, what: Situation) -> f64 {
        self.chances.get(&what).copied().unwrap_or(0.0)
    }

    /// Softens the faults for key/value clients. A clerk makes one call at a time and waits for it indefinitely, so few
    /// operations would complete under the faults of the Raft stress test.
    fn suit_clients(&mut self, rng: &mut Rng) {
        self.chances.remove(&Situation::CallsBack);
        self.conditions.late_reply /= 10.0;
        self.conditions.late_reply_delay = DelayRange::millis(100, rng.random_range(300..2000));
        if rng.random_bool(0.6) {
            self.recurring.retain(|_, every| {
                every.interval *= 3;
                rng.random_bool(0.4)
            });
        }
        // Sometimes use so many clients that an isolated leader collects ten or more entries that no other server has.
        if rng.random_bool(0.25) {
            self.clients = rng.random_range(12..20);
        }
        let bytes = [0, 0, 40, if self.max_raft_state == Some(1000) { 80 } else { 400 }];
        self.command_bytes = bytes[rng.random_range(0..bytes.len())];
    }

    pub(super) fn clocks_are_right(&self) -> bool {
        self.clocks.iter().all(|rate| (rate - 1.0).abs() < f64::EPSILON)
    }
}

pub(crate) fn setup(system: System, seed: u64, campaign: &str) -> Setup {
    let Environment { servers, snapshots, max_raft_state, .. } = Environment::draw(seed, campaign);
    let service = match campaign {
        KV => ServiceKind::Kv { max_raft_state },
        _ => ServiceKind::Tester { snapshots: snapshots.is_some() },
    };
    Setup { system, servers, conditions: Conditions::reliable(), service }
}

fn network(rng: &mut Rng) -> Conditions {
    let delay = match rng.random_range(0..5) {
        0 | 1 => DelayRange::micros(100, 500),
        // With nearly equal delays, candidates that start together split the vote.
        2 => {
            let least = rng.random_range(5..60);
            DelayRange::millis(least, least + 2)
        }
        3 => DelayRange::millis(1, rng.random_range(5..50)),
        _ => DelayRange::millis(0, rng.random_range(50..200)),
    };
    let loss = |rng: &mut Rng| sometimes(rng, 0.5, 0.02..0.3);
    let far = |rng: &mut Rng, from| DelayRange::millis(from, from + rng.random_range(300..6000));
    Conditions {
        delay,
        extra_request_delay: DelayRange::millis(0, [0, 0, 26, 100][rng.random_range(0..4)]),
        request_loss: loss(rng),
        duplicate: sometimes(rng, 0.5, 0.02..0.3),
        duplicate_delay: far(rng, 0),
        late_request: sometimes(rng, 0.5, 0.02..0.2),
        late_request_delay: far(rng, 100),
        reply_loss: loss(rng),
        late_reply: sometimes(rng, 0.5, 0.05..0.6),
        late_reply_delay: far(rng, 100),
        ..Conditions::reliable()
    }
}

fn sometimes(rng: &mut Rng, probability: f64, range: Range<f64>) -> f64 {
    let value = rng.random_range(range);
    if rng.random_bool(probability) { value } else { 0.0 }
}

impl fmt::Display for Environment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let c = &self.conditions;
        let millis = |range: DelayRange| format!("{:?} to {:?}", range.min, range.max);
        let share = |share: f64, text: &str| {
            (share > 0.0).then(|| format!("{text} {:.1} %", 100.0 * share))
        };
        let chance = |what, text| share(self.chance(what), text);
        let often = |what, text| self.recurring.get(&what).map(|every| format!("{text} {every}"));
        let leader = |what, text, share: f64| {
            self.recurring.get(&what).map(|_| format!("{text} {:.0} %", 100.0 * share))
        };
        let network = [
            Some(format!("messages take {}", millis(c.delay))),
            (c.extra_request_delay.max > Duration::ZERO)
                .then(|| format!("requests take an extra {}", millis(c.extra_request_delay))),
            (c.per_kilobyte > Duration::ZERO)
                .then(|| format!("{:?} per 1,000 bytes", c.per_kilobyte)),
            share(self.slow_snapshots, "slow snapshots"),
            share(c.request_loss, "requests lost"),
            share(c.reply_loss, "replies lost"),
            share(
                c.duplicate,
                &format!("requests duplicated after {}:", millis(c.duplicate_delay)),
            ),
            share(
                c.late_request,
                &format!("requests delayed by {}:", millis(c.late_request_delay)),
            ),
            share(c.late_reply, &format!("replies delayed by {}:", millis(c.late_reply_delay))),
        ];
        let crashes = [
            often(Situation::CrashesAnyTime, "any time"),
            leader(Situation::CrashesAnyTime, "the leader", self.crash_leader),
            chance(Situation::CrashesAtSave, "after a save"),
            share(self.crash_between_saves, "between two saves, initially"),
            chance(Situation::CrashesAtSend, "after a send"),
            chance(Situation::CrashesAtReply, "when a reply arrives"),
            chance(Situation::CrashesAtVote, "when the first reply in a term arrives"),
            chance(Situation::CrashesAtApply, "before a command is applied"),
            chance(Situation::CrashesAtInstall, "before a snapshot is installed"),
            chance(Situation::CrashesAtFirstApply, "after a first apply"),
            chance(Situation::CrashesInSave, "during a slow save"),
            chance(
                Situation::LeadersCrashAtInstall,
                "the leader when a follower installs a snapshot",
            ),
        ];
        let links = [
            often(Situation::Partitions, "partitions"),
            leader(Situation::Partitions, "leader in the minority", self.isolate_leader),
            often(Situation::OneWay, "one-way links"),
            often(Situation::Flaps, "flapping"),
            chance(Situation::LeadersCutOffAtApply, "cut off after a first apply"),
        ];
        let clocks = self.clocks.iter().map(|rate| format!("{rate:.2}")).collect::<Vec<_>>();
        let servers = [
            often(Situation::Pauses, "pauses"),
            often(Situation::Stalls, "services stall"),
            share(self.paused_gap_fraction, "tasks pause between critical sections"),
            share(self.crash_after_pauses, "a server crashes once a paused task has saved"),
            chance(Situation::SlowSaves, "slow saves"),
            chance(Situation::SlowDisk, "saves wait for the disk"),
            chance(Situation::CallsBack, "services call back"),
            self.slow_applies.then(|| format!("services take {SLOW_APPLY:?} per entry")),
            (!self.clocks_are_right()).then(|| format!("clocks run at {}", clocks.join(" "))),
            self.max_raft_state.map(|limit| format!("Raft state within {limit} bytes")),
            self.snapshots.as_ref().map(|every| format!("snapshots after {every:?} entries")),
        ];
        let load = [
            Some(format!("{} clients, bursts of {}", self.clients, self.burst)),
            Some(format!("every {} ms", self.between_bursts.as_millis())),
            (self.command_bytes > 0).then(|| format!("{} bytes each", self.command_bytes)),
            Some(format!("to {} leader", if self.all_leaders { "every" } else { "the newest" })),
        ];
        write!(f, "{} servers, faults for {} ms", self.servers, self.length.as_millis())?;
        let lines: [(&str, &[Option<String>]); 5] = [
            ("network", &network),
            ("crashes", &crashes),
            ("links", &links),
            ("servers", &servers),
            ("load", &load),
        ];
        for (name, parts) in lines {
            let parts: Vec<&str> = parts.iter().flatten().map(String::as_str).collect();
            if !parts.is_empty() {
                write!(f, "\n             {name:<10} {}", parts.join(", "))?;
            }
        }
        Ok(())
    }
}
