//! Tests that labrt detects common mistakes. Each test makes a mistake on purpose, and checks the resulting message.

use std::fs;
use std::panic::{catch_unwind, resume_unwind};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use labrt::node::Node;
use labrt::sim::{Config, FailureKind, Preempt, check_determinism, run};
use labrt::sync::{Condvar, Mutex, RwLock};
use labrt::{channel, event, oneshot, thread, time};

/// Runs `main`, checks that it fails with the given `kind`, and compares the message with `messages/<name>.txt`.
#[track_caller]
fn expect_failure<T: Send + 'static>(
    config: Config,
    kind: FailureKind,
    name: &str,
    main: impl FnOnce() -> T + Send + 'static,
) {
    let Err(failure) = run(config, main).result else { panic!("the run did not fail") };
    assert_eq!(failure.kind, kind);
    expect_message(name, &failure.to_string());
}

/// Compares a message with a text file. `UPDATE_MESSAGES=1 cargo test -p labrt` rewrites the file.
#[track_caller]
fn expect_message(name: &str, message: &str) {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/messages/{name}.txt"));
    let message = without_numbers(message) + "\n";
    if std::env::var_os("UPDATE_MESSAGES").is_some() {
        fs::write(&file, &message).expect("the message can be written");
    }
    let expected = fs::read_to_string(&file).expect("the message has a file");
    assert_eq!(message, expected);
}

/// Strips line numbers and real-time durations from a message, because they vary. `labrt/tests/mistakes.rs:12` becomes
/// `mistakes.rs`, so that editing this file does not change the expected messages. A duration becomes `some s`.
fn without_numbers(text: &str) -> String {
    let without = |text: &str, start: &str, replacement: &str| {
        let parts = text.split(start);
        let is_number = |c: char| c.is_ascii_digit() || c == ':';
        parts.map(|part| part.trim_start_matches(is_number)).collect::<Vec<_>>().join(replacement)
    };
    without(&without(text, "labrt/tests/mistakes.rs:", "mistakes.rs"), "for 0.", "for some")
}

#[test]
fn a_deadlock_lists_its_tasks_and_their_locks() {
    let line = line!();
    let outcome = run(Config::with_seed(0), || {
        let mutex = Mutex::new(());
        let _first = mutex.lock();
        let _second = mutex.lock();
    });
    let task = &outcome.result.expect_err("a deadlock").tasks[0];
    let lines: Vec<u32> = task.holds.iter().chain(&task.at).map(|at| at.line() - line).collect();
    assert_eq!((task.waits_for, task.will_run, lines), (Some("a mutex"), false, vec![3, 4]));
}

