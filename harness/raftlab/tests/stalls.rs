//! Stalls expose races between handlers. They are reported and replayed, and slow a server down only a little.

// Elsewhere, a task does not stall in calls such as `len` by default.
#![cfg(all(target_os = "linux", target_env = "gnu", not(feature = "no-libc-hooks")))]

mod common;

use std::cell::{Cell, RefCell};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};

use raftlab::net::{Rpc, Service};
use raftlab::sync::{Condvar, Mutex, RwLock};
use raftlab::test::{ServerId, World, scenario, start, start_with_env};
use raftlab::time::{Duration, Instant};
use raftlab::{channel, thread};

use self::common::run;

#[derive(serde::Serialize, serde::Deserialize)]
struct Next;

impl Rpc for Next {
    const METHOD: &'static str = "Next";
    type Reply = u64;
}

const TWICE: &str = "a token was issued twice";

/// Three clients ask for tokens. Each incarnation of the server gets its handler from `handler`.
fn tokens<H: Fn(Next) -> u64 + Send + Sync + 'static>(world: &World, handler: fn() -> H) {
    let _servers = start(world, 1, move |_, _| Service::new().on(handler()));
    let clients = [(); 3].map(|()| {
        let client = world.client();
        let server = client.end("S0");
        client.begin(move || (0..20).filter_map(|_| server.call(&Next).ok()).collect::<Vec<_>>())
    });
    let mut tokens = clients.map(raftlab::test::Begun::wait).concat();
    tokens.sort_unstable();
    assert!(tokens.windows(2).all(|pair| pair[0] != pair[1]), "{TWICE}");
}

fn gap_between_mutexes() -> impl Fn(Next) -> u64 {
    let last = Mutex::new(0);
    move |Next| {
        let token = *last.lock() + 1;
        *last.lock() = token;
        token
    }
}

fn gap_between_read_and_write() -> impl Fn(Next) -> u64 {
    let last = RwLock::new(0);
    move |Next| {
        let token = *last.read() + 1;
        *last.write() = token;
        token
    }
}

fn gap_between_channel_operations() -> impl Fn(Next) -> u64 {
    let (issue, issued) = channel::unbounded();
    move |Next| {
        let token = issued.len() as u64;
        let _ = issue.send(());
        token
    }
}

fn no_gap() -> impl Fn(Next) -> u64 {
    let last = Mutex::new(0);
    move |Next| {
        let mut last = last.lock();
        *last += 1;
        *last
    }
}

#[test]
fn races_between_handlers_are_found_only_with_stalls() {
    let test = scenario("tokens").default_runs(200);
    let failures = [
        test.count_failures(|world| tokens(world, gap_between_mutexes)),
        test.count_failures(|world| tokens(world, gap_between_read_and_write)),
        test.count_failures(|world| tokens(world, gap_between_channel_operations)),
    ];
    for tally in failures {
        assert!(tally.failed.len() >= tally.seeds / 4, "{tally}");
    }
    test.run(|world| tokens(world, no_gap));
    test.without_stalls().run(|world| tokens(world, gap_between_mutexes));
}

/// Each race needs one task to lose its core on one particular side of an operation.
const NARROW_RACES: [fn(); 6] = [
    || {
        let (is_ready, lock, changed) = (AtomicBool::new(false), Mutex::new(()), Condvar::new());
        race(
            || changed.wait_while(&mut lock.lock(), |()| !is_ready.load(SeqCst)),
            || _ = (is_ready.store(true, SeqCst), changed.notify_all()),
        );
    },
    || {
        let ((send, receive), is_set) = (channel::unbounded(), AtomicBool::new(false));
        race(
            || assert!(receive.recv().is_ok() && is_set.load(SeqCst)),
            || _ = (send.send(()), is_set.store(true, SeqCst)),
        );
    },
    || {
        let ((send, receive), is_set) = (channel::unbounded::<()>(), AtomicBool::new(false));
        race(
            || assert!(receive.recv().is_err() && is_set.load(SeqCst)),
            || _ = (drop(send), is_set.store(true, SeqCst)),
        );
    },
    || {
        let ((send, receive), is_busy) = (channel::unbounded(), AtomicBool::new(false));
        assert!(send.send(()).is_ok());
        race(
            || is_busy.store(receive.recv().is_ok(), SeqCst),
            || assert!(!send.is_empty() || is_busy.load(SeqCst)),
        );
    },
    || {
        let lock = Mutex::new(());
        race(|| drop(lock.lock()), || assert!(lock.try_lock().is_some()));
    },
    || {
        let (send, receive) = channel::unbounded();
        let task = thread::spawn(move || send.send(()));
        assert!(!(receive.is_empty() && task.is_finished()));
    },
];

