//! Calls by the server's name, and old requests that a test sends again.

use std::sync::Arc;

use super::{Junk, Name, Pair, on_both_engines};
use labrpc::{Decision, MessageKind, NoReply, harness::resend};
use labrt::node::Node;
use parking_lot::Mutex;

#[test]
fn a_dialer_reaches_a_server_once_it_exists_and_uses_the_links_of_its_node() {
    on_both_engines(5, |pair| {
        let dialer = pair.network.dialer(&pair.client);
        let later = dialer.end("S1");
        assert_eq!(later.call(&Name(1)), Err(NoReply));
        pair.network.serve(&Node::new("S1"), Junk::default().service());
        assert_eq!(later.call(&Name(2)), Ok("number 2".to_owned()));

        pair.connect(false);
        assert_eq!(dialer.end("S0").call(&Name(3)), Err(NoReply));
        pair.connect(true);
        pair.client.kill();
        assert_eq!(dialer.end("S0").call(&Name(4)), Err(NoReply));
        assert!(pair.junk.named().is_empty());
    });
}

#[test]
fn a_dialer_does_not_keep_its_network_alive() {
    on_both_engines(1, |Pair { network, client, .. }| {
        let dialer = network.dialer(&client);
        drop(network);
        assert_eq!(dialer.end("S0").call(&Name(1)), Err(NoReply));
    });
}

#[test]
fn a_request_that_is_sent_again_is_executed_again() {
    on_both_engines(5, |pair| {
        let requests = Arc::new(Mutex::new(Vec::new()));
        let seen = Arc::clone(&requests);
        pair.network.intercept(move |message| {
            if message.kind == MessageKind::Request {
                seen.lock().push((message.method, message.bytes.to_vec()));
            }
            Decision::Default
        });
        pair.end.call(&Name(1)).unwrap();
        pair.end.call(&Name(2)).unwrap();

        let (method, request) = requests.lock()[0].clone();
        assert_eq!(resend(&pair.end, method, &request), Ok(labgob::to_bytes(&"number 1")));
        assert_eq!(resend(&pair.end, "Junk.Unknown", &request), Err(NoReply));
        assert_eq!(pair.junk.named(), [1, 2, 1]);
    });
}
