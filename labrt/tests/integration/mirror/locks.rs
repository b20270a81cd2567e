//! The less common parts of `parking_lot`.

use std::cell::RefCell;
use std::panic::{catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicU32, Ordering::SeqCst};

use super::sync::{
    FairMutex, MappedMutexGuard, MappedRwLockReadGuard, Mutex, MutexGuard, Once, OnceState,
    ReentrantMutex, RwLock, RwLockReadGuard, RwLockUpgradableReadGuard, RwLockWriteGuard,
};
use super::thread;
use super::time::Instant;
use crate::{LONG, MS};

/// Runs `f` on another thread, and waits for it.
fn elsewhere<T: Send>(f: impl FnOnce() -> T + Send) -> T {
    thread::scope(|scope| scope.spawn(f).join().unwrap())
}

fn in_three_threads(f: impl Fn() + Sync) {
    thread::scope(|scope| (0..3).for_each(|_| drop(scope.spawn(&f))));
}

programs! {
    fn a_timed_lock_gives_up_or_succeeds() {
        let lock = Mutex::new(());
        let guard = lock.lock();
        let began = Instant::now();
        assert!(elsewhere(|| lock.try_lock_for(2 * MS).is_none()));
        assert!(began.elapsed() >= 2 * MS);
        thread::scope(|scope| {
            scope.spawn(|| assert!(lock.try_lock_until(began + LONG).is_some()));
            thread::sleep(MS);
            drop(guard);
        });
    }

    fn a_timeout_breaks_a_cycle_of_locks() {
        let (first, second) = (Mutex::new(()), RwLock::new(()));
        let guard = first.lock();
        thread::scope(|scope| {
            let (send, is_locked) = super::channel::bounded(1);
            let (first, second) = (&first, &second);
            scope.spawn(move || {
                let _guard = second.write();
                send.send(()).unwrap();
                assert!(first.try_lock_for(3 * MS).is_none());
            });
            is_locked.recv().unwrap();
            drop(second.read());
        });
        drop(guard);
    }

    fn a_writer_that_gives_up_admits_the_readers_behind_it() {
        let lock = RwLock::new(());
        let _reader = lock.read();
        thread::scope(|scope| {
            scope.spawn(|| assert!(lock.try_write_for(3 * MS).is_none()));
            thread::sleep(MS);
            scope.spawn(|| drop(lock.read()));
        });
        assert!(lock.is_locked() && !lock.is_locked_exclusive());
    }

    fn a_mapped_guard_keeps_the_lock() {
        let lock = Mutex::new((0, vec![0]));
        in_three_threads(|| {
            let pair = MutexGuard::try_map(lock.lock(), |pair| pair.1.get_mut(1)).unwrap_err();
            let mut first = MappedMutexGuard::map(MutexGuard::map(pair, |pair| &mut pair.1), |list| &mut list[0]);
            let seen = *first;
            thread::sleep(MS);
            *first = seen + 1;
        });
        let lock = RwLock::new(lock.into_inner());
        let list = RwLockReadGuard::map(lock.read(), |pair| &pair.1);
        let first = MappedRwLockReadGuard::try_map(list, |list| list.first()).unwrap();
        assert!(*first == 3 && elsewhere(|| lock.try_write().is_none()));
        drop(first);
        assert!(lock.try_write().is_some());
    }

    fn nothing_is_written_during_an_upgrade_or_a_downgrade() {
        let lock = RwLock::new(0);
        in_three_threads(|| {
            drop((lock.read(), thread::sleep(MS)));
            let reader = lock.upgradable_read();
            let seen = *reader;
            thread::yield_now();
            let mut writer = RwLockUpgradableReadGuard::upgrade(reader);
            *writer = seen + 1;
            let mut reader = RwLockWriteGuard::downgrade_to_upgradable(writer);
            reader.with_upgraded(|count| *count += 1);
            let reader = RwLockUpgradableReadGuard::downgrade(reader);
            thread::yield_now();
            assert_eq!(*reader, seen + 2);
            drop(reader);
            *lock.write() += 1;
        });
        assert_eq!(lock.into_inner(), 9);
    }

    fn an_upgrade_waits_only_for_readers() {
        let lock = RwLock::new(());
        let (reader, upgradable) = (lock.read(), lock.upgradable_read());
        assert!(elsewhere(|| lock.try_upgradable_read().is_none() && lock.try_read().is_some()));
        let upgradable = RwLockUpgradableReadGuard::try_upgrade_for(upgradable, MS).unwrap_err();
        drop(reader);
        let writer = RwLockUpgradableReadGuard::try_upgrade(upgradable).unwrap();
        thread::scope(|scope| {
            let readers = [(); 2].map(|()| scope.spawn(|| drop(lock.read())));
            thread::sleep(MS);
            let _reader = RwLockWriteGuard::downgrade(writer);
            readers.into_iter().for_each(|reader| reader.join().unwrap());
        });
    }

    fn a_recursive_read_passes_a_waiting_writer() {
        let lock = RwLock::new(0);
        let first = lock.read();
        thread::scope(|scope| {
            scope.spawn(|| *lock.write() = 1);
            thread::sleep(MS);
            assert_eq!(*lock.read_recursive(), 0);
            drop(first);
        });
    }

    fn a_reentrant_mutex_excludes_only_other_threads() {
        let lock = ReentrantMutex::new(RefCell::new(0));
        in_three_threads(|| {
            let (outer, inner) = (lock.lock(), lock.lock());
            let seen = *outer.borrow();
            drop(outer);
            assert!(lock.is_owned_by_current_thread());
            assert!(elsewhere(|| !lock.is_owned_by_current_thread() && lock.try_lock().is_none()));
            *inner.borrow_mut() = seen + 1;
        });
        assert_eq!(lock.into_inner().into_inner(), 3);
    }

    fn fair_unlocks_starve_nobody() {
        let (plain, fair) = (Mutex::new(false), FairMutex::new(false));
        thread::scope(|scope| {
            let (mut guard, mut fair_guard) = (plain.lock(), fair.lock());
            scope.spawn(|| *plain.lock() = true);
            scope.spawn(|| *fair.lock() = true);
            thread::sleep(MS);
            while !*guard {
                MutexGuard::bump(&mut guard);
            }
            while !*fair_guard {
                drop(fair_guard);
                fair_guard = fair.lock();
            }
        });
    }

    fn an_initializer_may_wait() {
        let (once, calls) = (Once::new(), AtomicU32::new(0));
        in_three_threads(|| {
            once.call_once(|| {
                thread::sleep(2 * MS);
                calls.fetch_add(1, SeqCst);
            });
            assert_eq!((calls.load(SeqCst), once.state()), (1, OnceState::Done));
        });
    }

    fn a_panic_poisons_a_once() {
        let once = Once::new();
        catch_unwind(|| once.call_once(|| resume_unwind(Box::new(())))).unwrap_err();
        assert!(once.state().poisoned());
        once.call_once_force(|state| assert!(state.poisoned()));
        assert!(once.state().done());
    }
}