fn race(first: impl FnOnce() + Send, second: impl FnOnce() + Send) {
    thread::scope(|tasks| _ = (tasks.spawn(first), tasks.spawn(second)));
}

#[test]
fn a_task_can_stall_on_both_sides_of_what_others_observe() {
    for (number, bug) in NARROW_RACES.into_iter().enumerate() {
        let test = scenario("a narrow race").default_runs(1000);
        let tally = test.count_failures(move |world| world.client().begin(bug).wait());
        assert!(tally.failed.len() >= 5, "race {number}: {tally}");
    }
}

/// Virtual time advances whenever a task loses its core, so equal readings prove that these calls are safe under a `std` lock.
#[test]
fn stalls_can_be_limited_to_calls_that_switch_tasks() {
    #[derive(serde::Serialize, serde::Deserialize)]
    struct Ping;

    impl Rpc for Ping {
        const METHOD: &'static str = "Ping";
        type Reply = ();
    }

    scenario("no switch").stall_only_at_switches().default_runs(200).run(|world| {
        let _servers = start_with_env(world, 1, |env| {
            thread::spawn(move || {
                let (task, lock) = (thread::spawn(|| ()), Mutex::new(()));
                let ((send, receive), rendezvous) =
                    (channel::unbounded(), channel::bounded::<()>(0));
                let mut select = channel::Select::new();
                select.send(&send);
                let (chosen, began) = (select.select(), Instant::now());
                let _ = chosen.send(&send, ());
                let _ = (send.len(), receive.is_empty(), task.is_finished(), lock.is_locked());
                env.peers[0].send(&Ping);
                env.persister.read_raft_state();
                drop((receive, rendezvous));
                assert_eq!(began.elapsed(), Duration::ZERO);
            });
            Service::new().on(|Ping| ())
        });
        world.sleep(Duration::from_millis(50));
    });
}

/// Two tasks call `work` at about the same time, and pass it a call that does not wait.
fn in_two_tasks(world: &World, work: impl Fn(&dyn Fn()) + Send + Sync + 'static) {
    let task = move || {
        for _ in 0..50 {
            thread::sleep(Duration::from_micros(200));
            work(&|| _ = channel::never::<()>().len());
        }
    };
    world.client().begin(move || race(&task, &task)).wait();
}

fn use_a_buffer(call: &dyn Fn()) {
    thread_local!(static BUFFER: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) });
    BUFFER.with_borrow_mut(|_| call());
}

#[test]
fn a_thread_local_buffer_is_not_a_race() {
    scenario("a buffer").run(|world| in_two_tasks(world, use_a_buffer));
}

#[test]
#[ignore = "it fails on purpose"]
fn racy_with_a_buffer() {
    scenario("a buffer and a race").run(|world| {
        let last = AtomicU64::new(0);
        in_two_tasks(world, move |call| {
            let token = last.load(SeqCst) + 1;
            use_a_buffer(call);
            assert!(last.swap(token, SeqCst) < token, "{TWICE}");
        });
    });
}

