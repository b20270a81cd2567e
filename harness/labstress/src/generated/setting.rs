//! Derives a generated run's configuration from its seed: cluster size, network, background faults, payload and scenes.

use std::fmt;

use labrpc::{Conditions, DelayRange};
use labrt::rand::Stream;
use labrt::time::Duration;
use labtester::cluster::{ServiceKind, Setup};
use labtester::coverage::Situation;
use rand::RngExt as _;
use rand::rngs::Xoshiro256PlusPlus as Rng;

use super::kind::{Kind, OtherFaults};
use super::scenes::Scene;
use super::stepped::Case;
use super::stepped::election::Scenario;
use crate::faults::environment::{Environment, KV, RAFT};
use crate::faults::injector::Lateness;

/// A part of a lab. A part's generated runs use only the features that the lab has introduced up to and including that
/// part.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    /// Part 3A: elections only, without commands or crashes.
    Elections,
    /// Part 3B: commands are submitted, but servers do not crash.
    Log,
    /// Part 3C: servers also crash and restart.
    Persistence,
    /// A subset of part 3C: only the directed scenarios in which a voter restarts.
    Votes,
    /// Part 3D: servers also take snapshots.
    Snapshots,
    /// Part 4A: the key/value service, without snapshots.
    Service,
    /// Part 4B: the key/value service, with snapshots.
    CompactService,
}

impl Part {
    pub(super) fn has_commands(self) -> bool {
        self != Part::Elections
    }

    pub(super) fn has_crashes(self) -> bool {
        !matches!(self, Part::Elections | Part::Log)
    }

    pub(super) fn is_service(self) -> bool {
        matches!(self, Part::Service | Part::CompactService)
    }

    /// Returns the probability that a task is paused when it wakes up. The probability applies only while a scene is
    /// pausing tasks on the same server.
    ///
    /// The scene needs the rest of the server to keep working. A server with snapshots or a service has more essential
    /// tasks, so the probability is lower in the parts that use either.
    pub(super) fn trapped_wakeups(self) -> f64 {
        if matches!(self, Part::Log | Part::Persistence) { 0.4 } else { 0.08 }
    }

    /// Returns the function that adapts a cluster's setup to a seed. The result must be a function pointer: `Lab` is
    /// `Copy`, so it cannot own a closure that captures `self`.
    pub(super) fn setup_by_seed(self) -> fn(Setup, u64) -> Setup {
        match self {
            Part::Elections => |setup, seed| Part::Elections.setup(&setup, seed),
            Part::Log => |setup, seed| Part::Log.setup(&setup, seed),
            Part::Persistence => |setup, seed| Part::Persistence.setup(&setup, seed),
            Part::Votes => |setup, seed| Part::Votes.setup(&setup, seed),
            Part::Snapshots => |setup, seed| Part::Snapshots.setup(&setup, seed),
            Part::Service => |setup, seed| Part::Service.setup(&setup, seed),
            Part::CompactService => |setup, seed| Part::CompactService.setup(&setup, seed),
        }
    }

    fn setup(self, setup: &Setup, seed: u64) -> Setup {
        let Environment { servers, max_raft_state, .. } = Setting::draw(seed, self).environment;
        let service = if self.is_service() {
            ServiceKind::Kv { max_raft_state }
        } else {
            ServiceKind::Tester { snapshots: self == Part::Snapshots }
        };
        Setup { servers, service, ..*setup }
    }
}

/// The kind of commands, keys and values that a run uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Payload {
    /// Every command or value is short and unique.
    Plain,
    /// Commands, keys and values are often empty, duplicated or unprintable.
    Odd,
    /// One or two commands or values are up to this many bytes long, which exceeds most solutions' batch size limits.
    Large(usize),
    /// The log grows long. One server misses this number of consecutive entries.
    Many(u64),
}

/// What happens to the messages on a link that a scene has cut.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Cuts {
    /// Drops all messages, including those already in flight.
    Hard,
    /// Drops messages that are sent during the cut. Those already in flight still arrive.
    Lossy,
    /// Delays new messages for longer than most elections take.
    Slow,
}

pub(super) struct Setting {
    pub(super) part: Part,
    pub(super) kind: Kind,
    pub(super) environment: Environment,
    pub(super) scenes: Vec<Scene>,
    pub(super) payload: Payload,
    /// `true` if a call over a dead link may hang for seconds.
    pub(super) has_long_delays: bool,
    pub(super) cuts: Cuts,
    pub(super) has_empty_snapshots: bool,
}

