//! Destructors never notice a kill, and a panic is never lost while one of them waits.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use labrt::channel::{TryRecvError, bounded, never, select, unbounded};
use labrt::dying::run_owned;
use labrt::guard::Guarded;
use labrt::node::{Killed, Node};
use labrt::sim::{Backend, Config, Engine, run};
use labrt::sync::{Condvar, Mutex, MutexGuard};
use labrt::time::{Instant, sleep};
use labrt::{blame, oneshot, thread};

use crate::{LONG, MS, OnDrop, hold, on_both_engines};

/// Each waits for something that the kill prevents.
const WAITS: [fn(); 12] = [
    || sleep(LONG),
    || _ = thread::spawn(|| ()).join(),
    || thread::scope(|tasks| drop(tasks.spawn(|| ()))),
    || _ = unbounded::<()>().1.clone().recv(),
    || _ = never::<()>().recv_timeout(LONG),
    || select! { recv(never::<()>()) -> _ => () },
    || select! { recv(never::<()>()) -> _ => (), default(LONG) => () },
    || _ = oneshot::channel::<()>().1.wait(),
    || Condvar::new().wait(&mut Mutex::new(()).lock()),
    || _ = Condvar::new().wait_for(&mut Mutex::new(()).lock(), LONG),
    thread::yield_now,
    || {
        let lock = Mutex::new(());
        let _twice = (lock.lock(), lock.lock());
    },
];

fn waits_when_dropped(wait: fn()) -> impl Send {
    OnDrop(move || {
        wait();
        unreachable!("the wait cannot end");
    })
}

#[test]
fn a_wait_in_a_destructor_never_returns() {
    on_both_engines(|| {
        let node = Node::new("S1");
        for wait in WAITS {
            hold(&node, waits_when_dropped(wait));
            hold(&Node::current(), waits_when_dropped(wait));
        }
        let visitors = WAITS.map(|wait| {
            let node = node.clone();
            thread::spawn(move || {
                let result = run_owned(&node, move || (waits_when_dropped(wait), sleep(LONG)).1);
                (result, std::thread::panicking())
            })
        });
        let kept =
            node.run(|| WAITS.map(|wait| Guarded::of_node(|| [wait; 2].map(waits_when_dropped))));
        // On the real engine, every task must have started.
        sleep(50 * MS);
        node.kill();
        drop(kept);
        for visitor in visitors {
            assert_eq!(visitor.join().unwrap(), (Err(Killed), false));
        }
        assert!(!std::thread::panicking());
    });
}

#[test]
fn a_pool_may_replace_its_workers_when_they_are_dropped() {
    struct Worker;

    impl Drop for Worker {
        fn drop(&mut self) {
            start();
        }
    }

    struct SpawnsWhenDropped<T: Send + 'static>(Option<T>);

    impl<T: Send + 'static> Drop for SpawnsWhenDropped<T> {
        fn drop(&mut self) {
            let value = self.0.take();
            thread::spawn(move || drop(value));
        }
    }

    fn start() {
        let worker = Worker;
        thread::spawn(move || (sleep(LONG), worker));
    }

    on_both_engines(|| {
        let node = Node::new("S1");
        node.run(start).unwrap();
        // A chain of spawning destructors that ends is followed to its end.
        let (send, receive) = unbounded::<()>();
        hold(&node, SpawnsWhenDropped(Some(SpawnsWhenDropped(Some(send)))));
        sleep(50 * MS);
        node.run(start).unwrap();
        node.kill();
        assert!(receive.recv().is_err());
        start();
    });
}

/// The test's task outlives the kill, and may use whatever it has lent to the node.
#[test]
fn a_live_task_that_joins_a_killed_one_gets_an_error() {
    on_both_engines(|| {
        let node = Node::new("S1");
        let (task, errors) = (Mutex::new(Some(node.spawn(|| sleep(LONG)))), Mutex::new(0));
        let abandoned = node.spawn(|| (waits_when_dropped(WAITS[0]), sleep(LONG)).1);
        sleep(20 * MS);
        let result = node.run(|| {
            let _joins = OnDrop(|| {
                let error = task.lock().take().unwrap().join().unwrap_err();
                *errors.lock() += u32::from(error.is::<Killed>());
            });
            node.kill();
        });
        assert_eq!((result, errors.into_inner()), (Err(Killed), 1));
        assert!(abandoned.join().unwrap_err().is::<Killed>());
    });
}

#[test]
fn a_visitor_survives_a_guard_that_another_victim_holds() {
    struct Reads<'a>(MutexGuard<'a, u8>);
    impl Drop for Reads<'_> {
        fn drop(&mut self) {
            assert_eq!(*self.0, 7);
        }
    }
    let outcome = run(Config::default(), || {
        let (node, lock) = (Node::new("S1"), Arc::new(Mutex::new(7)));
        let (own_node, own_lock) = (node.clone(), Arc::clone(&lock));
        node.spawn(move || (sleep(MS), own_lock.lock(), own_node.kill()).2);
        node.run(|| Condvar::new().wait(&mut Reads(lock.lock()).0))
    });
    assert_eq!(outcome.result.unwrap(), Err(Killed));
}

