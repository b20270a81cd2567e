//! Killing, pausing and visiting nodes, clocks that run fast or slow, and how runs end.

use std::panic::catch_unwind;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::time::Duration;

use super::{LONG, MS, OnDrop, at_most, for_many_seeds, hold, on_both_engines};
use labrt::node::{Killed, Node};
use labrt::rand::rng;
use labrt::sim::{Config, Engine, FailureKind, run};
use labrt::sync::{Condvar, Mutex};
use labrt::time::{Instant, sleep};
use labrt::{channel, event, oneshot, sim, thread};
use rand::RngExt as _;

/// A kill wakes every task, whatever it waits for. When the kill returns, all destructors have run, and no code of the
/// node runs afterwards. Destructors may use labrt.
#[test]
fn a_killed_node_is_gone_wherever_its_tasks_stood() {
    on_both_engines(|| {
        let node = Node::new("S1");
        let (owned, ran) = (Arc::new(()), Arc::new(AtomicU32::new(0)));
        let mutex = Arc::new(Mutex::new(0));
        let (locked, wanted, condvar) = (mutex.clone(), mutex.clone(), Condvar::new());
        let needed = mutex.clone();
        let busy = move || {
            thread::spawn(|| panic!("a dead node starts nothing"));
            *needed.lock() += 1; // held by another killed task: this waits for its end
        };
        hold(&node, OnDrop(busy));
        let (send, receive) = channel::bounded::<()>(0);
        let (reply, answer) = oneshot::channel::<()>();
        let counted = ran.clone();
        let waits: Vec<Box<dyn FnOnce() + Send>> = vec![
            Box::new(|| sleep(LONG)),
            Box::new(|| _ = channel::never::<()>().recv()),
            Box::new(|| _ = thread::spawn(|| sleep(LONG)).join()),
            Box::new(move || _ = answer.wait()),
            Box::new(move || _ = send.send(())),
            Box::new(|| _ = channel::select! { recv(channel::never::<()>()) -> m => m }),
            Box::new(move || {
                let _guard = locked.lock();
                sleep(LONG);
            }),
            Box::new(move || drop(wanted.lock())),
            Box::new(move || condvar.wait(&mut Mutex::new(()).lock())),
            Box::new(move || {
                loop {
                    counted.fetch_add(1, Relaxed);
                    thread::yield_now();
                }
            }),
            Box::new(|| {
                for _ in 0..5 {
                    let _swallowed = catch_unwind(|| sleep(LONG)); // it unwinds again each time
                }
            }),
        ];
        for wait in waits {
            let owned = owned.clone();
            node.spawn(move || {
                wait();
                sleep(LONG);
                drop(owned);
            });
        }
        sleep(10 * MS);
        let late = node.spawn(|| ());
        node.kill();
        assert_eq!(Arc::strong_count(&owned), 1);
        assert!(!mutex.is_locked() && !node.is_alive());
        assert_eq!(*mutex.lock(), 1);
        let _either = late.join(); // it may have run first, and joining does not hang
        assert_eq!(node.run(|| ()), Err(Killed));
        assert!(node.spawn(|| ()).join().is_err());
        let ran_until_killed = ran.load(Relaxed);
        sleep(10 * MS);
        assert_eq!(ran.load(Relaxed), ran_until_killed);
        assert!(sim::elapsed() < LONG);
        drop((reply, receive));
    });
}

#[test]
fn tasks_belong_to_the_node_of_their_spawner() {
    on_both_engines(|| {
        let node = Node::new("S1");
        let inner =
            node.run(|| thread::spawn(|| thread::spawn(|| Node::current().name()).join())).unwrap();
        assert_eq!(&*inner.join().unwrap().unwrap(), "S1");
        assert_eq!(&*Node::current().name(), "main");
        assert_eq!(Node::new("S1").incarnation(), 1);
        let random = || rng().random::<u64>();
        assert_ne!(node.run(random), Node::new("S2").run(random), "each node has its own numbers");
    });
}

#[test]
fn a_visitor_is_sent_home_when_the_node_dies() {
    on_both_engines(|| {
        let node = Node::new("S1");
        let (outer, inner) = (node.clone(), Node::new("S2"));
        let visitor = thread::spawn(move || {
            let result = outer.run(|| inner.run(|| sleep(LONG)));
            (result, Node::current().name())
        });
        sleep(MS);
        node.kill();
        let (result, home) = visitor.join().unwrap();
        assert_eq!(result, Err(Killed));
        assert_eq!(&*home, "main");
        assert!(sim::elapsed() < LONG);
    });
}

