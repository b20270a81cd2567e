//! Classic bugs of crash recovery. Each must fail within 100 seeds, and its repaired form must pass 1,000.
//!
//! In every scenario, a server saves the numbers 1, 2, 3, ..., loses power again and again, and must recover the last
//! number that it has acknowledged. The sources are:
//!
//! - Pillai et al., *All File Systems Are Not Created Equal*, OSDI 2014.
//! - Alagappan et al., *Correlated Crash Vulnerabilities*, OSDI 2016.
//! - Ganesan et al., *Redundancy Does Not Imply Fault Tolerance*, FAST 2017.
//! - Rebello et al., *Can Applications Recover from fsync Failures?*, ATC 2020.

mod files;
mod log;
mod sectors;

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use raftlab::fs::File;
use raftlab::net::Service;
use raftlab::rand::RngExt as _;
use raftlab::test::{DiskFault, ServerId, World, lose_power, scenario, set_disk_fault, start};
use raftlab::{thread, time::Duration};

const LOST: &str = "an acknowledged number is lost";
const DAMAGED: &str = "recovery finds damaged data";

/// The highest number that the server has acknowledged, in any of its incarnations.
#[derive(Clone, Default)]
struct Promise(Arc<AtomicU64>);

impl Promise {
    fn acknowledge(&self, number: u64) {
        self.0.fetch_max(number, Relaxed);
    }

    fn check(&self, recovered: u64) {
        assert!(recovered >= self.0.load(Relaxed), "{LOST}");
    }
}

/// Checks a server in both of its forms. `incarnation` recovers, and then saves numbers until it gets an error. Its
/// first argument is `true` for the form with the bug, which must panic with this `symptom`.
fn expect_bug(
    symptom: &str,
    fault: Option<DiskFault>,
    incarnation: impl Fn(bool, &Promise) -> io::Result<()> + Copy + Send + Sync + 'static,
) {
    scenario("with the bug").expect_failure(symptom, move |world| {
        run_scenario(world, fault, move |promise| incarnation(true, promise));
    });

    let acknowledged = Arc::new(AtomicU64::new(0));
    let sum = Arc::clone(&acknowledged);
    let tally = scenario("repaired").default_runs(1000).count_failures(move |world| {
        sum.fetch_add(
            run_scenario(world, fault, move |promise| incarnation(false, promise)),
            Relaxed,
        );
    });
    assert!(tally.failed.is_empty(), "{tally}");
    assert!(
        acknowledged.load(Relaxed) > tally.seeds as u64,
        "the repaired server saves too little"
    );
}

/// Returns the last number that was acknowledged.
fn run_scenario(
    world: &World,
    fault: Option<DiskFault>,
    incarnation: impl Fn(&Promise) -> io::Result<()> + Copy + Send + Sync + 'static,
) -> u64 {
    let promise = Promise::default();
    let shared = promise.clone();
    let server = start(world, 1, move |_, _| {
        let promise = shared.clone();
        thread::spawn(move || incarnation(&promise));
        Service::new()
    });
    if let Some(fault) = fault {
        set_disk_fault(&server, ServerId(0), fault, 0.1);
    }
    let mut rng = world.rng("faults");
    for _ in 0..4 {
        world.sleep(Duration::from_micros(rng.random_range(0..30_000)));
        lose_power(&server, ServerId(0));
    }
    world.sleep(Duration::from_millis(10));
    promise.0.load(Relaxed)
}

fn sync(path: &str) -> io::Result<()> {
    File::open(path)?.sync_all()
}

const HEADER: usize = 8;
const BODY: u16 = 1000;
const PADDING: [u8; BODY as usize - 8] = [b'x'; _];

/// Returns a record of a number: the length of its body, the checksum of that, and a body that is much longer than both.
fn encode(number: u64) -> Vec<u8> {
    let body = [&number.to_le_bytes()[..], &PADDING].concat();
    [&u32::from(BODY).to_le_bytes()[..], &crc32fast::hash(&body).to_le_bytes(), &body].concat()
}

/// Takes a record from the front of some bytes. Returns `None` unless it is whole.
fn decode(bytes: &mut &[u8]) -> Option<u64> {
    let (length, rest) = bytes.split_first_chunk()?;
    let (checksum, rest) = rest.split_first_chunk()?;
    let (body, rest) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
    let number = parse(body).filter(|_| crc32fast::hash(body).to_le_bytes() == *checksum)?;
    *bytes = rest;
    Some(number)
}

fn parse(body: &[u8]) -> Option<u64> {
    let (number, padding) = body.split_first_chunk()?;
    (padding == PADDING).then_some(u64::from_le_bytes(*number))
}
