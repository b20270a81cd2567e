//! `grade handout`: writes and checks the tree that students get.
//!
//! ```text
//!  workspace ── what the chosen labs need (tree.rs) ──┐
//!                                                     ├──▶ tree ──▶ no line of the solution? ──▶ written
//!  skeletons; staff/handout/: README, Makefile ───────┘                 (leak.rs)                   │
//!                              every graded test names the missing part ◀── builds ◀── lints ◀──────┘
//! ```
//!
//! Students also get the source of this crate, because they need `sweep` and `submit`. This is not a risk: the grader
//! must be safe even if students know how it works. The policy, the hidden tests and the seeds stay secret.

mod check;
mod contents;
mod leak;
mod manifests;
mod pages;
mod remnants;
mod tree;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context as _, Result, ensure};

pub use tree::{Reader, staff};

use crate::labs::Labs;
use crate::policy::Choice;
use crate::print::print;
use crate::submit::PRISTINE;
use crate::workspace::{self, Files};
use crate::{archive, cargo};

/// Write the tree that students get, without the solution, and check it.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// The folder to write. An earlier hand-out in it is replaced.
    #[arg(long, default_value = "target/handout")]
    out: PathBuf,
    /// The labs to hand out, such as 2,3, with those that they need [default: `labs` of grade.toml, or else 3,4].
    #[arg(long, value_delimiter = ',')]
    labs: Vec<String>,
    /// Write the tree and search it for leaks, but do not build and run it.
    #[arg(long)]
    no_build: bool,
}

pub fn run(options: &Options, root: &Path) -> Result<ExitCode> {
    let root = workspace::find(root)?;
    let staff = staff(&root)?;
    let folder = std::path::absolute(&options.out)?;
    let labs = labs(&staff)?.choose(&options.labs)?;
    let handed_out = write_for(&staff, Reader::Student, &labs, &folder)?;
    let names: Vec<&str> = labs.used().iter().map(|lab| &*lab.name).collect();
    let bytes: usize = handed_out.values().map(Vec::len).sum();
    let (files, size) = (handed_out.len(), bytes.div_ceil(1000));
    print(&format!("{}: {files} files, {size} KB; labs: {}\n", folder.display(), names.join(", ")));
    if !options.no_build {
        check::check(&root, &folder)?;
    }
    Ok(ExitCode::SUCCESS)
}

/// Returns the labs of the staff's workspace, with those chosen that its `grade.toml` names.
pub fn labs(staff: &Files) -> Result<Labs> {
    let policy = staff.get("grade.toml").map(|policy| String::from_utf8_lossy(policy));
    Labs::of(staff)?.with(&Choice::parse(&policy.unwrap_or_default()).context("grade.toml")?)
}

/// Like [`write_for`], for the labs that `grade.toml` names.
pub fn write(staff: &Files, reader: Reader, folder: &Path) -> Result<Files> {
    write_for(staff, reader, &labs(staff)?, folder)
}

/// Writes the tree of a reader, after searching it for secrets.
pub fn write_for(staff: &Files, reader: Reader, labs: &Labs, folder: &Path) -> Result<Files> {
    let mut handed_out = contents::of(staff, reader, labs)?;
    // Writing the tree deletes everything else in the folder.
    let used = fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_some());
    ensure!(
        !used || folder.join(PRISTINE).is_file(),
        "{} is in use: it is not an earlier hand-out",
        folder.display()
    );
    // The lock file is made in a folder next to it, so that nothing half-written is left if cargo fails.
    let mut name = folder.file_name().context("the tree needs a folder of its own")?.to_owned();
    name.push(".unfinished");
    let beside = folder.with_file_name(name);
    let lock = lock_file(&handed_out, &beside);
    let removed = fs::remove_dir_all(&beside);
    handed_out.insert("Cargo.lock".to_owned(), lock?);
    removed.with_context(|| beside.display().to_string())?;
    manifests::prune_profile(&mut handed_out)?;
    let pristine = archive::pack(&handed_out)?;
    handed_out.insert(PRISTINE.to_owned(), pristine.clone());
    // This file marks a tree that may be replaced. It is written first, so that an interrupted run can be repeated.
    let mark = folder.join(PRISTINE);
    fs::create_dir_all(mark.parent().unwrap_or(folder))?;
    fs::write(&mark, pristine).with_context(|| mark.display().to_string())?;
    workspace::write(&handed_out, folder)?;
    Ok(handed_out)
}

/// Creates a lock file without the packages that only the staff's crates need. `folder` is used temporarily. This
/// works offline if the machine has the registry's index.
fn lock_file(tree: &Files, folder: &Path) -> Result<Vec<u8>> {
    workspace::write(tree, folder)?;
    let offline = cargo::run(folder, &["update", "--workspace", "--offline", "--quiet"], &[]);
    offline.or_else(|_| cargo::run(folder, &["update", "--workspace", "--quiet"], &[]))?;
    fs::read(folder.join("Cargo.lock")).context("Cargo.lock")
}
