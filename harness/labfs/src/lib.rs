//! A simulated file system for testing crash recovery.
//!
//! The API and its errors follow [`std::fs`] on Linux. Outside a simulation, the same calls use the
//! real file system.
//!
//! ```
//! # labrt::sim::run(labrt::sim::Config::with_seed(1), || -> std::io::Result<()> {
//! labfs::write("result.tmp", "42")?; // readers may see a partial file
//! labfs::rename("result.tmp", "result")?; // readers see the whole file or no file
//! assert_eq!(labfs::read_to_string("result")?, "42");
//! # Ok(()) }).result.unwrap().unwrap();
//! ```
//!
//! Code under test uses [`File`] and the free functions. Tests use [`Volume`] to inspect files and
//! to simulate power losses.
//!
//! - Each node has a separate [`Volume`], which survives crashes. A test can share one volume
//!   between nodes, as Lab 1 does.
//! - Each operation takes some microseconds of virtual time, during which other tasks run and the
//!   node may crash.
//! - A write is applied in up to three pieces, so readers can see a partial write, but two writes
//!   never interleave. All other changes are atomic.
//! - A crash keeps every piece that has been applied. A [power loss](Volume::lose_power) may
//!   discard anything that was not synced.
//! - Disk errors occur only if the test enables a [`DiskFault`].
//! - Changes are logged under the `file` topic, so they appear in the timeline.
//! - [`Path`] methods such as `exists` and `is_file` bypass the simulation and access the real
//!   disk. Use [`exists`] and [`metadata`] instead.
//! - The working directory is `/`. As on ext4, file names are limited to 255 bytes, and files must
//!   be smaller than 16 TiB.
//! - Out of scope: links, permissions, timestamps, file locks, and corruption of synced data.
//!
//! # What a power loss leaves
//!
//! | Operation | labfs | POSIX guarantee | ext4 with default options |
//! | --- | --- | --- | --- |
//! | File sync | Persists everything written before the sync began. | Same as labfs. | Same as labfs. |
//! | Several unsynced writes | Any subset may survive, regardless of order, within a file and across files. | None. | May be persisted in any order. |
//! | One unsynced write | May be torn at any byte, and may lose its beginning or middle. Bytes outside the write never change. | None. | May be torn at sector boundaries. |
//! | One unsynced write, with [atomic sectors](Volume::assume_atomic_sectors) | Is torn only at sector boundaries. If it survives in a sector, so do earlier writes to that sector. | None. | Same as labfs, if the device writes sectors atomically. |
//! | Unsynced append | The file may grow, to its full size or to a multiple of 4,096 bytes, while the data is lost. The gap contains zeros, or [garbage](DiskFault::Garbage) if enabled. | None. | Same as labfs, with zeros (observed). |
//! | Unsynced `set_len` or truncation | May be kept or lost. A lost truncation may leave the old size, but with zeros from the truncation point to the next multiple of 4,096 bytes. | None. | Same as labfs (observed). |
//! | Rename | Is kept or lost atomically, and does not persist the file's data. | Atomic only while the system stays up. | Atomic, but the file may be empty, or contain only zeros even if it replaced another file (observed). |
//! | Unsynced directory changes, in Lab 1 or [as on ext4](Volume::assume_ext4_directories) | All changes after some point are lost. Syncing a file persists its creation, and syncing any directory persists all directory changes. | None. | Roughly the same as labfs. |
//! | Unsynced directory changes, in [strict mode](Volume::require_directory_syncs), the default in `raftlab`'s scenarios | Any subset may be lost, but changes to the same name stay in order. An entry is durable only after its own directory is synced (for a rename, the destination directory). | None. Linux's `fsync(2)` says to sync the directory. | More lenient than labfs. |
//! | [Failed sync](DiskFault::FailedSync), if enabled | The affected writes stay readable but may never be persisted, even if the next sync succeeds. | None for those writes. | Same as labfs. |
//!
//! The random choices are biased towards cases that recovery code tends to overlook, such as a long
//! write that is torn within its first few bytes.
//!
//! The outcomes marked *observed* occurred on Linux 7.3, on a loop device with 4,096-byte blocks
//! and the default options, which include `data=ordered`, `delalloc`, `dioread_nolock` and
//! `auto_da_alloc`. `tests/ext4.rs` reproduces that experiment. The rest of the ext4 column is
//! based on the kernel documentation, on Pillai et al., *All File Systems Are Not Created Equal*
//! (OSDI 2014), and on Rebello et al., *Can Applications Recover from fsync Failures?* (ATC 2020).

