//! Copies a submission's test binary to a separate folder, restricts who can read it, and prepares it to run in the
//! sandbox.

use std::path::Path;
use std::process::Command;
use std::{env, fs};

use anyhow::{Context as _, Result};

use super::real;
use crate::files::scratch::{Scratch, create_folder, secret, set_mode};
use crate::sandbox::{Sandbox, user};

/// A copy of a test binary, in a separate folder.
pub(crate) struct Binary {
    folder: Scratch,
    /// For a copy made by `readable`, the temporary parent of `folder`; otherwise `None`. Other users cannot list this
    /// parent, so they cannot find the binary.
    cover: Option<Scratch>,
}

impl Binary {
    /// Copies the binary at `built` into a new folder under `parent`. On Linux, the sandbox's user can execute the copy
    /// but not read it.
    pub(crate) fn take(built: &Path, parent: &Path) -> Result<Binary> {
        let binary = Binary { folder: Scratch::new(parent)?, cover: None };
        binary.add(built, "lab")?;
        Ok(binary)
    }

    /// Makes a readable copy of the binary, so that the test process can load its own debug symbols. The process opens
    /// its binary by absolute path, and cannot open such a path inside the private build folder. The copy is therefore
    /// stored in the system's temporary folder.
    pub(crate) fn readable(built: &Path) -> Result<Binary> {
        let cover = Scratch(env::temp_dir().join(format!("raftlab-grade-{}", secret()?)));
        create_folder(&cover.0, 0o711)?;
        let Binary { folder, .. } = Binary::take(built, &cover.0)?;
        set_mode(&folder.0.join("lab"), 0o755)?;
        Ok(Binary { folder, cover: Some(cover) })
    }

    pub(crate) fn is_readable(&self) -> bool {
        self.cover.is_some()
    }

    /// Copies the executable at `built` into this binary's folder as `name`.
    pub(crate) fn add(&self, built: &Path, name: &str) -> Result<()> {
        let path = self.folder().join(name);
        fs::copy(built, &path).with_context(|| path.display().to_string())?;
        // The sandbox's user must not be able to read the file. If `grade` is not root, that user is the file's owner,
        // so remove the owner's read permission too. Outside Linux, the file stays readable, because the macOS loader
        // may need to read it.
        let mode = match (cfg!(target_os = "linux"), user::is_root()) {
            (true, true) => 0o711,
            (true, false) => 0o111,
            (false, _) => 0o755,
        };
        Ok(set_mode(&path, mode)?)
    }

    pub(crate) fn folder(&self) -> &Path {
        &self.folder.0
    }

    /// Returns a command that runs the binary in its folder.
    pub(crate) fn command(&self, sandbox: &Sandbox) -> Result<Command> {
        // Use a relative path, because the sandbox's user is not allowed to traverse the parent folders.
        let mut command = sandbox.command(Path::new("./lab"))?;
        command.current_dir(self.folder());
        // By default, malloc reserves an arena per thread, which counts against the address space limit.
        command.env("MALLOC_ARENA_MAX", "1");
        command.envs(sandbox.cluster.then_some(("RAFTD", real::RAFTD)));
        Ok(command)
    }
}
