//! The sources of the crates that a workspace depends on.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context as _, Result};
use serde_json::{Value, json};

use crate::files::workspace::{self, Files};
use crate::testing::cargo;

/// The platform of the machines that grade.
const PLATFORM: &str = "x86_64-unknown-linux-gnu";

/// Returns the sources of every crate that the tree needs, or the `other` one. Crates for other platforms, some of them
/// huge, are left empty, because cargo only needs them to exist.
pub(super) fn vendor(tree: &Path, other: Option<&Path>, folder: &Path) -> Result<Files> {
    let name = folder.to_str().context("the vendor directory's path is not valid UTF-8")?;
    let sync = other.map(|other| format!("--sync={}", other.join("Cargo.toml").display()));
    let mut arguments = vec!["vendor", "--locked", "--quiet", "--versioned-dirs", name];
    arguments.extend(sync.as_deref());
    cargo::run(tree, &arguments, &[])?;
    let mut needed = built_in(tree)?;
    needed.extend(other.map(built_in).transpose()?.unwrap_or_default());

    let mut kept = Files::new();
    for (path, contents) in workspace::read(folder)? {
        let (package, file) = path.split_once('/').unwrap_or((&path, ""));
        if needed.contains(package) || file == "Cargo.toml" {
            kept.insert(path, contents);
        } else if file == ".cargo-checksum.json" {
            let checksums: Value = serde_json::from_slice(&contents)?;
            let none = json!({ "files": {}, "package": checksums["package"] });
            kept.insert(path.clone(), none.to_string().into_bytes());
            kept.insert(format!("{package}/src/lib.rs"), Vec::new());
        }
    }
    Ok(kept)
}

/// Returns the names and versions of the crates that may be built on the platform, such as `libc-0.2.180`.
fn built_in(tree: &Path) -> Result<BTreeSet<String>> {
    let platform = format!("--filter-platform={PLATFORM}");
    let arguments = ["metadata", "--locked", "--format-version=1", &platform];
    let metadata = cargo::run(tree, &arguments, &[])?;
    let metadata: Value = serde_json::from_slice(&metadata)?;
    let built =
        metadata["resolve"]["nodes"].as_array().context("`cargo metadata` listed no packages")?;
    // An id ends in the name and the version: `#libc@0.2.180`.
    let built = built.iter().filter_map(|node| node["id"].as_str()?.rsplit_once('#'));
    Ok(built.map(|(_, package)| package.replace('@', "-")).collect())
}
