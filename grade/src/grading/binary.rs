//! Copies a submission's test binary to a separate folder, restricts who can read it, and prepares it to run in the
//! sandbox.

use std::path::{self, Path};
use std::process::Command;
use std::{env, fs};

use anyhow::{Context as _, Result};

use super::real;
use crate::files::scratch::{Scratch, create_folder, secret, set_mode};
use crate::sandbox::{Sandbox, jail, user};

/// The start of the name of a readable copy's folder, and the name of the file that holds that folder's path.
const COVER: &str = "raftlab-grade-";

/// Removes the readable copies that a killed grading run left outside its folder `work`.
pub(super) fn remove_leftovers(work: &Path) {
    for folder in fs::read_dir(work).into_iter().flatten().flatten() {
        let cover = fs::read_to_string(folder.path().join(COVER)).unwrap_or_default();
        // The record may be incomplete, or be a file of a workspace.
        let name =
            Path::new(&cover).file_name().and_then(|name| name.to_str()?.strip_prefix(COVER));
        if name.is_some_and(|secret| secret.len() == 32) {
            let _ = fs::remove_dir_all(cover);
        }
    }
}

/// A copy of a test binary, in a separate folder.
pub(crate) struct Binary {
    folder: Scratch,
    /// For a copy made by `readable`, the temporary parent of `folder`, and the folder that records its path. Other users
    /// cannot list this parent, so they cannot find the binary.
    cover: Option<[Scratch; 2]>,
    is_in_jail: bool,
}

impl Binary {
    /// Copies the binary at `built` into a new folder under `parent`. On Linux, the sandbox's user can execute the copy
    /// but not read it.
    pub(crate) fn take(built: &Path, parent: &Path) -> Result<Binary> {
        let binary = Binary { folder: Scratch::new(parent)?, cover: None, is_in_jail: false };
        binary.add(built, "lab")?;
        Ok(binary)
    }

    /// Makes a readable copy of the binary, so that the test process can load its own debug symbols. The process opens
    /// its binary by absolute path, and cannot open such a path inside the private build folder. The copy is therefore
    /// stored in the system's temporary folder. Its path is first recorded in `work`, for [`remove_leftovers`].
    pub(crate) fn readable(built: &Path, work: &Path) -> Result<Binary> {
        let cover = Scratch(path::absolute(env::temp_dir())?.join(format!("{COVER}{}", secret()?)));
        let record = Scratch::new(work)?;
        fs::write(record.0.join(COVER), cover.0.as_os_str().as_encoded_bytes())?;
        create_folder(&cover.0, 0o711)?;
        let Binary { folder, .. } = Binary::take(built, &cover.0)?;
        set_mode(&folder.0.join("lab"), 0o755)?;
        Ok(Binary { folder, cover: Some([cover, record]), is_in_jail: false })
    }

    /// Makes this binary's folder its jail, with the libraries that the original at `built` needs.
    pub(crate) fn imprison(&mut self, built: &Path) -> Result<()> {
        jail::add(self.folder(), &jail::libraries(built)?)?;
        let [null, exe] = ["dev/null", "proc/self/exe"].map(|path| self.folder().join(path));
        jail::create_parents(&null)?;
        jail::create_parents(&exe)?;
        // Few machines allow creating the device. A test needs only to read it: if it cannot write, its reruns print.
        fs::write(&null, "")?;
        set_mode(&null, 0o444)?;
        // A process finds its debug symbols through this link.
        #[cfg(unix)]
        std::os::unix::fs::symlink("/lab", exe)?;
        self.is_in_jail = true;
        Ok(())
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
        let sandbox = Sandbox { jail: self.is_in_jail.then(|| ".".into()), ..sandbox.clone() };
        // Use a relative path, because the sandbox's user is not allowed to traverse the parent folders.
        let mut command = sandbox.command(Path::new("./lab"))?;
        command.current_dir(self.folder());
        // By default, malloc reserves an arena per thread, which counts against the address space limit.
        command.env("MALLOC_ARENA_MAX", "1");
        command.envs(sandbox.cluster.then_some(("RAFTD", real::RAFTD)));
        Ok(command)
    }
}

#[test]
fn the_next_run_removes_the_readable_copy_of_a_killed_one() {
    let work = tempfile::tempdir().unwrap();
    let built = work.path().join("built");
    fs::write(&built, "").unwrap();
    let binary = Binary::readable(&built, work.path()).unwrap();
    let cover = binary.folder().parent().unwrap().to_owned();
    std::mem::forget(binary);
    assert!(cover.exists());
    remove_leftovers(work.path());
    assert!(!cover.exists());
}
