//! Locks and condition variables, and the main guarantee of the crate: the same seed gives the same run.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use super::{MS, at_most, for_many_seeds, join_all, on_both_engines, spawn_all};
use labrt::node::Node;
use labrt::rand::{rng, stream};
use labrt::sim::{Config, Preempt, check_determinism, run};
use labrt::sync::{Condvar, Mutex, RwLock};
use labrt::{channel, event, sim, thread, time};
use rand::RngExt as _;

#[test]
fn locks_exclude_other_tasks() {
    on_both_engines(|| {
        let locks = Arc::new((Mutex::new(0), RwLock::new(0)));
        let shared = locks.clone();
        join_all(spawn_all(5, move |_| {
            for _ in 0..5 {
                let mut total = shared.0.lock();
                let before = *total;
                thread::yield_now();
                *total = before + 1;
                drop(total);

                let total = shared.1.read();
                let before = *total;
                thread::yield_now();
                assert_eq!(*total, before);
                drop(total);

                let mut total = shared.1.write();
                let before = *total;
                thread::yield_now();
                *total = before + 1;
            }
        }));
        assert_eq!((*locks.0.lock(), *locks.1.read()), (25, 25));
        assert!(locks.0.try_lock().is_some());
    });
}

/// On the real engine, a task may find its ticket before it waits, so a notification may wake fewer tasks.
#[test]
fn a_condvar_wakes_one_or_all() {
    on_both_engines(|| {
        let pair = Arc::new((Mutex::new(0), Condvar::new()));
        let waited = pair.clone();
        let waiters = spawn_all(4, move |_| {
            let mut tickets = waited.0.lock();
            waited.1.wait_while(&mut tickets, |tickets| *tickets == 0);
            *tickets -= 1;
        });
        time::sleep(MS);
        *pair.0.lock() += 1;
        assert!(pair.1.notify_one() || !sim::active());
        let finished = || waiters.iter().filter(|waiter| waiter.is_finished()).count();
        while finished() == 0 {
            time::sleep(MS);
        }
        assert_eq!(finished(), 1);
        *pair.0.lock() += 3;
        assert!(pair.1.notify_all() == 3 || !sim::active());
        join_all(waiters);
        assert!(!pair.1.notify_one());
    });
}

#[test]
fn a_condvar_respects_its_timeout() {
    on_both_engines(|| {
        let (mutex, condvar) = (Mutex::new(()), Condvar::new());
        let mut guard = mutex.lock();
        let began = time::Instant::now();
        assert!(condvar.wait_for(&mut guard, 5 * MS).timed_out());
        assert!(condvar.wait_until(&mut guard, began + 8 * MS).timed_out());
        assert!(condvar.wait_while_for(&mut guard, |()| true, 2 * MS).timed_out());
        let waited = began.elapsed();
        assert!((10 * MS..at_most(11 * MS)).contains(&waited), "{waited:?}");
    });
}

#[test]
fn wait_while_for_checks_its_condition_after_the_timeout() {
    on_both_engines(|| {
        let mut answers = [true, false].into_iter();
        let condition = |(): &mut ()| answers.next().unwrap();
        let result = Condvar::new().wait_while_for(&mut Mutex::new(()).lock(), condition, MS);
        assert!(!result.timed_out());
    });
}

/// Each notification that reports a woken task ends exactly one wait, even if it races with the timeout.
#[test]
fn a_wait_either_times_out_or_counts_as_notified() {
    on_both_engines(|| {
        let condvar = Arc::new(Condvar::new());
        let waited = condvar.clone();
        let waiter = thread::spawn(move || {
            let mutex = Mutex::new(());
            (0..10)
                .filter(|n| !waited.wait_for(&mut mutex.lock(), *n * MS / 50).timed_out())
                .count()
        });
        let mut woken = 0;
        while !waiter.is_finished() {
            woken += usize::from(condvar.notify_one());
            time::sleep(MS / 10);
        }
        assert_eq!(waiter.join().unwrap(), woken);
    });
}

#[test]
fn a_killed_task_no_longer_waits_on_a_condvar() {
    on_both_engines(|| {
        let (node, pair) = (Node::new("S1"), Arc::new((Mutex::new(false), Condvar::new())));
        let waited = pair.clone();
        let waiter = node.spawn(move || {
            let mut waits = waited.0.lock();
            *waits = true;
            waited.1.wait(&mut waits);
        });
        while !*pair.0.lock() {
            time::sleep(MS);
        }
        node.kill();
        waiter.join().unwrap_err();
        // With a waiter left, using another mutex would panic.
        assert!(pair.1.wait_for(&mut Mutex::new(()).lock(), MS).timed_out());
        assert_eq!(pair.1.notify_all(), 0);
    });
}

#[test]
fn waitables_are_counted_until_dropped() {
    let count = || sim::waitables().unwrap();
    let outcome = run(Config::with_seed(1), move || {
        let before = count();
        let (channel, condvar) = (channel::bounded::<()>(1), Condvar::new());
        assert_eq!(count(), before + 1); // no task has waited on the condition variable yet
        for _ in 0..2 {
            // Each wait may use a different mutex.
            condvar.wait_for(&mut Mutex::new(()).lock(), MS);
            assert_eq!(count(), before + 2);
        }
        let clone = channel.clone();
        drop(channel);
        assert_eq!(count(), before + 2);
        drop((clone, condvar));
        assert_eq!(count(), before);
    });
    outcome.result.unwrap();
    assert_eq!(sim::waitables(), None);
}

