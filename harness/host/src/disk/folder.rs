//! The system calls of a store. Its tests replace them with a model that loses and tears writes.

use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Result, bail};

pub(super) const CURRENT: &str = "state";
const NEW: &str = "state.new";

/// An empty file, which shows that the folder has had a current file.
pub(super) const USED: &str = "used";

pub(super) trait Files {
    /// Returns the contents of the current file, if there is one.
    fn read(&self) -> io::Result<Option<Vec<u8>>>;
    /// Creates an empty file under a temporary name. The next three methods act on this file.
    fn create(&mut self) -> io::Result<()>;
    fn write(&mut self, at: usize, bytes: &[u8]) -> io::Result<()>;
    fn sync(&mut self) -> io::Result<()>;
    /// Makes the file the current one.
    fn rename(&mut self) -> io::Result<()>;
    fn sync_folder(&mut self) -> io::Result<()>;
}

/// A folder that no other process uses.
pub(super) struct Folder {
    path: PathBuf,
    file: Option<File>,
    /// The file that is being replaced.
    old: Option<File>,
    _lock: File,
}

impl Folder {
    pub(super) fn lock(path: &Path) -> Result<Folder> {
        let path = std::path::absolute(path)?;
        let missing = path.ancestors().take_while(|folder| !folder.exists()).count();
        fs::create_dir_all(&path)?;
        for parent in path.ancestors().skip(1).take(missing) {
            File::open(parent)?.sync_all()?;
        }
        let lock = File::create(path.join("lock"))?;
        match lock.try_lock() {
            Ok(()) => Ok(Folder { path, file: None, old: None, _lock: lock }),
            Err(TryLockError::WouldBlock) => bail!("another process is using it"),
            Err(TryLockError::Error(error)) => Err(error.into()),
        }
    }

    fn file(&self) -> &File {
        self.file.as_ref().expect("a store creates a file when it is opened")
    }
}

impl Files for Folder {
    fn read(&self) -> io::Result<Option<Vec<u8>>> {
        match fs::read(self.path.join(CURRENT)) {
            Err(error) if error.kind() == ErrorKind::NotFound && !self.path.join(USED).exists() => {
                Ok(None)
            }
            contents => contents.map(Some),
        }
    }

    fn create(&mut self) -> io::Result<()> {
        self.old = self.file.replace(File::create(self.path.join(NEW))?);
        Ok(())
    }

    fn write(&mut self, at: usize, bytes: &[u8]) -> io::Result<()> {
        self.file().write_all_at(bytes, at as u64)
    }

    fn sync(&mut self) -> io::Result<()> {
        self.file().sync_data()
    }

    fn rename(&mut self) -> io::Result<()> {
        fs::rename(self.path.join(NEW), self.path.join(CURRENT))
    }

    fn sync_folder(&mut self) -> io::Result<()> {
        File::open(&self.path)?.sync_all()?;
        // Closing the old file frees its blocks, which takes about a millisecond for each megabyte.
        let old = self.old.take();
        let _ = std::thread::Builder::new().spawn(move || drop(old));
        Ok(())
    }
}
