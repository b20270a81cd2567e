//! Open files.

use std::io::{self, ErrorKind, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fmt, fs};

use rand::RngExt as _;

use crate::Metadata;
use crate::contents::Change;
use crate::tree::{Entry, Tree};
use crate::volume::{Action, Disk, Operation, Place};

/// How a file is opened: see [`std::fs::OpenOptions`].
#[derive(Debug, Clone, Default)]
#[expect(clippy::struct_excessive_bools, reason = "as in std")]
pub struct OpenOptions {
    read: bool,
    write: bool,
    append: bool,
    truncate: bool,
    create: bool,
    create_new: bool,
}

macro_rules! setters {
    ($($name:ident)*) => {$(
        #[doc = concat!("See [`std::fs::OpenOptions::", stringify!($name), "`].")]
        pub fn $name(&mut self, $name: bool) -> &mut OpenOptions {
            self.$name = $name;
            self
        }
    )*};
}

impl OpenOptions {
    /// Creates options that are all `false`.
    pub fn new() -> OpenOptions {
        OpenOptions::default()
    }

    setters!(read write append truncate create create_new);

    /// Opens a file with these options.
    pub fn open(&self, path: impl AsRef<Path>) -> io::Result<File> {
        let path = path.as_ref();
        Ok(File(match Place::here()? {
            Place::Real(root) => {
                let mut real = fs::File::options();
                real.read(self.read).write(self.write).append(self.append).truncate(self.truncate);
                Handle::Real(
                    real.create(self.create).create_new(self.create_new).open(root.join(path))?,
                )
            }
            Place::Simulated(disk) => {
                let action = if self.changes() { Action::Create } else { Action::Open };
                let entry =
                    disk.perform(Operation::new(action, path), |tree| self.open_in(tree, path))?;
                Handle::Simulated(Open {
                    disk,
                    entry,
                    path: path.to_owned(),
                    options: self.clone(),
                    position: 0,
                })
            }
        }))
    }

    fn writes(&self) -> bool {
        self.write || self.append
    }

    fn changes(&self) -> bool {
        self.truncate || self.create || self.create_new
    }

    fn open_in(&self, tree: &mut Tree, path: &Path) -> io::Result<Entry> {
        let makes_sense = if self.writes() {
            !(self.append && self.truncate) || self.create_new
        } else {
            self.read && !self.changes()
        };
        if !makes_sense {
            return Err(ErrorKind::InvalidInput.into());
        }
        if self.create_new || (self.create && tree.find(path)?.1.is_none()) {
            return tree.create(path, Entry::File(Arc::default()));
        }
        let entry = tree.get(path)?;
        if self.writes() {
            let file = entry.file()?;
            if self.truncate {
                file.lock().change(Change::Resize(0))?;
            }
        }
        Ok(entry)
    }
}

/// An open file. It remains the same file if it is renamed or removed.
#[derive(Debug)]
pub struct File(Handle);

#[derive(Debug)]
enum Handle {
    Real(fs::File),
    Simulated(Open),
}

impl File {
    /// Opens a file for reading, or a directory for syncing.
    pub fn open(path: impl AsRef<Path>) -> io::Result<File> {
        File::options().read(true).open(path)
    }

    /// Creates or truncates a file, and opens it for writing.
    pub fn create(path: impl AsRef<Path>) -> io::Result<File> {
        File::options().write(true).create(true).truncate(true).open(path)
    }

    /// Creates a file for reading and writing, and fails if it exists.
    pub fn create_new(path: impl AsRef<Path>) -> io::Result<File> {
        File::options().read(true).write(true).create_new(true).open(path)
    }

    /// Returns [`OpenOptions::new`].
    pub fn options() -> OpenOptions {
        OpenOptions::new()
    }

    /// Waits until what has been written would survive a [power loss](crate::Volume::lose_power).
    pub fn sync_all(&self) -> io::Result<()> {
        match &self.0 {
            Handle::Real(file) => file.sync_all(),
            Handle::Simulated(open) => open.perform(Action::Sync, |tree| {
                tree.sync(&open.entry);
                Ok(())
            }),
        }
    }

