//! Lists the tests in a test binary, and selects some.

use std::path::PathBuf;
use std::process::{Command, Stdio};

use anyhow::{Context as _, Result, ensure};
use labrecord::About;

use super::process;
use crate::labs::{Lab, Labs};

#[derive(Debug, Clone)]
pub struct TestBinary {
    pub path: PathBuf,
    /// The folder in which cargo would run it.
    pub(crate) folder: PathBuf,
}

impl TestBinary {
    /// Returns a command that runs it with an empty environment.
    pub fn command(&self) -> Command {
        let mut command = Command::new(&self.path);
        command.current_dir(&self.folder).env_clear().stdin(Stdio::null());
        command
    }

    /// Returns the graded tests by part: those in modules named after a part, such as `raft_3A::re_election`,
    /// without `#[ignore]`d ones.
    pub fn graded(&self) -> Result<Vec<String>> {
        self.tests(is_graded)
    }

    /// Returns the graded tests, followed by the stress tests, such as `torture::raft`.
    pub fn graded_and_stress(&self) -> Result<Vec<String>> {
        self.tests(|name| is_graded(name) || name.starts_with("torture"))
    }

    /// Returns all tests that a policy can give points: also those with real processes.
    pub fn gradable(&self) -> Result<Vec<String>> {
        Ok([self.graded_and_stress()?, self.tests(crate::grading::real::is_real)?].concat())
    }

    /// Returns the tests whose names `which` accepts, except those that are ignored.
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

    /// Describes those of these tests that belong to the chosen labs. This is the binary of the lab `host`.
    pub fn describe(&self, tests: &[String], host: &Lab, labs: &Labs) -> Result<Vec<About>> {
        let mut chosen = Vec::new();
        for about in process::describe(self.command(), tests)? {
            if labs.is_chosen(labs.of_test(&about, host)?) {
                chosen.push(about);
            }
        }
        Ok(chosen)
    }

    fn list(&self, more: &[&str]) -> Result<Vec<String>> {
        let mut command = self.command();
        command.args(["--list", "--format", "terse"]).args(more);
        let path = self.path.display();
        let output = command.output().with_context(|| path.to_string())?;
        ensure!(output.status.success(), "{path} --list: {}", output.status);
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        Ok(text.lines().filter_map(|line| line.strip_suffix(": test")).map(str::to_owned).collect())
    }
}

/// Returns true if a name is `CRATE_PART::..`, with a part such as `3A`.
pub fn is_graded(name: &str) -> bool {
    crate_and_part(name).is_some()
}

/// Returns the crate and the part of the lab that a test is about: `raft` and `3A` for
/// `raft_3A::re_election` and `raft_3A_hidden::re_election`.
pub fn crate_and_part(name: &str) -> Option<(&str, &str)> {
    let (lab, rest) = name.split_once("::")?.0.split_once('_')?;
    let part = rest.split_once('_').map_or(rest, |(part, _)| part);
    let is_part = matches!(part.as_bytes(), [digit, letter]
        if digit.is_ascii_digit() && letter.is_ascii_uppercase());
    is_part.then_some((lab, part))
}

/// Sorts the tests of several binaries by part. Stress tests have none, and come last.
pub fn sort(suite: &mut [About]) {
    suite.sort_by_key(|about| (!is_graded(&about.test), about.part == "real", about.part.clone()));
}

pub fn is_hidden(name: &str) -> bool {
    name.split_once("::").is_some_and(|(module, _)| module.ends_with("_hidden"))
}

/// Returns the tests whose names contain one of the filters, such as `3A`, as `cargo test` does. Without filters, it
/// returns all graded tests. A filter that matches no test is an error.
pub fn select(suite: &[About], filters: &[String]) -> Result<Vec<About>> {
    let matches = |about: &About, filter: &String| about.test.contains(filter.as_str());
    for filter in filters {
        let found = suite.iter().any(|about| matches(about, filter));
        ensure!(found, "no graded test and no stress test matches `{filter}`");
    }
    let chosen = |about: &&About| match filters {
        [] => is_graded(&about.test),
        _ => filters.iter().any(|filter| matches(about, filter)),
    };
    Ok(suite.iter().filter(chosen).cloned().collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::about;

    #[test]
    fn names_contain_crate_and_part() {
        assert_eq!(crate_and_part("raft_3A::re_election"), Some(("raft", "3A")));
        assert_eq!(crate_and_part("kvraft_4B_hidden::a::b"), Some(("kvraft", "4B")));
        for other in ["tester::a", "tester_kv::a", "raft_3A", "raft_3AB::a", "raft_hidden_3A::a"] {
            assert_eq!(crate_and_part(other), None, "{other}");
        }
    }

    #[test]
    fn stress_tests_are_selected_by_name_only() {
        let tests = ["raft_3A::one", "kvraft_4A::two", "torture::raft"].map(|test| about(test, 0));
        for (filters, chosen) in
            [(&[][..], &tests[..2]), (&["torture"], &tests[2..]), (&["3A", "raft"], &tests)]
        {
            let filters: Vec<String> = filters.iter().map(ToString::to_string).collect();
            assert_eq!(select(&tests, &filters).unwrap(), chosen);
        }
    }
}
