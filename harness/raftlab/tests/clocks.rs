//! A clock belongs to the machine: it outlives a restart, and reports list its drift among the faults.

mod common;

use std::path::Path;

use raftlab::net::Service;
use raftlab::test::{Group, ServerId, World, lose_power, scenario, start};
use raftlab::time::{Duration, Instant, SystemTime};

use self::common::run;

const S0: ServerId = ServerId(0);
const S1: ServerId = ServerId(1);
const SECOND: Duration = Duration::from_secs(1);

const OUTLIVED: &str = "the lease has outlived its time";

fn two_servers(world: &World) -> Group {
    start(world, 2, |_, _| Service::new())
}

fn read<T>(servers: &Group, server: ServerId, clock: fn() -> T) -> T {
    servers.node(server).run(clock).expect("it is up")
}

/// Returns how many tenths of a second pass on the server's clock in one second.
fn tenths(servers: &Group, server: ServerId) -> u128 {
    let began = read(servers, server, Instant::now);
    servers.world().sleep(SECOND);
    (read(servers, server, Instant::now) - began).as_millis() / 100
}

#[test]
fn the_rate_survives_every_kind_of_restart() {
    scenario("restarts").default_runs(3).run(|world| {
        let servers = two_servers(world);
        let first = servers.node(S0);
        first.set_clock_rate(1.5);
        servers.restart(S0);
        assert_eq!([tenths(&servers, S0), tenths(&servers, S1)], [15, 10]);
        lose_power(&servers, S0);
        assert_eq!(tenths(&servers, S0), 15);

        servers.crash(S0);
        first.set_clock_rate(0.5);
        servers.restart(S0);
        assert_eq!(tenths(&servers, S0), 5);
        first.set_clock_rate(1.0);
        servers.restart(S0);
        assert_eq!(tenths(&servers, S0), 10);
    });
}

#[test]
fn both_readings_go_on_while_the_server_is_down() {
    scenario("an outage").default_runs(3).run(|world| {
        let servers = two_servers(world);
        let now = || read(&servers, S0, || (Instant::now(), SystemTime::now()));
        let (instant, date) = now();
        servers.node(S0).set_clock_rate(2.0);
        world.sleep(SECOND);
        servers.crash(S0);
        world.sleep(SECOND);
        servers.restart(S0);
        world.sleep(SECOND);
        let passed = [now().0 - instant, now().1.duration_since(date).unwrap()];
        assert_eq!(passed.map(|time| time.as_millis() / 100), [60, 60]);
    });
}

/// It fails only if the slow clock of S0 outlives the restart. The drift of S1 is redundant.
#[test]
#[ignore = "it fails on purpose"]
fn a_lease_on_a_slow_clock() {
    scenario("a lease on a slow clock").run(|world| {
        let servers = two_servers(world);
        servers.node(S1).set_clock_rate(1.25);
        servers.node(S0).set_clock_rate(0.5);
        servers.restart(S0);
        let expires = read(&servers, S0, SystemTime::now) + SECOND;
        world.sleep(SECOND * 3 / 2);
        assert!(read(&servers, S0, SystemTime::now) > expires, "{OUTLIVED}");
    });
}

#[test]
fn a_report_lists_the_drift_that_its_failure_needs() {
    let (passes, report) = run("a_lease_on_a_slow_clock", &[]);
    assert!(!passes && report.contains(OUTLIVED), "{report}");
    assert!(report.contains("the clock of S0 runs at 0.5 times the true rate"), "{report}");
    assert!(!report.contains("the clock of S1"), "{report}");
}

#[test]
fn a_restart_resets_the_clock_only_in_an_older_replay_file() {
    let stored = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../../staff/stored"));
    for (file, resets) in [("clocks-7.replay", true), ("clocks-8.replay", false)] {
        let file = stored.join(file);
        let (_, report) = run("rates", &[("LAB_REPLAY", &file.to_string_lossy())]);
        let rates = if resets { "the rates are [20, 10]" } else { "the rates are [20, 20]" };
        assert!(report.contains(rates) && !report.contains("no longer matches"), "{report}");
    }
}

/// Its failure needs a drift and a restart, but not the pause.
#[test]
#[ignore = "it fails on purpose"]
fn rates() {
    scenario("rates").run(|world| {
        let servers = two_servers(world);
        drop(servers.pause(S1));
        let node = servers.node(S0);
        node.set_clock_rate(2.0);
        let before = tenths(&servers, S0);
        servers.restart(S0);
        let rates = [before, tenths(&servers, S0)];
        assert!(before == 10 || node.is_alive(), "the rates are {rates:?}");
    });
}
