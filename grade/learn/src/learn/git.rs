//! Manages a learner's git repository. Only handout changes are committed, never the learner's own work.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context as _, Result, ensure};
use labworkspace::files::workspace::{PRISTINE, SOURCE};
use labworkspace::files::{Files, tarball};

/// The identity used for handout commits, so that they are not attributed to the learner.
const IDENTITY: [(&str, &str); 4] = [
    ("GIT_AUTHOR_NAME", "raftlab"),
    ("GIT_AUTHOR_EMAIL", "raftlab@localhost"),
    ("GIT_COMMITTER_NAME", "raftlab"),
    ("GIT_COMMITTER_EMAIL", "raftlab@localhost"),
];

/// The oldest supported git version: the first in which `commit` can read paths from standard input.
const OLDEST: [u32; 2] = [2, 25];

/// The git arguments that disable the learner's hooks, which might reject our commit or push it.
const NO_HOOKS: [&str; 4] = ["-c", "core.hooksPath=/dev/null", "-c", "core.fsmonitor="];

/// Each of these entries in `.git` indicates an unfinished operation, such as a merge. A commit would disrupt that
/// operation.
const IN_PROGRESS: [&str; 5] =
    ["MERGE_HEAD", "CHERRY_PICK_HEAD", "REVERT_HEAD", "rebase-merge", "rebase-apply"];

const STAGED: [&str; 6] = ["diff", "--cached", "--name-only", "--relative", "--no-renames", "-z"];
const UNSTAGED: [&str; 3] = ["ls-files", "--modified", "-z"];

/// Runs git commands in a folder. All paths are relative to that folder.
pub(crate) struct Git<'a>(pub(crate) &'a Path);

impl Git<'_> {
    pub(super) fn ensure_installed() -> Result<()> {
        let output = Command::new("git").arg("--version").output();
        let output =
            output.context("failed to run git; install it (https://git-scm.com) and try again")?;
        // The output looks like `git version 2.39.5 (Apple Git-154)`.
        let said = String::from_utf8_lossy(&output.stdout);
        let version = said.split_whitespace().nth(2).unwrap_or_default();
        let numbers: Vec<u32> =
            version.split('.').map_while(|number| number.parse().ok()).collect();
        let [major, minor] = OLDEST;
        ensure!(
            numbers.is_empty() || numbers[..] >= OLDEST[..],
            "git {version} is too old: install {major}.{minor} or later (https://git-scm.com) and try again"
        );
        Ok(())
    }

    pub(crate) fn tracks_handout(&self) -> bool {
        // Git refuses to run in a repository of another user. Then any repository may be the handout's.
        let has_repository = |_| self.0.ancestors().any(|folder| folder.join(".git").exists());
        self.run(&["ls-files", "Cargo.toml"]).map_or_else(has_repository, |names| !names.is_empty())
    }

    /// Runs `git init`, unless the folder is already a repository, or is inside a repository that tracks the handout.
    ///
    /// Fails if a git operation, such as a merge, is in progress, or if `HEAD` is detached.
    pub(super) fn init(&self) -> Result<()> {
        let is_tracked = || self.run(&["ls-files", "--error-unmatch", PRISTINE]).is_ok();
        if !self.0.join(".git").exists() && !is_tracked() {
            self.run(&["init", "--quiet"])?;
        }
        for name in IN_PROGRESS {
            let path =
                String::from_utf8_lossy_owned(self.run(&["rev-parse", "--git-path", name])?);
            ensure!(
                !self.0.join(path.trim_end()).exists(),
                "a git operation is in progress in {}; finish what `git status` shows first",
                self.0.display()
            );
        }
        ensure!(
            self.run(&["symbolic-ref", "--quiet", "HEAD"]).is_ok(),
            "{} has a detached HEAD, so a new commit would be lost; run `git switch -` there to \
             return to your branch, or `git switch -c NAME` to create one, then try again",
            self.0.display()
        );
        Ok(())
    }

    pub(super) fn set_source(&self, workspace: &Path) -> Result<()> {
        self.run(&["config", "--local", SOURCE, &workspace.to_string_lossy()]).map(drop)
    }

    /// Returns the handout as of the last commit, or an empty tree if there is none.
    pub(super) fn committed_hand_out(&self) -> Files {
        let packed = self.run(&["cat-file", "blob", &format!("HEAD:./{PRISTINE}")]);
        packed.and_then(|packed| tarball::unpack(&packed)).unwrap_or_default()
    }

    /// Returns the tracked files that have no uncommitted changes.
    pub(super) fn clean(&self) -> Result<BTreeSet<String>> {
        let changed = &self.paths(&STAGED)? | &self.paths(&UNSTAGED)?;
        Ok(&self.paths(&["ls-files", "-z"])? - &changed)
    }

    /// Returns `true` if there are uncommitted changes.
    pub(super) fn is_dirty(&self) -> Result<bool> {
        Ok(!self.run(&["status", "--porcelain", "."])?.is_empty())
    }

    /// Commits the working copies of these files, leaving out anything else that is staged. Returns `false` if they
    /// have not changed.
    pub(super) fn commit(&self, paths: &BTreeSet<String>, message: &str) -> Result<bool> {
        // Skip files with both staged and unstaged changes, because committing them would destroy the staged version.
        let paths = paths - &(&self.paths(&STAGED)? & &self.paths(&UNSTAGED)?);
        self.run_on(&["update-index", "--add", "--remove", "--replace", "-z", "--stdin"], &paths)?;
        let paths = &paths & &self.paths(&STAGED)?;
        if paths.is_empty() {
            return Ok(false);
        }
        let commit = ["commit", "--quiet", "--no-gpg-sign", "--message", message];
        let only = ["--only", "--pathspec-from-file=-", "--pathspec-file-nul"];
        self.run_on(&[&commit[..], &only].concat(), &paths)?;
        Ok(true)
    }

    pub(crate) fn paths(&self, arguments: &[&str]) -> Result<BTreeSet<String>> {
        let output = self.run(arguments)?;
        Ok(String::from_utf8_lossy(&output).split_terminator('\0').map(str::to_owned).collect())
    }

    fn run(&self, arguments: &[&str]) -> Result<Vec<u8>> {
        self.run_on(arguments, &BTreeSet::new())
    }

    /// Runs git with `paths` on its standard input, each terminated by NUL, and returns its standard output.
    fn run_on(&self, arguments: &[&str], paths: &BTreeSet<String>) -> Result<Vec<u8>> {
        let mut git = Command::new("git");
        git.args(NO_HOOKS)
            .arg("--literal-pathspecs")
            .args(arguments)
            .current_dir(self.0)
            .envs(IDENTITY);
        // If we were started from a git hook, these variables point to another repository.
        git.env_remove("GIT_DIR").env_remove("GIT_INDEX_FILE").env_remove("GIT_WORK_TREE");
        git.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut git = git.spawn().context("failed to run git")?;

        let input: String = paths.iter().flat_map(|path| [path, "\0"]).collect();
        let stdin = git.stdin.take();
        // Write from a separate thread to avoid a deadlock: git may print a warning for each path before reading the
        // next.
        let output = std::thread::scope(|scope| {
            scope.spawn(|| stdin.map(|mut stdin| stdin.write_all(input.as_bytes())));
            git.wait_with_output()
        })?;
        let error = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "git {}: {}", arguments[0], error.trim());
        Ok(output.stdout)
    }
}
