//! Remembers the seeds on which a test has failed, so that later commands run them too.
//!
//! A seed stays remembered when it passes, because almost any edit changes its run, whether or not it fixes the bug.
//!
//! Each seed is a file, `target/lab/remembered/<test>-<seed>`, so commands that run at the same time need no lock. The file
//! has the time of the last failure, and is empty until the seed passes. I/O errors are ignored, because they must not
//! cost a test its verdict.

use std::fs::{self, FileTimes};
use std::path::{Path, PathBuf};

use labrecord::{RunRecord, Seed, Verdict, wrap};

use crate::outcome::is_disturbed;
use crate::variables::Values;

/// The variable that turns remembering off, if it is set to `no`.
pub const VARIABLE: &str = "LAB_REMEMBER";

/// The number of seeds that a test runs by default.
pub const DEFAULT_SEEDS: u64 = 10;

/// The most seeds of one test that still fail. A further one replaces the oldest.
pub const MAX_FAILING: usize = 10;

/// The same for those that now pass, apart from the default seeds. Each adds a tenth to the test's time, or more if it
/// needs a new process.
pub const MAX_PASSING: usize = 2;

/// The subfolder that holds the seeds.
const LIST: &str = "remembered";

/// The remembered seeds of a workspace.
#[derive(Debug, Clone)]
pub struct Remembered {
    folder: PathBuf,
    /// A pass under one combination of [modes](Values::modes) says nothing about a failure under another, so each
    /// combination has its own seeds.
    modes: Vec<String>,
    is_on: bool,
    /// `true` if passing runs write timelines, which must then outlast the pass.
    keeps_pages: bool,
}

impl Remembered {
    /// Opens the list in `folder`, which is `target/lab`. `variables` are the `LAB_` variables that the tests run with.
    ///
    /// If [`VARIABLE`] turns remembering off for this process, the list is empty and never changes.
    pub fn new(folder: &Path, variables: impl IntoIterator<Item = (String, String)>) -> Remembered {
        let values = Values::new(variables);
        // A seed does not reproduce a run on the wall clock, so such runs are never remembered.
        let is_repeatable = values.get("LAB_CLOCK") != Some("real");
        Remembered {
            folder: folder.to_owned(),
            modes: values.modes(),
            is_on: is_repeatable && Values::from_env().get(VARIABLE) != Some("no"),
            keeps_pages: values.get("LAB_TRACE") == Some("always"),
        }
    }

    /// Returns `false` if remembering is turned off.
    pub fn is_on(&self) -> bool {
        self.is_on
    }

    /// Returns a test's remembered seeds, starting with the one that failed last.
    pub fn seeds(&self, test: &str) -> Vec<Seed> {
        let mut seeds = Vec::new();
        for (seed, file) in files_of(&self.folder.join(LIST), test) {
            if self.is_on && file == self.file(test, seed) {
                seeds.push((file.metadata().and_then(|about| about.modified()).ok(), seed));
            }
        }
        seeds.sort_unstable();
        seeds.into_iter().rev().map(|(_, seed)| seed).collect()
    }

    /// Returns those of a test's [`seeds`](Self::seeds) that have not passed since they last failed.
    pub fn failing(&self, test: &str) -> Vec<Seed> {
        self.seeds(test).into_iter().filter(|seed| is_failing(&self.file(test, *seed))).collect()
    }

    /// Remembers the seed of a failed run. For a batch, that is the seed in the report, unless it is part of a default seed.
    ///
    /// Does nothing if the run passed, if the harness or the machine failed, or if the run reached a `todo!`, as every seed
    /// would.
    pub fn remember(&self, record: &RunRecord) {
        let is_bug = !matches!(record.verdict, Verdict::Pass | Verdict::Tester);
        if !self.is_on || !is_bug || record.is_unwritten() || is_disturbed(record) {
            return;
        }
        // The failure may have nothing to do with the variables, so a plain run tries the seed too.
        if !self.modes.is_empty() {
            Remembered { modes: Vec::new(), ..self.clone() }.remember(record);
        }
        let own = record.details.failing_seed.filter(|_| !is_default(&record.test, record.seed));
        let file = self.file(&record.test, own.unwrap_or(record.seed));
        let _ = fs::create_dir_all(self.folder.join(LIST)).and_then(|()| fs::write(file, ""));
        for &oldest in self.failing(&record.test).iter().skip(MAX_FAILING) {
            let _ = fs::remove_file(self.file(&record.test, oldest));
        }
    }

    /// Notes that a remembered seed has passed, and removes its pages.
    pub fn note_pass(&self, test: &str, seed: Seed) {
        let file = self.file(test, seed);
        let Ok(failed_at) = file.metadata().and_then(|about| about.modified()) else { return };
        let _ = fs::write(&file, "passed\n")
            .and_then(|()| fs::set_times(&file, FileTimes::new().set_modified(failed_at)));
        if !self.keeps_pages {
            remove_pages(&self.folder, test, Some(seed));
        }
        let others = self.seeds(test).into_iter().filter(|seed| !is_default(test, *seed));
        let passing = others.map(|seed| self.file(test, seed)).filter(|file| !is_failing(file));
        passing.skip(MAX_PASSING).for_each(|oldest| drop(fs::remove_file(oldest)));
    }

    /// Returns the line that tells the user of the workspace at `root` that `count` remembered seeds have run, if any have.
    pub fn summary(&self, count: usize, root: &Path) -> String {
        let list = self.folder.trim_prefix(root).join(LIST);
        let line =
            format!("Remembered seeds run: {count}. To forget them, delete {}.", list.display());
        if count == 0 { String::new() } else { wrap(&line, 2) + "\n" }
    }

    fn file(&self, test: &str, seed: Seed) -> PathBuf {
        let name = format!("{}-{seed}", stem(test));
        self.folder.join(LIST).join([&[name], &self.modes[..]].concat().join("."))
    }
}

fn is_default(test: &str, seed: Seed) -> bool {
    (0..DEFAULT_SEEDS).any(|n| Seed::derived(test, n) == seed)
}

fn is_failing(file: &Path) -> bool {
    file.metadata().is_ok_and(|about| about.len() == 0)
}

/// Removes a test's timelines and histories from `folder`: those of one seed, or of all. It keeps those of remembered
/// seeds that still fail. It also keeps replay files, because they are used to verify a fix.
pub fn remove_pages(folder: &Path, test: &str, only: Option<Seed>) {
    let failing = files_of(&folder.join(LIST), test).filter(|(_, file)| is_failing(file));
    let failing: Vec<Seed> = failing.map(|(seed, _)| seed).collect();
    for (seed, file) in files_of(folder, test) {
        let is_page = file.extension().is_some_and(|ending| ending == "html" || ending == "txt");
        if is_page && only.is_none_or(|only| only == seed) && !failing.contains(&seed) {
            let _ = fs::remove_file(file);
        }
    }
}

/// Returns a test's name as it appears in file names.
pub fn stem(test: &str) -> String {
    test.replace("::", ".")
}

/// Returns the files that are named `<test>-<seed>`, with or without an ending, and their seeds.
fn files_of(folder: &Path, test: &str) -> impl Iterator<Item = (Seed, PathBuf)> + use<> {
    let start = format!("{}-", stem(test));
    fs::read_dir(folder).into_iter().flatten().flatten().filter_map(move |entry| {
        let name = entry.file_name();
        let seed = name.to_str()?.strip_prefix(&start)?.split('.').next()?;
        Some((seed.parse().ok()?, entry.path()))
    })
}
