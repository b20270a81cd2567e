//! Open files.

use std::fs;
use std::io::{self, ErrorKind, Read, Seek, SeekFrom, Write};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use crate::Metadata;
use crate::open::{Open, Start};
use crate::volume::Place;

/// Options for opening a file, like [`std::fs::OpenOptions`].
#[derive(Debug, Clone, Default)]
#[expect(clippy::struct_excessive_bools, reason = "as in std")]
pub struct OpenOptions {
    pub(crate) read: bool,
    write: bool,
    pub(crate) append: bool,
    pub(crate) truncate: bool,
    pub(crate) create: bool,
    pub(crate) create_new: bool,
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
    /// Creates a set of options with every flag set to `false`.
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
            Place::Simulated(disk) => Handle::Simulated(Arc::new(Open::new(disk, path, self)?)),
        }))
    }

    pub(crate) fn writes(&self) -> bool {
        self.write || self.append
    }

    pub(crate) fn changes(&self) -> bool {
        self.truncate || self.create || self.create_new
    }

    pub(crate) fn make_sense(&self) -> bool {
        if self.writes() {
            !(self.append && self.truncate) || self.create_new
        } else {
            self.read && !self.changes()
        }
    }
}

/// An open file, like [`std::fs::File`].
///
/// Written data is visible to readers immediately, but is not guaranteed to survive a power loss
/// until [`sync_all`](Self::sync_all) succeeds. The handle keeps referring to the same file if that
/// file is renamed or removed.
///
/// Tasks can share a handle: `&File` also implements `Read`, `Write` and `Seek`, and [`FileExt`]
/// provides reads and writes at explicit offsets.
///
/// This example replaces a file atomically and durably:
///
/// ```
/// use std::io::Write;
///
/// # labrt::sim::run(labrt::sim::Config::with_seed(1), || -> std::io::Result<()> {
/// let mut file = labfs::File::create("state.tmp")?;
/// file.write_all(b"42")?;
/// file.sync_all()?; // persists the data
/// labfs::rename("state.tmp", "state")?;
/// labfs::File::open(".")?.sync_all()?; // persists the rename
/// # Ok(()) }).result.unwrap().unwrap();
/// ```
#[derive(Debug)]
pub struct File(Handle);

#[derive(Debug)]
enum Handle {
    Real(fs::File),
    Simulated(Arc<Open>),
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

    /// Blocks until all data written before this call is durable, meaning that it will survive a
    /// [power loss](crate::Volume::lose_power).
    pub fn sync_all(&self) -> io::Result<()> {
        match &self.0 {
            Handle::Real(file) => file.sync_all().map(|()| count_sync()),
            Handle::Simulated(open) => open.sync(),
        }
    }

    /// Like [`sync_all`](Self::sync_all), but may not sync the timestamps of a real file.
    pub fn sync_data(&self) -> io::Result<()> {
        if let Handle::Real(file) = &self.0 {
            file.sync_data().map(|()| count_sync())
        } else {
            self.sync_all()
        }
    }

    /// Truncates the file to `size` bytes, or extends it with zeros.
    pub fn set_len(&self, size: u64) -> io::Result<()> {
        match &self.0 {
            Handle::Real(file) => file.set_len(size),
            Handle::Simulated(open) => open.set_len(size),
        }
    }

    /// Returns the file's type and size.
    pub fn metadata(&self) -> io::Result<Metadata> {
        match &self.0 {
            Handle::Real(file) => Ok(Metadata::of(&file.metadata()?)),
            Handle::Simulated(open) => Ok(open.entry.metadata()),
        }
    }
}

/// How often this process has synced a real file.
pub(crate) static REAL_SYNCS: AtomicU64 = AtomicU64::new(0);

fn count_sync() {
    REAL_SYNCS.fetch_add(1, Relaxed);
}

/// Positional reads and writes, as in `std::os::unix::fs::FileExt`, plus `try_clone`.
///
/// These methods do not move the file's cursor, except for real files on Windows.
pub trait FileExt {
    /// Reads from `offset` and returns the number of bytes read, which may be less than the
    /// buffer's length.
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize>;