/// Returns one of the values, with a probability proportional to its weight.
///
/// # Panics
///
/// If all weights are zero.
pub fn pick<T: Copy>(rng: &mut impl rand::Rng, weighted: &[(u32, T)]) -> T {
    let mut left = rng.random_range(0..weighted.iter().map(|(weight, _)| weight).sum());
    for &(weight, value) in weighted {
        if left < weight {
            return value;
        }
        left -= weight;
    }
    unreachable!("the number is below the sum of the weights")
}

impl Setting {
    /// Derives the setting from the seed.
    ///
    /// All the draws share one random stream, so adding or reordering a draw changes every seed's run. To avoid that,
    /// use a separate stream for any new draw.
    pub(super) fn draw(seed: u64, part: Part) -> Setting {
        if let Some(scenario) = Scenario::of(seed).filter(|_| part == Part::Elections) {
            return Setting::stepped(part, scenario.servers(), Scene::Election(scenario));
        }
        if let Some(case) = Case::of(seed, part) {
            return Setting::stepped(part, case.servers, Scene::Rules(case));
        }
        let rng = &mut Stream::new(seed, "generated/setting").fixed_rng();
        let (kind, payload) = if part.is_service() {
            let payload = payload(part, None, rng);
            (Kind::of_service(payload, rng), payload)
        } else {
            let kind = Kind::of_raft(part, rng);
            (kind, payload(part, Some(kind), rng))
        };
        let is_costly = matches!(kind, Kind::Heavy | Kind::Long);
        let scenes = match kind {
            Kind::Heavy => vec![Scene::Comeback],
            Kind::Long => vec![Scene::Reign, pick(rng, &[(1, Scene::Idle), (2, Scene::Outage)])],
            Kind::Chain => vec![Scene::Chain; 2],
            Kind::Interrupted(_) => vec![Scene::Interruption; 7],
            Kind::Ordinary => scenes(part, rng),
            Kind::Stepped => return Setting::of_short_reigns(part, rng),
        };
        let servers = match kind {
            Kind::Heavy | Kind::Long => pick(rng, &[(1, 2), (5, 3)]),
            Kind::Chain => pick(rng, &[(3, 3), (2, 4), (1, 5)]),
            // Prefer odd cluster sizes. With an even size, any two majorities share at least two servers. If one shared
            // server misbehaves, the other can hide the bug.
            Kind::Interrupted(OtherFaults::None) => pick(rng, &[(5, 3), (1, 4), (5, 5)]),
            Kind::Interrupted(_) => pick(rng, &[(4, 3), (1, 4)]),
            _ => pick(rng, &[(3, 2), (9, 3), (10, 4), (4, 5), (1, 6), (1, 7)]),
        };

        let mut environment = environment(seed, part, servers, kind, rng);
        if matches!(kind, Kind::Chain | Kind::Interrupted(_)) {
            environment.lateness = Lateness::AWAITED;
        }
        limit_faults(&mut environment, part, scenes.contains(&Scene::RandomFaults), rng);
        choose_snapshots(&mut environment, part, rng);
        if matches!(payload, Payload::Large(_)) {
            // Do not duplicate messages. The requests are large, so their duplicates would exhaust the run's memory if
            // a server retries without waiting.
            environment.conditions.duplicate = 0.0;
        }
        if is_costly || kind.is_calm() {
            environment.chances.clear();
            environment.disk_probe_chance = 0.0;
        } else {
            choose_delays(&mut environment, part, rng);
            if part.has_crashes() && rng.random_bool(0.3) {
                environment.crash_between_saves = 0.33;
            }
            if part == Part::Snapshots && rng.random_bool(0.5) {
                environment.slow_snapshots = 0.8;
            }
        }
        if part.is_service() {
            choose_crashes_after_pauses(&mut environment, seed);
        }
        if scenes.contains(&Scene::Interruption) {
            suit_interruptions(&mut environment, kind, rng);
        }
        let slow = if is_costly { 0 } else { 3 };
        let is_heavy = kind == Kind::Heavy;
        Setting {
            part,
            kind,
            environment,
            scenes,
            payload,
            has_long_delays: !is_heavy && !kind.is_calm() && rng.random_bool(0.2),
            cuts: pick(rng, &[(2, Cuts::Hard), (2, Cuts::Lossy), (slow, Cuts::Slow)]),
            has_empty_snapshots: part == Part::Snapshots && !is_heavy && rng.random_bool(0.05),
        }
    }

