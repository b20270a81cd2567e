//! Part 2A: a key/value server with versions. Every test ends with a check that the history of its
//! clients is linearizable.

use std::time::Duration;

use kvcheck::{KvClient, Load};
use kvsrv::PutError::{Maybe, NoKey, WrongVersion};
use kvsrv::{KvClerk as _, Version};
use labrpc::Conditions;
use labrpc::MessageKind::{Reply, Request};
use labrt::time::Instant;
use labworld::{Begun, Client, Failure, ServerId, World};
use rand::RngExt as _;

use crate::faults::{self, Losses};
use crate::premises::{ACCEPTED, IN_DOUBT, REJECTED, RESENT, SHARED};
use crate::service::{Service, lab, new_clerk};

/// A put at version 0 creates a key, but only once, and no other version does.
#[test]
fn reliable_put() {
    lab("2A", "one client, reliable net").worth(2, &[SHARED, REJECTED]).run(|world| {
        let service = Service::start(world);
        let client = service.client().with(Client::unshrinkable);
        client.expect_put("k", "first", Version::ABSENT, Ok(()));
        client.expect_get("k", Some(("first", Version(1))));
        client.expect_put("k", "too old", Version::ABSENT, Err(WrongVersion));

        client.expect_put("absent", "too new", Version(1), Err(NoKey));
        client.expect_get("absent", None);
        service.client().get("k");
    });
}

/// A put takes effect exactly if the key is at its version, whatever its value is.
#[test]
fn only_the_current_version_is_replaced() {
    lab("2A", "old, current and future versions").worth(1, &[SHARED, REJECTED]).run(|world| {
        let service = Service::start(world);
        let client = service.client().with(Client::unshrinkable);
        client.expect_put("k", "first", Version::ABSENT, Ok(()));
        client.expect_put("k", "too old", Version::ABSENT, Err(WrongVersion));
        client.expect_put("k", "too new", Version(2), Err(WrongVersion));
        client.expect_get("k", Some(("first", Version(1))));

        client.expect_put("k", "", Version(1), Ok(()));
        client.expect_get("k", Some(("", Version(2))));
        service.client().get("k");
    });
}

/// Of the puts that race for one version of a key, exactly one succeeds.
#[test]
fn put_concurrent_reliable() {
    lab("2A", "many clients race for one key").worth(3, &[SHARED, ACCEPTED, REJECTED]).run(
        |world| {
            const ROUNDS: u32 = 30;
            let service = Service::start(world);
            faults::interrupt_handlers(world);
            let load = Load::on_keys(1);
            let begin = |n| {
                let load = load.clone();
                let mut dice = world.dice(&format!("client {n}"));
                let mut rounds = 0..ROUNDS;
                service
                    .client()
                    .begin(move |client| load.run(client, &mut dice, || rounds.next().is_some()))
            };
            let racers: Vec<Begun<()>> = (0..10).map(begin).collect();
            racers.into_iter().for_each(Begun::wait);
            load.read_all(&service.client());
        },
    );
}

/// The server keeps nothing for each clerk.
#[test]
fn mem_put_many_clients_reliable() {
    lab("2A", "memory use with many clerks").worth(3, &[SHARED]).virtual_time_only().run(|world| {
        const FEW: u64 = 100;
        const MORE: u64 = 1000;
        const BYTES_EACH: u64 = 10;
        let service = Service::start(world);
        let with_few = memory_after(world, &service, FEW);
        let with_more = memory_after(world, &service, FEW + MORE);
        if with_more > with_few + MORE * BYTES_EACH {
            Failure::budget("the server's memory grows with the number of clerks")
                .expected(format!("the server uses at most {BYTES_EACH} bytes for each additional clerk"))
                .observed(format!(
                    "each clerk overwrote the same key once. The server held {with_few} bytes after \
                     {FEW} clerks, and {with_more} bytes after {}",
                    FEW + MORE
                ))
                .hint("what the server keeps besides each key's current value; versions make a \
                     table of clerks unnecessary")
                .raise();
        }
    });
}

