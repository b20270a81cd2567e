//! The receiving end of a channel. One `Receiver` type serves queues, rendezvous channels, timers, and the real
//! channels that are used outside the simulator.

use std::fmt;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::Arc;
use std::time::Duration;

use super::os_threads::park;
use super::parcel::Typed;
use super::queue::{Queue, Slots as _};
use super::real::RealReceiver;
use super::rendezvous::Rendezvous;
use super::select::Select;
use super::timer::Ticks;
use super::waiter::Side;
use super::{RecvError, RecvTimeoutError, TryRecvError};
use crate::debugger;
use crate::dying;
use crate::mode::is_real_time;
use crate::node::LiveTask;
use crate::stall;
use crate::task::{self, Woken};
use crate::time::Instant;

/// The receiving side of a channel. It can be cloned, and each message goes to only one of the clones.
pub struct Receiver<T> {
    pub(super) source: Source<T>,
}

pub(super) enum Source<T> {
    Queue(Arc<Queue<T>>),
    Rendezvous(Typed<Arc<Rendezvous>, T>),
    Real(Typed<RealReceiver, T>),
    /// A timer, and a function that converts its ticks to `T`. Here `T` is always [`Instant`], so the function is the
    /// identity.
    Timer(Arc<Ticks>, fn(Instant) -> T),
    Never,
}

impl<T> Receiver<T> {
    /// Receives a message, blocking until one is available.
    ///
    /// # Errors
    ///
    /// Returns [`RecvError`] if the channel is empty and disconnected.
    #[track_caller]
    pub fn recv(&self) -> Result<T, RecvError> {
        self.recv_until(None).map_err(|_| RecvError)
    }

    /// Receives a message if there is one, without blocking.
    ///
    /// # Errors
    ///
    /// Returns [`TryRecvError`] if the channel is empty.
    #[track_caller]
    pub fn try_recv(&self) -> Result<T, TryRecvError> {
        task::preemption_point();
        // To a dying destructor, the senders are frozen and not gone.
        stall::after(self.try_take())
            .map_err(|error| if dying::must_stop() { TryRecvError::Empty } else { error })
    }

    /// Receives a message, blocking for at most `timeout`.
    ///
    /// # Errors
    ///
    /// Returns [`RecvTimeoutError`] if no message arrives in time, or if the channel is empty and disconnected.
    #[track_caller]
    pub fn recv_timeout(&self, timeout: Duration) -> Result<T, RecvTimeoutError> {
        self.recv_until(Some(Instant::now() + timeout))
    }

    /// Receives a message, blocking until `deadline` at the latest.
    ///
    /// # Errors
    ///
    /// Returns [`RecvTimeoutError`] if no message arrives in time, or if the channel is empty and disconnected.
    #[track_caller]
    pub fn recv_deadline(&self, deadline: Instant) -> Result<T, RecvTimeoutError> {
        self.recv_until(Some(deadline))
    }

    #[track_caller]
    fn recv_until(&self, deadline: Option<Instant>) -> Result<T, RecvTimeoutError> {
        task::preemption_point();
        let received = stall::after(self.take(deadline));
        debugger::point();
        received.inspect_err(|_| dying::stop())
    }

    #[inline]
    #[track_caller]
    fn take(&self, deadline: Option<Instant>) -> Result<T, RecvTimeoutError> {
        if let Source::Real(receive) = &self.source {
            return receive.recv(deadline);
        }
        if let Source::Rendezvous(channel) = &self.source {
            return channel.recv(deadline);
        }
        if matches!(self.source, Source::Timer(..) | Source::Never) && is_real_time() {
            return self.recv_real_tick(deadline);
        }
        let mut late = false;
        loop {
            match self.try_take() {
                Ok(message) => return Ok(message),
                Err(TryRecvError::Disconnected) => return Err(RecvTimeoutError::Disconnected),
                Err(TryRecvError::Empty) if late => return Err(RecvTimeoutError::Timeout),
                Err(TryRecvError::Empty) => {}
            }
            match self.wait(deadline) {
                Woken::Notified => {}
                Woken::TimedOut => late = deadline.is_some_and(|limit| limit <= Instant::now()),
                Woken::Refused => return Err(RecvTimeoutError::Disconnected),
            }
        }
    }