#[test]
fn a_node_can_kill_itself_and_events_can_kill() {
    on_both_engines(|| {
        let node = Node::new("S1");
        let itself = node.clone();
        assert!(node.spawn(move || itself.kill()).join().is_err());
        let visited = Node::new("S2");
        assert_eq!(visited.run(|| visited.kill()), Err(Killed));

        let node = Node::new("S3");
        let task = node.spawn(|| sleep(LONG));
        event::after(MS, move || node.kill());
        assert!(task.join().is_err());
        assert!(sim::elapsed() < LONG);
    });
}

/// The destructor of a result that a killed task was about to receive runs to its end.
#[test]
fn a_killed_joiner_drops_the_result_while_it_unwinds() {
    for_many_seeds(|| {
        let (node, dropped) = (Node::new("S1"), Arc::new(AtomicU32::new(0)));
        let count = dropped.clone();
        let worker = thread::spawn(move || {
            sleep(2 * MS);
            OnDrop(move || _ = count.fetch_add(*Mutex::new(1).lock(), Relaxed))
        });
        node.spawn(move || drop(worker.join()));
        sleep(MS);
        node.pause();
        sleep(2 * MS);
        node.kill();
        assert_eq!(dropped.load(Relaxed), 1);
    });
}

/// A destructor cannot wait for a lock that a live node holds. The task is abandoned.
#[test]
fn a_destructor_that_needs_a_living_nodes_lock_is_abandoned() {
    let outcome = run(Config::default(), || {
        let node = Node::new("S1");
        let mutex = Arc::new(Mutex::new(()));
        let wanted = mutex.clone();
        hold(&node, OnDrop(move || drop(wanted.lock())));
        sleep(MS);
        let guard = mutex.lock();
        node.kill();
        drop(guard);
        // Other tasks can still wait, although a task of this thread is stuck in unwinding.
        let (send, receive) = channel::unbounded();
        thread::spawn(move || {
            sleep(MS);
            send.send(1).unwrap();
        });
        receive.recv().unwrap()
    });
    assert_eq!(outcome.result.unwrap(), 1);
}

/// If a task panics, and its destructors need a lock that another task holds, the run fails but the process
/// continues.
#[test]
fn a_destructor_that_cannot_lock_after_a_panic_fails_the_run_only() {
    let outcome = run(Config { quiet: true, ..Config::default() }, || {
        let mutex = Arc::new(Mutex::new(()));
        let (wanted, guard) = (mutex.clone(), mutex.lock());
        thread::spawn(move || {
            let _locks = OnDrop(move || drop(wanted.lock()));
            panic!("a bug");
        });
        sleep(MS);
        drop(guard);
    });
    let failure = outcome.result.expect_err("a task panicked");
    assert_eq!(failure.kind, FailureKind::Panic);
    assert!(
        failure.to_string().contains("panicked: a bug, at labrt/tests/integration/nodes.rs:"),
        "{failure}"
    );
}

#[test]
fn everything_is_dropped_at_the_end_of_a_run() {
    for engine in [Engine::Simulated, Engine::Real] {
        for seed in 0..30 {
            let owned = Arc::new(());
            let inside = owned.clone();
            let outcome = run(Config { engine, ..Config::with_seed(seed) }, move || {
                for _ in 0..10 {
                    hold(&Node::current(), inside.clone());
                    let dropped = inside.clone();
                    event::after(LONG, move || drop(dropped));
                }
                sleep(Duration::from_millis(seed % 3));
            });
            outcome.result.unwrap();
            assert_eq!(Arc::strong_count(&owned), 1);
        }
    }
}

/// Values that the run itself holds are dropped after its last task. Their destructors may still use locks.
#[test]
fn destructors_may_lock_after_the_run() {
    struct Locks(Arc<Mutex<u32>>);
    impl Drop for Locks {
        fn drop(&mut self) {
            *self.0.lock() += 1;
        }
    }
    let dropped = Arc::new(Mutex::new(0));
    let locks = Locks(dropped.clone());
    let outcome = run(Config::default(), move || {
        sim::tap(move |_: &u8| {
            let _held = &locks;
        });
    });
    outcome.result.unwrap();
    assert_eq!(*dropped.lock(), 1);
}

