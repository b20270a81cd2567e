//! Builds submissions, one after the other, in one copy of the workspace.

use std::env;
use std::ffi::OsStr;
use std::fs::{self, File, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result};
use labrecord::About;
use nix::unistd::geteuid;

use crate::cargo::{self, Build};
use crate::confine::Sandbox;
use crate::policy::Limits;
use crate::submission::Submission;
use crate::suite::TestBinary;
use crate::workspace::{self, Files, LAB_CRATES};
use crate::{hash, process};

pub(crate) struct Builder {
    pristine: Files,
    build: Build,
    sandbox: Sandbox,
    /// The test binary of the unmodified workspace.
    pub(crate) own: TestBinary,
    /// The graded tests and the stress tests in it.
    pub(crate) suite: Vec<About>,
    /// Prevents other gradings from building here.
    _lock: File,
}

impl Builder {
    /// Builds the unmodified workspace. Submissions then compile quickly, and the tests are known even if no
    /// submission compiles.
    pub(crate) fn open(root: &Path, pristine: Files, limits: &Limits) -> Result<Builder> {
        fs::create_dir_all(root.join("target/tmp")).with_context(|| root.display().to_string())?;
        let lock = File::create(root.join("target/grade.lock"))?;
        lock.lock()?;
        let pristine = hardened(pristine)?;
        workspace::write(&pristine, root)?;
        let build = Build { root: root.to_owned() };
        let mut cargo = build.command();
        cargo.arg("--locked").env_remove("CARGO_TARGET_DIR");
        let _phase = crate::print::phase(cargo::BUILDING, None);
        let own = build.run(cargo).context("the workspace itself")?;
        let suite = process::describe(own.command(), &own.graded_and_stress()?)?;
        let cargo_home =
            home_of("CARGO_HOME", ".cargo").context("cargo's home folder is unknown")?;
        let mut read = vec![root.to_owned(), cargo_home, sysroot()?];
        read.extend(home_of("RUSTUP_HOME", ".rustup"));
        read.extend(["/usr", "/bin", "/etc", "/proc", "/dev", "/sys/fs/cgroup"].map(PathBuf::from));
        let sandbox = Sandbox {
            cpu_seconds: limits.build_cpu_seconds,
            memory_mib: limits.build_memory_mib,
            file_mib: 1024,
            processes: 4096,
            uid: None,
            read,
            write: vec![root.join("target")],
        };
        Ok(Builder { pristine, build, sandbox, own, suite, _lock: lock })
    }

    /// Builds a submission offline.
    pub(crate) fn build(&self, submission: &Submission) -> Result<TestBinary> {
        workspace::write(&workspace::overlay(&self.pristine, &submission.files), &self.build.root)?;
        let cargo = which(&cargo::program())?;
        let mut command = self.sandbox.command(&cargo)?;
        command.args(cargo::ARGUMENTS).arg("--frozen").current_dir(&self.build.root);
        for name in ["PATH", "HOME", "CARGO_HOME", "RUSTUP_HOME", "RUSTUP_TOOLCHAIN"] {
            if let Some(value) = env::var_os(name) {
                command.env(name, value);
            }
        }
        command.env("TMPDIR", self.build.root.join("target/tmp"));
        self.build.run(command)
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

/// A copy of a test binary that can be run but not read. It is deleted when this is dropped.
pub(crate) struct Binary {
    folder: PathBuf,
    pub(crate) path: PathBuf,
}

impl Binary {
    /// Copies a binary out of the folder in which the next submission will be built.
    pub(crate) fn take(built: &TestBinary) -> Result<Binary> {
        let folder = env::temp_dir().join(format!("grade-{}", hash::secret()?));
        fs::create_dir(&folder).with_context(|| folder.display().to_string())?;
        let binary = Binary { path: folder.join("lab"), folder };
        fs::copy(&built.path, &binary.path).with_context(|| built.path.display().to_string())?;
        // If `grade` is not root, the binary runs as its owner, who must not read it either.
        let mode = if geteuid().is_root() { 0o711 } else { 0o111 };
        fs::set_permissions(&binary.path, Permissions::from_mode(mode))?;
        fs::set_permissions(&binary.folder, Permissions::from_mode(0o711))?;
        Ok(binary)
    }
}

impl Drop for Binary {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.folder);
    }
}
