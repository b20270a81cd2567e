//! A `Persister` on a file.
//!
//! ```text
//!  "raftd 1\n" │ mark │ owner │ snapshot │ Raft state │ change │ change │ ... │ zeros
//! ```
//!
//! Each part between the version and the zeros is a [`frame`]. From the owner on, its number is the *generation*: the
//! number of saves so far.
//!
//! - A save with a new snapshot writes a new file, syncs it, renames it, and syncs the folder.
//! - Any other save appends what has changed in the Raft state, and syncs once.
//! - After that sync, the *mark* is set to the length that is now durable. So an invalid frame before the mark is
//!   damage, which stops the server. One after the mark is an interrupted save, which is dropped with a warning.
//!
//! The mark itself is synced only by the next save. So if the power fails *and* the last save is damaged, that can look
//! like an interrupted save. Like most databases, this assumes that a write never changes bytes outside its range.

mod change;
mod folder;

use std::path::Path;
use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use parking_lot::Mutex;
use raftapi::harness::Disk as _;
use raftapi::{Persister, SnapshotWrite};

use self::folder::{Files, Folder};
use crate::frame;
use crate::log::TOPIC;

const FORMAT: &[u8] = b"raftd 1\n";

/// The position of the first frame after the mark.
const START: usize = FORMAT.len() + frame::HEADER;

/// The file grows by this many zeros at a time, because a sync is faster if the size has not changed.
const GROWTH: usize = if cfg!(test) { 64 } else { 64 << 10 };

/// Returns a persister with the contents of `folder`, whose saves are durable when they return.
///
/// If a save fails, the process exits. It is not tried again: after a failed sync, the system may have dropped the
/// data, and report success the next time.
pub fn open(folder: &Path, owner: &str) -> Result<Arc<Persister>> {
    let place = folder.join(folder::CURRENT).display().to_string();
    let opened = Folder::lock(folder).and_then(|folder| Store::open(folder, owner));
    let mut store = opened.with_context(|| place.clone())?;
    std::fs::write(folder.join(folder::USED), "").with_context(|| place.clone())?;
    let persister = Persister::new();
    persister.save(store.state.to_vec(), SnapshotWrite::Replace(store.snapshot.to_vec()));
    (store.state, store.snapshot) = persister.contents();
    let store = Mutex::new(store);
    persister.on_save(move |persister| {
        let mut store = store.lock();
        let (state, snapshot) = persister.contents();
        let snapshot = (!Arc::ptr_eq(&snapshot, &store.snapshot)).then_some(snapshot);
        if let Err(error) = store.save(state, snapshot) {
            tracing::error!(target: TOPIC, "stops, because it cannot save {place}: {error}");
            std::process::exit(2);
        }
    });
    Ok(Arc::new(persister))
}

/// Does to the folder of a dead server what a power failure may do: tears the change that was not yet synced, if any.
pub fn lose_power(folder: &Path) -> Result<()> {
    let path = folder.join(folder::CURRENT);
    if path.exists()
        && let Some(synced) = mark(&std::fs::read(&path)?)
    {
        std::fs::File::options().write(true).open(path)?.set_len(synced + 9)?;
    }
    Ok(())
}

/// Returns the length up to which a file is known to be synced, or `None` if the mark is torn.
fn mark(file: &[u8]) -> Option<u64> {
    frame::read(&mut file.get(FORMAT.len()..)?, 0, &mut Vec::new()).ok()
}

struct Store<F> {
    files: F,
    owner: String,
    generation: u64,
    state: Arc<Vec<u8>>,
    snapshot: Arc<Vec<u8>>,
    /// The end of the last frame.
    end: usize,
    /// The end of the zeros.
    size: usize,
}

impl<F: Files> Store<F> {
    fn open(files: F, owner: &str) -> Result<Store<F>> {
        let (owner, state, snapshot) = (owner.to_owned(), Arc::default(), Arc::default());
        let mut store = Store { files, owner, generation: 0, state, snapshot, end: 0, size: 0 };
        if let Some(file) = store.files.read()? {
            store.recover(&file)?;
        } else {
            tracing::info!(target: TOPIC, "starts without data");
        }
        // What was read may not be durable yet, and may be followed by a torn frame.
        store.rewrite()?;
        Ok(store)
    }

    fn recover(&mut self, file: &[u8]) -> Result<()> {
        let found = file[..file.len().min(FORMAT.len())].escape_ascii();
        ensure!(
            file.starts_with(FORMAT),
            "damaged, or of another version: it begins with \"{found}\""
        );
        let mut rest = file.get(START..).unwrap_or_default();
        let mut body = Vec::new();
        for (name, part) in [
            ("header", &mut body),
            ("snapshot", Arc::make_mut(&mut self.snapshot)),
            ("Raft state", Arc::make_mut(&mut self.state)),
        ] {
            self.generation = frame::read(&mut rest, file.len(), part)
                .with_context(|| format!("the {name} is damaged"))?;
        }
        let owner = String::from_utf8_lossy(&body);
        ensure!(owner == self.owner, "it belongs to {owner}, not to {}", self.owner);
        loop {
            let (at, next) = (file.len() - rest.len(), self.generation + 1);
            let damaged = || format!("save {next}, at byte {at}, is damaged");
            match frame::read(&mut rest, file.len(), &mut body) {
                Ok(generation) => {
                    ensure!(generation == next, "{}: its number is {generation}", damaged());
                    change::apply(Arc::make_mut(&mut self.state), &body).with_context(damaged)?;
                    self.generation = next;
                }
                Err(error) if mark(file) > Some(at as u64) => {
                    return Err(error).with_context(damaged);
                }
                Err(_) => {
                    if mark(file).is_none() || file[at..].iter().any(|byte| *byte != 0) {
                        tracing::warn!(target: TOPIC, "a save was interrupted; drops all from byte {at}");
                    }
                    return Ok(());
                }
            }
        }
    }

    fn save(&mut self, state: Arc<Vec<u8>>, snapshot: Option<Arc<Vec<u8>>>) -> std::io::Result<()> {
        if snapshot.is_none() && state == self.state {
            return Ok(());
        }
        self.generation += 1;
        let old = std::mem::replace(&mut self.state, state);
        if let Some(snapshot) = snapshot {
            self.snapshot = snapshot;
            return self.rewrite();
        }
        if self.end > 2 * (self.state.len() + self.snapshot.len()) + 16 * GROWTH {
            return self.rewrite();
        }
        let mut frame = frame::encode(self.generation, &[&change::between(&old, &self.state)])?;
        let at = self.end;
        self.end += frame.len();
        if self.end > self.size {
            frame.resize(frame.len() + GROWTH, 0);
            self.size = self.end + GROWTH;
        }
        self.files.write(at, &frame)?;
        self.files.sync()?;
        self.files.write(FORMAT.len(), &frame::encode(self.end as u64, &[])?)
    }

    fn rewrite(&mut self) -> std::io::Result<()> {
        self.files.create()?;
        self.end = START;
        for part in [self.owner.as_bytes(), &self.snapshot, &self.state] {
            let frame = frame::encode(self.generation, &[part])?;
            self.files.write(self.end, &frame)?;
            self.end += frame.len();
        }
        self.size = self.end;
        self.files.write(0, &[FORMAT, &frame::encode(self.end as u64, &[])?].concat())?;
        self.files.sync()?;
        self.files.rename()?;
        self.files.sync_folder()
    }
}

#[cfg(test)]
mod tests;
