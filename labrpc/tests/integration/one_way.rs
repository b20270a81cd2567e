//! One-way messages, links that keep their order, and the comparison of contents.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use labrpc::{ClientEnd, Conditions, Network, Rpc, Service, harness};
use labrt::node::Node;
use labrt::sim::{self, Config};
use labrt::time::{Duration, sleep};
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
struct Note(u64);

impl Rpc for Note {
    const METHOD: &'static str = "Note";
    type Reply = ();
}

/// Sends 100 numbers from `first` on to a server that restarts meanwhile, and returns what it has handled.
fn heard(network: &Network, first: u64) -> Vec<u64> {
    let (hear, heard) = labrt::channel::unbounded();
    let service = Service::new().on(move |Note(n)| {
        sleep(Duration::from_millis(n % 3));
        hear.send(n).unwrap();
    });
    let server = Node::new("S0");
    network.serve(&server, service.clone());
    network.set_conditions(Conditions::unreliable().with_duplicates(0.1).with_late_requests(0.1));
    let end = network.client_end(&Node::current(), "S0");
    (first..first + 100).for_each(|n| end.send(&Note(n)));
    assert!(sim::elapsed() < Duration::from_micros(50), "sending does not wait");

    sleep(Duration::from_millis(25));
    server.kill();
    network.serve(&Node::new("S0"), service);
    sleep(Duration::from_secs(20));
    assert_eq!(network.stats().replies, 0);
    heard.try_iter().collect()
}

#[test]
fn only_an_ordered_link_keeps_the_order() {
    for seed in 0..100 {
        let is_ordered = seed % 2 == 0;
        let run = sim::run(Config::with_seed(seed), move || {
            let network = Network::new();
            network.keep_order(is_ordered);
            heard(&network, 0)
        });
        let heard = run.result.unwrap();
        assert_eq!(heard.is_sorted_by(|a, b| a < b), is_ordered, "{heard:?}");
        assert!(heard.len() > 70, "{heard:?}");
    }
}

#[test]
fn other_contents_of_the_same_length_are_a_difference() {
    static FIRST: AtomicU64 = AtomicU64::new(0);
    let check = |step| {
        sim::check_determinism(&Config::default(), move || {
            let network = Network::new();
            harness::compare_contents(&network);
            heard(&network, FIRST.fetch_add(step, Relaxed));
        })
    };
    assert!(check(0).is_ok());
    let difference = check(3).err().unwrap().to_string();
    assert!(difference.contains("a message for Note with content hash"), "{difference}");
}

/// A trait that is older than `ClientEnd::send` keeps its meaning.
#[test]
#[expect(clippy::redundant_closure_for_method_calls, reason = "the form of the call is tested")]
fn a_programs_own_method_send_is_not_hidden() {
    trait Reliable {
        fn send(&self, note: &Note);
    }
    impl Reliable for ClientEnd {
        fn send(&self, note: &Note) {
            while self.call(note).is_err() {}
        }
    }
    let arrivals = |send: fn(&ClientEnd, &Note)| {
        let run = sim::run(Config::with_seed(1), move || {
            let (network, (hear, heard)) = (Network::new(), labrt::channel::unbounded());
            network
                .serve(&Node::new("S0"), Service::new().on(move |Note(n)| hear.send(n).unwrap()));
            network.set_conditions(Conditions { request_loss: 0.5, ..Conditions::reliable() });
            let end = network.client_end(&Node::current(), "S0");
            (0..100).for_each(|n| send(&end, &Note(n)));
            sleep(Duration::from_secs(1));
            heard.try_iter().count()
        });
        run.result.unwrap()
    };
    assert_eq!(arrivals(|end, note| end.send(note)), 100);
    assert!((30..70).contains(&arrivals(ClientEnd::send::<Note>)));
}

#[test]
fn an_abandoned_handler_blocks_neither_its_caller_nor_its_link() {
    struct Waits;
    impl Drop for Waits {
        fn drop(&mut self) {
            sleep(Duration::from_secs(1));
        }
    }
    let run = sim::run(Config::with_seed(1), || {
        let network = Network::new();
        network.keep_order(true);
        let end = network.client_end(&Node::current(), "S0");
        for is_one_way in [true, false] {
            let (server, service) = (Node::new("S0"), Service::new());
            let own = server.clone();
            network.serve(&server, service.on(move |Note(_)| (Waits, own.kill()).1));
            if is_one_way {
                end.send(&Note(0));
            }
            assert!(end.call(&Note(1)).is_err());
        }
    });
    run.result.unwrap();
}