/// Lets each of `clerks` new clerks overwrite one key, and returns the bytes that the server then
/// holds. Leaves a new server in its place.
///
/// The bytes are those that are freed when the server is destroyed, so nothing that the tester or
/// the clerks have allocated counts.
fn memory_after(world: &World, service: &Service, clerks: u64) -> u64 {
    let client = world.client().unshrinkable();
    let value = "x".repeat(1000);
    for n in 0..clerks {
        let put = || new_clerk(&client).put("k", &value, Version(n));
        let result = client.operation("a put of a new clerk", put);
        if let Some(Err(error)) = result {
            Failure::safety("a put was wrongly rejected")
                .expected("a put at the key's version returns Ok, whichever clerk sends it")
                .observed(format!("after {n} puts, a new clerk's put at v{n} returned {error:?}"))
                .raise();
        }
    }

    let read = client.operation("a get of a new clerk", || new_clerk(&client).get("k"));
    if read.flatten().is_some_and(|read| read.value == value && read.version == Version(clerks)) {
        world.witness(SHARED);
    }

    let server = ServerId(0);
    let before = labrt::budget::heap::held();
    service.server.crash(server);
    let freed = before - labrt::budget::heap::held();
    world.rely_on_all_faults();
    service.server.reboot(server);
    world.settle();
    u64::try_from(freed).unwrap_or(0)
}

/// A put takes effect once although messages are lost, and returns `Maybe` if a reply was.
#[test]
fn unreliable_net() {
    lab("2A", "one client, unreliable net").worth(4, &[SHARED, IN_DOUBT]).run(|world| {
        let service = Service::start(world);
        let client = service.client().with(Client::unshrinkable);
        let losses = Losses::of(world, client.client());
        world.set_conditions(Conditions::unreliable());

        for n in 0..100 {
            // Some replies are lost with every seed.
            if n % 25 == 24 {
                losses.lose_next(Reply, 1);
            }
            let value = n.to_string();
            if client.put("k", &value, Version(n)) == Err(Maybe) {
                // With no other client, the put has taken effect, so this one must not.
                let _ = client.put("k", "again", Version(n));
            }
            client.expect_get("k", Some((&value, Version(n + 1))));
        }
        service.client().get("k");
    });
}

/// A clerk resends a request as often as it takes, and passes on every answer that is certain.
#[test]
fn a_clerk_resends_until_it_is_answered() {
    lab("2A", "many losses in a row").worth(3, &[SHARED, RESENT, IN_DOUBT]).run(|world| {
        type Operation = fn(&KvClient, &str);
        let service = Service::start(world);
        let client = service.client().with(Client::unshrinkable);
        let losses = Losses::of(world, client.client());
        for (key, count) in [("k1", 1), ("k2", 2), ("k12", 12)] {
            let operations: [(_, Operation); 4] = [
                (Request, |client, key| client.expect_put(key, "a", Version::ABSENT, Ok(()))),
                (Request, |client, key| client.expect_get(key, Some(("a", Version(1))))),
                (Reply, |client, key| client.expect_put(key, "b", Version(1), Err(Maybe))),
                (Reply, |client, key| client.expect_get(key, Some(("b", Version(2))))),
            ];
            for (kind, operation) in operations {
                losses.lose_next(kind, count);
                losses.wait_for(client.begin(move |client| operation(client, key)));
            }

            // The losses of one operation do not make the next one uncertain.
            client.expect_put(key, "c", Version(1), Err(WrongVersion));
            service.client().get(key);
        }
    });
}

/// The service is linearizable for any keys, values and versions, whatever happens to messages.
#[test]
fn generated_runs() {
    let lab = lab("2A", "generated runs").worth(4, &[SHARED, ACCEPTED, REJECTED, RESENT]);
    lab.runs_per_seed(5).virtual_time_only().run(|world| {
        let service = Service::start(world);
        faults::interrupt_handlers(world);
        let mut dice = world.dice("setting");
        let load = Load::generate(&mut dice, Duration::from_millis(100));
        let end = Instant::now() + Duration::from_millis(2200);
        let begin = |n| {
            let load = load.clone();
            let mut dice = world.dice(&format!("client {n}"));
            service
                .client()
                .begin(move |client| load.run(client, &mut dice, || Instant::now() < end))
        };
        let workers: Vec<Begun<()>> = (0..dice.random_range(1..=5)).map(begin).collect();

        let clients: Vec<Client> = workers.iter().map(|worker| worker.client().clone()).collect();
        world.disturb();
        faults::inject_for_a_while(world, &clients);
        world.settle();
        workers.into_iter().for_each(Begun::wait);
        // Late requests must change nothing, so wait for the last of them.
        world.sleep(Duration::from_secs(3));
        load.read_all(&service.client());
    });
}