#[test]
fn a_thread_local_buffer_does_not_hide_a_race() {
    let (_, report) = run("racy_with_a_buffer", &[("LAB_SHRINK", "60")]);
    let (passes, replayed) =
        run("racy_with_a_buffer", &[("LAB_REPLAY", word_after(&report, "LAB_REPLAY="))]);
    assert!(!passes, "{replayed}");
    for printed in [report, replayed] {
        let (_, observed) = printed.split_once(" observed ").unwrap();
        assert!(observed.contains(TWICE) && !printed.contains("a different run"), "{printed}");
    }
}

#[test]
fn a_shared_buffer_fails_if_the_test_asks_for_stalls_everywhere() {
    let test = scenario("a buffer").with_stalls_everywhere();
    test.expect_failure("already borrowed", |world| in_two_tasks(world, use_a_buffer));
}

#[test]
fn a_buffer_does_not_blind_a_checker_in_a_thread_local() {
    thread_local!(static CALLS: Cell<u32> = const { Cell::new(0) });
    let tally = scenario("a shared checker").default_runs(10).count_failures(|world| {
        in_two_tasks(world, |call| {
            use_a_buffer(call);
            assert!(CALLS.replace(CALLS.get() + 1) < 90);
        });
    });
    assert_eq!(tally.failed.len(), 10, "{tally}");
}

#[test]
#[ignore = "it fails on purpose"]
fn racy_with_a_checker() {
    thread_local!(static LAST: Cell<u64> = const { Cell::new(0) });
    scenario("a race and a checker").run(|world| {
        let last = AtomicU64::new(0);
        in_two_tasks(world, move |call| {
            let token = last.load(SeqCst) + 1;
            call();
            last.store(token, SeqCst);
            assert!(LAST.replace(token) != token, "{TWICE}");
        });
    });
}

#[test]
fn a_checker_in_a_thread_local_finds_a_race() {
    let (passes, report) = run("racy_with_a_checker", &[]);
    assert!(!passes && report.contains(TWICE), "{report}");
    assert!(report.contains("passes if each task has its own thread-local variables"), "{report}");
}

#[test]
#[ignore = "it fails on purpose"]
fn logs_a_length() {
    scenario("a length in the log").run(|world| {
        in_two_tasks(world, |_| tracing::info!("{}", channel::never::<()>().len()));
        panic!("this run needs a timeline");
    });
}

#[test]
fn a_log_line_that_stalls_is_reported_with_its_opt_out() {
    let (_, report) = run("logs_a_length", &[("LAB_SHRINK", "no"), ("LAB_SEED", "2")]);
    assert!(report.contains("stall in a call such as `len`"), "{report}");
}

#[test]
#[ignore = "it leaves a thread spinning"]
fn counts_an_endless_loop() {
    let tally = scenario("an endless loop").count_failures(|world| {
        let task = world.client().begin(|| {
            let began = Instant::now();
            _ = channel::never::<()>().len();
            let has_stalled = began.elapsed() > Duration::from_micros(20);
            while std::hint::black_box(has_stalled) {}
        });
        task.wait();
    });
    assert_eq!(tally.failed.len(), 1, "{tally}");
}

#[test]
fn an_endless_loop_after_a_stall_is_counted() {
    let (passes, printed) = run("counts_an_endless_loop", &[]);
    assert!(passes, "{printed}");
}

#[test]
fn a_busy_task_loses_at_most_a_tenth_of_its_time() {
    scenario("a busy task").default_runs(100).run(|world| {
        let busy = world.client().begin(|| {
            let (lock, began) = (Mutex::new(()), Instant::now());
            for _ in 0..10 {
                (0..1000).for_each(|_| drop(lock.lock()));
                thread::sleep(Duration::from_millis(9));
            }
            began.elapsed()
        });
        let took = busy.wait();
        assert!(took < Duration::from_millis(102), "{took:?}");
    });
}

