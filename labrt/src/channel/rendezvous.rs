//! Channels of capacity 0, on which a send and a receive complete together.
//!
//! A task that has to wait leaves a [`Waiter`] on the channel, with a [`Packet`] for the message. A task
//! that arrives on the other side *claims* a waiter. From then on, the two are partners: the waiter can
//! neither time out nor be claimed by another task. A waiting sender has put its message into the packet; a
//! waiting receiver finds the message there when it wakes up.
//!
//! A `select!` waits on several channels with a single [`Claim`], so that only one of its arms can be claimed. A `send`
//! arm computes its message only after it has been chosen, so a packet can stay empty for a while after its waiter is
//! claimed. If either partner is killed during that window, the other retries.

use std::mem;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};

use super::os_threads::{choose, in_turn, needs_turn, park, wake_all};
use super::parcel::{Parcel, ReceiveParcel, SendParcel};
use super::waiter::{Claim, Content, Packet, Side, Waiter};
use super::{RecvTimeoutError, SendTimeoutError, TryRecvError, TrySendError};
use crate::kernel::Key;
use crate::live::Live;
use crate::node::LiveTask;
use crate::stall;
use crate::task::Woken;
use crate::time::Instant;

pub(super) struct Rendezvous {
    state: Mutex<State>,
    live: Live,
}

struct State {
    /// The number of live `Sender`s and `Receiver`s, indexed by [`Side`].
    ends: [usize; 2],
    /// The blocked operations in order of arrival, indexed by [`Side`].
    waiting: [Vec<Waiter>; 2],
    /// The operations that a `select!` has chosen but not yet completed. Each entry holds the claim that identifies the
    /// `select!`, and the waiter whose packet will carry the message.
    begun: Vec<(Arc<Claim>, Waiter)>,
    /// `true` if a `Select::ready` may be waiting for an operation to become ready, indexed by [`Side`].
    is_watched: [bool; 2],
    /// The packets of receives that were selected but never completed. A `Select` can move to a thread that must not drop
    /// the message, so the channel does that.
    abandoned: Vec<Arc<Packet>>,
}

impl State {
    /// Claims an unclaimed waiter on `side`, if there is one. Senders are claimed in order of arrival, whereas the
    /// scheduler chooses among receivers, and among the `send` arms of one `select!`.
    fn claim(&mut self, side: Side) -> Option<Waiter> {
        let mut free = self.waiting[side as usize].iter().filter(|waiter| waiter.is_free());
        let candidates = match side {
            Side::Receiving => free.clone().count(),
            Side::Sending => match &free.clone().next()?.claim {
                first if first.is_biased => 1,
                first => {
                    free.clone().take_while(|waiter| Arc::ptr_eq(&waiter.claim, first)).count()
                }
            },
        };
        let chosen = if candidates > 1 { choose(candidates) } else { 0 };
        let waiter = free.nth(chosen)?.clone();
        waiter.claim.set(Some(waiter.arm));
        Some(waiter)
    }
}

impl Rendezvous {
    fn needs_turn(&self) -> bool {
        self.live.refuse_foreign_thread();
        needs_turn()
    }

    /// Creates a channel, and returns it once for each side.
    pub(super) fn ends() -> (Arc<Self>, Arc<Self>) {
        let state = State {
            ends: [1, 1],
            waiting: [Vec::new(), Vec::new()],
            begun: Vec::new(),
            is_watched: [false; 2],
            abandoned: Vec::new(),
        };
        let live = Live::new();
        live.note();
        let channel = Arc::new(Rendezvous { state: Mutex::new(state), live });
        (Arc::clone(&channel), channel)
    }

    /// Hands the message to a waiting receiver without blocking. Returns the packet that now holds the message.
    fn give(&self, message: Parcel) -> Result<Arc<Packet>, TrySendError<Parcel>> {
        let mut state = self.state.lock();
        if state.ends[Side::Receiving as usize] == 0 {
            return Err(TrySendError::Disconnected(message));
        }
        let Some(receiver) = state.claim(Side::Receiving) else {
            return Err(TrySendError::Full(message));
        };
        drop(state);
        receiver.packet.fill(message).map_err(TrySendError::Full)?;
        receiver.notify();
        Ok(receiver.packet)
    }

