//! The sandbox in which submissions are built and tested.
//!
//! ```text
//!   grade run ──▶ grade confine ──▶ grade confine --inside ──▶ the test binary
//!   (kills the        (namespaces)      (limits, files)            (as another user, who can run
//!    process group)                                                 it but not read it)
//! ```
//!
//! | restricted | by | available |
//! | --- | --- | --- |
//! | CPU, memory, file size, processes, open files | resource limits | Linux; on macOS, neither memory nor processes |
//! | network, and processes that outlive the run | namespaces | Linux, as root or where users may create them |
//! | files: only libraries can be read, and nothing can be written | Landlock | Linux 5.13 |
//! | its own memory and descriptors under `/proc` | the binary cannot be read, so the process is not dumpable; and Landlock | Linux |
//! | other users' files and processes | a separate user | as root |
//!
//! Mechanisms that a machine lacks are skipped. [`probe`] reports them, and each grade lists them. A
//! [cluster](Sandbox::cluster) of real processes needs all of them.

mod limits;
pub(crate) mod rustc;
pub(crate) mod user;

use std::env;
use std::ffi::{OsStr, OsString};
use std::fs;
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, ExitStatus};

use anyhow::{Context as _, Result};
use nix::sys::resource::{Resource, setrlimit};
use nix::sys::signal::{Signal, raise};
use nix::unistd::geteuid;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

pub(crate) use self::limits::Deviation;
use self::limits::Limits;
use crate::print::print;

/// Which mechanisms work on this machine.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Confinement {
    /// The process runs as a separate user.
    pub user: bool,
    /// It has no network, and the processes it starts end with it.
    pub namespaces: bool,
    /// It can read only libraries, and cannot write anything.
    pub files: bool,
}

impl Confinement {
    pub fn missing(self) -> Vec<&'static str> {
        let all = [
            (self.user, "a separate user (grade does not run as root)"),
            (self.namespaces, "isolation from the network (namespaces are not allowed)"),
            (self.files, "isolation from files (the kernel has no Landlock)"),
        ];
        all.into_iter().filter(|(there, _)| !there).map(|(_, what)| what).collect()
    }
}

/// What `grade confine` reports about this machine.
#[derive(Serialize, Deserialize)]
struct Probe {
    #[serde(flatten)]
    confinement: Confinement,
    /// A confined process can move files between the folders that it may write.
    moves_files: bool,
}

/// What the kernel's Landlock does.
#[derive(PartialEq, Eq)]
#[cfg_attr(not(target_os = "linux"), expect(dead_code, reason = "only Linux has it"))]
enum Landlock {
    Missing,
    /// It works, but forbids moving a file to another folder.
    First,
    Later,
}

/// `grade confine`, which only `grade` itself runs.
#[derive(Debug, clap::Args)]
#[expect(clippy::struct_excessive_bools, reason = "they are flags")]
pub struct Options {
    /// The sandbox, as JSON. Without it, only report which mechanisms work.
    #[arg(long)]
    sandbox: Option<String>,
    /// The namespaces exist already.
    #[arg(long)]
    inside: bool,
    /// A user namespace exists already.
    #[arg(long)]
    own_users: bool,
    /// Do not restrict files.
    #[arg(long)]
    any_files: bool,
    /// The program is rustc, started by a cargo whose files are not restricted.
    #[arg(long)]
    compiler: bool,
    /// The program, and its arguments. Without it, only report which limits this machine does not grant.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    command: Vec<OsString>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Sandbox {
    pub cpu_seconds: u64,
    /// MiB of address space.
    pub memory_mib: u64,
    /// Maximum size of a file that it writes, in MiB.
    pub file_mib: u64,
    /// Maximum number of threads and processes of its user, taken together.
    pub processes: u64,
    /// The user that it runs as, if `grade` runs as root.
    pub uid: Option<u32>,
    /// Paths that it can read and run, in addition to the system's libraries.
    pub read: Vec<PathBuf>,
    /// Paths that it can also write.
    pub write: Vec<PathBuf>,
    /// If set, it gets a loopback network and a small `/tmp`, both private. Where that is impossible, it does not run.
    pub cluster: bool,
}

impl Sandbox {
    /// Returns a command that runs `program` in the sandbox. Arguments of the program can be added to it.
    pub fn command(&self, program: &Path) -> Result<Command> {
        self.command_with(&[], program)
    }

    /// Like [`command`](Self::command), with further [`Options`].
    pub(crate) fn command_with(&self, options: &[&str], program: &Path) -> Result<Command> {
        let mut command = Command::new(this_program()?);
        command.arg("confine").args(options);
        command.args(["--sandbox", &serde_json::to_string(self)?, "--"]).arg(program);
        command.env_clear().current_dir("/");
        Ok(command)
    }

    /// Returns the limits that this machine does not grant.
    pub(crate) fn deviations(&self) -> Result<Vec<Deviation>> {
        ask(&["--sandbox", &serde_json::to_string(self)?])
    }

