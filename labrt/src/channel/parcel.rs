//! Typed wrappers around type-erased channels, which carry [`Parcel`]s.
//!
//! Type erasure avoids compiling a channel's code again for every message type. It is used for channels of capacity 0,
//! and for all channels on the real (non-simulated) engine.

use super::tap::Tap;
use super::{RecvTimeoutError, SendTimeoutError, TryRecvError, TrySendError};
use crate::real::Parcel;
use crate::time::Instant;

pub(super) trait SendParcel {
    fn try_send(&self, parcel: Parcel) -> Result<(), TrySendError<Parcel>>;
    #[track_caller]
    fn send(&self, parcel: Parcel, until: Option<Instant>) -> Result<(), SendTimeoutError<Parcel>>;
}

pub(super) trait ReceiveParcel {
    #[track_caller]
    fn try_recv(&self) -> Result<Parcel, TryRecvError>;
    #[track_caller]
    fn recv(&self, until: Option<Instant>) -> Result<Parcel, RecvTimeoutError>;
}

/// Wraps `E`, one end of a type-erased channel. The wrapper converts between parcels and messages of type `T`.
pub(super) struct Typed<E, T> {
    pub(super) end: E,
    // The conversions are stored as function pointers because only `new` knows that `T` is `Send + 'static`. The
    // methods of `Sender` and `Receiver` have no such bounds.
    wrap: fn(T) -> Parcel,
    unwrap: fn(Parcel) -> T,
    tap: Option<Tap<T>>,
}

impl<E, T: Send + 'static> Typed<E, T> {
    pub(super) fn new(end: E, tap: Option<Tap<T>>) -> Self {
        let unwrap = |parcel: Parcel| *parcel.downcast().expect("a channel carries one type");
        Typed { end, wrap: |message| Box::new(message), unwrap, tap }
    }
}

impl<E: Clone, T> Clone for Typed<E, T> {
    fn clone(&self) -> Self {
        Typed { end: self.end.clone(), tap: self.tap.clone(), ..*self }
    }
}

impl<E: SendParcel, T> Typed<E, T> {
    pub(super) fn try_send(&self, message: T) -> Result<(), TrySendError<T>> {
        self.end.try_send((self.wrap)(message)).map_err(|error| match error {
            TrySendError::Full(back) => TrySendError::Full((self.unwrap)(back)),
            TrySendError::Disconnected(back) => TrySendError::Disconnected((self.unwrap)(back)),
        })
    }

    #[track_caller]
    pub(super) fn send(
        &self,
        message: T,
        until: Option<Instant>,
    ) -> Result<(), SendTimeoutError<T>> {
        self.end.send((self.wrap)(message), until).map_err(|error| match error {
            SendTimeoutError::Timeout(back) => SendTimeoutError::Timeout((self.unwrap)(back)),
            SendTimeoutError::Disconnected(back) => {
                SendTimeoutError::Disconnected((self.unwrap)(back))
            }
        })
    }

    /// Wraps the message and passes it to `send`, which must hand the parcel back if it fails.
    pub(super) fn send_with(
        &self,
        message: T,
        send: impl FnOnce(&E, Parcel) -> Result<(), Parcel>,
    ) -> Result<(), T> {
        send(&self.end, (self.wrap)(message)).map_err(self.unwrap)
    }
}

impl<E: ReceiveParcel, T> Typed<E, T> {
    /// Unwraps a received parcel, and passes the message to the tap callback if the harness has installed one.
    pub(super) fn open(&self, parcel: Parcel) -> T {
        let message = (self.unwrap)(parcel);
        if let Some(tap) = &self.tap {
            tap(&message);
        }
        message
    }

    #[track_caller]
    pub(super) fn try_recv(&self) -> Result<T, TryRecvError> {
        Ok(self.open(self.end.try_recv()?))
    }

    #[track_caller]
    pub(super) fn recv(&self, until: Option<Instant>) -> Result<T, RecvTimeoutError> {
        Ok(self.open(self.end.recv(until)?))
    }
}