#[test]
fn a_paused_node_stops_and_later_catches_up() {
    on_both_engines(|| {
        let node = Node::new("S1");
        let beats = Arc::new(AtomicU32::new(0));
        let counted = beats.clone();
        node.spawn(move || {
            loop {
                sleep(MS);
                counted.fetch_add(1, Relaxed);
            }
        });
        sleep(10 * MS);
        node.pause();
        let before = beats.load(Relaxed);
        let visit = |node: Node| thread::spawn(move || node.run(sim::elapsed));
        let (visitor, late) = (visit(node.clone()), node.spawn(|| ()));
        sleep(100 * MS);
        // On the real engine, one beat may have begun before the pause.
        let begun = u32::from(!sim::active());
        assert!((before..=before + begun).contains(&beats.load(Relaxed)));
        assert!(!late.is_finished(), "a task does not begin on a paused node");
        node.resume();
        late.join().unwrap();
        assert!(visitor.join().unwrap().unwrap() >= 110 * MS, "a visitor waits for it, too");
        while beats.load(Relaxed) < before + 5 {
            sleep(MS);
        }
        assert!(sim::elapsed() < at_most(120 * MS));
        node.pause();
        let visitor = visit(node.clone());
        sleep(MS);
        node.kill(); // a paused node can be killed, and its visitors continue without it
        assert_eq!(visitor.join().unwrap(), Err(Killed));
    });
}

#[test]
fn a_fast_clock_gains_and_a_slow_one_loses() {
    on_both_engines(|| {
        for (rate, real) in [(2.0, 50 * MS), (0.5, 200 * MS), (1.0, 100 * MS)] {
            let node = Node::new("S1");
            node.set_clock_rate(rate);
            let began = sim::elapsed();
            let slept = node.run(|| {
                let began = Instant::now();
                sleep(100 * MS);
                began.elapsed()
            });
            let took = sim::elapsed().saturating_sub(began);
            for (time, expected) in [(slept.unwrap(), 100 * MS), (took, real)] {
                let about = expected.saturating_sub(MS / 10)..at_most(expected + MS / 10);
                assert!(about.contains(&time), "{time:?} with a clock of {rate}");
            }
        }
    });
}

#[test]
fn a_node_that_skips_a_wait_sees_the_whole_time_pass() {
    let scenario = || {
        let (hurried, other) = (Node::new("S1"), Node::new("S2"));
        let sleepers = [(&hurried, 100), (&hurried, 300), (&other, 200)].map(|(node, millis)| {
            node.spawn(move || {
                let began = Instant::now();
                sleep(millis * MS);
                (began.elapsed().as_millis(), sim::elapsed().as_millis())
            })
        });
        sleep(MS + MS / 2);
        assert_eq!(hurried.skip_wait(10 * MS), 10 * MS);
        assert_eq!(hurried.skip_wait(1000 * MS).as_millis(), 88);
        sleepers.map(|sleeper| sleeper.join().unwrap())
    };
    let times = sim::run(sim::Config::with_seed(1), scenario).result.unwrap();
    assert_eq!(times, [(100, 1), (300, 201), (200, 200)]);
}

/// `Node::tasks` lists the tasks of a node, and whether each will run again.
#[test]
fn the_tasks_of_a_node_are_known() {
    for_many_seeds(|| {
        let node = Node::new("S1");
        assert_eq!(node.tasks(), []);
        drop(node.spawn(|| sleep(10 * MS)));
        drop(node.spawn(|| channel::never::<()>().recv()));
        sleep(MS);
        let tasks = node.tasks();
        let will_run: Vec<bool> = tasks.iter().map(|task| task.will_run).collect();
        assert_eq!(will_run, [true, false]);
        assert!(tasks.iter().all(|task| &*task.info.node == "S1" && task.waits_for.is_some()));
        sleep(10 * MS);
        assert_eq!(node.tasks().len(), 1);
        node.kill();
        assert_eq!(node.tasks(), []);
    });
}

/// A destructor kills another node, whose task is about to be unwound anyway.
#[test]
fn a_kill_within_a_kill_ends_each_task_once() {
    for_many_seeds(|| {
        let (a, b) = (Node::new("A"), Node::new("B"));
        let (killed, visited) = (b.clone(), b.clone());
        hold(&a, OnDrop(move || killed.kill()));
        a.spawn(move || {
            let _ = visited.run(|| sleep(LONG));
        });
        let lives = Node::new("C");
        let answer = thread::spawn(move || lives.run(|| 7).ok());
        sleep(MS);
        a.kill();
        assert!(!a.is_alive() && !b.is_alive());
        assert_eq!(answer.join().unwrap(), Some(7));
    });
}

