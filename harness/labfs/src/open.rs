//! An open file of a simulated volume.

use std::fmt;
use std::io::{self, ErrorKind, SeekFrom};
use std::mem::DropGuard;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use labrt::dying::is_dying;
use labrt::node::Node;
use parking_lot::Mutex;

use crate::disk::{Disk, ensure_alive};
use crate::faults::io_error;
use crate::file::OpenOptions;
use crate::tree::{Entry, Tree};
use crate::volume::{Action, Operation};

pub(crate) struct Open {
    disk: Arc<Disk>,
    pub(crate) entry: Entry,
    path: PathBuf,
    options: OpenOptions,
    /// The node that has opened it. Another one may drop it after a crash.
    owner: Node,
    position: Mutex<u64>,
    /// As in Linux, each open file reports a failed sync once, whichever of them has caused it.
    known_failed_syncs: Mutex<u64>,
}

/// Where a read or a write begins.
#[derive(Clone, Copy)]
pub(crate) enum Start {
    /// At the file's position, which it advances.
    Position,
    Offset(u64),
}

impl Open {
    pub(crate) fn new(disk: Arc<Disk>, path: &Path, options: &OpenOptions) -> io::Result<Open> {
        let action = if options.changes() { Action::Create } else { Action::Open };
        let entry =
            disk.perform(Operation::new(action, path), |tree| find(&disk, tree, path, options))?;
        let failed_syncs = entry.file().map_or(0, |file| file.lock().failed_syncs);
        Ok(Open {
            disk,
            entry,
            path: path.to_owned(),
            options: options.clone(),
            owner: Node::current(),
            position: Mutex::new(0),
            known_failed_syncs: Mutex::new(failed_syncs),
        })
    }

    fn begin(&self, action: Action) -> io::Result<Operation<'_>> {
        ensure_alive(&self.owner)?;
        Ok(Operation::new(action, &self.path))
    }

    fn offset(&self, start: Start) -> u64 {
        match start {
            Start::Position => *self.position.lock(),
            Start::Offset(offset) => offset,
        }
    }

    fn advance(&self, start: Start, at: u64, count: usize) {
        if let Start::Position = start {
            *self.position.lock() = at + count as u64;
        }
    }

    /// Reads up to `most` bytes, or else all the rest, which is never short.
    pub(crate) fn read(&self, start: Start, most: Option<usize>) -> io::Result<Vec<u8>> {
        valid(Some(self.offset(start)))?;
        if !self.options.read {
            return Err(io::Error::other("the file is not open for reading"));
        }
        let operation = self.begin(Action::Read)?;
        self.disk.perform(operation, |_| {
            let at = self.offset(start);
            let mut bytes =
                self.entry.file()?.lock().cached.read(at, most.unwrap_or(usize::MAX))?;
            if most.is_some() {
                bytes.truncate(self.disk.faults.lock().shorten(operation, bytes.len()));
            }
            self.advance(start, at, bytes.len());
            Ok(bytes)
        })
    }

    pub(crate) fn write(&self, start: Start, bytes: &[u8]) -> io::Result<usize> {
        valid(Some(self.offset(start)))?;
        if !self.options.writes() {
            return Err(io::Error::other("the file is not open for writing"));
        }
        // Most crashes drop a `BufWriter`. Abandoning its task would leak memory.
        if is_dying() {
            return Ok(bytes.len());
        }
        let (operation, file) = (self.begin(Action::Write)?, &**self.entry.file()?);
        let ends = self.disk.pieces(bytes.len());
        let Some((first, others)) = ends.split_first() else { return Ok(0) };

        let (count, writing) = self.disk.perform(operation, |_| {
            let mut contents = file.lock();
            contents.finish_write();
            // As in Linux, this also holds for a write with an offset.
            let at = if self.options.append { contents.cached.len() } else { self.offset(start) };
            let allocated = usize::try_from(contents.allocated.saturating_sub(at));
            let mut faults = self.disk.faults.lock();
            let count = faults.shorten(operation, bytes.len());
            let count = faults.fit(&self.path, count, allocated.unwrap_or(usize::MAX))?;

            let sector = self.disk.guarantees.lock().sector;
            let number = contents.begin_write(at, &bytes[..count], sector)?;
            contents.land(number, *first);
            self.advance(start, at, count);
            // If the task is killed, the write ends with what has landed.
            Ok((count, DropGuard::new(number, |number| file.lock().end_write(number))))
        })?;
        for end in others {
            self.disk.step(operation, |_| {
                file.lock().land(*writing, *end);
                Ok(())
            })?;
        }
        Ok(count)
    }

    pub(crate) fn seek(&self, to: SeekFrom) -> io::Result<u64> {
        let mut position = self.position.lock();
        *position = valid(match to {
            SeekFrom::Start(offset) => Some(offset),
            SeekFrom::End(offset) => self.entry.metadata().len().checked_add_signed(offset),
            SeekFrom::Current(offset) => position.checked_add_signed(offset),
        })?;
        Ok(*position)
    }

    pub(crate) fn set_len(&self, len: u64) -> io::Result<()> {
        if !self.options.writes() {
            return Err(ErrorKind::InvalidInput.into());
        }
        self.disk.perform(self.begin(Action::Resize)?, |_| self.entry.file()?.lock().set_len(len))
    }

    pub(crate) fn sync(&self) -> io::Result<()> {
        if is_dying() {
            return Ok(());
        }
        let operation = self.begin(Action::Sync)?;
        let names = self.disk.tree.lock().journal.mark();
        let file = self.entry.file().ok().map(|file| (file, file.lock().mark()));
        self.disk.perform(operation, |tree| {
            let failure = self.disk.faults.lock().failed_sync(&self.path);
            let mut has_failed = failure.is_some();
            if let Some((file, mark)) = file {
                let mut file = file.lock();
                match failure {
                    Some(mut rng) => file.fail_sync(mark, &mut rng),
                    None => file.sync(mark),
                }
                let mut known = self.known_failed_syncs.lock();
                has_failed = *known < file.failed_syncs;
                *known = file.failed_syncs;
            }
            if has_failed {
                return Err(io_error());
            }
            tree.journal.sync(&self.entry, names, self.disk.guarantees.lock().names);
            Ok(())
        })
    }
}

/// Returns the entry to open, which it creates or truncates as the options say.
fn find(disk: &Disk, tree: &mut Tree, path: &Path, options: &OpenOptions) -> io::Result<Entry> {
    if !options.make_sense() {
        return Err(ErrorKind::InvalidInput.into());
    }
    let may_create = options.create || options.create_new;
    let found = if may_create { tree.get_or_vacant(path)? } else { Some(tree.get(path)?) };
    let Some(entry) = found else {
        disk.faults.lock().ensure_space()?;
        let entry = Entry::File(Arc::default());
        return tree.create(path, entry.clone()).map(|()| entry);
    };
    if options.create_new {
        return Err(ErrorKind::AlreadyExists.into());
    }
    if options.writes() {
        let file = entry.file()?;
        if options.truncate {
            file.lock().set_len(0)?;
        }
    }
    Ok(entry)
}

/// Linux takes positions as signed numbers.
fn valid(position: Option<u64>) -> io::Result<u64> {
    Ok(position
        .filter(|position| i64::try_from(*position).is_ok())
        .ok_or(ErrorKind::InvalidInput)?)
}

impl fmt::Debug for Open {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {}", self.path.display(), self.position.lock())
    }
}
