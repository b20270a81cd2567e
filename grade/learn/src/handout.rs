//! Generates the handout: the file tree that students receive.
//!
//! ```text
//!  workspace ── what the chosen labs need (tree.rs) ──┐
//!                                                     ├──▶ tree ──▶ no line of the solution? ──▶ merged into the folder
//!  skeletons; staff/handout/: README, Makefile ───────┘                 (leak.rs)                      (update.rs)
//! ```

mod contents;
mod leak;
mod manifests;
mod news;
mod pages;
mod remnants;
mod rubric;
mod supplied;
mod tree;
mod unit_tests;
pub mod update;

use std::path::{Path, PathBuf};
use std::{env, fs};

use anyhow::{Context as _, Result};
use labscan::rubric::Rubric;
use labworkspace::cargo;
use labworkspace::files::scratch::Scratch;
use labworkspace::files::{Files, has_extension, workspace};
use labworkspace::labs::{Lab, Labs};

pub use self::contents::Tree;
pub use self::tree::{Reader, staff};

pub const DEFAULT_FOLDER: &str = "target/handout";

/// The advice for a user who has been working in a handout inside cargo's target folder.
pub const MOVE_IT: &str =
    "`cargo clean` would delete it. Move the folder elsewhere, then run `make learn DIR=NEW-PATH`.";

/// Resolves a user-supplied folder to an absolute path. Expands `~`, because `make` and some shells do not.
pub fn folder(named: &Path) -> Result<PathBuf> {
    let at_home = named.strip_prefix("~").ok().and_then(|rest| Some(env::home_dir()?.join(rest)));
    workspace::resolved(at_home.as_deref().unwrap_or(named))
        .with_context(|| named.display().to_string())
}

/// Formats the labs' names as a title, such as `Lab 3` or `Labs 3, 4`.
pub fn titled(labs: &[&Lab]) -> String {
    let names: Vec<&str> = labs.iter().map(|lab| &*lab.name).collect();
    format!("Lab{} {}", if names.len() == 1 { "" } else { "s" }, names.join(", "))
}

/// Builds the handout's file tree for `reader`. It includes the lock file, but not the pristine copy (the archive of
/// the original files that later updates compare against).
///
/// `course` is the README section that describes the assignments, or `None` if the handout is not for a course.
pub fn complete(
    staff: &Files,
    reader: Reader,
    labs: &Labs,
    course: Option<&str>,
    rubric: &Rubric,
) -> Result<Tree> {
    let mut tree = contents::of(staff, reader, labs, course, rubric)?;
    tree.files.insert("Cargo.lock".to_owned(), lock_file(&tree.files)?);
    manifests::prune_profile(&mut tree.files)?;
    Ok(tree)
}

/// Generates the handout's `Cargo.lock`, which omits the packages that only the staff's crates need. This works offline
/// if the machine has cached the registry's index.
fn lock_file(tree: &Files) -> Result<Vec<u8>> {
    // Blank out the sources: cargo only needs them to exist, and other users may be able to read temporary files.
    let mut outline = tree.clone();
    outline.retain(|path, _| has_extension(path, "rs") || path.contains("Cargo."));
    outline
        .iter_mut()
        .filter(|(path, _)| has_extension(path, "rs"))
        .for_each(|(_, contents)| contents.clear());
    let scratch = Scratch::new(&env::temp_dir())?;
    workspace::write(&outline, &scratch.0)?;

    // Run cargo in the current folder, so that the user's cargo configuration applies.
    let manifest = format!("--manifest-path={}", scratch.0.join("Cargo.toml").display());
    let update = ["update", "--workspace", "--quiet", &manifest];
    let offline = cargo::run(Path::new("."), &[&update[..], &["--offline"]].concat(), &[]);
    offline.or_else(|_| cargo::run(Path::new("."), &update, &[]))?;
    fs::read(scratch.0.join("Cargo.lock")).context("Cargo.lock")
}
