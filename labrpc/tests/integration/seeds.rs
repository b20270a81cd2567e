//! What the seed determines, and how faults are removed from a run.

use std::sync::Arc;

use super::{Length, Name, millis, pair, really};
use labrpc::{Conditions, MessageId, MessageKind, NetEventKind, Network};
use labrt::{
    node::Node,
    sim::{self, Config},
    time,
};
use parking_lot::Mutex;

/// Runs a busy network with every kind of fault: a link goes down and up, and a server is killed, removed and replaced.
/// Twelve tasks on four servers make `calls` calls each, and every call must end. Returns how many succeeded.
fn storm(calls: u64) -> u64 {
    let network = Network::new();
    let mut nodes: Vec<_> = (0..4).map(|n| Node::new(&format!("S{n}"))).collect();
    for node in &nodes {
        network.serve(node, super::Junk::default().service());
    }
    let conditions = Conditions::unreliable().with_long_reordering();
    network.set_conditions(conditions.with_duplicates(0.1).with_late_requests(0.1));
    let clients: Vec<_> = (0..12)
        .map(|c| {
            let end = network.client_end(&nodes[c % 4], &format!("S{}", (c + 1 + c / 4) % 4));
            nodes[c % 4]
                .spawn(move || (0..calls).filter(|&n| end.call(&Name(n)).is_ok()).count() as u64)
        })
        .collect();
    for round in 1..=25 {
        time::sleep(millis(20));
        network.set_link("S1", "S2", round % 3 != 0);
        match round % 4 {
            0 => network.remove("S3"),
            1 => nodes[3].kill(),
            _ => {
                nodes[3] = Node::new("S3");
                network.serve(&nodes[3], super::Junk::default().service());
            }
        }
    }
    clients.into_iter().filter_map(|client| client.join().ok()).sum()
}

#[test]
fn one_seed_is_one_run() {
    let mut hashes = std::collections::BTreeSet::new();
    for seed in 0..15 {
        let outcome = sim::check_determinism(&Config::with_seed(seed), || storm(50))
            .unwrap_or_else(|difference| panic!("seed {seed}: {difference}"));
        assert!(outcome.result.expect("no panic") > 100);
        hashes.insert(outcome.report.trace_hash);
    }
    assert_eq!(hashes.len(), 15);
}

#[test]
fn a_storm_in_real_time() {
    really(|| {
        let succeeded = storm(5);
        assert!((10..=45).contains(&succeeded), "{succeeded}");
    });
}

/// Runs that differ only in the size of a message have different traces.
#[test]
fn the_trace_includes_message_sizes() {
    fn hash<R: labrpc::Rpc + Sync>(request: R) -> u64 {
        let outcome = sim::run(Config::with_seed(1), move || {
            pair().end.call(&request).map(drop).expect("no faults");
        });
        outcome.report.trace_hash
    }
    assert_eq!(hash(Length("a".to_owned())), hash(Length("b".to_owned())));
    assert_ne!(hash(Length("a".to_owned())), hash(Length("aa".to_owned())));
    // The requests have the same size. The replies have the same size only in the first case.
    assert_eq!(hash(Name(1)), hash(Name(2)));
    assert_ne!(hash(Name(1)), hash(Name(10)));
}

/// Messages on one link do not change what happens to those on another.
#[test]
fn links_draw_their_faults_independently() {
    let fates = |others: u64| {
        let outcome = sim::run(Config::with_seed(3), move || {
            let pair = pair();
            pair.network.set_conditions(Conditions::unreliable());
            let other = pair.network.client_end(&Node::new("C1"), "S0");
            let mut fates = Vec::new();
            for n in 0..200 {
                for _ in 0..others {
                    let _ = other.call(&Name(n));
                }
                fates.push(pair.end.call(&Name(n)).is_ok());
            }
            fates
        });
        outcome.result.expect("no panic")
    };
    assert_eq!(fates(0), fates(3));
    assert!(fates(0).contains(&true) && fates(0).contains(&false));
}

/// Makes 200 calls, and returns the random faults of each message. If messages are given, only these have faults.
fn touched(spared: Option<Vec<MessageId>>) -> Vec<(MessageId, NetEventKind)> {
    let touched = Arc::new(Mutex::new(Vec::new()));
    let sink = touched.clone();
    let outcome = sim::run(Config::with_seed(11), move || {
        let pair = pair();
        if let Some(all_but) = spared {
            pair.network.keep_faults(all_but);
        }
        pair.network.observe(move |event| {
            let (kind, from, to) = match event.kind {
                NetEventKind::RequestLost
                | NetEventKind::RequestLate
                | NetEventKind::RequestDuplicated => (MessageKind::Request, event.from, event.to),
                NetEventKind::ReplyLost | NetEventKind::ReplyLate => {
                    (MessageKind::Reply, event.to, event.from)
                }
                _ => return,
            };
            let (from, to) = (from.to_owned(), to.to_owned());
            sink.lock().push((MessageId { from, to, kind, number: event.message }, event.kind));
        });
        let hard = Conditions::unreliable().with_duplicates(0.2).with_late_requests(0.2);
        pair.network.set_conditions(hard.with_long_reordering());
        for n in 0..200 {
            let _ = pair.end.call(&Name(n));
        }
    });
    outcome.result.expect("calls may fail");
    touched.lock().clone()
}

/// Removing the faults of some messages does not change the others, so a run can be repeated with fewer faults.
#[test]
fn messages_can_be_spared_one_by_one() {
    let requests = |touched: &[(MessageId, NetEventKind)]| -> Vec<_> {
        touched.iter().filter(|(id, _)| id.kind == MessageKind::Request).cloned().collect()
    };
    let all = touched(None);
    assert!(requests(&all).len() > 50 && all.len() > 150, "{}", all.len());
    assert_eq!(touched(Some(Vec::new())), []);
    // One message may be late and arrive twice.
    let names: Vec<_> = requests(&all).into_iter().map(|(id, _)| id).step_by(3).collect();
    let every_third: Vec<_> = all.into_iter().filter(|(id, _)| names.contains(id)).collect();
    assert_eq!(touched(Some(names)), every_third);
    assert_eq!(every_third[0].0.to_string(), format!("C0>S0 request {}", every_third[0].0.number));
}

/// A loss with probability 1 is not random, so it cannot be removed from a message.
#[test]
fn shrinking_cannot_remove_a_certain_loss() {
    let outcome = sim::run(Config::with_seed(11), move || {
        let pair = pair();
        pair.network.keep_faults([]);
        pair.network.set_conditions(Conditions { request_loss: 1.0, ..Conditions::reliable() });
        assert!(pair.end.call(&Name(0)).is_err());
        pair.network.set_conditions(Conditions { reply_loss: 1.0, ..Conditions::reliable() });
        assert!(pair.end.call(&Name(1)).is_err());
        pair.network.set_conditions(Conditions { request_loss: 0.999, ..Conditions::reliable() });
        assert!(pair.end.call(&Name(2)).is_ok());
    });
    outcome.result.expect("these calls fail and succeed as they should");
}