    /// Returns a limit of the machine that is lower than this sandbox's. A submission is not to blame for exceeding it.
    pub(crate) fn lower_limit(&self) -> Result<Option<Deviation>> {
        Ok(self.deviations()?.into_iter().find(|deviation| deviation.is_stricter()))
    }

    fn limits(&self, own_users: bool) -> Limits {
        Limits {
            cpu_seconds: self.cpu_seconds,
            memory_mib: self.memory_mib,
            file_mib: self.file_mib,
            open_files: if self.cluster { 8192 } else { 1024 },
            // This limit counts all processes of a user. Without a separate user, these include the grader's own.
            processes: (self.uid.is_some() || own_users).then_some(self.processes),
        }
    }
}

/// Returns which mechanisms work on this machine. They are tried in a separate process.
pub fn probe() -> Result<Confinement> {
    Ok(ask::<Probe>(&[])?.confinement)
}

/// Returns `true` if a confined process can move files between the folders that it may write.
pub(crate) fn can_move_files() -> Result<bool> {
    Ok(ask::<Probe>(&[])?.moves_files)
}

/// Runs `grade confine` without a program, and returns its report.
fn ask<T: DeserializeOwned>(options: &[&str]) -> Result<T> {
    let output = Command::new(this_program()?).arg("confine").args(options).output()?;
    serde_json::from_slice(&output.stdout).with_context(|| {
        format!("the sandbox cannot be tried: {}", String::from_utf8_lossy(&output.stderr).trim())
    })
}

