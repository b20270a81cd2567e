//! Typed wrappers around type-erased channels, which carry [`Parcel`]s.
//!
//! Type erasure avoids compiling a channel's code again for every message type. It is used for channels of capacity 0,
//! and for the channels of the real engine.
//!
//! A message need not be `Send` or `'static`, so `Any` cannot erase its type. Three invariants make up for that:
//!
//! 1. Only [`Typed`] creates and opens parcels, and all ends of a channel have the same `T`, in which they are invariant.
//! 2. A parcel stays in the channel that it was created for, and the channel drops it with its last end at the latest.
//!    So a message never outlives what it borrows.
//! 3. An end is `Send` or `Sync` only if `T` is `Send`.

#![expect(unsafe_code, reason = "`Any` cannot hold a message that borrows")]

use std::marker::PhantomData;

use parking_lot::Mutex;

use super::tap::Tap;
use super::{RecvTimeoutError, SendTimeoutError, TryRecvError, TrySendError};
use crate::time::Instant;

/// A message of any type.
pub(super) struct Parcel(Box<dyn Message>);

trait Message {}

impl<T> Message for T {}

// SAFETY: invariants 2 and 3.
unsafe impl Send for Parcel {}

impl Parcel {
    fn wrap<T>(message: T) -> Self {
        let message: Box<dyn Message + '_> = Box::new(message);
        // SAFETY: invariant 2.
        Parcel(unsafe { std::mem::transmute::<Box<dyn Message + '_>, Box<dyn Message>>(message) })
    }
}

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
    tap: Option<Tap<T>>,
    /// A mutex has the variance and the auto traits that the invariants require.
    _messages: PhantomData<Mutex<T>>,
}

/// Wraps both ends of a new channel.
pub(super) fn typed<S, R, T>((send, receive): (S, R)) -> (Typed<S, T>, Typed<R, T>) {
    (
        Typed { end: send, tap: None, _messages: PhantomData },
        Typed { end: receive, tap: Tap::find(), _messages: PhantomData },
    )
}

impl<E: Clone, T> Clone for Typed<E, T> {
    fn clone(&self) -> Self {
        Typed { end: self.end.clone(), tap: self.tap.clone(), _messages: PhantomData }
    }
}

impl<E, T> Typed<E, T> {
    /// Returns the message in a parcel that came out of this channel.
    fn unwrap(parcel: Parcel) -> T {
        // SAFETY: by invariants 1 and 2, the box holds a `T`.
        *unsafe { Box::from_raw(Box::into_raw(parcel.0).cast::<T>()) }
    }
}

impl<E: SendParcel, T> Typed<E, T> {
    pub(super) fn try_send(&self, message: T) -> Result<(), TrySendError<T>> {
        self.end.try_send(Parcel::wrap(message)).map_err(|error| match error {
            TrySendError::Full(back) => TrySendError::Full(Self::unwrap(back)),
            TrySendError::Disconnected(back) => TrySendError::Disconnected(Self::unwrap(back)),
        })
    }

    #[track_caller]
    pub(super) fn send(
        &self,
        message: T,
        until: Option<Instant>,
    ) -> Result<(), SendTimeoutError<T>> {
        self.end.send(Parcel::wrap(message), until).map_err(|error| match error {
            SendTimeoutError::Timeout(back) => SendTimeoutError::Timeout(Self::unwrap(back)),
            SendTimeoutError::Disconnected(back) => {
                SendTimeoutError::Disconnected(Self::unwrap(back))
            }
        })
    }

    /// Wraps the message and passes it to `send`, which must put the parcel into this channel or hand it back.
    pub(super) fn send_with(
        &self,
        message: T,
        send: impl FnOnce(&E, Parcel) -> Result<(), Parcel>,
    ) -> Result<(), T> {
        send(&self.end, Parcel::wrap(message)).map_err(Self::unwrap)
    }
}

impl<E: ReceiveParcel, T> Typed<E, T> {
    /// Unwraps a parcel that was received from this channel, and shows the message to the tap, if there is one.
    pub(super) fn open(&self, parcel: Parcel) -> T {
        let message = Self::unwrap(parcel);
        if let Some(tap) = &self.tap {
            tap.hear(&message);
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
