//! Builds the tests for a sweep, and runs chunks of their seeds in parallel.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use anyhow::{Result, ensure};
use labbase::Root;
use labrecord::{About, RunRecord, Seed};
use labscan::course::Course;
use labsupervisor::remembered::Remembered;
use labworkspace::cargo::target;
use labworkspace::files::workspace;
use labworkspace::labs::{Lab, Labs, test_names};

use crate::testing::parallel;
use crate::testing::process::Limits;
use crate::testing::suite::{PinnedBinary, TestBinary};
use crate::testing::trial::Trial;

/// One test and some of its seeds, which one process runs. Seeds are batched because starting a process costs as much
/// as a very short run.
pub(crate) type Chunk<'a> = (&'a About, Vec<Seed>);

/// The wall time limit for one chunk. It is generous because some chunks take seconds even with a correct solution.
const CHUNK_WALL: Duration = Duration::from_mins(10);

pub(crate) struct Runner {
    /// The graded tests and stress tests of the chosen labs.
    pub(crate) suite: Vec<About>,
    /// The binary of each test, by name.
    binaries: BTreeMap<String, PinnedBinary>,
    variables: BTreeMap<String, String>,
}

impl Runner {
    /// Builds the chosen labs with `build`. Their tests will run with these `LAB_` variables.
    pub(crate) fn new(
        labs: &Labs,
        variables: &BTreeMap<String, String>,
        build: impl Fn(&Lab) -> Result<TestBinary>,
    ) -> Result<Runner> {
        let mut suite = Vec::new();
        let mut binaries = BTreeMap::new();
        for lab in labs.binaries() {
            let binary = build(lab)?.pin()?;
            for about in binary.scenarios(&binary.graded_and_stress()?, lab, labs)? {
                binaries.insert(about.test.clone(), binary.clone());
                suite.push(about);
            }
        }
        test_names::sort(&mut suite);
        Ok(Runner { suite, binaries, variables: variables.clone() })
    }

    /// Returns the tests that the filters and `LAB_TESTS` select.
    pub(crate) fn select(&self, filters: &[String], course: &Course) -> Result<Vec<About>> {
        let mut tests = test_names::select(&self.suite, filters)?;
        if self.variables.contains_key("LAB_TESTS") {
            let mit = course.mit_tests();
            tests.retain(|about| mit.contains(&*about.test));
            ensure!(!tests.is_empty(), "the selection does not include any of MIT's tests");
        }
        Ok(tests)
    }

    /// Runs the chunks in `jobs` processes, and passes each run's record to `add`. Ends early if `stop` is set, or
    /// after an error.
    pub(crate) fn run<'a>(
        &self,
        chunks: impl Iterator<Item = Chunk<'a>> + Send,
        jobs: usize,
        stop: &AtomicBool,
        add: impl Fn(RunRecord) -> Result<()> + Sync,
    ) -> Result<()> {
        let is_broken = AtomicBool::new(false);
        let chunks = chunks.take_while(|_| !stop.load(Relaxed) && !is_broken.load(Relaxed));
        parallel::each(jobs, chunks, |(about, seeds)| {
            let command = || {
                let mut command = self.binaries[&about.test].command();
                command.envs(&self.variables);
                Ok(command)
            };
            let limits = Limits { wall: CHUNK_WALL, print: 0, stop };
            let trial = Trial { about, seeds: &seeds, check_determinism: false, limits };
            let mut added = Ok(());
            let ended = trial.run(command, |record| {
                if added.is_ok() {
                    added = add(record);
                }
            });
            ended.and(added).inspect_err(|_| is_broken.store(true, Relaxed))
        })
    }

    /// Adds a failed run's seed to the list of the workspace at `root`.
    pub(crate) fn remember(&self, root: &Root, record: &RunRecord) {
        let target = target(root);
        // A tree that is swept from another workspace may share its target folder, and with it the list.
        let runs_elsewhere = workspace::find(Path::new(".")).is_ok_and(|here| here != *root);
        if !runs_elsewhere || target.starts_with(root.path()) {
            Remembered::new(&target.join("lab"), self.variables.clone()).remember(record);
        }
    }
}
