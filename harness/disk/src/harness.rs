//! Operations for the harness only. Submissions cannot use this module.

use std::sync::Arc;

use parking_lot::Mutex;

use crate::Persister;

/// Operations on a [`Persister`] that only the harness may use.
pub trait Disk {
    /// Returns the disk for the next incarnation of this server, and seals this one.
    ///
    /// The copy has the same contents, counters and callbacks. The sealed disk can still be read, but saves
    /// to it no longer have any effect.
    #[must_use]
    fn copy(&self) -> Persister;

    /// Returns the Raft state and the snapshot of the last save, without copying them.
    fn contents(&self) -> (Arc<Vec<u8>>, Arc<Vec<u8>>);

    /// Returns the number of saves, over all incarnations of the server.
    fn saves(&self) -> u64;

    /// Returns the number of saves that changed the snapshot, over all incarnations of the server.
    fn snapshots(&self) -> u64;

    /// Registers a callback that runs before each save.
    ///
    /// It is called with this persister, in the task that saves, after callbacks that were registered
    /// earlier. Copies inherit it. It may block. It may also end the task, in which case nothing is saved.
    fn before_save(&self, callback: impl Fn(&Persister) + Send + Sync + 'static);

    /// Registers a callback that runs after each save.
    ///
    /// It is called with this persister, in the task that saved, after callbacks that were registered
    /// earlier. Copies inherit it. It may read the persister, but must not block, nor call into the Raft
    /// that saves, which holds its lock.
    fn on_save(&self, callback: impl Fn(&Persister) + Send + Sync + 'static);
}

impl Disk for Persister {
    fn copy(&self) -> Persister {
        let mut saved = self.saved.lock();
        saved.sealed = false;
        let successor = saved.clone();
        saved.sealed = true;
        Persister { saved: Mutex::new(successor) }
    }

    fn contents(&self) -> (Arc<Vec<u8>>, Arc<Vec<u8>>) {
        let saved = self.saved.lock();
        (Arc::clone(&saved.raft_state), Arc::clone(&saved.snapshot))
    }

    fn saves(&self) -> u64 {
        self.saved.lock().saves
    }

    fn snapshots(&self) -> u64 {
        self.saved.lock().snapshots
    }

    fn before_save(&self, callback: impl Fn(&Persister) + Send + Sync + 'static) {
        self.saved.lock().before_save.push(Arc::new(callback));
    }

    fn on_save(&self, callback: impl Fn(&Persister) + Send + Sync + 'static) {
        self.saved.lock().on_save.push(Arc::new(callback));
    }
}
