//! Channels and `select!` under many schedules. `channel_model` compares random programs with
//! `crossbeam_channel`; this file tests what those programs do not use: timers, kills and the macro.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use super::{
    LONG, MS, OnDrop, at_most, for_many_seeds, join_all, on_both_engines, really, spawn_all,
};
use labrt::channel::{
    self, RecvTimeoutError, Sender, TryRecvError, TrySendError, after, bounded, never, select,
    tick, unbounded,
};
use labrt::node::Node;
use labrt::time::{Instant, sleep};
use labrt::{oneshot, sim, thread};

#[test]
fn a_channel_reports_how_full_it_is() {
    on_both_engines(|| {
        for capacity in [0, 2] {
            let (send, receive) = bounded(capacity);
            assert_eq!((send.is_empty(), send.is_full()), (true, capacity == 0));
            let sender = thread::spawn(move || {
                for message in 0..3 {
                    send.send(message).unwrap();
                }
                send
            });
            sleep(MS); // in a simulation, the sender is waiting by now
            while receive.len() < capacity {
                sleep(MS);
            }
            assert_eq!(receive.len(), capacity);
            assert_eq!(receive.is_empty(), capacity == 0);
            assert_eq!(receive.iter().take(3).sum::<u32>(), 3);
            assert!(sender.join().unwrap().is_empty());
        }
    });
}

/// A client whose request is stuck in a bounded channel waits forever for the reply, even if the server is gone.
#[test]
fn only_an_unbounded_channel_drops_its_messages_with_the_last_receiver() {
    on_both_engines(|| {
        for (kept, (requests, server)) in [(0, unbounded()), (1, bounded(1))] {
            let (reply, replies) = unbounded::<()>();
            requests.send(reply).unwrap();
            drop(server);
            assert_eq!(replies.try_recv() == Err(TryRecvError::Empty), kept == 1);
            assert_eq!(requests.len(), kept);
            drop(requests);
            assert_eq!(replies.try_recv(), Err(TryRecvError::Disconnected));
        }
    });
}

#[test]
fn a_send_that_runs_after_its_deadline_uses_the_room_that_it_finds() {
    for_many_seeds(|| {
        let (node, (send, receive)) = (Node::new("S1"), bounded(1));
        send.send(1).unwrap();
        let sender = node.spawn(move || send.send_timeout(2, 2 * MS));
        sleep(MS);
        node.pause();
        sleep(2 * MS);
        assert_eq!(receive.recv(), Ok(1));
        node.resume();
        assert_eq!(sender.join().unwrap(), Ok(()));
    });
}

#[test]
fn a_destructor_completes_the_operations_that_need_no_wait() {
    on_both_engines(|| {
        let (node, (report, reports)) = (Node::new("S1"), unbounded());
        let on_kill = OnDrop(move || {
            let (send, receive) = bounded(1);
            let sent = [send.send_timeout(1, LONG), send.send_timeout(2, LONG)];
            let selected = select! {
                recv(receive) -> message => message.ok(),
                default => None,
            };
            report.send((sent, selected)).unwrap();
        });
        let (started, has_started) = unbounded();
        node.spawn(move || {
            let _on_kill = on_kill;
            started.send(()).unwrap();
            sleep(LONG);
        });
        has_started.recv().unwrap();
        node.kill();
        assert_eq!(reports.recv(), Ok(([Ok(()); 2], Some(1))));
    });
}

#[test]
fn a_oneshot_delivers_its_value_or_the_loss_of_its_sender() {
    on_both_engines(|| {
        for value in [Some(7), None] {
            let (send, receive) = oneshot::channel();
            thread::spawn(move || value.map(|value| send.send(value)));
            assert_eq!(receive.wait(), value);
        }
    });
}

