//! The sandbox in which submissions are built and tested.
//!
//! ```text
//!   grade run ──▶ grade confine ──▶ grade confine --inside ──▶ the test binary
//!   (kills the        (namespaces)      (limits, files)            (as another user, who can run
//!    process group)                                                 it but not read it)
//! ```
//!
//! | restriction | mechanism | availability |
//! | --- | --- | --- |
//! | CPU, memory, file size, processes, open files | resource limits | Linux; macOS, except for memory and processes |
//! | no network, and no processes that outlive the run | namespaces | Linux, as root or if users may create them |
//! | only libraries can be read, and no file can be written | Landlock | Linux 5.13 or later; 6.2 to forbid truncation |
//! | without Landlock, only libraries can be read | a jail | Linux, as root or if users may create namespaces |
//! | no `/proc` access to its own memory or descriptors | unreadable (so non-dumpable) binary, and Landlock | Linux |
//! | no access to other users' files and processes | a separate user | as root |
//!
//! Grading needs Landlock or a jail, which hide the secret. Other mechanisms that a machine lacks are skipped. `probe`
//! reports which are available, and each grade records this.
//! Tests that run a [cluster](Sandbox::cluster) of real processes need all of them.

#[cfg(unix)]
mod confine;
pub(crate) mod jail;
#[cfg(unix)]
mod limits;
pub(crate) mod rustc;
pub(crate) mod user;

use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fmt};

use anyhow::{Context as _, Result};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

#[cfg(unix)]
pub use self::confine::run;

pub(crate) const NEEDS_UNIX: &str = "grading submissions needs Linux, macOS or WSL";

/// What to say if a machine has no [`Barrier`].
pub(crate) const UNCONFINED: &str = "a submission could read the secret and your other files: use Linux with Landlock, \
    or as root, or accept the risk with --allow-unconfined";

/// A difference between a resource limit in the policy and the limit that this machine can provide.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Deviation {
    LessMemory { mib: u64, wanted: u64 },
    LessCpu { seconds: u64, wanted: u64 },
    FewerProcesses { count: u64, wanted: u64 },
    UnlimitedMemory,
}

impl Deviation {
    /// Returns `true` if the machine's limit is lower than the policy's. Such a limit could stop a submission that
    /// obeys the policy.
    pub(crate) fn is_stricter(self) -> bool {
        self != Deviation::UnlimitedMemory
    }
}

impl fmt::Display for Deviation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Deviation::LessMemory { mib, wanted } => {
                write!(f, "this machine allows {mib} MiB of memory, not {wanted} (ulimit -v)")
            }
            Deviation::LessCpu { seconds, wanted } => {
                write!(f, "this machine allows {seconds} s of CPU time, not {wanted} (ulimit -t)")
            }
            Deviation::FewerProcesses { count, wanted } => {
                write!(f, "this machine allows {count} processes, not {wanted} (ulimit -u)")
            }
            Deviation::UnlimitedMemory => f.write_str("this system cannot limit memory"),
        }
    }
}

/// The sandbox mechanisms that are available on this machine.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Confinement {
    /// Whether a sandboxed process runs as a separate user.
    pub(crate) user: bool,
    /// Whether namespaces are available. They cut a sandboxed process off from the network, and ensure that its
    /// children exit with it.
    pub(crate) namespaces: bool,
    /// Whether Landlock is available. With Landlock, a sandboxed test can read only libraries, and cannot write files.
    pub files: bool,
}

impl Confinement {
    pub(crate) fn missing(self) -> Vec<&'static str> {
        let all = [
            (self.user, "a separate user (grade is not running as root)"),
            (self.namespaces, "network isolation (namespaces are not allowed)"),
            (self.files, "Landlock (the kernel does not support it)"),
        ];
        all.into_iter().filter(|(there, _)| !there).map(|(_, what)| what).collect()
    }
}

/// What keeps a submission from reading the grader's files.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Barrier {
    Missing,
    Jail,
    /// Version 1 of Landlock (Linux 5.13 to 5.18), which always forbids moving a file to another folder.
    FirstLandlock,
    Landlock,
}

/// The sandbox features of this machine, as reported by `grade confine`.
#[derive(Serialize, Deserialize)]
pub(crate) struct Probe {
    pub(crate) confinement: Confinement,
    pub(crate) barrier: Barrier,
}

