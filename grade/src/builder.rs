//! Builds submissions.
//!
//! The unmodified workspace is built once. Each submission gets a copy of it, target folder included, in which cargo
//! builds only the student's crates and the two that depend on them. The copy is deleted afterwards, so no build can
//! see or change anything of another.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Output;
use std::sync::atomic::AtomicBool;

use anyhow::{Context as _, Result, bail, ensure};
use labrecord::About;

use crate::cargo::{self, Build, CompileError};
use crate::compiler::{Compiler, configure};
use crate::policy::Policy;
use crate::scratch::{self, Binary, Scratch};
use crate::submission::Submission;
use crate::workspace::{self, Files, LAB_CRATES, SKELETON};
use crate::{process, real, scan};

/// The lock file, which also marks a folder as a build folder.
pub(crate) const LOCK: &str = "target/grade.lock";

const RAFTD: &str = "target/debug/raftd";

const WITHHELD: &str = "The tests do not compile with this submission. The errors are not shown, because they could \
    quote hidden tests. If `cargo test` compiles on your machine, please tell the staff.";

pub(crate) struct Builder {
    root: PathBuf,
    /// The files that a submission is laid over: the workspace, with the skeleton in place of the solution.
    base: Files,
    /// The hidden tests, which are not in `base`.
    hidden: Files,
    /// The folder for copies and binaries.
    work: PathBuf,
    pub(crate) compiler: Compiler,
    own: PathBuf,
    with_raftd: bool,
    /// The graded tests, the stress tests, and the real tests if the policy names them.
    pub(crate) suite: Vec<About>,
    /// Prevents other gradings from building here.
    _lock: File,
}

impl Builder {
    /// Builds the unmodified workspace. Submissions then compile quickly, and the tests are known even if no
    /// submission compiles.
    pub(crate) fn open(root: &Path, pristine: Files, policy: &Policy) -> Result<Builder> {
        let (limits, with_raftd) = (&policy.limits, real::is_wanted(policy)?);
        let tmp = root.join("target/tmp");
        fs::create_dir_all(&tmp).with_context(|| root.display().to_string())?;
        let lock = File::create(root.join(LOCK))?;
        lock.lock()?;
        let work = root.join("target/work");
        for folder in [&work, &tmp] {
            // What a killed grading has left.
            let _ = fs::remove_dir_all(folder);
            scratch::create_folder(folder, 0o700)?;
        }
        let pristine = hardened(pristine)?;
        workspace::write(&pristine, root)?;
        let build = Build { root: root.to_owned() };
        let command = |arguments: &[&str]| {
            let mut cargo = build.command_with(arguments);
            cargo.arg("--locked").env_remove("CARGO_TARGET_DIR");
            configure(&mut cargo, root);
            cargo
        };
        let own = build.run(command(&cargo::ARGUMENTS)).context("the workspace itself")?;
        let mut tests = own.graded_and_stress()?;
        if with_raftd {
            ensure_raftd(&command(&cargo::RAFTD_ARGUMENTS).output()?)?;
            tests.extend(own.tests(real::is_real)?);
        }
        let suite = process::describe(own.command(), &tests)?;
        let compiler = Compiler::new(limits, &work)?;
        // Otherwise a compile error could quote the solution of a lab that was not handed in.
        let skeleton = Submission::read(&root.join(SKELETON)).unwrap_or_default();
        let files = workspace::overlay(&pristine, &skeleton.files).into_iter();
        let (hidden, mut base): (Files, Files) =
            files.partition(|(path, _)| path.starts_with("tests/hidden/"));
        // There are more solutions among these files. Cargo needs some of them to exist.
        for (path, contents) in &mut base {
            if path.starts_with("staff/") && !path.ends_with("/Cargo.toml") {
                contents.clear();
            }
        }
        Ok(Builder {
            root: build.root,
            base,
            hidden,
            work,
            compiler,
            own: own.path,
            with_raftd,
            suite,
            _lock: lock,
        })
    }

    /// Copies the programs that were built in the workspace at `root`.
    fn take(&self, tests: &Path, root: &Path) -> Result<Binary> {
        let binary = Binary::take(tests, &self.work)?;
        if self.with_raftd {
            binary.add(&root.join(RAFTD), real::RAFTD)?;
        }
        Ok(binary)
    }

    /// Builds the files of a submission offline. The error is a [`CompileError`] if they are to blame.
    pub(crate) fn build(&self, submission: &Files, stop: &AtomicBool) -> Result<Binary> {
        let copy = Scratch::new(&self.work)?;
        let (root, target) = (&copy.0, copy.0.join("target"));
        scratch::copy(&self.root, root, &[&self.work, &self.own, &self.root.join(RAFTD)])?;
        let mut files = workspace::overlay(&self.base, &scan::scanned(submission));
        workspace::write(&files, root)?;
        // Cargo compares times. If the clock were behind that of the first build, the solution would be graded.
        for entry in fs::read_dir(target.join("debug/.fingerprint"))? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            if name.rsplit_once('-').is_some_and(|(package, _)| LAB_CRATES.contains(&package)) {
                fs::remove_dir_all(entry.path())?;
            }
        }
        let mut output = self.compiler.cargo(&cargo::ARGUMENTS, root, stop)?;
        if self.with_raftd && cargo::reached_tests(&output) {
            ensure_raftd(&self.compiler.cargo(&cargo::RAFTD_ARGUMENTS, root, stop)?)?;
        }
        // In case the scan misses a `#[path]`, the hidden tests are added only after the student's crates are built.
        let adds_hidden = !self.hidden.is_empty() && cargo::reached_tests(&output);
        if adds_hidden {
            files.extend(self.hidden.clone());
            workspace::write(&files, root)?;
            output = self.compiler.cargo(&cargo::ARGUMENTS, root, stop)?;
        }
        let built = Build { root: root.clone() }.result(&output);
        if built.is_err()
            && cargo::is_over_limit(&output)
            && let Some(limit) = self.compiler.sandbox.lower_limit()?
        {
            bail!("the compiler has exceeded a limit: {limit}");
        }
        if adds_hidden && built.as_ref().is_err_and(anyhow::Error::is::<CompileError>) {
            bail!(CompileError(WITHHELD.to_owned()));
        }
        self.take(&built?.path, root)
    }
}

/// Checks a build of `raftd`. It uses no more of a submission than the tests do, so a failure is for staff to look at.
fn ensure_raftd(built: &Output) -> Result<()> {
    ensure!(
        built.status.success(),
        "raftd does not build:\n{}",
        String::from_utf8_lossy(&built.stderr)
    );
    Ok(())
}

/// Forbids `unsafe` in the manifests of the students' crates, which no attribute in their sources can override.
fn hardened(mut files: Files) -> Result<Files> {
    for lab in LAB_CRATES {
        let path = format!("{lab}/Cargo.toml");
        let manifest = files.get(&path).with_context(|| format!("there is no {path}"))?;
        let manifest = String::from_utf8(manifest.clone()).with_context(|| path.clone())?;
        let manifest = manifest.replace("\r\n", "\n");
        let (before, rest) =
            manifest.split_once("[lints]\n").with_context(|| format!("{path} has no `[lints]`"))?;
        let after = rest.find("\n[").map_or("", |next_table| &rest[next_table..]);
        let hard = format!("{before}[lints.rust]\nunsafe_code = \"forbid\"\n{after}");
        files.insert(path, hard.into_bytes());
    }
    Ok(files)
}