    /// Returns `true` if commands are small, and every server takes an up-to-date snapshot at least every 10 entries.
    /// These are the conditions in the other 3D tests.
    pub(super) fn keeps_logs_short(&self) -> bool {
        let Environment { snapshots, snapshot_lags, .. } = &self.environment;
        self.payload == Payload::Plain
            && snapshot_lags.is_empty()
            && snapshots
                .as_ref()
                .is_some_and(|intervals| intervals.iter().all(|interval| *interval <= 10))
    }

    /// Returns `true` if the run checks what would be on disk if a server crashed between two back-to-back saves.
    /// Runs that test a service skip this check, because Lab 3 has already tested the underlying Raft.
    pub(super) fn tries_half_steps(&self) -> bool {
        self.environment.disk_probe_chance > 0.0
            || self.kind == Kind::Stepped && self.part.has_crashes()
    }

    fn of_short_reigns(part: Part, rng: &mut Rng) -> Setting {
        // Prefer odd cluster sizes. With four servers, any two majorities share at least two servers. If one shared
        // server misbehaves, the other can hide the bug.
        let servers = pick(rng, &[(5, 3), (1, 4), (4, 5)]);
        let mut setting = Setting::stepped(part, servers, Scene::ShortReigns);
        if part.has_crashes() && rng.random_bool(0.5) {
            setting.environment.crash_between_saves = 0.33;
        }
        setting
    }

    fn stepped(part: Part, servers: usize, scene: Scene) -> Setting {
        Setting {
            part,
            kind: Kind::Stepped,
            environment: Environment {
                servers,
                clocks: vec![1.0; servers],
                has_pauses: true,
                lateness: Lateness::AWAITED,
                // This snapshot interval applies only to the run's final checks. Until then, the scene decides when
                // snapshots are taken.
                snapshots: (part == Part::Snapshots).then(|| vec![10; servers]),
                ..Environment::default()
            },
            scenes: vec![scene],
            payload: Payload::Plain,
            has_long_delays: false,
            cuts: Cuts::Lossy,
            has_empty_snapshots: false,
        }
    }
}

/// Draws the environment of a [`Background`](super::Background).
pub(super) fn background(seed: u64, servers: usize, has_random_faults: bool) -> Environment {
    let rng = &mut Stream::new(seed, "generated/background").fixed_rng();
    let part = Part::Snapshots;
    let mut environment = environment(seed, part, servers, Kind::Chain, rng);
    limit_faults(&mut environment, part, has_random_faults, rng);
    choose_snapshots(&mut environment, part, rng);
    choose_delays(&mut environment, part, rng);
    choose_crashes_after_pauses(&mut environment, seed);
    // Disable durability probes, which start new servers from copies of the disks. A `Background` is used by another
    // lab, and the new servers would lack that lab's configuration.
    environment.disk_probe_chance = 0.0;
    environment
}

/// Draws the cluster and network configuration.
///
/// Generated runs share the stress tests' fault injector, so the random faults and the workload are those of the stress
/// test with the same seed. Callers then [limit](limit_faults) the faults and replace the snapshot settings.
fn environment(seed: u64, part: Part, servers: usize, kind: Kind, rng: &mut Rng) -> Environment {
    Environment {
        servers,
        clocks: vec![1.0; servers],
        conditions: network(part, kind == Kind::Long, rng),
        lateness: Lateness::draw(rng),
        has_pauses: kind.is_hurried(),
        ..Environment::draw(seed, if part.is_service() { KV } else { RAFT })
    }
}

/// Draws the payload. If `kind` is given, the payload is `Large` or `Many` in a `Heavy` run, and `Plain` or `Odd` in
/// any other run.
fn payload(part: Part, kind: Option<Kind>, rng: &mut Rng) -> Payload {
    if !part.has_commands() {
        return Payload::Plain;
    }
    let bytes = pick(rng, &[(3, 70_000), (3, 140_000), (1, 1_100_000)]);
    let many = if part.is_service() { 300 } else { pick(rng, &[(3, 150), (2, 300), (1, 1100)]) };
    let payloads = [
        (66, Payload::Plain),
        (28, Payload::Odd),
        (4, Payload::Large(bytes)),
        (2, Payload::Many(many)),
    ];
    match kind {
        None => pick(rng, &payloads),
        Some(Kind::Heavy) => pick(rng, &payloads[2..]),
        Some(_) => pick(rng, &payloads[..2]),
    }
}

