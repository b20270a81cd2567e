//! Reads the earlier handouts of a folder from its git history.
//!
//! An update leaves an edited crate alone, but it replaces the pristine copy. Only the earlier copies can then tell an
//! outdated file from an edited one.

use std::path::Path;
use std::process::{Command, Stdio};

use super::workspace::PRISTINE;
use super::{Files, tarball};

/// Returns every handout that was committed in `root`, newest first. Returns none if the folder is not in a repository.
pub fn handouts(root: &Path) -> impl Iterator<Item = Files> {
    let commits = git(root, &["rev-list", "HEAD", "--", PRISTINE]).unwrap_or_default();
    let commits: Vec<String> =
        String::from_utf8_lossy(&commits).lines().map(str::to_owned).collect();
    commits.into_iter().filter_map(|commit| {
        tarball::unpack(&git(root, &["cat-file", "blob", &format!("{commit}:./{PRISTINE}")])?).ok()
    })
}

fn git(root: &Path, arguments: &[&str]) -> Option<Vec<u8>> {
    let mut git = Command::new("git");
    git.args(arguments).current_dir(root).stdin(Stdio::null());
    // In a git hook, these variables may point to another repository.
    git.env_remove("GIT_DIR").env_remove("GIT_WORK_TREE");
    git.output().ok().filter(|output| output.status.success()).map(|output| output.stdout)
}
