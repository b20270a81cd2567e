//! The state of a task that is blocked on a channel of capacity 0. The `rendezvous` module describes the protocol.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use parking_lot::Mutex;

use super::os_threads::wake_threads;
use super::parcel::Parcel;
use crate::kernel::{self, Key, Kind};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Side {
    Sending,
    Receiving,
}

impl Side {
    pub(super) fn other(self) -> Side {
        match self {
            Side::Sending => Side::Receiving,
            Side::Receiving => Side::Sending,
        }
    }

    #[inline]
    pub(super) fn kind(self) -> Kind {
        match self {
            Side::Sending => Kind::Send,
            Side::Receiving => Kind::Receive,
        }
    }
}

/// One blocked operation. A task in a `select!` can have several.
#[derive(Clone)]
pub(super) struct Waiter {
    pub(super) claim: Arc<Claim>,
    /// The operation's index in its `select!`, or 0 for a plain send or receive.
    pub(super) arm: usize,
    pub(super) packet: Arc<Packet>,
}

/// Records which of a blocked task's operations has been claimed, if any. A task on the other side of the channel makes
/// the claim. All arms of a `select!` share one `Claim`, so at most one arm can be claimed.
pub(super) struct Claim {
    /// The index of the claimed operation plus one, or zero if none is claimed.
    arm: AtomicUsize,
    /// `true` if the task prefers its first operation, should several be on one channel.
    pub(super) is_biased: bool,
}

/// The slot through which a message passes from a sender to a receiver.
pub(super) struct Packet {
    content: Mutex<Content>,
}

pub(super) enum Content {
    /// The sender has not stored a message yet.
    Empty,
    /// The sender has stored the message, and the receiver has not taken it yet.
    Full(Parcel),
    /// The receiver has taken the message.
    Taken,
    /// One side gave up before the message was taken, so the other side must retry. If a message had already been
    /// stored, it is kept here for the sender to take back.
    Withdrawn(Option<Parcel>),
}

impl Claim {
    pub(super) fn new() -> Arc<Self> {
        Claim::of_select(true)
    }

    pub(super) fn of_select(is_biased: bool) -> Arc<Self> {
        Arc::new(Claim { arm: AtomicUsize::new(0), is_biased })
    }

    /// Returns the index of the blocked operation that a task on the other side of the channel has claimed, if any.
    pub(super) fn claimed(&self) -> Option<usize> {
        self.arm.load(Relaxed).checked_sub(1)
    }

    /// Marks the blocked operation at index `arm` as claimed. Passing `None` releases the claim, so that another task
    /// can claim one of the operations.
    pub(super) fn set(&self, arm: Option<usize>) {
        self.arm.store(arm.map_or(0, |arm| arm + 1), Relaxed);
    }

    /// Returns the key that a task waits on while it is blocked in a `select!`. The key is notified when one of the
    /// task's operations is claimed, or when the task must recheck the channel for another reason.
    pub(super) fn key(&self) -> Key {
        Key::of(&raw const self.arm, Kind::Receive)
    }
}

impl Packet {
    pub(super) fn new(content: Content) -> Arc<Self> {
        Arc::new(Packet { content: Mutex::new(content) })
    }

    /// Returns the key that is notified whenever the content changes.
    pub(super) fn key(&self) -> Key {
        Key::of(&raw const self.content, Kind::Send)
    }

    /// Stores the message, or returns it if the packet was withdrawn.
    pub(super) fn fill(&self, message: Parcel) -> Result<(), Parcel> {
        let mut content = self.content.lock();
        if !matches!(*content, Content::Empty) {
            return Err(message);
        }
        *content = Content::Full(message);
        Ok(())
    }

    pub(super) fn take(&self) -> Option<Parcel> {
        let mut content = self.content.lock();
        match std::mem::replace(&mut *content, Content::Taken) {
            Content::Full(message) => Some(message),
            other => {
                *content = other;
                None
            }
        }
    }

    pub(super) fn is_taken(&self) -> bool {
        matches!(*self.content.lock(), Content::Taken)
    }

    /// Returns `true` if one side has given up on this packet.
    pub(super) fn is_withdrawn(&self) -> bool {
        matches!(*self.content.lock(), Content::Withdrawn(_))
    }

    /// Gives the message back to the sender if the receiver withdrew without taking it. A receiver withdraws when it is
    /// killed, for example.
    pub(super) fn take_back(&self) -> Option<Parcel> {
        match &mut *self.content.lock() {
            Content::Withdrawn(message) => message.take(),
            Content::Empty | Content::Full(_) | Content::Taken => None,
        }
    }

    /// Records that the task on the `owner` side has given up on this packet. If that task is the sender and it has
    /// already stored its message, nothing changes, so the receiver can still take the message.
    pub(super) fn withdraw(&self, owner: Side) {
        let mut content = self.content.lock();
        *content = match std::mem::replace(&mut *content, Content::Taken) {
            Content::Empty => Content::Withdrawn(None),
            Content::Full(message) if owner == Side::Receiving => Content::Withdrawn(Some(message)),
            other => other,
        };
    }
}

impl Waiter {
    pub(super) fn is_free(&self) -> bool {
        self.claim.claimed().is_none()
    }

    /// Takes the message, if it is there, and wakes its sender.
    pub(super) fn take(&self) -> Option<Parcel> {
        self.packet.take().inspect(|_| self.notify())
    }

    /// Wakes the tasks on both sides, so that they recheck the state.
    pub(super) fn notify(&self) {
        let (packet, claim) = (self.packet.key(), self.claim.key());
        if kernel::try_with(|kernel| kernel.wake_all(packet) + kernel.wake_all(claim)).is_none() {
            wake_threads();
        }
    }
}