#![expect(clippy::missing_errors_doc, reason = "the errors are those of std::fs")]

mod chance;
mod contents;
mod disk;
mod faults;
mod file;
mod journal;
mod open;
mod path;
mod power;
mod sparse;
mod tree;
mod volume;

use std::ffi::OsString;
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::{fs, process, vec};

pub use faults::DiskFault;
pub use file::{File, FileExt, OpenOptions};
use tree::Tree;
use volume::Place;
pub use volume::{Action, Operation, Volume};

/// The type and size of a file or directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Metadata {
    /// `None` for a directory.
    len: Option<u64>,
}

impl Metadata {
    fn of(real: &fs::Metadata) -> Metadata {
        Metadata { len: (!real.is_dir()).then_some(real.len()) }
    }

    /// Returns the size of a file in bytes, and 0 for a directory.
    #[expect(clippy::len_without_is_empty, reason = "as in std")]
    pub fn len(&self) -> u64 {
        self.len.unwrap_or(0)
    }

    /// Returns `true` for a directory.
    pub fn is_dir(&self) -> bool {
        self.len.is_none()
    }

    /// Returns `true` for a file.
    pub fn is_file(&self) -> bool {
        self.len.is_some()
    }
}

/// A directory entry, as returned by [`read_dir`].
#[derive(Debug, Clone)]
pub struct DirEntry(PathBuf);

impl DirEntry {
    /// Returns the path of the directory, joined with the entry's name.
    pub fn path(&self) -> PathBuf {
        self.0.clone()
    }

    /// Returns the entry's name.
    pub fn file_name(&self) -> OsString {
        self.0.file_name().unwrap_or_default().to_owned()
    }
}

/// An iterator over the entries of a directory.
pub type ReadDir = vec::IntoIter<io::Result<DirEntry>>;