/// Does a little of everything that could make runs differ.
fn busy() -> u64 {
    let (send, receive) = channel::bounded(2);
    let lock = Arc::new(Mutex::new(0_u64));
    for n in 0..5_u64 {
        let (send, lock) = (send.clone(), lock.clone());
        thread::spawn(move || {
            for _ in 0..10 {
                time::sleep(Duration::from_micros(rng().random_range(0..2000)));
                *lock.lock() ^= rng().random::<u64>() >> n;
                send.send(n).expect("the receiver is there to the end");
            }
        });
    }
    drop(send);
    let order = receive.iter().fold(0_u64, |sum, n| sum.wrapping_mul(7).wrapping_add(n));
    sim::mix_trace(order);
    let locked = *lock.lock();
    locked ^ stream("test").at(3).random::<u64>()
}

#[test]
fn one_seed_is_one_run() {
    let mut hashes = BTreeSet::new();
    for seed in 0..50 {
        let first = run(Config::with_seed(seed), busy);
        let second = check_determinism(&Config::with_seed(seed), busy).unwrap();
        assert_eq!(first.result.unwrap(), second.result.unwrap());
        assert_eq!(first.report, second.report);
        hashes.insert(first.report.trace_hash);
    }
    assert_eq!(hashes.len(), 50, "and each seed is another");
}

/// The hash was recorded once. It may change when the scheduler changes, but must not depend on the build, or on
/// other simulations that run at the same time.
#[test]
fn a_run_is_the_same_in_every_build() {
    let runs = [7, 1, 7, 2].map(|seed| {
        std::thread::spawn(move || run(Config::with_seed(seed), busy).report.trace_hash)
    });
    let hashes = runs.map(|run| run.join().unwrap());
    assert_eq!([hashes[0], hashes[2]], [RECORDED; 2]);
    assert!(!sim::active());
}
const RECORDED: u64 = 1_769_095_342_712_614_999;

/// Two tasks increment a counter, reading it and writing it back in two steps. An update is lost only if a
/// switch falls in between, which is the reason for preemption.
#[test]
fn preemption_finds_a_lost_update() {
    fn count() -> u32 {
        let counter = Arc::new(Mutex::new(0));
        let shared = counter.clone();
        join_all(spawn_all(2, move |_| {
            for _ in 0..5 {
                let before = *shared.lock();
                *shared.lock() = before + 1;
            }
        }));
        *counter.lock()
    }
    let lost = |preempt| {
        let total =
            |seed| run(Config { preempt, ..Config::with_seed(seed) }, count).result.unwrap();
        (0..100).filter(|&seed| total(seed) < 10).count()
    };
    assert_eq!(lost(Preempt::Probability(0.0)), 0);
    assert!(lost(Preempt::Probability(0.5)) > 80);
    assert!(lost(Preempt::BySeed) > 20);
}

#[test]
fn an_observation_may_notify_but_wakes_nobody() {
    for_many_seeds(|| {
        let shared = Arc::new((Mutex::new(7), Condvar::new()));
        let other = shared.clone();
        let waiter = thread::spawn(move || other.1.wait_for(&mut other.0.lock(), 100 * MS));
        time::sleep(10 * MS);
        let look = || (*shared.0.lock(), shared.1.notify_one(), shared.1.notify_all());
        assert_eq!(sim::observe(look), Some((7, false, 0)));
        assert!(waiter.join().unwrap().timed_out());
    });
}

/// Runs three tasks that contend for two locks, and events that observe the value behind one of them.
fn contention(looks: bool) -> sim::Summary {
    let config = Config { preempt: Preempt::Probability(0.5), ..Config::with_seed(7) };
    let outcome = run(config, move || {
        let shared = Arc::new((Mutex::new(0), Mutex::new(())));
        let contended = shared.clone();
        let tasks = spawn_all(3, move |_| {
            for _ in 0..20 {
                let mut number = contended.0.lock();
                if looks {
                    assert_eq!(sim::observe(|| *contended.0.lock()), None, "it is taken");
                    assert_eq!(sim::observe(thread::yield_now), None);
                    assert_eq!(sim::observe(|| time::sleep(MS)), None);
                    assert_eq!(sim::observe(|| rng().random::<u64>()), None);
                    assert_eq!(sim::observe(|| drop(thread::spawn(|| ()))), None);
                    assert_eq!(sim::observe(|| channel::never::<()>().recv()), None);
                    assert_eq!(sim::observe(|| -> u32 { panic!("this prints nothing") }), None);
                }
                *number += 1;
                drop(contended.1.lock());
                time::sleep(MS);
            }
        });
        let seen = Arc::new(parking_lot::Mutex::new(Vec::new()));
        for n in 0..40 {
            let (shared, seen) = (shared.clone(), seen.clone());
            event::after(n * MS * 3 / 2, move || {
                if looks {
                    seen.lock().push(sim::observe(|| *shared.0.lock()));
                }
            });
        }
        join_all(tasks);
        if looks {
            assert_eq!(sim::observe(|| *shared.0.lock()), Some(60));
            let seen = seen.lock();
            assert!(seen.is_sorted() || seen.contains(&None), "{seen:?}");
        }
    });
    assert!(outcome.result.is_ok(), "{:?}", outcome.result);
    outcome.report
}

/// Observation consumes no randomness and no time, and wakes no task. The value behind a held lock cannot be
/// observed, nor can anything be done that would affect the run.
#[test]
fn observation_has_no_side_effects() {
    assert_eq!(contention(true), contention(false));
    assert_eq!(sim::observe(|| 1), None, "this is outside a run");
}