    #[track_caller]
    fn wait_to_send(
        &self,
        message: Parcel,
        deadline: Option<Instant>,
    ) -> Result<(), SendTimeoutError<Parcel>> {
        let waiting = self.wait_as(Side::Sending, Content::Full(message));
        let Waiter { packet, .. } = &waiting.waiter;
        let mut end: Option<fn(Parcel) -> SendTimeoutError<Parcel>> = None;
        loop {
            if packet.is_taken() {
                return Ok(());
            }
            if waiting.waiter.is_free() {
                if self.is_disconnected(Side::Sending) {
                    end = Some(SendTimeoutError::Disconnected);
                }
                if let Some(end) = end {
                    return packet.take().map_or(Ok(()), |message| Err(end(message)));
                }
            }
            // If a receiver has claimed this sender, keep waiting for that receiver even after the deadline.
            let deadline = deadline.filter(|_| end.is_none());
            match park("a receiver", &[packet.key()], deadline) {
                Woken::Notified => {}
                Woken::TimedOut => end = Some(SendTimeoutError::Timeout),
                Woken::Refused => {
                    let message = packet.take();
                    return message.map_or(Ok(()), |m| Err(SendTimeoutError::Disconnected(m)));
                }
            }
        }
    }

    /// Waits for a sender. Returns `None` if the caller should retry, which happens in three cases: the sender that was
    /// paired with this task is gone, another sender is waiting, or the channel is disconnected.
    #[track_caller]
    fn wait_to_receive(
        &self,
        deadline: Option<Instant>,
    ) -> Option<Result<Parcel, RecvTimeoutError>> {
        let waiting = self.wait_as(Side::Receiving, Content::Empty);
        let waiter = &waiting.waiter;
        let mut late = false;
        loop {
            if let Some(message) = waiter.take() {
                return Some(Ok(message));
            }
            if waiter.packet.is_withdrawn() {
                return None;
            }
            if waiter.is_free() {
                // Retry if a sender is already waiting. That sender may have arrived while this task was paired with an
                // earlier sender that later gave up.
                if self.is_ready(Side::Receiving) {
                    return None;
                }
                if late {
                    return Some(Err(RecvTimeoutError::Timeout));
                }
            }
            let limit = deadline.filter(|_| !late);
            match park(LiveTask::MESSAGE, &[waiter.packet.key()], limit) {
                Woken::Notified => {}
                Woken::TimedOut => late = limit.is_some_and(|limit| limit <= Instant::now()),
                Woken::Refused => return Some(Err(RecvTimeoutError::Disconnected)),
            }
        }
    }

    pub(super) fn is_disconnected(&self, side: Side) -> bool {
        self.state.lock().ends[side.other() as usize] == 0
    }

    /// Returns `true` if an operation on `side` would not block, because either a task is waiting on the other side or
    /// the channel is disconnected.
    pub(super) fn is_ready(&self, side: Side) -> bool {
        let state = self.state.lock();
        let other = side.other() as usize;
        state.ends[other] == 0 || state.waiting[other].iter().any(Waiter::is_free)
    }

    /// Returns a key that is notified, once, when an operation on `side` may have become ready.
    pub(super) fn watch(&self, side: Side) -> Key {
        self.state.lock().is_watched[side as usize] = true;
        self.watch_key(side)
    }

    fn watch_key(&self, side: Side) -> Key {
        Key::of(&raw const self.state, side.kind())
    }

    /// Unlocks the channel, and wakes the tasks that [watch](Self::watch) `side`.
    fn wake_watchers(&self, mut state: MutexGuard<'_, State>, side: Side) {
        if mem::take(&mut state.is_watched[side as usize]) {
            drop(state);
            wake_all(self.watch_key(side));
        }
    }

    fn add_waiter(&self, side: Side, waiter: Waiter) {
        let mut state = self.state.lock();
        state.waiting[side as usize].push(waiter);
        self.wake_watchers(state, side.other());
    }

    pub(super) fn add_end(&self, side: Side) {
        self.state.lock().ends[side as usize] += 1;
    }