fn scenes(part: Part, rng: &mut Rng) -> Vec<Scene> {
    let comeback = if part.has_commands() { 3 } else { 1 };
    let mix = [(3, Scene::Reign), (comeback, Scene::Comeback)];
    match rng.random_range(0..100) {
        0..25 => vec![Scene::RandomFaults],
        // The next two arms apply only to services. Lab 3 covers the same situations in its `Stepped` and `Interrupted`
        // runs.
        25..55 if part.is_service() => vec![Scene::Reign; rng.random_range(4..10)],
        55..60 if part.is_service() => vec![Scene::Interruption; 2],
        _ => (0..rng.random_range(2..5)).map(|_| pick(rng, &mix)).collect(),
    }
}

/// Draws the network conditions.
///
/// The length of the delays varies too: some bugs need a late message to arrive in the same term, and others need it to
/// arrive after a leader change or a snapshot.
fn network(part: Part, is_long: bool, rng: &mut Rng) -> Conditions {
    let mut conditions = Conditions::reliable();
    let sometimes = |rng: &mut Rng, most: f64| {
        if rng.random_bool(0.4) { rng.random_range(0.05..most) } else { 0.0 }
    };
    let lateness =
        |rng: &mut Rng| DelayRange::millis(0, pick(rng, &[(2, 5), (2, 50), (3, 500), (3, 3000)]));
    if rng.random_bool(0.25) {
        conditions.delay = DelayRange::millis(1, rng.random_range(3..25));
    }
    if rng.random_bool(0.3) {
        conditions.request_loss = rng.random_range(0.0..0.2);
        conditions.reply_loss = rng.random_range(0.0..0.2);
    }
    conditions.duplicate = sometimes(rng, 1.0);
    conditions.duplicate_delay = lateness(rng);
    conditions.late_request = sometimes(rng, 0.3);
    conditions.late_request_delay = lateness(rng);
    // A clerk makes one call at a time, so it would achieve little if most replies were late.
    conditions.late_reply = sometimes(rng, if part.is_service() { 0.2 } else { 0.6 });
    conditions.late_reply_delay = lateness(rng);
    if is_long {
        conditions.duplicate_delay = DelayRange::millis(0, 180_000);
    }
    conditions
}

/// Removes the faults that the lab introduces only after `part`. Also removes many of the remaining faults, because one
/// fault can mask the effect of another.
fn limit_faults(environment: &mut Environment, part: Part, has_random_faults: bool, rng: &mut Rng) {
    let is_taught = |what: Situation| match what {
        Situation::Partitions | Situation::OneWay | Situation::Flaps | Situation::Pauses => true,
        Situation::Stalls | Situation::CallsBack | Situation::LeadersCutOffAtApply => {
            part.has_commands()
        }
        _ => part.has_crashes(),
    };
    environment.recurring.retain(|what, _| has_random_faults && is_taught(*what));
    let share = if has_random_faults { 1.0 } else { pick(rng, &[(1, 0.0), (1, 0.4)]) };
    environment.chances.retain(|what, _| is_taught(*what) && rng.random_bool(share));
    environment.length /= 2;
    // A durability probe restarts a majority from copies of its disks. Service runs need no probes, because Lab 3 has
    // already tested the underlying Raft.
    environment.disk_probe_chance =
        if part.has_crashes() && !part.is_service() { 0.03 } else { 0.0 };
    if !part.has_commands() {
        environment.commands = 0;
    }
}

/// Chooses which of a server's components are slow: its tasks, its disk or its service.
fn choose_delays(environment: &mut Environment, part: Part, rng: &mut Rng) {
    if rng.random_bool(0.45) {
        environment.paused_gap_fraction = rng.random_range(0.08..0.35);
    }
    let slow_disks = if part == Part::Persistence { 0.3 } else { 0.2 };
    if part.has_crashes() && rng.random_bool(slow_disks) {
        environment.chances.insert(Situation::SlowDisk, rng.random_range(0.1..0.9));
        // With a slow disk, a buggy server may reply before it has saved its state. To catch this bug, run more
        // durability probes. A probe restarts a majority of the servers from copies of their disks.
        environment.disk_probe_chance *= 5.0;
    }
    if part.has_commands() && rng.random_bool(0.2) {
        environment.longest_apply =
            Duration::from_millis(pick(rng, &[(1, 20), (1, 200), (1, 1500)]));
    }
}

/// Lab 3 does not need these crashes, since its durability probes examine the disks without stopping a server.
pub(super) fn choose_crashes_after_pauses(environment: &mut Environment, seed: u64) {
    let rng = &mut Stream::new(seed, "generated/crashes after pauses").fixed_rng();
    let has_crashes = environment.paused_gap_fraction > 0.0 && rng.random_bool(0.6);
    environment.crash_after_pauses = if has_crashes { 0.7 } else { 0.0 };
}

