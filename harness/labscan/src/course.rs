//! Combines a workspace's labs and rubric, so that `cargo test` and the student commands can tell how a student's work
//! will be graded.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;

use labbase::shell::{self, MAKE};
use labbase::{About, Root, list};

use crate::dependencies;
use crate::manifest::{Lab, Place};
use crate::rubric::Rubric;

/// The git config key that records which workspace a learner's lab folder was created from.
pub const SOURCE: &str = "raftlab.source";

/// The file that marks a learner's lab folder. Unlike [`SOURCE`], it is also in clones of the folder.
pub const SELF_STUDY: &str = ".self-study";

/// Returns the workspace that `grade learn` copied from when it last set up `folder`. Returns `None` if `folder` is not
/// a learner's lab folder.
pub fn source_of(folder: &Path) -> Option<Root> {
    let mut git = Command::new("git");
    let output = git.args(["config", "--local", SOURCE]).current_dir(folder).output().ok()?;
    output.status.success().then(|| Root::new(String::from_utf8_lossy(&output.stdout).trim_end()))
}

/// Returns the command that adds `labs` to a learner's `folder`. `clone` is the clone of raftlab to run it in, if that
/// is not the current directory.
pub fn learn_command(
    clone: Option<&Path>,
    folder: &Path,
    labs: &str,
    supplied: Option<&str>,
) -> String {
    let quoted = |path: &Path| shell::quoted(&path.to_string_lossy());
    let (clone, folder) = (clone.map(quoted), quoted(folder));
    if cfg!(windows) {
        let place = clone.map_or_default(|clone| format!("in {clone}, run "));
        let supplied = supplied.map_or_default(|names| format!(" --supplied {names}"));
        return format!("{place}cargo learn {folder} --labs {labs}{supplied}");
    }
    let place = clone.map_or_default(|clone| format!(" -C {clone}"));
    let supplied = supplied.map_or_default(|names| format!(" SUPPLIED={names}"));
    format!("make{place} learn DIR={folder} LABS={labs}{supplied}")
}

/// Returns a line that names the crates that are switched to their supplied version, if there are any.
pub fn supplied_reminder(root: &Root, labs: &[Lab]) -> Option<String> {
    let crates = labs.iter().flat_map(|lab| &lab.crates);
    let names: BTreeSet<_> =
        crates.filter(|name| dependencies::builds_supplied(root, name)).collect();
    (!names.is_empty())
        .then(|| format!("Using the supplied {}. To use yours: {MAKE} use-own\n", list(names)))
}

#[derive(Debug)]
pub struct Course {
    pub root: Root,
    pub labs: Vec<Lab>,
    pub rubric: Rubric,
}

impl Course {
    /// Returns the points of each graded test in `suite`. `host` is the lab whose test binary contains these tests.
    /// If `suite` includes any test of a part, such as 3A, it must include all of that part's tests.
    pub fn points(&self, host: &Lab, suite: &[About]) -> BTreeMap<String, f64> {
        let is_graded = |lab: &Lab| !self.rubric.ungraded_labs.contains(&lab.name);
        let mut suite = suite.to_vec();
        suite.retain(|about| host.lab_of(about, &self.labs).is_some_and(is_graded));
        self.rubric.points(&suite, &Vec::from_iter(&self.labs))
    }

    /// Returns `true` if the student submits this workspace for grading, and `false` in a self-study folder created by
    /// `make learn`.
    pub fn has_grader(&self) -> bool {
        !self.root.join(SELF_STUDY).exists() && source_of(self.root.path()).is_none()
    }

    /// Returns the names of MIT's tests in all labs.
    pub fn mit_tests(&self) -> BTreeSet<&str> {
        self.labs.iter().flat_map(|lab| &lab.mit).map(String::as_str).collect()
    }

    /// Returns the crates of a lab and of all labs that it depends on.
    pub fn crates_used<'a>(&'a self, lab: &'a Lab) -> BTreeSet<&'a str> {
        let mut open = vec![lab];
        let mut seen = BTreeSet::new();
        let mut crates = BTreeSet::new();
        while let Some(lab) = open.pop() {
            if seen.insert(&lab.name) {
                crates.extend(lab.crates.iter().map(String::as_str));
                open.extend(self.labs.iter().filter(|other| lab.needs.contains(&other.name)));
            }
        }
        crates
    }

    /// Returns the command that lets the student work on `part` without writing the part `earlier`, if there is one.
    pub fn command_to_skip(&self, earlier: &String, part: &String) -> Option<String> {
        let lab_of = |part| self.labs.iter().find(|lab| lab.parts.contains(part));
        let (skipped, lab) = (&lab_of(earlier)?.crates, lab_of(part)?);
        if skipped.iter().any(|name| lab.crates.contains(name)) {
            return None;
        }
        if skipped.iter().all(|name| self.place_of(name) == Some(Place::Beside)) {
            return Some(format!("{MAKE} use-supplied"));
        }
        let source = source_of(self.root.path())?;
        Some(learn_command(Some(source.path()), self.root.path(), &lab.name, Some("all")))
    }

    /// Returns the location of the staff's version of the crate `name`. Returns `None` unless the handout says that
    /// the course uses the staff's version of this crate.
    pub(crate) fn place_of(&self, name: &str) -> Option<Place> {
        self.labs.iter().find_map(|lab| lab.staffs.get(name)).copied()
    }
}
