//! Multi-producer, single-consumer channels, with the API of `std::sync::mpsc`.
//!
//! They wrap the channels of [`labrt::channel`], and differ from the real ones in the same ways.

use ::std::cell::Cell;
use ::std::fmt;
use ::std::marker::PhantomData;
use ::std::panic::RefUnwindSafe;
use ::std::time::Duration;

use labrt::channel as inner;

pub use ::std::sync::mpsc::{RecvError, RecvTimeoutError, SendError, TryRecvError, TrySendError};

/// Creates a channel of unbounded capacity: sending never blocks.
#[must_use]
pub fn channel<T>() -> (Sender<T>, Receiver<T>) {
    let (send, receive) = inner::unbounded();
    (Sender(send), Receiver(receive, PhantomData))
}

/// Creates a channel of bounded capacity: sending blocks while the channel holds `bound` messages.
///
/// With a bound of 0, a send blocks until the receiver has taken the message.
#[must_use]
pub fn sync_channel<T>(bound: usize) -> (SyncSender<T>, Receiver<T>) {
    let (send, receive) = inner::bounded_like_std(bound);
    (SyncSender(send), Receiver(receive, PhantomData))
}

/// The sending side of a [`channel`]. It can be cloned; dropping the last clone disconnects the channel.
pub struct Sender<T>(inner::Sender<T>);

impl<T> Sender<T> {
    /// Sends a message without blocking.
    ///
    /// # Errors
    ///
    /// Returns a [`SendError`] containing the message if the receiver is gone.
    #[track_caller]
    pub fn send(&self, message: T) -> Result<(), SendError<T>> {
        self.0.send(message).map_err(|error| SendError(error.0))
    }
}

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Self {
        Sender(self.0.clone())
    }
}

impl<T> fmt::Debug for Sender<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sender").finish_non_exhaustive()
    }
}

/// The sending side of a [`sync_channel`]. It can be cloned; dropping the last clone disconnects the channel.
pub struct SyncSender<T>(inner::Sender<T>);

impl<T> SyncSender<T> {
    /// Sends a message, blocking while the channel is full.
    ///
    /// # Errors
    ///
    /// Returns a [`SendError`] containing the message if the receiver is gone.
    #[track_caller]
    pub fn send(&self, message: T) -> Result<(), SendError<T>> {
        self.0.send(message).map_err(|error| SendError(error.0))
    }

    /// Sends a message if there is room, without blocking.
    ///
    /// # Errors
    ///
    /// Returns a [`TrySendError`] containing the message if the channel is full or the receiver is gone.
    #[track_caller]
    pub fn try_send(&self, message: T) -> Result<(), TrySendError<T>> {
        self.0.try_send(message).map_err(|error| match error {
            inner::TrySendError::Full(back) => TrySendError::Full(back),
            inner::TrySendError::Disconnected(back) => TrySendError::Disconnected(back),
        })
    }
}

impl<T> Clone for SyncSender<T> {
    fn clone(&self) -> Self {
        SyncSender(self.0.clone())
    }
}

impl<T> fmt::Debug for SyncSender<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SyncSender").finish_non_exhaustive()
    }
}

/// The receiving side of a channel. It can move to another thread, but cannot be cloned or shared between threads.
pub struct Receiver<T>(inner::Receiver<T>, NotSync);

type NotSync = PhantomData<Cell<()>>;

impl<T> RefUnwindSafe for Receiver<T> {}

impl<T> Receiver<T> {
    /// Receives a message, blocking until one is available.
    ///
    /// # Errors
    ///
    /// Returns [`RecvError`] if the channel is empty and all senders are gone.
    #[track_caller]
    pub fn recv(&self) -> Result<T, RecvError> {
        self.0.recv().map_err(|_| RecvError)
    }

    /// Receives a message if there is one, without blocking.
    ///
    /// # Errors
    ///
    /// Returns [`TryRecvError`] if the channel is empty.
    #[track_caller]
    pub fn try_recv(&self) -> Result<T, TryRecvError> {
        self.0.try_recv().map_err(|error| match error {
            inner::TryRecvError::Empty => TryRecvError::Empty,
            inner::TryRecvError::Disconnected => TryRecvError::Disconnected,
        })
    }

    /// Receives a message, blocking for at most `timeout`.
    ///
    /// # Errors
    ///
    /// Returns [`RecvTimeoutError`] if no message arrives in time, or if the channel is empty and all senders are gone.
    #[track_caller]
    pub fn recv_timeout(&self, timeout: Duration) -> Result<T, RecvTimeoutError> {
        self.0.recv_timeout(timeout).map_err(|error| match error {
            inner::RecvTimeoutError::Timeout => RecvTimeoutError::Timeout,
            inner::RecvTimeoutError::Disconnected => RecvTimeoutError::Disconnected,
        })
    }

    /// Returns a blocking iterator over messages, which ends when the channel is empty and all senders are gone.
    pub fn iter(&self) -> Iter<'_, T> {
        Iter { rx: self }
    }

    /// Returns a non-blocking iterator over messages, which ends when the channel is empty.
    pub fn try_iter(&self) -> TryIter<'_, T> {
        TryIter { rx: self }
    }
}

impl<T> fmt::Debug for Receiver<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Receiver").finish_non_exhaustive()
    }
}

impl<'a, T> IntoIterator for &'a Receiver<T> {
    type Item = T;
    type IntoIter = Iter<'a, T>;

    fn into_iter(self) -> Iter<'a, T> {
        self.iter()
    }
}

impl<T> IntoIterator for Receiver<T> {
    type Item = T;
    type IntoIter = IntoIter<T>;

    fn into_iter(self) -> IntoIter<T> {
        IntoIter { rx: self }
    }
}

// The iterators' field has std's name, because it appears in their `Debug` output.

/// A blocking iterator over the messages of a borrowed [`Receiver`].
#[derive(Debug)]
pub struct Iter<'a, T> {
    rx: &'a Receiver<T>,
}

impl<T> Iterator for Iter<'_, T> {
    type Item = T;

    #[track_caller]
    fn next(&mut self) -> Option<T> {
        self.rx.recv().ok()
    }
}

/// A non-blocking iterator over the messages of a [`Receiver`].
#[derive(Debug)]
pub struct TryIter<'a, T> {
    rx: &'a Receiver<T>,
}

impl<T> Iterator for TryIter<'_, T> {
    type Item = T;

    #[track_caller]
    fn next(&mut self) -> Option<T> {
        self.rx.try_recv().ok()
    }
}

/// A blocking iterator that owns its [`Receiver`].
#[derive(Debug)]
pub struct IntoIter<T> {
    rx: Receiver<T>,
}

impl<T> Iterator for IntoIter<T> {
    type Item = T;

    #[track_caller]
    fn next(&mut self) -> Option<T> {
        self.rx.recv().ok()
    }
}
