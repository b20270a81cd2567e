//! The seed decides the order of std's hash maps, if the run asks for that.

#![cfg(any(target_os = "linux", all(target_env = "msvc", target_arch = "x86_64")))]
#![expect(clippy::unwrap_used, reason = "a test may panic")]

use std::collections::{BTreeSet, HashSet};

use labrt::sim::{self, Backend, Config};
use labrt::thread;
use labrt::time::sleep;

use super::MS;

fn order() -> Vec<u32> {
    (0..20).collect::<HashSet<u32>>().into_iter().collect()
}

/// Returns the orders that several tasks see. `before` runs before each pair of them.
fn orders(config: Config, before: fn()) -> Vec<Vec<u32>> {
    let outcome = sim::run(config, move || {
        sim::seed_std_hashers();
        let task = move || {
            before();
            [order(), order()]
        };
        let tasks = [thread::spawn(task), thread::spawn(task)];
        tasks.into_iter().flat_map(|task| task.join().unwrap()).chain([order()]).collect()
    });
    outcome.result.unwrap()
}

#[test]
fn a_seed_gives_the_same_orders_on_both_backends() {
    let first = orders(Config::with_seed(1), || {});
    assert_eq!(orders(Config::with_seed(1), || {}), first);
    assert_eq!(orders(Config { backend: Backend::Threads, ..Config::with_seed(1) }, || {}), first);
}

#[test]
fn maps_and_seeds_have_different_orders() {
    let all = (0..10).flat_map(|seed| orders(Config::with_seed(seed), || {}));
    assert_eq!(all.collect::<BTreeSet<_>>().len(), 50);
}

#[test]
fn a_map_in_an_observation_changes_no_order() {
    let observed = orders(Config::with_seed(1), || {
        assert!(sim::observe(order).is_some());
        let aborted = sim::observe(|| {
            order();
            sleep(MS);
        });
        assert!(aborted.is_none());
    });
    assert_eq!(observed, orders(Config::with_seed(1), || {}));
}

#[test]
fn an_extra_map_does_not_affect_later_steps() {
    let with_a_map = orders(Config::with_seed(1), || {
        order();
        sleep(MS);
    });
    assert_eq!(with_a_map, orders(Config::with_seed(1), || sleep(MS)));
}

#[test]
fn unit_tests_of_lab_code_are_seeded() {
    assert_eq!(labrt::simulate(order), labrt::simulate(order));
}

#[test]
fn other_runs_and_threads_keep_a_random_order() {
    let after_a_run = || {
        labrt::simulate(order);
        order()
    };
    let unseeded = || sim::run(Config::with_seed(1), after_a_run).result.unwrap();
    assert_ne!(unseeded(), unseeded());
}

#[test]
fn a_nested_run_is_seeded_if_its_outer_run_is() {
    let nested = || sim::run_aside(Config::with_seed(2), order).result.unwrap();
    assert_eq!(labrt::simulate(nested), labrt::simulate(nested));
}
