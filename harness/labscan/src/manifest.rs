//! Reads the lab manifests, `*/lab.toml`. `docs/adding-a-lab.md` describes the format.

mod stored;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use labbase::{About, LABS, Root};
use serde::Deserialize;

/// Maximum size of a manifest, in MiB.
const MAX_MIB: usize = 1;

/// A lab's manifest. Its paths are those of a lab folder, which [`Root::join`] finds in any workspace.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Lab {
    /// The folder that contains the manifest.
    #[serde(skip)]
    pub folder: String,
    /// The name used to select the lab, such as `3`.
    pub name: String,
    /// A short description of what students build in the lab.
    pub title: String,
    /// `true` if the lab is handed out and graded when no labs are selected explicitly.
    #[serde(default)]
    pub default: bool,
    pub parts: Vec<String>,
    /// The crates that students implement by writing the `src` folder. Each crate is in a top-level folder named after
    /// the crate.
    pub crates: Vec<String>,
    /// The names of the other labs whose crates this lab uses.
    #[serde(default)]
    pub needs: Vec<String>,
    /// The folder of the package that contains the lab's tests.
    pub tests: String,
    /// The name of the lab's test target in the `tests` package. Several labs may share a target.
    pub binary: String,
    /// The expected maximum CPU time, in seconds, for running all of the lab's tests on one seed. `grade doctor`
    /// reports a machine as slow if the tests take longer.
    pub cpu_seconds: Option<u64>,
    /// The names of the lab's tests that MIT's version of the lab also has.
    #[serde(default)]
    pub mit: Vec<String>,
    /// Name prefixes of the ungraded tests that correct designs must pass.
    #[serde(default)]
    pub stress: Vec<String>,
    /// The names of the lab's hunts (fuzz tests), without their `hunt::` module prefix.
    #[serde(default)]
    pub hunts: Vec<String>,
    /// The folder that contains the lab's buggy and correct mutants. Defaults to `FOLDER/mutants`.
    #[serde(default)]
    pub mutants: String,
    /// The page of the book that students read first. Defaults to `FOLDER/index.md`.
    #[serde(default)]
    pub page: String,
    /// Folders of packages that are handed out even though no test depends on them.
    #[serde(default)]
    pub packages: Vec<String>,
    /// Files that are omitted from a handout unless the handout includes this lab. A trailing `/` marks a folder, and
    /// `*` matches one path component.
    #[serde(default)]
    pub files: Vec<String>,
    /// The skeleton folder that students get in place of each crate's `src`, keyed by crate name. Defaults to
    /// `CRATE/skeleton`.
    #[serde(default)]
    pub skeleton: BTreeMap<String, String>,
    /// The library items that the source scan allows in solutions. Each key is a workspace library that the lab's
    /// crates depend on. Its value lists the allowed items, separated by spaces.
    #[serde(default)]
    pub allowed: BTreeMap<String, String>,
    /// Used if this lab extends an earlier lab's crate. Maps that crate's name to a folder of stand-in modules. Some of
    /// the crate's real modules would reveal this lab's solution, so the stand-ins replace them when the crate is
    /// supplied to students.
    #[serde(default)]
    pub without: BTreeMap<String, String>,
    /// The crates for which the course uses the staff's version, each with the location of that version. This is set
    /// only in a handout.
    #[serde(default)]
    pub staffs: BTreeMap<String, Place>,
}

/// The location of the staff's version of a crate, as recorded in a handout's manifests.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Place {
    /// The staff's version is in the crate's `src` folder, so students do not write this crate.
    Src,
    /// The staff's version is in the `supplied` folder, next to the student's own `src`.
    Beside,
    /// Only the grader has the staff's version, because `grade.toml` lists the crate under `reference`.
    Grader,
}

impl Place {
    /// Returns the string that represents this value in a manifest.
    pub fn name(self) -> &'static str {
        match self {
            Place::Src => "src",
            Place::Beside => "beside",
            Place::Grader => "grader",
        }
    }
}

