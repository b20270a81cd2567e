//! A `Persister` backed by a file.
//!
//! ```text
//!  "raftd 1\n" │ mark │ owner │ snapshot │ Raft state │ change │ change │ ... │ zeros
//! ```
//!
//! Each part between the version string and the zeros is a [`frame`](crate::frame). The frames for the Raft state and
//! the changes are numbered with their *generation*, which is the number of saves so far.
//!
//! - A save with a new snapshot writes a new file, syncs it, renames it, and syncs the folder. If Raft prepared the
//!   snapshot in advance, most of that file has already been written and synced.
//! - Any other save appends what has changed in the Raft state, and syncs once.
//! - After that sync, the *mark* is set to the file length that is now durable. An invalid frame within that length
//!   therefore means corruption, which stops the server. An invalid frame beyond it is an interrupted save, which is
//!   discarded with a warning. Valid frames beyond it are written again, in case their sync has failed.
//!
//! The mark itself is not synced until the next save. If the power fails *and* the last save is corrupted, the
//! corruption can therefore be mistaken for an interrupted save. Like most databases, the format assumes that a write
//! never changes bytes outside its range.

mod access;
mod change;
mod folder;
#[cfg(test)]
mod simulated;
mod store;

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

use anyhow::{Context as _, Result};
use raftapi::harness::{Device as _, Disk as _, Write};
use raftapi::{Persister, SnapshotWrite};

pub(crate) use self::access::{copy_access, create_like, make_private};
use self::folder::Folder;
pub(crate) use self::folder::{CURRENT, LOCK, Missing, USED, create_draft};
pub use self::folder::{is_unused, replace};
pub(crate) use self::store::Damaged;
use self::store::{Store, mark};
use crate::log;

/// The divisor for the log's *allowance*: the amount by which the log may exceed the service's size limit (§7). The
/// allowance is the snapshot's size divided by this number. This divisor applies to a Raft that uses `save_appended`.
///
/// A larger snapshot is therefore rewritten less often. Each byte of log costs about this many bytes of snapshot
/// writes, however much data is stored. A smaller number would reduce that cost, but the log would need more memory.
const SNAPSHOT_PER_LOG: usize = 8;

/// Like `SNAPSHOT_PER_LOG`, but for a Raft that passes its whole log to every save. Such a Raft gets slower as its log
/// grows, so this larger divisor keeps the log shorter.
const SNAPSHOT_PER_WHOLE_LOG: usize = 64;

/// A data folder that this process has locked.
pub(crate) struct Locked<'a> {
    path: &'a Path,
    folder: Folder,
}

impl Locked<'_> {
    pub(crate) fn new(path: &Path) -> Result<(Locked<'_>, Missing)> {
        let (folder, missing) = Folder::lock(path).with_context(|| path.display().to_string())?;
        Ok((Locked { path, folder }, missing))
    }

    /// Reads the state file, or creates it in an unused folder. Call [`StateFile::recover`] before the first save.
    pub(crate) fn open(self, owner: &str) -> Result<(StateFile, Arc<Persister>)> {
        let place = self.path.join(CURRENT).display().to_string();
        let (store, state, snapshot) =
            Store::open(self.folder, owner).with_context(|| place.clone())?;
        folder::open_marker(self.path, USED).with_context(|| place.clone())?;
        let persister = Persister::new();
        persister.save(state, SnapshotWrite::Replace(snapshot));
        let (state, snapshot) = persister.contents();
        store.remember(state, snapshot);
        let file = StateFile { store: Arc::new(store), place };
        let appends = Arc::new(AtomicBool::new(false));
        let (heard, shared) = (Arc::clone(&appends), file.clone());
        persister.on_write(move |write| {
            shared.exit_on_error(shared.store.write(write));
            heard.fetch_or(matches!(write, Write::Appended { .. }), Relaxed);
        });
        persister.on_save(move |persister| {
            let ratio =
                if appends.load(Relaxed) { SNAPSHOT_PER_LOG } else { SNAPSHOT_PER_WHOLE_LOG };
            persister.set_allowance(persister.snapshot_size() / ratio);
        });
        Ok((file, Arc::new(persister)))
    }
}

/// The file behind a persister.
#[derive(Clone)]
pub(crate) struct StateFile {
    store: Arc<Store<Folder>>,
    place: String,
}

impl StateFile {
    /// Makes the contents durable, and cleans up after a crash.
    pub(crate) fn recover(&self) -> Result<()> {
        self.store.recover().with_context(|| self.place.clone())
    }

    /// Returns the number of saves so far, and a counter of those that are known to be durable.
    pub(crate) fn saves(&self) -> (u64, Arc<AtomicU64>) {
        (self.store.generation(), Arc::clone(&self.store.durable))
    }

    /// Makes a save that changes nothing.
    pub(crate) fn advance(&self) {
        self.exit_on_error(self.store.advance());
    }

    pub(crate) fn set_owner(&self, owner: String) -> Result<()> {
        self.store.set_owner(owner).with_context(|| format!("cannot save {}", self.place))
    }

    /// A failed save is not retried, because after a failed sync the OS may drop the data and then report success for
    /// the next sync.
    fn exit_on_error(&self, saved: std::io::Result<()>) {
        if let Err(error) = saved {
            log::exit(2, &format!("stops, because it cannot save {}: {error}", self.place));
        }
    }
}

/// Simulates a power failure by tearing any write in `folder` that has not been synced. The folder's server must not be
/// running.
pub fn lose_power(folder: &Path) -> Result<()> {
    let path = folder.join(CURRENT);
    if path.exists()
        && let Some(synced) = mark(&std::fs::read(&path)?)
    {
        std::fs::File::options().write(true).open(path)?.set_len(synced + 9)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests;
