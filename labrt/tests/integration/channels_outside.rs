//! Channels that are created outside any run, as in a plain `#[test]`.

use labrt::channel::{Receiver, Sender, after, bounded, never, select, tick, unbounded};
use labrt::node::Node;
use labrt::sim::{self, Config, FailureKind};
use labrt::thread;
use labrt::time::{Timer, sleep};

use super::{LONG, MS, join_all, really, spawn_all};

const CAPACITIES: [Option<usize>; 4] = [None, Some(0), Some(1), Some(5)];

fn channel<T>(capacity: Option<usize>) -> (Sender<T>, Receiver<T>) {
    capacity.map_or_else(unbounded, bounded)
}

/// Half of the threads use `select!`, and race with the plain operations of the others.
#[test]
fn threads_deliver_each_message_once() {
    for capacity in CAPACITIES {
        let (send, receive) = channel(capacity);
        let senders = spawn_all(4, move |number| {
            for message in number * 500..(number + 1) * 500 {
                let sent = match number % 2 {
                    0 => send.send(message),
                    _ => select! { send(send, message) -> sent => sent },
                };
                sent.unwrap();
            }
        });
        let receivers = spawn_all(4, move |number| {
            let next = || match number % 2 {
                0 => receive.recv().ok(),
                _ => select! { recv(receive) -> message => message.ok() },
            };
            std::iter::from_fn(next).collect::<Vec<_>>()
        });
        join_all(senders);
        let mut received = join_all(receivers).concat();
        received.sort_unstable();
        assert!(received.into_iter().eq(0..2000), "capacity {capacity:?}");
    }
}

#[test]
fn a_selected_message_or_tick_is_reserved() {
    let ((send, receive), timer) = (unbounded(), after(MS));
    send.send(labrt::time::Instant::now()).unwrap();
    let mut select = labrt::channel::Select::new_biased();
    let receivers = [&receive, &timer];
    for receiver in receivers {
        select.recv(receiver);
    }
    for (index, receiver) in receivers.into_iter().enumerate() {
        let operation = select.select();
        assert_eq!(operation.index(), index);
        assert!(receiver.try_recv().is_err());
        assert!(operation.recv(receiver).is_ok());
    }
}

#[test]
fn timers_run_on_the_wall_clock() {
    let began = std::time::Instant::now();
    assert_eq!(tick(5 * MS).iter().take(2).count(), 2);
    assert!(never::<()>().recv_timeout(5 * MS).is_err());
    assert!(began.elapsed() >= 15 * MS);

    let (timer, (_send, idle)) = (Timer::new(LONG), bounded::<()>(0));
    let handle = timer.clone();
    thread::spawn(move || {
        sleep(5 * MS);
        handle.reset(5 * MS);
    });
    select! {
        recv(timer) -> _ => assert!(began.elapsed() >= 25 * MS),
        recv(idle) -> _ => unreachable!(),
    }
}

#[test]
fn a_channel_carries_inputs_into_a_run_and_results_out_of_it() {
    let ((input, inputs), (result, results)) = (bounded(2), unbounded());
    input.send(1).unwrap();
    input.send(2).unwrap();
    drop(input);
    labrt::simulate(move || inputs.iter().try_for_each(|n| result.send(10 * n)).unwrap());
    assert_eq!(results.iter().collect::<Vec<_>>(), [10, 20]);
}

#[test]
fn a_run_does_not_depend_on_where_its_channel_was_created() {
    fn exchange((send, receive): (Sender<u32>, Receiver<u32>)) -> Vec<u32> {
        spawn_all(5, move |number| send.send(number));
        receive.iter().collect()
    }
    for (seed, capacity) in (0..40).zip(CAPACITIES.into_iter().cycle()) {
        let ends = channel(capacity);
        let outside = sim::run(Config::with_seed(seed), move || exchange(ends));
        let inside = sim::run(Config::with_seed(seed), move || exchange(channel(capacity)));
        assert_eq!(outside.report, inside.report);
        assert_eq!(outside.result.unwrap(), inside.result.unwrap());
    }
}

#[test]
fn a_task_of_the_real_engine_can_be_killed_while_it_waits_for_such_a_channel() {
    for capacity in CAPACITIES {
        let (send, receive) = channel(capacity);
        really(move || {
            let (node, (echo, echoes)) = (Node::new("S1"), unbounded());
            let task = node.spawn(move || receive.iter().try_for_each(|n| echo.send(n)));
            send.send(7).unwrap();
            assert_eq!(echoes.recv(), Ok(7));
            node.kill();
            assert!(task.join().is_err());
        });
    }
}

#[test]
fn an_os_thread_of_a_run_fails_it_by_using_a_channel() {
    for capacity in CAPACITIES {
        let play = || {
            sim::run(Config::default(), move || {
                let (send, _receive) = channel(capacity);
                drop(std::thread::spawn(move || send.try_send(())).join());
            })
        };
        let outcome = sim::tracing_strays(play, |outcome| outcome.result.is_err());
        assert_eq!(outcome.result.unwrap_err().kind, FailureKind::ForeignThread);
    }
}
