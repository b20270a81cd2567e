//! Builds a lab's tests when another lab in the same test binary does not compile.
//!
//! The build uses a variant of the workspace in which the other lab's crates are restored to their handout versions.

use std::fs;

use anyhow::{Context as _, Error, Result};
use labbase::Root;
use labworkspace::files::tarball;
use labworkspace::files::workspace::{self, PRISTINE};
use labworkspace::labs::{Lab, Labs, crates_of};

use crate::testing::cargo::CompileError;
use crate::testing::suite::TestBinary;
use crate::testing::variant;

/// Returns `true` if all the compile errors may come from crates that the lab does not use.
pub(super) fn may_help(error: &Error, lab: &Lab, labs: &Labs, root: &Root) -> bool {
    let Some(CompileError(errors)) = error.downcast_ref() else { return false };
    let is_broken = |name: &&str| errors.contains(&format!("--> {name}/"));
    !crates_of(labs.used_by([lab])).iter().any(is_broken)
        && !unused(lab, labs).is_empty()
        && root.join(PRISTINE).is_file()
}

/// Returns the crates that are linked into the lab's test binary but that the lab does not use.
fn unused<'a>(lab: &Lab, labs: &'a Labs) -> Vec<&'a str> {
    let used = crates_of(labs.used_by([lab]));
    let mut crates = crates_of(labs.hosted_by(lab));
    crates.retain(|name| !used.contains(name));
    crates
}

pub(super) fn tests_of(lab: &Lab, labs: &Labs, root: &Root) -> Result<TestBinary> {
    let pristine = tarball::unpack(&fs::read(root.join(PRISTINE))?).context(PRISTINE)?;
    let stand_ins = workspace::sources(&pristine, &unused(lab, labs));
    let files = workspace::overlay(&workspace::read(root.path())?, &stand_ins);
    variant::tests_of(lab, labs, &files, root)
}