    /// Like [`sync_all`](Self::sync_all), but may leave out the times of a real file.
    pub fn sync_data(&self) -> io::Result<()> {
        if let Handle::Real(file) = &self.0 { file.sync_data() } else { self.sync_all() }
    }

    /// Cuts the file, or extends it with zeros.
    pub fn set_len(&self, size: u64) -> io::Result<()> {
        match &self.0 {
            Handle::Real(file) => file.set_len(size),
            Handle::Simulated(open) => {
                let size = usize::try_from(size).ok().filter(|_| open.options.writes());
                let change = Change::Resize(size.ok_or(ErrorKind::InvalidInput)?);
                open.perform(Action::Resize, |_| open.entry.file()?.lock().change(change))
            }
        }
    }

    /// Returns its kind and its size.
    pub fn metadata(&self) -> io::Result<Metadata> {
        match &self.0 {
            Handle::Real(file) => Ok(Metadata::of(&file.metadata()?)),
            Handle::Simulated(open) => Ok(open.entry.metadata()),
        }
    }
}

impl Read for File {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match &mut self.0 {
            Handle::Real(file) => file.read(buffer),
            Handle::Simulated(open) => open.read_with(|mut rest| rest.read(buffer)),
        }
    }

    // The steps of a run must not depend on the sizes in which a version of std reads.
    fn read_to_end(&mut self, buffer: &mut Vec<u8>) -> io::Result<usize> {
        match &mut self.0 {
            Handle::Real(file) => file.read_to_end(buffer),
            Handle::Simulated(open) => open.read_with(|mut rest| rest.read_to_end(buffer)),
        }
    }

    fn read_to_string(&mut self, buffer: &mut String) -> io::Result<usize> {
        let mut bytes = Vec::new();
        self.read_to_end(&mut bytes)?;
        bytes.as_slice().read_to_string(buffer)
    }
}

impl Write for File {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match &mut self.0 {
            Handle::Real(file) => file.write(bytes),
            Handle::Simulated(open) => open.write(bytes).map(|()| bytes.len()),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Seek for File {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let open = match &mut self.0 {
            Handle::Real(file) => return file.seek(to),
            Handle::Simulated(open) => open,
        };
        let position = match to {
            SeekFrom::Start(position) => Some(position),
            SeekFrom::End(offset) => open.entry.metadata().len().checked_add_signed(offset),
            SeekFrom::Current(offset) => (open.position as u64).checked_add_signed(offset),
        };
        open.position =
            position.and_then(|it| it.try_into().ok()).ok_or(ErrorKind::InvalidInput)?;
        Ok(open.position as u64)
    }
}

struct Open {
    disk: Arc<Disk>,
    entry: Entry,
    path: PathBuf,
    options: OpenOptions,
    position: usize,
}

impl Open {
    fn perform<T>(
        &self,
        action: Action,
        effect: impl FnOnce(&mut Tree) -> io::Result<T>,
    ) -> io::Result<T> {
        self.disk.perform(Operation::new(action, &self.path), effect)
    }

    /// Passes the rest of the file to `read`, which returns how much of it it has taken.
    fn read_with(&mut self, read: impl FnOnce(&[u8]) -> io::Result<usize>) -> io::Result<usize> {
        if !self.options.read {
            return Err(io::Error::other("the file is not open for reading"));
        }
        let count = self.perform(Action::Read, |_| {
            read(self.entry.file()?.lock().bytes.get(self.position..).unwrap_or_default())
        })?;
        self.position += count;
        Ok(count)
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        if !self.options.writes() {
            return Err(io::Error::other("the file is not open for writing"));
        }
        let size = self.disk.dice.lock().random_range(bytes.len().div_ceil(3)..=bytes.len());
        for piece in bytes.chunks(size.max(1)) {
            self.position = self.perform(Action::Write, |_| {
                let mut file = self.entry.file()?.lock();
                let at = if self.options.append { file.bytes.len() } else { self.position };
                file.change(Change::Write { at, bytes: piece.to_vec() })?;
                Ok(at + piece.len())
            })?;
        }
        Ok(())
    }
}

impl fmt::Debug for Open {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {}", self.path.display(), self.position)
    }
}
