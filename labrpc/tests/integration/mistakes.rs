//! Programming errors are not network faults: they fail the run, with a message that names both sides.

use std::time::Duration;

use super::{Length, Name, Pair, pair};
use labrpc::{Conditions, DelayRange, Network, Rpc, Service};
use labrt::{
    node::Node,
    sim::{self, Config, Engine, Failure, FailureKind},
    time,
};
use serde::{Deserialize, Serialize};

/// The same method as `Name`, with other types.
#[derive(Serialize, Deserialize, Clone)]
struct WrongName {
    text: Option<String>,
}

impl Rpc for WrongName {
    const METHOD: &'static str = "Junk.Name";
    type Reply = String;
}

/// The same method and request as `Length`, with another reply.
#[derive(Serialize, Deserialize, Clone)]
struct WrongLength(String);

impl Rpc for WrongLength {
    const METHOD: &'static str = "Junk.Length";
    type Reply = Option<[u64; 4]>;
}

#[derive(Serialize, Deserialize, Clone)]
struct Unknown;

impl Rpc for Unknown {
    const METHOD: &'static str = "Junk.Unknown";
    type Reply = ();
}

/// Runs the scenario on each engine, where it must fail, and returns the failures.
#[track_caller]
fn failures(scenario: impl Fn() + Clone + Send + 'static) -> [Failure; 2] {
    [Engine::Simulated, Engine::Real].map(|engine| {
        let time_limit = Some(Duration::from_mins(5));
        let config = Config { engine, time_limit, ..Config::with_seed(1) };
        let failure = sim::run(config, scenario.clone()).result.expect_err("the run must fail");
        assert_eq!(failure.kind, FailureKind::Panic, "{failure}");
        failure
    })
}

/// Checks that this request fails the run with this message. `prepare` changes the network before the call.
#[track_caller]
fn assert_fails<R: Rpc + Clone + Sync>(request: &R, prepare: fn(&Pair), message: &str) {
    let request = request.clone();
    for failure in failures(move || {
        let pair = pair();
        prepare(&pair);
        let _ = pair.end.call(&request);
        time::sleep(Duration::from_mins(4));
    }) {
        assert!(failure.to_string().contains(message), "{failure}");
    }
}

/// Reports name a handler's task after its method, and show where the handler was registered.
#[test]
fn a_panic_in_a_handler_names_the_method_and_the_line() {
    let line = line!() + 5;
    let failures = failures(|| {
        let network = Network::new();
        let server = Node::new("S2");
        let service =
            Service::new().on(|Name(n)| panic!("{n} has no name")).and(Service::default());
        network.serve(&server, service);
        let _ = network.client_end(&Node::new("C0"), "S2").call(&Name(13));
    });
    for failure in failures {
        let report = failure.to_string();
        let place =
            format!(" 'Junk.Name' (S2, spawned at labrpc/tests/integration/mistakes.rs:{line})");
        assert!(report.contains(&place), "{report}");
        assert!(report.contains("13 has no name"), "{report}");
    }
}

#[test]
fn a_call_that_can_never_be_answered_says_why() {
    let unchanged = |_: &Pair| {};
    assert_fails(
        &Unknown,
        unchanged,
        "C0 called Junk.Unknown of S0 with a integration::mistakes::Unknown, but the server has handlers \
         only for Junk.Name, Junk.Length, Junk.Sleep",
    );
    assert_fails(
        &WrongName { text: Some("hello".to_owned()) },
        unchanged,
        "C0 called Junk.Name of S0 with a integration::mistakes::WrongName, but the server's handler takes a \
         integration::Name and cannot read it: 6 bytes are left over",
    );
    assert_fails(
        &WrongLength("hello".to_owned()),
        unchanged,
        "C0 called Junk.Length of S0 with a integration::mistakes::WrongLength, but cannot read the reply as a \
         core::option::Option<[u64; 4]>: expected 0 or 1 for an option, got 5",
    );
    let serve_nothing = |pair: &Pair| pair.network.serve(&pair.server, Service::new());
    assert_fails(&Name(1), serve_nothing, "but the server has no handlers");
    // The caller panics, at its own line.
    assert_fails(&Unknown, unchanged, "labrpc/tests/integration/mistakes.rs:");

    // No caller waits for a late request, so its error fails the run where it arrives.
    let delay_requests = |pair: &Pair| {
        let late_request_delay = DelayRange::millis(50, 100);
        let late = Conditions { late_request: 1.0, late_request_delay, ..Conditions::reliable() };
        pair.network.set_conditions(late);
    };
    let message = "C0 called Junk.Unknown of S0, but the server has handlers only for Junk.Name";
    assert_fails(&Unknown, delay_requests, message);
    let message = "C0 called Junk.Name of S0, but the server's handler takes a";
    assert_fails(&WrongName { text: Some(String::new()) }, delay_requests, message);
}

#[test]
#[should_panic(expected = "Junk.Length has two handlers")]
fn two_handlers_for_one_method() {
    let _ = Service::new().on(|Length(_)| 1).and(Service::new().on(|Length(_)| 2));
}

#[test]
fn a_request_that_cannot_be_encoded_is_reported_at_its_call() {
    #[derive(Serialize, Deserialize)]
    enum Unsendable {
        #[serde(skip)]
        Skipped,
    }
    impl Rpc for Unsendable {
        const METHOD: &'static str = "Junk.Unsendable";
        type Reply = ();
    }
    let place = format!("labrpc/tests/integration/mistakes.rs:{}", line!() + 1);
    for failure in failures(|| _ = pair().end.call(&Unsendable::Skipped)) {
        assert_eq!(failure.place.as_ref(), Some(&place), "{failure}");
    }
}
