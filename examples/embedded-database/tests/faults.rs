//! Three clients use the database at the same time, while its server loses power again and again.

use embedded_database::Request::{self, Get, Put};
use embedded_database::Syncing;
use raftlab::rand::RngExt as _;
use raftlab::test::DiskFault::{
    self, FailedSync, Full, Garbage, ReadError, ShortRead, ShortWrite, WriteError,
};
use raftlab::test::{History, Model, ServerId, World, lose_power, scenario, set_disk_fault, start};
use raftlab::{thread, time::Duration};

const S0: ServerId = ServerId(0);
const KEYS: [&str; 4] = ["a", "b", "c", "d"];

/// Each fault of the disk, with its probability at each operation that it can hit.
const BAD_DISK: &[(DiskFault, f64)] = &[
    (Full, 0.01),
    (ReadError, 0.003),
    (WriteError, 0.003),
    (FailedSync, 0.03),
    (ShortRead, 0.02),
    (ShortWrite, 0.02),
    (Garbage, 0.5),
];

#[test]
fn survives_power_losses() {
    scenario("redb survives power losses").run(|world| run_scenario(world, Syncing::Correct, &[]));
}

#[test]
fn survives_a_bad_disk() {
    scenario("redb survives a bad disk")
        .run(|world| run_scenario(world, Syncing::Correct, BAD_DISK));
}

#[test]
#[ignore = "it fails, to show a report"]
fn an_adapter_without_its_sync() {
    scenario("an adapter without its sync")
        .ignored()
        .run(|world| run_scenario(world, Syncing::Never, &[]));
}

#[test]
#[ignore = "it fails, to show a report"]
fn an_adapter_that_repeats_a_failed_sync() {
    let test = scenario("an adapter that repeats a failed sync").ignored().default_runs(100);
    test.run(|world| run_scenario(world, Syncing::AgainAfterAnError, BAD_DISK));
}

/// The specification: each key holds the last value that was put.
struct Registers;

impl Model for Registers {
    type Op = Request;
    type Output = Option<String>;
    type State = Option<String>;

    fn initial(&self) -> Option<String> {
        None
    }

    fn step(
        &self,
        value: &Option<String>,
        request: &Request,
        answer: Option<&Option<String>>,
    ) -> Option<Option<String>> {
        answer.is_none_or(|read| read == value).then(|| match request {
            Get(_) => value.clone(),
            Put(_, new) => Some(new.clone()),
        })
    }

    fn key<'a>(&self, (Get(key) | Put(key, _)): &'a Request) -> &'a str {
        key
    }

    fn is_read_only(&self, _: &Option<String>, request: &Request, _: &Option<String>) -> bool {
        matches!(request, Get(_))
    }
}

fn run_scenario(world: &World, syncing: Syncing, faults: &[(DiskFault, f64)]) {
    let server = start(world, 1, move |_, _| embedded_database::start(syncing));
    for &(fault, probability) in faults {
        set_disk_fault(&server, S0, fault, probability);
    }

    let history = History::new(world, Registers);
    let clients = [(); 3].map(|()| {
        let (client, history) = (world.client(), history.clone());
        let mut rng = world.rng(client.name());
        client.clone().begin(move || {
            for n in 0..12 {
                let key = KEYS[rng.random_range(0..KEYS.len())].to_owned();
                let value = format!("{}.{n}", client.name());
                let request = if rng.random_ratio(2, 3) { Put(key, value) } else { Get(key) };
                // After a lost reply or an error, a put may or may not have happened.
                history.perform(&client, request, |request| {
                    client.end("S0").call(&request).ok()?.ok()
                });
                thread::sleep(Duration::from_millis(rng.random_range(0..40)));
            }
        })
    });
    let mut rng = world.rng("faults");
    for _ in 0..6 {
        world.sleep(Duration::from_micros(rng.random_range(0..120_000)));
        lose_power(&server, S0);
    }
    for client in clients {
        client.wait();
    }

    for &(fault, _) in faults {
        set_disk_fault(&server, S0, fault, 0.0);
    }
    lose_power(&server, S0);
    let client = world.client();
    for key in KEYS {
        history.perform(&client, Get(key.to_owned()), |request| {
            Some(client.end("S0").call(&request).expect("S0 is up").expect("its disk works again"))
        });
    }
}
