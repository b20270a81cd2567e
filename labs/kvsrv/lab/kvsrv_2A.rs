//! Part 2A: a key/value server with versions.
//!
//! `worth(points, conditions)` gives a test's points and its coverage conditions. A coverage condition is an event that
//! must occur for a pass to count, so that a solution cannot pass by doing nothing. If a run misses a condition, the
//! test is rerun with other random choices. The test fails only if the reruns miss the condition too. The conditions
//! are listed in `premises.rs`.
//!
//! Every test ends with two checks that its body does not show: the clients' history must be linearizable, and no clerk
//! may have made up an answer without asking the server. These checks also cover the results that a test discards. Many
//! tests finish with a get by a new client. That get shows that the data is on the server and not in the first clerk.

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

/// A put at version 0 creates a key, and fails if the key already exists. A put at any other version cannot create one.
#[test]
fn reliable_put() {
    lab("2A", "one client, reliable net").worth(2, &[SHARED, REJECTED]).run(|world| {
        let service = Service::start(world);
        let client = service.client().with(Client::unshrinkable);

        // A put at version 0 creates the key at version 1. After that, version 0 is out of date.
        client.expect_put("k", "first", Version::ABSENT, Ok(()));
        client.expect_get("k", Some(("first", Version(1))));
        client.expect_put("k", "too old", Version::ABSENT, Err(WrongVersion));

        // On an absent key, a put at any other version must fail, and must not create the key.
        client.expect_put("absent", "too new", Version(1), Err(NoKey));
        client.expect_get("absent", None);

        // Another clerk must see the first one's write.
        service.client().get("k");
    });
}

/// A put takes effect if and only if it names the key's current version, whatever the value.
#[test]
fn only_the_current_version_is_replaced() {
    lab("2A", "old, current and future versions").worth(1, &[SHARED, REJECTED]).run(|world| {
        let service = Service::start(world);
        let client = service.client().with(Client::unshrinkable);

        // The key is at version 1. Puts at a past and a future version must both fail and change nothing.
        client.expect_put("k", "first", Version::ABSENT, Ok(()));
        client.expect_put("k", "too old", Version::ABSENT, Err(WrongVersion));
        client.expect_put("k", "too new", Version(2), Err(WrongVersion));
        client.expect_get("k", Some(("first", Version(1))));

        // An empty value is a value like any other: the key still exists, and its version advances.
        client.expect_put("k", "", Version(1), Ok(()));
        client.expect_get("k", Some(("", Version(2))));
        service.client().get("k");
    });
}

/// When several puts race to replace the same version of a key, exactly one succeeds.
#[test]
fn put_concurrent_reliable() {
    lab("2A", "many clients race for one key").worth(3, &[SHARED, ACCEPTED, REJECTED]).run(
        |world| {
            const ROUNDS: u32 = 30;
            let service = Service::start(world);

            // Whenever a handler releases a lock and is about to take a lock again, pause it so that other requests
            // can run.
            faults::interrupt_handlers(world);

            // Ten clients share one key. Each client repeatedly gets the key, and then puts a value at the version that
            // it read. For each version, one put must win, and the others must return `WrongVersion`.
            let load = Load::on_keys(1);
            let begin = |n| {
                let load = load.clone();
                let mut rng = world.rng(&format!("client {n}"));
                let mut rounds = 0..ROUNDS;
                service
                    .client()
                    .begin(move |client| load.run(client, &mut rng, || rounds.next().is_some()))
            };
            let racers: Vec<Begun<()>> = (0..10).map(begin).collect();
            racers.into_iter().for_each(Begun::wait);

            // A final get must return the last winner's value.
            load.read_all(&service.client());
        },
    );
}

