//! The usual mistakes with threads, as students make them: each is reported within seconds, in a few lines that name it.

use std::env;
use std::sync::Arc;
use std::time::{Duration, Instant};

use labrpc::{Network, Service};
use labrt::node::Node;
use labrt::sync::{Condvar, Mutex};
use labrt::{channel, time};
use labsystem::lab;
use labtester::effort::Echo;

use crate::child::{again, fails, report};

/// Runs `mistake` in a task of a server and in a handler, and expects a report with this title and these phrases.
#[track_caller]
#[expect(clippy::disallowed_methods, reason = "outside the simulation")]
fn expect_report<S: Fn() + Copy + Send + Sync + 'static>(
    title: &str,
    phrases: &[&str],
    mistake: S,
) {
    let began = Instant::now();
    for place in ["ticker", "handler"] {
        let output = again::<S>(&[("MISTAKE_IN", place)], || {
            lab("self", "a mistake").run(move |cluster| {
                let server = Node::new("S9");
                if env::var("MISTAKE_IN").unwrap() == "ticker" {
                    server.spawn(mistake);
                } else {
                    let network = Network::new();
                    let handler = move |Echo(bytes)| {
                        mistake();
                        bytes
                    };
                    network.serve(&server, Service::new().on(handler));
                    let _reply = network.client_end(&Node::current(), "S9").call(&Echo(Vec::new()));
                }
                cluster.sleep(Duration::from_secs(1));
                panic!("the mistake had no effect");
            });
        });
        let report = report(&output);
        assert!(report.starts_with(&format!("{title}\n")), "{report}");
        for phrase in phrases {
            assert!(crate::child::words(&report).contains(phrase), "no {phrase:?} in {report}");
        }
        assert!(report.lines().count() <= 12, "{report}");
    }
    assert!(began.elapsed() < Duration::from_mins(2), "it took {:?}", began.elapsed());
}

const HERE: &str = "staff/selftest/tester/threads.rs:";

#[test]
fn sleeping_in_std() {
    let phrases = ["(S9, ", "blocked outside labrt", HERE, "a real sleep, lock or channel"];
    expect_report("a task is stuck", &phrases, || {
        let log = Mutex::new(0);
        while *log.lock() < 1_000_000 {
            #[expect(clippy::disallowed_methods, reason = "this is the mistake")]
            std::thread::sleep(Duration::from_millis(10));
        }
    });
}

#[test]
fn polling_without_sleeping() {
    let phrases = ["(S9, ", "made 200000 labrt calls without waiting", HERE];
    expect_report("a task runs without waiting", &phrases, || {
        let committed = Mutex::new(false);
        while !*committed.lock() {}
    });
}

#[test]
fn polling_the_clock() {
    let phrases = ["(S9, ", "made 200000 labrt calls without waiting", HERE];
    expect_report("a task runs without waiting", &phrases, || {
        let began = time::Instant::now();
        while began.elapsed() < Duration::from_millis(50) {}
    });
}

#[test]
fn starting_a_thread_of_std() {
    let phrases = ["started with std::thread::spawn called labrt at ", "threads.rs:"];
    expect_report("a thread is not part of the simulation", &phrases, || {
        #[expect(clippy::disallowed_methods, reason = "this is the mistake")]
        std::thread::spawn(|| time::sleep(Duration::from_millis(10)));
    });
}

#[test]
fn locking_twice() {
    let phrases = [
        "(S9, ",
        "a lock that it already holds, taken at staff",
        "never take a lock that you already hold",
    ];
    expect_report("deadlock", &phrases, || {
        let state = Mutex::new(());
        let _first = state.lock();
        let _second = state.lock();
    });
}

/// One task sleeps while it holds a lock of std. When another task wants the lock, it blocks the thread on which all
/// tasks run.
#[test]
fn waiting_with_a_lock_of_std() {
    expect_report("a task is stuck", &["(S9, ", "is blocked outside labrt", HERE], || {
        #[expect(clippy::disallowed_types, reason = "this is the mistake")]
        let state = Arc::new(std::sync::Mutex::new(()));
        let other = state.clone();
        labrt::thread::spawn(move || {
            let _guard = other.lock().unwrap();
            time::sleep(Duration::from_millis(10));
        });
        time::sleep(Duration::from_millis(1));
        drop(state.lock());
    });
}

/// Two tasks are woken for one entry, and the second does not check that it is still there.
#[test]
fn waiting_without_a_loop() {
    let output = fails(lab("self", "a mistake"), &[], |cluster| {
        let (server, shared) = (Node::new("S9"), Arc::new((Mutex::new(None), Condvar::new())));
        for shared in [shared.clone(), shared.clone()] {
            server.spawn(move || {
                let mut entry = shared.0.lock();
                if entry.is_none() {
                    shared.1.wait(&mut entry);
                }
                entry.take().unwrap()
            });
        }
        cluster.sleep(Duration::from_millis(1));
        *shared.0.lock() = Some(1);
        shared.1.notify_all();
        cluster.sleep(Duration::from_millis(1));
    });
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(printed.contains(&format!("waited on a condition variable at {HERE}")), "{printed}");
}

/// The tasks that hold a lock come first, and the others are only counted.
#[test]
fn everybody_waits_for_a_full_channel() {
    let output = fails(lab("self", "a mistake"), &[], |_| {
        let state = Arc::new(Mutex::new(()));
        let (send, _receive) = channel::bounded(1);
        for _ in 0..30 {
            let (state, send) = (state.clone(), send.clone());
            labrt::thread::spawn(move || {
                let _guard = state.lock();
                send.send(()).unwrap();
                send.send(()).unwrap();
            });
        }
        send.send(()).unwrap();
        drop(state.lock());
    });
    let report = report(&output);
    let words = crate::child::words(&report);
    assert!(words.contains("the lock taken at staff/selftest"), "{report}");
    assert!(words.contains("is held during a wait for room in a channel"), "{report}");
    assert!(words.contains("has blocked another task"), "{report}");
    assert!(report.lines().count() <= 12, "{report}");
}

/// A backtrace omits the frames of the harness and of the standard library.
#[test]
fn a_backtrace_shows_lab_code_only() {
    fn lab_code() {
        panic!("no such entry");
    }
    let output = fails(lab("self", "a mistake"), &[("RUST_BACKTRACE", "1")], |_| {
        let _joined = Node::new("S1").spawn(lab_code).join();
    });
    let printed = [output.stdout, output.stderr].concat();
    let printed = String::from_utf8_lossy(&printed);
    let (_, trace) = printed.split_once("(runtime frames omitted):\n").expect("a backtrace");
    let trace: Vec<&str> = trace.lines().take_while(|line| line.starts_with("   ")).collect();
    let [function, place] = trace[..] else { panic!("one frame, not {trace:#?}") };
    assert!(function.ends_with("::lab_code"), "{function}");
    assert!(place.trim_start().starts_with("at staff/selftest/tester/threads.rs:"), "{place}");
}
