//! Temporary folders of a grading.
//!
//! They are in its build folder and not in `/tmp`, so that the next grading can delete those that a killed one has left.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result};
use nix::unistd::geteuid;
use walkdir::WalkDir;

use super::hash;
use crate::grading::real;
use crate::sandbox::Sandbox;

/// A folder that is deleted when this is dropped.
pub(crate) struct Scratch(pub(crate) PathBuf);

impl Scratch {
    pub(crate) fn new(parent: &Path) -> Result<Scratch> {
        let folder = Scratch(parent.join(hash::secret()?));
        create_folder(&folder.0, 0o711)?;
        Ok(folder)
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

pub(crate) fn create_folder(folder: &Path, mode: u32) -> Result<()> {
    const STICKY: u32 = 0o1000;
    let is_shared = fs::metadata(folder).is_ok_and(|it| it.permissions().mode() & STICKY != 0);
    anyhow::ensure!(
        !is_shared,
        "{} is shared by all users: use a folder below it",
        folder.display()
    );
    fs::create_dir_all(folder)
        .and_then(|()| fs::set_permissions(folder, Permissions::from_mode(mode)))
        .with_context(|| folder.display().to_string())
}

/// Copies a folder, except for the paths in `skipped`. Files keep their times, so that cargo does not rebuild them.
pub(crate) fn copy(from: &Path, to: &Path, skipped: &[&Path]) -> Result<()> {
    for entry in WalkDir::new(from).into_iter().filter_entry(|one| !skipped.contains(&one.path())) {
        let entry = entry?;
        let copy = to.join(entry.path().strip_prefix(from)?);
        let copied = if entry.file_type().is_dir() {
            fs::create_dir_all(&copy)
        } else {
            let time = entry.metadata()?.modified()?;
            fs::copy(entry.path(), &copy).and_then(|_| File::open(&copy)?.set_modified(time))
        };
        copied.with_context(|| copy.display().to_string())?;
    }
    Ok(())
}

/// A copy of a test binary that can be run but not read, in a folder of its own.
pub(crate) struct Binary(Scratch);

impl Binary {
    pub(crate) fn take(built: &Path, parent: &Path) -> Result<Binary> {
        let binary = Binary(Scratch::new(parent)?);
        binary.add(built, "lab")?;
        Ok(binary)
    }

    /// Copies a program to the folder.
    pub(crate) fn add(&self, built: &Path, name: &str) -> Result<()> {
        let path = self.folder().join(name);
        fs::copy(built, &path).with_context(|| path.display().to_string())?;
        // If `grade` is not root, the binary runs as its owner, who must not read it either. The loader of macOS may
        // have to.
        let mode = match (cfg!(target_os = "linux"), geteuid().is_root()) {
            (true, true) => 0o711,
            (true, false) => 0o111,
            (false, _) => 0o755,
        };
        Ok(fs::set_permissions(&path, Permissions::from_mode(mode))?)
    }

    pub(crate) fn folder(&self) -> &Path {
        &self.0.0
    }

    /// Returns a command that runs the binary in its folder.
    pub(crate) fn command(&self, sandbox: &Sandbox) -> Result<Command> {
        // The path is relative, because the sandbox's user may not enter the folders above.
        let mut command = sandbox.command(Path::new("./lab"))?;
        command.current_dir(self.folder());
        if sandbox.cluster {
            // Otherwise malloc would reserve address space for many of the threads.
            command.env("RAFTD", real::RAFTD).env("MALLOC_ARENA_MAX", "1");
        }
        Ok(command)
    }
}
