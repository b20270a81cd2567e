//! Builds the tests from a modified copy (a *variant*) of the student's workspace, without recompiling the harness.
//!
//! The variant is written to a separate folder but shares the workspace's target folder. If a copied package has the
//! same build settings as its original, cargo treats the two as one package and reuses the existing artifacts.

use std::collections::BTreeSet;
use std::fs::{self, File, FileTimes};
use std::path::Path;

use anyhow::Result;
use labbase::Root;
use labscan::clock::expire_future_builds;
use labworkspace::files::{Files, workspace};
use labworkspace::labs::packages::Packages;
use labworkspace::labs::{Lab, Labs, crates_of};

use super::cargo::{self, Build};
use super::suite::TestBinary;

/// Builds a lab's tests from `files`. Most of these files should be unchanged copies from the workspace at `root`.
pub fn tests_of(lab: &Lab, labs: &Labs, files: &Files, root: &Root) -> Result<TestBinary> {
    let target = std::path::absolute(cargo::target(root))?;
    let copy = Build { root: Root::new(target.join("variant")) };
    // Another command must not replace the files during the build.
    fs::create_dir_all(&target)?;
    let lock = File::create(target.join("variant.lock"))?;
    let _ = lock.lock(); // some file systems have no locks
    expire_future_builds(root, &target)?;
    workspace::write(files, copy.root.path())?;

    let packages = Packages::of(files)?.0;
    // The folders are sorted, so the last one that contains a path is the innermost package.
    let package_of =
        |path: &str| packages.keys().rfind(|folder| Path::new(path).starts_with(folder));
    // The packages in `apart` must not reuse the original workspace's build. The student's crates are always among
    // them, because a crate's debug information contains the paths of its source files. So are the tests, which
    // depend on those crates and have to be rebuilt anyway, and `labrt/std`, which cargo rebuilds for each copy.
    let mut apart = BTreeSet::from_iter(crates_of(labs.all()));
    apart.extend([&lab.tests, "labrt/std"]);
    for (path, contents) in files {
        if fs::read(root.join(path)).ok().as_ref() != Some(contents) {
            apart.extend(package_of(path).map(String::as_str));
        }
    }

    // Copy the modification times of the shared sources, so that cargo considers them unchanged.
    let is_shared =
        |path: &&String| package_of(path).is_some_and(|folder| !apart.contains(&**folder));
    for path in files.keys().filter(is_shared) {
        let time = fs::metadata(root.join(path))?.modified()?;
        fs::set_times(copy.root.join(path), FileTimes::new().set_modified(time))?;
    }

    let mut command = copy.command_for(lab);
    command.envs(cargo::FOLDERS.map(|name| (name, &target)));
    for package in apart.into_iter().filter_map(|folder| packages.get(folder)) {
        // Any setting other than the default of 256 makes cargo build and cache this package separately.
        command.arg(format!("--config=profile.dev.package.{}.codegen-units=255", package.name));
    }
    copy.run_announced("building the tests", command)
}
