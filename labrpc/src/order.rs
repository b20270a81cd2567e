//! Implements in-order delivery (`Network::keep_order`).
//!
//! Each request waits until the previous request on its link has been delivered or lost. If the previous request is a
//! one-way message, the wait lasts until that message's handler returns.

use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Weak};
use std::time::Duration;

use labrt::dying::Heir;
use labrt::event;
use parking_lot::Mutex;

use crate::delivery::Message;

/// A request's place in line. Dropping it allows the next request to be delivered.
#[derive(Default)]
pub(crate) struct Turn {
    /// Holds the link's next request if that request arrives before this `Turn` is dropped.
    next: Mutex<Option<Box<Message>>>,
    is_over: AtomicBool,
}

impl Turn {
    fn end(&self) {
        self.is_over.store(true, SeqCst);
        let next = self.next.lock().take();
        if let Some(next) = next {
            event::after(Duration::ZERO, move || next.deliver_request());
        }
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        self.end();
    }
}

impl Heir for Turn {
    fn release(self: Arc<Self>) {
        self.end();
    }
}

impl Message {
    /// Delivers this request after `delay`, but not before the `previous` one on its link.
    pub(crate) fn deliver_in_order(self: Box<Self>, delay: Duration, previous: Weak<Turn>) {
        event::after(delay, move || match previous.upgrade() {
            Some(previous) => {
                *previous.next.lock() = Some(self);
                if previous.is_over.load(SeqCst) {
                    previous.end();
                }
            }
            None => self.deliver_request(),
        });
    }
}
