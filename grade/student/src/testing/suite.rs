//! Lists the tests in a test binary.

use std::ops::Deref;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use labrecord::About;
use labscan::test_names::{crate_and_part, is_graded, is_real, is_stress};
use labsupervisor::pinned::Pinned;
use labworkspace::labs::{Lab, Labs};

use super::process;

#[derive(Debug, Clone)]
pub struct TestBinary {
    pub path: PathBuf,
    /// The working directory in which cargo would run the binary.
    pub folder: PathBuf,
}

/// A test binary that is protected from being overwritten by later builds.
#[derive(Debug, Clone)]
pub(crate) struct PinnedBinary {
    binary: TestBinary,
    _link: Arc<Pinned>,
}

impl Deref for PinnedBinary {
    type Target = TestBinary;

    fn deref(&self) -> &TestBinary {
        &self.binary
    }
}

impl TestBinary {
    pub(crate) fn pin(self) -> Result<PinnedBinary> {
        let link = Pinned::new(&self.path)?;
        let binary = TestBinary { path: link.path().to_owned(), ..self };
        Ok(PinnedBinary { binary, _link: Arc::new(link) })
    }

    /// Returns a command that runs the binary with an empty environment.
    pub fn command(&self) -> Command {
        let mut command = Command::new(&self.path);
        command.current_dir(&self.folder).env_clear().stdin(Stdio::null());
        if cfg!(windows) {
            // Windows needs these variables to locate DLLs.
            let needed = ["PATH", "SystemRoot"].into_iter();
            command.envs(needed.filter_map(|name| Some((name, std::env::var_os(name)?))));
        }
        command
    }

    /// Returns the graded tests, sorted by part. These are the tests in modules named after a part, such as
    /// `raft_3A::re_election`, unless they are marked `#[ignore]`.
    pub fn graded(&self) -> Result<Vec<String>> {
        self.tests(is_graded)
    }

    /// Returns the graded tests, followed by the stress tests, such as `torture::raft`.
    pub fn graded_and_stress(&self) -> Result<Vec<String>> {
        self.tests(|name| is_graded(name) || is_stress(name))
    }

    /// Returns every test to which a policy can assign points, including those that use real processes.
    pub fn gradable(&self) -> Result<Vec<String>> {
        Ok([self.graded_and_stress()?, self.tests(is_real)?].concat())
    }

    /// Returns the tests whose names satisfy the predicate `which`, except those marked `#[ignore]`.
    pub fn tests(&self, which: fn(&str) -> bool) -> Result<Vec<String>> {
        let all = self.list(&[])?;
        let ignored = self.list(&["--ignored"])?;
        let chosen = |name: &String| which(name) && !ignored.contains(name);
        let mut tests: Vec<String> = all.into_iter().filter(chosen).collect();
        // Stress tests have no part, and come last.
        let part = |name: &str| crate_and_part(name).map(|(_, part)| part.to_owned());
        tests.sort_by_key(|name| (part(name).is_none(), part(name)));
        Ok(tests)
    }

    /// Asks the binary to describe `tests`, and returns the descriptions of those that belong to the chosen labs.
    /// `host` is the lab that owns this test binary.
    pub fn describe(&self, tests: &[String], host: &Lab, labs: &Labs) -> Result<Vec<About>> {
        of_chosen_labs(process::describe(self.command(), tests)?, host, labs)
    }

    /// Like [`describe`](Self::describe), but skips tests that do not run a scenario. Students may add such plain tests
    /// next to the graded ones.
    pub(crate) fn scenarios(
        &self,
        tests: &[String],
        host: &Lab,
        labs: &Labs,
    ) -> Result<Vec<About>> {
        let abouts = labsupervisor::describe::scenarios(|| self.command(), tests)?;
        if abouts.is_empty() {
            // No test runs a scenario, so the binary may be broken. If it is, `describe` reports the error.
            return self.describe(tests, host, labs);
        }
        for test in tests.iter().filter(|test| abouts.iter().all(|about| about.test != **test)) {
            eprintln!("note: skipping {test}, which does not run a scenario");
        }
        of_chosen_labs(abouts, host, labs)
    }

    pub fn list(&self, more: &[&str]) -> Result<Vec<String>> {
        let mut command = self.command();
        command.args(["--list", "--format", "terse"]).args(more);
        let path = self.path.display();
        let output = command.output().with_context(|| path.to_string())?;
        let errors = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "{path} --list: {}\n{}", output.status, errors.trim_end());
        let text = String::from_utf8_lossy_owned(output.stdout);
        Ok(text.lines().filter_map(|line| line.strip_suffix(": test")).map(str::to_owned).collect())
    }
}

fn of_chosen_labs(abouts: Vec<About>, host: &Lab, labs: &Labs) -> Result<Vec<About>> {
    let mut chosen = Vec::new();
    for about in abouts {
        if labs.is_chosen(labs.of_test(&about, host)?) {
            chosen.push(about);
        }
    }
    Ok(chosen)
}
