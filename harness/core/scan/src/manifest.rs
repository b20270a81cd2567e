//! Reads the manifests of the labs, `*/lab.toml`. `docs/adding-a-lab.md` describes the format.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use labrecord::About;
use serde::Deserialize;

use crate::allowed::Allowance;

/// The largest manifest, in MiB.
const MAX_MIB: usize = 1;

/// The manifest of a lab. Its paths begin at the root of the workspace.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Lab {
    /// The folder of the manifest.
    #[serde(skip)]
    pub folder: String,
    /// The name by which it is chosen, such as `3`.
    pub name: String,
    /// What students build.
    pub title: String,
    /// `true` if it is handed out and graded unless others are chosen.
    #[serde(default)]
    pub default: bool,
    pub parts: Vec<String>,
    /// The crates whose `src` folders students write. Each is in a top-level folder of the same name.
    pub crates: Vec<String>,
    /// The labs whose crates it uses.
    #[serde(default)]
    pub needs: Vec<String>,
    /// The folder of the package with its tests.
    pub tests: String,
    /// The test target of that package. Labs may share one.
    pub binary: String,
    /// The CPU time for one seed of all tests from which `grade doctor` calls a machine slow.
    pub cpu_seconds: Option<u64>,
    /// Its tests that MIT's lab has as well.
    #[serde(default)]
    pub mit: Vec<String>,
    /// Prefixes of its ungraded tests that correct designs must pass.
    #[serde(default)]
    pub stress: Vec<String>,
    /// Its tests in the module `hunt`.
    #[serde(default)]
    pub hunts: Vec<String>,
    /// The folder of its buggy and correct solutions [default: FOLDER/mutants].
    #[serde(default)]
    pub mutants: String,
    /// The page of the book that students read first [default: FOLDER/index.md].
    #[serde(default)]
    pub page: String,
    /// Folders of packages that students get although no test depends on them.
    #[serde(default)]
    pub packages: Vec<String>,
    /// Files, and folders with a final `/`, that a hand-out without this lab lacks. `*` stands for one name.
    #[serde(default)]
    pub files: Vec<String>,
    /// For each crate, the folder that students get in place of its `src` [default: CRATE/skeleton].
    #[serde(default)]
    pub skeleton: BTreeMap<String, String>,
    /// For each library of the workspace that its crates depend on, the items that the scan allows.
    #[serde(default)]
    pub allowed: BTreeMap<String, String>,
    /// For each crate that it adds to, the folder of the modules that replace its solution if that crate is supplied.
    #[serde(default)]
    pub without: BTreeMap<String, String>,
    /// In a hand-out: its crates of which the course uses the staff's version, and where that is.
    #[serde(default)]
    pub staffs: BTreeMap<String, Place>,
}

/// Where the staff's version of a crate is. The manifests of a hand-out record this.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Place {
    /// In the crate's `src`: students do not write it.
    Src,
    /// In the folder `supplied`: `src` is the student's.
    Beside,
    /// Only in the grader: the policy's `reference`.
    Grader,
}

impl Place {
    /// Returns its name in a manifest.
    pub fn name(self) -> &'static str {
        match self {
            Place::Src => "src",
            Place::Beside => "beside",
            Place::Grader => "grader",
        }
    }
}

