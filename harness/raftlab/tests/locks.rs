//! A task may hold a lock that is not raftlab's during a call that does not wait, and its bugs are still found.

#![cfg(all(target_os = "linux", target_env = "gnu", not(feature = "no-libc-hooks")))]
#![expect(
    clippy::disallowed_types,
    clippy::disallowed_methods,
    reason = "the simulator cannot see these"
)]

mod common;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, Barrier, LazyLock, Mutex, RwLock, mpsc};

use raftlab::boot::{Persister, SnapshotWrite};
use raftlab::codec::{from_bytes, to_bytes};
use raftlab::net::{Peer, Rpc, Service};
use raftlab::rand::{RngExt as _, rng};
use raftlab::test::{Group, ServerId, World, scenario, start_with_env};
use raftlab::time::{Duration, Instant};
use raftlab::{channel, thread};

use self::common::run;

const S0: ServerId = ServerId(0);

#[derive(serde::Serialize, serde::Deserialize)]
struct Frame(u64);

impl Rpc for Frame {
    const METHOD: &'static str = "Frame";
    type Reply = ();
}

/// One round of a task of S0.
struct Step<'a> {
    number: u64,
    peer: &'a Peer,
    disk: &'a Persister,
}

impl Step<'_> {
    fn send(&self) {
        self.peer.send(&Frame(self.number));
    }
}

fn nap() {
    thread::sleep(Duration::from_micros(rng().random_range(300..3000)));
}

/// Lets four tasks of S0 repeat `work` on a state that each incarnation creates anew.
fn busy<S: Default + Send + Sync + 'static>(
    world: &World,
    work: impl Fn(&S, Step) + Send + Sync + 'static,
) -> Group {
    let work = Arc::new(work);
    let servers = start_with_env(world, 2, move |env| {
        let tasks = if env.me == S0 { 4 } else { 0 };
        let shared = Arc::new((S::default(), env.peers[1].clone(), env.persister));
        for task in 0..tasks {
            let (shared, work) = (Arc::clone(&shared), Arc::clone(&work));
            thread::spawn(move || {
                let (state, peer, disk) = &*shared;
                for number in task..u64::MAX {
                    nap();
                    work(state, Step { number, peer, disk });
                }
            });
        }
        Service::new().on(|Frame(_)| ())
    });
    world.sleep(Duration::from_millis(40));
    servers
}

fn restart_often(servers: &Group) {
    for _ in 0..10 {
        nap();
        nap();
        servers.restart(S0);
        servers.connect(S0);
    }
}

/// Runs [`busy`] with restarts.
fn passes<S: Default + Send + Sync + 'static>(
    work: impl Fn(&S, Step) + Copy + Send + Sync + 'static,
) {
    scenario("a foreign lock").run(move |world| restart_often(&busy(world, work)));
}

fn send_under(lock: &Mutex<()>, step: &Step) {
    let _held = lock.lock().expect("no task has been killed with it");
    step.send();
}

#[test]
fn a_std_mutex_may_be_held() {
    passes(|lock, step| send_under(lock, &step));
}

#[test]
fn a_std_rw_lock_may_be_held() {
    passes(|lock: &RwLock<()>, step| {
        let _read = (step.number % 2 == 0).then(|| lock.read().unwrap());
        let _written = (step.number % 2 == 1).then(|| lock.write().unwrap());
        step.send();
    });
}

/// `dashmap` waits in the same way.
#[test]
fn nested_parking_lot_locks_may_be_held() {
    passes(|locks: &[parking_lot::Mutex<()>; 4], step| {
        let mut held = Vec::new();
        for lock in &locks[usize::try_from(step.number % 4).unwrap()..] {
            held.push(lock.lock());
            step.send();
        }
    });
}

#[test]
fn a_lock_may_be_held_where_a_task_can_be_preempted() {
    passes(|lock: &Mutex<()>, _| {
        let _held = lock.lock().unwrap();
        let (sender, receiver) = channel::unbounded();
        sender.send(()).unwrap();
        receiver.try_recv().unwrap();
        thread::spawn(|| ());
    });
}

#[test]
fn a_destructor_may_want_the_lock_of_another_crashed_task() {
    struct Leave<'a>(&'a parking_lot::Mutex<()>);

    impl Drop for Leave<'_> {
        fn drop(&mut self) {
            drop(self.0.lock());
        }
    }

    passes(|lock, step| {
        let _leave = Leave(lock);
        nap();
        let _held = lock.lock();
        step.send();
    });
}

#[test]
fn a_server_may_crash_at_a_save_under_a_lock() {
    scenario("crashes at saves").run(|world| {
        let servers = busy(world, |lock: &Mutex<()>, step| {
            let _held = lock.lock().unwrap();
            step.disk.save(to_bytes(&step.number), SnapshotWrite::Keep);
        });
        let _crashes = servers.crash_at_saves(0.1);
        world.sleep(Duration::from_millis(100));
    });
}

