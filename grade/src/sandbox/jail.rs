//! Furnishes a jail: a folder that `chroot` makes the root of a process, on a kernel without Landlock.
//!
//! Running as another user would not be enough. That user could read every file that is not private, such as the staff's
//! solution, and could not reach a toolchain in the grader's home.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result};
use walkdir::WalkDir;

use crate::files::scratch::create_folder;

/// Returns the place in `jail` that has the absolute path `path` when seen from inside.
pub(super) fn inside(jail: &Path, path: &Path) -> PathBuf {
    jail.join(path.strip_prefix("/").unwrap_or(path))
}

/// Makes files and folders visible in `jail`, under their usual paths. Files are linked if possible, and else copied.
pub(crate) fn add(jail: &Path, paths: &[PathBuf]) -> Result<()> {
    for entry in paths.iter().flat_map(WalkDir::new) {
        let entry = entry?;
        let copy = inside(jail, entry.path());
        if entry.path().is_file() && !copy.exists() {
            create_parents(&copy)?;
            let file = fs::canonicalize(entry.path())?;
            fs::hard_link(&file, &copy)
                .or_else(|_| fs::copy(&file, &copy).map(drop))
                .with_context(|| copy.display().to_string())?;
        }
    }
    Ok(())
}

/// Creates the missing folders above `path`, so that a test's user can traverse them whatever the umask.
pub(crate) fn create_parents(path: &Path) -> Result<()> {
    let missing: Vec<_> = path.ancestors().skip(1).take_while(|folder| !folder.exists()).collect();
    missing.into_iter().rev().try_for_each(|folder| create_folder(folder, 0o711))
}

/// Returns the shared libraries that `program` needs, including its loader.
pub(crate) fn libraries(program: &Path) -> Result<Vec<PathBuf>> {
    let output = Command::new("ldd").arg(program).output().context("cannot run ldd")?;
    // A line is `NAME => PATH (ADDRESS)` or `PATH (ADDRESS)`. Some have a name only.
    let path = |line: &str| Some(line[line.find('/')?..line.rfind(" (")?].into());
    let lines = String::from_utf8_lossy(&output.stdout);
    Ok(lines.lines().flat_map(|line| line.split(" => ")).filter_map(path).collect())
}
