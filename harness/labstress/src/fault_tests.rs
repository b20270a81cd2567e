//! Checks that every fault actually works. Each test is named after a fault, and fails if that fault has no visible
//! effect.

#![expect(non_snake_case, reason = "a test has the name of its fault, for `make dead-faults`")]

use std::collections::BTreeMap;
use std::sync::Arc;

use labrpc::{Bandwidth, Conditions, DelayRange, NetEventKind, Stats};
use labrt::node::Node;
use labrt::sim::{self, Config};
use labrt::time::{self, Duration};
use labtester::choices::{Choices, Subset};
use labtester::cluster::{Boot, Cluster, ServiceKind, Setup};
use labtester::coverage::{Coverage, Situation};
use labtester::effort::Echo;
use labtester::nemesis::Nemesis;
use labworld::World;
use parking_lot::Mutex;
use raftapi::harness::Disk as _;
use raftapi::{LogIndex, ServerId};

use crate::faults::effects::Effects;
use crate::faults::environment::{Environment, Every};
use crate::faults::injector::FaultInjector;
use crate::generated::hurry;

const S0: ServerId = ServerId(0);
const SEEDS: u64 = 3;
const SECOND: Duration = Duration::from_secs(1);
const OFTEN: Every =
    Every { interval: Duration::from_millis(300), length: Duration::from_millis(500) };

fn play(conditions: Conditions, scenario: impl Fn(&Cluster) + Clone + Send + 'static) {
    play_keeping(&Subset::EVERYTHING, conditions, scenario);
}

fn play_keeping(
    kept: &Subset,
    conditions: Conditions,
    scenario: impl Fn(&Cluster) + Clone + Send + 'static,
) {
    for seed in 0..SEEDS {
        let (scenario, kept) = (scenario.clone(), kept.clone());
        let setup = Setup {
            system: labsystem::SYSTEM,
            servers: 3,
            conditions,
            service: ServiceKind::Tester { snapshots: false },
        };
        let outcome = sim::run(Config::with_seed(seed), move || {
            let choices = Arc::new(Choices::new(kept, false));
            let world = World::new(Arc::default(), choices, None);
            let cluster = Cluster::start_in(&world, "", &setup, Boot::of(&setup), Arc::new(()));
            scenario(&cluster);
            cluster.finish();
        });
        if let Err(failure) = outcome.result {
            panic!("seed {seed}: {failure}");
        }
    }
}

/// Starts measuring the longest time that any call, on any link, takes to get from the event `from` to the event `to`.
fn watch_travel(cluster: &Cluster, from: NetEventKind, to: NetEventKind) -> Arc<Mutex<Duration>> {
    let longest = Arc::new(Mutex::new(Duration::ZERO));
    let (begun, travel) = (Mutex::new(BTreeMap::new()), Arc::clone(&longest));
    cluster.network().observe(move |event| {
        let mut begun = begun.lock();
        if event.kind == from {
            begun.insert(event.call, event.at);
        } else if event.kind == to
            && let Some(since) = begun.remove(&event.call)
        {
            let mut longest = longest.lock();
            *longest = (*longest).max(event.at.saturating_sub(since));
        }
    });
    travel
}

fn two(cluster: &Cluster) -> (ServerId, ServerId) {
    let leader = cluster.expect_settled_leader();
    (leader, cluster.after(leader, 1))
}

fn work(cluster: &Cluster, length: Duration) {
    for _ in 0..length.as_millis() / 50 {
        cluster.propose_to_all();
        cluster.sleep(Duration::from_millis(50));
    }
}

/// Submits a command to `leader`, and returns whether all three servers apply it within a second.
fn all_apply(cluster: &Cluster, leader: ServerId) -> bool {
    let index = cluster.propose(leader).map_or(LogIndex(1), |id| id.index);
    cluster.applied_within(index, 3, SECOND)
}

fn restarts(cluster: &Cluster) -> u32 {
    let running = cluster.servers().filter_map(|server| cluster.running(server));
    running.map(|running| running.node.incarnation()).sum()
}

/// Starts a task on each server that wakes every millisecond. Measures the longest time between two wake-ups.
fn watch_gaps(cluster: &Cluster) -> Arc<Mutex<Duration>> {
    let longest = Arc::new(Mutex::new(Duration::ZERO));
    for server in cluster.servers() {
        let gaps = Arc::clone(&longest);
        drop(cluster.node(server).spawn(move || {
            loop {
                let since = sim::elapsed();
                time::sleep(Duration::from_millis(1));
                let mut gaps = gaps.lock();
                *gaps = (*gaps).max(sim::elapsed().saturating_sub(since));
            }
        }));
    }
    longest
}

