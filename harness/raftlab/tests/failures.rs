//! Failures can be expected and counted, and their reports show the labels of packets.

mod common;

use std::marker::PhantomData;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use labheap as _;
use raftlab::codec;
use raftlab::net::{Labelled, Rpc, Service};
use raftlab::rand::RngExt as _;
use raftlab::test::{Failure, Test, World, scenario, start};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use self::common::run;

fn toss(world: &World) {
    if world.rng("coin").random() {
        Failure::safety("tails").observed("not heads").raise();
    }
}

#[test]
fn failing_seeds_are_counted_and_the_first_is_the_expected_one() {
    let tally = scenario("a coin").count_failures(toss);
    assert_eq!(tally.seeds, 100);
    assert!((30..70).contains(&tally.failed.len()), "{tally}");
    assert_eq!(scenario("a coin").expect_failure("tails", toss).seed, tally.failed[0].seed);
}

#[test]
#[should_panic = "no seed fails with `tails`: 0 of 3 seeds fail"]
fn a_pass_is_not_the_expected_failure() {
    scenario("no coin").default_runs(3).expect_failure("tails", |_| {});
}

#[test]
#[should_panic = "with `tails`, such as LAB_SEED=0x"]
fn another_failure_is_not_the_expected_one() {
    scenario("a coin").expect_failure("heads", toss);
}

#[test]
fn more_than_ten_seeds_run_while_they_are_cheap() {
    fn seeds(test: Test, steps: u64) -> u64 {
        let count = Arc::new(AtomicU64::new(0));
        let runs = Arc::clone(&count);
        test.run(move |_| {
            runs.fetch_add(1, Relaxed);
            (0..steps).for_each(|_| raftlab::thread::yield_now());
        });
        count.load(Relaxed)
    }
    let test = scenario("seeds");
    assert_eq!([0, 20_000, 100_000].map(|steps| seeds(test, steps)), [100, 25, 10]);
    assert_eq!(seeds(test.default_runs(10), 0), 10);
}

#[test]
#[ignore = "it fails on purpose"]
fn rarely() {
    scenario("a rare bug").run(|world| assert!(!world.rng("die").random_ratio(1, 40)));
}

#[test]
fn a_failure_after_the_tenth_seed_says_so() {
    let (passes, report) = run("rarely", &[]);
    assert!(!passes && report.contains("the first ten seeds pass"), "{report}");
    assert!(run("rarely", &[("LAB_RUNS", "10")]).0);
}

#[test]
fn each_seeds_output_has_a_heading() {
    let (_, report) = run("rarely", &[]);
    assert!(report.contains("---- rarely, seed 0x"), "{report}");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "not every system can seed std's hash keys")]
#[expect(clippy::disallowed_types, reason = "its order is under test")]
fn the_seed_decides_the_order_of_a_hash_table() {
    fn failing_seeds(test: Test) -> Vec<raftlab::test::Seed> {
        let tally = test.count_failures(|_| {
            if std::collections::HashSet::from([1, 2]).into_iter().next() == Some(2) {
                Failure::safety("out of order").raise();
            }
        });
        tally.failed.iter().map(|failed| failed.seed).collect()
    }
    let (seeded, random) = (scenario("order"), scenario("order").without_seeded_hashers());
    assert_eq!(failing_seeds(seeded), failing_seeds(seeded));
    assert_ne!(failing_seeds(random), failing_seeds(random));
}

#[test]
fn a_busy_scenario_passes_unless_it_exceeds_a_limit_that_it_can_raise() {
    let busy = |_: &World| (0..300_000).for_each(|_| raftlab::thread::yield_now());
    let test = scenario("busy").default_runs(1);
    test.run(busy);
    let failed = test.max_steps(1000).expect_failure("too many steps", busy);
    assert!(failed.failure.hint.contains("max_steps"), "{failed:?}");
}

#[derive(serde::Serialize, serde::Deserialize)]
struct Packet(Labelled<Vec<u8>>);

impl Rpc for Packet {
    const METHOD: &'static str = "Gossip";
    type Reply = ();
}

#[test]
#[ignore = "it fails on purpose"]
fn with_a_packet() {
    scenario("a packet").run(|world| {
        let _servers = start(world, 1, |_, _| {
            Service::new().on(|Packet(packet)| panic!("got {:?}", packet.value))
        });
        let _ = world.client().end("S0").call(&Packet(Labelled::new("ping 7", vec![2, 1, 255])));
    });
}

