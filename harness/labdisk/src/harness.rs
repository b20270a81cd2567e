//! Disk operations that are reserved for the harness, such as observing saves and passing a disk on to a restarted
//! server. Submissions cannot use this module.

use std::sync::Arc;

use parking_lot::Mutex;

use crate::Persister;

/// The data that a real disk must write for one [`Persister`] call.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub enum Write<'a> {
    /// A save of the whole Raft state.
    Whole {
        /// The new Raft state.
        raft_state: &'a Arc<Vec<u8>>,
        /// The new snapshot, or `None` if the snapshot is unchanged.
        snapshot: Option<&'a Arc<Vec<u8>>>,
    },
    /// A call to [`Persister::save_appended`].
    Appended {
        /// The number of bytes to replace at the start of the Raft state.
        replaced: usize,
        /// The new start of the Raft state, which takes the place of the first `replaced` bytes.
        head: &'a [u8],
        /// The bytes to append.
        tail: &'a [u8],
    },
    /// A snapshot that is written ahead of time. A later save will probably pass the same `Arc` as its snapshot.
    Prepared(&'a Arc<Vec<u8>>),
}

/// Operations on a [`Persister`] that only the harness may use.
pub trait Disk {
    /// Returns the disk for the next incarnation of this server, and seals this one.
    ///
    /// The copy has the same contents, counters and callbacks. The sealed disk can still be read, but saves
    /// to it no longer have any effect.
    #[must_use]
    fn copy(&self) -> Persister;

    /// Returns the most recently saved Raft state and snapshot, without copying them.
    fn contents(&self) -> (Arc<Vec<u8>>, Arc<Vec<u8>>);

    /// Returns the number of saves, over all incarnations of the server.
    fn saves(&self) -> u64;

    /// Returns the number of saves that changed the snapshot, over all incarnations of the server.
    fn snapshots(&self) -> u64;

    /// Registers a callback that runs before each save.
    ///
    /// The callback receives this persister and runs in the saving task, after any callbacks that were registered
    /// earlier. It may block. It may also end the task, in which case nothing is saved.
    ///
    /// Copies of the disk inherit the callback.
    fn before_save(&self, callback: impl Fn(&Persister) + Send + Sync + 'static);

    /// Registers a callback that runs after each save.
    ///
    /// The callback receives this persister and runs in the saving task, after any callbacks that were registered
    /// earlier. It may read the persister, but must not block. Nor may it call into the Raft server, because the server
    /// holds its own lock while it saves.
    ///
    /// Copies of the disk inherit the callback.
    fn on_save(&self, callback: impl Fn(&Persister) + Send + Sync + 'static);
}

/// Operations for a harness that backs a [`Persister`] with a real disk, or with a model of a real disk.
pub trait Device {
    /// Sets the callback that writes to the underlying disk. The callback must not return until the write is durable.
    ///
    /// The callback runs in the saving task, and may block. It runs after the [`before_save`](Disk::before_save)
    /// callbacks, and before the persister's contents change. Copies of the disk inherit the callback.
    fn on_write(&self, callback: impl Fn(Write<'_>) + Send + Sync + 'static);

    /// Makes [`Persister::raft_state_size`] under-report the size by `bytes`.
    fn set_allowance(&self, bytes: usize);
}

impl Disk for Persister {
    #[track_caller]
    fn copy(&self) -> Persister {
        labrt::harness_only!("Disk::copy");
        let mut saved = self.saved.lock();
        saved.sealed = false;
        let successor = saved.clone();
        saved.sealed = true;
        Persister { saved: Mutex::new(successor) }
    }

    #[track_caller]
    fn contents(&self) -> (Arc<Vec<u8>>, Arc<Vec<u8>>) {
        labrt::harness_only!("Disk::contents");
        let saved = self.saved.lock();
        (Arc::clone(&saved.raft_state), Arc::clone(&saved.snapshot))
    }

    #[track_caller]
    fn saves(&self) -> u64 {
        labrt::harness_only!("Disk::saves");
        self.saved.lock().saves
    }

    #[track_caller]
    fn snapshots(&self) -> u64 {
        labrt::harness_only!("Disk::snapshots");
        self.saved.lock().snapshots
    }

    #[track_caller]
    fn before_save(&self, callback: impl Fn(&Persister) + Send + Sync + 'static) {
        labrt::harness_only!("Disk::before_save");
        self.saved.lock().before_save.push(Arc::new(callback));
    }

    #[track_caller]
    fn on_save(&self, callback: impl Fn(&Persister) + Send + Sync + 'static) {
        labrt::harness_only!("Disk::on_save");
        self.saved.lock().on_save.push(Arc::new(callback));
    }
}

impl Device for Persister {
    #[track_caller]
    fn on_write(&self, callback: impl Fn(Write<'_>) + Send + Sync + 'static) {
        labrt::harness_only!("Device::on_write");
        self.saved.lock().on_write = Some(Arc::new(callback));
    }

    #[track_caller]
    fn set_allowance(&self, bytes: usize) {
        labrt::harness_only!("Device::set_allowance");
        self.saved.lock().allowance = bytes;
    }
}
