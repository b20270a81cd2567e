//! Seeds a new lab folder's build cache with the libraries that were compiled for this program.
//!
//! The tests and the student commands share dependencies with this program, such as `serde` and its macros. Without the
//! copy, a learner would have to compile them twice.

use std::path::Path;
use std::{env, fs};

use anyhow::Result;
use labbase::Root;
use labworkspace::cargo;
use labworkspace::files::scratch;

/// The cargo target folder for `make learn` and `cargo learn`. This folder is small and contains no compiled solution,
/// unlike the default target folder.
const BUILD: &str = "target/learn";

/// Copies this program's build artifacts into the lab folder. Does nothing if the lab folder already has a target
/// folder. Errors are ignored: without the copy, cargo just compiles the libraries again.
pub(super) fn pass_on(root: &Root, folder: &Path) {
    let (build, target) = (root.join(BUILD), folder.join("target"));
    let Ok(program) = env::current_exe() else { return };
    if !program.starts_with(&build)
        || cargo::target(&Root::new(folder)) != target
        || target.exists()
    {
        return;
    }
    // Cargo would not notice a truncated file, so copy under a temporary name and rename when done.
    let draft = target.join("draft");
    let copy = || -> Result<()> {
        scratch::copy(&build.join("debug"), &draft, &[&program])?;
        Ok(fs::rename(&draft, target.join("debug"))?)
    };
    if copy().is_err() {
        let _ = fs::remove_dir_all(&target);
    }
}
