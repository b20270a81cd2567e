//! The order in which readers and writers acquire a `RwLock`. `labrt/tests/mistakes.rs` checks the deadlock reports.

use std::sync::Arc;

use super::{MS, OnDrop, for_many_seeds, hold, join_all, on_both_engines, spawn_all};
use labrt::node::Node;
use labrt::sim::{self, Config, FailureKind, run};
use labrt::sync::RwLock;
use labrt::thread::{self, JoinHandle};
use labrt::time::sleep;

/// Spawns a task that increments the value, and returns once it waits for the lock, which must be held for reading.
fn queue_writer(node: &Node, lock: &Arc<RwLock<u32>>) -> JoinHandle<()> {
    let written = lock.clone();
    let writer = node.spawn(move || *written.write() += 1);
    sleep(MS);
    // On the real engine, `Debug` shows whether `parking_lot` would admit a reader.
    while !sim::active() && !format!("{lock:?}").contains("<locked>") {
        sleep(MS);
    }
    writer
}

fn spawn_reader(lock: &Arc<RwLock<u32>>) -> JoinHandle<u32> {
    let lock = lock.clone();
    thread::spawn(move || *lock.read())
}

#[test]
fn readers_share_the_lock_while_no_writer_waits() {
    on_both_engines(|| {
        let lock = Arc::new(RwLock::new(7));
        let (first, second) = (lock.read(), lock.read());
        assert_eq!(spawn_reader(&lock).join().unwrap(), 7);
        assert_eq!(*first, *second);
    });
}

#[test]
fn a_waiting_writer_blocks_new_readers() {
    on_both_engines(|| {
        let lock = Arc::new(RwLock::new(0));
        let guard = lock.read();
        queue_writer(&Node::current(), &lock);
        let readers = vec![spawn_reader(&lock), spawn_reader(&lock)];
        sleep(25 * MS); // a writer on the real engine checks for a kill in this time
        drop(guard);
        assert_eq!(*lock.read(), 1);
        assert_eq!(join_all(readers), [1, 1]);
    });
}

#[test]
fn readers_are_admitted_again_when_the_waiting_writer_is_killed() {
    on_both_engines(|| {
        let (node, lock) = (Node::new("S1"), Arc::new(RwLock::new(0)));
        let _guard = lock.read();
        queue_writer(&node, &lock);
        let reader = spawn_reader(&lock);
        sleep(MS);
        node.kill();
        assert_eq!(reader.join().unwrap(), 0);
    });
}

#[test]
fn a_writer_that_is_killed_after_it_was_woken_blocks_nobody() {
    for_many_seeds(|| {
        let (node, lock) = (Node::new("S1"), Arc::new(RwLock::new(0)));
        let guard = lock.read();
        queue_writer(&node, &lock);
        queue_writer(&Node::current(), &lock);
        let reader = spawn_reader(&lock);
        node.pause();
        drop(guard);
        sleep(MS);
        node.kill();
        assert_eq!(reader.join().unwrap(), 1);
    });
}

/// Overlapping readers do not starve a writer, and writers that lock again immediately do not starve a reader.
#[test]
fn nobody_starves() {
    on_both_engines(|| {
        let lock = Arc::new(RwLock::new(false));
        let shared = lock.clone();
        let readers = spawn_all(2, move |_| {
            loop {
                let is_done = shared.read();
                if *is_done {
                    return;
                }
                sleep(MS);
            }
        });
        let shared = lock.clone();
        let writer = thread::spawn(move || {
            loop {
                let is_done = shared.write();
                if *is_done {
                    return;
                }
                sleep(MS);
            }
        });
        sleep(3 * MS);
        assert!(!*lock.read());
        *lock.write() = true;
        join_all(readers);
        writer.join().unwrap();
    });
}

#[test]
fn a_recursive_read_deadlocks_exactly_if_a_writer_arrives_in_between() {
    let program = |delay| {
        move || {
            let lock = Arc::new(RwLock::new(0));
            let written = lock.clone();
            let _first = lock.read();
            thread::spawn(move || {
                sleep(delay);
                *written.write() += 1;
            });
            sleep(2 * MS);
            let _second = lock.read();
        }
    };
    for_many_seeds(program(3 * MS));
    for seed in 0..20 {
        let failure = run(Config::with_seed(seed), program(MS)).result.unwrap_err();
        assert_eq!(failure.kind, FailureKind::Deadlock);
    }
}

/// Neither of them can wait, and the value is consistent while only readers hold the lock.
#[test]
fn observations_and_destructors_read_despite_a_waiting_writer() {
    let scenario = |looks| {
        move || {
            let (node, lock) = (Node::new("S1"), Arc::new(RwLock::new(0)));
            let read = lock.clone();
            hold(&node, OnDrop(move || assert_eq!(*read.read(), 0)));
            let guard = lock.read();
            let writer = queue_writer(&Node::current(), &lock);
            if looks {
                assert_eq!(sim::observe(|| *lock.read()), Some(0));
                assert_eq!(sim::observe(|| *lock.write()), None);
            }
            node.kill();
            drop(guard);
            writer.join().unwrap();
        }
    };
    for_many_seeds(scenario(true));
    let [observed, plain] = [true, false].map(|looks| run(Config::with_seed(1), scenario(looks)));
    assert_eq!(observed.report, plain.report);
}
