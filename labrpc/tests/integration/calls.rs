//! Calls without random faults, on links that are up or down. Times, counts and sizes are exact where virtual time
//! and the encoding allow it.

use super::{Length, Name, at_most, millis, on_both_engines, wait_until};
use labrpc::NetEventKind::RequestSent;
use labrpc::{Conditions, DelayRange, NoReply};
use labrt::{sim, time};

#[test]
fn calls_at_the_same_time_are_answered_and_counted() {
    on_both_engines(10, |pair| {
        let calls: Vec<_> = (0..17).map(|n| pair.call_in_background(&Name(n))).collect();
        for (n, call) in calls.into_iter().enumerate() {
            assert_eq!(call.wait().0, Ok(format!("number {n}")));
        }
        let served = ["S0", "C0", "nobody"].map(|name| pair.network.requests_served(name));
        assert_eq!(served, [17, 0, 0]);
        let stats = pair.network.stats();
        let replies: u64 = (0..17).map(|n| 1 + format!("number {n}").len() as u64).sum();
        assert_eq!((stats.requests, stats.replies, stats.bytes), (17, 17, 17 + replies));

        // A length above 250 takes three bytes, and so does the number 284.
        assert_eq!(pair.end.call(&Length("x".repeat(284))), Ok(284));
        assert_eq!(pair.network.stats().bytes - stats.bytes, 3 + 284 + 3);
    });
}

/// The handler runs if the request gets through. The caller learns of it only if the reply gets through as well.
#[test]
fn each_direction_has_its_own_link() {
    on_both_engines(20, |pair| {
        for (n, there, back) in
            [(0, false, false), (1, false, true), (2, true, false), (3, true, true)]
        {
            pair.network.set_link("C0", "S0", there);
            pair.network.set_link("S0", "C0", back);
            let (result, took) = pair.call_in_background(&Name(n)).wait();
            assert_eq!(result.is_ok(), there && back, "call {n}");
            assert_eq!(pair.junk.named().contains(&n), there, "call {n}");
            assert!(took <= at_most(millis(100)), "{took:?}");
        }
        assert_eq!(pair.network.stats().no_path, 3);
    });
}

#[test]
fn hopeless_calls_do_not_delay_good_ones() {
    on_both_engines(10, |pair| {
        // Seven seconds cost nothing in virtual time, but too much on the wall clock.
        let long = DelayRange::millis(0, if sim::active() { 6999 } else { 1999 });
        pair.network.set_conditions(Conditions { no_path_delay: long, ..Conditions::reliable() });
        pair.connect(false);
        let hopeless: Vec<_> = (0..20).map(|n| pair.call_in_background(&Name(n))).collect();
        wait_until(|| pair.seen(RequestSent) == 20);
        time::sleep(millis(100));
        pair.connect(true);
        let (result, took) = pair.call_in_background(&Name(99)).wait();
        assert_eq!(result, Ok("number 99".to_owned()));
        assert!(took < at_most(millis(2)), "{took:?}");
        for call in hopeless {
            let (result, took) = call.wait();
            assert_eq!(result, Err(NoReply));
            assert!(took <= at_most(millis(7001)), "{took:?}");
        }
        assert_eq!(pair.junk.named(), [99]);
    });
}
