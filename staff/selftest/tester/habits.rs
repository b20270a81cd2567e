//! Tests of the remark on a habit that makes a part slow.

use std::env;

use labrpc::{Conditions, Rpc, Service};
use labrt::node::Node;
use labrt::{thread, time};
use labrun::Test;
use labworld::World;
use serde::{Deserialize, Serialize};

use super::ms;
use super::screen::screen;
use crate::child::command;
use crate::habits::{POLLS_AT, SAVES_AT, poll, retry, save};

/// Says what the servers of `slow` do.
const HABIT: &str = "SELFTEST_HABIT";

mod slow {
    #[test]
    #[ignore = "another test runs it"]
    fn long() {
        super::test().run(|world| super::scenario(world, 20));
    }

    #[test]
    #[ignore = "another test runs it"]
    fn short() {
        super::test().run(|world| super::scenario(world, 15));
    }
}

fn test() -> Test {
    Test::new("9X", "has a habit").solution(&["staff/selftest/solution"]).default_runs(1)
}

#[derive(Serialize, Deserialize)]
struct Ping;

impl Rpc for Ping {
    const METHOD: &'static str = "Test.Ping";
    type Reply = ();
}

#[derive(Serialize, Deserialize)]
struct Upload(Vec<u8>, labgob::Bytes);

impl Rpc for Upload {
    const METHOD: &'static str = "Test.Upload";
    type Reply = ();
}

fn scenario(world: &World, seconds: u64) {
    let (caller, world) = (Node::new("S0"), world.clone());
    world.network().serve(&Node::new("S1"), Service::new().on(|Ping| ()).on(|Upload(..)| ()));
    let server = world.network().client_end(&caller, "S1");
    let lose = move |world: &World, request_loss, reply_loss| {
        world.set_conditions(Conditions { request_loss, reply_loss, ..Conditions::reliable() });
        let world = world.clone();
        thread::spawn(move || {
            time::sleep(ms(10 * seconds));
            world.set_conditions(Conditions::reliable());
        });
    };
    let start = move || match env::var(HABIT).unwrap_or_default().as_str() {
        "spins" => drop(thread::spawn(|| poll(ms(1) / 10))),
        // These run as often together, but each of them pauses.
        "pauses" => (0..100).for_each(|_| drop(thread::spawn(|| poll(ms(10))))),
        "saves" => save(usize::try_from(seconds).unwrap() * 6),
        "retries-lost-requests" => {
            lose(&world, 1.0, 0.0);
            retry(&server, &Ping, ms(0));
        }
        "retries-lost-replies" => {
            lose(&world, 0.0, 1.0);
            retry(&server, &Ping, ms(0));
        }
        "retries-with-pauses" => {
            lose(&world, 1.0, 0.0);
            retry(&server, &Ping, ms(1));
        }
        // As many calls fail as with retries, but each is for another command.
        "sends-each-command" => {
            lose(&world, 1.0, 0.0);
            for _ in 0..1000 {
                world.measures().count_direct_call();
                let _ = server.call(&Ping);
            }
        }
        "sends-many-at-once" => {
            lose(&world, 1.0, 0.0);
            (0..1100).for_each(|_| server.send(&Ping));
        }
        "sends-vectors" => {
            server.call(&Upload(vec![0; 50_000], vec![0; 6_000_000].into())).unwrap();
        }
        "sends-bytes" => server.call(&Upload(Vec::new(), vec![0; 6_000_000].into())).unwrap(),
        _ => {}
    };
    caller.run(start).unwrap();
    // Counts are taken only every few steps.
    (0..1000).for_each(|_| time::sleep(ms(seconds)));
}

fn remarks(habit: &str, filter: &str) -> Vec<String> {
    let mut tests = command(env::current_exe().unwrap());
    tests.args([filter, "--ignored"]).env(HABIT, habit);
    let text = screen(tests);
    assert!(text.contains("test result: ok"), "{text}");
    text.lines().filter_map(|line| Some(line.split_once("Slow: ")?.1.to_owned())).collect()
}

#[test]
fn a_costly_habit_is_named_once_with_its_line() {
    for (habit, line) in [("spins", POLLS_AT), ("saves", SAVES_AT)] {
        let of_the_part = remarks(habit, "habits::slow::");
        let [remark] = &of_the_part[..] else { panic!("{habit}: {of_the_part:?}") };
        assert!(remark.contains(&format!("solution/src/habits.rs:{line}")), "{remark}");
        assert_eq!(remarks(habit, "habits::slow::long"), of_the_part);
    }
}

#[test]
fn polling_with_pauses_is_no_such_habit() {
    assert_eq!(remarks("pauses", "habits::slow::"), [""; 0]);
}

#[test]
fn the_longest_burst_of_retries_is_reported_once() {
    for habit in ["retries-lost-requests", "retries-lost-replies"] {
        let of_the_part = remarks(habit, "habits::slow::");
        let [remark] = &of_the_part[..] else { panic!("{habit}: {of_the_part:?}") };
        assert!(remark.contains("slow::long, S0 made "), "{remark}");
        assert!(remark.contains(" failed Test.Ping calls to S1 in 199 ms"), "{remark}");
    }
}

#[test]
fn paced_retries_and_new_commands_are_no_burst() {
    for habit in ["retries-with-pauses", "sends-each-command", "sends-many-at-once"] {
        assert_eq!(remarks(habit, "habits::slow::"), [""; 0], "{habit}");
    }
}

#[test]
fn bytes_are_recommended_only_in_place_of_large_vectors() {
    let [remark] = &remarks("sends-vectors", "habits::slow::")[..] else {
        panic!("not one remark")
    };
    assert!(remark.contains("sent 6 MB"), "{remark}");
    assert_eq!(remarks("sends-bytes", "habits::slow::"), [""; 0]);
}
