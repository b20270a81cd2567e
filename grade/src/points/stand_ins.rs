//! Builds the tests of a lab although another lab in the same binary does not compile.
//!
//! Cargo is told to take the other lab's crates from the pristine copy. Unlike a copy of the workspace, this keeps
//! the build of the harness.

use std::fs;

use anyhow::Result;

use crate::archive;
use crate::cargo::Build;
use crate::labs::{Lab, Labs, crates_of};
use crate::submit::PRISTINE;
use crate::suite::TestBinary;
use crate::workspace::{self, Files};

/// The folder of the stand-ins. They inherit from the workspace's manifest, so it must be below that.
const FOLDER: &str = "target/stand-ins";

/// Returns `None` if the lab uses all crates of its binary, or the workspace has no pristine copy.
pub(super) fn tests_of(lab: &Lab, labs: &Labs, build: &Build) -> Option<Result<TestBinary>> {
    let used = crates_of(labs.used_by([lab]));
    let mut others = crates_of(labs.all().iter().filter(|other| other.shares_binary_with(lab)));
    others.retain(|name| !used.contains(name));
    let pristine = fs::read(build.root.join(PRISTINE)).ok().filter(|_| !others.is_empty())?;
    Some(archive::unpack(&pristine).and_then(|tree| build_with(&others, &tree, lab, build)))
}

fn build_with(crates: &[&str], pristine: &Files, lab: &Lab, build: &Build) -> Result<TestBinary> {
    let mut folders = Vec::new();
    for name in crates {
        let files = workspace::below(pristine, name);
        let files = files.map(|(path, text)| (path.to_owned(), text.to_vec())).collect();
        let folder = format!("{FOLDER}/{name}");
        workspace::write(&files, &build.root.join(&folder))?;
        folders.push(folder);
    }
    let mut cargo = build.command_for(lab);
    cargo.arg(format!("--config=paths={folders:?}"));
    build.run_with_progress(cargo)
}
