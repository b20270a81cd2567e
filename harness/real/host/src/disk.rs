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
//!   discarded with a warning.
//!
//! The mark itself is not synced until the next save. If the power fails *and* the last save is corrupted, the
//! corruption can therefore be mistaken for an interrupted save. Like most databases, the format assumes that a write
//! never changes bytes outside its range.

mod change;
mod folder;
mod store;

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use anyhow::{Context as _, Result};
use raftapi::harness::{Device as _, Disk as _, Write};
use raftapi::{Persister, SnapshotWrite};

use self::folder::Folder;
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
    pub(crate) fn new(path: &Path) -> Result<Locked<'_>> {
        let folder = Folder::lock(path).with_context(|| path.display().to_string())?;
        Ok(Locked { path, folder })
    }

    /// Returns `true` if no server has saved anything here.
    pub(crate) fn is_unused(&self) -> bool {
        self.folder.is_unused()
    }

    /// Like [`open`], but for a folder that is already locked.
    pub(crate) fn open(self, owner: &str) -> Result<Arc<Persister>> {
        let place = self.path.join(folder::CURRENT).display().to_string();
        let (store, state, snapshot) =
            Store::open(self.folder, owner).with_context(|| place.clone())?;
        std::fs::write(self.path.join(folder::USED), "").with_context(|| place.clone())?;
        let persister = Persister::new();
        persister.save(state, SnapshotWrite::Replace(snapshot));
        let (state, snapshot) = persister.contents();
        store.remember(state, snapshot);
        let appends = Arc::new(AtomicBool::new(false));
        let heard = Arc::clone(&appends);
        persister.on_write(move |write| {
            if let Err(error) = store.write(write) {
                log::exit(2, &format!("stops, because it cannot save {place}: {error}"));
            }
            heard.fetch_or(matches!(write, Write::Appended { .. }), Relaxed);
        });
        persister.on_save(move |persister| {
            let ratio =
                if appends.load(Relaxed) { SNAPSHOT_PER_LOG } else { SNAPSHOT_PER_WHOLE_LOG };
            persister.set_allowance(persister.snapshot_size() / ratio);
        });
        Ok(Arc::new(persister))
    }
}

/// Opens the data in `folder` as a persister. Each save is durable by the time it returns.
///
/// If a save fails, the process exits. The save is not retried, because after a failed sync the OS may drop the data
/// and then report success for the next sync.
pub fn open(folder: &Path, owner: &str) -> Result<Arc<Persister>> {
    Locked::new(folder)?.open(owner)
}

/// Simulates a power failure by tearing any write in `folder` that has not been synced. The folder's server must not be
/// running.
pub fn lose_power(folder: &Path) -> Result<()> {
    let path = folder.join(folder::CURRENT);
    if path.exists()
        && let Some(synced) = mark(&std::fs::read(&path)?)
    {
        std::fs::File::options().write(true).open(path)?.set_len(synced + 9)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests;
