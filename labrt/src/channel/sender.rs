//! The sending end of a channel. `Sender` provides one API for queues, rendezvous channels and real channels.

use std::cell::Cell;
use std::fmt;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::Arc;
use std::time::Duration;

use super::os_threads::park;
use super::parcel::Typed;
use super::queue::{Queue, Slots as _};
use super::real::RealSender;
use super::rendezvous::Rendezvous;
use super::waiter::Side;
use super::{SendError, SendTimeoutError, TrySendError};
use crate::debugger;
use crate::dying;
use crate::mode::{Mode, mode};
use crate::stall;
use crate::task::{self, Woken};
use crate::time::Instant;

/// The sending side of a channel. It can be cloned; dropping the last clone disconnects the channel.
pub struct Sender<T> {
    pub(super) target: Target<T>,
}

pub(super) enum Target<T> {
    Queue(Arc<Queue<T>>),
    Rendezvous(Typed<Arc<Rendezvous>, T>),
    Real(Typed<RealSender, T>),
}

impl<T> Sender<T> {
    /// Sends a message, blocking while the channel is full.
    ///
    /// # Errors
    ///
    /// Returns a [`SendError`] containing the message if the channel is disconnected.
    #[track_caller]
    pub fn send(&self, message: T) -> Result<(), SendError<T>> {
        self.send_until(message, None).map_err(|e| SendError(e.into_inner()))
    }

    /// Sends a message if there is room, without blocking.
    ///
    /// # Errors
    ///
    /// Returns a [`TrySendError`] containing the message if the channel is full or disconnected.
    #[track_caller]
    pub fn try_send(&self, message: T) -> Result<(), TrySendError<T>> {
        task::preemption_point();
        let sent = stall::after(self.try_put(message));
        // Failure reports quote this line. A message without contents is a wake-up call, which is dropped by design.
        if size_of::<T>() > 0 && matches!(sent, Err(TrySendError::Full(_))) {
            let at = std::panic::Location::caller();
            tracing::debug!(target: "channel full", "try_send fails at {}:{}: the channel has no room", at.file(), at.line());
        }
        unless_dying(sent)
    }

    pub(super) fn try_put(&self, message: T) -> Result<(), TrySendError<T>> {
        match &self.target {
            Target::Queue(queue) => queue.try_put(message),
            Target::Rendezvous(channel) => channel.try_send(message),
            Target::Real(send) => send.try_send(message),
        }
    }

    /// Sends a message, blocking for at most `timeout`.
    ///
    /// # Errors
    ///
    /// Returns a [`SendTimeoutError`] containing the message if the channel is still full after `timeout`, or is
    /// disconnected.
    #[track_caller]
    pub fn send_timeout(&self, message: T, timeout: Duration) -> Result<(), SendTimeoutError<T>> {
        self.send_until(message, Some(Instant::now() + timeout))
    }

    /// Sends a message, blocking until `deadline` at the latest.
    ///
    /// # Errors
    ///
    /// Returns a [`SendTimeoutError`] containing the message if the channel is still full at `deadline`, or is
    /// disconnected.
    #[track_caller]
    pub fn send_deadline(&self, message: T, deadline: Instant) -> Result<(), SendTimeoutError<T>> {
        self.send_until(message, Some(deadline))
    }

    #[track_caller]
    fn send_until(&self, message: T, deadline: Option<Instant>) -> Result<(), SendTimeoutError<T>> {
        task::preemption_point();
        let sent = stall::after(self.put(message, deadline));
        debugger::point();
        unless_dying(sent)
    }

    #[inline]
    #[track_caller]
    fn put(&self, mut message: T, deadline: Option<Instant>) -> Result<(), SendTimeoutError<T>> {
        let queue = match &self.target {
            Target::Rendezvous(channel) => return channel.send(message, deadline),
            Target::Queue(queue) => queue,
            Target::Real(send) => return send.send(message, deadline),
        };
        let mut late = false;
        loop {
            match queue.try_put(message) {
                Ok(()) => return Ok(()),
                Err(TrySendError::Disconnected(lost)) => {
                    return Err(SendTimeoutError::Disconnected(lost));
                }
                Err(TrySendError::Full(back)) if late => {
                    return Err(SendTimeoutError::Timeout(back));
                }
                Err(TrySendError::Full(back)) => message = back,
            }
            match park("room in a channel", &[queue.key(Side::Sending)], deadline) {
                Woken::Notified => {}
                Woken::TimedOut => late = true,
                Woken::Refused => return Err(SendTimeoutError::Disconnected(message)),
            }
        }
    }

    /// Returns the number of messages in the channel.
    #[track_caller]
    pub fn len(&self) -> usize {
        stall::after_nonblocking(match &self.target {
            Target::Queue(queue) => queue.len(),
            Target::Rendezvous(_) => 0,
            Target::Real(send) => send.end.len(),
        })
    }

    /// Returns `true` if the channel is empty.
    #[track_caller]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns `true` if the channel is full.
    #[track_caller]
    pub fn is_full(&self) -> bool {
        self.len() >= self.capacity().unwrap_or(usize::MAX)
    }

    /// Returns the capacity of the channel; `None` if it is unbounded.
    pub fn capacity(&self) -> Option<usize> {
        match &self.target {
            Target::Queue(queue) => queue.capacity(),
            Target::Rendezvous(_) => Some(0),
            Target::Real(send) => send.end.capacity(),
        }
    }

    /// Returns `true` if both senders belong to the same channel.
    pub fn same_channel(&self, other: &Sender<T>) -> bool {
        match (&self.target, &other.target) {
            (Target::Queue(a), Target::Queue(b)) => Arc::ptr_eq(a, b),
            (Target::Rendezvous(a), Target::Rendezvous(b)) => Arc::ptr_eq(&a.end, &b.end),
            (Target::Real(a), Target::Real(b)) => a.end.same_channel(&b.end),
            _ => false,
        }
    }
}

thread_local! {
    /// Stops a destructor that sends until it gets an error. In a simulation, the limit on calls does that.
    static HIDDEN_FAILURES: Cell<u32> = const { Cell::new(0) };
}

/// Hides a failed send from a [dying](crate::dying) destructor. To it, the receiver is frozen and has yet to react.
#[inline]
pub(super) fn unless_dying<E>(sent: Result<(), E>) -> Result<(), E> {
    if sent.is_ok() || !dying::is_dying() && !task::is_killed() {
        return sent;
    }
    if mode() == Mode::Real && HIDDEN_FAILURES.replace(HIDDEN_FAILURES.get() + 1) > 1000 {
        dying::stop();
    }
    Ok(())
}

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Self {
        let target = match &self.target {
            Target::Queue(queue) => {
                queue.add_sender();
                Target::Queue(queue.clone())
            }
            Target::Rendezvous(channel) => {
                channel.end.add_end(Side::Sending);
                Target::Rendezvous(channel.clone())
            }
            Target::Real(send) => Target::Real(send.clone()),
        };
        Sender { target }
    }
}

impl<T> Drop for Sender<T> {
    fn drop(&mut self) {
        match &self.target {
            Target::Queue(queue) => {
                stall::around_close(|| queue.ends(Side::Sending) == 1, || queue.drop_sender());
            }
            Target::Rendezvous(channel) => channel.end.drop_end(Side::Sending),
            Target::Real(_) => {}
        }
    }
}

impl<T> UnwindSafe for Sender<T> {}

impl<T> RefUnwindSafe for Sender<T> {}

impl<T> fmt::Debug for Sender<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad("Sender { .. }")
    }
}