    pub(super) fn drop_end(&self, side: Side) {
        stall::around_close(
            || self.state.lock().ends[side as usize] == 1,
            || self.remove_end(side),
        );
    }

    fn remove_end(&self, side: Side) {
        if self.needs_turn() {
            return in_turn(|| self.remove_end(side));
        }
        let mut state = self.state.lock();
        state.ends[side as usize] -= 1;
        if state.ends[side as usize] == 0 {
            let others = state.waiting[side.other() as usize].clone();
            self.wake_watchers(state, side.other());
            others.iter().for_each(Waiter::notify);
        }
    }

    fn wait_as(&self, side: Side, content: Content) -> Waiting<'_> {
        let waiter = Waiter { claim: Claim::new(), arm: 0, packet: Packet::new(content) };
        self.add_waiter(side, waiter.clone());
        Waiting { channel: self, side, waiter }
    }

    fn begun(&self, claim: &Arc<Claim>) -> Option<Waiter> {
        let mut state = self.state.lock();
        let place = state.begun.iter().position(|(other, _)| Arc::ptr_eq(other, claim))?;
        Some(state.begun.swap_remove(place).1)
    }

    /// Completes the send that a `select!` has chosen. Returns the message as an error if the receiver is gone.
    pub(super) fn complete_send(&self, claim: &Arc<Claim>, message: Parcel) -> Result<(), Parcel> {
        if self.needs_turn() {
            return in_turn(|| self.complete_send(claim, message));
        }
        let Some(waiter) = self.begun(claim) else { return Err(message) };
        let sent = waiter.packet.fill(message);
        waiter.notify();
        sent
    }

    /// Completes the receive that a `select!` has chosen. Returns `None` if the sender is gone.
    #[track_caller]
    pub(super) fn complete_recv(&self, claim: &Arc<Claim>) -> Option<Parcel> {
        if self.needs_turn() {
            return in_turn(|| self.complete_recv(claim));
        }
        let waiter = self.begun(claim)?;
        take_from(&waiter)
    }

    /// Registers one arm of a blocked `select!` as a waiter. All arms share `claim`, and `arm` is this arm's index.
    pub(super) fn register(&self, side: Side, claim: &Arc<Claim>, arm: usize) {
        let (claim, packet) = (Arc::clone(claim), Packet::new(Content::Empty));
        self.add_waiter(side, Waiter { claim, arm, packet });
    }

    /// Removes all waiters that share `claim`. `arm` is the `select!` arm that the caller is going to complete, if any.
    ///
    /// A task on the other side may already have claimed one of these waiters. If the claimed waiter belongs to `arm`,
    /// the waiter moves to `begun`, so that the caller can complete the operation. Otherwise, the waiter's packet is
    /// withdrawn, and the other task must retry.
    pub(super) fn unregister(&self, side: Side, claim: &Arc<Claim>, arm: Option<usize>) {
        let mut withdrawn = None;
        let mut state = self.state.lock();
        let State { waiting, begun, .. } = &mut *state;
        let waiting = &mut waiting[side as usize];
        while let Some(own) = waiting.iter().position(|waiter| Arc::ptr_eq(&waiter.claim, claim)) {
            let waiter = waiting.remove(own);
            if claim.claimed() != Some(waiter.arm) {
                continue;
            }
            if arm == Some(waiter.arm) {
                begun.push((Arc::clone(claim), waiter));
            } else {
                withdrawn = Some(waiter);
            }
        }
        drop(state);
        if let Some(waiter) = withdrawn {
            waiter.packet.withdraw(side);
            waiter.notify();
        }
    }

    /// Begins an operation that a `select!` has chosen, by claiming a waiter on the other side as its partner. Returns
    /// `false` if no waiter is available.
    pub(super) fn begin(&self, side: Side, claim: &Arc<Claim>) -> bool {
        let mut state = self.state.lock();
        let Some(waiter) = state.claim(side.other()) else { return false };
        state.begun.push((Arc::clone(claim), waiter));
        true
    }

    /// Releases the partner of an operation that was chosen but never completed.
    pub(super) fn abandon(&self, side: Side, claim: &Arc<Claim>) {
        if self.needs_turn() {
            return in_turn(|| self.abandon(side, claim));
        }
        let Some(waiter) = self.begun(claim) else { return };
        if Arc::ptr_eq(&waiter.claim, claim) {
            waiter.packet.withdraw(side);
            if side == Side::Receiving {
                self.state.lock().abandoned.push(Arc::clone(&waiter.packet));
            }
        } else {
            waiter.claim.set(None); // it keeps waiting, for another partner
            self.wake_watchers(self.state.lock(), side);
        }
        waiter.notify();
    }
}

