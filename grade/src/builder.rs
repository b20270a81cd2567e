//! Builds submissions.
//!
//! The unmodified workspace is built once. Each submission gets a copy of it, target folder included, in which cargo
//! builds only the student's crates and the two that depend on them. The copy is deleted afterwards, so no build can
//! see or change anything of another.

use std::env;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use labrecord::About;

use crate::cargo::{self, Build, CompileError};
use crate::confine::Sandbox;
use crate::policy::Policy;
use crate::process::{self, End};
use crate::scratch::{self, Binary, Scratch};
use crate::submission::Submission;
use crate::workspace::{self, Files, LAB_CRATES, SKELETON};
use crate::{real, scan};

/// A build may take this many times its CPU limit in wall time.
const WALL_PER_CPU: u64 = 4;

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
    sandbox: Sandbox,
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
        let cargo_home =
            home_of("CARGO_HOME", ".cargo").context("cargo's home folder is unknown")?;
        let mut read = vec![cargo_home, sysroot()?];
        read.extend(home_of("RUSTUP_HOME", ".rustup"));
        read.extend(["/usr", "/bin", "/etc", "/proc", "/dev", "/sys/fs/cgroup"].map(PathBuf::from));
        let sandbox = Sandbox {
            cpu_seconds: limits.build_cpu_seconds,
            memory_mib: limits.build_memory_mib,
            file_mib: 1024,
            processes: 4096,
            uid: None,
            read,
            write: Vec::new(),
            cluster: false,
        };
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
            sandbox,
            own: own.path,
            with_raftd,
            suite,
            _lock: lock,
        })
    }

    /// Returns the test binary of the unmodified workspace.
    pub(crate) fn own(&self) -> Result<Binary> {
        self.take(&self.own, &self.root)
    }

    /// Copies the programs that were built in the workspace at `root`.
    fn take(&self, tests: &Path, root: &Path) -> Result<Binary> {
        let binary = Binary::take(tests, &self.work)?;
        if self.with_raftd {
            binary.add(&root.join(RAFTD), real::RAFTD)?;
        }
        Ok(binary)
    }

    /// Builds a submission offline. The error is a [`CompileError`] if its sources are to blame.
    pub(crate) fn build(&self, submission: &Submission, stop: &AtomicBool) -> Result<Binary> {
        let copy = Scratch::new(&self.work)?;
        let (root, target) = (&copy.0, copy.0.join("target"));
        scratch::copy(&self.root, root, &[&self.work, &self.own, &self.root.join(RAFTD)])?;
        let mut files = workspace::overlay(&self.base, &scan::scanned(&submission.files));
        workspace::write(&files, root)?;
        // Cargo compares times. If the clock were behind that of the first build, the solution would be graded.
        for entry in fs::read_dir(target.join("debug/.fingerprint"))? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            if name.rsplit_once('-').is_some_and(|(package, _)| LAB_CRATES.contains(&package)) {
                fs::remove_dir_all(entry.path())?;
            }
        }
        let mut output = self.cargo(&cargo::ARGUMENTS, root, stop)?;
        if self.with_raftd && cargo::reached_tests(&output) {
            ensure_raftd(&self.cargo(&cargo::RAFTD_ARGUMENTS, root, stop)?)?;
        }
        // In case the scan misses a `#[path]`, the hidden tests are added only after the student's crates are built.
        let adds_hidden = !self.hidden.is_empty() && cargo::reached_tests(&output);
        if adds_hidden {
            files.extend(self.hidden.clone());
            workspace::write(&files, root)?;
            output = self.cargo(&cargo::ARGUMENTS, root, stop)?;
        }
        let built = Build { root: root.clone() }.result(&output);
        if adds_hidden && built.as_ref().is_err_and(anyhow::Error::is::<CompileError>) {
            bail!(CompileError(WITHHELD.to_owned()));
        }
        self.take(&built?.path, root)
    }

    /// Runs cargo in the sandbox, in a copy of the workspace.
    fn cargo(&self, arguments: &[&str], root: &Path, stop: &AtomicBool) -> Result<Output> {
        let mut sandbox = self.sandbox.clone();
        sandbox.read.push(root.to_owned());
        sandbox.write.push(root.join("target"));
        let mut command = sandbox.command(&which(&cargo::program())?)?;
        command.args(arguments).args(["--frozen", "--jobs=1"]).current_dir(root);
        for name in ["PATH", "HOME", "CARGO_HOME", "RUSTUP_HOME", "RUSTUP_TOOLCHAIN"] {
            if let Some(value) = env::var_os(name) {
                command.env(name, value);
            }
        }
        configure(&mut command, root);
        let (stdout, stderr) = (root.join("cargo.out"), root.join("cargo.err"));
        command.stdout(File::create(&stdout)?).stderr(File::create(&stderr)?);
        let wall = Duration::from_secs(sandbox.cpu_seconds.saturating_mul(WALL_PER_CPU));
        let limits = process::Limits { wall, print: 0, stop };
        let status = match process::run(command, &limits)? {
            End::Ended(status) => status,
            end => bail!("the build did not end: {}", end.words(&limits)),
        };
        Ok(Output { status, stdout: fs::read(stdout)?, stderr: fs::read(stderr)? })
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

/// Sets what the first build and those of submissions must have in common, so that cargo reuses its results.
fn configure(cargo: &mut Command, root: &Path) {
    cargo
        .env("TMPDIR", root.join("target/tmp"))
        .env("CARGO_INCREMENTAL", "0")
        .env_remove("RUSTFLAGS");
    // These crates are built once and run thousands of times. Reports need no debug information to name a line.
    for lab in LAB_CRATES {
        for setting in ["codegen-units=1", "debug=false"] {
            cargo.arg(format!("--config=profile.dev.package.{lab}.{setting}"));
        }
    }
}

/// Forbids `unsafe` in the manifests of the students' crates, which no attribute in their sources can override.
fn hardened(mut files: Files) -> Result<Files> {
    for lab in LAB_CRATES {
        let path = format!("{lab}/Cargo.toml");
        let manifest = files.get(&path).with_context(|| format!("there is no {path}"))?;
        let manifest = String::from_utf8(manifest.clone()).with_context(|| path.clone())?;
        let (before, rest) =
            manifest.split_once("[lints]\n").with_context(|| format!("{path} has no `[lints]`"))?;
        let after = rest.find("\n[").map_or("", |next_table| &rest[next_table..]);
        let hard = format!("{before}[lints.rust]\nunsafe_code = \"forbid\"\n{after}");
        files.insert(path, hard.into_bytes());
    }
    Ok(files)
}

/// Returns the folder that `variable` names, or by default the folder `usual` in the user's home.
fn home_of(variable: &str, usual: &str) -> Option<PathBuf> {
    env::var_os(variable).map(PathBuf::from).or_else(|| Some(env::home_dir()?.join(usual)))
}

fn sysroot() -> Result<PathBuf> {
    let output = Command::new("rustc").args(["--print", "sysroot"]).output().context("rustc")?;
    Ok(String::from_utf8_lossy(&output.stdout).trim().into())
}

fn which(program: &OsStr) -> Result<PathBuf> {
    if Path::new(program).components().count() > 1 {
        return Ok(program.into());
    }
    let path = env::var_os("PATH").unwrap_or_default();
    let found =
        env::split_paths(&path).map(|folder| folder.join(program)).find(|path| path.is_file());
    found.with_context(|| format!("{} is not on the PATH", program.display()))
}