    /// Waits for a timer in real time. This uses a [`Select`], because no other kind of real-time wait wakes up when the
    /// timer is reset.
    fn recv_real_tick(&self, deadline: Option<Instant>) -> Result<T, RecvTimeoutError> {
        let mut select = Select::new();
        select.recv(self);
        match select.select_real(deadline) {
            Some(chosen) => Ok(chosen.recv(self)?),
            None => Err(RecvTimeoutError::Timeout),
        }
    }

    #[track_caller]
    fn wait(&self, deadline: Option<Instant>) -> Woken {
        let (key, until) = match &self.source {
            Source::Queue(queue) => (Some(queue.key(Side::Receiving)), deadline),
            Source::Timer(ticks, _) => {
                (ticks.wait_key(), ticks.due().into_iter().chain(deadline).min())
            }
            _ => (None, deadline),
        };
        park(LiveTask::MESSAGE, key.as_slice(), until)
    }

    #[track_caller]
    pub(super) fn try_take(&self) -> Result<T, TryRecvError> {
        match &self.source {
            Source::Queue(queue) => queue.take(),
            Source::Rendezvous(channel) => channel.try_recv(),
            Source::Real(receive) => receive.try_recv(),
            Source::Timer(timer, convert) => {
                timer.try_take().map(convert).ok_or(TryRecvError::Empty)
            }
            Source::Never => Err(TryRecvError::Empty),
        }
    }

    /// Returns the number of messages in the channel.
    #[track_caller]
    pub fn len(&self) -> usize {
        stall::after_nonblocking(match &self.source {
            Source::Queue(queue) => queue.len(),
            Source::Real(receive) => receive.end.len(),
            Source::Timer(ticks, _) => usize::from(ticks.is_due()),
            Source::Rendezvous(_) | Source::Never => 0,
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

    /// Returns the capacity of the channel; `None` if it is unbounded. A timer has capacity 1.
    pub fn capacity(&self) -> Option<usize> {
        match &self.source {
            Source::Queue(queue) => queue.capacity(),
            Source::Real(receive) => receive.end.capacity(),
            Source::Timer(..) => Some(1),
            Source::Rendezvous(_) | Source::Never => Some(0),
        }
    }

    /// Returns `true` if both receivers belong to the same channel.
    pub fn same_channel(&self, other: &Receiver<T>) -> bool {
        match (&self.source, &other.source) {
            (Source::Queue(a), Source::Queue(b)) => Arc::ptr_eq(a, b),
            (Source::Rendezvous(a), Source::Rendezvous(b)) => Arc::ptr_eq(&a.end, &b.end),
            (Source::Real(a), Source::Real(b)) => a.end.same_channel(&b.end),
            (Source::Timer(a, _), Source::Timer(b, _)) => Arc::ptr_eq(a, b),
            (Source::Never, Source::Never) => true,
            _ => false,
        }
    }
}

impl<T> Clone for Receiver<T> {
    fn clone(&self) -> Self {
        let source = match &self.source {
            Source::Queue(queue) => {
                queue.add_receiver();
                Source::Queue(queue.clone())
            }
            Source::Rendezvous(channel) => {
                channel.end.add_end(Side::Receiving);
                Source::Rendezvous(channel.clone())
            }
            Source::Real(receive) => Source::Real(receive.clone()),
            Source::Timer(timer, convert) => Source::Timer(timer.clone(), *convert),
            Source::Never => Source::Never,
        };
        Receiver { source }
    }
}

impl<T> Drop for Receiver<T> {
    fn drop(&mut self) {
        match &self.source {
            Source::Queue(queue) => {
                stall::around_close(|| queue.ends(Side::Receiving) == 1, || queue.drop_receiver());
            }
            Source::Rendezvous(channel) => channel.end.drop_end(Side::Receiving),
            Source::Real(_) | Source::Timer(..) | Source::Never => {}
        }
    }
}

impl<T> UnwindSafe for Receiver<T> {}

impl<T> RefUnwindSafe for Receiver<T> {}

impl<T> fmt::Debug for Receiver<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad("Receiver { .. }")
    }
}