/// Each of these mistakes ends the run with a message that explains it.
#[test]
fn mistakes_are_explained() {
    fn again() {
        event::after(Duration::ZERO, again);
    }
    let mistakes: [(FailureKind, &str, fn()); 12] = [
        (FailureKind::Deadlock, "self-lock", || {
            let mutex = Mutex::new(());
            let _first = mutex.lock();
            let _second = mutex.lock();
        }),
        (FailureKind::Deadlock, "rwlock-upgrade", || {
            let lock = RwLock::new(());
            let _first = lock.read();
            let _second = lock.write();
        }),
        (FailureKind::Deadlock, "lock-cycle", || {
            let (a, b) = (Arc::new(Mutex::new(())), Arc::new(Mutex::new(())));
            let (a2, b2) = (a.clone(), b.clone());
            let other = thread::Builder::new().name("other".into()).spawn(move || {
                let _first = b2.lock();
                time::sleep(Duration::from_millis(1));
                let _second = a2.lock();
            });
            let _first = a.lock();
            time::sleep(Duration::from_millis(2));
            let _second = b.lock();
            drop(other);
        }),
        (FailureKind::Deadlock, "everybody-waits", || {
            let (send, receive) = channel::unbounded::<()>();
            let waiter = Node::new("S1").spawn(move || receive.recv());
            let _joined = waiter.join();
            drop(send);
        }),
        // A notification that is sent before the wait is lost.
        (FailureKind::Deadlock, "lost-wake-up", || {
            let pair = Arc::new((Mutex::new(()), Condvar::new()));
            let other = pair.clone();
            pair.1.notify_one();
            let _waiter = thread::spawn(move || other.1.wait(&mut other.0.lock())).join();
        }),
        (FailureKind::Panic, "panic-in-a-task", || {
            let node = Node::new("S2");
            time::sleep(Duration::from_millis(10));
            let applier = node.run(|| {
                thread::Builder::new().name("applier".into()).spawn(|| {
                    let log: Vec<u8> = Vec::new();
                    assert_eq!(log.len(), 1, "one entry");
                })
            });
            let _joined = applier.expect("the node is alive").expect("tasks start").join();
        }),
        (FailureKind::Livelock, "livelock", || {
            let (_send, receive) = channel::unbounded::<()>();
            while receive.try_recv().is_err() {}
        }),
        (FailureKind::Panic, "two-mutexes", || {
            let condvar = Arc::new(Condvar::new());
            let waits = condvar.clone();
            thread::spawn(move || waits.wait(&mut Mutex::new(1).lock()));
            time::sleep(Duration::from_millis(1));
            condvar.wait_for(&mut Mutex::new(2).lock(), Duration::from_millis(1));
        }),
        (FailureKind::Livelock, "endless-events", || {
            again();
            time::sleep(Duration::from_millis(1));
        }),
        (FailureKind::Panic, "event-that-blocks", || {
            event::after(Duration::from_millis(1), || time::sleep(Duration::from_secs(1)));
            time::sleep(Duration::from_secs(1));
        }),
        (FailureKind::TimeLimit, "run-without-end", || {
            loop {
                time::sleep(Duration::from_millis(300));
            }
        }),
        // A `std` thread is not part of the run. Here such a thread holds the mutex's underlying lock, and a simulated
        // task cannot wait for that lock.
        (FailureKind::ForeignThread, "foreign-lock", || {
            let mutex = Arc::new(Mutex::new(()));
            let (foreign, barrier) = (mutex.clone(), Arc::new(std::sync::Barrier::new(2)));
            let locked = barrier.clone();
            let (_task_runs, task_ended) = std::sync::mpsc::channel::<()>();
            std::thread::spawn(move || {
                let _guard = foreign.lock();
                locked.wait();
                task_ended.recv().unwrap_err();
            });
            barrier.wait();
            let _guard = mutex.lock();
        }),
    ];
    for (kind, name, mistake) in mistakes {
        // Turn off preemption, so that the order of events depends only on each test case's code.
        let preempt = Preempt::Probability(0.0);
        let time_limit = Some(Duration::from_secs(2));
        let config = Config { preempt, time_limit, ..Config::with_seed(1) };
        let play = || run(config.clone(), mistake).result.err();
        let failure = labrt::sim::tracing_strays(play, Option::is_some).expect(name);
        assert_eq!(failure.kind, kind);
        expect_message(name, &failure.to_string());
    }
}

/// A waiting writer blocks new readers, and it also waits for every current reader. This causes the deadlocks below.
#[test]
fn deadlocks_of_readers_and_writers_are_explained() {
    fn spawn(name: &str, task: impl FnOnce() + Send + 'static) {
        thread::Builder::new().name(name.into()).spawn(task).expect("tasks start");
        time::sleep(Duration::from_millis(1));
    }
    let mistakes: [(&str, fn()); 4] = [
        ("recursive-read", || {
            let lock = Arc::new(RwLock::new(()));
            let written = lock.clone();
            let _first = lock.read();
            spawn("writer", move || drop(written.write()));
            let _second = lock.read();
        }),
        // The waiting writer does not cause this deadlock, so the message does not mention the writer.
        ("read-while-writing", || {
            let lock = Arc::new(RwLock::new(()));
            let written = lock.clone();
            let _first = lock.write();
            spawn("writer", move || drop(written.write()));
            let _second = lock.read();
        }),
        ("cycle-through-a-writer", || {
            let locks = Arc::new((RwLock::new(()), Mutex::new(())));
            let (written, read) = (locks.clone(), locks.clone());
            let _first = locks.0.read();
            spawn("writer", move || drop(written.0.write()));
            spawn("reader", move || drop((read.1.lock(), read.0.read())));
            let _second = locks.1.lock();
        }),
        ("cycle-through-a-later-reader", || {
            let locks = Arc::new((RwLock::new(()), Mutex::new(())));
            let (slept, read) = (locks.clone(), locks.clone());
            let _first = locks.1.lock();
            spawn("bystander", move || {
                let _guard = slept.0.read();
                time::sleep(Duration::from_secs(1));
            });
            spawn("reader", move || drop((read.0.read(), read.1.lock())));
            let _second = locks.0.write();
        }),
    ];
    for (name, mistake) in mistakes {
        let config = Config { preempt: Preempt::Probability(0.0), ..Config::with_seed(1) };
        expect_failure(config, FailureKind::Deadlock, name, mistake);
    }
}

