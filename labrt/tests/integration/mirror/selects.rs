//! Every form of `select!`, and what its arms may borrow.

use std::sync::Arc;

use super::channel::{
    Receiver, RecvError, Select, Sender, after, bounded, never, select, select_biased, unbounded,
};
use super::thread;
use super::time::Duration;
use crate::{LONG, MS};

fn holding(message: u32) -> Receiver<u32> {
    let (send, receive) = unbounded();
    send.send(message).unwrap();
    receive
}

struct Server {
    inbox: Receiver<u32>,
    outbox: Sender<u32>,
    term: u32,
}

impl Server {
    fn next_term(&mut self) -> u32 {
        self.term += 1;
        self.term
    }

    fn timeout(&mut self) -> Duration {
        self.next_term() * MS
    }

    fn receive(&mut self) -> Result<u32, RecvError> {
        select! {
            recv(self.inbox) -> term => self.term = term?,
            recv(never::<()>()) -> _ => self.inbox = never(),
            default(self.timeout()) => return Ok(self.next_term()),
        }
        select! {
            send(self.outbox, self.next_term()) -> sent => self.term += u32::from(sent.is_ok()),
            default => self.outbox = unbounded().0,
        }
        Ok(self.term)
    }
}

programs! {
    fn default_takes_every_form_and_position() {
        let empty = never::<u32>();
        let values = [
            select! { default => 1 },
            select! { default(MS) => 1, },
            select! { recv(empty) -> _ => 0, default() => 1 },
            select! { default => 1, recv(empty) -> _ => 0 },
            select! { default(MS,) => { 1 } recv(empty,) -> _ => { 0 } recv(empty) -> _ => 0, },
            select! { recv(empty) -> _ => { 0 }, default(Duration::ZERO) => { 1 } },
            select! { recv(holding(1)) -> one => one.unwrap(), default(Duration::MAX) => 0 },
        ];
        assert_eq!(values, [1; 7]);
    }

    fn a_channel_is_any_expression() {
        let (shared, absent) = (Arc::new(holding(1)), None::<Receiver<u32>>);
        let list = [holding(2), holding(3)];
        let values = [
            select! { recv(shared) -> value => value },
            select! { recv(&&list[0]) -> value => value },
            select! {
                recv(absent.as_ref().unwrap_or(&never())) -> value => value,
                recv(if absent.is_some() { &list[0] } else { &list[1] }) -> value => value,
                recv(after(LONG)) -> _ => unreachable!(),
            },
        ];
        assert_eq!(values, [Ok(1), Ok(2), Ok(3)]);
    }

    fn a_body_is_any_expression() {
        let (send, receive) = bounded(1);
        let doubled;
        select! {
            send(send, 2,) -> sent => match sent {
                Ok(()) => select! { recv(receive) -> n => doubled = { n }.unwrap() * 2 },
                Err(_) => unreachable!(),
            },
            default => unreachable!(),
        }
        assert_eq!(select! { recv(holding(1)) -> _ => { doubled } + 1, default => 0 }, 5);
    }

    fn arms_borrow_the_owner_of_their_channels() {
        let ((send, inbox), (outbox, sent)) = (unbounded(), unbounded());
        let mut server = Server { inbox, outbox, term: 0 };
        assert_eq!(server.receive(), Ok(2));
        send.send(10).unwrap();
        assert_eq!((server.receive(), sent.recv()), (Ok(12), Ok(11)));
    }

    fn only_the_chosen_arm_moves_its_message() {
        let (full, _receiver) = bounded(0);
        let (open, receive) = unbounded();
        let message = String::from("once");
        select! {
            send(full, message) -> _ => unreachable!(),
            send(open, message) -> sent => sent.unwrap(),
            default => drop(message),
        }
        assert_eq!(receive.recv().unwrap(), "once");
    }

    fn an_arm_can_close_the_channels() {
        let (send, receive) = unbounded();
        select! {
            send(send, 1) -> _ => {
                drop(send);
                assert_eq!(receive.iter().sum::<u32>(), 1);
            }
            default => unreachable!(),
        }
    }

    fn arms_leave_loops() {
        let (send, receive) = bounded(0);
        thread::spawn(move || (1..=4).try_for_each(|n| send.send(n)));
        let mut odd = 0;
        'serve: loop {
            select! {
                recv(receive) -> n => match n {
                    Ok(n) if n % 2 == 0 => continue,
                    Ok(n) => odd += n,
                    Err(RecvError) => break 'serve,
                },
                default(MS) => {}
            }
            assert!(odd < 5);
        }
        assert_eq!(odd, 4);
    }

    fn a_biased_select_takes_the_first_ready_arm() {
        let (now, empty) = (Duration::ZERO, never::<u32>());
        for _ in 0..10 {
            let firsts = [
                select_biased! { recv(empty) -> _ => 0, recv(holding(1)) -> _ => 1, recv(holding(0)) -> _ => 0 },
                select_biased! { recv(holding(1)) -> _ => 1, recv(after(now)) -> _ => 0, default => 0 },
                select_biased! { recv(after(now)) -> _ => 1, recv(holding(0)) -> _ => 0, default(LONG) => 0 },
            ];
            assert_eq!(firsts, [1; 3]);
        }
        let list = [never(), holding(1), holding(2)];
        let mut select = Select::new_biased();
        list.iter().for_each(|receiver| _ = select.recv(receiver));
        let chosen = select.select();
        assert_eq!((chosen.index(), chosen.recv(&list[1])), (1, Ok(1)));
    }
}
