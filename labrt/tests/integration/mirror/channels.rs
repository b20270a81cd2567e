//! The less common parts of the channels' API: `Select`, deadlines, iterators, traits, and messages that borrow.

use std::iter::FusedIterator;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::rc::Rc;

use super::channel::{
    IntoIter, Iter, ReadyTimeoutError, Receiver, Select, SelectTimeoutError, SendTimeoutError,
    Sender, TryIter, TryReadyError, after, bounded, never, select, tick, unbounded,
};
use super::thread;
use super::time::{Duration, Instant};
use crate::{LONG, MS};

const CAPACITIES: [Option<usize>; 3] = [None, Some(0), Some(1)];

fn channel<T>(capacity: Option<usize>) -> (Sender<T>, Receiver<T>) {
    capacity.map_or_else(unbounded, bounded)
}

programs! {
    fn a_message_can_borrow() {
        let text = String::from("two words");
        for capacity in CAPACITIES {
            let (send, receive) = channel(capacity);
            thread::scope(|scope| {
                let mut words = text.split(' ');
                scope.spawn(move || words.try_for_each(|word| send.send(word)));
                assert_eq!(receive.iter().collect::<Vec<_>>(), ["two", "words"]);
            });
        }
    }

    fn a_message_need_not_be_send_and_is_dropped_once() {
        let message = Rc::new(());
        for capacity in CAPACITIES {
            let (send, _receive) = channel(capacity);
            assert_eq!(send.try_send(Rc::clone(&message)).is_ok(), capacity != Some(0));
        }
        assert_eq!(Rc::strong_count(&message), 1);
    }

    fn a_receiver_describes_its_channel() {
        for capacity in CAPACITIES {
            let (send, receive) = channel(capacity);
            assert_eq!((receive.capacity(), receive.is_full()), (capacity, capacity == Some(0)));
            let _no_room = send.try_send(());
            assert_eq!(receive.is_full(), capacity.is_some());
            assert!(receive.same_channel(&receive.clone()));
            assert!(!receive.same_channel(&channel(capacity).1));
        }
        let (due, later) = (after(Duration::ZERO), tick(LONG));
        assert_eq!((due.capacity(), due.is_full(), later.is_full()), (Some(1), true, false));
        assert!(due.same_channel(&due.clone()) && !due.same_channel(&later));
        let nothing = const { never::<()>() };
        assert_eq!((nothing.capacity(), nothing.is_full()), (Some(0), true));
        assert!(nothing.same_channel(&never()));
    }

    fn a_ticker_without_a_period_is_always_due() {
        assert_eq!(tick(Duration::ZERO).iter().take(3).count(), 3);
    }

    fn waits_end_at_their_deadline() {
        let (send, _receive) = bounded(0);
        let mut select = Select::new();
        select.send(&send);
        let began = Instant::now();
        assert_eq!(send.send_deadline(1, began + MS), Err(SendTimeoutError::Timeout(1)));
        assert!(began.elapsed() >= MS);
        assert_eq!(select.select_deadline(began + 2 * MS).err(), Some(SelectTimeoutError));
        assert!(began.elapsed() >= 2 * MS);
        assert_eq!(select.ready_deadline(began + 3 * MS), Err(ReadyTimeoutError));
        assert!(began.elapsed() >= 3 * MS);
        assert_eq!(select.try_ready(), Err(TryReadyError));
    }

    fn ready_waits_for_a_message_and_leaves_it_in_the_channel() {
        for capacity in CAPACITIES {
            let ((send, receive), nothing) = (channel(capacity), never::<()>());
            thread::spawn(move || (0..3).try_for_each(|n| send.send(n)));
            let mut select = Select::new();
            select.recv(&nothing);
            select.recv(&receive);
            for expected in [Some(0), Some(1), Some(2), None] {
                assert_eq!(select.ready(), 1);
                assert_eq!(receive.recv().ok(), expected);
            }
        }
    }

    fn ready_waits_for_room_and_for_a_timer() {
        let ((send, receive), timer) = (bounded(0), after(MS));
        let mut select = Select::new_biased();
        let (sending, timing) = (select.send(&send), select.recv(&timer));
        assert_eq!(select.ready_timeout(LONG), Ok(timing));
        assert!(timer.recv().is_ok());
        let receiver = thread::spawn(move || select! { recv(receive) -> n => n, default(LONG) => unreachable!() });
        assert_eq!(select.ready(), sending);
        send.send(7).unwrap();
        assert_eq!(receiver.join().unwrap(), Ok(7));
    }

    fn a_task_that_is_only_told_of_a_message_does_not_keep_it_from_a_receiver() {
        let (send, receive) = unbounded();
        let watched = receive.clone();
        thread::spawn(move || {
            let mut select = Select::new();
            select.recv(&watched);
            select.ready()
        });
        let receiver = thread::spawn(move || receive.recv());
        thread::sleep(MS);
        send.send(1).unwrap();
        assert_eq!(receiver.join().unwrap(), Ok(1));
    }

    fn removing_an_operation_keeps_the_other_indexes() {
        let closed = CAPACITIES.map(|capacity| channel::<()>(capacity).1);
        let mut select = Select::new();
        closed.iter().for_each(|receiver| _ = select.recv(receiver));
        let mut copy = select.clone();
        let mut indexes = [(); 3].map(|()| {
            let operation = select.select();
            let index = operation.index();
            select.remove(index); // the operation does not borrow the `Select`
            assert!(operation.recv(&closed[index]).is_err());
            index
        });
        indexes.sort_unstable();
        assert_eq!(indexes, [0, 1, 2]);
        assert_eq!((select.try_ready(), copy.try_ready().is_ok()), (Err(TryReadyError), true));
        assert_eq!(select.recv(&closed[0]), 3);
    }

    fn a_blocked_select_is_fair_to_its_sends() {
        let (send, receive) = bounded(0);
        thread::spawn(move || {
            while select! { send(send, 0) -> sent => sent, send(send, 1) -> sent => sent }.is_ok() {}
        });
        let once_blocked = |_| {
            thread::sleep(MS);
            receive.recv().unwrap()
        };
        assert!((1..60).contains(&(0..60).map(once_blocked).sum::<u32>()));
    }

    fn the_types_have_their_traits() {
        fn end<T: UnwindSafe + RefUnwindSafe + Send + Sync + Unpin>(_: &T) {}
        fn shared<T: Send + Sync>(_: &T) {}
        fn fused<T: FusedIterator>(_: &T) {}
        let (send, receive) = unbounded::<std::cell::Cell<u8>>();
        let (iter, try_iter): (Iter<'_, _>, TryIter<'_, _>) = (receive.iter(), receive.try_iter());
        let into_iter: IntoIter<_> = receive.clone().into_iter();
        let select = Select::default();
        end(&send);
        end(&receive);
        shared(&select);
        fused(&iter);
        fused(&into_iter);
        assert_eq!(
            format!("{send:14?}{receive:?} {iter:?} {try_iter:?} {into_iter:?} {select:?}"),
            "Sender { .. } Receiver { .. } Iter { .. } TryIter { .. } IntoIter { .. } Select { .. }"
        );
    }
}
