//! Notices edits by the contents of files. Cargo goes by modification times, so it keeps a stale build after a backup
//! is restored with `mv`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use labscan::restored::{self, touch};
use labworkspace::labs::{BESIDE, Lab, Labs};
use walkdir::WalkDir;

use super::cargo::{self, Build};
use super::suite::TestBinary;
use crate::ledger::checksum;

/// Reads the sources and manifests of the students' crates and of their tests.
pub(crate) fn read(root: &Path, labs: &Labs) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut places = BTreeSet::from([root.join("Cargo.toml")]);
    for name in labs.crates() {
        places.extend(["src", BESIDE, "Cargo.toml"].map(|place| root.join(name).join(place)));
    }
    places.extend(labs.chosen().iter().map(|lab| root.join(&lab.tests)));
    let entries = places.iter().flat_map(|place| WalkDir::new(place).follow_links(true));
    // An editor's swap files and backups have other extensions. A file may vanish at any time, so ignore errors.
    entries
        .flatten()
        .filter(|entry| entry.path().extension().is_some_and(|end| end == "rs" || end == "toml"))
        .filter_map(|entry| Some((entry.path().to_owned(), fs::read(entry.path()).ok()?)))
        .collect()
}

/// Makes the next build notice backups that were restored with `mv`. Unlike [`current_tests`], this works with any
/// build options.
pub(crate) fn touch_restored(root: &Path, labs: &Labs) {
    restored::touch_all(root, labs.all(), &root.join(cargo::target(root)));
}

/// Builds a lab's tests from the sources as they are now, whatever their modification times.
///
/// A stamp records which sources the last binary was built from. Unless both are unchanged, the lab's crates are rebuilt.
/// Equal sources are not enough: `cargo test` may have built an edit that was then undone.
pub(crate) fn current_tests(build: &Build, lab: &Lab, labs: &Labs) -> Result<TestBinary> {
    let root = &build.root;
    // Other commands then know that anything older has been built.
    touch_restored(root, labs);
    let hosted: Vec<String> = labs.hosted_by(lab).map(|lab| lab.name.clone()).collect();
    let labs = labs.clone().choose(&hosted)?;
    let sources: String = read(root, &labs).values().map(|file| checksum(file) + "\n").collect();
    let stamp_of = |binary: &TestBinary| -> Result<String> {
        Ok(format!("{:?}\n{sources}", fs::metadata(&binary.path)?.modified()?))
    };
    let folder = root.join(cargo::target(root)).join("built-from").join(&lab.tests);
    let file = folder.join(&lab.binary).with_extension("txt");

    let stamp = fs::read_to_string(&file).unwrap_or_default();
    if stamp.ends_with(&sources)
        && let Ok(binary) = build.tests_of(lab)
        && stamp_of(&binary)? == stamp
    {
        return Ok(binary);
    }

    // Touch only the crates' roots, because an editor may warn that an open file has a new time.
    for name in labs.crates() {
        for place in ["src", BESIDE] {
            let library = root.join(name).join(place).join("lib.rs");
            if library.exists() {
                touch(&library).with_context(|| library.display().to_string())?;
            }
        }
    }
    let binary = build.tests_of(lab)?;
    fs::create_dir_all(folder)?;
    fs::write(file, stamp_of(&binary)?)?;
    Ok(binary)
}
