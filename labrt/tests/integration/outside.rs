//! Outside a run, as in a plain `#[test]`, threads and time are real. The programs in `mirror` run there too.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};

use labrt::sim::{self, Backend, Config, FailureKind, run};
use labrt::sync::{Mutex, Once, RwLock};
use labrt::thread;
use labrt::time::{Instant, sleep};

use crate::MS;

#[test]
fn time_is_real_while_another_test_simulates() {
    for backend in [Backend::Coroutines, Backend::Threads] {
        let (send_started, started) = std::sync::mpsc::channel();
        let (send_done, done) = std::sync::mpsc::channel::<()>();
        let simulation = std::thread::spawn(move || {
            run(Config { backend, ..Config::default() }, move || {
                send_started.send(()).unwrap();
                done.recv().unwrap_err();
                sim::elapsed()
            })
        });
        started.recv().unwrap();
        let (real, began) = (std::time::Instant::now(), Instant::now());
        thread::spawn(|| sleep(20 * MS)).join().unwrap();
        assert!(real.elapsed() >= 20 * MS && began.elapsed() >= 20 * MS);
        drop(send_done);
        assert!(simulation.join().unwrap().result.unwrap() < MS);
    }
}

#[test]
fn a_join_returns_the_panic() {
    let fails = || resume_unwind(Box::new(7));
    assert!(thread::spawn(fails).join().unwrap_err().is::<i32>());
    assert!(thread::scope(|scope| scope.spawn(fails).join().unwrap_err().is::<i32>()));
    let unjoined = catch_unwind(|| thread::scope(|scope| drop(scope.spawn(fails))));
    assert_eq!(unjoined.unwrap_err().downcast_ref(), Some(&"a scoped thread panicked"));
}

#[test]
fn a_scope_waits_for_every_thread_even_after_a_panic() {
    let has_ended = AtomicBool::new(false);
    let last = || {
        sleep(20 * MS);
        has_ended.store(true, SeqCst);
    };
    let ended = catch_unwind(AssertUnwindSafe(|| {
        thread::scope(|scope| {
            scope.spawn(|| drop((sleep(MS), scope.spawn(last))));
            resume_unwind(Box::new(()))
        })
    }));
    assert!(ended.is_err() && has_ended.load(SeqCst));
}

#[test]
fn random_numbers_vary() {
    assert_ne!(labrt::rand::random::<u128>(), labrt::rand::random::<u128>());
}

/// Elsewhere, `strays.rs` covers this.
#[test]
#[cfg(target_os = "linux")]
fn a_thread_that_escapes_a_run_is_not_outside_it() {
    let calls: [fn(); 9] = [
        || sleep(MS),
        || _ = Instant::now(),
        || _ = labrt::time::SystemTime::now(),
        || _ = thread::spawn(|| ()),
        || _ = thread::current(),
        || _ = Mutex::new(()).lock(),
        || _ = labrt::sync::Condvar::new().notify_all(),
        || _ = labrt::rand::random::<u8>(),
        thread::yield_now,
    ];
    for (number, call) in calls.into_iter().enumerate() {
        let outcome = run(Config::default(), move || drop(std::thread::spawn(call).join()));
        let kind = outcome.result.err().map(|failure| failure.kind);
        assert_eq!(kind, Some(FailureKind::ForeignThread), "call {number}");
    }
}

#[test]
fn a_named_thread_that_uses_a_runs_channel_fails_the_run() {
    for capacity in [0, 1] {
        let outcome = run(Config::default(), move || {
            let (send, _receive) = labrt::channel::bounded(capacity);
            let named = std::thread::Builder::new().name("pool".into());
            drop(named.spawn(move || send.try_send(())).unwrap().join());
        });
        assert_eq!(outcome.result.unwrap_err().kind, FailureKind::ForeignThread);
    }
}

#[test]
fn the_end_of_a_run_may_drop_its_channels() {
    let outcome = run(Config::default(), || {
        let ends = labrt::channel::bounded::<()>(0);
        sim::at_gaps("nowhere", move |_| assert!(ends.0.is_empty()));
    });
    outcome.result.unwrap();
}

#[test]
fn a_static_lock_may_be_held_by_another_run_for_long() {
    static MUTEX: Mutex<()> = Mutex::new(());
    let (send_held, held) = std::sync::mpsc::channel();
    let holder = std::thread::spawn(move || {
        run(Config::default(), move || {
            let _held = MUTEX.lock();
            send_held.send(()).unwrap();
            std::thread::sleep(2000 * MS);
        })
    });
    held.recv().unwrap();
    assert!(run(Config::default(), || MUTEX.try_lock().is_some()).result.unwrap());
    holder.join().unwrap().result.unwrap();
}

#[test]
fn two_runs_wait_for_a_lock_that_a_thread_holds() {
    static MUTEX: Mutex<()> = Mutex::new(());
    let held = MUTEX.lock();
    let wait = || run(Config::default(), || drop(MUTEX.lock())).result.is_ok();
    let runs = [std::thread::spawn(wait), std::thread::spawn(wait)];
    sleep(500 * MS);
    drop(held);
    assert_eq!(runs.map(|thread| thread.join().unwrap()), [true, true]);
}

#[test]
fn two_runs_that_wait_for_an_endless_initializer_are_stuck() {
    static ONCE: Once = Once::new();
    let wait = || {
        let config = Config { patience: 300 * MS, ..Config::default() };
        run(config, || ONCE.call_once(|| ())).result.err().map(|failure| failure.kind)
    };
    ONCE.call_once(|| {
        for thread in [std::thread::spawn(wait), std::thread::spawn(wait)] {
            assert_eq!(thread.join().unwrap(), Some(FailureKind::Stuck));
        }
    });
}

#[test]
fn a_static_lock_that_another_test_holds_does_not_change_the_run() {
    static MUTEX: Mutex<()> = Mutex::new(());
    static RWLOCK: RwLock<()> = RwLock::new(());
    let trace = |send_started: std::sync::mpsc::Sender<()>| {
        let outcome = run(Config::default(), move || {
            send_started.send(()).unwrap();
            drop((MUTEX.lock(), RWLOCK.read()));
        });
        outcome.result.unwrap();
        outcome.report.trace_hash
    };
    let (send_started, started) = std::sync::mpsc::channel();
    let (mutex, rwlock, send) = (MUTEX.lock(), RWLOCK.write(), send_started.clone());
    let contended = std::thread::spawn(move || trace(send));
    started.recv().unwrap();
    sleep(10 * MS);
    drop(mutex);
    sleep(10 * MS);
    drop(rwlock);
    assert_eq!(contended.join().unwrap(), trace(send_started));
}