#[test]
fn a_label_is_reported_but_not_sent() {
    assert_eq!(codec::to_bytes(&Labelled::new("seven", 7)), codec::to_bytes(&7));

    let (_, printed) = run("with_a_packet", &[]);
    assert!(printed.contains("{ping 7:[2 1 255]}"), "{printed}");
    assert!(printed.contains("got [2, 1, 255]"), "{printed}");
}

#[test]
fn a_long_loop_that_ends_needs_only_a_higher_limit() {
    fn load(world: &World, records: u32) {
        let table = raftlab::sync::Mutex::new(0);
        world.client().run(|| (0..records).for_each(|_| *table.lock() += 1));
    }
    let test = scenario("a large recovery").default_runs(1);
    test.run(|world| load(world, 250_000));
    let tally = test.count_failures(|world| load(world, 1_100_000));
    assert!(tally.failed[0].failure.hint.contains("max_calls_without_wait"), "{tally}");
    test.max_calls_without_wait(1_200_000).run(|world| load(world, 1_100_000));
}

#[test]
#[ignore = "it fails on purpose"]
fn with_a_flood() {
    scenario("a flood").max_calls_without_wait(100_000).run(|world| {
        let _servers = start(world, 1, |_, _| Service::new().on(|Packet(_)| ()));
        let (end, acked) = (world.client().end("S0"), raftlab::sync::Mutex::new(false));
        // An earlier burst must not count towards the bound.
        (0..11_000).for_each(|n| raftlab::tracing::info!("loaded {n}"));
        world.sleep(raftlab::time::Duration::from_millis(1));
        // The recording's end must not hide contents from the test's own observer.
        world.network().show_contents();
        world.network().observe(|event| assert!(event.content.is_some()));
        while !*acked.lock() {
            end.send(&Packet(Labelled::new("ping", vec![7; 100])));
        }
    });
}

#[test]
fn only_the_start_of_a_loop_that_never_waits_is_recorded() {
    let (_, printed) = run("with_a_flood", &[]);
    assert!(printed.contains("at least 10000 Gossip"), "{printed}");
    assert!(!printed.contains("log lines"), "{printed}");
}

/// Sends a value to a server, which replies with a default one.
fn exchange<Q, A>(world: &World, request: Q)
where
    Q: Serialize + DeserializeOwned + Send + 'static,
    A: Serialize + DeserializeOwned + Default + Send + 'static,
{
    #[derive(Serialize, Deserialize)]
    struct Ask<Q, A>(Q, PhantomData<A>);

    impl<Q, A> Rpc for Ask<Q, A>
    where
        Q: Serialize + DeserializeOwned + Send + 'static,
        A: Serialize + DeserializeOwned + Send + 'static,
    {
        const METHOD: &'static str = "Ask";
        type Reply = A;
    }

    let _servers = start(world, 1, |_, _| Service::new().on(|_: Ask<Q, A>| A::default()));
    assert!(world.client().end("S0").call(&Ask::<Q, A>(request, PhantomData)).is_ok());
}

#[derive(Serialize, Deserialize, Default)]
enum Op {
    Get,
    #[serde(skip)]
    _Tick,
    #[default]
    Put,
    Append,
}

#[test]
fn a_message_must_not_decode_as_another_variant() {
    const WRONG: &str = "`Op::Put` would be decoded as another variant";
    let test = scenario("a skipped variant").default_runs(1);
    test.expect_failure(WRONG, |world| exchange::<_, ()>(world, vec![Op::Get, Op::Put]));
    test.expect_failure(WRONG, |world| exchange::<_, Op>(world, Op::Get));
    test.run(|world| exchange::<_, ()>(world, Op::Get));
}

#[test]
#[expect(clippy::disallowed_types, reason = "its order changes in a round trip")]
fn hash_tables_aliases_and_skipped_fields_are_no_other_variant() {
    #[derive(Serialize, Deserialize)]
    enum Value {
        #[serde(alias = "Nothing", alias = "Absent")]
        Empty,
        Number(u8, #[serde(skip)] Op),
    }

    scenario("a hash table").run(|world| {
        let value = |n| if n % 2 == 0 { Value::Empty } else { Value::Number(n, Op::Append) };
        let table: std::collections::HashMap<_, _> = (0..20).map(|n| (n, value(n))).collect();
        exchange::<_, ()>(world, table);
    });
}

#[test]
fn labheap_turns_the_memory_budget_on() {
    scenario("two gigabytes").expect_failure("too much memory", |_| {
        let mut held = Vec::new();
        for _ in 0..2048 {
            held.push(std::hint::black_box(Vec::<u8>::with_capacity(1 << 20)));
            raftlab::thread::sleep(raftlab::time::Duration::from_millis(1));
        }
    });
}
