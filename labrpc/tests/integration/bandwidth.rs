//! Links with a limited bandwidth.

use std::time::Duration;

use labrpc::{Bandwidth, Conditions, DelayRange, LastReply, NoReply};
use labrt::sim::{self, Config};
use labrt::time::{self, Instant};
use rand::RngExt as _;

use crate::{Length, Name, Pair, pair};

/// Runs a scenario on links that have no delay, and carry a byte in a millisecond.
fn on_slow_links(scenario: fn(&Pair)) {
    for seed in 0..20 {
        let run = sim::run(Config::with_seed(seed), move || {
            let pair = pair();
            pair.network.set_conditions(INSTANT);
            pair.network.set_bandwidth(Bandwidth::bytes(1000));
            scenario(&pair);
        });
        run.result.unwrap();
    }
}

const INSTANT: Conditions = Conditions { delay: DelayRange::NONE, ..Conditions::reliable() };

/// Returns a request of about this size.
fn bytes(count: usize) -> Length {
    Length("x".repeat(count))
}

#[track_caller]
fn expect_about(took: Duration, millis: u128) {
    assert!((millis..millis + 30).contains(&took.as_millis()), "{took:?}, not {millis} ms");
}

fn timed(action: impl FnOnce()) -> Duration {
    let began = Instant::now();
    action();
    began.elapsed()
}

#[test]
fn messages_share_a_link_equally() {
    on_slow_links(|pair| {
        let calls = [3000, 1000, 0].map(|size| pair.call_in_background(&bytes(size)));
        for (call, millis) in calls.into_iter().zip([4000, 2000, 0]) {
            expect_about(call.0.join().unwrap().1, millis);
        }
    });
}

#[test]
fn a_busy_link_carries_exactly_its_bandwidth() {
    on_slow_links(|pair| {
        let mut rng = labrt::rand::rng();
        let sizes: Vec<usize> = (0..50).map(|_| rng.random_range(300..5000)).collect();
        let total = sizes.iter().map(|&size| labgob::to_bytes(&bytes(size)).len() as u128).sum();
        let took = timed(|| {
            let start = |&size| {
                let call = pair.call_in_background(&bytes(size));
                time::sleep(Duration::from_millis(rng.random_range(0..300)));
                call
            };
            for call in sizes.iter().map(start).collect::<Vec<_>>() {
                call.0.join().unwrap().0.unwrap();
            }
        });
        expect_about(took, total);
    });
}

#[test]
fn each_direction_has_its_own_bandwidth() {
    on_slow_links(|pair| {
        pair.network.set_link_bandwidth("C0", "S0", Some(Bandwidth::UNLIMITED));
        pair.network.set_link_bandwidth("S0", "C0", Some(Bandwidth::bytes(10)));
        expect_about(timed(|| assert!(pair.end.call(&bytes(100)).is_ok())), 100);
        expect_about(timed(|| assert!(pair.end.call(&Name(1)).is_ok())), 900);
    });
}

#[test]
fn a_new_bandwidth_applies_to_messages_in_transmission() {
    on_slow_links(|pair| {
        let call = pair.call_in_background(&bytes(5000));
        time::sleep(Duration::from_secs(1));
        pair.network.set_bandwidth(Bandwidth::bytes(500));
        time::sleep(Duration::from_secs(5));
        pair.network.set_bandwidth(Bandwidth::UNLIMITED);
        expect_about(call.0.join().unwrap().1, 5999);
    });
}

#[test]
fn a_lost_message_uses_bandwidth_but_one_without_a_path_does_not() {
    on_slow_links(|pair| {
        let fail = || assert_eq!(pair.end.call(&bytes(1000)), Err(NoReply));
        pair.network.set_conditions(Conditions { request_loss: 1.0, ..INSTANT });
        expect_about(timed(fail), 1000);
        pair.connect(false);
        assert!(timed(fail) < Duration::from_millis(101));
    });
}

#[test]
fn a_small_request_does_not_overtake_if_order_is_kept() {
    on_slow_links(|pair| {
        pair.network.keep_order(true);
        let _large = pair.call_in_background(&bytes(1000));
        time::sleep(Duration::from_millis(1));
        expect_about(timed(|| assert!(pair.end.call(&bytes(0)).is_ok())), 1000);
    });
}

#[test]
fn the_clones_of_an_end_know_its_last_reply() {
    on_slow_links(|pair| {
        let clone = pair.end.clone();
        assert_eq!(clone.last_reply(), None);
        pair.end.call(&Name(1)).unwrap();
        let replied = Instant::now();
        assert!(!clone.has_failed_since_last_reply());
        pair.connect(false);
        pair.end.call(&Name(2)).unwrap_err();
        assert_eq!(clone.last_reply(), Some(replied));
        assert!(clone.has_failed_since_last_reply());
    });
}
