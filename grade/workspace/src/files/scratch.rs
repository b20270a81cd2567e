//! Temporary folders for a grading run.
//!
//! Most of them are in the run's build folder rather than `/tmp`. If a run is killed, the next run can then clean up.
//! This does not use `tempfile`, which `make learn` would have to compile first.

use std::fs::{self, FileTimes};
use std::io;
#[cfg(unix)]
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use walkdir::WalkDir;

/// A folder that is deleted when this is dropped.
pub struct Scratch(pub PathBuf);

impl Scratch {
    pub fn new(parent: &Path) -> Result<Scratch> {
        let folder = Scratch(parent.join(secret()?));
        create_folder(&folder.0, 0o711)?;
        Ok(folder)
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

/// Returns 32 random hexadecimal digits.
pub fn secret() -> Result<String> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).context("failed to get random bytes from the OS")?;
    Ok(format!("{:032x}", u128::from_ne_bytes(bytes)))
}

pub fn create_folder(folder: &Path, mode: u32) -> Result<()> {
    #[cfg(unix)]
    {
        const STICKY: u32 = 0o1000;
        let is_shared =
            fs::metadata(folder).is_ok_and(|metadata| metadata.permissions().mode() & STICKY != 0);
        anyhow::ensure!(
            !is_shared,
            "{} is shared by all users; use a subdirectory instead",
            folder.display()
        );
    }
    fs::create_dir_all(folder)
        .and_then(|()| set_mode(folder, mode))
        .with_context(|| folder.display().to_string())
}

/// Sets a file's Unix permissions. Does nothing on other systems.
#[cfg_attr(not(unix), expect(unused_variables, reason = "it has none"))]
pub fn set_mode(path: &Path, mode: u32) -> io::Result<()> {
    #[cfg(unix)]
    fs::set_permissions(path, fs::Permissions::from_mode(mode))?;
    Ok(())
}

/// Copies a folder, except for the paths in `skipped`. Preserves modification times, so that cargo does not rebuild.
pub fn copy(from: &Path, to: &Path, skipped: &[&Path]) -> Result<()> {
    for entry in WalkDir::new(from).into_iter().filter_entry(|one| !skipped.contains(&one.path())) {
        let entry = entry?;
        let copy = to.join(entry.path().strip_prefix(from)?);
        let copied = if entry.file_type().is_dir() {
            fs::create_dir_all(&copy)
        } else {
            let times = FileTimes::new().set_modified(entry.metadata()?.modified()?);
            fs::copy(entry.path(), &copy).and_then(|_| fs::set_times(&copy, times))
        };
        copied.with_context(|| copy.display().to_string())?;
    }
    Ok(())
}
