//! The sources of the crates that a workspace depends on.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context as _, Result};
use grade::cargo;
use grade::workspace::{self, Files};
use serde_json::{Value, json};

/// The platform of the machines that grade.
const PLATFORM: &str = "x86_64-unknown-linux-gnu";

/// Returns the sources of every crate that the tree needs. Crates for other platforms, some of them huge, are
/// left empty, because cargo only needs them to exist.
pub(crate) fn vendor(tree: &Path, folder: &Path) -> Result<Files> {
    let name = folder.to_str().context("the folder's name is not UTF-8")?;
    cargo::run(tree, &["vendor", "--locked", "--quiet", "--versioned-dirs", name], &[])?;
    let metadata = ["metadata", "--locked", "--format-version", "1", "--filter-platform", PLATFORM];
    let metadata: Value = serde_json::from_slice(&cargo::run(tree, &metadata, &[])?)?;
    // The id of a package that is built on the platform ends in its name and version: `#libc@0.2.180`.
    let built =
        metadata["resolve"]["nodes"].as_array().context("cargo metadata has no packages")?;
    let built = built.iter().filter_map(|node| node["id"].as_str()?.rsplit_once('#'));
    let needed: BTreeSet<String> = built.map(|(_, package)| package.replace('@', "-")).collect();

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
