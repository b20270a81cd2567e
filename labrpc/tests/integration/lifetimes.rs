//! Servers that are killed, replaced and paused, and callers that die.

use std::sync::Arc;

use super::{
    FOREVER, Name, Pair, Sleep, at_most, millis, on_both_engines, on_seeds, pair, since, wait_until,
};
use labrpc::{Conditions, Decision, DelayRange, MessageKind, NetEventKind::*, NoReply, Service};
use labrt::{node::Node, sim, time};

/// A call ends within 100 ms when its server is killed or removed, or the link of its reply goes down, even if
/// the link comes back up. A reply that is still in flight at that moment never arrives.
#[test]
fn a_call_dies_with_its_server_its_registration_and_its_link() {
    let faults: [fn(&Pair); 3] = [
        |pair| pair.server.kill(),
        |pair| pair.network.remove("S0"),
        |pair| {
            pair.network.set_link("S0", "C0", false);
            pair.network.set_link("S0", "C0", true);
        },
    ];
    on_both_engines(20, move |_| {
        for fault in faults {
            let while_handled = pair();
            let call = while_handled.call_until(RequestDelivered, &Sleep(FOREVER));
            time::sleep(millis(300));
            assert!(!call.is_over());
            fault(&while_handled);
            let (result, took) = call.wait();
            assert_eq!(result, Err(NoReply));
            assert!((millis(300)..=at_most(millis(402))).contains(&took), "{took:?}");

            let (while_replied, call) = loop {
                let (pair, began) = (pair(), sim::elapsed());
                let delay = DelayRange::millis(1000, 1100);
                let slow = Conditions { delay, ..Conditions::reliable() };
                pair.network.set_link_conditions("S0", "C0", Some(slow));
                let call = pair.call_until(ReplySent, &Name(1));
                fault(&pair);
                // On a busy machine, the reply may have arrived first.
                if since(began) < millis(1000) {
                    break (pair, call);
                }
            };
            assert_eq!(call.wait().0, Err(NoReply));
            assert_eq!(while_replied.junk.named(), [1]);
            assert_eq!((while_replied.seen(CutOff), while_replied.network.stats().cut_off), (1, 1));
        }
    });
}

/// The reply of a handler that outlives its call is discarded. It does not answer the client's next call.
#[test]
fn a_stale_reply_does_not_answer_another_call() {
    on_both_engines(20, |pair| {
        pair.server.pause();
        let old = pair.call_until(RequestDelivered, &Name(1));
        let successor = Node::new("S0");
        pair.network.serve(&successor, pair.junk.service());
        assert_eq!(old.wait().0, Err(NoReply));
        let new = pair.call_until(RequestDelivered, &Sleep(FOREVER));
        pair.server.resume();
        wait_until(|| pair.seen(ReplyDiscarded) == 1);
        time::sleep(millis(100));
        assert!(!new.is_over());
    });
}

/// A server crashes, as it does in the tester, and is restarted immediately on the same network.
#[test]
fn a_server_crashes_and_comes_back() {
    on_both_engines(20, |mut pair| {
        for round in 0..5 {
            let stale = pair.call_until(RequestDelivered, &Sleep(FOREVER));
            pair.connect(false);
            pair.network.remove("S0");
            pair.server.kill();
            pair.server = Node::new("S0");
            pair.network.serve(&pair.server, pair.junk.service());
            pair.connect(true);
            assert_eq!(pair.end.call(&Name(round)), Ok(format!("number {round}")));
            assert_eq!(stale.wait().0, Err(NoReply));
        }
        assert_eq!(pair.junk.named(), [0, 1, 2, 3, 4]);
        assert_eq!(pair.network.requests_served("S0"), 10);
    });
}

/// If a caller dies, its request is still executed, and the reply has no effect. Its client ends no longer work.
#[test]
fn a_caller_that_dies() {
    on_both_engines(20, |pair| {
        let delay = DelayRange::millis(300, 400);
        pair.network.set_conditions(Conditions { delay, ..Conditions::reliable() });
        // On a busy machine, the request may arrive before the kill.
        pair.server.pause();
        let call = pair.call_until(RequestSent, &Name(1));
        pair.client.kill();
        assert!(call.is_over());
        assert!(pair.junk.named().is_empty());
        pair.server.resume();
        wait_until(|| pair.seen(ReplyDelivered) == 1);
        assert_eq!(pair.junk.named(), [1]);

        assert_eq!(pair.end.call(&Name(2)), Err(NoReply));
        let end_of_successor = pair.network.client_end(&Node::new("C0"), "S0");
        assert_eq!(end_of_successor.call(&Name(3)), Ok("number 3".to_owned()));
        assert_eq!(pair.junk.named(), [1, 3]);
    });
}

/// A paused server receives requests, and answers them when it is resumed.
#[test]
fn a_paused_server_answers_late() {
    on_both_engines(20, |pair| {
        pair.server.pause();
        let call = pair.call_until(RequestDelivered, &Name(1));
        time::sleep(millis(500));
        assert!(!call.is_over() && pair.junk.named().is_empty());
        pair.server.resume();
        assert_eq!(call.wait().0, Ok("number 1".to_owned()));
    });
}

/// Handlers own client ends of the network that owns the handlers, but nothing leaks.
#[test]
fn a_dropped_network_drops_its_handlers() {
    let handler_owns = Arc::new(());
    let owned = handler_owns.clone();
    on_both_engines(5, move |Pair { network, server, end: client, .. }| {
        let end = network.client_end(&server, "S0");
        let owned = owned.clone();
        let service = Service::new().on(move |Sleep(pause)| {
            let _ = (&owned, &end);
            time::sleep(pause);
        });
        network.serve(&server, service);
        Node::new("C0").spawn(move || client.call(&Sleep(FOREVER)));
        time::sleep(millis(10));
    });
    assert_eq!(Arc::strong_count(&handler_owns), 1);
}

#[test]
fn a_call_on_a_dropped_network() {
    on_both_engines(5, |pair| {
        drop(pair.network);
        let start = sim::elapsed();
        assert_eq!(pair.end.call(&Name(1)), Err(NoReply));
        assert!(since(start) >= millis(100));
    });
}

/// An interceptor or observer may let other tasks run, one of which kills the server. The caller still gets
/// an answer.
#[test]
fn a_reply_that_is_looked_at_while_its_server_dies_is_not_forgotten() {
    on_seeds(50, || {
        let judged = pair();
        let server = judged.server.clone();
        judged.network.intercept(move |message| {
            if message.kind == MessageKind::Reply {
                server.kill();
            }
            Decision::Default
        });
        let shown = pair();
        let server = shown.server.clone();
        shown.network.observe(move |event| {
            if event.kind == ReplySent {
                server.kill();
            }
        });
        for pair in [judged, shown] {
            let (result, took) = pair.call_in_background(&Name(1)).wait();
            assert_eq!(result, Err(NoReply));
            assert!(took <= millis(110), "{took:?}");
            assert!(!pair.server.is_alive());
        }
    });
}
