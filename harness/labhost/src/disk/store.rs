//! Manages a server's state file: recovers its contents at startup, and makes each save durable.

use std::io::{self, ErrorKind};
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, Weak};

use anyhow::{Result, bail, ensure};
use parking_lot::{Mutex, MutexGuard};
use raftapi::harness::Write;

use super::change;
use super::folder::Files;
use crate::log::TOPIC;
use crate::{frame, recovery};

pub(super) const FORMAT: &[u8] = b"raftd 1\n";

/// The file offset of the first data frame. A state file begins with `FORMAT`, followed by the *mark*: a frame that
/// records how much of the file has been synced.
pub(super) const START: usize = FORMAT.len() + frame::HEADER;

/// The number of zero bytes by which the file is extended when it runs out of space. Space is preallocated because
/// syncing is faster if the file's size has not changed.
const GROWTH: usize = if cfg!(test) { 64 } else { 64 << 10 };

/// A large snapshot is written in pieces of this many bytes, with a sync after each. A concurrent save may have to wait
/// for all unsynced data when it syncs, so small pieces limit that wait.
const PIECE: usize = 2 << 20;

/// The error for a file that has lost saved data.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Damaged(String);

pub(super) struct Store<F: Files> {
    pub(super) files: F,
    owner: Mutex<String>,
    current: Mutex<Current<F::File>>,
    /// A generation that no crash can take back.
    pub(super) durable: Arc<AtomicU64>,
    /// The state of each draft (a new state file in preparation), indexed by draft number. This lock is never held
    /// while writing a file, so that a save does not have to wait for a snapshot to be written.
    drafts: Mutex<Vec<Slot<F::File>>>,
}

struct Current<File> {
    /// The open state file. It is `None` only while the store is being opened.
    file: Option<File>,
    generation: u64,
    /// The last saved Raft state, which is kept so that the next save can write only the difference. It is `None` after
    /// a `Write::Appended`, because the persister then modifies this shared buffer in place.
    state: Option<Arc<Vec<u8>>>,
    state_size: usize,
    snapshot: Arc<Vec<u8>>,
    /// The file offset at which the last frame ends.
    end: usize,
    /// The size of the file, including the preallocated zeros.
    size: usize,
    /// The frames beyond the mark, until [`Store::recover`] has written them again.
    unmarked: Vec<u8>,
}

impl<File> Current<File> {
    fn is_bloated(&self) -> bool {
        self.end > 2 * (self.state_size + self.snapshot.len()) + 16 * GROWTH
    }
}

/// A new state file that has been written up to the end of its snapshot.
struct Draft<File> {
    number: usize,
    file: File,
    end: usize,
}

enum Slot<File> {
    Free,
    Busy,
    /// A snapshot that Raft has not saved yet, and a draft that already contains this snapshot. The draft is kept for
    /// as long as Raft holds a reference to the snapshot.
    Prepared(Weak<Vec<u8>>, Draft<File>),
}

/// The contents recovered from a state file.
#[derive(Default)]
struct Contents {
    generation: u64,
    state: Vec<u8>,
    snapshot: Vec<u8>,
    end: usize,
    unmarked: Vec<u8>,
}