impl Lab {
    /// Parses the text of the manifest in `folder`.
    ///
    /// # Errors
    ///
    /// Returns an error that names the file if the manifest is invalid.
    pub fn parse(folder: &str, text: &str) -> Result<Lab, String> {
        let mistake = |what: &str| format!("{folder}/lab.toml: {what}");
        let mut lab: Lab = toml::from_str(text).map_err(|error| {
            // Avoid the parser's full error message, which quotes the whole line, however long it is.
            let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
            mistake(&format!(
                "line {}: {}",
                before.split('\n').count(),
                labbase::clip(error.message(), 400)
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
        stored::add_mits_tests(&mut lab);
        Ok(lab)
    }

    pub fn shares_binary_with(&self, other: &Lab) -> bool {
        self.tests == other.tests && self.binary == other.binary
    }

    /// Returns the lab that `test` belongs to, among the labs that share this lab's test binary. The lab is looked up
    /// by the test's part or, failing that, by the crate under test.
    pub fn lab_of<'a>(&self, test: &About, labs: &'a [Lab]) -> Option<&'a Lab> {
        let hosted = || labs.iter().filter(|lab| lab.shares_binary_with(self));
        let by_part = hosted().find(|lab| lab.parts.contains(&test.part));
        by_part.or_else(|| hosted().find(|lab| lab.crates.contains(&test.lab)))
    }

    /// Returns `true` if the grader replaces the student's crate `name` with the staff's version. `subject` is the
    /// crate that this lab is testing, and may differ from `name`.
    ///
    /// Call this only if the course has a staff version of `name`. Pass `true` for `is_supplied` if students receive
    /// that version, and `false` if only the grader has it (`reference` in `grade.toml`).
    pub fn replaces(&self, name: &str, subject: &str, is_supplied: bool) -> bool {
        let subject = self.crates.iter().find(|own| *own == subject).unwrap_or(&self.crates[0]);
        if is_supplied { name != subject } else { self.crates.iter().all(|own| own != name) }
    }

    /// Returns the folder that contains the lab's hidden tests, with a trailing `/`.
    pub fn hidden(&self) -> String {
        format!("{}/hidden/", self.tests)
    }

    /// Returns `true` if a test filter, such as `2A`, `kvsrv_2` or `kvsrv_2A::put`, refers to this lab.
    pub fn is_named_by(&self, filter: &str) -> bool {
        let module = filter.split(':').next().unwrap_or_default();
        let mut words = module.split('_');
        let is_own =
            |word: &str| word == self.folder || self.crates.iter().any(|name| name == word);
        let is_numbered = module.split_once('_').is_some_and(|(word, number)| {
            is_own(word) && !number.is_empty() && self.parts[0].starts_with(number)
        });
        is_numbered || words.any(|word| self.parts.iter().any(|part| part == word))
    }
}

/// Returns all labs in a workspace, sorted by name.
///
/// # Errors
///
/// Returns an error that names the file if a manifest is unreadable or invalid.
pub fn read_all(root: &Root) -> Result<Vec<Lab>, String> {
    let top = root.path();
    let entries = fs::read_dir(top).map_err(|error| format!("{}: {error}", top.display()))?;
    let entries = entries.chain(fs::read_dir(top.join(LABS)).into_iter().flatten()).flatten();
    let mut labs = Vec::new();
    for folder in BTreeSet::from_iter(entries.map(|entry| entry.file_name().display().to_string()))
    {
        let file = root.join(&folder).join("lab.toml");
        if file.is_file() {
            let text = labbase::read_text_within(&file, MAX_MIB);
            labs.push(Lab::parse(
                &folder,
                &text.map_err(|error| format!("{folder}/lab.toml: {error}"))?,
            )?);
        }
    }
    labs.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(labs)
}