#[test]
fn neither_a_pause_nor_the_end_of_a_run_loses_a_static_lock() {
    static LOCK: Mutex<()> = Mutex::new(());
    scenario("a static lock").run(|world| {
        let servers = busy(world, |(): &(), step| send_under(&LOCK, &step));
        for _ in 0..10 {
            nap();
            let _pause = servers.pause(S0);
            drop(LOCK.lock().unwrap());
        }
        nap();
    });
}

#[test]
fn a_task_that_runs_after_the_scenario_cannot_fail_it() {
    scenario("a dropped receiver").run(|world| {
        let (sender, _receiver) = channel::unbounded();
        busy(world, move |(): &(), step| {
            step.send();
            sender.send(()).unwrap();
        });
    });
}

#[test]
fn tasks_may_wait_for_a_real_thread() {
    let (jobs, queue) = mpsc::channel::<mpsc::Sender<()>>();
    std::thread::spawn(move || queue.into_iter().for_each(|done| _ = done.send(())));
    scenario("a helper thread").default_runs(10).run(move |world| {
        let jobs = jobs.clone();
        busy(world, move |(): &(), step| {
            let (done, wait) = mpsc::channel();
            step.send();
            jobs.send(done).unwrap();
            wait.recv().unwrap();
        });
    });
}

/// Runs [`busy`] as the test `name`, and returns for each seed when its rounds ended.
fn moments<S: Default + Send + Sync + 'static>(
    name: &str,
    work: fn(&S, &Step),
) -> BTreeMap<u64, Vec<Duration>> {
    let all = Arc::new(parking_lot::Mutex::new(BTreeMap::new()));
    let shared = Arc::clone(&all);
    scenario("a shared lock").default_runs(20).run_as(name.to_owned(), move |world, seed| {
        // A repeated run replaces the earlier one.
        shared.lock().insert(seed.0, Vec::new());
        let (all, began) = (Arc::clone(&shared), Instant::now());
        busy(world, move |state, step| {
            work(state, &step);
            let now = began.elapsed();
            all.lock().entry(seed.0).or_default().push(now);
        });
    });
    all.lock().clone()
}

/// Runs three tests with this `work` in parallel, while nothing is known about their locks, and then one at a time.
fn keep_their_runs<S: Default + Send + Sync + 'static>(name: &str, work: fn(&S, &Step)) {
    let names = [1, 2, 3].map(|number| format!("{name}_{number}"));
    let parallel = std::thread::scope(|threads| {
        let tests = names.each_ref().map(|name| threads.spawn(move || moments(name, work)));
        tests.map(|test| test.join().expect("it passes"))
    });
    assert!(parallel == names.map(|name| moments(&name, work)));
}

#[test]
fn parallel_tests_may_share_a_std_lock() {
    static LOCK: Mutex<()> = Mutex::new(());
    keep_their_runs("std", |(): &(), step| send_under(&LOCK, step));
}

#[test]
fn parallel_tests_may_share_parking_lot_locks() {
    static MUTEX: parking_lot::Mutex<()> = parking_lot::Mutex::new(());
    static RWLOCK: LazyLock<Box<parking_lot::RwLock<()>>> = LazyLock::new(Box::default);
    keep_their_runs("mutex", |(): &(), step| {
        let _held = MUTEX.lock();
        step.send();
    });
    keep_their_runs("rwlock", |(): &(), step| {
        let _read = (step.number % 2 == 0).then(|| RWLOCK.read());
        let _written = (step.number % 2 == 1).then(|| RWLOCK.write());
        step.send();
    });
}

#[test]
fn parallel_tests_may_share_a_simulated_lock() {
    static LOCK: raftlab::sync::Mutex<()> = raftlab::sync::Mutex::new(());
    keep_their_runs("simulated", |(): &(), step| {
        let _held = if step.number % 2 == 0 { Some(LOCK.lock()) } else { LOCK.try_lock() };
        nap();
    });
}

/// Each run waits until the other test has one too.
#[test]
#[ignore = "it must not share its process with tests that run alone"]
fn two_tests_that_log() {
    static LOG: Mutex<()> = Mutex::new(());
    static BOTH: Barrier = Barrier::new(2);
    let test = |name: &str| {
        scenario("a log").default_runs(20).run_as(name.to_owned(), |world, _| {
            BOTH.wait();
            busy(world, |(): &(), step| {
                step.send();
                let _held = LOG.lock();
                std::thread::sleep(Duration::from_micros(20));
            });
        });
    };
    std::thread::scope(|threads| _ = (threads.spawn(|| test("a")), threads.spawn(|| test("b"))));
}

#[test]
fn tests_that_only_log_run_in_parallel() {
    let (passes, report) = run("two_tests_that_log", &[]);
    assert!(passes, "{report}");
}

