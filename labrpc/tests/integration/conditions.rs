//! Messages that are duplicated, late or slow, dropped by an interceptor, or cut off in flight.

use super::{Length, Name, Sleep, at_most, millis, on_both_engines, pair, since, wait_until};
use labrpc::{
    Conditions, Decision, DelayRange, MessageKind, NetEventKind::*, NoReply, Outgoing, Stats,
    harness,
};
use labrt::{node::Node, sim, time};

#[test]
fn each_fault_has_its_effect() {
    let (usual, later) = (Conditions::reliable(), DelayRange::millis(700, 900));
    let answered = Stats { requests: 1, replies: 1, bytes: 1 + 9, ..Stats::default() };
    let failed = Stats { requests: 1, bytes: 1, ..Stats::default() };
    let cases = [
        (usual, answered, &[RequestSent, RequestDelivered, ReplySent, ReplyDelivered][..]),
        (
            Conditions { request_loss: 1.0, ..usual },
            Stats { requests_lost: 1, ..failed },
            &[RequestSent, RequestLost],
        ),
        (
            Conditions { reply_loss: 1.0, ..usual },
            Stats { replies_lost: 1, ..failed },
            &[RequestSent, RequestDelivered, ReplySent, ReplyLost],
        ),
        (
            Conditions { late_request: 1.0, late_request_delay: later, ..usual },
            Stats { late_requests: 1, ..failed },
            &[RequestSent, RequestLate, RequestDelivered, ReplyDiscarded],
        ),
        (
            Conditions { late_reply: 1.0, late_reply_delay: later, ..usual },
            Stats { late_replies: 1, ..answered },
            &[RequestSent, RequestDelivered, ReplySent, ReplyLate, ReplyDelivered],
        ),
        (
            Conditions { duplicate: 1.0, duplicate_delay: later, ..usual },
            Stats { duplicates: 1, ..answered },
            &[
                RequestSent,
                RequestDuplicated,
                RequestDelivered,
                ReplySent,
                ReplyDelivered,
                RequestDelivered,
                ReplyDiscarded,
            ],
        ),
    ];
    on_both_engines(20, move |_| {
        for (conditions, stats, events) in cases {
            let pair = pair();
            pair.network.set_conditions(conditions);
            let start = sim::elapsed();
            let (result, took) = pair.call_in_background(&Name(7)).wait();
            assert_eq!(result.is_ok(), stats.replies == 1, "{events:?}");
            wait_until(|| pair.events.lock().len() >= events.len());
            assert_eq!(*pair.events.lock(), events);
            assert_eq!(pair.network.stats(), stats);
            let executed = events.iter().filter(|event| **event == RequestDelivered).count();
            assert_eq!(pair.junk.named(), vec![7; executed]);

            // The caller waits for a late reply, but not for a late request or the second copy.
            if stats.late_replies == 0 {
                assert!(took < at_most(millis(2)), "{events:?}: {took:?}");
            }
            if stats.late_replies + stats.late_requests + stats.duplicates > 0 {
                assert!((millis(700)..=at_most(millis(902))).contains(&since(start)), "{events:?}");
            }
        }
    });
}

/// A request is lost if its link is down when it arrives, even if its caller no longer waits.
#[test]
fn a_request_needs_its_link_until_it_arrives() {
    on_both_engines(20, |_| {
        let delay = DelayRange::millis(500, 600);
        let slow = Conditions { delay, ..Conditions::reliable() };
        let late_request_delay = DelayRange::millis(500, 700);
        let late = Conditions { late_request: 1.0, late_request_delay, ..Conditions::reliable() };
        for conditions in [slow, late] {
            let pair = pair();
            pair.network.set_conditions(conditions);
            let call = pair.call_until(RequestSent, &Name(1));
            pair.network.set_link("C0", "S0", false);
            assert_eq!(call.wait().0, Err(NoReply));
            wait_until(|| pair.seen(NoPath) == 1);
            assert!(pair.junk.named().is_empty());
        }
    });
}

#[test]
fn a_running_call_needs_only_the_link_back() {
    on_both_engines(20, |pair| {
        let call = pair.call_until(RequestDelivered, &Sleep(millis(500)));
        pair.network.set_link("C0", "S0", false);
        assert_eq!(call.wait().0, Ok(()));
    });
}

/// A delayed reply always arrives: when it was sent, its server was alive and its link was up.
#[test]
fn late_replies_outlive_their_sender_and_their_link() {
    on_both_engines(20, |pair| {
        let late_reply_delay = DelayRange::millis(500, 700);
        let late = Conditions { late_reply: 1.0, late_reply_delay, ..Conditions::reliable() };
        pair.network.set_conditions(late);
        let call = pair.call_until(ReplyLate, &Name(1));
        pair.connect(false);
        pair.network.remove("S0");
        pair.server.kill();
        assert_eq!(call.wait().0, Ok("number 1".to_owned()));
    });
}

/// The conditions of one link do not affect other links.
#[test]
fn conditions_of_one_link() {
    on_both_engines(5, |pair| {
        let lossy = Conditions { request_loss: 1.0, ..Conditions::reliable() };
        pair.network.set_link_conditions("C0", "S0", Some(lossy));
        let other = pair.network.client_end(&Node::new("C1"), "S0");
        assert_eq!(other.call(&Name(1)), Ok("number 1".to_owned()));
        assert_eq!(pair.end.call(&Name(2)), Err(NoReply));
        pair.network.set_link_conditions("C0", "S0", None);
        assert_eq!(pair.end.call(&Name(3)), Ok("number 3".to_owned()));
    });
}

