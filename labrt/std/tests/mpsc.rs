//! Runs the same programs on the real `std::sync::mpsc` and on ours.

#![expect(clippy::unwrap_used, reason = "the programs show common habits")]

use labrt::sim::{self, Config, Engine};

/// Declares each program as a test of the real `std`, and as a test of ours.
macro_rules! programs {
    ($(fn $name:ident() $body:block)*) => {
        mod original {
            use std::{sync::mpsc, thread, time::Duration};

            $(#[test] fn $name() $body)*
        }

        mod simulated {
            use labrt_std::{sync::mpsc, thread, time::Duration};

            $(#[test] fn $name() { super::everywhere(|| $body) })*
        }
    };
}

/// Runs a program outside a run, on the real engine, and in simulations.
fn everywhere(program: fn()) {
    program();
    sim::run(Config { engine: Engine::Real, ..Config::default() }, program).result.unwrap();
    for seed in 0..50 {
        sim::run(Config::with_seed(seed), program).result.unwrap();
    }
}

programs! {
    fn messages_arrive_in_order_and_may_borrow() {
        let text = String::from("one two three");
        for bound in [0, 1, 5] {
            let ((send, receive), (forward, forwarded)) = (mpsc::sync_channel(bound), mpsc::channel());
            thread::scope(|scope| {
                let mut words = text.split(' ');
                scope.spawn(move || words.try_for_each(|word| send.send(word)));
                scope.spawn(move || receive.into_iter().try_for_each(|word| forward.send(word)));
                assert_eq!(forwarded.iter().collect::<Vec<_>>(), ["one", "two", "three"]);
            });
        }
    }

    fn errors_tell_a_slow_peer_from_one_that_is_gone() {
        let moment = Duration::from_millis(1);
        let (send, receive) = mpsc::sync_channel(1);
        assert_eq!(receive.try_recv(), Err(mpsc::TryRecvError::Empty));
        assert_eq!(receive.recv_timeout(moment), Err(mpsc::RecvTimeoutError::Timeout));
        assert_eq!(send.clone().try_send(1), Ok(()));
        assert_eq!(send.try_send(2), Err(mpsc::TrySendError::Full(2)));
        assert_eq!(receive.try_iter().collect::<Vec<_>>(), [1]);
        drop(send);
        assert_eq!(receive.try_recv(), Err(mpsc::TryRecvError::Disconnected));
        assert_eq!(receive.recv_timeout(Duration::MAX), Err(mpsc::RecvTimeoutError::Disconnected));
        assert_eq!(receive.recv(), Err(std::sync::mpsc::RecvError));

        let ((unbounded, _), (bounded, _)) = (mpsc::channel(), mpsc::sync_channel(1));
        assert_eq!(unbounded.send(1), Err(mpsc::SendError(1)));
        assert_eq!(bounded.send(2), Err(mpsc::SendError(2)));
        assert_eq!(bounded.try_send(3), Err(mpsc::TrySendError::Disconnected(3)));
    }

    fn a_client_learns_that_the_server_is_gone_with_its_request() {
        let ((requests, server), (reply, replies)) = (mpsc::sync_channel(1), mpsc::channel::<()>());
        requests.send(reply).unwrap();
        drop(server);
        assert_eq!(replies.try_recv(), Err(mpsc::TryRecvError::Disconnected));
    }

    fn the_types_have_their_traits() {
        fn sent<T: Send + Unpin + std::panic::UnwindSafe + std::panic::RefUnwindSafe>(_: &T) {}
        fn shared<T: Sync + Clone>(_: &T) {}
        /// Naming `check` is ambiguous for a type that is `Sync` or `Clone`.
        trait Exclusive<Which> {
            fn check(&self) {}
        }
        impl<T> Exclusive<()> for T {}
        impl<T: Sync> Exclusive<u8> for T {}
        impl<T: Clone> Exclusive<u16> for T {}

        let (send, receive) = mpsc::channel::<std::cell::Cell<u8>>();
        let (sync_send, _) = mpsc::sync_channel::<std::cell::Cell<u8>>(0);
        sent(&(&send, &sync_send));
        sent(&receive);
        shared(&send);
        shared(&sync_send);
        Exclusive::check(&receive);
        assert_eq!(format!("{send:?} {sync_send:?}"), "Sender { .. } SyncSender { .. }");
        assert_eq!(format!("{:?}", receive.iter()), "Iter { rx: Receiver { .. } }");
        assert_eq!(format!("{:?}", receive.try_iter()), "TryIter { rx: Receiver { .. } }");
        assert_eq!(format!("{:?}", receive.into_iter()), "IntoIter { rx: Receiver { .. } }");
    }
}

#[test]
fn a_program_has_the_same_run_as_under_the_names_of_labrt() {
    macro_rules! program {
        ($ends:expr) => {
            move || {
                let (send, receive) = $ends;
                for number in 0..4 {
                    let send = send.clone();
                    labrt::thread::spawn(move || send.send(number).is_ok());
                }
                drop(send);
                let first = receive.recv_timeout(std::time::Duration::from_secs(1)).ok();
                first.into_iter().chain(receive.try_iter()).chain(&receive).collect::<Vec<u32>>()
            }
        };
    }
    for (seed, bound) in (0..60).zip((0..3).cycle()) {
        let config = || Config::with_seed(seed);
        let ours = sim::run(config(), program!(labrt_std::sync::mpsc::sync_channel(bound)));
        let inner = sim::run(config(), program!(labrt::channel::bounded(bound)));
        assert_eq!(ours.report, inner.report);
        assert_eq!(ours.result.unwrap(), inner.result.unwrap());
    }
}