#[test]
fn timers_as_receivers() {
    on_both_engines(|| {
        let (once, beat) = (after(5 * MS), tick(2 * MS));
        assert_eq!(after(LONG).try_recv(), Err(TryRecvError::Empty));
        assert!(once.recv().unwrap() <= Instant::now());
        assert!(sim::elapsed() >= 5 * MS);
        let began = Instant::now();
        assert_eq!(once.recv_timeout(20 * MS), Err(RecvTimeoutError::Timeout), "only once");
        let waited = began.elapsed();
        assert!((20 * MS..at_most(21 * MS)).contains(&waited), "{waited:?}");
        let late = Instant::now();
        let beats = (0..3).map(|_| beat.recv().unwrap()).collect::<Vec<_>>();
        assert!(beats.is_sorted());
        // After a late beat, a ticker waits a whole period, like that of `crossbeam_channel`.
        assert!(late.elapsed() >= 4 * MS, "{:?}", late.elapsed());
        let _late = never::<()>().recv_timeout(MS).unwrap_err();
    });
}

/// Merges two channels until both are disconnected, and counts the ticks of a timer meanwhile.
#[test]
fn select_loses_nothing() {
    on_both_engines(|| {
        let produce = |send: Sender<u32>, from: u32| {
            thread::spawn(move || {
                for n in from..from + 10 {
                    sleep(MS);
                    send.send(n).unwrap();
                }
            })
        };
        let (send_a, mut a) = bounded(0);
        let (send_b, mut b) = bounded(1);
        produce(send_a, 0);
        produce(send_b, 100);
        let (mut got, mut beats, mut open) = (Vec::new(), 0, 2);
        let clock = tick(MS);
        while open > 0 {
            select! {
                recv(a) -> message => if let Ok(n) = message {
                    got.push(n);
                } else {
                    open -= 1;
                    a = never();
                },
                recv(b) -> message => {
                    let Ok(n) = message else {
                        open -= 1;
                        b = never();
                        continue;
                    };
                    got.push(n);
                }
                recv(clock) -> _ => beats += 1,
            }
        }
        got.sort_unstable();
        assert_eq!(got, (0..10).chain(100..110).collect::<Vec<_>>());
        assert!(beats > 0);
    });
}

/// A task that is woken for one channel but receives from another must not keep other tasks asleep.
#[test]
fn select_passes_wake_ups_on() {
    for_many_seeds(|| {
        let (send_a, a) = unbounded();
        let (send_b, b) = unbounded();
        let takers = spawn_all(2, move |_| {
            select! {
                recv(a) -> message => message.unwrap(),
                recv(b) -> message => message.unwrap(),
            }
        });
        sleep(MS);
        send_a.send(1).unwrap();
        send_b.send(2).unwrap();
        let mut got: Vec<u32> = join_all(takers);
        got.sort_unstable();
        assert_eq!(got, [1, 2]);
    });
}

#[test]
fn select_sends_and_falls_back() {
    on_both_engines(|| {
        let (send, receive) = bounded(1);
        let full = |value| {
            select! {
                send(send, value) -> result => { result.unwrap(); false }
                default => true,
            }
        };
        assert!(!full(1));
        assert!(full(2));
        let began = Instant::now();
        let timed_out = select! {
            send(send, 3) -> _ => false,
            default(5 * MS) => true,
        };
        assert!(timed_out && began.elapsed() >= 5 * MS);
        assert_eq!(receive.try_iter().collect::<Vec<_>>(), [1]);
    });
}

#[test]
fn a_selected_send_keeps_its_room_while_it_computes_the_message() {
    on_both_engines(|| {
        let (send, receive) = bounded(1);
        let mut rival = None;
        let mut compute = || {
            let send = send.clone();
            rival = Some(thread::spawn(move || send.try_send(2)));
            sleep(MS);
            1
        };
        select! { send(send, compute()) -> result => result.unwrap() }
        assert_eq!(rival.unwrap().join().unwrap(), Err(TrySendError::Full(2)));
        assert_eq!(receive.recv(), Ok(1));
        assert_eq!(send.try_send(3), Ok(()));
    });
}

#[test]
fn a_timer_that_is_due_does_not_starve_a_channel() {
    on_both_engines(|| {
        let (send, receive) = unbounded();
        let is_received = |_| {
            send.send(()).unwrap();
            select! {
                recv(after(Duration::ZERO)) -> _ => false,
                recv(receive) -> _ => true,
            }
        };
        assert!((0..100).any(is_received));
    });
}