/// A failure reports the payload and message of the panic that ended the task, not of an earlier panic that was caught.
#[test]
fn a_panic_arrives_as_it_was() {
    let outcome = run(Config::default(), || {
        let task = thread::spawn(|| {
            catch_unwind(|| panic!("the first")).expect_err("it panics");
            time::sleep(Duration::from_millis(1)); // blocking works again after the catch
            resume_unwind(Box::new("the second"))
        });
        task.join()
    });
    let failure = outcome.result.expect_err("the task panicked");
    assert_eq!(failure.message, "the second");
    assert!(failure.payload.is_some_and(|payload| payload.is::<&str>()));
}

/// An endless loop is detected by the CPU time that it uses, so this test has to spin for the whole of `patience`.
#[test]
fn an_endless_loop() {
    let stop = Arc::new(AtomicBool::new(false));
    let stopped = stop.clone();
    let config = Config { patience: Duration::from_millis(300), ..Config::with_seed(1) };
    expect_failure(config, FailureKind::Stuck, "endless-loop", move || {
        let ticker = thread::Builder::new().name("ticker".into());
        let _joined = Node::new("S3")
            .run(|| ticker.spawn(move || while !stopped.load(Relaxed) {}))
            .expect("the node is alive")
            .expect("tasks start")
            .join();
    });
    stop.store(true, Relaxed);
}

#[test]
fn blocking_outside_labrt() {
    let (send, receive) = std::sync::mpsc::channel::<()>();
    let config = Config { patience: Duration::from_millis(300), ..Config::with_seed(1) };
    expect_failure(config, FailureKind::Stuck, "blocked-outside-labrt", move || receive.recv());
    drop(send);
}

/// A loop that polls and yields still advances virtual time, though slowly. It is wasteful, but it terminates.
#[test]
fn polling_with_yields_makes_time_pass() {
    let outcome = run(Config::default(), || {
        let end = time::Instant::now() + Duration::from_millis(5);
        while time::Instant::now() < end {
            thread::yield_now();
        }
    });
    assert!(outcome.result.is_ok());
    assert!(outcome.report.switches > 4000);
}

#[test]
fn too_many_tasks() {
    let config = Config { max_tasks: 100, ..Config::with_seed(1) };
    expect_failure(config, FailureKind::TooManyTasks, "too-many-tasks", || {
        loop {
            thread::spawn(|| time::sleep(Duration::from_secs(1)));
        }
    });
}

/// With a stack size of one exabyte, not even the first task's stack can be allocated.
#[test]
#[cfg(target_os = "linux")]
fn no_room_for_another_stack() {
    let config = Config { stack_size: 1 << 60, ..Config::with_seed(1) };
    expect_failure(config, FailureKind::TooManyTasks, "no-room-for-a-stack", || ());
}

/// The first run modifies a static variable, so a second run of the same seed behaves differently. The message shows
/// the first step that differs. For each run, it also shows the line where the task had been waiting before that step.
#[test]
fn nondeterminism_is_detected() {
    static RUNS: AtomicU64 = AtomicU64::new(0);
    let difference = check_determinism(&Config::with_seed(1), || {
        let runs = RUNS.fetch_add(1, Relaxed);
        time::sleep(Duration::from_millis(1));
        time::sleep(Duration::from_micros(runs));
        thread::yield_now();
    });
    let message = difference.expect_err("the runs differ").to_string();
    expect_message("not-repeatable", &message);
}

/// The run continues after these mistakes, with a warning.
#[test]
fn some_mistakes_are_only_noted() {
    let mistakes: [(&str, fn()); 2] = [
        ("lock-across-a-call", || {
            let mutex = Mutex::new(());
            let (reply, wait) = oneshot::channel();
            event::after(Duration::from_millis(1), move || reply.send(()));
            let _guard = mutex.lock();
            assert_eq!(wait.wait(), Some(()));
        }),
        // Killing a task unwinds its stack. If the task keeps catching the unwind, labrt abandons the task.
        ("catch-unwind-around-a-kill", || {
            let node = Node::new("S1");
            node.spawn(|| {
                loop {
                    let _swallowed = catch_unwind(|| time::sleep(Duration::from_secs(9)));
                }
            });
            time::sleep(Duration::from_millis(1));
            node.kill();
        }),
    ];
    for (name, mistake) in mistakes {
        let outcome = run(Config::default(), mistake);
        outcome.result.expect("that is no failure");
        let warnings = [outcome.report.warnings, outcome.report.locked_calls].concat();
        assert_eq!(warnings.len(), 1);
        expect_message(name, &warnings[0]);
    }
}

#[test]
fn outside_a_simulation() {
    let panic = catch_unwind(|| labrt::node::Node::new("S0")).expect_err("no machines");
    let message = panic.downcast_ref::<&str>().expect("it has a message");
    assert!(message.contains("called outside a labrt run"), "{message}");
}
