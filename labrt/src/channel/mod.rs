//! Multi-producer, multi-consumer channels, with an API modelled on `crossbeam_channel`, including [`select!`].
//!
//! ```
//! # labrt::sim::run(labrt::sim::Config::with_seed(1), || {
//! use labrt::{channel, thread};
//!
//! let (send, receive) = channel::bounded(1);
//! for worker in 0..3 {
//!     let send = send.clone();
//!     thread::spawn(move || send.send(worker));
//! }
//! drop(send); // so the iteration ends when all workers have sent
//! assert_eq!(receive.iter().sum::<i32>(), 3);
//! # }).result.unwrap();
//! ```
//!
//! # Differences from `crossbeam_channel`
//!
//! Only the most common operations are provided. For example, there is no `Select::ready`.
//! Channels work only during a run, their messages must be `Send + 'static`, and [`tick`] rejects a period of zero.
//!
//! On the real engine, compute a `send` arm's message before the [`select!`] if the computation takes a lock or blocks.
//! Otherwise the task's node may be killed during the computation. The task then unwinds inside the `select!`, and
//! `crossbeam_channel` aborts the process.
//!
//! The remaining differences apply only in a simulation:
//!
//! - The seed decides which of several blocked tasks is woken. In `crossbeam_channel`, it is the task that has waited
//!   longest.
//! - On a channel of capacity 0, [`Sender::send`] returns only after the receiving task has run, so that the message
//!   is not lost if that task is killed first. In `crossbeam_channel`, it returns once it has found a receiver.
//! - A [`SelectedOperation`] does not reserve the message that it is about to receive, so complete it immediately, as
//!   [`select!`] does. Unlike in `crossbeam_channel`, dropping the operation or completing it on another channel does
//!   not panic.

mod parcel;
mod queue;
mod real;
mod receiver;
mod rendezvous;
mod select;
mod select_macro;
mod sender;
pub(crate) mod tap;
pub(crate) mod timer;
mod waiter;

use std::convert::identity;
use std::sync::Arc;
use std::time::Duration;

pub use crate::{select, select_biased};
pub use crossbeam_channel::{
    RecvError, RecvTimeoutError, SelectTimeoutError, SendError, SendTimeoutError, TryRecvError,
    TrySelectError, TrySendError,
};
pub use receiver::{Iter, Receiver};
pub use select::{Select, SelectedOperation};
pub use sender::Sender;

use crate::mode::{Mode, mode};
use crate::time::Instant;
use parcel::Typed;
use queue::Queue;
use receiver::Source;
use rendezvous::Rendezvous;
use sender::Target;
use timer::Ticks;

/// Creates a channel of unbounded capacity: sending never blocks.
pub fn unbounded<T: Send + 'static>() -> (Sender<T>, Receiver<T>) {
    ends(None)
}

/// Creates a channel of bounded capacity: sending blocks while the channel holds `capacity` messages.
///
/// With capacity 0, a send blocks until a receiver has taken the message.
///
/// ```
/// # labrt::sim::run(labrt::sim::Config::with_seed(1), || {
/// use labrt::channel::{TrySendError, bounded};
///
/// let (send, receive) = bounded(1);
/// send.send(1).unwrap();
/// assert_eq!(send.try_send(2), Err(TrySendError::Full(2)));
/// assert_eq!(receive.recv(), Ok(1));
/// # }).result.unwrap();
/// ```
pub fn bounded<T: Send + 'static>(capacity: usize) -> (Sender<T>, Receiver<T>) {
    ends(Some(capacity))
}

/// Creates a receiver that delivers a single message after `delay`. The message is the time when it was due.
///
/// For a timer that can be reset and stopped, see [`Timer`](crate::time::Timer).
///
/// ```
/// # labrt::sim::run(labrt::sim::Config::with_seed(1), || {
/// use labrt::channel::{after, never, select};
/// use std::time::Duration;
///
/// let replies = never::<u32>();
/// let timeout = after(Duration::from_millis(100));
/// select! {
///     recv(replies) -> _ => unreachable!(),
///     recv(timeout) -> _ => println!("no reply"),
/// }
/// # }).result.unwrap();
/// ```
#[track_caller]
pub fn after(delay: Duration) -> Receiver<Instant> {
    at(Instant::now() + delay)
}

/// Like [`after`], but delivers its message at the given time.
pub fn at(when: Instant) -> Receiver<Instant> {
    Receiver { source: Source::Timer(Arc::new(Ticks::fixed(when, None)), identity) }
}

/// Creates a receiver that delivers a tick every `period`. Each tick's value is the time when it was due.
///
/// Missed ticks do not queue up. If a tick is received late, the next one is due a full `period` after that
/// receive.
///
/// ```
/// # labrt::sim::run(labrt::sim::Config::with_seed(1), || {
/// use labrt::{channel::tick, time::Instant};
/// use std::time::Duration;
///
/// let (start, second) = (Instant::now(), Duration::from_secs(1));
/// let ticker = tick(second);
/// assert_eq!(ticker.recv(), Ok(start + second));
/// assert_eq!(ticker.recv().map(|at| at >= start + 2 * second), Ok(true));
/// # }).result.unwrap();
/// ```
///
/// # Panics
///
/// Panics if `period` is zero.
#[track_caller]
pub fn tick(period: Duration) -> Receiver<Instant> {
    timer::assert_is_period(period);
    Receiver {
        source: Source::Timer(
            Arc::new(Ticks::fixed(Instant::now() + period, Some(period))),
            identity,
        ),
    }
}

/// Creates a receiver that never delivers messages.
pub fn never<T>() -> Receiver<T> {
    Receiver { source: Source::Never }
}

fn ends<T: Send + 'static>(capacity: Option<usize>) -> (Sender<T>, Receiver<T>) {
    if mode() == Mode::Real {
        let (send, receive) = real::channel(capacity);
        let (send, receive) = (Typed::new(send, None), Typed::new(receive, crate::real::tap()));
        return (Sender { target: Target::Real(send) }, Receiver { source: Source::Real(receive) });
    }
    if capacity == Some(0) {
        let meeting = Arc::new(Rendezvous::new());
        let target = Target::Rendezvous(Typed::new(Arc::clone(&meeting), None));
        let source = Source::Rendezvous(Typed::new(meeting, tap::of()));
        return (Sender { target }, Receiver { source });
    }
    let queue = Arc::new(Queue::new(capacity, tap::of()));
    (Sender { target: Target::Queue(queue.clone()) }, Receiver { source: Source::Queue(queue) })
}
