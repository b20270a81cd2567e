//! What the packages of all platforms are made of.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use humantime::format_duration;
use labbase::Root;
use lablearn::handout::Reader;

use super::selection::Selection;
use super::vendor::vendor;
use crate::commands::handout;
use crate::files::scratch::Scratch;
use crate::files::workspace::{Files, PRISTINE};
use crate::labs::Labs;
use crate::policy::course::{Assignment, Course};
use crate::print::print;
use crate::testing::cargo;

/// A package without a version is from before 2027.6.
pub(super) const VERSION: &str = "2";

pub(super) struct Package {
    root: Root,
    /// The files of the staff's workspace.
    staff: Files,
    /// The labs of the course, and those that the filters name. Every workspace has them all, as the handout does.
    course: Labs,
    /// The labs that are graded.
    labs: Labs,
    pub(super) assignment: Option<Assignment>,
    pub(super) secret: String,
    /// The filters for `grade run --tests`.
    pub(super) tests: Vec<String>,
    time_limit: Option<Duration>,
    /// A new folder for the workspaces and crates, so that nothing of an earlier package is in them.
    scratch: Scratch,
}

/// The files of a workspace, which are also in a folder, so that cargo can read them.
pub(super) struct Tree {
    pub(super) files: Files,
    folder: PathBuf,
}

/// The time limit of a platform.
pub(super) struct TimeLimit {
    pub(super) usual: Duration,
    pub(super) longest: Duration,
    /// What the platform itself needs of it, and what a grading needs to stop.
    pub(super) margin: Duration,
}

/// The time that a package has, in seconds.
pub(super) struct Seconds {
    /// Until the platform discards the results.
    pub(super) limit: u64,
    /// Until the grading stops.
    pub(super) grading: u64,
}

impl Package {
    pub(super) fn new(
        root: Root,
        secret: String,
        assignment: Option<&str>,
        mut tests: Vec<String>,
        time_limit: Option<Duration>,
    ) -> Result<Package> {
        ensure!(!secret.trim().is_empty(), "--secret must not be empty");
        let staff = lablearn::handout::staff(&root)?;
        let of_file = Labs::of_course(&root)?;
        let term = Course::find(None, &root, &of_file)?;
        let assignment = assignment.map(|name| term.assignment(name)).transpose()?.cloned();
        let course = of_file.and_named_by(&tests);
        let mut labs = course.clone();
        if let Some(assignment) = &assignment {
            labs = labs.choose(&assignment.labs)?;
            tests.clone_from(&assignment.tests);
        } else if tests.is_empty() && !term.assignments.is_empty() {
            let names: Vec<&str> = term.assignments.iter().map(|one| &*one.name).collect();
            print(&format!(
                "packaging all labs; to package one assignment, pass --assignment with one of: \
                 {}\n",
                names.join(", ")
            ));
        }
        let scratch = Scratch::new(&std::path::absolute(cargo::target(&root))?)?;
        Ok(Package { root, staff, course, labs, assignment, secret, tests, time_limit, scratch })
    }

    /// Checks and prints the time limit.
    pub(super) fn seconds(&self, platform: &TimeLimit) -> Result<Seconds> {
        let TimeLimit { usual, longest, margin } = *platform;
        let limit = self.time_limit.unwrap_or(usual);
        ensure!(
            limit > margin && limit <= longest,
            "--time-limit must be more than {} and at most {} on this platform",
            format_duration(margin),
            format_duration(longest)
        );
        let grading = limit.saturating_sub(margin);
        print(&format!(
            "grading will stop after {} to stay within the time limit of {} (--time-limit)\n",
            format_duration(grading),
            format_duration(limit)
        ));
        Ok(Seconds { limit: limit.as_secs(), grading: grading.as_secs() })
    }

    /// Checks and prints what is graded, if `reader` can read the package.
    pub(super) fn select(&self, reader: Reader) -> Result<Selection> {
        Selection::new(&self.root, &self.labs, &self.tests, reader)
    }

    /// Returns the workspace that grades the selection.
    pub(super) fn workspace(&self, reader: Reader, selection: &Selection) -> Result<Tree> {
        let mut tree = self.tree("workspace", reader)?;
        selection.add_to(&mut tree.files)?;
        Ok(tree)
    }

    /// Returns what students get, with the grader.
    pub(super) fn handout(&self) -> Result<Tree> {
        self.tree("handout", Reader::PublicGrader)
    }

    fn tree(&self, name: &str, reader: Reader) -> Result<Tree> {
        let folder = self.scratch.0.join(name);
        let mut files = handout::write(&self.staff, reader, &self.course, &folder)?;
        files.remove(PRISTINE);
        Ok(Tree { files, folder })
    }

    /// Returns what `setup.sh` turns into a grader that needs no network: the scripts, the `workspace`, and every crate
    /// that it needs, or a workspace that will take its place `later`.
    pub(super) fn source(&self, workspace: Tree, later: Option<&Tree>) -> Result<Files> {
        let others = later.map(|tree| tree.folder.as_path());
        let crates = vendor(&workspace.folder, others, &self.scratch.0.join("vendor"))?;
        let labs = handout::labs(&workspace.files)?;
        let first = labs.chosen().first().context("no lab is selected")?.parts[0].clone();
        let mut source = self.templates("scripts")?;
        source.insert("first-part".to_owned(), first.into());
        source.extend(below("workspace", workspace.files).chain(below("vendor", crates)));
        Ok(source)
    }

    /// Returns the files in a folder of `grade/platforms`.
    pub(super) fn templates(&self, folder: &str) -> Result<Files> {
        let folder = format!("grade/platforms/{folder}/");
        let name = |path: &str| path.strip_prefix(&folder).map(str::to_owned);
        let files = self.staff.iter().filter_map(|(path, text)| Some((name(path)?, text.clone())));
        let files: Files = files.collect();
        ensure!(!files.is_empty(), "the workspace has no {folder}; use the `grade` of its release");
        Ok(files)
    }

    /// Returns the file `version`, and `secret` and `options`, which the function `grade` in `scripts/environment` reads.
    pub(super) fn settings(&self, seconds: &Seconds) -> Files {
        // The filters are parts of the names of tests, so they need no quotes.
        let (tests, seconds) = (self.tests.join(","), seconds.grading);
        Files::from([
            ("version".to_owned(), format!("{VERSION}\n").into()),
            ("secret".to_owned(), format!("{}\n", self.secret).into()),
            ("options".to_owned(), format!("tests={tests}\nseconds={seconds}\n").into()),
        ])
    }
}

/// Moves files into a folder.
pub(super) fn below(folder: &str, files: Files) -> impl Iterator<Item = (String, Vec<u8>)> {
    files.into_iter().map(move |(path, contents)| (format!("{folder}/{path}"), contents))
}