    /// Writes at `offset` and returns the number of bytes written, which may be less than
    /// `bytes.len()`. As on Linux, the offset is ignored if the file was opened in append mode.
    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<usize>;

    /// Returns another handle to the same open file. The two handles share a cursor.
    fn try_clone(&self) -> io::Result<File>;

    /// Fills the buffer with the bytes starting at `offset`. Fails with
    /// [`ErrorKind::UnexpectedEof`] if the file is too short.
    fn read_exact_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        let mut done = 0;
        while done < buffer.len() {
            match self.read_at(&mut buffer[done..], offset + done as u64) {
                Ok(0) => return Err(ErrorKind::UnexpectedEof.into()),
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                count => done += count?,
            }
        }
        Ok(())
    }

    /// Writes all of `bytes`, starting at `offset`.
    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let mut done = 0;
        while done < bytes.len() {
            match self.write_at(&bytes[done..], offset + done as u64) {
                Ok(0) => return Err(ErrorKind::WriteZero.into()),
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                count => done += count?,
            }
        }
        Ok(())
    }
}

impl FileExt for File {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        match &self.0 {
            #[cfg(unix)]
            Handle::Real(file) => std::os::unix::fs::FileExt::read_at(file, buffer, offset),
            #[cfg(windows)]
            Handle::Real(file) => std::os::windows::fs::FileExt::seek_read(file, buffer, offset),
            Handle::Simulated(open) => {
                open.read(Start::Offset(offset), Some(buffer.len()))?.as_slice().read(buffer)
            }
        }
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<usize> {
        match &self.0 {
            #[cfg(unix)]
            Handle::Real(file) => std::os::unix::fs::FileExt::write_at(file, bytes, offset),
            #[cfg(windows)]
            Handle::Real(file) => std::os::windows::fs::FileExt::seek_write(file, bytes, offset),
            Handle::Simulated(open) => open.write(Start::Offset(offset), bytes),
        }
    }

    fn try_clone(&self) -> io::Result<File> {
        Ok(File(match &self.0 {
            Handle::Real(file) => Handle::Real(file.try_clone()?),
            Handle::Simulated(open) => Handle::Simulated(Arc::clone(open)),
        }))
    }
}

/// Implements the traits of `std::io`, for a file and for a reference to one.
macro_rules! io_traits {
    ($($file:ty),*) => {$(
        impl Read for $file {
            fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
                match &self.0 {
                    Handle::Real(file) => (&*file).read(buffer),
                    Handle::Simulated(open) => {
                        open.read(Start::Position, Some(buffer.len()))?.as_slice().read(buffer)
                    }
                }
            }

            // The steps of a run must not depend on the sizes in which a version of std reads.
            fn read_to_end(&mut self, buffer: &mut Vec<u8>) -> io::Result<usize> {
                match &self.0 {
                    Handle::Real(file) => (&*file).read_to_end(buffer),
                    Handle::Simulated(open) => {
                        open.read(Start::Position, None)?.as_slice().read_to_end(buffer)
                    }
                }
            }

            fn read_to_string(&mut self, buffer: &mut String) -> io::Result<usize> {
                let mut bytes = Vec::new();
                self.read_to_end(&mut bytes)?;
                bytes.as_slice().read_to_string(buffer)
            }
        }

        impl Write for $file {
            fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
                match &self.0 {
                    Handle::Real(file) => (&*file).write(bytes),
                    Handle::Simulated(open) => open.write(Start::Position, bytes),
                }
            }

            fn flush(&mut self) -> io::Result<()> {
                Ok(())
            }
        }

        impl Seek for $file {
            fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
                match &self.0 {
                    Handle::Real(file) => (&*file).seek(to),
                    Handle::Simulated(open) => open.seek(to),
                }
            }
        }
    )*};
}

io_traits!(File, &File);
