//! One operation of a [`Select`](super::Select), without the type of its messages.

use crate::channel::queue::Slots;
use crate::channel::real::{RealReceiver, RealSender};
use crate::channel::receiver::{Receiver, Source};
use crate::channel::rendezvous::Rendezvous;
use crate::channel::sender::{Sender, Target};
use crate::channel::timer::Ticks;
use crate::channel::waiter::Side;
use crate::kernel::Key;
use crate::time::Instant;

#[derive(Clone, Copy)]
pub(super) enum Arm<'a> {
    Queue(&'a dyn Slots, Side),
    Rendezvous(&'a Rendezvous, Side),
    RealSend(&'a RealSender),
    RealRecv(&'a RealReceiver),
    Timer(&'a Ticks),
    Never,
    /// Holds the place of a removed operation, so that the others keep their indexes.
    Removed,
}

#[expect(unsafe_code, reason = "`crossbeam_channel::Select` is `Send` for all message types")]
// SAFETY: an arm only counts messages and pairs up waiters, under the channel's lock. Moving a message takes the typed
// `Sender` or `Receiver`. If a receive is selected but not completed, the channel keeps the message.
unsafe impl Send for Arm<'_> {}

#[expect(unsafe_code, reason = "`crossbeam_channel::Select` is `Sync` for all message types")]
// SAFETY: as for `Send`.
unsafe impl Sync for Arm<'_> {}

impl<'a> Arm<'a> {
    pub(super) fn recv<T>(receiver: &'a Receiver<T>) -> Self {
        match &receiver.source {
            Source::Queue(queue) => Arm::Queue(&**queue, Side::Receiving),
            Source::Rendezvous(channel) => Arm::Rendezvous(&channel.end, Side::Receiving),
            Source::Real(receive) => Arm::RealRecv(&receive.end),
            Source::Timer(ticks, _) => Arm::Timer(ticks),
            Source::Never => Arm::Never,
        }
    }

    pub(super) fn send<T>(sender: &'a Sender<T>) -> Self {
        match &sender.target {
            Target::Queue(queue) => Arm::Queue(&**queue, Side::Sending),
            Target::Rendezvous(channel) => Arm::Rendezvous(&channel.end, Side::Sending),
            Target::Real(send) => Arm::RealSend(&send.end),
        }
    }

    /// Returns `true` if the operation would not block. Operations on a disconnected channel never block.
    #[inline]
    pub(super) fn is_ready(self) -> bool {
        match self {
            Arm::Queue(queue, side) => queue.is_ready(side),
            Arm::Rendezvous(channel, side) => channel.is_ready(side),
            Arm::Timer(ticks) => ticks.is_due(),
            // `crossbeam` selects among the real channels.
            Arm::RealSend(_) | Arm::RealRecv(_) | Arm::Never | Arm::Removed => false,
        }
    }

    /// Returns the key that is notified when an operation on a queue or a timer may have become ready.
    pub(super) fn wait_key(self) -> Option<Key> {
        match self {
            Arm::Queue(queue, side) => Some(queue.key(side)),
            Arm::Timer(ticks) => ticks.wait_key(),
            _ => None,
        }
    }

    /// Returns the time at which this operation's timer next fires, or `None` if there is no running timer.
    pub(super) fn due(self) -> Option<Instant> {
        let Arm::Timer(ticks) = self else { return None };
        ticks.due()
    }

    pub(super) fn rendezvous(self) -> Option<(&'a Rendezvous, Side)> {
        let Arm::Rendezvous(channel, side) = self else { return None };
        Some((channel, side))
    }
}