/// Starts measuring the longest time that S0 takes to save its state.
fn watch_saves(cluster: &Cluster) -> Arc<Mutex<Duration>> {
    let longest = Arc::new(Mutex::new(Duration::ZERO));
    let began = Arc::new(Mutex::new(Duration::ZERO));
    let (begins, takes, disk) = (Arc::clone(&began), Arc::clone(&longest), cluster.persister(S0));
    disk.before_save(move |_| *begins.lock() = sim::elapsed());
    disk.on_save(move |_| {
        let mut takes = takes.lock();
        *takes = (*takes).max(sim::elapsed().saturating_sub(*began.lock()));
    });
    longest
}

fn calm() -> Environment {
    Environment { servers: 3, clocks: vec![1.0; 3], ..Environment::default() }
}

/// Runs `scenario` on a cluster with these faults, and checks that the servers agree on a command afterwards.
fn with_faults(
    environment: Environment,
    scenario: impl Fn(&Cluster, &FaultInjector) + Clone + Send + 'static,
) {
    play(RELIABLE, move |cluster| {
        let injector = FaultInjector::new(cluster, environment.clone());
        scenario(cluster, &injector);
        injector.end();
        cluster.expect_agreement_of(3);
    });
}

fn expect_some(conditions: Conditions, count: fn(Stats) -> u64) {
    play(conditions, move |cluster| {
        work(cluster, 8 * SECOND);
        assert!(count(cluster.stats()) > 0, "no message has this fault");
    });
}

/// Checks that some message takes at least `least` between the events `from` and `to` while a fault is active. `inject`
/// starts the fault, and is passed the leader and a follower.
fn expect_delay<T: 'static>(
    [from, to]: [NetEventKind; 2],
    least: Duration,
    conditions: Conditions,
    inject: fn(&Cluster, ServerId, ServerId) -> T,
) {
    play(conditions, move |cluster| {
        let (leader, other) = two(cluster);
        let travel = watch_travel(cluster, from, to);
        let _fault = inject(cluster, leader, other);
        cluster.sleep(4 * SECOND);
        assert!(*travel.lock() >= least, "no message takes longer");
    });
}

fn expect_out_of_reach<T: 'static>(inject: fn(&Cluster, ServerId) -> T) {
    play(RELIABLE, move |cluster| {
        let (leader, other) = two(cluster);
        let _fault = inject(cluster, other);
        assert!(!all_apply(cluster, leader), "{other} applies a command in spite of the fault");
    });
}

fn expect_strikes(begin: fn(&Cluster) -> Nemesis) {
    play(RELIABLE, move |cluster| {
        let nemesis = begin(cluster);
        work(cluster, 2 * SECOND);
        drop(nemesis);
        cluster.sleep(SECOND);
        assert!(restarts(cluster) > 0, "nobody crashes");
    });
}

/// Checks that the fault injector crashes servers in the situation `what`, and that it counts those crashes.
fn expect_crashes(what: Situation, chance: f64) {
    let environment = Environment { chances: [(what, chance)].into(), ..calm() };
    with_faults(environment, move |cluster, injector| {
        injector.begin();
        work(cluster, 3 * SECOND);
        assert!(restarts(cluster) > 0, "nobody crashes");
        assert!(injector.shared.coverage.count(what) > 0, "it is not counted");
    });
}

/// Injects a fault at every save, and checks that the fault causes a delay. `watch` measures the delay.
fn expect_slow(what: Situation, watch: fn(&Cluster) -> Arc<Mutex<Duration>>) {
    let environment = Environment { chances: [(what, 1.0)].into(), ..calm() };
    with_faults(environment, move |cluster, injector| {
        let longest = watch(cluster);
        injector.begin();
        work(cluster, 3 * SECOND);
        assert!(*longest.lock() > Duration::from_millis(5), "{what:?} delays nothing");
    });
}

/// Checks that the fault injector counts each of these recurring faults. It counts a fault only if the fault had an
/// effect.
fn expect_effects(faults: &'static [Situation]) {
    let recurring = faults.iter().map(|what| (*what, OFTEN)).collect();
    with_faults(Environment { recurring, ..calm() }, move |cluster, injector| {
        injector.begin();
        work(cluster, 4 * SECOND);
        for what in faults {
            assert!(injector.shared.coverage.count(*what) > 0, "{what:?}");
        }
    });
}

/// Declares a test for each `name: expression;` pair.
macro_rules! tests {
    ($($fault:ident: $test:expr;)*) => {
        $(#[test]
        fn $fault() {
            $test;
        })*
    };
}

const REQUESTS: [NetEventKind; 2] = [NetEventKind::RequestSent, NetEventKind::RequestDelivered];
const REPLIES: [NetEventKind; 2] = [NetEventKind::ReplySent, NetEventKind::ReplyDelivered];
const MILLISECOND: Duration = Duration::from_millis(1);
const RELIABLE: Conditions = Conditions::reliable();

