//! A channel that carries a single value, such as an RPC reply or the result of a task.

use std::mem;
use std::panic::Location;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use crate::debugger;
use crate::dying::{self, Heir};
use crate::kernel::{self, TaskRef};
use crate::mode::{Mode, mode};
use crate::node::LiveTask;
use crate::real::{self, Never};
use crate::task::{Unwinding, Woken, or_unwind, try_park};

/// Creates a channel for a single value.
pub fn channel<T: Send>() -> (Sender<T>, Receiver<T>) {
    let (end, ended) = (mode() == Mode::Real).then(|| crossbeam_channel::bounded(0)).unzip();
    let slot =
        Arc::new(Mutex::new(Slot { value: None, is_closed: false, waiter: None, _end: end }));
    (Sender { slot: Some(slot.clone()) }, Receiver { slot, ended })
}

/// The sending side of the channel. If it is dropped without sending, the receiver gets `None`.
#[derive(Debug)]
pub struct Sender<T> {
    /// The state shared with the receiver, or `None` once the value has been sent.
    slot: Option<Arc<Mutex<Slot<T>>>>,
}

/// The receiving side of the channel.
#[derive(Debug)]
pub struct Receiver<T> {
    slot: Arc<Mutex<Slot<T>>>,
    ended: Option<crossbeam_channel::Receiver<Never>>,
}

#[derive(Debug)]
struct Slot<T> {
    value: Option<T>,
    /// `true` once the value has been sent or the sender has been dropped.
    is_closed: bool,
    waiter: Option<TaskRef>,
    /// On real threads, the receiver blocks on this channel until it is disconnected. `None` in a simulation.
    _end: Option<crossbeam_channel::Sender<Never>>,
}

/// Stores the value, if there is one, and wakes the waiting task.
#[inline]
fn close<T>(slot: &Mutex<Slot<T>>, value: Option<T>) {
    let closed = Slot { value, is_closed: true, waiter: None, _end: None };
    let open = mem::replace(&mut *slot.lock(), closed);
    if let Some(waiter) = open.waiter {
        kernel::try_with(|kernel| kernel.wake(waiter, false));
    }
}

impl<T: Send> Heir for Mutex<Slot<T>> {
    fn release(self: Arc<Self>) {
        close(&self, None);
    }
}

impl<T: Send + 'static> Sender<T> {
    /// Makes the receiver get `None` if the running task is abandoned.
    pub(crate) fn close_if_abandoned(&self) {
        self.slot.iter().for_each(|slot| dying::name_heir(Arc::<Mutex<_>>::downgrade(slot)));
    }
}

impl<T> Sender<T> {
    /// Sends the value, or drops it if the receiver is gone. This never blocks, so it may be called from an event (a
    /// closure that the scheduler runs outside any task).
    pub fn send(mut self, value: T) {
        self.close(Some(value));
    }

    #[inline]
    fn close(&mut self, value: Option<T>) {
        if let Some(slot) = self.slot.take() {
            close(&slot, value);
        }
    }
}

impl<T> Drop for Sender<T> {
    fn drop(&mut self) {
        self.close(None);
    }
}

impl<T> Receiver<T> {
    /// Returns `true` if the value has been sent, or the sender has been dropped.
    pub(crate) fn is_closed(&self) -> bool {
        self.slot.lock().is_closed
    }

    pub(crate) fn has_value(&self) -> bool {
        self.slot.lock().value.is_some()
    }

    /// Blocks a task of the real engine, even a killed one, for at most `timeout`. Returns `true` if the channel is closed.
    pub(crate) fn block_thread(&self, timeout: Duration) -> bool {
        let ended = self.ended.as_ref().expect("a channel of the real engine");
        ended.recv_timeout(timeout).is_err_and(|error| error.is_disconnected())
    }

    /// Blocks until the value is sent, and returns it. Returns `None` if the sender is dropped first.
    ///
    /// Any locks that the task holds while it waits are reported in
    /// [`Summary::locked_calls`](crate::sim::Summary::locked_calls), because the sender might need them.
    #[inline(always)]
    #[track_caller]
    pub fn wait(self) -> Option<T> {
        or_unwind(self.into_reply())
    }

    /// Waits for the value. If the task is killed, returns an error and leaves the unwinding to the caller, because
    /// dropping the receiver on a normal return is cheaper than dropping it during an unwind.
    #[inline(never)]
    #[track_caller]
    fn into_reply(self) -> Result<Option<T>, Unwinding> {
        let location = Location::caller();
        let holds_a_lock =
            mode() == Mode::Simulated && kernel::with(|kernel| kernel.note_locks_held(location));
        let reply = self.try_wait_for(LiveTask::REPLY);
        if holds_a_lock && reply.is_ok() {
            kernel::with(|kernel| kernel.note_blocked_by_call(location));
        }
        if reply.is_ok() {
            debugger::point();
        }
        reply
    }

    /// Like [`wait`](Self::wait), but for waits other than RPCs. Reports describe the task as "waits for `what`".
    #[track_caller]
    pub(crate) fn wait_for(&self, what: &'static str) -> Option<T> {
        or_unwind(self.try_wait_for(what))
    }

    #[inline]
    #[track_caller]
    pub(crate) fn try_wait_for(&self, what: &'static str) -> Result<Option<T>, Unwinding> {
        let value = if let Some(ended) = &self.ended {
            real::wait_for_end(ended);
            self.slot.lock().value.take()
        } else {
            loop {
                let mut open = self.slot.lock();
                if open.is_closed {
                    break open.value.take();
                }
                open.waiter = kernel::with(|kernel| kernel.next_park_ref());
                drop(open);
                if try_park(what, &[], None)? == Woken::Refused {
                    break None;
                }
            }
        };
        if value.is_none() && dying::must_stop() { Err(Unwinding) } else { Ok(value) }
    }
}