/// A real thread, like a plain test that logs, often holds a lock that no task holds during a call.
#[test]
fn a_lock_that_is_shared_with_a_thread_changes_no_run() {
    static LOG: Mutex<()> = Mutex::new(());
    let moments = || {
        moments("logs", |lock, step| {
            drop(LOG.lock());
            send_under(lock, step);
        })
    };
    let (alone, is_over) = (moments(), Arc::new(AtomicBool::new(false)));
    let must_stop = Arc::clone(&is_over);
    std::thread::spawn(move || {
        while !must_stop.load(SeqCst) {
            let held = LOG.lock();
            std::thread::sleep(Duration::from_micros(50));
            drop(held);
            std::thread::sleep(Duration::from_micros(200));
        }
    });
    assert!(moments() == alone);
    is_over.store(true, SeqCst);
}

/// The thread holds the lock for so long that the task suspects a stalled task of its own run.
#[test]
fn a_run_that_gave_way_to_a_thread_is_repeated() {
    static LOG: Mutex<()> = Mutex::new(());
    static HOLDS_LEFT: AtomicU64 = AtomicU64::new(0);
    let moments = || {
        moments("slow", |senders: &AtomicU64, step| {
            let is_another_interrupted = senders.fetch_add(1, SeqCst) > 0;
            let count_down = |left: u64| left.checked_sub(1);
            if is_another_interrupted && HOLDS_LEFT.try_update(SeqCst, SeqCst, count_down).is_ok() {
                let (send_held, held) = mpsc::channel();
                std::thread::spawn(move || {
                    let _held = LOG.lock();
                    send_held.send(()).unwrap();
                    std::thread::sleep(Duration::from_millis(400));
                });
                held.recv().unwrap();
            }
            drop(LOG.lock());
            step.send();
            senders.fetch_sub(1, SeqCst);
        })
    };
    let alone = moments();
    HOLDS_LEFT.store(2, SeqCst);
    assert!(moments() == alone);
    assert_eq!(HOLDS_LEFT.load(SeqCst), 0);
}

#[test]
fn a_race_between_two_critical_sections_is_found() {
    scenario("a gap").expect_failure("an update is lost", |world| {
        busy(world, |(last, count): &(Mutex<u64>, AtomicU64), step| {
            let held = last.lock().unwrap();
            let next = *held + 1;
            step.send();
            drop(held);
            step.send();
            *last.lock().unwrap() = next;
            assert_eq!(count.fetch_add(1, SeqCst) + 1, next, "an update is lost");
        });
    });
}

#[test]
fn a_crash_between_a_send_and_its_save_is_found() {
    scenario("send, then save").expect_failure("a number is used twice", |world| {
        let heard = Arc::new(raftlab::sync::Mutex::new(BTreeSet::new()));
        let servers = start_with_env(world, 2, move |env| {
            thread::spawn(move || {
                if env.me != S0 {
                    return;
                }
                loop {
                    nap();
                    let next = from_bytes::<u64>(&env.persister.read_raft_state()).unwrap_or(0) + 1;
                    env.peers[1].send(&Frame(next));
                    env.persister.save(to_bytes(&next), SnapshotWrite::Keep);
                }
            });
            let heard = Arc::clone(&heard);
            Service::new()
                .on(move |Frame(n)| assert!(heard.lock().insert(n), "a number is used twice"))
        });
        (0..5).for_each(|_| restart_often(&servers));
    });
}

#[test]
#[ignore = "it fails on purpose"]
fn locks_in_either_order() {
    scenario("a deadlock").run(|world| {
        busy(world, |[a, b]: &[Mutex<()>; 2], step| {
            let (first, second) = if step.number % 2 == 0 { (a, b) } else { (b, a) };
            let _first = first.lock().unwrap();
            step.send();
            let _second = second.lock().unwrap();
        });
    });
}

#[test]
#[ignore = "it fails on purpose"]
fn sleeps_with_a_lock() {
    scenario("a wait under a lock").run(|world| {
        busy(world, |lock: &Mutex<()>, _| {
            let _held = lock.lock();
            nap();
        });
    });
}

#[test]
fn a_deadlock_or_a_wait_under_a_lock_is_reported() {
    for test in ["locks_in_either_order", "sleeps_with_a_lock"] {
        let (passes, report) = run(test, &[]);
        assert!(!passes && report.contains("a sleep, an RPC or a deadlock"), "{report}");
        assert!(!report.contains("stall"), "no option helps: {report}");
    }
}

#[test]
#[ignore = "it fails on purpose"]
fn crashes_with_a_static_lock() {
    static LOCK: Mutex<()> = Mutex::new(());
    passes(|(): &(), step| send_under(&LOCK, &step));
}

#[test]
fn a_lock_that_a_crash_has_poisoned_is_reported_with_its_opt_out() {
    static LOCK: Mutex<()> = Mutex::new(());
    let (passes, report) = run("crashes_with_a_static_lock", &[]);
    assert!(!passes && report.contains("poisons a std lock"), "{report}");
    assert!(report.contains("`stall_only_at_switches()`"), "{report}");
    scenario("the opt-out").stall_only_at_switches().run(|world| {
        restart_often(&busy(world, |(): &(), step| send_under(&LOCK, &step)));
    });
}
