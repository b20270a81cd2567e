//! The queue behind a simulated channel of capacity 1 or more.
//!
//! It uses a plain `parking_lot` lock, which is never held while a task waits.

use std::collections::VecDeque;
use std::mem;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use parking_lot::{Mutex, MutexGuard};

use super::os_threads::{wake_all, wake_one};
use super::tap::Tap;
use super::waiter::Side;
use super::{TryRecvError, TrySendError};
use crate::kernel::Key;
use crate::live::Live;

pub(super) struct Queue<T> {
    /// The maximum number of queued messages, or `None` if the channel is unbounded.
    capacity: Option<usize>,
    state: Mutex<State<T>>,
    /// The number of [`Reservation`]s, indexed by [`Side`]. Other senders and receivers cannot use those slots.
    reserved: [AtomicUsize; 2],
    leftovers: Leftovers,
    tap: Option<Tap<T>>,
    live: Live,
}

struct State<T> {
    messages: VecDeque<T>,
    senders: usize,
    receivers: usize,
}

/// When a queue drops the messages that nobody has received.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Leftovers {
    /// When the last receiver is gone.
    DropWithReceivers,
    /// When the last sender is gone too.
    DropWithQueue,
}

/// The part of a queue that a `select!` uses, which is the same for all message types.
pub(super) trait Slots {
    fn capacity(&self) -> Option<usize>;
    /// Returns `true` if an operation on `side` would not block.
    fn is_ready(&self, side: Side) -> bool;
    /// Reserves room or a message for an operation on `side`. Returns `None` if the operation would block.
    fn reserve(&self, side: Side) -> Option<Reservation<'_>>;
    /// Returns the key that blocked operations on `side` wait on.
    fn key(&self, side: Side) -> Key;
}

impl<T> Slots for Queue<T> {
    fn capacity(&self) -> Option<usize> {
        self.capacity
    }

    fn is_ready(&self, side: Side) -> bool {
        self.can_proceed(&self.state.lock(), side)
    }

    fn reserve(&self, side: Side) -> Option<Reservation<'_>> {
        let state = self.state.lock();
        if !self.can_proceed(&state, side) {
            return None;
        }
        Some(Reservation::new(&self.reserved[side as usize], self.key(side)))
    }

    fn key(&self, side: Side) -> Key {
        Key::of(&raw const self.state, side.kind())
    }
}

impl<T> Queue<T> {
    pub(super) fn new(capacity: Option<usize>, leftovers: Leftovers) -> Self {
        let state = State { messages: VecDeque::new(), senders: 1, receivers: 1 };
        let live = Live::new();
        live.note();
        Queue {
            capacity,
            state: Mutex::new(state),
            reserved: [const { AtomicUsize::new(0) }; 2],
            leftovers,
            tap: Tap::find(),
            live,
        }
    }

    pub(super) fn len(&self) -> usize {
        self.state.lock().messages.len()
    }

    pub(super) fn take(&self) -> Result<T, TryRecvError> {
        self.take_locked(self.state.lock())
    }

    pub(super) fn take_reserved(&self, message: Reservation<'_>) -> Result<T, TryRecvError> {
        let state = self.state.lock();
        message.redeem();
        self.take_locked(state)
    }

    #[inline(always)]
    fn take_locked(&self, mut state: MutexGuard<'_, State<T>>) -> Result<T, TryRecvError> {
        let next = if self.has_message(&state) { state.messages.pop_front() } else { None };
        let Some(message) = next else {
            let is_open = state.senders > 0;
            return Err(if is_open { TryRecvError::Empty } else { TryRecvError::Disconnected });
        };
        drop(state);
        self.live.refuse_foreign_thread();
        if self.capacity.is_some() {
            wake_one(self.key(Side::Sending));
        }
        if let Some(tap) = &self.tap {
            tap.hear(&message);
        }
        Ok(message)
    }

    pub(super) fn try_put(&self, message: T) -> Result<(), TrySendError<T>> {
        self.put_locked(self.state.lock(), message)
    }

    pub(super) fn put_reserved(
        &self,
        message: T,
        room: Reservation<'_>,
    ) -> Result<(), TrySendError<T>> {
        let state = self.state.lock();
        room.redeem();
        self.put_locked(state, message)
    }

    #[inline(always)]
    fn put_locked(
        &self,
        mut state: MutexGuard<'_, State<T>>,
        message: T,
    ) -> Result<(), TrySendError<T>> {
        if state.receivers == 0 {
            return Err(TrySendError::Disconnected(message));
        }
        if !self.has_room(&state) {
            return Err(TrySendError::Full(message));
        }
        state.messages.push_back(message);
        drop(state);
        self.live.refuse_foreign_thread();
        wake_one(self.key(Side::Receiving));
        Ok(())
    }

    fn can_proceed(&self, state: &State<T>, side: Side) -> bool {
        match side {
            Side::Sending => state.receivers == 0 || self.has_room(state),
            Side::Receiving => state.senders == 0 || self.has_message(state),
        }
    }

    fn has_room(&self, state: &State<T>) -> bool {
        let reserved = &self.reserved[Side::Sending as usize];
        self.capacity
            .is_none_or(|capacity| state.messages.len() + reserved.load(Relaxed) < capacity)
    }

    #[inline(always)]
    fn has_message(&self, state: &State<T>) -> bool {
        state.messages.len() > self.reserved[Side::Receiving as usize].load(Relaxed)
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
            wake_all(self.key(Side::Receiving));
        }
    }

    pub(super) fn drop_receiver(&self) {
        let mut state = self.state.lock();
        state.receivers -= 1;
        if state.receivers == 0 {
            let discards = self.leftovers == Leftovers::DropWithReceivers;
            let lost = discards.then(|| mem::take(&mut state.messages));
            drop(state);
            wake_all(self.key(Side::Sending));
            drop(lost); // after unlocking, because a message's destructor may use this channel
        }
    }
}

/// A slot reserved for an operation that a `select!` has chosen: room for a send, or a message for a receive.
///
/// A `send` arm's message is computed only after the choice, and other senders may run in the meantime. If they could
/// fill the queue, even a `select!` with a `default` arm would block.
pub(super) struct Reservation<'q> {
    reserved: &'q AtomicUsize,
    key: Key,
}

impl<'q> Reservation<'q> {
    fn new(reserved: &'q AtomicUsize, key: Key) -> Self {
        reserved.fetch_add(1, Relaxed);
        Reservation { reserved, key }
    }

    /// Consumes the reservation just before the caller uses its slot. Unlike dropping the reservation, this wakes nobody.
    fn redeem(self) {
        self.reserved.fetch_sub(1, Relaxed);
        mem::forget(self);
    }
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        self.reserved.fetch_sub(1, Relaxed);
        wake_all(self.key);
    }
}
