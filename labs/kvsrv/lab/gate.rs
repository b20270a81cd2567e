//! A clerk wrapper that can pause its caller just before a call, as a scheduler might. Tests use it to force a race
//! inside `acquire`.

use std::sync::atomic::{AtomicBool, Ordering};

use kvcheck::KvClient;
use kvsrv::{KvClerk, PutError, Version, Versioned};
use labrt::channel::{self, Receiver, Sender};
use parking_lot::Mutex;

pub(crate) struct Gate {
    client: KvClient,
    /// The number of calls that may still pass, and the channel on which the following call will block. `None` if the
    /// gate is open.
    closed: Mutex<Option<(usize, Receiver<()>)>>,
    holds: AtomicBool,
}

impl Gate {
    pub(crate) fn new(client: KvClient) -> Gate {
        Gate { client, closed: Mutex::default(), holds: AtomicBool::new(false) }
    }

    /// Lets `calls` calls pass, then blocks the next one until the returned sender is dropped.
    pub(crate) fn close_after(&self, calls: usize) -> Sender<()> {
        let (closed, opened) = channel::bounded(0);
        *self.closed.lock() = Some((calls, opened));
        closed
    }

    /// Lets all further calls pass.
    pub(crate) fn spare(&self) {
        let closed = self.closed.lock().take();
        drop(closed);
    }

    /// Returns `true` if the gate has blocked a call, now or earlier.
    pub(crate) fn holds(&self) -> bool {
        self.holds.load(Ordering::Relaxed)
    }

    fn pass(&self) {
        let Some((calls, opened)) = self.closed.lock().take() else { return };
        if calls > 0 {
            *self.closed.lock() = Some((calls - 1, opened));
            return;
        }
        self.holds.store(true, Ordering::Relaxed);
        _ = opened.recv();
    }
}

impl KvClerk for Gate {
    fn get(&self, key: &str) -> Option<Versioned> {
        self.pass();
        KvClerk::get(&self.client, key)
    }

    fn put(&self, key: &str, value: &str, version: Version) -> Result<(), PutError> {
        self.pass();
        KvClerk::put(&self.client, key, value, version)
    }
}