tests! {
    RequestLoss: expect_some(Conditions { request_loss: 0.3, ..RELIABLE }, |stats| stats.requests_lost);
    ReplyLoss: expect_some(Conditions { reply_loss: 0.3, ..RELIABLE }, |stats| stats.replies_lost);
    Duplicates: expect_some(RELIABLE.with_duplicates(0.3), |stats| stats.duplicates);
    LateRequests: expect_some(RELIABLE.with_late_requests(0.1), |stats| stats.late_requests);
    LateReplies: expect_some(Conditions { late_reply: 0.1, ..RELIABLE }, |stats| stats.late_replies);
    ExtraRequestDelay: expect_delay(
        REQUESTS,
        20 * MILLISECOND,
        Conditions { extra_request_delay: DelayRange::millis(20, 26), ..RELIABLE },
        |_, _, _| (),
    );
    SlowLinks: expect_delay(
        REQUESTS,
        50 * MILLISECOND,
        RELIABLE.with_slow_links(5 * MILLISECOND),
        |cluster, leader, _| cluster.start(leader, &cluster.command_of(10_000)),
    );
    HoldBackReplies: expect_delay(REPLIES, 200 * MILLISECOND, RELIABLE, |cluster, leader, other| {
        cluster.hold_back_replies(other, leader)
    });
    DelayRequests: expect_delay(REQUESTS, 50 * MILLISECOND, RELIABLE, |cluster, leader, other| {
        cluster.delay_requests(leader, other, DelayRange::millis(50, 60))
    });
    Deafen: expect_out_of_reach(Cluster::lose_requests_to);
    Crash: expect_out_of_reach(Cluster::crash);
    Disconnect: expect_out_of_reach(Cluster::disconnect);
    Partition: expect_out_of_reach(|cluster, other| {
        cluster.split_off(&[other]);
    });
    Stall: expect_out_of_reach(Cluster::stall_service);
    CrashAfterReplies: expect_strikes(|cluster| {
        cluster.crash_after_replies("Raft.AppendEntries", 0.1)
    });
    CrashAtSaves: expect_strikes(|cluster| cluster.crash_at_saves(0.1));
    CrashBeforeSaves: expect_strikes(|cluster| cluster.crash_before_saves(0.1));
    CrashNow: expect_crashes(Situation::CrashesAtSend, 0.05);
    CrashHere: expect_crashes(Situation::CrashesAtApply, 0.1);
    SlowDisk: expect_slow(Situation::SlowDisk, watch_saves);
    SlowSaves: expect_slow(Situation::SlowSaves, watch_gaps);
    Pause: expect_effects(&[Situation::Pauses]);
    OneWay: expect_effects(&[Situation::OneWay]);
    stress_tests_count_what_links_and_services_meet:
        expect_effects(&[Situation::Partitions, Situation::Flaps, Situation::Stalls]);
}

#[test]
fn LongNoPath() {
    play(RELIABLE, |cluster| {
        let end = cluster.network().client_end(&Node::new("somebody"), "nobody");
        let since = sim::elapsed();
        for _ in 0..10 {
            let _ = end.call(&Echo(Vec::new()));
        }
        assert!(
            sim::elapsed().saturating_sub(since) > 2 * SECOND,
            "calls over a dead link fail immediately"
        );
    });
}

#[test]
fn LoseReplies() {
    play(RELIABLE, |cluster| {
        let (leader, other) = two(cluster);
        let _fault = cluster.lose_replies(other, leader);
        cluster.sleep(SECOND);
        assert!(cluster.stats().replies_lost > 0, "no reply is lost");
    });
}

#[test]
fn Drift() {
    with_faults(Environment { clocks: vec![1.5, 1.0, 1.0], ..calm() }, |cluster, injector| {
        let takes = || {
            let since = sim::elapsed();
            cluster.node(S0).run(|| time::sleep(SECOND)).expect("nobody crashes");
            sim::elapsed().saturating_sub(since)
        };
        let accurate = takes();
        let is_fast = || takes() + Duration::from_millis(200) < accurate;
        injector.begin();
        assert!(is_fast(), "the clock of {S0} is accurate");
        cluster.reboot(S0);
        assert!(is_fast(), "the clock of {S0} is accurate after a restart");
    });
}

#[test]
fn a_drift_that_was_removed_does_not_return_with_a_restart() {
    play_keeping(&Subset { faults: Some([].into()), ..Subset::EVERYTHING }, RELIABLE, |cluster| {
        let injector =
            FaultInjector::new(cluster, Environment { clocks: vec![1.5, 1.0, 1.0], ..calm() });
        injector.begin();
        cluster.revive(S0);
        let since = sim::elapsed();
        cluster.node(S0).run(|| time::sleep(SECOND)).expect("nobody crashes");
        assert!(sim::elapsed() >= since + SECOND);
        injector.end();
    });
}

