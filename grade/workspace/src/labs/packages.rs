//! A workspace's packages and their dependency graph.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, Result, ensure};
use labscan::allowed::allowed;
use labscan::dependencies::has_simulated_std;
use labscan::simulated::{self, SIMULATED, STD_LINE};
use toml_edit::{DocumentMut, Item};

use super::{Labs, crates_of};
use crate::files::Files;
use crate::files::workspace::MANIFEST;

/// The member packages of a workspace, keyed by folder.
pub struct Packages(pub BTreeMap<String, Package>);

pub struct Package {
    pub name: String,
    /// The names of the packages in `[dependencies]` and `[build-dependencies]`.
    dependencies: Vec<String>,
    dev_dependencies: Vec<String>,
}

/// Parses a TOML file of a workspace for editing.
pub fn document(files: &Files, path: &str) -> Result<DocumentMut> {
    let contents = files.get(path).with_context(|| format!("{path} not found"))?;
    let text = labbase::decode(contents.clone()).with_context(|| path.to_owned())?;
    text.parse().map_err(crate::files::text::brief).with_context(|| path.to_owned())
}

impl Packages {
    /// Reads the package manifests, skipping staff tools, fixtures and nested workspaces.
    pub fn of(files: &Files) -> Result<Packages> {
        let mut packages = BTreeMap::new();
        for path in files.keys() {
            let Some(folder) = path.strip_suffix("/Cargo.toml") else { continue };
            let has_lock = |(end, _)| files.contains_key(&format!("{}/Cargo.lock", &path[..end]));
            let is_foreign = folder.contains("/tests/") || path.match_indices('/').any(has_lock);
            if is_foreign || folder.starts_with("staff/") {
                continue;
            }
            let manifest = document(files, path)?;
            let name = manifest.get("package").and_then(|package| package.get("name")?.as_str());
            let Some(name) = name else { continue };
            let package = Package {
                name: name.to_owned(),
                dependencies: names(&manifest, &["dependencies", "build-dependencies"]),
                dev_dependencies: names(&manifest, &["dev-dependencies"]),
            };
            packages.insert(folder.to_owned(), package);
        }
        Ok(Packages(packages))
    }

    /// Returns the folder of the package called `name`. Releases differ in where they keep the harness.
    pub fn folder_of(&self, name: &str) -> Option<&str> {
        self.0.iter().find(|(_, package)| package.name == name).map(|(folder, _)| &**folder)
    }

    /// Returns `folder` and the folders of its package's dependencies. This includes dev-dependencies and indirect
    /// dependencies.
    pub fn needed_by(&self, folder: &str) -> BTreeSet<&str> {
        let for_tests =
            self.0.get(folder).into_iter().flat_map(|package| &package.dev_dependencies);
        let folders = for_tests.filter_map(|name| self.folder_of(name)).chain([folder]);
        folders.flat_map(|folder| self.linked_by(folder)).collect()
    }

    /// Like [`needed_by`](Self::needed_by), but without dev-dependencies.
    pub fn linked_by(&self, folder: &str) -> BTreeSet<&str> {
        let mut linked = BTreeSet::new();
        let mut open = vec![folder];
        while let Some(folder) = open.pop() {
            if let Some((folder, package)) = self.0.get_key_value(folder)
                && linked.insert(folder.as_str())
            {
                open.extend(package.dependencies.iter().filter_map(|name| self.folder_of(name)));
            }
        }
        linked
    }
}

/// Returns the package names in the given manifest tables, including the tables' platform-specific variants.
fn names(manifest: &DocumentMut, tables: &[&str]) -> Vec<String> {
    let platforms = manifest.get("target").and_then(Item::as_table_like);
    let mut places = vec![manifest.as_item()];
    places.extend(platforms.iter().flat_map(|table| table.iter()).map(|(_, place)| place));
    let mut names = Vec::new();
    for place in places {
        for table in tables.iter().filter_map(|table| place.get(table)?.as_table_like()) {
            names.extend(table.iter().map(|(name, entry)| {
                let library = name.replace("_channel", "-channel");
                let is_simulated =
                    SIMULATED.contains(&&*library) && entry.get("workspace").is_some();
                if is_simulated { format!("labrt-{library}") } else { name.to_owned() }
            }));
        }
    }
    names
}

/// Checks that the staff's manifest gives the crate `own` the simulated `std`. The scan allows std's threads and clock,
/// so with the real ones a correct submission would lose points. A workspace without `labrt` simulates nothing.
fn check_std(workspace: &Files, packages: &Packages, own: &str) -> Result<()> {
    if packages.folder_of("labrt").is_none() {
        return Ok(());
    }
    ensure!(
        packages.folder_of("labrt-std").is_some(),
        "this workspace has no labrt/std, so it is older than this program; update it, or use its own `grade`"
    );
    let manifest = format!("{own}/Cargo.toml");
    ensure!(
        has_simulated_std(&document(workspace, &manifest)?.to_string()),
        "{own} lacks the simulated std, so its submissions would get real threads and time.\n\
         Add this line to [dependencies] in {manifest}, and run `cargo check` to update Cargo.lock:\n    {STD_LINE}"
    );
    Ok(())
}

impl Labs {
    /// Checks that the lab manifests list every crate under test, and that each of these has the simulated `std`.
    ///
    /// If a crate were missing, the grader would test the staff's version of it instead of the student's. The source
    /// scan would also let solutions use all of that crate's items.
    pub fn check(&self, workspace: &Files) -> Result<()> {
        let packages = Packages::of(workspace)?;
        let students = crates_of(self.all());
        let lock = workspace.get("Cargo.lock").map_or_default(|lock| String::from_utf8_lossy(lock));
        simulated::check_testers(&lock, &students).map_err(anyhow::Error::msg)?;
        let is_library = |name: &str| allowed(self.all(), None).contains_key(name);
        for lab in self.all() {
            let manifest = format!("{}/{MANIFEST}", lab.folder);
            for folder in lab.crates.iter().chain([&lab.tests]) {
                ensure!(
                    packages.0.contains_key(folder),
                    "{manifest}: {folder}/Cargo.toml not found"
                );
            }
            for own in &lab.crates {
                check_std(workspace, &packages, own)?;
                for name in &packages.0[own].dependencies {
                    let is_ours = packages.folder_of(name).is_some() && !name.starts_with("labrt-");
                    ensure!(
                        !is_ours || students.contains(&&**name) || is_library(name),
                        "{own} depends on {name}, which no {MANIFEST} lists in `crates` or `allowed`"
                    );
                }
            }

            let used = self.used_by(self.hosted_by(lab));
            // Student crates are always top-level folders. Nested packages belong to the harness.
            for folder in
                packages.needed_by(&lab.tests).into_iter().filter(|folder| !folder.contains('/'))
            {
                let lists_it = |lab: &&super::Lab| {
                    lab.crates.iter().chain(&lab.packages).any(|listed| listed == folder)
                };
                ensure!(
                    folder == lab.tests || is_library(folder) || used.iter().any(lists_it),
                    "the tests of Lab {} use the crate {folder}, which neither {manifest} nor a lab in its `needs` \
                     lists in `crates`, `allowed` or `packages`",
                    lab.name
                );
            }
        }
        Ok(())
    }
}
