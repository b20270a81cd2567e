//! The simulated disk, which defines what survives a crash.
//!
//! It uses a `parking_lot` lock rather than a `labrt` lock, because the tester also uses disks outside simulations.
//! This is safe in a simulation because the lock is held for only a few instructions, and never while waiting.

use std::{fmt, panic::Location, sync::Arc};

use labgob::Bytes;
use labrt::blame::on_the_harness;
use labrt::sim::before_shared_access;
use parking_lot::Mutex;

use crate::harness::Write;

/// A simulated disk that keeps a server's Raft state and snapshot across crashes.
///
/// Both are byte strings, initially empty, that only the server interprets. Saves are atomic: a
/// crash never leaves a partial save.
///
/// A crashed server's code may keep running for a moment. The tester therefore gives the restarted
/// server a [`copy`](crate::harness::Disk::copy) of the disk and *seals* the original, which
/// ignores any later saves. Saves from destructors that run while a server is being killed are also
/// ignored.
///
/// ```
/// # use labdisk::{Persister, SnapshotWrite};
/// let disk = Persister::new();
/// disk.save(b"log 1..=9".to_vec(), SnapshotWrite::Keep);
/// disk.save(b"log 10".to_vec(), SnapshotWrite::Replace(b"state at 9".to_vec()));
/// disk.save(b"log 10..=11".to_vec(), SnapshotWrite::Keep);
/// assert_eq!(disk.read_raft_state(), b"log 10..=11");
/// assert_eq!(disk.read_snapshot(), b"state at 9");
/// ```
///
/// The labs need only [`save`](Self::save) and the read methods.
/// [`save_appended`](Self::save_appended), [`save_shared`](Self::save_shared) and
/// [`prepare_snapshot`](Self::prepare_snapshot) are optimizations for storing many megabytes on a
/// real disk.
#[derive(Default)]
pub struct Persister {
    pub(crate) saved: Mutex<Saved>,
}

/// What a save does to the stored snapshot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SnapshotWrite {
    /// Keeps the stored snapshot.
    Keep,
    /// Replaces the stored snapshot with these bytes. The snapshot and the Raft state are saved in one atomic step.
    Replace(Vec<u8>),
}