#[test]
fn a_destructor_that_polls_sees_frozen_tasks() {
    let outcome = run(Config::default(), || {
        let (node, (send, receive)) = (Node::new("S1"), unbounded::<()>());
        hold(&node, send);
        hold(
            &node,
            OnDrop(move || {
                loop {
                    assert_eq!(receive.try_recv(), Err(TryRecvError::Empty));
                }
            }),
        );
        let deadline = Instant::now() + LONG;
        hold(&node, OnDrop(move || while Instant::now() < deadline {}));
        sleep(MS);
        node.kill();
    });
    outcome.result.unwrap();
}

#[test]
fn sends_and_guards_work_and_leak_nothing() {
    on_both_engines(|| {
        struct Reads<'a>(MutexGuard<'a, u32>);
        impl Drop for Reads<'_> {
            fn drop(&mut self) {
                assert!(thread::panicking() && *self.0 == 7);
            }
        }
        let (node, owned) = (Node::new("S1"), Arc::new(()));
        let (send, receive) = bounded(0);
        hold(&node, receive);
        let stop = OnDrop(move || {
            send.send(()).unwrap();
            send.try_send(()).unwrap();
            select! { send(send, ()) -> sent => sent.unwrap() }
        });
        let joins = |task: thread::JoinHandle<()>| {
            let task = Mutex::new(Some(task));
            OnDrop(move || task.lock().take().unwrap().join().unwrap())
        };
        let kept =
            node.run(|| Guarded::of_node(|| (joins(thread::spawn(|| sleep(LONG))), owned.clone())));
        let waits: [fn(&mut MutexGuard<'_, u32>); 2] = [
            |guard| Condvar::new().wait(guard),
            |guard| MutexGuard::unlocked(guard, || sleep(LONG)),
        ];
        for wait in waits {
            let owned = owned.clone();
            node.spawn(move || {
                let (_owned, lock) = (owned, Mutex::new(7));
                wait(&mut Reads(lock.lock()).0);
            });
        }
        sleep(10 * MS);
        hold(&node, (stop, owned.clone()));
        node.pause();
        sleep(10 * MS);
        node.kill();
        drop(kept);
        assert_eq!(Arc::strong_count(&owned), 1);
    });
}

/// More stacks are abandoned than a Linux process may have mappings for.
#[test]
#[cfg(unix)]
#[ignore = "make e2e"]
fn abandoned_stacks_are_given_back() {
    for _ in 0..40 {
        let scenario = || {
            (0..1000).for_each(|_| hold(&Node::current(), waits_when_dropped(WAITS[0])));
            sleep(MS);
        };
        run(Config::default(), scenario).result.unwrap();
    }
}

fn failures(scenario: fn()) -> [labrt::sim::Failure; 3] {
    let base = || Config { quiet: true, ..Config::with_seed(1) };
    let threads = Config { backend: Backend::Threads, ..base() };
    [base(), threads, Config { engine: Engine::Real, ..base() }]
        .map(|config| run(config, scenario).result.expect_err("it fails"))
}

#[test]
fn an_assertion_in_a_destructor_names_the_crash() {
    for failure in failures(|| {
        let node = Node::new("S1");
        let kept = node.run(|| Guarded::of_node(|| OnDrop(|| panic!("not flushed"))));
        node.kill();
        drop(kept);
    }) {
        assert_eq!(failure.message, "not flushed (the destructor ran because S1 crashed)");
        assert!(failure.place.unwrap().contains("destructors.rs:"));
    }
}

#[test]
fn a_panic_fails_the_run_even_if_its_destructors_never_finish() {
    let scenarios: [fn(); 3] = [
        || {
            let (send, receive) = unbounded::<()>();
            thread::spawn(|| {
                let _fields = (send, waits_when_dropped(WAITS[0]));
                panic!("the cause");
            });
            assert!(receive.recv().is_err());
            sleep(300 * MS);
        },
        || {
            thread::scope(|tasks| {
                tasks.spawn(|| (OnDrop(|| _ = never::<()>().recv()), sleep(LONG)).1);
                sleep(MS);
                panic!("the cause");
            });
        },
        || labrt::dying::drop_after_test((OnDrop(|| panic!("the cause")), OnDrop(WAITS[0]))),
    ];
    for failure in scenarios.into_iter().flat_map(failures) {
        assert!(failure.message.starts_with("the cause"), "{failure}");
    }
    let outcome = run(Config { quiet: true, ..Config::default() }, || {
        let (send, receive) = unbounded::<()>();
        thread::spawn(|| {
            let _fields = (send, waits_when_dropped(WAITS[0]));
            panic!("the cause");
        });
        sleep(LONG / 2);
        receive.recv().expect("a consequence");
    });
    let failure = outcome.result.unwrap_err();
    assert!(failure.at < MS && failure.message == "the cause", "{failure}");
    let outcome = run(Config::default(), || {
        thread::spawn(|| {
            let _waits = waits_when_dropped(WAITS[0]);
            blame::raise(7_u8);
        });
        sleep(LONG);
    });
    let failure = outcome.result.unwrap_err();
    assert!(failure.at < MS && failure.payload.unwrap().is::<u8>());
}

#[test]
fn a_panic_can_be_caught_after_its_destructors_have_waited() {
    on_both_engines(|| {
        let other = thread::spawn(|| (sleep(MS), std::thread::panicking()).1);
        let other = Mutex::new(Some(other));
        let caught = catch_unwind(AssertUnwindSafe(|| {
            let _joins = OnDrop(|| {
                assert!(!other.lock().take().unwrap().join().unwrap());
                assert!(std::thread::panicking());
            });
            std::panic::resume_unwind(Box::new(()))
        }));
        assert!(caught.is_err() && !std::thread::panicking());
    });
}