/// If a task is woken because a lock is free, and killed before it runs, another task gets the lock.
#[test]
fn a_wake_up_does_not_die_with_the_task_it_woke() {
    for_many_seeds(|| {
        let mutex = Arc::new(Mutex::new(()));
        let guard = mutex.lock();
        let nodes = [Node::new("S1"), Node::new("S2")];
        let (send, receive) = channel::unbounded();
        for (index, node) in nodes.iter().enumerate() {
            let (mutex, send) = (mutex.clone(), send.clone());
            node.spawn(move || {
                let _guard = mutex.lock();
                send.send(index).unwrap();
                sleep(LONG);
            });
        }
        sleep(MS);
        drop(guard);
        nodes[0].kill();
        // Either the first task got the lock before it was killed, or only the second did.
        let first = receive.recv_timeout(MS);
        let other = if first == Ok(0) { receive.recv_timeout(MS) } else { first };
        assert_eq!(other, Ok(1));
    });
}

/// A panic ends the run, and is attributed to the node that the task was working for, even though the task has
/// left that node when the run ends, and even if the panic occurred in std.
#[test]
fn a_panic_is_attributed_to_the_visited_node() {
    for engine in [Engine::Simulated, Engine::Real] {
        let config = Config { engine, quiet: true, ..Config::with_seed(1) };
        let outcome = run(config, || {
            let values = std::collections::BTreeMap::from([(1, "one")]);
            let visit = move || Node::new("S7").run(|| values[&2]);
            let _task = thread::Builder::new().name("applier".into()).spawn(visit);
            sleep(LONG);
        });
        let failure = outcome.result.expect_err("it panics");
        assert_eq!(failure.kind, FailureKind::Panic);
        let text = failure.to_string();
        assert!(text.contains("task #1 'applier' (S7, spawned at "), "{text}");
        assert!(text.contains("panicked: no entry found for key, at "), "{text}");
        assert!(failure.at < LONG);
    }
}

/// On the real engine, a panic of the main task is always the reported failure, whatever the timing of the threads.
#[test]
fn a_panic_of_the_main_task_is_the_failure() {
    for seed in 0..200 {
        let config = Config { engine: Engine::Real, ..Config::with_seed(seed) };
        let outcome: sim::Outcome<()> = run(config, || std::panic::resume_unwind(Box::new(7_u8)));
        let failure = outcome.result.unwrap_err();
        assert_eq!(failure.kind, FailureKind::Panic, "{failure}");
    }
}

#[test]
fn a_real_run_ends_at_its_time_limit() {
    let time_limit = Some(20 * MS);
    let config = Config { engine: Engine::Real, time_limit, ..Config::with_seed(1) };
    let failure = run(config, || sleep(LONG)).result.unwrap_err();
    assert_eq!(failure.kind, FailureKind::TimeLimit);
    assert!(failure.at >= 20 * MS && failure.at < LONG);
}

/// Work that a killed node never began is dropped before the kill returns.
#[test]
fn work_that_never_began_is_dropped_with_the_node() {
    let outcome = run(Config::with_seed(1), || {
        let (node, dropped) = (Node::new("S1"), Arc::new(AtomicU32::new(0)));
        node.pause();
        let (paused, count) = (node.clone(), dropped.clone());
        let owned = OnDrop(move || _ = count.fetch_add(1, Relaxed));
        let visitor = thread::spawn(move || paused.run(move || drop(owned)));
        sleep(MS);
        node.kill();
        assert_eq!(dropped.load(Relaxed), 1);
        assert_eq!(visitor.join().unwrap(), Err(Killed));
    });
    outcome.result.unwrap();
}

#[test]
fn thread_exhaustion_is_distinct_from_other_panics() {
    let config = Config { engine: Engine::Real, stack_size: 1 << 60, ..Config::with_seed(1) };
    let payload = std::panic::catch_unwind(|| run(config, || ()).result.is_ok()).unwrap_err();
    assert!(payload.is::<labrt::sim::OutOfThreads>());
}

#[test]
fn a_task_whose_thread_cannot_start_is_not_waited_for() {
    let outcome = run(Config { engine: Engine::Real, ..Config::with_seed(1) }, || {
        // std refuses this name, which makes one spawn fail without exhausting the system's threads.
        drop(thread::Builder::new().name("\0".into()).spawn(|| ()));
    });
    assert!(outcome.result.is_err());
    assert_eq!(outcome.report.warnings, [""; 0]);
}

#[test]
fn an_exit_ends_every_task_of_its_node() {
    use labrt::sim::{self, Config, Engine};
    for engine in [Engine::Simulated, Engine::Real] {
        let outcome = sim::run(Config { engine, ..Config::default() }, || {
            let node = Node::new("S0");
            let sleeper = node.spawn(|| labrt::time::sleep(Duration::from_mins(1)));
            let exiting = node.spawn(|| labrt::node::exit());
            exiting.join().is_err() && sleeper.join().is_err() && !node.is_alive()
        });
        assert!(outcome.result.unwrap());
    }
}