#[test]
fn a_stalled_task_can_be_killed_or_paused() {
    scenario("crashes").default_runs(100).run(|world| {
        let steps = Arc::new(Mutex::new(0));
        let counter = Arc::clone(&steps);
        let servers = start(world, 1, move |_, _| {
            let counter = Arc::clone(&counter);
            thread::spawn(move || {
                loop {
                    let mut steps = counter.lock();
                    *steps += *Mutex::new(1).lock();
                    drop(steps);
                    thread::sleep(Duration::from_micros(137));
                }
            });
            Service::new()
        });
        for _ in 0..20 {
            servers.restart(ServerId(0));
            world.sleep(Duration::from_micros(300));
            let _pause = servers.pause(ServerId(0));
            let before = *steps.lock();
            world.sleep(Duration::from_millis(2));
            assert_eq!(*steps.lock(), before);
        }
        servers.crash(ServerId(0));
        assert!(*steps.lock() > 0);
    });
}

#[test]
#[ignore = "it fails on purpose"]
fn racy() {
    scenario("a race").default_runs(100).run(|world| tokens(world, gap_between_mutexes));
}

#[test]
#[ignore = "it fails on purpose"]
fn wrong_without_a_race() {
    scenario("no race").run(|world| {
        tokens(world, no_gap);
        panic!("wrong on every seed");
    });
}

fn word_after<'a>(text: &'a str, label: &str) -> &'a str {
    let (_, rest) = text.split_once(label).unwrap_or_else(|| panic!("no {label} in: {text}"));
    rest.split(' ').next().unwrap_or_default()
}

/// The report quotes stalls from the rows of the timeline.
#[test]
fn the_stall_is_in_the_report_and_the_replay_file() {
    const STALL: &str = "S0: task `Next` stalls for";
    let (_, report) = run("racy", &[("LAB_SHRINK", "60")]);
    assert!(report.contains(STALL) && report.contains("tests/stalls.rs:"), "{report}");
    assert!(
        report.contains("timing is involved") && !report.contains("without_stalls"),
        "{report}"
    );
    let replay = word_after(&report, "LAB_REPLAY=");
    let (passes, replayed) = run("racy", &[("LAB_REPLAY", replay)]);
    assert!(!passes && replayed.contains(TWICE) && replayed.contains(STALL), "{replayed}");
}

#[test]
#[ignore = "it fails on purpose"]
fn overtaken_by_its_child() {
    scenario("overtaken").run(|world| {
        start(world, 1, |_, _| {
            thread::spawn(|| {
                for _ in 0..1000 {
                    let before = Instant::now();
                    let child = thread::spawn(Instant::now);
                    let after = Instant::now();
                    let began = child.join().expect("it cannot panic");
                    let soon = Duration::from_micros(20);
                    assert!(began > before + soon || after < began + soon, "it was overtaken");
                }
            });
            Service::new()
        });
        world.sleep(Duration::from_secs(1));
    });
}

#[test]
fn a_stall_at_a_spawn_is_placed_in_the_users_code() {
    let (_, report) = run("overtaken_by_its_child", &[]);
    assert!(
        report.contains("it was overtaken") && report.contains("µs after harness/raftlab/tests"),
        "{report}"
    );
    assert!(!report.contains("labrt/src"), "{report}");
}

/// Before version 4, `fault all` did not include stalls.
#[test]
fn a_replay_file_of_an_earlier_release_has_no_stalls() {
    let seed = word_after(&run("racy", &[("LAB_SHRINK", "no")]).1, "LAB_SEED=").to_owned();
    let file = format!("{}/stalls.replay", env!("CARGO_TARGET_TMPDIR"));
    for version in [1, 2, 3, 6] {
        let all = "fault all\ncommand all\nmessage all";
        std::fs::write(&file, format!("version {version}\ntest racy\nseed {seed}\n{all}")).unwrap();
        let (passes, printed) = run("racy", &[("LAB_REPLAY", &file)]);
        assert_eq!(passes, version < 4, "{printed}");
    }
}

#[test]
fn a_report_shows_no_stalls_that_the_failure_does_not_need() {
    for seed in ["1", "2", "3", "4"] {
        let (_, report) = run("wrong_without_a_race", &[("LAB_SEED", seed)]);
        assert!(
            report.contains("wrong on every seed")
                && !report.contains("stalls for")
                && !report.contains("timing"),
            "{report}"
        );
    }
}
