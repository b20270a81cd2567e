//! A server appends 0, 1, 2, ... to its log, and loses power ten times. `cargo test -- --ignored` runs it without the sync.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use raftlab::net::Service;
use raftlab::rand::RngExt as _;
use raftlab::test::{ServerId, World, lose_power, scenario, start};
use raftlab::{channel, thread, time::Duration};
use write_ahead_log::Log;

#[test]
fn appended_entries_survive() {
    scenario("appended entries survive").run(|world| story(world, true));
}

#[test]
#[ignore = "it fails, to show a report"]
fn a_log_without_its_sync() {
    scenario("a log without its sync").ignored().run(|world| story(world, false));
}

fn story(world: &World, syncs: bool) {
    let appended = Arc::new(AtomicU64::new(0));
    let (recovers, recoveries) = channel::unbounded();
    let server = start(world, 1, move |_, _| {
        let (mut log, appended) = (Log::open("log", syncs).unwrap(), appended.clone());
        recovers.send((log.entries().to_vec(), appended.load(Relaxed))).unwrap();
        thread::spawn(move || {
            for entry in log.entries().len() as u64.. {
                log.append(entry).unwrap();
                appended.store(entry + 1, Relaxed);
                thread::sleep(Duration::from_millis(2));
            }
        });
        Service::new()
    });

    let mut dice = world.dice("faults");
    for _ in 0..10 {
        world.sleep(Duration::from_micros(dice.random_range(0..20_000)));
        lose_power(&server, ServerId(0));
    }
    for (found, appended) in recoveries.try_iter() {
        let count = found.len() as u64;
        assert!(count >= appended, "S0 has appended {appended} entries, but recovers {count}");
        assert_eq!(found, Vec::from_iter(0..count));
    }
}