fn choose_snapshots(environment: &mut Environment, part: Part, rng: &mut Rng) {
    let servers = 0..environment.servers;
    let interval = |rng: &mut Rng| pick(rng, &[(4, 1), (2, 2), (2, 3), (2, 5), (2, 10), (1, 100)]);
    let intervals = servers.clone().map(|_| interval(rng)).collect();
    environment.snapshots = (part == Part::Snapshots).then_some(intervals);
    if part == Part::Snapshots && rng.random_bool(0.3) {
        environment.snapshot_lags = servers.map(|_| rng.random_range(0..5)).collect();
    }
    let limit = pick(rng, &[(3, 200), (3, 500), (3, 1000), (1, 4000)]);
    environment.max_raft_state = (part == Part::CompactService).then_some(limit);
}

/// Removes or reduces the background faults that would interfere with the interruption scenes.
fn suit_interruptions(environment: &mut Environment, kind: Kind, rng: &mut Rng) {
    // The scenes interrupt a message exchange midway. On a lossy network, an exchange seldom gets that far.
    if matches!(kind, Kind::Interrupted(OtherFaults::None | OtherFaults::StoppedTasks)) {
        environment.conditions = Conditions::reliable();
    }
    // The scenes either hold back messages or pause specific tasks. If they hold back messages, disable random task
    // pauses. Otherwise, make random pauses rare.
    let holds_messages = matches!(kind, Kind::Interrupted(OtherFaults::None | OtherFaults::Usual));
    environment.paused_gap_fraction = if holds_messages { 0.0 } else { 0.02 };
    // Usually take a snapshot after every applied entry. A scene can then control where a server's log begins by
    // stalling that server's service.
    if holds_messages
        && let Some(intervals) = &mut environment.snapshots
        && rng.random_bool(0.8)
    {
        intervals.fill(1);
        environment.snapshot_lags.clear();
    }
}

/// Summarizes the setting for a student whose run failed. `LAB_LOG=test` prints the whole environment.
impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let environment = &self.environment;
        let mut scenes: Vec<String> = self.scenes.iter().map(ToString::to_string).collect();
        scenes.dedup();
        write!(f, "a generated run of {} servers: {}", environment.servers, scenes.join(", "))?;
        let what = if self.part.is_service() { "keys and values" } else { "commands" };
        match self.payload {
            Payload::Plain => {}
            Payload::Odd => write!(f, "; {what} may be empty, equal or not printable")?,
            Payload::Large(bytes) => write!(f, "; {what} have up to {bytes} bytes")?,
            Payload::Many(count) => write!(f, "; a server misses {count} entries")?,
        }
        if self.has_empty_snapshots {
            write!(f, "; snapshots have no bytes")?;
        }
        if !environment.snapshot_lags.is_empty() {
            write!(f, "; snapshot() may be called with an earlier index")?;
        }
        if self.kind.is_hurried() {
            write!(f, "; clocks jump ahead, so timeouts expire early")?;
        }
        if environment.paused_gap_fraction > 0.0 {
            write!(f, "; tasks are paused between critical sections")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn settings(part: Part) -> impl Iterator<Item = Setting> {
        (0..300).map(move |seed| Setting::draw(seed, part))
    }

    #[test]
    fn every_part_has_every_size_and_every_kind_of_late_message() {
        use Part::{CompactService, Elections, Log, Persistence, Service, Snapshots};
        for part in [Elections, Log, Persistence, Snapshots, Service, CompactService] {
            let sizes: BTreeSet<usize> =
                settings(part).map(|setting| setting.environment.servers).collect();
            assert_eq!(sizes, (2..=7).collect(), "{part:?}");
            let has = |share: fn(Conditions) -> f64| {
                settings(part).any(|setting| share(setting.environment.conditions) > 0.0)
            };
            assert!(
                has(|network| network.duplicate)
                    && has(|network| network.late_request)
                    && has(|network| network.late_reply)
            );
        }
    }

    #[test]
    fn a_part_uses_no_features_of_later_parts() {
        for setting in settings(Part::Elections).chain(settings(Part::Log)) {
            let Environment { recurring, chances, snapshots, disk_probe_chance, .. } =
                setting.environment;
            let faults = format!("{recurring:?} {chances:?}");
            assert!(!faults.contains("Crash") && !faults.contains("Slow"), "{faults}");
            assert!(snapshots.is_none() && disk_probe_chance == 0.0);
        }
        assert!(
            settings(Part::Service).all(|setting| setting.environment.max_raft_state.is_none())
        );
    }
}