#[test]
fn SlowApplies() {
    with_faults(Environment { slow_applies: true, ..calm() }, |cluster, injector| {
        let (leader, _) = two(cluster);
        injector.begin();
        let last = (0..100).filter_map(|_| cluster.propose(leader)).max();
        let last = last.expect("it leads").index;
        let soon = Duration::from_millis(50);
        assert!(!cluster.applied_within(last, 3, soon), "services apply commands immediately");
    });
}

#[test]
fn HoldService() {
    with_faults(calm(), |cluster, injector| {
        let (leader, _) = two(cluster);
        let held = injector.hold_service(leader);
        let index = cluster.propose(leader).expect("it leads").index;
        assert!(!cluster.applied_within(index, 3, SECOND), "the service of {leader} goes on");
        drop(held);
        assert!(cluster.applied_within(index, 3, SECOND), "the service of {leader} stays held");
    });
}

#[test]
fn StopAtGaps() {
    with_faults(Environment { paused_gap_fraction: 1.0, ..calm() }, |cluster, injector| {
        two(cluster);
        let silence = watch_silence(cluster);
        injector.begin();
        for _ in 0..100 {
            cluster.propose_to_all();
            cluster.sleep(SECOND / 20);
        }
        assert!(*silence.lock() > SECOND / 5, "no task stops");
    });
}

#[test]
fn Hurry() {
    with_faults(Environment { has_pauses: true, ..calm() }, |cluster, _| {
        let follower = cluster.after(cluster.expect_one_leader(), 1);
        let began = sim::elapsed();
        hurry(cluster, follower);
        assert!(cluster.has_called_since(follower, began), "it does not campaign");
        assert!(sim::elapsed() < began + SECOND / 100);
    });
}

/// Starts measuring the longest period without any network activity.
fn watch_silence(cluster: &Cluster) -> Arc<Mutex<Duration>> {
    let longest = Arc::new(Mutex::new(Duration::ZERO));
    let (last, silence) = (Mutex::new(sim::elapsed()), Arc::clone(&longest));
    cluster.network().observe(move |event| {
        let before = std::mem::replace(&mut *last.lock(), event.at);
        let mut silence = silence.lock();
        *silence = event.at.saturating_sub(before).max(*silence);
    });
    longest
}

#[test]
fn a_fault_without_effect_is_not_counted() {
    play(RELIABLE, |cluster| {
        let (leader, other) = two(cluster);
        let counted = [Situation::Partitions, Situation::Pauses, Situation::Stalls];
        let coverage = Arc::new(Coverage::of(&counted));
        let effects = Effects::new(Arc::clone(&coverage));
        effects.watch(cluster);
        coverage.cannot_count(&[Situation::Stalls]);
        coverage.met(Situation::Stalls);
        assert!(all_apply(cluster, leader), "a healthy cluster does not agree");
        effects.count_cut(Situation::Partitions, 0, |from, to| from == other || to == other);
        effects.count_pause(Situation::Pauses, 0, other);
        assert_eq!(coverage.to_string(), "met partitions=0 pauses=0");
    });
}

/// Returns how long a command of 10 kB takes until two servers have applied it, and until all three have.
fn time_to_apply(cluster: &Cluster, leader: ServerId) -> [Duration; 2] {
    let began = sim::elapsed();
    let id = cluster.start(leader, &cluster.command_of(10_000)).expect("it leads");
    [2, 3].map(|servers| {
        cluster.expect_applied(id.index, servers);
        sim::elapsed().saturating_sub(began)
    })
}

#[test]
fn bandwidth_is_limited_until_the_limit_is_lifted_unless_shrinking_omits_it() {
    const TRANSFER: Duration = Duration::from_millis(200);
    let no_faults = Subset { faults: Some([].into()), ..Subset::EVERYTHING };
    for (kept, is_limited) in [(Subset::EVERYTHING, true), (no_faults, false)] {
        play_keeping(&kept, RELIABLE, move |cluster| {
            let ((leader, follower), slow) = (two(cluster), Bandwidth::bytes(50_000));
            let are_slow = || time_to_apply(cluster, leader).map(|time| time >= TRANSFER);

            cluster.world().set_bandwidth(slow);
            assert_eq!(are_slow(), [is_limited; 2]);
            // A link returns to the network's limit, not to none.
            drop(cluster.group().limit_bandwidth(leader, follower, Bandwidth::UNLIMITED));
            assert_eq!(are_slow(), [is_limited; 2]);
            cluster.world().set_bandwidth(Bandwidth::UNLIMITED);

            let limit = cluster.group().limit_bandwidth(leader, follower, slow);
            assert_eq!(are_slow(), [false, is_limited]);
            drop(limit);
            let _other_direction = cluster.group().limit_bandwidth(follower, leader, slow);
            assert_eq!(are_slow(), [false; 2]);
        });
    }
}