/// Returns a path that runs this program. On Linux, it remains valid after a build has replaced the file.
fn this_program() -> Result<PathBuf> {
    let link = Path::new("/proc/self/exe");
    if link.is_symlink() {
        return Ok(link.into());
    }
    // Without `/proc`, Linux has only the name by which this program was started.
    let by_name = |_| which(&env::args_os().next().unwrap_or_default());
    let path =
        env::current_exe().or_else(by_name).context("the path of this program is unknown")?;
    Ok(std::path::absolute(path)?)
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

/// Restricts this process, and runs the program, which inherits the restrictions.
pub fn run(options: &Options) -> Result<ExitCode> {
    let Some(sandbox) = &options.sandbox else {
        let (user, namespaces) = (geteuid().is_root(), system::isolate());
        let landlock = system::restrict_files(None, &[], &[], false)?;
        let confinement = Confinement { user, namespaces, files: landlock != Landlock::Missing };
        return report(&Probe { confinement, moves_files: landlock != Landlock::First });
    };
    let mut sandbox: Sandbox = serde_json::from_str(sandbox)?;
    let Some((program, arguments)) = options.command.split_first() else {
        return report(&sandbox.limits(options.own_users).apply()?);
    };
    if options.compiler {
        return rustc::wrap(&sandbox, program, arguments);
    }
    if !options.inside {
        return run_isolated();
    }
    system::end_with_parent();
    if sandbox.cluster {
        system::prepare_cluster()?;
        sandbox.write.push("/tmp".into());
    }
    let mut command = Command::new(program);
    command.args(arguments);
    if let Some(uid) = sandbox.uid {
        command.uid(uid).gid(uid);
    }
    sandbox.limits(options.own_users).apply()?;
    if !options.any_files {
        let Sandbox { read, write, cluster, .. } = &sandbox;
        system::restrict_files(Some(Path::new(program)), read, write, *cluster)?;
    }
    let status = command.status().with_context(|| program.display().to_string())?;
    Ok(ExitCode::from(code(status)))
}

fn report(answer: &impl Serialize) -> Result<ExitCode> {
    print(&format!("{}\n", serde_json::to_string(answer)?));
    Ok(ExitCode::SUCCESS)
}

/// Runs this command again, in new namespaces if that is allowed.
fn run_isolated() -> Result<ExitCode> {
    let users = || fs::read_link("/proc/self/ns/user").ok();
    let before = users();
    system::isolate();
    system::end_with_parent();
    // This is the first process of the namespace: when it ends, the kernel kills all others in it.
    let mut inside = Command::new(this_program()?);
    inside.args(["confine", "--inside"]);
    if users() != before {
        inside.arg("--own-users");
    }
    end_like(inside.args(env::args_os().skip(2)).status()?)
}

/// Ends this process as the program of `grade confine --inside` has ended.
fn end_like(status: ExitStatus) -> Result<ExitCode> {
    // The first process of a namespace cannot kill itself with a signal, so it returns the signal's number.
    if let Ok(signal) = Signal::try_from(i32::from(code(status)) - 128) {
        setrlimit(Resource::RLIMIT_CORE, 0, 0)?;
        raise(signal)?;
    }
    Ok(ExitCode::from(code(status)))
}

/// Returns the exit status as a shell reports it: 128 plus the number of the signal that killed the process.
fn code(status: ExitStatus) -> u8 {
    let code = status.code().or(status.signal().map(|signal| 128 + signal));
    code.and_then(|code| u8::try_from(code).ok()).unwrap_or(1)
}

#[cfg(target_os = "linux")]
mod system {
    use std::path::{Path, PathBuf};
    use std::process::Command;

    use anyhow::{Context as _, Result, ensure};
    use landlock::{
        ABI, Access as _, AccessFs, AccessNet, LandlockStatus, Ruleset, RulesetAttr as _,
        RulesetCreatedAttr as _, RulesetStatus, Scope, path_beneath_rules,
    };
    use nix::sched::{CloneFlags, CpuSet, sched_getcpu, sched_setaffinity, unshare};

    use super::Landlock;

    /// Libraries, and what every program opens.
    const LIBRARIES: [&str; 6] =
        ["/lib", "/lib64", "/usr/lib", "/usr/lib64", "/etc/ld.so.cache", "/nix"];

    /// Isolates this process from the network and from other processes. Returns whether that worked.
    pub(super) fn isolate() -> bool {
        let flags = CloneFlags::CLONE_NEWNET | CloneFlags::CLONE_NEWPID | CloneFlags::CLONE_NEWIPC;
        unshare(flags).or_else(|_| unshare(flags | CloneFlags::CLONE_NEWUSER)).is_ok()
    }

    /// Gives this process one core, a network with nothing but loopback, and an empty `/tmp` in memory.
    pub(super) fn prepare_cluster() -> Result<()> {
        ensure!(std::process::id() == 1, "there is no process namespace");
        // Otherwise a thousand busy threads could starve the tests of other submissions.
        let mut core = CpuSet::new();
        core.set(sched_getcpu()?)?;
        sched_setaffinity(nix::unistd::Pid::this(), &core)?;
        unshare(CloneFlags::CLONE_NEWNET | CloneFlags::CLONE_NEWNS)
            .context("cannot create namespaces")?;
        for (program, arguments) in [
            ("ip", "link set lo up"),
            ("mount", "-n --make-rprivate /"),
            ("mount", "-n -t tmpfs -o size=256m,nr_inodes=1k,noexec,nosuid,nodev tmpfs /tmp"),
        ] {
            let mut command = Command::new(program);
            command.args(arguments.split(' ')).env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin");
            let status = command.status().with_context(|| format!("cannot run `{program}`"))?;
            ensure!(status.success(), "`{program} {arguments}` has failed");
        }
        Ok(())
    }

    /// Has this process killed when its parent ends, so that the sandbox does not outlive a grader that is killed.
    pub(super) fn end_with_parent() {
        let _ = nix::sys::prctl::set_pdeathsig(super::Signal::SIGKILL);
    }

    /// Restricts this process: it can execute `run`, read and execute libraries and the paths in `read`, and also
    /// write the paths in `write`. It can use TCP only if `tcp` is set.
    pub(super) fn restrict_files(
        run: Option<&Path>,
        read: &[PathBuf],
        write: &[PathBuf],
        tcp: bool,
    ) -> Result<Landlock> {
        let abi = ABI::V6;
        let reading = AccessFs::from_read(abi);
        let everything = AccessFs::from_all(abi);
        let mut ruleset = Ruleset::default().handle_access(everything)?;
        if !tcp {
            ruleset = ruleset.handle_access(AccessNet::from_all(abi))?;
        }
        let status = ruleset
            .scope(Scope::from_all(abi))?
            .create()?
            .add_rules(path_beneath_rules(LIBRARIES, reading))?
            // The kernel requires both rights. The file's mode prevents reading it.
            .add_rules(path_beneath_rules(run, AccessFs::Execute | AccessFs::ReadFile))?
            .add_rules(path_beneath_rules(read, reading))?
            .add_rules(path_beneath_rules(write, everything))?
            .add_rules(path_beneath_rules(["/dev/null"], everything))?
            .restrict_self()?;
        Ok(match status.landlock {
            _ if status.ruleset == RulesetStatus::NotEnforced => Landlock::Missing,
            LandlockStatus::Available { effective_abi: ABI::V1, .. } => Landlock::First,
            _ => Landlock::Later,
        })
    }
}

#[cfg(not(target_os = "linux"))]
mod system {
    use std::path::{Path, PathBuf};

    use anyhow::Result;

    use super::Landlock;

    pub(super) fn isolate() -> bool {
        false
    }

    pub(super) fn prepare_cluster() -> Result<()> {
        anyhow::bail!("only Linux has namespaces")
    }

    pub(super) fn end_with_parent() {}

    #[expect(clippy::unnecessary_wraps, reason = "it can fail on Linux")]
    pub(super) fn restrict_files(
        _run: Option<&Path>,
        _read: &[PathBuf],
        _write: &[PathBuf],
        _tcp: bool,
    ) -> Result<Landlock> {
        Ok(Landlock::Missing)
    }
}
