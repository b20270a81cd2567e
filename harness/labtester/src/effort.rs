//! Estimates the CPU time that the reference solution would need for a run, so that slow solutions can be reported.
//!
//! Virtual time does not pass while a server computes, so a server that copies its log for every message appears as
//! fast as any other. Such a server does not fail a test, but the report mentions it.
//!
//! - A run's CPU time is measured from outside the simulation, so measuring does not affect the run.
//! - Machines and builds vary, so each process calibrates once by timing echo RPCs over the same simulated network.
//!   [`of_the_reference`] estimates the reference solution's cost in units of these calls.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

use labrpc::{Network, Rpc, Service};
use labrt::node::Node;
use labrt::sim::{self, Config};
use labrt::time::Duration;
use serde::{Deserialize, Serialize};

use labworld::Measures;

/// The number of echo RPCs in one measurement.
const ECHOES: u32 = 500;

/// How many times the echo RPCs are timed. The fastest measurement is used, since it suffered the least interference.
const MEASUREMENTS: usize = 3;

/// A request whose reply repeats the request's bytes.
#[derive(Debug, Serialize, Deserialize)]
pub struct Echo(pub Vec<u8>);

impl Rpc for Echo {
    type Reply = Vec<u8>;
    const METHOD: &'static str = "echo";
}

/// Estimates the CPU time that the reference solution would need on this machine for a run of this length and load.
/// Returns `None` if the system cannot measure CPU time.
///
/// The coefficients are fitted to the graded tests. In every graded test, the reference solution needs 0.4 to 1.3 times
/// the estimate.
pub fn of_the_reference(servers: usize, length: Duration, measures: &Measures) -> Option<Duration> {
    static ECHO: OnceLock<Option<Duration>> = OnceLock::new();
    let all = (*ECHO.get_or_init(|| (0..MEASUREMENTS).map(|_| echoes()).min().flatten()))?;
    #[expect(clippy::cast_precision_loss, reason = "it is an estimate")]
    let count = |count: &AtomicU64| count.load(Ordering::Relaxed) as f64;
    let for_each_server = 8.3 * length.as_secs_f64() + 3.0 * count(&measures.commands);
    let estimate = 5.0 * count(&measures.rpcs)
        + 0.00125 * count(&measures.bytes)
        + 50.0 * count(&measures.lives)
        + for_each_server * f64::from(u32::try_from(servers).ok()?);
    Some(all.mul_f64(estimate / f64::from(ECHOES)))
}

fn echoes() -> Option<Duration> {
    let body = || {
        let network = Network::new();
        let [server, client] = ["server", "client"].map(Node::new);
        network.serve(&server, Service::new().on(|Echo(bytes)| bytes));
        let end = network.client_end(&client, "server");
        let work = move || (0..ECHOES).filter(|_| end.call(&Echo(vec![7; 100])).is_ok()).count();
        client.spawn(work).join().expect("nobody kills the client")
    };
    let outcome =
        sim::run(Config { name: "echoes".to_owned(), quiet: true, ..Config::with_seed(1) }, body);
    outcome.result.is_ok().then_some(outcome.cpu).flatten()
}
