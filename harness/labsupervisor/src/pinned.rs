//! Keeps the current build of a test binary available, even if cargo rebuilds it while the tests are running.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::{io, process};

/// A hard link to a binary, removed on drop. Workers start from the link, so that they all test the same build.
///
/// The link has the same file name as the binary and is placed below the binary's directory, because a test finds the
/// target directory from the path of its executable.
#[derive(Debug)]
pub struct Pinned {
    path: PathBuf,
    /// A shared file lock, which keeps other processes from cleaning up the link while it is in use. `None` if no link
    /// could be created and `path` is the original binary.
    lock: Option<File>,
}

impl Pinned {
    pub fn new(binary: &Path) -> io::Result<Pinned> {
        use io::ErrorKind::{PermissionDenied, ReadOnlyFilesystem};
        match Pinned::link(binary) {
            // If the directory is read-only, use the original binary. That is safe, because cargo cannot rebuild a
            // binary in a read-only directory.
            Err(error) if matches!(error.kind(), PermissionDenied | ReadOnlyFilesystem) => {
                Ok(Pinned { path: binary.to_owned(), lock: None })
            }
            result => result.map_err(|error| {
                io::Error::other(format!("cannot copy {}: {error}", binary.display()))
            }),
        }
    }

    fn link(binary: &Path) -> io::Result<Pinned> {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        let links = binary.with_file_name(".running-tests");
        let lock_path = links.with_extension("lock");
        let open_lock = || File::options().read(true).append(true).create(true).open(&lock_path);
        // Killed processes leave their links behind, so clean up if no other process holds the lock. On a file system
        // without locks, the links remain until `cargo clean`.
        let exclusive = open_lock()?;
        if exclusive.try_lock().is_ok() {
            let _ = fs::remove_dir_all(&links);
        }
        drop(exclusive); // `unlock` fails under Wine
        let lock = open_lock()?;
        let _ = lock.lock_shared();

        fs::create_dir_all(&links)?;
        let folder = loop {
            let folder = links.join(format!("{}-{}", process::id(), NEXT.fetch_add(1, Relaxed)));
            match fs::create_dir(&folder) {
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                created => break created.map(|()| folder)?,
            }
        };
        let path = folder.join(binary.file_name().unwrap_or_default());
        // Always copy on Windows, where a linker may overwrite the binary in place, which would change a hard link too.
        if cfg!(windows) || fs::hard_link(binary, &path).is_err() {
            fs::copy(binary, &path)?;
        }
        Ok(Pinned { path, lock: Some(lock) })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Drop for Pinned {
    fn drop(&mut self) {
        if let Some(folder) = self.path.parent().filter(|_| self.lock.is_some()) {
            // If this fails, a later run cleans up.
            let _ = fs::remove_dir_all(folder);
        }
    }
}
