//! The ends of a channel of the real engine, which is one of `crossbeam_channel`.

use std::any::Any;

use super::tap::Tap;
use super::{RecvError, RecvTimeoutError, SendError, SendTimeoutError, TryRecvError, TrySendError};
use crate::real::{self, Parcel};
use crate::time::Instant;

/// The sending or the receiving side of the channel, which carries messages of type `T` as [`Parcel`]s.
pub(super) struct RealEnd<E, T> {
    pub(super) end: E,
    wrap: fn(T) -> Parcel,
    unwrap: fn(Parcel) -> T,
    tap: Option<Tap<T>>,
}

pub(super) type RealSender<T> = RealEnd<crossbeam_channel::Sender<Parcel>, T>;
pub(super) type RealReceiver<T> = RealEnd<crossbeam_channel::Receiver<Parcel>, T>;

/// Creates a channel of this capacity; `None` for no limit.
pub(super) fn channel<T: Send + 'static>(
    capacity: Option<usize>,
) -> (RealSender<T>, RealReceiver<T>) {
    let (send, receive) = match capacity {
        None => crossbeam_channel::unbounded(),
        Some(capacity) => crossbeam_channel::bounded(capacity),
    };
    (RealEnd::new(send), RealEnd::new(receive))
}

impl<E, T: Send + 'static> RealEnd<E, T> {
    fn new(end: E) -> Self {
        let unwrap = |parcel: Parcel| {
            let message: Result<Box<T>, Box<dyn Any + Send>> = parcel.downcast();
            *message.expect("a channel carries messages of one type")
        };
        RealEnd { end, wrap: |message| Box::new(message), unwrap, tap: real::tap() }
    }
}

impl<E: Clone, T> Clone for RealEnd<E, T> {
    fn clone(&self) -> Self {
        RealEnd { end: self.end.clone(), tap: self.tap.clone(), ..*self }
    }
}

impl<T> RealSender<T> {
    pub(super) fn try_send(&self, message: T) -> Result<(), TrySendError<T>> {
        self.end.try_send((self.wrap)(message)).map_err(|error| match error {
            TrySendError::Full(back) => TrySendError::Full((self.unwrap)(back)),
            TrySendError::Disconnected(back) => TrySendError::Disconnected((self.unwrap)(back)),
        })
    }

    pub(super) fn send(
        &self,
        message: T,
        deadline: Option<Instant>,
    ) -> Result<(), SendTimeoutError<T>> {
        real::send(&self.end, (self.wrap)(message), deadline).map_err(|error| match error {
            SendTimeoutError::Timeout(back) => SendTimeoutError::Timeout((self.unwrap)(back)),
            SendTimeoutError::Disconnected(back) => {
                SendTimeoutError::Disconnected((self.unwrap)(back))
            }
        })
    }

    pub(super) fn complete(
        &self,
        chosen: crossbeam_channel::SelectedOperation<'_>,
        message: T,
    ) -> Result<(), SendError<T>> {
        let sent = chosen.send(&self.end, (self.wrap)(message));
        sent.map_err(|SendError(back)| SendError((self.unwrap)(back)))
    }
}

impl<T> RealReceiver<T> {
    fn open(&self, parcel: Parcel) -> T {
        let message = (self.unwrap)(parcel);
        if let Some(tap) = &self.tap {
            tap(&message);
        }
        message
    }

    pub(super) fn try_recv(&self) -> Result<T, TryRecvError> {
        self.end.try_recv().map(|parcel| self.open(parcel))
    }

    pub(super) fn recv(&self, deadline: Option<Instant>) -> Result<T, RecvTimeoutError> {
        real::recv(&self.end, deadline).map(|parcel| self.open(parcel))
    }

    pub(super) fn complete(
        &self,
        chosen: crossbeam_channel::SelectedOperation<'_>,
    ) -> Result<T, RecvError> {
        chosen.recv(&self.end).map(|parcel| self.open(parcel))
    }
}
