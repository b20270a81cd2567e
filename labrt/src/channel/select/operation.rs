//! Completes the operation that a [`Select`](super::Select) has chosen.

use std::fmt;
use std::sync::Arc;

use crate::channel::queue::Reservation;
use crate::channel::receiver::Source;
use crate::channel::rendezvous::Rendezvous;
use crate::channel::sender::{Target, unless_dying};
use crate::channel::waiter::{Claim, Side};
use crate::channel::{Receiver, RecvError, SendError, Sender, TryRecvError, TrySendError, real};
use crate::time::Instant;
use crate::{dying, stall};

/// A selected operation, which must be completed.
#[must_use = "the operation must be completed"]
pub struct SelectedOperation<'a> {
    pub(super) index: usize,
    pub(super) held: Held<'a>,
}

/// What an operation holds until it is completed, so that completing it does not block.
pub(super) enum Held<'a> {
    Nothing,
    /// Room or a message in a queue.
    Slot(Reservation<'a>),
    Partner(Begun<'a>),
    /// A tick that has already been taken from its timer.
    Tick(Instant),
    Real(crossbeam_channel::SelectedOperation<'a>),
}

/// An operation on a channel of capacity 0 that has found its partner, but has not passed the message yet.
pub(super) struct Begun<'a> {
    pub(super) channel: &'a Rendezvous,
    pub(super) side: Side,
    pub(super) claim: Arc<Claim>,
}

impl Drop for Begun<'_> {
    fn drop(&mut self) {
        self.channel.abandon(self.side, &self.claim);
    }
}

impl SelectedOperation<'_> {
    /// Returns the index that [`Select::recv`](super::Select::recv) or [`Select::send`](super::Select::send) assigned to
    /// this operation.
    pub fn index(&self) -> usize {
        self.index
    }

    /// Completes the receive operation. `receiver` must be the one that was passed to
    /// [`Select::recv`](super::Select::recv).
    ///
    /// # Errors
    ///
    /// Returns [`RecvError`] if the channel is disconnected.
    #[track_caller]
    pub fn recv<T>(self, receiver: &Receiver<T>) -> Result<T, RecvError> {
        stall::after_nonblocking(self.take(receiver)).inspect_err(|_| dying::stop())
    }

    #[track_caller]
    fn take<T>(self, receiver: &Receiver<T>) -> Result<T, RecvError> {
        let taken = match (self.held, &receiver.source) {
            (Held::Real(chosen), Source::Real(receive)) => {
                return Ok(receive.open(real::complete_recv(chosen, &receive.end)?));
            }
            (Held::Tick(tick), Source::Timer(_, convert)) => return Ok(convert(tick)),
            (Held::Partner(begun), Source::Rendezvous(channel)) => {
                // If the chosen sender is killed before it supplies the message, fall back to an ordinary receive.
                let parcel = channel.end.complete_recv(&begun.claim);
                return parcel.map_or_else(|| receiver.recv(), |parcel| Ok(channel.open(parcel)));
            }
            (Held::Slot(message), Source::Queue(queue)) => queue.take_reserved(message),
            _ => receiver.try_take(),
        };
        match taken {
            // Another task took the message after this operation was selected, because the caller did not complete the
            // operation immediately. Wait for the next message.
            Err(TryRecvError::Empty) => receiver.recv(),
            taken => taken.map_err(|_| RecvError),
        }
    }

    /// Completes the send operation. `sender` must be the one that was passed to [`Select::send`](super::Select::send).
    ///
    /// # Errors
    ///
    /// Returns a [`SendError`] containing the message if the channel is disconnected.
    #[track_caller]
    pub fn send<T>(self, sender: &Sender<T>, message: T) -> Result<(), SendError<T>> {
        unless_dying(stall::after_nonblocking(self.put(sender, message)))
    }

    #[track_caller]
    fn put<T>(self, sender: &Sender<T>, message: T) -> Result<(), SendError<T>> {
        let put = match (self.held, &sender.target) {
            (Held::Real(chosen), Target::Real(send)) => {
                let complete = |end: &_, parcel| real::complete_send(chosen, end, parcel);
                return send.send_with(message, complete).map_err(SendError);
            }
            (Held::Partner(begun), Target::Rendezvous(channel)) => {
                // If the chosen receiver has been killed in the meantime, fall back to an ordinary send.
                let sent = channel
                    .send_with(message, |end, parcel| end.complete_send(&begun.claim, parcel));
                return sent.or_else(|back| sender.send(back));
            }
            (Held::Slot(room), Target::Queue(queue)) => queue.put_reserved(message, room),
            _ => sender.try_put(message),
        };
        match put {
            Err(TrySendError::Full(message)) => sender.send(message),
            put => put.map_err(|e| SendError(e.into_inner())),
        }
    }
}

impl fmt::Debug for SelectedOperation<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad("SelectedOperation { .. }")
    }
}