/// Returns the contents of a file.
pub fn read(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    File::open(path)?.read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Returns the contents of a file, which must be UTF-8.
pub fn read_to_string(path: impl AsRef<Path>) -> io::Result<String> {
    String::from_utf8(read(path)?).map_err(|error| io::Error::new(ErrorKind::InvalidData, error))
}

/// Creates or truncates a file, and writes to it. This is not atomic.
pub fn write(path: impl AsRef<Path>, contents: impl AsRef<[u8]>) -> io::Result<()> {
    File::create(path)?.write_all(contents.as_ref())
}

/// Copies a file, and returns its size. This is not atomic.
pub fn copy(from: impl AsRef<Path>, to: impl AsRef<Path>) -> io::Result<u64> {
    if let Place::Real(root) = Place::here()? {
        return fs::copy(root.join(from.as_ref()), root.join(to.as_ref()));
    }
    let mut source = File::open(&from)?;
    if source.metadata()?.is_dir() {
        return Err(
            Operation::new(Action::Read, from.as_ref()).failed(&ErrorKind::InvalidInput.into())
        );
    }
    let (mut target, mut bytes) = (File::create(to)?, Vec::new());
    source.read_to_end(&mut bytes)?;
    target.write_all(&bytes).map(|()| bytes.len() as u64)
}

/// Atomically renames a file or directory, replacing `to` if it exists.
pub fn rename(from: impl AsRef<Path>, to: impl AsRef<Path>) -> io::Result<()> {
    let (from, to) = (from.as_ref(), to.as_ref());
    match Place::here()? {
        Place::Real(root) => rename_real(&root.join(from), &root.join(to)),
        Place::Simulated(disk) => {
            let operation = Operation { to: Some(to), ..Operation::new(Action::Rename, from) };
            disk.perform(operation, |tree| tree.rename(from, to))
        }
    }
}

/// The real temporary folder is often on another device. A file from there is first copied to a name beside its new one.
fn rename_real(from: &Path, to: &Path) -> io::Result<()> {
    static NEXT: AtomicU64 = AtomicU64::new(0);
    match fs::rename(from, to) {
        Err(error) if error.kind() == ErrorKind::CrossesDevices && from.is_file() => {
            let name = format!(".labfs-{}-{}", process::id(), NEXT.fetch_add(1, Relaxed));
            let copy = to.with_file_name(name);
            let moved = fs::copy(from, &copy).and_then(|_| fs::rename(&copy, to));
            moved.inspect_err(|_| drop(fs::remove_file(&copy)))?;
            fs::remove_file(from)
        }
        result => result,
    }
}

/// Removes a file. Handles that are already open remain usable.
pub fn remove_file(path: impl AsRef<Path>) -> io::Result<()> {
    on_path(Action::Remove, path.as_ref(), fs::remove_file, Tree::remove_file)
}

/// Creates a directory. Its parent must already exist.
pub fn create_dir(path: impl AsRef<Path>) -> io::Result<()> {
    on_path(Action::Create, path.as_ref(), fs::create_dir, Tree::create_dir)
}

/// Creates a directory and any missing parents. Succeeds if the directory already exists.
pub fn create_dir_all(path: impl AsRef<Path>) -> io::Result<()> {
    let path = path.as_ref();
    if let Place::Real(root) = Place::here()? {
        return fs::create_dir_all(root.join(path));
    }
    match (create_dir(path), path.parent()) {
        (Err(error), Some(parent)) if error.kind() == ErrorKind::NotFound => {
            create_dir_all(parent).and_then(|()| create_dir(path))
        }
        (result, _) => result,
    }
    .or_else(|error| {
        let is_there = path.is_empty() || metadata(path).is_ok_and(|metadata| metadata.is_dir());
        if is_there { Ok(()) } else { Err(error) }
    })
}

/// Removes an empty directory.
pub fn remove_dir(path: impl AsRef<Path>) -> io::Result<()> {
    on_path(Action::Remove, path.as_ref(), fs::remove_dir, Tree::remove_dir)
}

/// Removes a directory and its contents, one entry at a time.
pub fn remove_dir_all(path: impl AsRef<Path>) -> io::Result<()> {
    // Here, `metadata` would follow a link out of the directory. The root must keep its `Volume::MARK`.
    if let Place::Real(root) = Place::here()?
        && root.join(path.as_ref()) != root.join(Path::new("."))
    {
        return fs::remove_dir_all(root.join(path.as_ref()));
    }
    for entry in read_dir(&path)? {
        let inner = entry?.path();
        if metadata(&inner)?.is_dir() { remove_dir_all(inner) } else { remove_file(inner) }?;
    }
    remove_dir(path)
}

/// Returns the entries of a directory, sorted by name.
pub fn read_dir(path: impl AsRef<Path>) -> io::Result<ReadDir> {
    let path = path.as_ref();
    let real = |path| fs::read_dir(path)?.map(|entry| Ok(entry?.file_name())).collect();
    let mut names: Vec<OsString> = on_path(Action::Read, path, real, |tree, path| tree.list(path))?;
    names.retain(|name| Path::new(name).file_stem() != Some(Volume::MARK.as_ref()));
    names.sort();
    Ok(names.iter().map(|name| Ok(DirEntry(path.join(name)))).collect::<Vec<_>>().into_iter())
}

/// Returns the type and size of the file or directory at `path`.
pub fn metadata(path: impl AsRef<Path>) -> io::Result<Metadata> {
    let real = |path| Ok(Metadata::of(&fs::metadata(path)?));
    on_path(Action::Read, path.as_ref(), real, |tree, path| Ok(tree.get(path)?.metadata()))
}

/// Returns `true` if a file or directory exists at `path`.
pub fn exists(path: impl AsRef<Path>) -> io::Result<bool> {
    match metadata(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
        found => found.map(|_| true),
    }
}

fn on_path<T>(
    action: Action,
    path: &Path,
    real: fn(PathBuf) -> io::Result<T>,
    simulated: fn(&mut Tree, &Path) -> io::Result<T>,
) -> io::Result<T> {
    match Place::here()? {
        Place::Real(root) => real(root.join(path)),
        Place::Simulated(disk) => {
            disk.perform(Operation::new(action, path), |tree| simulated(tree, path))
        }
    }
}
