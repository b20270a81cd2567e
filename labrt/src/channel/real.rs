//! Channels on the real engine, which are thin wrappers around `crossbeam_channel`.

use super::parcel::{ReceiveParcel, SendParcel};
use super::{RecvTimeoutError, SendTimeoutError, TryRecvError, TrySendError};
use crate::real::{self, Parcel};
use crate::time::Instant;

pub(super) type RealSender = crossbeam_channel::Sender<Parcel>;
pub(super) type RealReceiver = crossbeam_channel::Receiver<Parcel>;

/// The channel end that a `select!` operation uses.
pub(super) enum RealEnd<'a> {
    Sending(&'a RealSender),
    Receiving(&'a RealReceiver),
}

/// Creates a channel with the given capacity, or an unbounded channel if `capacity` is `None`.
pub(super) fn channel(capacity: Option<usize>) -> (RealSender, RealReceiver) {
    capacity.map_or_else(crossbeam_channel::unbounded, crossbeam_channel::bounded)
}

impl SendParcel for RealSender {
    fn try_send(&self, parcel: Parcel) -> Result<(), TrySendError<Parcel>> {
        RealSender::try_send(self, parcel)
    }

    fn send(&self, parcel: Parcel, until: Option<Instant>) -> Result<(), SendTimeoutError<Parcel>> {
        real::send(self, parcel, until)
    }
}

impl ReceiveParcel for RealReceiver {
    fn try_recv(&self) -> Result<Parcel, TryRecvError> {
        RealReceiver::try_recv(self)
    }

    fn recv(&self, until: Option<Instant>) -> Result<Parcel, RecvTimeoutError> {
        real::recv(self, until)
    }
}
