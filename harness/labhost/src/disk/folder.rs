//! The file system operations that the store uses. Tests replace them with a model that loses and tears writes.

use std::fs::{self, File, TryLockError};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, FileExt as _, MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use anyhow::{Result, bail};

use super::create_like;

pub(crate) const CURRENT: &str = "state";

/// The file name prefix for drafts. A draft is a new state file that will replace the current one once it is complete.
const DRAFT: &str = "state.new";

/// The name of a file that marks the folder as used, so that a lost state file can be detected. It is empty, or holds the
/// stamp of [`positions`](crate::positions).
pub(crate) const USED: &str = "used";

pub(crate) const LOCK: &str = "lock";

/// Returns `true` if no server has saved anything in the folder. A folder that cannot be read may be in use.
pub fn is_unused(folder: &Path) -> bool {
    [CURRENT, USED].iter().all(|name| matches!(folder.join(name).try_exists(), Ok(false)))
}

/// Replaces or creates a small file, atomically and durably.
pub fn replace(folder: &Path, name: &str, bytes: &[u8]) -> io::Result<()> {
    let path = folder.join(name);
    let (mut file, draft) = create_draft(&path)?;
    let written = file.write_all(bytes).and_then(|()| file.sync_all());
    written.inspect_err(|_| _ = fs::remove_file(&draft))?;
    fs::rename(draft, path)?;
    File::open(folder)?.sync_all()
}

/// Creates the file that will replace `path`, with the owner and mode of that file, or else of the state file.
pub(crate) fn create_draft(path: &Path) -> io::Result<(File, PathBuf)> {
    let (draft, state) = (path.with_added_extension("new"), path.with_file_name(CURRENT));
    let _ = fs::remove_file(&draft);
    Ok((create_like(&draft, if path.exists() { path } else { &state })?, draft))
}

/// Opens `lock` or `used`. A new one is like the state file, but its owner can write to it even in a read-only backup.
pub(super) fn open_marker(folder: &Path, name: &str) -> io::Result<File> {
    if let Ok(file) = create_like(&folder.join(name), &folder.join(CURRENT)) {
        let _ = file.set_permissions(fs::Permissions::from_mode(file.metadata()?.mode() | 0o600));
    }
    File::options().append(true).create(true).open(folder.join(name))
}

pub(super) trait Files {
    type File;

    /// Opens the current state file, and returns it with its contents. Returns `None` if the folder has never been
    /// used.
    fn open(&self) -> io::Result<Option<(Self::File, Vec<u8>)>>;
    /// Creates an empty draft: a new state file that will later replace the current one. `draft` is a number that
    /// identifies it.
    fn create(&self, draft: usize) -> io::Result<Self::File>;
    fn write(&self, file: &Self::File, at: usize, bytes: &[u8]) -> io::Result<()>;
    fn truncate(&self, file: &Self::File, length: usize) -> io::Result<()>;
    fn sync(&self, file: &Self::File) -> io::Result<()>;
    /// Renames a draft so that it replaces the current state file.
    fn rename(&self, draft: usize) -> io::Result<()>;
    fn remove(&self, draft: usize) -> io::Result<()>;
    /// Removes the drafts that a crash has left, since each takes about as much space as the state file.
    fn remove_drafts(&self) -> io::Result<()>;
    fn sync_folder(&self) -> io::Result<()>;
    /// Closes a file that has been unlinked.
    fn close(&self, file: Self::File);
}

/// A data folder, locked against use by other processes.
pub(super) struct Folder {
    path: PathBuf,
    _lock: File,
}

/// What was missing from a data folder before this process opened it.
pub(crate) struct Missing {
    files: Vec<PathBuf>,
    /// Innermost first.
    folders: Vec<PathBuf>,
}

impl Missing {
    /// Removes these files, and these folders if that leaves them empty.
    pub(crate) fn remove(&self) {
        self.files.iter().for_each(|file| _ = fs::remove_file(file));
        self.folders.iter().for_each(|folder| _ = fs::remove_dir(folder));
    }
}

impl Folder {
    pub(super) fn lock(path: &Path) -> Result<(Folder, Missing)> {
        let path = std::path::absolute(path)?;
        let folders = path.ancestors().take_while(|folder| !folder.exists());
        let folders: Vec<PathBuf> = folders.map(Path::to_owned).collect();
        path.parent().map_or(Ok(()), fs::create_dir_all)?;
        fs::DirBuilder::new().recursive(true).mode(0o700).create(&path)?;
        for parent in folders.iter().filter_map(|folder| folder.parent()) {
            File::open(parent)?.sync_all()?;
        }
        let has_lock = path.join(LOCK).exists();
        let lock = open_marker(&path, LOCK)?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => bail!("another process is using it"),
            Err(TryLockError::Error(error)) => return Err(error.into()),
        }
        let is_missing =
            |name: &&str| if *name == LOCK { !has_lock } else { !path.join(name).exists() };
        let files = [USED, CURRENT, LOCK].into_iter().filter(is_missing);
        let files = files.map(|name| path.join(name)).collect();
        Ok((Folder { path, _lock: lock }, Missing { files, folders }))
    }

    fn draft(&self, number: usize) -> PathBuf {
        self.path.join(if number == 0 { DRAFT.to_owned() } else { format!("{DRAFT}{number}") })
    }
}

impl Files for Folder {
    type File = File;

    fn open(&self) -> io::Result<Option<(File, Vec<u8>)>> {
        if is_unused(&self.path) {
            return Ok(None);
        }
        let path = self.path.join(CURRENT);
        let contents = fs::read(&path)?;
        Ok(Some((File::options().write(true).open(path)?, contents)))
    }

    fn create(&self, draft: usize) -> io::Result<File> {
        let _ = self.remove(draft);
        create_like(&self.draft(draft), &self.path.join(CURRENT))
    }

    fn write(&self, file: &File, at: usize, bytes: &[u8]) -> io::Result<()> {
        file.write_all_at(bytes, at as u64)
    }

    fn truncate(&self, file: &File, length: usize) -> io::Result<()> {
        file.set_len(length as u64)
    }

    fn sync(&self, file: &File) -> io::Result<()> {
        file.sync_data()
    }

    fn rename(&self, draft: usize) -> io::Result<()> {
        fs::rename(self.draft(draft), self.path.join(CURRENT))
    }

    fn remove(&self, draft: usize) -> io::Result<()> {
        fs::remove_file(self.draft(draft))
    }

    fn remove_drafts(&self) -> io::Result<()> {
        for entry in fs::read_dir(&self.path)? {
            let entry = entry?;
            if entry.file_name().to_string_lossy().starts_with(DRAFT) {
                let _ = fs::remove_file(entry.path());
            }
        }
        Ok(())
    }

    fn sync_folder(&self) -> io::Result<()> {
        File::open(&self.path)?.sync_all()
    }

    fn close(&self, file: File) {
        // Close the file in the background. It has been unlinked, so closing it frees its blocks, which takes about a
        // millisecond per megabyte.
        let _ = std::thread::Builder::new().spawn(move || drop(file));
    }
}
