//! The queue behind a simulated channel of capacity 1 or more.
//!
//! It uses a plain `parking_lot` lock, which is never held while a task waits.

use std::collections::VecDeque;
use std::mem;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use parking_lot::Mutex;

use super::tap::Tap;
use super::waiter::Side;
use super::{TryRecvError, TrySendError};
use crate::kernel::{self, Key, Kind};
use crate::live::Live;

pub(super) struct Queue<T> {
    /// The maximum number of queued messages, or `None` if the channel is unbounded.
    capacity: Option<usize>,
    state: Mutex<State<T>>,
    /// The number of slots currently held by [`Reservation`]s. They count against the capacity.
    reserved: AtomicUsize,
    tap: Option<Tap<T>>,
    _live: Live,
}

struct State<T> {
    messages: VecDeque<T>,
    senders: usize,
    receivers: usize,
}

impl<T> Queue<T> {
    pub(super) fn new(capacity: Option<usize>, tap: Option<Tap<T>>) -> Self {
        let state = State { messages: VecDeque::new(), senders: 1, receivers: 1 };
        let live = Live::new();
        live.note();
        Queue {
            capacity,
            state: Mutex::new(state),
            reserved: AtomicUsize::new(0),
            tap,
            _live: live,
        }
    }

    pub(super) fn capacity(&self) -> Option<usize> {
        self.capacity
    }

    pub(super) fn len(&self) -> usize {
        self.state.lock().messages.len()
    }

    pub(super) fn take(&self) -> Result<T, TryRecvError> {
        let mut state = self.state.lock();
        let Some(message) = state.messages.pop_front() else {
            let is_open = state.senders > 0;
            return Err(if is_open { TryRecvError::Empty } else { TryRecvError::Disconnected });
        };
        drop(state);
        if self.capacity.is_some() {
            kernel::wake_one(self.send_key());
        }
        if let Some(tap) = &self.tap {
            tap(&message);
        }
        Ok(message)
    }

    pub(super) fn try_put(&self, message: T) -> Result<(), TrySendError<T>> {
        let mut state = self.state.lock();
        if state.receivers == 0 {
            return Err(TrySendError::Disconnected(message));
        }
        if !self.has_room(&state) {
            return Err(TrySendError::Full(message));
        }
        state.messages.push_back(message);
        drop(state);
        kernel::wake_one(self.receive_key());
        Ok(())
    }

    pub(super) fn can_take(&self) -> bool {
        let state = self.state.lock();
        !state.messages.is_empty() || state.senders == 0
    }

    pub(super) fn can_put(&self) -> bool {
        let state = self.state.lock();
        state.receivers == 0 || self.has_room(&state)
    }

    fn has_room(&self, state: &State<T>) -> bool {
        self.capacity
            .is_none_or(|capacity| state.messages.len() + self.reserved.load(Relaxed) < capacity)
    }

    /// Reserves room for one message. Returns `None` if the queue is unbounded.
    pub(super) fn reserve(&self) -> Option<Reservation<'_>> {
        self.capacity?;
        self.reserved.fetch_add(1, Relaxed);
        Some(Reservation { reserved: &self.reserved, send_key: self.send_key() })
    }

    /// Returns the number of live senders or receivers.
    pub(super) fn ends(&self, side: Side) -> usize {
        let state = self.state.lock();
        if side == Side::Sending { state.senders } else { state.receivers }
    }

    pub(super) fn add_sender(&self) {
        self.state.lock().senders += 1;
    }

    pub(super) fn add_receiver(&self) {
        self.state.lock().receivers += 1;
    }

    pub(super) fn drop_sender(&self) {
        let mut state = self.state.lock();
        state.senders -= 1;
        if state.senders == 0 {
            drop(state);
            kernel::wake_all(self.receive_key());
        }
    }

    pub(super) fn drop_receiver(&self) {
        let mut state = self.state.lock();
        state.receivers -= 1;
        if state.receivers == 0 {
            // As in `crossbeam_channel`, a bounded channel keeps its messages until its senders are gone too.
            let lost = self.capacity.is_none().then(|| mem::take(&mut state.messages));
            drop(state);
            kernel::wake_all(self.send_key());
            drop(lost); // after unlocking, because a message's destructor may use this channel
        }
    }

    pub(super) fn receive_key(&self) -> Key {
        Key::of(&raw const self.state, Kind::Receive)
    }

    pub(super) fn send_key(&self) -> Key {
        Key::of(&raw const self.state, Kind::Send)
    }
}

/// A slot reserved for a `send` arm that a `select!` has chosen.
///
/// The arm's message is computed only after the choice, and other senders may run in the meantime. If they could fill
/// the queue, even a `select!` with a `default` arm would block.
#[derive(Debug)]
pub(super) struct Reservation<'q> {
    reserved: &'q AtomicUsize,
    send_key: Key,
}

impl Reservation<'_> {
    /// Consumes the reservation just before the caller fills its slot. Unlike dropping the reservation, this does not
    /// wake other senders.
    pub(super) fn redeem(self) {
        self.reserved.fetch_sub(1, Relaxed);
        mem::forget(self);
    }
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        self.reserved.fetch_sub(1, Relaxed);
        kernel::wake_all(self.send_key);
    }
}
