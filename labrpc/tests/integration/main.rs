//! Tests of `labrpc`, and their helpers: a few requests, and functions that run a scenario on both engines.
//!
//! A scenario that runs on both engines waits for events, instead of sleeping until they should have happened.
//! Lower bounds on times hold on both engines. Upper bounds use [`at_most`].

#![expect(clippy::unwrap_used, reason = "a test may panic")]

mod bandwidth;
mod by_name;
mod calls;
mod conditions;
mod lifetimes;
mod mistakes;
mod one_way;
mod seeds;
mod watching;

use std::{sync::Arc, time::Duration};

use labrpc::{ClientEnd, NetEventKind, Network, NoReply, Rpc, Service};
use labrt::{
    node::Node,
    sim::{self, Config, Engine},
    thread, time,
};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

/// Asks for the name of a number: the reply to `Name(3)` is `"number 3"`.
#[derive(Serialize, Deserialize, Clone, Debug)]
pub(crate) struct Name(pub(crate) u64);

impl Rpc for Name {
    const METHOD: &'static str = "Junk.Name";
    type Reply = String;
}

/// Asks for the length of a text.
#[derive(Serialize, Deserialize, Clone, Debug)]
pub(crate) struct Length(pub(crate) String);

impl Rpc for Length {
    const METHOD: &'static str = "Junk.Length";
    type Reply = u64;
}

/// Asks for a reply after this time.
#[derive(Serialize, Deserialize, Clone, Debug)]
pub(crate) struct Sleep(pub(crate) Duration);

impl Rpc for Sleep {
    const METHOD: &'static str = "Junk.Sleep";
    type Reply = ();
}

pub(crate) const FOREVER: Duration = Duration::from_secs(1_000_000);

/// A server for the requests above. It also records the numbers that it was asked to name, in order.
#[derive(Clone, Default)]
pub(crate) struct Junk {
    named: Arc<Mutex<Vec<u64>>>,
}

impl Junk {
    pub(crate) fn service(&self) -> Service {
        let named = self.named.clone();
        Service::new()
            .on(move |Name(n)| {
                named.lock().push(n);
                format!("number {n}")
            })
            .on(|Length(text)| text.len() as u64)
            .on(|Sleep(pause)| time::sleep(pause))
    }

    /// Returns the numbers of all `Name` requests executed so far.
    pub(crate) fn named(&self) -> Vec<u64> {
        self.named.lock().clone()
    }
}

/// A network, one server called `S0`, and one client called `C0`.
pub(crate) struct Pair {
    pub(crate) network: Network,
    pub(crate) server: Node,
    pub(crate) client: Node,
    pub(crate) junk: Junk,
    pub(crate) end: ClientEnd,
    /// The kinds of all events so far.
    pub(crate) events: Arc<Mutex<Vec<NetEventKind>>>,
}

pub(crate) fn pair() -> Pair {
    let network = Network::new();
    let (server, client) = (Node::new("S0"), Node::new("C0"));
    let junk = Junk::default();
    network.serve(&server, junk.service());
    let end = network.client_end(&client, "S0");
    let events = Arc::new(Mutex::new(Vec::new()));
    let sink = events.clone();
    network.observe(move |event| sink.lock().push(event.kind));
    Pair { network, server, client, junk, end, events }
}

impl Pair {
    /// Connects or disconnects both directions between client and server.
    pub(crate) fn connect(&self, up: bool) {
        self.network.set_link("C0", "S0", up);
        self.network.set_link("S0", "C0", up);
    }

    /// Starts a call in a task of its own.
    pub(crate) fn call_in_background<R: Rpc + Clone>(&self, request: &R) -> Pending<R> {
        let (end, request) = (self.end.clone(), request.clone());
        let started = sim::elapsed();
        Pending(self.client.spawn(move || {
            let result = end.call(&request);
            (result, since(started))
        }))
    }

    /// Like [`call_in_background`](Self::call_in_background), but returns only when the call has reached the
    /// event `kind`.
    pub(crate) fn call_until<R: Rpc + Clone>(&self, kind: NetEventKind, request: &R) -> Pending<R> {
        let seen = self.seen(kind);
        let call = self.call_in_background(request);
        wait_until(|| self.seen(kind) > seen);
        call
    }

    pub(crate) fn seen(&self, kind: NetEventKind) -> usize {
        self.events.lock().iter().filter(|&&event| event == kind).count()
    }
}

/// A call in progress.
pub(crate) struct Pending<R: Rpc>(thread::JoinHandle<(Result<R::Reply, NoReply>, Duration)>);

impl<R: Rpc> Pending<R> {
    pub(crate) fn wait(self) -> (Result<R::Reply, NoReply>, Duration) {
        self.0.join().expect("the client is alive")
    }

    pub(crate) fn is_over(&self) -> bool {
        self.0.is_finished()
    }
}

pub(crate) fn millis(n: u64) -> Duration {
    Duration::from_millis(n)
}

pub(crate) fn since(then: Duration) -> Duration {
    sim::elapsed().checked_sub(then).expect("time does not go back")
}

/// Sleeps in small steps until the condition holds, or the time limit of the run ends the test.
pub(crate) fn wait_until(is_so: impl Fn() -> bool) {
    while !is_so() {
        time::sleep(Duration::from_micros(200));
    }
}

/// Returns an upper bound on a time: exact in the simulation, and generous on the real engine, since the
/// machine may be busy.
pub(crate) fn at_most(limit: Duration) -> Duration {
    if sim::active() { limit } else { limit + Duration::from_mins(1) }
}

/// Runs the scenario in the simulation, with several seeds. Every run must succeed.
#[track_caller]
pub(crate) fn on_seeds(seeds: u64, scenario: impl Fn() + Clone + Send + 'static) {
    for seed in 0..seeds {
        let config =
            Config { time_limit: Some(Duration::from_hours(1)), ..Config::with_seed(seed) };
        if let Err(failure) = sim::run(config, scenario.clone()).result {
            panic!("seed {seed}: {failure}");
        }
    }
}

/// Runs the scenario once, on OS threads and the wall clock.
#[track_caller]
pub(crate) fn really(scenario: impl FnOnce() + Send + 'static) {
    let time_limit = Some(Duration::from_mins(5));
    let config = Config { time_limit, engine: Engine::Real, ..Config::with_seed(1) };
    let outcome = sim::run(config, scenario);
    if let Err(failure) = outcome.result {
        panic!("on the real engine: {failure}");
    }
    assert_eq!(outcome.report.warnings, Vec::<String>::new());
    assert_eq!(outcome.report.locked_calls, Vec::<String>::new());
}

/// Runs the scenario with a new network, in the simulation with several seeds, and once on the real engine.
#[track_caller]
pub(crate) fn on_both_engines(seeds: u64, scenario: impl Fn(Pair) + Clone + Send + 'static) {
    let scenario = move || scenario(pair());
    on_seeds(seeds, scenario.clone());
    really(scenario);
}
