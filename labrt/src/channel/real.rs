//! Channels on the real engine, which are thin wrappers around `crossbeam_channel`.

use crossbeam_channel::SelectedOperation;

use super::parcel::{Parcel, ReceiveParcel, SendParcel};
use super::{RecvError, RecvTimeoutError, SendTimeoutError, TryRecvError, TrySendError};
use crate::real;
use crate::time::Instant;

// A `Parcel` travels inside the engine's own message type, so that `crossbeam_channel` is compiled only once.
pub(super) type RealSender = crossbeam_channel::Sender<real::Parcel>;
pub(super) type RealReceiver = crossbeam_channel::Receiver<real::Parcel>;

fn unbox(boxed: real::Parcel) -> Parcel {
    *boxed.downcast().expect("a channel carries only parcels")
}

/// Creates a channel with the given capacity, or an unbounded channel if `capacity` is `None`.
pub(super) fn channel(capacity: Option<usize>) -> (RealSender, RealReceiver) {
    capacity.map_or_else(crossbeam_channel::unbounded, crossbeam_channel::bounded)
}

/// Completes a selected send. Returns the parcel if the channel is disconnected.
pub(super) fn complete_send(
    chosen: SelectedOperation<'_>,
    end: &RealSender,
    parcel: Parcel,
) -> Result<(), Parcel> {
    chosen.send(end, Box::new(parcel)).map_err(|error| unbox(error.0))
}

pub(super) fn complete_recv(
    chosen: SelectedOperation<'_>,
    end: &RealReceiver,
) -> Result<Parcel, RecvError> {
    chosen.recv(end).map(unbox)
}

impl SendParcel for RealSender {
    fn try_send(&self, parcel: Parcel) -> Result<(), TrySendError<Parcel>> {
        RealSender::try_send(self, Box::new(parcel)).map_err(|error| match error {
            TrySendError::Full(back) => TrySendError::Full(unbox(back)),
            TrySendError::Disconnected(back) => TrySendError::Disconnected(unbox(back)),
        })
    }

    fn send(&self, parcel: Parcel, until: Option<Instant>) -> Result<(), SendTimeoutError<Parcel>> {
        real::send(self, Box::new(parcel), until).map_err(|error| match error {
            SendTimeoutError::Timeout(back) => SendTimeoutError::Timeout(unbox(back)),
            SendTimeoutError::Disconnected(back) => SendTimeoutError::Disconnected(unbox(back)),
        })
    }
}

impl ReceiveParcel for RealReceiver {
    fn try_recv(&self) -> Result<Parcel, TryRecvError> {
        RealReceiver::try_recv(self).map(unbox)
    }

    fn recv(&self, until: Option<Instant>) -> Result<Parcel, RecvTimeoutError> {
        real::recv(self, until).map(unbox)
    }
}
