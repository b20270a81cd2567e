//! Scoped tasks end before the data that they borrow is dropped, however their owner ends.

use std::panic::{self, AssertUnwindSafe};
use std::sync::Arc;

use labrt::node::Node;
use labrt::rand::random_range;
use labrt::sim::{Backend, Config, Engine, run};
use labrt::sync::{Mutex, MutexGuard};
use labrt::thread::{Builder, scope};
use labrt::time::sleep;

use crate::{LONG, MS, OnDrop, on_both_engines};

/// Stands in for borrowed data. It is leaked, so a late use is recorded instead of being undefined behaviour.
type Log = &'static parking_lot::Mutex<Vec<&'static str>>;

/// Spawns a tree of endless tasks that log their steps and destructors, then calls `last` inside the outermost scope.
fn borrow(log: Log, depth: u32, last: &dyn Fn()) {
    scope(|tasks| {
        for _ in 0..depth {
            let captured = OnDrop(|| log.lock().push("used"));
            let task = tasks.spawn(move || {
                let _late = (captured, OnDrop(|| drop(tasks.spawn(|| sleep(LONG)))));
                sleep(random_range(0..3) * MS);
                log.lock().push("used");
                borrow(log, depth - 1, &|| sleep(LONG));
            });
            tasks.spawn(|| task.join().expect("the joiner is killed too"));
        }
        last();
    });
    unreachable!("the tasks never finish");
}

/// Ends a scope at a random moment, in one of six ways. Its owner is a visitor on another node.
fn disturb(log: Log, way: u64) {
    let (home, host) = (Node::new("home"), Node::new("host"));
    let (visited, (started, has_started)) = (host.clone(), labrt::oneshot::channel());
    let owner = home.spawn(move || {
        visited.run(|| {
            let _data = OnDrop(|| log.lock().push("dropped"));
            started.send(());
            borrow(log, 3, &|| {
                sleep(random_range(0..4) * MS);
                assert!(way != 4, "on purpose");
                scope(|tasks| drop(tasks.spawn(|| assert!(way != 5, "on purpose"))));
            });
        })
    });
    has_started.wait();
    sleep(random_range(0..4) * MS + random_range(0..20) * MS / 1000);
    match way {
        0 => home.kill(),
        1 => host.kill(),
        2 => _ = (host.pause(), sleep(MS), host.kill()),
        3 => return,
        _ => sleep(LONG),
    }
    assert_eq!(owner.join().is_ok(), way != 0);
}

#[test]
#[ignore = "make e2e"]
fn nothing_is_used_after_it_is_dropped() {
    for seed in 0..300 {
        let base = || Config { quiet: true, ..Config::with_seed(seed) };
        let threads = Config { backend: Backend::Threads, ..base() };
        let reports = [base(), threads, Config { engine: Engine::Real, ..base() }].map(|config| {
            let log: Log = Box::leak(Box::default());
            let outcome = run(config, move || disturb(log, seed % 6));
            let failure = outcome.result.err().map(|it| (it.message, it.place.is_some()));
            assert_eq!(failure, (seed % 6 > 3).then(|| ("on purpose".into(), true)), "seed {seed}");
            assert_eq!(log.lock().last(), Some(&"dropped"), "seed {seed}");
            assert_eq!(outcome.report.warnings, [""; 0], "seed {seed}");
            outcome.report
        });
        assert_eq!(reports[0], reports[1], "seed {seed}");
    }
}

#[test]
fn a_scope_waits_for_leaked_handles_and_its_panic_can_be_caught() {
    on_both_engines(|| {
        let mut sum = 0;
        scope(|tasks| {
            let first = tasks.spawn(|| (sleep(MS), 7).1);
            std::mem::forget(tasks.spawn(|| sum += first.join().unwrap()));
        });
        assert_eq!(sum, 7);
        let body = || borrow(Box::leak(Box::default()), 2, &|| panic::resume_unwind(Box::new(7)));
        assert!(panic::catch_unwind(AssertUnwindSafe(body)).unwrap_err().is::<i32>());
    });
}

#[test]
fn a_named_task_takes_a_lock_that_is_released_for_a_while() {
    on_both_engines(|| {
        let count = Mutex::new(0);
        let mut guard = count.lock();
        scope(|tasks| {
            let builder = Builder::new().name("adder".into());
            let task = builder.spawn_scoped(tasks, || *count.lock() += 1).unwrap();
            assert_eq!(task.thread().name(), Some("adder"));
            MutexGuard::unlocked(&mut guard, || task.join().unwrap());
        });
        assert_eq!((*guard, count.is_locked()), (1, true));
    });
}

#[test]
fn the_owner_of_an_abandoned_task_keeps_its_data() {
    on_both_engines(|| {
        let (node, data) = (Node::new("S0"), Arc::new(7));
        let (lent, (ready, first_is_ready)) = (data.clone(), labrt::oneshot::channel());
        node.spawn(move || {
            let lent = [lent];
            scope(|tasks| {
                let _waits = OnDrop(|| sleep(LONG));
                tasks.spawn(|| (OnDrop(|| assert_eq!(*lent[0], 7)), ready.send(()), sleep(LONG)));
                sleep(LONG);
            });
        });
        let (lent, (ready, second_is_ready)) = (data.clone(), labrt::oneshot::channel());
        node.spawn(move || {
            let task = || (OnDrop(|| sleep(*lent * MS)), ready.send(()), sleep(LONG));
            scope(|tasks| drop(tasks.spawn(task)));
        });
        first_is_ready.wait();
        second_is_ready.wait();
        node.kill();
        assert_eq!(Arc::strong_count(&data), 3);
    });
}

#[test]
fn a_visitor_waits_for_a_scoped_task_that_is_slow_to_notice_a_kill() {
    crate::really(|| {
        let (host, (started, has_started)) = (Node::new("host"), labrt::oneshot::channel());
        let visited = host.clone();
        let visitor = Node::new("home").spawn(move || {
            // As on a busy machine, the thread makes no call to labrt for a while.
            let slow = || (started.send(()), std::thread::sleep(300 * MS));
            visited.run(|| scope(|tasks| drop(tasks.spawn(slow))))
        });
        has_started.wait();
        host.kill();
        assert!(visitor.join().expect("the visitor survives").is_err());
    });
}