impl<F: Files> Store<F> {
    /// Opens the store, and returns it with its Raft state and snapshot. An existing file is only read. Call
    /// [`Store::remember`] and [`Store::recover`] before the first write.
    pub(super) fn open(files: F, owner: &str) -> Result<(Store<F>, Vec<u8>, Vec<u8>)> {
        let opened = match files.open() {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                bail!(Damaged(
                    "the file is missing, although this data directory has been used before"
                        .to_owned()
                ))
            }
            opened => opened?,
        };
        let (file, contents) = match opened {
            Some((file, bytes)) => (Some(file), read(&bytes, owner)?),
            None => (None, Contents::default()),
        };
        let Contents { generation, state, snapshot, end, unmarked } = contents;
        let is_new = file.is_none();
        let current = Mutex::new(Current {
            file,
            generation,
            state: None,
            state_size: state.len(),
            snapshot: Arc::default(),
            end,
            size: end,
            unmarked,
        });
        let (durable, drafts) = Default::default();
        let store = Store { files, owner: owner.to_owned().into(), current, durable, drafts };
        if is_new {
            tracing::info!(target: TOPIC, "starts without data");
            store.rewrite(&mut store.current.lock(), &[])?;
        }
        Ok((store, state, snapshot))
    }

    /// Makes what [`Store::open`] has read durable, and drops whatever a crash has left after it.
    pub(super) fn recover(&self) -> io::Result<()> {
        self.files.remove_drafts()?;
        let mut current = self.current.lock();
        let unmarked = std::mem::take(&mut current.unmarked);
        let file = current.file.as_ref().expect("an open store has a file");
        self.files.truncate(file, current.end)?;
        // After a failed sync, these bytes may be only in the page cache, where they count as clean. Another sync would
        // skip them.
        self.files.write(file, current.end - unmarked.len(), &unmarked)?;
        self.files.sync_folder()?;
        self.sync_and_mark(&current)
    }

    /// Returns the number of saves so far, the last of which may not be durable.
    pub(super) fn generation(&self) -> u64 {
        self.current.lock().generation
    }

    /// Stores the Raft state and snapshot that [`Store::open`] returned. They are passed as `Arc`s so that the store
    /// shares them with the persister instead of copying them.
    pub(super) fn remember(&self, state: Arc<Vec<u8>>, snapshot: Arc<Vec<u8>>) {
        let mut current = self.current.lock();
        current.state = Some(state);
        current.snapshot = snapshot;
    }

    /// Makes a write durable.
    pub(super) fn write(&self, write: Write<'_>) -> io::Result<()> {
        self.remove_abandoned_drafts()?;
        match write {
            Write::Whole { raft_state, snapshot } => self.save_whole(raft_state, snapshot),
            Write::Appended { replaced, head, tail } => {
                let mut current = self.lock_to_save()?;
                let kept = replaced..current.state_size;
                // Reject this change here, because recovery would be unable to apply it.
                if replaced > current.state_size {
                    return Err(frame::invalid(
                        "Raft tried to replace more bytes than it has saved",
                    ));
                }
                current.state = None;
                current.state_size = head.len() + kept.len() + tail.len();
                self.append(&mut current, &change::encode(head, kept, tail))
            }
            Write::Prepared(snapshot) => {
                let draft = self.write_draft(snapshot)?;
                self.files.sync(&draft.file)?;
                let number = draft.number;
                self.drafts.lock()[number] = Slot::Prepared(Arc::downgrade(snapshot), draft);
                Ok(())
            }
            _ => Err(ErrorKind::Unsupported.into()),
        }
    }

    /// Fails if a save has failed. Until the process has exited, another sync would mark the failed frame as durable.
    fn lock_to_save(&self) -> io::Result<MutexGuard<'_, Current<F::File>>> {
        let current = self.current.lock();
        let is_durable = self.durable.load(SeqCst) == current.generation;
        is_durable.then_some(current).ok_or_else(|| io::Error::other("an earlier save has failed"))
    }

    fn save_whole(&self, state: &Arc<Vec<u8>>, snapshot: Option<&Arc<Vec<u8>>>) -> io::Result<()> {
        let mut current = self.lock_to_save()?;
        let old = current.state.replace(Arc::clone(state));
        current.state_size = state.len();
        if let Some(snapshot) = snapshot {
            current.snapshot = Arc::clone(snapshot);
            return self.rewrite(&mut current, state);
        }
        if old.as_ref() == Some(state) {
            return Ok(());
        }
        if current.is_bloated() {
            return self.rewrite(&mut current, state);
        }
        let old = old.unwrap_or_default();
        self.append(&mut current, &change::between(&old, state))
    }

    /// Saves the same state again, as a new generation.
    pub(super) fn advance(&self) -> io::Result<()> {
        let mut current = self.lock_to_save()?;
        if let Some(state) = current.state.clone().filter(|_| current.is_bloated()) {
            return self.rewrite(&mut current, &state);
        }
        let change = change::encode(&[], 0..current.state_size, &[]);
        self.append(&mut current, &change)
    }

    /// Saves the remembered contents under another owner, in one step.
    pub(super) fn set_owner(&self, owner: String) -> io::Result<()> {
        *self.owner.lock() = owner;
        let state = self.current.lock().state.clone().expect("the service has not saved");
        self.rewrite(&mut self.current.lock(), &state)
            .inspect_err(|_| _ = self.files.remove_drafts())
    }

    fn append(&self, current: &mut Current<F::File>, change: &[u8]) -> io::Result<()> {
        current.generation += 1;
        let mut frame = frame::encode(current.generation, &[change])?;
        let at = current.end;
        current.end += frame.len();
        if current.end > current.size {
            frame.resize(frame.len() + GROWTH, 0);
            current.size = current.end + GROWTH;
        }
        let file = current.file.as_ref().expect("an open store has a file");
        self.files.write(file, at, &frame)?;
        self.sync_and_mark(current)
    }

    fn sync_and_mark(&self, current: &Current<F::File>) -> io::Result<()> {
        let file = current.file.as_ref().expect("an open store has a file");
        self.files.sync(file)?;
        self.files.write(file, FORMAT.len(), &frame::encode(current.end as u64, &[])?)?;
        self.durable.store(current.generation, SeqCst);
        Ok(())
    }

    /// Replaces the state file with a new file that contains the current snapshot and `state`.
    fn rewrite(&self, current: &mut Current<F::File>, state: &[u8]) -> io::Result<()> {
        current.generation += 1;
        let Draft { number, file, end } = match self.take_prepared(&current.snapshot) {
            Some(draft) => draft,
            None => self.write_draft(&current.snapshot)?,
        };
        current.end = self.write_frame(&file, end, current.generation, state)?;
        current.size = current.end;
        let mark = frame::encode(current.end as u64, &[])?;
        self.files.write(&file, 0, &[FORMAT, &mark].concat())?;
        self.files.sync(&file)?;
        self.files.rename(number)?;
        self.files.sync_folder()?;
        self.durable.store(current.generation, SeqCst);
        self.drafts.lock()[number] = Slot::Free;
        if let Some(old) = current.file.replace(file) {
            self.files.close(old);
        }
        Ok(())
    }

    fn write_draft(&self, snapshot: &[u8]) -> io::Result<Draft<F::File>> {
        let mut drafts = self.drafts.lock();
        let free = drafts.iter().position(|slot| matches!(slot, Slot::Free));
        let number = free.unwrap_or(drafts.len());
        if free.is_none() {
            drafts.push(Slot::Free);
        }
        drafts[number] = Slot::Busy;
        drop(drafts);

        let file = self.files.create(number)?;
        let end = self.write_frame(&file, START, 0, self.owner.lock().as_bytes())?;
        let end = self.write_frame(&file, end, 0, snapshot)?;
        Ok(Draft { number, file, end })
    }

    /// Writes a frame to a draft at the offset `at`, and returns the offset at which the frame ends.
    fn write_frame(
        &self,
        file: &F::File,
        at: usize,
        number: u64,
        body: &[u8],
    ) -> io::Result<usize> {
        if body.len() <= PIECE {
            self.files.write(file, at, &frame::encode(number, &[body])?)?;
            return Ok(at + frame::HEADER + body.len());
        }
        self.files.write(file, at, &frame::header(number, &[body])?)?;
        let mut end = at + frame::HEADER;
        for piece in body.chunks(PIECE) {
            self.files.write(file, end, piece)?;
            self.files.sync(file)?;
            end += piece.len();
        }
        Ok(end)
    }

    fn take_prepared(&self, snapshot: &Arc<Vec<u8>>) -> Option<Draft<F::File>> {
        self.take_draft(|prepared| prepared.as_ptr() == Arc::as_ptr(snapshot))
    }

    /// Removes the drafts of snapshots that Raft prepared but then discarded as outdated.
    fn remove_abandoned_drafts(&self) -> io::Result<()> {
        while let Some(draft) = self.take_draft(|prepared| prepared.strong_count() == 0) {
            self.files.remove(draft.number)?;
            self.drafts.lock()[draft.number] = Slot::Free;
            self.files.close(draft.file);
        }
        Ok(())
    }

    fn take_draft(&self, is_wanted: impl Fn(&Weak<Vec<u8>>) -> bool) -> Option<Draft<F::File>> {
        let mut drafts = self.drafts.lock();
        let matches = |slot: &&mut Slot<_>| matches!(slot, Slot::Prepared(of, _) if is_wanted(of));
        match std::mem::replace(drafts.iter_mut().find(matches)?, Slot::Busy) {
            Slot::Prepared(_, draft) => Some(draft),
            Slot::Free | Slot::Busy => unreachable!("the slot was prepared"),
        }
    }
}