impl Lab {
    /// Reads the manifest in this folder.
    ///
    /// # Errors
    ///
    /// If it has a mistake. The error names the file.
    pub fn parse(folder: &str, text: &str) -> Result<Lab, String> {
        let mistake = |what: &str| format!("{folder}/lab.toml: {what}");
        let mut lab: Lab = toml::from_str(text).map_err(|error| {
            // The parser's own message quotes the line, however long that is.
            let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
            mistake(&format!(
                "line {}: {}",
                before.split('\n').count(),
                labrecord::words::clip(error.message(), 400)
            ))
        })?;
        if lab.parts.is_empty() || lab.crates.is_empty() {
            return Err(mistake("a lab needs at least one part and one crate"));
        }
        if let Some(other) = lab.skeleton.keys().find(|name| !lab.crates.contains(name)) {
            return Err(mistake(&format!("`skeleton` names {other}, which is not in `crates`")));
        }

        folder.clone_into(&mut lab.folder);
        for name in &lab.crates {
            lab.skeleton.entry(name.clone()).or_insert_with(|| format!("{name}/skeleton"));
        }
        if lab.mutants.is_empty() {
            lab.mutants = format!("{folder}/mutants");
        }
        if lab.page.is_empty() {
            lab.page = format!("{folder}/index.md");
        }
        Ok(lab)
    }

    /// Returns its tests that MIT's lab has as well.
    #[doc(hidden)]
    pub fn mits_tests(&self) -> Vec<&str> {
        let is_own = |test: &&str| self.is_named_by(test);
        let listed = self.mit.iter().map(String::as_str);
        labrecord::mit::OF_LABS_3_AND_4.into_iter().filter(is_own).chain(listed).collect()
    }

    pub fn shares_binary_with(&self, other: &Lab) -> bool {
        self.tests == other.tests && self.binary == other.binary
    }

    /// Returns the lab of a test in this lab's binary: that of its part, or else that of its crate.
    #[doc(hidden)]
    pub fn lab_of<'a>(&self, test: &About, labs: &'a [Lab]) -> Option<&'a Lab> {
        let hosted = || labs.iter().filter(|lab| lab.shares_binary_with(self));
        let by_part = hosted().find(|lab| lab.parts.contains(&test.part));
        by_part.or_else(|| hosted().find(|lab| lab.crates.contains(&test.lab)))
    }

    /// Returns `true` if its tests of the crate `subject` are graded on the staff's version of the crate `name`, which
    /// the course either supplies or lists in `reference`.
    #[doc(hidden)]
    pub fn replaces(&self, name: &str, subject: &str, is_supplied: bool) -> bool {
        let subject = self.crates.iter().find(|own| *own == subject).unwrap_or(&self.crates[0]);
        if is_supplied { name != subject } else { self.crates.iter().all(|own| own != name) }
    }

    #[doc(hidden)]
    pub fn allowance(&self) -> Allowance {
        Allowance { crates: self.crates.clone(), allowed: self.allowed.clone() }
    }

    /// Returns the folder of its hidden tests, with a final `/`.
    pub fn hidden(&self) -> String {
        format!("{}/hidden/", self.tests)
    }

    /// Returns `true` if a filter of tests, such as `2A`, `kvsrv_2` or `kvsrv_2A::put`, is meant for this lab.
    pub fn is_named_by(&self, filter: &str) -> bool {
        let module = filter.split(':').next().unwrap_or_default();
        let mut words = module.split('_');
        let is_crate = |word: &str| self.crates.iter().any(|name| name == word);
        let is_numbered = module.split_once('_').is_some_and(|(word, number)| {
            is_crate(word) && !number.is_empty() && self.parts[0].starts_with(number)
        });
        is_numbered || words.any(|word| self.parts.iter().any(|part| part == word))
    }
}

/// Returns the labs of a workspace, by name.
///
/// # Errors
///
/// If a manifest cannot be read, or has a mistake. The error names it.
pub fn read_all(root: &Path) -> Result<Vec<Lab>, String> {
    let mut labs = Vec::new();
    for entry in
        fs::read_dir(root).map_err(|error| format!("{}: {error}", root.display()))?.flatten()
    {
        let (folder, file) =
            (entry.file_name().display().to_string(), entry.path().join("lab.toml"));
        if file.is_file() {
            let text = labrecord::read_text_within(&file, MAX_MIB);
            labs.push(Lab::parse(
                &folder,
                &text.map_err(|error| format!("{folder}/lab.toml: {error}"))?,
            )?);
        }
    }
    labs.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(labs)
}