type OnSave = dyn Fn(&Persister) + Send + Sync;
type OnWrite = dyn Fn(Write<'_>) + Send + Sync;

#[derive(Clone, Default)]
pub(crate) struct Saved {
    pub(crate) raft_state: Arc<Vec<u8>>,
    pub(crate) snapshot: Arc<Vec<u8>>,
    /// The number of saves, over all incarnations of the server.
    pub(crate) saves: u64,
    /// Number of saves that changed the snapshot.
    pub(crate) snapshots: u64,
    /// Whether the disk has been copied for the next incarnation. A sealed disk belongs to a crashed server, and
    /// ignores saves.
    pub(crate) sealed: bool,
    pub(crate) before_save: Vec<Arc<OnSave>>,
    pub(crate) on_save: Vec<Arc<OnSave>>,
    pub(crate) on_write: Option<Arc<OnWrite>>,
    /// The number of bytes that `raft_state_size` subtracts from the true size of the Raft state.
    pub(crate) allowance: usize,
}

impl Saved {
    /// Returns `true` if saves should be ignored. Checking `sealed` is not enough, because a killed server runs its
    /// destructors before the disk is sealed.
    fn is_closed(&self) -> bool {
        self.sealed || labrt::node::is_killed()
    }
}

impl Persister {
    /// Creates an empty disk.
    pub fn new() -> Persister {
        Persister::default()
    }

    /// Atomically replaces the Raft state and, if a new one is given, the snapshot.
    ///
    /// This never fails. It may block for a few milliseconds, like a real disk. Once it returns, the data is saved.
    /// The exception is a crashed server's disk, which is *sealed* and ignores saves.
    #[track_caller]
    pub fn save(&self, raft_state: Vec<u8>, snapshot: SnapshotWrite) {
        let snapshot = match snapshot {
            SnapshotWrite::Keep => None,
            SnapshotWrite::Replace(bytes) => Some(Arc::new(bytes)),
        };
        self.save_whole(raft_state, snapshot);
    }

    /// Like [`save`](Self::save), but shares the snapshot's buffer with the caller. Passing the
    /// same snapshot again does not rewrite it.
    #[track_caller]
    pub fn save_shared(&self, raft_state: Vec<u8>, snapshot: &Bytes) {
        self.save_whole(raft_state, Some(snapshot.clone().into()));
    }

    /// Atomically replaces the first `replaced` bytes of the Raft state with `head`, and appends
    /// `tail`.
    ///
    /// Unlike [`save`](Self::save), this method does not get slower as the log grows. The log is the part of the state
    /// between `head` and `tail`.
    ///
    /// # Panics
    ///
    /// Panics if the Raft state has fewer than `replaced` bytes.
    #[track_caller]
    pub fn save_appended(&self, replaced: usize, head: &[u8], tail: &[u8]) {
        before_shared_access();
        self.begin_save();
        let (size, is_closed) = {
            let saved = self.saved.lock();
            (saved.raft_state.len(), saved.is_closed())
        };
        // A crashed server does not know that its saves were ignored, so `replaced` may exceed the stored size.
        let is_valid = replaced <= size || is_closed;
        assert!(is_valid, "cannot replace {replaced} bytes of a Raft state of {size}");
        self.write(Write::Appended { replaced, head, tail });
        self.finish_save(|saved| {
            let state = Arc::make_mut(&mut saved.raft_state);
            if replaced == head.len() {
                state[..replaced].copy_from_slice(head);
            } else {
                state.splice(..replaced, head.iter().copied());
            }
            state.extend_from_slice(tail);
        });
    }

    /// Writes a snapshot ahead of time, so that a later [`save_shared`](Self::save_shared) with the
    /// same snapshot is fast.
    ///
    /// Preparing a snapshot does not change what reads return, even after a crash. The call may
    /// block for a long time, so do not hold a lock during it.
    pub fn prepare_snapshot(&self, snapshot: &Bytes) {
        self.write(Write::Prepared(&snapshot.clone().into()));
    }

    #[track_caller]
    fn save_whole(&self, raft_state: Vec<u8>, snapshot: Option<Arc<Vec<u8>>>) {
        before_shared_access();
        labrt::budget::saved(raft_state.len(), Location::caller());
        self.begin_save();
        let raft_state = Arc::new(raft_state);
        // `Arc` compares pointers first, so an unchanged shared snapshot is not compared byte by byte.
        let is_new = |new: &Arc<Vec<u8>>| *new != self.saved.lock().snapshot;
        let snapshot = snapshot.filter(is_new);
        self.write(Write::Whole { raft_state: &raft_state, snapshot: snapshot.as_ref() });
        self.finish_save(|saved| {
            saved.raft_state = raft_state;
            if let Some(snapshot) = snapshot {
                saved.snapshot = snapshot;
                saved.snapshots += 1;
            }
        });
    }

    fn begin_save(&self) {
        let before_save = {
            let saved = self.saved.lock();
            if saved.is_closed() { Vec::new() } else { saved.before_save.clone() }
        };
        for before_save in before_save {
            on_the_harness(|| before_save(self));
        }
    }

    fn write(&self, write: Write<'_>) {
        let on_write = {
            let saved = self.saved.lock();
            if saved.is_closed() { None } else { saved.on_write.clone() }
        };
        if let Some(on_write) = on_write {
            on_the_harness(|| on_write(write));
        }
    }

    fn finish_save(&self, change: impl FnOnce(&mut Saved)) {
        let on_save = {
            let mut saved = self.saved.lock();
            if saved.is_closed() {
                return;
            }
            change(&mut saved);
            saved.saves += 1;
            saved.on_save.clone()
        };
        // Run the callbacks after releasing the lock, so that they can read what was saved.
        for on_save in on_save {
            on_the_harness(|| on_save(self));
        }
    }

    /// Returns the last saved Raft state, which is empty if there is none.
    #[track_caller]
    pub fn read_raft_state(&self) -> Vec<u8> {
        before_shared_access();
        self.saved.lock().raft_state.to_vec()
    }

    /// Returns the last saved snapshot, which is empty if there is none.
    #[track_caller]
    pub fn read_snapshot(&self) -> Vec<u8> {
        before_shared_access();
        self.saved.lock().snapshot.to_vec()
    }

    /// Returns the last saved snapshot without copying it.
    #[track_caller]
    pub fn shared_snapshot(&self) -> Bytes {
        before_shared_access();
        Bytes::from(Arc::clone(&self.saved.lock().snapshot))
    }

    /// Returns the size of the Raft state in bytes, excluding the snapshot.
    ///
    /// In tests, the size is exact. Under `raftd`, the result is less than the true size when the snapshot is large. A
    /// service that takes snapshots at a fixed size threshold then takes large snapshots less often.
    pub fn raft_state_size(&self) -> usize {
        let saved = self.saved.lock();
        let size = saved.raft_state.len();
        // Never report a non-empty state as empty, even if `allowance` exceeds its size.
        size.saturating_sub(saved.allowance).max(size.min(1))
    }

    /// Returns the size of the snapshot in bytes.
    pub fn snapshot_size(&self) -> usize {
        self.saved.lock().snapshot.len()
    }
}

impl fmt::Debug for Persister {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let saved = self.saved.lock();
        f.debug_struct("Persister")
            .field("raft_state_size", &saved.raft_state.len())
            .field("snapshot_size", &saved.snapshot.len())
            .field("saves", &saved.saves)
            .field("sealed", &saved.sealed)
            .finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::harness::Disk as _;

    fn contents(disk: &Persister) -> (Vec<u8>, Vec<u8>) {
        (disk.read_raft_state(), disk.read_snapshot())
    }

    #[test]
    fn a_snapshot_saved_again_is_not_another_one() {
        let disk = Persister::new();
        for (state, snapshot) in [("a", "one"), ("b", "one"), ("c", "two")] {
            disk.save(state.into(), SnapshotWrite::Replace(snapshot.into()));
        }
        assert_eq!((disk.saves(), disk.snapshots()), (3, 2));
    }

    #[test]
    fn a_dead_server_changes_nothing_its_successor_reads() {
        let disk = Persister::new();
        disk.save(b"a".to_vec(), SnapshotWrite::Replace(b"snap".to_vec()));

        let successor = disk.copy();
        disk.save(b"late".to_vec(), SnapshotWrite::Replace(b"late".to_vec()));
        assert_eq!(contents(&successor), (b"a".to_vec(), b"snap".to_vec()));
        assert_eq!(contents(&disk), contents(&successor));
        assert_eq!(contents(&disk.copy()), contents(&successor));

        successor.save(b"b".to_vec(), SnapshotWrite::Keep);
        assert_eq!(contents(&disk), (b"a".to_vec(), b"snap".to_vec()));
        assert_eq!((disk.saves(), successor.saves()), (1, 2));
    }

    #[test]
    fn an_appending_save_replaces_the_head_and_leaves_earlier_copies_alone() {
        let disk = Persister::new();
        disk.save(b"T9|a".to_vec(), SnapshotWrite::Replace(b"snap".to_vec()));
        let successor = disk.copy();
        successor.save_appended(2, b"T10", b"bc");
        disk.save_appended(2, b"T8", b"late");
        assert_eq!(contents(&successor), (b"T10|abc".to_vec(), b"snap".to_vec()));
        assert_eq!(disk.read_raft_state(), b"T9|a");
    }

    #[test]
    fn a_prepared_snapshot_counts_only_once_it_is_saved() {
        let disk = Persister::new();
        let snapshot = Bytes::from(b"snap");
        disk.prepare_snapshot(&snapshot);
        assert_eq!((disk.saves(), disk.snapshot_size()), (0, 0));
        disk.save_shared(b"a".to_vec(), &snapshot);
        disk.save_shared(b"b".to_vec(), &snapshot);
        assert_eq!((disk.saves(), disk.snapshots()), (2, 1));
        assert_eq!(disk.shared_snapshot().as_ptr(), snapshot.as_ptr());
    }

    /// The disk keeps its old contents until a save completes, however long the save takes.
    #[test]
    fn callbacks_see_the_contents_before_and_after_each_save_of_every_incarnation() {
        let seen = Arc::new(Mutex::new(Vec::new()));
        let disk = Persister::new();
        let (before, after) = (Arc::clone(&seen), Arc::clone(&seen));
        disk.before_save(move |disk| before.lock().push(disk.read_raft_state()));
        disk.on_save(move |disk| after.lock().push(disk.read_raft_state()));
        disk.save(b"a".to_vec(), SnapshotWrite::Keep);
        disk.copy().save(b"b".to_vec(), SnapshotWrite::Keep);
        disk.save(b"late".to_vec(), SnapshotWrite::Keep); // sealed: has no effect
        assert_eq!(*seen.lock(), ["", "a", "a", "b"].map(|state| state.as_bytes().to_vec()));
    }
}