/// Reads a state file's mark, which is the length up to which the file is known to be synced. Returns `None` if the
/// mark is torn.
pub(super) fn mark(file: &[u8]) -> Option<u64> {
    frame::read(&mut file.get(FORMAT.len()..)?, 0, &mut Vec::new()).ok()
}

fn read(file: &[u8], owner: &str) -> Result<Contents> {
    if !file.starts_with(FORMAT) {
        let found = file[..file.len().min(FORMAT.len())].escape_ascii();
        bail!(Damaged(format!(
            "damaged, or written by a different version: the file begins with \"{found}\""
        )));
    }
    let mut contents = Contents::default();
    let mut rest = file.get(START..).unwrap_or_default();
    let mut body = Vec::new();
    for (name, part) in [
        ("the header", &mut body),
        ("the snapshot", &mut contents.snapshot),
        ("the Raft state", &mut contents.state),
    ] {
        let read = frame::read(&mut rest, file.len(), part);
        contents.generation = read.map_err(|error| damage(name, &error))?;
    }
    let found = String::from_utf8_lossy(&body);
    ensure!(
        found == owner,
        "it belongs to {found}, not to {owner}{}",
        recovery::advice(&found, owner)
    );
    loop {
        contents.end = file.len() - rest.len();
        let (at, next) = (contents.end, contents.generation + 1);
        let damaged = |error| damage(&format!("save {next}, at byte {at},"), &error);
        match frame::read(&mut rest, file.len(), &mut body) {
            Ok(generation) => {
                if generation != next || change::apply(&mut contents.state, &body).is_none() {
                    bail!(damaged(ErrorKind::InvalidData.into()));
                }
                contents.generation = next;
            }
            Err(error) if mark(file) > Some(at as u64) => bail!(damaged(error)),
            Err(_) => {
                if mark(file).is_none() || file[at..].iter().any(|byte| *byte != 0) {
                    tracing::warn!(target: TOPIC, "a save was interrupted; drops all from byte {at}");
                }
                let marked = mark(file).and_then(|mark| usize::try_from(mark).ok());
                contents.unmarked = file[marked.unwrap_or(START)..at].to_vec();
                return Ok(contents);
            }
        }
    }
}

fn damage(part: &str, error: &io::Error) -> Damaged {
    let how = match error.kind() {
        ErrorKind::UnexpectedEof => "the file is truncated",
        _ => "its contents differ from what was saved",
    };
    Damaged(format!("{part} is damaged: {how}"))
}