impl SendParcel for Arc<Rendezvous> {
    fn try_send(&self, message: Parcel) -> Result<(), TrySendError<Parcel>> {
        if self.needs_turn() {
            return in_turn(|| self.try_send(message));
        }
        self.give(message).map(drop)
    }

    fn send(
        &self,
        mut message: Parcel,
        deadline: Option<Instant>,
    ) -> Result<(), SendTimeoutError<Parcel>> {
        if self.needs_turn() {
            return in_turn(|| self.send(message, deadline));
        }
        loop {
            match self.give(message) {
                Ok(packet) => match wait_until_taken(&packet, deadline) {
                    Ok(()) => return Ok(()),
                    Err(back) => message = back, // the receiver died before it ran
                },
                Err(TrySendError::Disconnected(message)) => {
                    return Err(SendTimeoutError::Disconnected(message));
                }
                Err(TrySendError::Full(message)) => {
                    return self.wait_to_send(message, deadline);
                }
            }
        }
    }
}

impl ReceiveParcel for Arc<Rendezvous> {
    /// Takes a message from a waiting sender.
    fn try_recv(&self) -> Result<Parcel, TryRecvError> {
        if self.needs_turn() {
            return in_turn(|| self.try_recv());
        }
        loop {
            let mut state = self.state.lock();
            let Some(sender) = state.claim(Side::Sending) else {
                return Err(match state.ends[Side::Sending as usize] {
                    0 => TryRecvError::Disconnected,
                    _ => TryRecvError::Empty,
                });
            };
            drop(state);
            if let Some(message) = take_from(&sender) {
                return Ok(message);
            }
        }
    }

    fn recv(&self, deadline: Option<Instant>) -> Result<Parcel, RecvTimeoutError> {
        if self.needs_turn() {
            return in_turn(|| self.recv(deadline));
        }
        loop {
            match self.try_recv() {
                Ok(message) => return Ok(message),
                Err(TryRecvError::Disconnected) => return Err(RecvTimeoutError::Disconnected),
                Err(TryRecvError::Empty) => {}
            }
            if let Some(received) = self.wait_to_receive(deadline) {
                return received;
            }
        }
    }
}

/// A guard that removes a task's waiter from the channel when the wait ends, even if the task is killed.
struct Waiting<'a> {
    channel: &'a Rendezvous,
    side: Side,
    waiter: Waiter,
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.channel.unregister(self.side, &self.waiter.claim, None);
    }
}

/// Waits until the receiver has taken the message. Returns the message if the receiver is killed first.
#[track_caller]
fn wait_until_taken(packet: &Packet, deadline: Option<Instant>) -> Result<(), Parcel> {
    loop {
        if packet.is_taken() {
            return Ok(());
        }
        if let Some(message) = packet.take_back() {
            return Err(message);
        }
        if park("a receiver", &[packet.key()], deadline) != Woken::Notified {
            return Ok(()); // the message stays with the receiver
        }
    }
}

/// Takes the message from a sender that this task has claimed. A sender in a `select!` must compute its message first,
/// so this task may have to wait. Returns `None` if the sender gives up, or if this task is dying and cannot wait.
#[track_caller]
fn take_from(waiter: &Waiter) -> Option<Parcel> {
    let mut notified = false;
    loop {
        if let Some(message) = waiter.take() {
            return Some(message);
        }
        if waiter.packet.is_withdrawn() {
            return None;
        }
        if !notified {
            waiter.notify();
            notified = true;
        }
        if park(LiveTask::MESSAGE, &[waiter.packet.key()], None) == Woken::Refused {
            waiter.packet.withdraw(Side::Receiving);
            waiter.notify();
            return None;
        }
    }
}
