//! Messages that are late, which a test may let arrive sooner: at a moment at which they matter.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use labrt::{event, sim};
use parking_lot::Mutex;

use crate::{MessageKind, Outgoing, delivery::Message};

/// The late messages of a network, the oldest first. Their events own them, because they own the network.
#[derive(Default)]
pub(crate) struct LateMessages(Mutex<Vec<Weak<Late>>>);

struct Late {
    kind: MessageKind,
    /// It cannot arrive before this time of the run.
    earliest: Duration,
    /// `None` once it has arrived, or has been hastened.
    message: Mutex<Option<Box<Message>>>,
}

impl LateMessages {
    /// See [`hasten`](crate::harness::hasten). It is not generic, because its callers' crates are not optimized.
    pub(crate) fn hasten(
        &self,
        delay_of: &mut dyn FnMut(&Outgoing<'_>) -> Option<Duration>,
    ) -> u64 {
        // The event of a hastened message still owns its empty place, which need not be visited again.
        let is_waiting = |late: Arc<Late>| late.message.lock().is_some();
        self.0.lock().retain(|late| late.upgrade().is_some_and(is_waiting));
        let all: Vec<Arc<Late>> = self.0.lock().iter().filter_map(Weak::upgrade).collect();
        let (now, mut hastened) = (sim::elapsed(), 0);
        for late in all.iter().filter(|late| late.earliest < now) {
            let (kind, mut place) = (late.kind, late.message.lock());
            let delay = place.as_ref().and_then(|message| delay_of(&message.outgoing(kind)));
            if let Some(delay) = delay
                && let Some(message) = place.take()
            {
                event::after(delay, move || message.deliver(kind));
                hastened += 1;
            }
        }
        hastened
    }

    fn add(&self, late: &Arc<Late>) {
        let mut all = self.0.lock();
        if all.len() == all.capacity() {
            all.retain(|late| late.strong_count() > 0);
            let left = all.len();
            all.reserve(left);
        }
        all.push(Arc::downgrade(late));
    }
}

impl Message {
    /// Delivers this message after `delay`. If it is hastened, it still takes `at_least`.
    pub(crate) fn deliver_late(
        self: Box<Self>,
        kind: MessageKind,
        at_least: Duration,
        delay: Duration,
    ) {
        let network = Arc::clone(&self.network);
        let earliest = sim::elapsed() + at_least;
        let late = Arc::new(Late { kind, earliest, message: Mutex::new(Some(self)) });
        network.late.add(&late);
        event::after(delay, move || {
            let message = late.message.lock().take();
            if let Some(message) = message {
                message.deliver(kind);
            }
        });
    }

    fn deliver(mut self: Box<Self>, kind: MessageKind) {
        match kind {
            MessageKind::Request => self.deliver_request(),
            MessageKind::Reply => self.deliver_reply(),
        }
    }
}
