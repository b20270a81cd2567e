//! What the guards promise beyond `parking_lot`'s, and why they are not built on `lock_api`.

use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

use labrt::node::Node;
use labrt::sim::{self, Config, Preempt, run};
use labrt::sync::{
    Mutex, MutexGuard, Once, RwLock, RwLockReadGuard, RwLockUpgradableReadGuard, RwLockWriteGuard,
};
use labrt::thread;
use labrt::time::sleep;

use crate::{LONG, MS, for_many_seeds, join_all, spawn_all};

/// Returns the trace of two tasks that call `extra` before each increment.
fn trace(extra: fn(&Mutex<u32>, &RwLock<u32>)) -> u64 {
    let config = Config { preempt: Preempt::Probability(0.5), ..Config::with_seed(1) };
    let locks = Arc::new((Mutex::new(0), RwLock::new(0)));
    let count = move |_| {
        for _ in 0..20 {
            extra(&locks.0, &locks.1);
            *locks.0.lock() += 1;
        }
    };
    run(config, || join_all(spawn_all(2, count))).report.trace_hash
}

#[test]
fn neither_printing_a_lock_nor_a_static_once_changes_the_run() {
    static INIT: Once = Once::new();
    let plain = trace(|_, _| ());
    assert_eq!(trace(|mutex, rwlock| drop(format!("{mutex:?} {rwlock:?}"))), plain);
    assert_eq!([(); 2].map(|()| trace(|_, _| INIT.call_once(|| ()))), [plain; 2]);
}

#[test]
fn a_deadlock_names_the_callers_lines() {
    let mistakes: [fn(); 4] = [
        || {
            let lock = Mutex::new(());
            let mut guard = lock.lock();
            MutexGuard::unlocked(&mut guard, || ());
            drop(lock.lock());
        },
        || {
            let lock = RwLock::new(());
            let mut guard = lock.write();
            RwLockWriteGuard::bump(&mut guard);
            drop(lock.read());
        },
        || {
            let lock = RwLock::new(());
            let _guard = RwLockReadGuard::map(lock.read(), |value| value);
            drop(RwLockUpgradableReadGuard::upgrade(lock.upgradable_read()));
        },
        || {
            let lock = labrt_std::sync::Mutex::new(());
            drop((lock.lock(), lock.lock()));
        },
    ];
    for mistake in mistakes {
        let message = run(Config::default(), mistake).result.unwrap_err().message;
        assert_eq!(message.matches("lock_guards.rs").count(), 2, "{message}");
    }
}

#[test]
fn a_task_can_be_paused_around_unlocked() {
    let outcome = run(Config::default(), || {
        sim::at_gaps("lock_guards.rs", |_| sleep(1000 * MS));
        let (mutex, rwlock) = (Mutex::new(()), RwLock::new(()));
        MutexGuard::unlocked(&mut mutex.lock(), || ());
        RwLockReadGuard::unlocked(&mut rwlock.read(), || ());
        sim::elapsed().as_secs()
    });
    assert_eq!(outcome.result.unwrap(), 3);
}

/// Its destructor reads through the guard.
struct Reads<'a, G: Deref<Target = bool>>(G, &'a AtomicBool);

impl<G: Deref<Target = bool>> Drop for Reads<'_, G> {
    fn drop(&mut self) {
        self.1.fetch_or(*self.0, SeqCst);
    }
}

#[test]
fn a_crash_during_a_relock_never_gives_two_tasks_the_value() {
    for_many_seeds(|| {
        let shared = Arc::new((Mutex::new(false), RwLock::new(false), AtomicBool::new(false)));
        let (node, first, second) = (Node::new("S0"), Arc::clone(&shared), Arc::clone(&shared));
        let pause = || sleep(2 * MS);
        node.spawn(move || MutexGuard::unlocked(&mut Reads(first.0.lock(), &first.2).0, pause));
        node.spawn(move || {
            RwLockReadGuard::unlocked(&mut Reads(second.1.read(), &second.2).0, pause);
        });
        sleep(MS);
        let (mut mutex, mut rwlock) = (shared.0.lock(), shared.1.write());
        (*mutex, *rwlock) = (true, true);
        sleep(2 * MS); // the other tasks now wait to lock again
        node.kill();
        assert!(!shared.2.load(SeqCst));
    });
}

#[test]
fn a_crash_releases_a_lock_that_waits_for_its_upgrade() {
    for_many_seeds(|| {
        let (node, lock) = (Node::new("S0"), Arc::new(RwLock::new(())));
        let (reader, other) = (lock.read(), Arc::clone(&lock));
        node.spawn(move || other.upgradable_read().with_upgraded(|()| ()));
        sleep(MS);
        node.kill();
        drop(reader);
        assert!(lock.try_write().is_some());
    });
}

#[test]
fn a_crash_does_not_poison_a_once() {
    for_many_seeds(|| {
        let (node, once) = (Node::new("S0"), Arc::new(Once::new()));
        let other = Arc::clone(&once);
        node.spawn(move || other.call_once(|| sleep(LONG)));
        sleep(MS);
        let waiter = thread::spawn(move || once.call_once(|| ()));
        node.kill();
        waiter.join().unwrap();
    });
}
