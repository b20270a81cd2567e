//! Multi-producer, multi-consumer channels, with the whole API of `crossbeam_channel` 0.5, including [`select!`].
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
//! # Outside a run
//!
//! Channels and timers also work outside a run, in real time. A channel that is created there can be moved into a
//! simulation, and used again when the run is over, for example to collect results.
//!
//! # Differences from `crossbeam_channel`
//!
//! In a simulation:
//!
//! - The seed decides which of several blocked tasks is woken. In `crossbeam_channel`, it is the task that has waited
//!   longest.
//! - On a channel of capacity 0, [`Sender::send`] returns only after the receiving task has run, so that the message
//!   is not lost if that task is killed first. In `crossbeam_channel`, it returns once it has found a receiver.
//! - A [`SelectedOperation`] does not reserve the message that it is about to receive, so complete it immediately, as
//!   [`select!`] does. Unlike in `crossbeam_channel`, dropping the operation or completing it on another channel does
//!   not panic.
//!
//! The same holds outside a run, except that any blocked thread may be woken, and that the message is reserved.
//!
//! On the real engine:
//!
//! - Compute a `send` arm's message before the [`select!`] if the computation takes a lock or blocks. Otherwise the
//!   task's node may be killed during the computation. The task then unwinds inside the `select!`, and
//!   `crossbeam_channel` aborts the process.
//! - A `select!` panics if only some of its channels were created on the real engine.

mod iter;
mod os_threads;
mod parcel;
mod queue;
mod real;
mod receiver;
mod rendezvous;
mod select;
mod sender;
pub(crate) mod tap;
pub(crate) mod timer;
mod waiter;

use std::convert::identity;
use std::sync::Arc;
use std::time::Duration;

pub use crate::{select, select_biased};
pub use crossbeam_channel::{
    ReadyTimeoutError, RecvError, RecvTimeoutError, SelectTimeoutError, SendError,
    SendTimeoutError, TryReadyError, TryRecvError, TrySelectError, TrySendError,
};
pub use iter::{IntoIter, Iter, TryIter};
pub use receiver::Receiver;
pub use select::{Select, SelectedOperation};
pub use sender::Sender;

use crate::mode::{Mode, mode};
use crate::time::Instant;
use parcel::typed;
use queue::{Leftovers, Queue};
use receiver::Source;
use rendezvous::Rendezvous;
use sender::Target;
use timer::Ticks;

/// Creates a channel of unbounded capacity: sending never blocks.
pub fn unbounded<T>() -> (Sender<T>, Receiver<T>) {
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
pub fn bounded<T>(capacity: usize) -> (Sender<T>, Receiver<T>) {
    ends(Some(capacity))
}

/// Like [`bounded`], but the last receiver drops the remaining messages, as in `std::sync::mpsc::sync_channel`.
#[doc(hidden)]
pub fn bounded_like_std<T>(capacity: usize) -> (Sender<T>, Receiver<T>) {
    // Even the real engine uses a queue, because `crossbeam_channel` would keep the messages.
    if capacity == 0 { bounded(0) } else { queue(Some(capacity), Leftovers::DropWithReceivers) }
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
#[track_caller]
pub fn tick(period: Duration) -> Receiver<Instant> {
    Receiver {
        source: Source::Timer(
            Arc::new(Ticks::fixed(Instant::now() + period, Some(period))),
            identity,
        ),
    }
}

/// Creates a receiver that never delivers messages.
pub const fn never<T>() -> Receiver<T> {
    Receiver { source: Source::Never }
}

fn ends<T>(capacity: Option<usize>) -> (Sender<T>, Receiver<T>) {
    if mode() == Mode::Real {
        let (send, receive) = typed(real::channel(capacity));
        return (Sender { target: Target::Real(send) }, Receiver { source: Source::Real(receive) });
    }
    match capacity {
        None => queue(capacity, Leftovers::DropWithReceivers),
        Some(1..) => queue(capacity, Leftovers::DropWithQueue),
        Some(0) => {
            let (send, receive) = typed(Rendezvous::ends());
            let (target, source) = (Target::Rendezvous(send), Source::Rendezvous(receive));
            (Sender { target }, Receiver { source })
        }
    }
}

fn queue<T>(capacity: Option<usize>, leftovers: Leftovers) -> (Sender<T>, Receiver<T>) {
    let queue = Arc::new(Queue::new(capacity, leftovers));
    (Sender { target: Target::Queue(queue.clone()) }, Receiver { source: Source::Queue(queue) })
}