/// `grade confine`, which only `grade` itself runs.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// Sandbox configuration, as JSON. If omitted, report which mechanisms are available.
    #[arg(long)]
    sandbox: Option<String>,
    /// Assume that the namespaces have already been created.
    #[arg(long)]
    inside: bool,
    /// Assume that a user namespace has already been created.
    #[arg(long)]
    own_users: bool,
    /// Do not restrict file access.
    #[arg(long)]
    any_files: bool,
    /// Act as a rustc wrapper with these settings, as JSON. The program must be rustc.
    #[arg(long)]
    compiler: Option<String>,
    /// Program to run, with its arguments. If omitted, report which limits this machine cannot
    /// provide.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    command: Vec<OsString>,
}

/// The resource limits and access rights of a sandboxed process.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Sandbox {
    pub cpu_seconds: u64,
    /// The address space limit, in MiB.
    pub memory_mib: u64,
    /// The maximum size of a file that the process writes, in MiB.
    pub file_mib: u64,
    /// The maximum number of threads and processes, counted together, that the sandbox's user may have.
    pub processes: u64,
    /// The user id to run the process as, or `None` to keep the current user. Changing it requires running as root.
    pub uid: Option<u32>,
    /// The paths that the process can read and execute, in addition to the system libraries.
    pub read: Vec<PathBuf>,
    /// The paths that the process can write, as well as read and execute.
    pub write: Vec<PathBuf>,
    /// The folder that takes the place of `read` and `write` on a kernel without Landlock. It becomes the process's root,
    /// and must contain the working directory.
    pub jail: Option<PathBuf>,
    /// Whether the process runs a cluster of real servers. If so, it gets a private loopback network and a small
    /// private `/tmp`, and is not started if the machine cannot provide them.
    pub cluster: bool,
}

impl Sandbox {
    /// Returns a command that runs `program` in the sandbox. Arguments added to the command are passed to `program`.
    pub(crate) fn command(&self, program: &Path) -> Result<Command> {
        self.command_with(&[], program)
    }

    /// Like [`command`](Self::command), but passes additional flags to `grade confine`; see [`Options`].
    pub(crate) fn command_with(&self, options: &[&str], program: &Path) -> Result<Command> {
        let mut command = Command::new(this_program()?);
        command.arg("confine").args(options);
        command.args(["--sandbox", &serde_json::to_string(self)?, "--"]).arg(program);
        command.env_clear().current_dir("/");
        Ok(command)
    }

    /// Compares this sandbox's resource limits with those that the machine can provide, and returns the differences.
    pub(crate) fn deviations(&self) -> Result<Vec<Deviation>> {
        ask(&["--sandbox", &serde_json::to_string(self)?])
    }

    /// Returns the first resource for which the machine allows less than this sandbox asks for, if any. A submission
    /// that runs into such a limit is not at fault.
    pub(crate) fn lower_limit(&self) -> Result<Option<Deviation>> {
        Ok(self.deviations()?.into_iter().find(|deviation| deviation.is_stricter()))
    }
}

/// Finds out which sandbox mechanisms work on this machine, by trying them in a separate process.
pub(crate) fn probe() -> Result<Probe> {
    ask(&[])
}

/// Runs `grade confine` without a program, and returns its report.
fn ask<T: DeserializeOwned>(options: &[&str]) -> Result<T> {
    let output = Command::new(this_program()?).arg("confine").args(options).output()?;
    serde_json::from_slice(&output.stdout).with_context(|| {
        format!("cannot probe the sandbox: {}", String::from_utf8_lossy(&output.stderr).trim())
    })
}

/// Returns the path of the running `grade` executable. On Linux, the path stays valid even if a build replaces the
/// file.
fn this_program() -> Result<PathBuf> {
    let link = Path::new("/proc/self/exe");
    Ok(if link.is_symlink() { link.into() } else { std::path::absolute(env::current_exe()?)? })
}

pub(crate) fn which(program: &OsStr) -> Result<PathBuf> {
    if Path::new(program).components().count() > 1 {
        return Ok(program.into());
    }
    let path = env::var_os("PATH").unwrap_or_default();
    let found =
        env::split_paths(&path).map(|folder| folder.join(program)).find(|path| path.is_file());
    found.with_context(|| format!("{} is not on the PATH", program.display()))
}
