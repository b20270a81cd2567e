//! Lock guards inside other types, and other values that clean up when dropped.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;

use super::channel::{Sender, unbounded};
use super::sync::{Condvar, Mutex, MutexGuard};
use super::thread;
use crate::MS;

#[derive(Default)]
struct Counter {
    count: Mutex<u32>,
    changed: Condvar,
}

/// Notifies when it is unlocked, so that no caller can forget to.
struct Locked<'a>(MutexGuard<'a, u32>, &'a Condvar);

impl Counter {
    fn lock(&self) -> Locked<'_> {
        Locked(self.count.lock(), &self.changed)
    }
}

impl Drop for Locked<'_> {
    fn drop(&mut self) {
        if *self.0 > 0 {
            self.1.notify_all();
        }
    }
}

/// Returns a permit to a semaphore.
struct Permit(Arc<Counter>);

impl Drop for Permit {
    fn drop(&mut self) {
        *self.0.lock().0 -= 1;
        self.0.changed.notify_one();
    }
}

/// Reports how its thread ends.
struct Sentinel(Sender<bool>);

impl Drop for Sentinel {
    fn drop(&mut self) {
        self.0.send(thread::panicking()).unwrap();
    }
}

programs! {
    fn a_wrapped_guard_waits() {
        let counter = Counter::default();
        thread::scope(|scope| {
            for turn in 0..3 {
                let counter = &counter;
                scope.spawn(move || {
                    let mut locked = counter.lock();
                    counter.changed.wait_while(&mut locked.0, |count| *count != turn);
                    MutexGuard::unlocked(&mut locked.0, || thread::sleep(MS));
                    *locked.0 += 1;
                });
            }
        });
        assert_eq!(counter.count.into_inner(), 3);
    }

    fn a_guard_is_locked_again_after_a_panic() {
        let counter = Counter::default();
        let mut locked = counter.lock();
        let fails = || MutexGuard::unlocked(&mut locked.0, || resume_unwind(Box::new(())));
        assert!(catch_unwind(AssertUnwindSafe(fails)).unwrap_err().is::<()>());
        assert!(counter.count.is_locked());
    }

    fn permits_are_returned() {
        let used = Arc::new(Counter::default());
        let workers = [(); 4].map(|()| {
            let mut count = used.count.lock();
            used.changed.wait_while(&mut count, |count| *count == 2);
            *count += 1;
            drop(count);
            let permit = Permit(Arc::clone(&used));
            thread::spawn(move || drop((thread::sleep(MS), permit)))
        });
        workers.into_iter().for_each(|worker| worker.join().unwrap());
        assert_eq!(*used.count.lock(), 0);
    }

    fn a_sentinel_sees_only_its_own_panic() {
        let (send, ends) = unbounded();
        let sentinel = Sentinel(send.clone());
        let calm = thread::spawn(move || drop((thread::sleep(MS), sentinel)));
        let sentinel = Sentinel(send);
        let _caught = catch_unwind(AssertUnwindSafe(move || {
            let _sentinel = sentinel;
            resume_unwind(Box::new(()))
        }));
        calm.join().unwrap();
        assert_eq!(ends.iter().filter(|&panicked| panicked).count(), 1);
    }
}
