//! What the packages of all platforms are made of.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use grade::cargo::{self, Build};
use grade::handout::{self, Reader};
use grade::labs::Labs;
use grade::policy::{Policy, Terms};
use grade::print::print;
use grade::submit::PRISTINE;
use grade::workspace::{self, Files};
use grade::{run, suite};
use humantime::format_duration;

use crate::vendor::vendor;

pub(crate) struct Package {
    root: PathBuf,
    /// The files of the staff's workspace.
    pub(crate) staff: Files,
    labs: Labs,
    pub(crate) secret: String,
    /// The filters for `grade run --tests`.
    pub(crate) tests: Vec<String>,
    time_limit: Option<Duration>,
}

/// The time limit of a platform.
pub(crate) struct TimeLimit {
    pub(crate) usual: Duration,
    pub(crate) longest: Duration,
    /// What the platform itself needs of it, and what a grading needs to stop.
    pub(crate) margin: Duration,
}

/// The time that a package has, in seconds.
pub(crate) struct Seconds {
    /// Until the platform discards the results.
    pub(crate) limit: u64,
    /// Until the grading stops.
    pub(crate) grading: u64,
}

impl Package {
    pub(crate) fn new(
        root: PathBuf,
        secret: String,
        tests: Vec<String>,
        time_limit: Option<Duration>,
    ) -> Result<Package> {
        ensure!(!secret.trim().is_empty(), "the secret is empty");
        let staff = handout::staff(&root)?;
        let labs = handout::labs(&staff)?.and_named_by(&tests);
        Ok(Package { root, staff, labs, secret, tests, time_limit })
    }

    /// Checks and prints the time limit.
    pub(crate) fn seconds(&self, platform: &TimeLimit) -> Result<Seconds> {
        let TimeLimit { usual, longest, margin } = *platform;
        let limit = self.time_limit.unwrap_or(usual);
        ensure!(
            limit > margin && limit <= longest,
            "on this platform, --time-limit must be above {} and at most {}",
            format_duration(margin),
            format_duration(longest)
        );
        let grading = limit.saturating_sub(margin);
        print(&format!(
            "a grading stops after {}, for a time limit of {} (--time-limit)\n",
            format_duration(grading),
            format_duration(limit)
        ));
        Ok(Seconds { limit: limit.as_secs(), grading: grading.as_secs() })
    }

    /// Checks the policy and the filters against the tests that `reader` gets, and prints what is graded. Returns the
    /// points of each part.
    pub(crate) fn parts(&self, reader: Reader) -> Result<Vec<(String, f64)>> {
        ensure!(
            reader == Reader::Grader || self.labs.reference().is_empty(),
            "the policy's `reference` needs the solution in the package, and students can read this one"
        );
        let mut tests = Vec::new();
        for lab in self.labs.binaries() {
            let binary = Build { root: self.root.clone() }.tests_of(lab)?;
            tests.extend(binary.describe(&binary.gradable()?, lab, &self.labs)?);
        }
        suite::sort(&mut tests);
        let all = tests.len();
        tests.retain(|about| reader == Reader::Grader || !suite::is_hidden(&about.test));
        if tests.len() < all {
            print("hidden tests are left out, because students can read this package\n");
        }
        let policy = self.staff.get("grade.toml").map(|_| self.root.join("grade.toml"));
        let policy = policy.map_or_else(|| Ok(Policy::default()), |file| Policy::read(&file))?;
        let terms = run::selected_for(&policy, &tests, &self.tests, &self.labs)?;
        ensure!(!terms.is_empty(), "the policy leaves no test to grade");

        let points = |terms: &[Terms]| terms.iter().map(|terms| terms.points).sum::<f64>();
        let parts = terms.chunk_by(|a, b| a.about.part == b.about.part);
        let parts: Vec<_> = parts.map(|part| (part[0].about.part.clone(), points(part))).collect();
        let shown = |points: f64| (points * 100.0).round() / 100.0;
        let list: Vec<_> =
            parts.iter().map(|(part, it)| format!("{part} {}", shown(*it))).collect();
        let (count, total) = (terms.len(), shown(points(&terms)));
        print(&format!("{count} tests, {total} points: {}\n", list.join(", ")));
        Ok(parts)
    }

    /// Returns the workspace that `reader` gets.
    pub(crate) fn workspace(&self, reader: Reader) -> Result<Files> {
        let mut files = handout::write_for(
            &self.staff,
            reader,
            &self.labs,
            &self.scratch(reader)?.join("workspace"),
        )?;
        files.remove(PRISTINE);
        Ok(files)
    }

    /// Returns what `setup.sh` turns into a grader that needs no network: the scripts, the `workspace` of `reader`, and
    /// every crate.
    pub(crate) fn source(&self, reader: Reader, workspace: Files) -> Result<Files> {
        let scratch = self.scratch(reader)?;
        let crates = vendor(&scratch.join("workspace"), &scratch.join("vendor"))?;
        let mut source = self.templates("scripts");
        source.insert("first-part".to_owned(), self.labs.chosen()[0].parts[0].clone().into());
        source.extend(below("workspace", workspace).chain(below("vendor", crates)));
        Ok(source)
    }

    /// Returns the files in a folder of this crate.
    pub(crate) fn templates(&self, folder: &str) -> Files {
        let folder = format!("staff/gradescope/{folder}/");
        let name = |path: &str| path.strip_prefix(&folder).map(str::to_owned);
        self.staff.iter().filter_map(|(path, text)| Some((name(path)?, text.clone()))).collect()
    }

    /// Returns the files `secret` and `options`, which the function `grade` in `scripts/environment` reads.
    pub(crate) fn settings(&self, seconds: &Seconds) -> Files {
        // The filters are parts of the names of tests, so they need no quotes.
        let (tests, seconds) = (self.tests.join(","), seconds.grading);
        Files::from([
            ("secret".to_owned(), format!("{}\n", self.secret).into()),
            ("options".to_owned(), format!("tests={tests}\nseconds={seconds}\n").into()),
        ])
    }

    fn scratch(&self, reader: Reader) -> Result<PathBuf> {
        let name = if reader == Reader::Grader { "gradescope" } else { "gradescope-public" };
        Ok(std::path::absolute(cargo::target(&self.root))?.join(name))
    }
}

/// Moves files into a folder.
pub(crate) fn below(folder: &str, files: Files) -> impl Iterator<Item = (String, Vec<u8>)> {
    files.into_iter().map(move |(path, contents)| (format!("{folder}/{path}"), contents))
}

/// Makes `folder` contain exactly these files. It must be empty, or an earlier package: one with the file `mark`.
pub(crate) fn write_folder(files: &Files, folder: &Path, mark: &str) -> Result<()> {
    let name = folder.display();
    let is_used = fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_some());
    ensure!(
        !is_used || folder.join(mark).is_file(),
        "{name} is in use: it is not an earlier package"
    );
    workspace::write(files, folder).with_context(|| name.to_string())?;
    let size = files.values().map(Vec::len).sum::<usize>().div_ceil(1_000_000);
    print(&format!("{name}: {} files, {size} MB\n", files.len()));
    Ok(())
}
