//! Implements in-order delivery (`Network::keep_order`).
//!
//! Each request waits until the previous request on its link has been delivered or lost. If the previous request is a
//! one-way message, the wait lasts until that message's handler returns.

use std::sync::Weak;
use std::time::Duration;

use labrt::event;
use parking_lot::Mutex;

use crate::delivery::Message;

/// A request's place in line. Dropping it allows the next request to be delivered.
#[derive(Default)]
pub(crate) struct Turn {
    /// Holds the link's next request if that request arrives before this `Turn` is dropped.
    next: Mutex<Option<Box<Message>>>,
}

impl Drop for Turn {
    fn drop(&mut self) {
        if let Some(next) = self.next.get_mut().take() {
            event::after(Duration::ZERO, move || next.deliver_request());
        }
    }
}

impl Message {
    /// Delivers this request after `delay`, but not before the `previous` one on its link.
    pub(crate) fn deliver_in_order(self: Box<Self>, delay: Duration, previous: Weak<Turn>) {
        event::after(delay, move || match previous.upgrade() {
            Some(previous) => *previous.next.lock() = Some(self),
            None => self.deliver_request(),
        });
    }
}
