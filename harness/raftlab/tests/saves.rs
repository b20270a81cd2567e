//! By default, a scenario finds a send before a save, and a missing directory sync. The report says what was lost.

mod common;

use std::collections::BTreeSet;
use std::sync::Arc;

use raftlab::boot::SnapshotWrite;
use raftlab::codec::{from_bytes, to_bytes};
use raftlab::fs::{self, File, Volume};
use raftlab::net::{Rpc, Service};
use raftlab::test::{Group, ServerId, World, lose_power, scenario, start, start_with_env};
use raftlab::{sync::Mutex, thread, time::Duration};

use self::common::run;

const S0: ServerId = ServerId(0);

#[derive(serde::Serialize, serde::Deserialize)]
struct Number(u64);

impl Rpc for Number {
    const METHOD: &'static str = "Number";
    type Reply = ();
}

fn announce<G>(world: &World, saves_first: bool, crash: fn(&Group, f64) -> G) {
    let all = Arc::new(Mutex::new(BTreeSet::new()));
    let heard = Arc::clone(&all);
    let servers = start_with_env(world, 2, move |env| {
        thread::spawn(move || {
            while env.me == ServerId(0) {
                thread::sleep(Duration::from_millis(3));
                let n = from_bytes::<u64>(&env.persister.read_raft_state()).unwrap_or(0) + 1;
                if saves_first {
                    env.persister.save(to_bytes(&n), SnapshotWrite::Keep);
                }
                env.peers[1].send(&Number(n));
                if !saves_first {
                    env.persister.save(to_bytes(&n), SnapshotWrite::Keep);
                }
            }
        });
        let heard = Arc::clone(&heard);
        Service::new().on(move |Number(n)| assert!(heard.lock().insert(n), "a number is reused"))
    });
    let _crashes = crash(&servers, 0.2);
    world.sleep(Duration::from_millis(300));
    assert!(all.lock().len() > 30, "a lost save is never retried successfully");
}

#[test]
fn only_a_server_that_sends_first_fails() {
    for crash in [Group::crash_at_saves, Group::crash_before_saves] {
        scenario("sends first")
            .expect_failure("a number is reused", move |world| announce(world, false, crash));
        scenario("saves first").run(move |world| announce(world, true, crash));
    }
}

#[test]
#[ignore = "it fails on purpose"]
fn sends_first() {
    scenario("sends first").run(|world| announce(world, false, Group::crash_at_saves));
}

/// Calls `disturb` while a server that saves as it starts crashes at its saves. Returns `true` if it answers afterwards.
fn answers_after(world: &World, disturb: fn(&Group)) -> bool {
    let server = start_with_env(world, 1, |env| {
        env.persister.save(vec![1], SnapshotWrite::Keep);
        thread::spawn(move || {
            loop {
                thread::sleep(Duration::from_millis(1));
                env.persister.save(vec![2], SnapshotWrite::Keep);
            }
        });
        Service::new().on(|Number(_)| ())
    });
    let crashes = server.crash_at_saves(0.5);
    disturb(&server);
    world.sleep(Duration::from_millis(20));
    drop(crashes);
    world.sleep(Duration::from_millis(20));
    world.client().end("S0").call(&Number(0)).is_ok()
}

#[test]
fn a_server_that_crashes_at_a_save_is_restarted() {
    let disturbances: [fn(&Group); 4] = [
        |_| (),
        |server| server.reboot(S0),
        |server| {
            let _crashes = server.crash_before_saves(0.3);
            server.world().sleep(Duration::from_millis(20));
        },
        |server| {
            server.disconnect(S0);
            server.world().sleep(Duration::from_millis(20));
            assert!(!server.is_reachable(S0));
            server.connect(S0);
        },
    ];
    for disturb in disturbances {
        scenario("saves as it starts").run(move |world| assert!(answers_after(world, disturb)));
    }
}

#[test]
fn a_server_that_the_scenario_crashes_stays_down() {
    scenario("stays down").run(|world| {
        let restart_and_crash = |server: &Group| {
            server.restart(S0);
            server.crash(S0);
        };
        assert!(!answers_after(world, restart_and_crash));
    });
}

fn create_a_file(world: &World) {
    let servers = start(world, 1, |_, _| {
        Service::new().on(|Number(n)| {
            assert!((0..n).all(|n| fs::metadata(n.to_string()).is_ok()), "a file is lost");
            File::create(n.to_string()).and_then(|file| file.sync_all()).expect("no disk faults");
        })
    });
    let server = world.client().end("S0");
    for n in 0..10 {
        assert_eq!(server.call(&Number(n)), Ok(()));
        lose_power(&servers, S0);
    }
}

#[test]
#[ignore = "it fails on purpose"]
fn syncs_no_directory() {
    scenario("no directory sync").run(create_a_file);
}

#[test]
fn a_failure_says_what_was_lost_and_offers_no_opt_out() {
    let (save, name) = ("crashed just before a save", "a power loss undid");
    for (test, lost, kept) in [("sends_first", save, name), ("syncs_no_directory", name, save)] {
        let (_, report) = run(test, &[]);
        assert!(report.contains(lost) && !report.contains(kept), "{report}");
        assert!(!report.contains("crash_after_saves") && !report.contains("ext4"), "{report}");
    }

    scenario("after saves").run(|world| announce(world, false, Group::crash_after_saves));
    scenario("ext4").run(|world| {
        Volume::assume_ext4_directories();
        create_a_file(world);
    });
}

#[test]
fn a_replay_file_of_an_earlier_release_keeps_its_rules() {
    let file = format!("{}/saves.replay", env!("CARGO_TARGET_TMPDIR"));
    for test in ["sends_first", "syncs_no_directory"] {
        for version in [2, 6, 7] {
            let text = format!("version {version}\ntest {test}\nseed 1\nfault all\ncommand all");
            std::fs::write(&file, text).unwrap();
            let (passes, printed) = run(test, &[("LAB_REPLAY", &file)]);
            assert_eq!(passes, version < 7, "{printed}");
        }
    }
}