/// A tap may kill the node that has just received the message, which then does nothing more.
#[test]
fn a_tap_can_kill_the_receiving_node() {
    for_many_seeds(|| {
        sim::tap(|message: &u32| {
            if *message == 2 {
                Node::current().kill();
            }
        });
        for select in [false, true] {
            let (send, receive) = channel::unbounded::<u32>();
            let done = Arc::new(AtomicU32::new(0));
            let sum = Arc::clone(&done);
            let node = Node::new("S1");
            let task = move || {
                loop {
                    let message = if select {
                        channel::select! { recv(receive) -> message => message }
                    } else {
                        receive.recv()
                    };
                    sum.fetch_add(message.unwrap(), Ordering::Relaxed);
                }
            };
            drop(node.spawn(task));
            for message in 1..=3 {
                let _ = send.send(message);
            }
            sleep(MS);
            assert!(!node.is_alive());
            assert_eq!(done.load(Ordering::Relaxed), 1);
        }
    });
}

/// If a sender is killed before it has created the message, another sender takes its place, whether that one
/// arrives before or after the kill.
#[test]
fn a_partner_that_is_killed_while_it_makes_the_message_leaves_the_other_waiting() {
    for_many_seeds(|| {
        for (capacity, delay) in [(0, 3 * MS), (0, 7 * MS), (1, 3 * MS)] {
            let (send, receive) = bounded(capacity);
            let node = Node::new("sender");
            let from_node = send.clone();
            node.spawn(move || {
                let slow = || {
                    sleep(10 * MS);
                    1
                };
                select! { send(from_node, slow()) -> result => result.unwrap() }
            });
            let receiver = thread::spawn(move || receive.recv());
            thread::spawn(move || {
                sleep(delay);
                send.send(2).unwrap();
            });
            sleep(5 * MS);
            node.kill();
            assert_eq!(receiver.join().unwrap(), Ok(2));
        }
    });
}

/// A receiver that is killed before it runs has not taken the message, which goes to the next receiver.
#[test]
fn a_message_is_not_lost_with_a_receiver_that_never_ran() {
    for_many_seeds(|| {
        let (send, receive) = bounded(0);
        let (killed, lives) = (Node::new("killed"), Node::new("lives"));
        let first = receive.clone();
        killed.spawn(move || first.recv());
        sleep(MS);
        let sender = thread::spawn(move || send.send(7));
        thread::yield_now();
        killed.kill();
        let second = thread::spawn(move || lives.run(|| receive.recv_timeout(10 * MS)).unwrap());
        let received = second.join().unwrap();
        // Either the first receiver got the message before it was killed, or the second one gets it.
        assert!(sender.join().unwrap().is_ok());
        assert!(
            received == Ok(7) || received == Err(RecvTimeoutError::Disconnected),
            "{received:?}"
        );
    });
}

/// A rendezvous needs one side to wait, so two selects that never wait must not meet, however their threads overlap.
#[test]
fn two_non_blocking_selects_never_meet() {
    really(|| {
        let (sender, receiver) = bounded(0);
        let poll = move || {
            for _ in 0..50_000 {
                select! {
                    send(sender, ()) -> _ => panic!("sent without a waiting receiver"),
                    recv(receiver) -> _ => panic!("received without a waiting sender"),
                    default => {}
                }
            }
        };
        join_all(vec![thread::spawn(poll.clone()), thread::spawn(poll)]);
    });
}

/// Such a tap would also get messages with a shorter lifetime, and could keep them.
#[test]
fn a_type_with_a_lifetime_cannot_be_tapped() {
    let taps: [fn(); 3] = [
        || sim::tap(|_: &&'static str| {}),
        || sim::tap(|_: &std::str::Chars<'static>| {}),
        || sim::tap(|_: &Arc<dyn Send>| {}),
    ];
    for tap in taps {
        let failure = sim::run(sim::Config { quiet: true, ..sim::Config::default() }, tap).result;
        assert!(failure.unwrap_err().message.contains("the type has a lifetime"));
    }
}