#[test]
fn a_slow_link_takes_time_for_every_byte() {
    on_both_engines(20, |pair| {
        pair.network.set_conditions(Conditions::reliable().with_slow_links(millis(1)));
        let start = sim::elapsed();
        assert_eq!(pair.end.call(&Length("x".repeat(20_000))), Ok(20_000));
        assert!((millis(20)..=at_most(millis(22))).contains(&since(start)));
        let start = sim::elapsed();
        assert_eq!(pair.end.call(&Length("x".repeat(100))), Ok(100));
        assert!(since(start) < at_most(millis(2)));
    });
}

/// An interceptor overrides the random faults. It can decide by the kind and the contents of each message.
#[test]
fn an_interceptor_decides_about_each_message() {
    on_both_engines(20, |pair| {
        let everything_is_lost =
            Conditions { request_loss: 1.0, reply_loss: 1.0, ..Conditions::reliable() };
        pair.network.intercept(move |message| {
            let Outgoing { from, to, kind, method, bytes } = *message;
            assert_eq!(method, "Junk.Name");
            match kind {
                MessageKind::Request => assert_eq!((from, to), ("C0", "S0")),
                MessageKind::Reply => assert_eq!((from, to), ("S0", "C0")),
            }
            match (kind, bytes.last()) {
                (MessageKind::Request, Some(1)) | (MessageKind::Reply, Some(b'2')) => {
                    Decision::Lost
                }
                (MessageKind::Request, Some(3)) | (MessageKind::Reply, Some(b'4')) => {
                    Decision::Late(millis(700))
                }
                _ => Decision::Default,
            }
        });
        let call = |n| (pair.end.call(&Name(n)).is_ok(), pair.junk.named().contains(&n));
        assert_eq!(call(1), (false, false), "its request is lost");
        assert_eq!(call(2), (false, true), "its reply is lost");
        assert_eq!(call(3), (false, false), "its request is late");
        let start = sim::elapsed();
        assert_eq!(call(4), (true, true), "its reply is held back");
        assert!((millis(700)..=at_most(millis(702))).contains(&since(start)));
        wait_until(|| pair.junk.named().contains(&3));
        assert_eq!(call(5), (true, true));
        pair.network.set_conditions(everything_is_lost);
        assert_eq!(call(6), (false, false), "that is left to chance");
    });
}

#[test]
fn a_late_request_that_is_awaited_gets_its_reply() {
    on_both_engines(3, |pair| {
        let late_request_delay = DelayRange::millis(200, 210);
        pair.network.set_conditions(Conditions {
            late_request: 1.0,
            late_request_delay,
            ..Conditions::reliable()
        });
        harness::await_late_requests(&pair.network, 1.0);
        let (reply, took) = pair.call_in_background(&Name(1)).wait();
        assert_eq!(reply.as_deref(), Ok("number 1"));
        assert!(took >= millis(200), "{took:?}");
    });
}

#[test]
fn a_late_message_can_be_lost_or_abandoned() {
    use harness::LateAction::{Abandon, Deliver, Lose};
    let deliver = Deliver(millis(1));
    for (actions, handled) in [([Lose, deliver], 0), ([deliver, Lose], 1), ([Abandon, deliver], 1)]
    {
        super::on_seeds(3, move || {
            let pair = pair();
            let late = Conditions { late_reply: 1.0, ..Conditions::reliable() };
            pair.network.set_conditions(late.with_late_requests(1.0));
            harness::await_late_requests(&pair.network, 1.0);
            let call = pair.call_in_background(&Name(1));
            for action in actions {
                time::sleep(millis(5));
                harness::act_on_late(&pair.network, |_, _| action);
            }
            let (reply, took) = call.wait();
            assert!(reply.is_err() && took < millis(11), "{reply:?} after {took:?}");
            time::sleep(millis(11_000));
            assert_eq!((pair.junk.named().len(), pair.seen(ReplyDelivered)), (handled, 0));
        });
    }
}

#[test]
fn a_message_delivered_early_arrives_only_once() {
    super::on_seeds(3, || {
        let pair = pair();
        let late = Conditions { late_reply: 1.0, ..Conditions::reliable() };
        pair.network.set_conditions(late.with_late_requests(1.0).with_duplicates(1.0));
        harness::await_late_requests(&pair.network, 1.0);
        let call = pair.call_in_background(&Name(1));
        for receiver in ["S0", "C0"] {
            time::sleep(millis(5));
            let delay_of = |message: &Outgoing| (message.to == receiver).then_some(millis(1));
            assert_eq!(harness::deliver_early(&pair.network, delay_of), 1, "the copy must wait");
        }
        let (reply, took) = call.wait();
        assert!(reply.is_ok() && took < millis(12), "{reply:?} after {took:?}");
        time::sleep(millis(11_000));
        assert_eq!((pair.junk.named(), pair.seen(ReplyDelivered)), (vec![1, 1], 1));
    });
}