/// The server keeps no per-clerk state.
#[test]
fn mem_put_many_clients_reliable() {
    lab("2A", "memory use with many clerks").worth(3, &[SHARED]).virtual_time_only().run(|world| {
        const FEW: u64 = 100;
        const MORE: u64 = 1000;
        const BYTES_EACH: u64 = 10;
        let service = Service::start(world);

        // Measure the server after 100 clerks, and a fresh server after 1,100. Both hold one key with a value of the
        // same size, so they must use about the same memory.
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

/// Overwrites one key `clerks` times, using a new clerk each time, and returns the server's memory use in bytes. Also
/// replaces the server with a fresh one.
///
/// Memory use is measured as the amount freed when the server is dropped. It therefore excludes allocations by the
/// tester and the clerks.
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

    // One more clerk reads the key, to show that the server really stores it.
    let read = client.operation("a get of a new clerk", || new_clerk(&client).get("k"));
    if read.flatten().is_some_and(|read| read.value == value && read.version == Version(clerks)) {
        world.witness(SHARED);
    }

    let server = ServerId(0);
    let before = labheap::held();
    service.server.crash(server);
    let freed = before - labheap::held();
    world.rely_on_all_faults();
    service.server.reboot(server);
    world.settle();
    u64::try_from(freed).unwrap_or(0)
}

/// A put takes effect exactly once despite lost messages, and returns `Maybe` if its reply was lost.
#[test]
fn unreliable_net() {
    lab("2A", "one client, unreliable net").worth(4, &[SHARED, IN_DOUBT]).run(|world| {
        let service = Service::start(world);
        let client = service.client().with(Client::unshrinkable);
        let losses = Losses::of(world, client.client());

        // The network drops requests and replies at random, so the clerk has to resend.
        world.set_conditions(Conditions::unreliable());

        for n in 0..100 {
            // Drop a few replies on purpose, so that every seed covers this case.
            if n % 25 == 24 {
                losses.lose_next(Reply, 1);
            }
            let value = n.to_string();
            if client.put("k", &value, Version(n)) == Err(Maybe) {
                // There is no other client, so the put did take effect. A second put at the same version must therefore
                // fail. The final linearizability check verifies that it does.
                let _ = client.put("k", "again", Version(n));
            }

            // Whatever the put returned, the version must have advanced by exactly one.
            client.expect_get("k", Some((&value, Version(n + 1))));
        }
        service.client().get("k");
    });
}

/// A clerk resends a request until it gets a reply, and returns `Maybe` only if the outcome is uncertain.
#[test]
fn a_clerk_resends_until_it_is_answered() {
    let lab = lab("2A", "many losses in a row").worth(3, &[SHARED, RESENT, IN_DOUBT]);
    lab.time_limit(Duration::from_mins(15)).run(|world| {
        type Operation = fn(&KvClient, &str);
        let service = Service::start(world);
        let client = service.client().with(Client::unshrinkable);
        let losses = Losses::of(world, client.client());

        // Each operation loses 1, 2 or 12 messages in a row.
        for (key, count) in [("k1", 1), ("k2", 2), ("k12", 12)] {
            // If requests are lost, the server sees the put only once, so the clerk must return `Ok`. If replies are
            // lost, the first attempt takes effect and the resent one is rejected, so the clerk must return `Maybe`. A
            // get must return the current value either way.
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

            // This put's version is out of date, and none of its messages are lost, so it must return `WrongVersion`.
            // Messages lost during earlier operations are no reason to return `Maybe`.
            client.expect_put(key, "c", Version(1), Err(WrongVersion));
            service.client().get(key);
        }

        // A get and a put lose all their messages for a long time. Neither may give up.
        if labrt::sim::active() {
            let (began, writer) = (Instant::now(), service.client());
            let clients = [client.client(), writer.client()];
            world.disturb();
            clients.into_iter().for_each(Client::disconnect);
            let get = client.begin(|client| drop(client.get("k1")));
            let put = writer.begin(|client| _ = client.put("late", "a", Version::ABSENT));
            world.sleep(labworld::LONG_OUTAGE);
            clients.into_iter().for_each(Client::connect);
            world.settle_after_outage(began, &|| get.has_ended() && put.has_ended());
            get.wait();
            put.wait();

            // A reply takes 6 s. If the clerk has resent its request and moved on, the reply arrives during the next
            // get, which must not return the other key's value.
            let name = client.client().name();
            service.server.reply_late_to(name, ["late", "k1"], |key| drop(client.get(key)));
        }
    });
}

/// The service is linearizable for any keys, values and versions, whatever happens to messages.
#[test]
fn generated_runs() {
    let lab = lab("2A", "generated runs").worth(4, &[SHARED, ACCEPTED, REJECTED, RESENT]);
    lab.runs_per_seed(5).virtual_time_only().run(|world| {
        let service = Service::start(world);
        faults::interrupt_at(world, labworld::Gaps::PausePoints("kvsrv/src"));

        // One to five clients send gets and puts for about two seconds, with unusual keys, values and versions. The
        // tester pauses handlers at their pause points.
        let mut rng = world.rng("setting");
        let load = Load::generate(&mut rng, Duration::from_millis(100));
        let end = Instant::now() + Duration::from_millis(2200);
        let begin = |n| {
            let load = load.clone();
            let mut rng = world.rng(&format!("client {n}"));
            service
                .client()
                .begin(move |client| load.run(client, &mut rng, || Instant::now() < end))
        };
        let workers: Vec<Begun<()>> = (0..rng.random_range(1..=5)).map(begin).collect();

        // Meanwhile, the network loses, delays and duplicates messages, and clients are cut off or paused. Once that
        // ends, every pending operation must complete.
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
