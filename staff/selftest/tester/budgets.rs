//! Tests of runs that would not end, or would not fit into memory.

use std::fs;
use std::hint::black_box;
use std::sync::Arc;

use labrt::node::Node;
use labrt::{thread, time};
use labrun::artefact_folder;
use labsystem::lab;

use super::ms;
use crate::child::{fails, on_one_line};

/// Repeats a step on a server's node, and waits for a minute.
fn repeat(mut step: impl FnMut() + Send + 'static) {
    let endless = move || {
        loop {
            step();
        }
    };
    Node::new("S9").run(|| drop(thread::spawn(endless))).unwrap();
    time::sleep(ms(60_000));
}

const SPAWNED: &str = concat!("spawned at ", file!(), ":");

#[test]
fn endless_steps_are_ended_and_only_the_last_are_drawn() {
    let output = fails(lab("3A", "spins"), &[("LAB_SEED", "1")], |_| repeat(thread::yield_now));
    let printed = on_one_line(output);
    assert!(printed.contains("too many steps expected"), "{printed}");
    assert!(printed.contains(&format!("%: {SPAWNED}")), "{printed}");

    let name = "tester.budgets.endless_steps_are_ended_and_only_the_last_are_drawn-0x1.html";
    let page = fs::read_to_string(artefact_folder().join(name)).unwrap();
    let run = timeline::run_of_file(&page).unwrap();
    assert!(run.gaps.iter().any(|gap| gap.starts_with("This run is long")), "{:?}", run.gaps);
    assert!(run.calls.iter().all(|call| call.request.sent > run.end / 2));
}

#[test]
fn the_task_whose_memory_grows_is_named_on_either_backend() {
    for backend in ["coroutines", "threads"] {
        let output = fails(lab("3A", "hoards"), &[("LAB_BACKEND", backend)], |_| {
            let mut hoard = Vec::new();
            repeat(move || {
                hoard.push(Vec::<u8>::with_capacity(200_000));
                time::sleep(ms(1));
            });
        });
        let printed = on_one_line(output);
        assert!(printed.contains("too much memory expected"), "{printed}");
        assert!(printed.contains(&format!("MiB: {SPAWNED}")), "{printed}");
    }
}

#[test]
fn memory_that_another_run_frees_is_not_charged() {
    lab("3A", "lends").run(|_| {
        for _ in 0..4 {
            let lent = black_box(Vec::<u8>::with_capacity(100 << 20));
            labtester::disk::aside(0, move || Some(lent.len())).unwrap();
        }
        time::sleep(ms(2000));
    });
}

#[test]
fn a_lock_is_blamed_for_the_tasks_that_pile_up_behind_it() {
    let output = fails(lab("3A", "piles up"), &[("LAB_RUNS", "1")], |_| {
        let lock = Arc::new(labrt::sync::Mutex::new(()));
        repeat(move || {
            let lock = Arc::clone(&lock);
            thread::spawn(move || {
                let _held = lock.lock();
                time::sleep(ms(60_000));
            });
            time::sleep(ms(1));
        });
    });
    let printed = on_one_line(output);
    assert!(printed.contains("a lock is held during a wait expected"), "{printed}");
    assert!(printed.contains("s: too many tasks hint check which locks"), "{printed}");
}
