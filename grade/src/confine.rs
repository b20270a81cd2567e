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
//! | CPU, memory, file size, processes, open files | resource limits | any Unix |
//! | network, and processes that outlive the run | namespaces | Linux, as root or where users may create them |
//! | files: only libraries can be read, and nothing can be written | Landlock | Linux 5.13 |
//! | its own memory and descriptors under `/proc` | the binary cannot be read, so the process is not dumpable; and Landlock | Linux |
//! | other users' files and processes | a separate user | as root |
//!
//! Mechanisms that a machine lacks are skipped. [`probe`] reports them, and each grade lists them. A
//! [cluster](Sandbox::cluster) of real processes needs all of them.

use std::env;
use std::ffi::OsString;
use std::fs;
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, ExitStatus};

use anyhow::{Context as _, Result};
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::sys::signal::{Signal, raise};
use nix::unistd::geteuid;
use serde::{Deserialize, Serialize};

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

/// `grade confine`, which only `grade` itself runs.
#[derive(Debug, clap::Args)]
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
    /// The program, and its arguments.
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
        let mut command = Command::new(this_program()?);
        command.args(["confine", "--sandbox", &serde_json::to_string(self)?, "--"]).arg(program);
        command.env_clear().current_dir("/");
        Ok(command)
    }
}

/// Returns which mechanisms work on this machine. They are tried in a separate process.
pub fn probe() -> Result<Confinement> {
    let output = Command::new(this_program()?).arg("confine").output()?;
    serde_json::from_slice(&output.stdout).context("`grade confine` printed nothing")
}

/// Returns a path that runs this program. On Linux, it remains valid after a build has replaced the file.
fn this_program() -> Result<PathBuf> {
    if cfg!(target_os = "linux") {
        return Ok("/proc/self/exe".into());
    }
    env::current_exe().context("the path of this program is unknown")
}

/// Restricts this process, and runs the program, which inherits the restrictions.
pub fn run(options: &Options) -> Result<ExitCode> {
    let Some(sandbox) = &options.sandbox else {
        let confinement = Confinement {
            user: geteuid().is_root(),
            namespaces: system::isolate(),
            files: system::restrict_files(None, &[], &[], false)?,
        };
        print(&format!("{}\n", serde_json::to_string(&confinement)?));
        return Ok(ExitCode::SUCCESS);
    };
    if !options.inside {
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
        inside.args(env::args_os().skip(2));
        let status = inside.status()?;
        // The first process of a namespace cannot kill itself with a signal, so it returns the signal's number.
        if let Ok(signal) = Signal::try_from(i32::from(code(status)) - 128) {
            setrlimit(Resource::RLIMIT_CORE, 0, 0)?;
            raise(signal)?;
        }
        return Ok(ExitCode::from(code(status)));
    }
    system::end_with_parent();
    let (program, arguments) = options.command.split_first().context("no program to run")?;
    let Sandbox { cpu_seconds, memory_mib, file_mib, processes, uid, read, mut write, cluster } =
        serde_json::from_str(sandbox)?;
    let mut open_files = 1024;
    if cluster {
        system::prepare_cluster()?;
        write.push("/tmp".into());
        open_files = getrlimit(Resource::RLIMIT_NOFILE)?.1.min(8192);
    }
    let mut command = Command::new(program);
    command.args(arguments);
    if let Some(uid) = uid {
        command.uid(uid).gid(uid);
    }
    for (resource, limit) in [
        (Resource::RLIMIT_CORE, 0),
        (Resource::RLIMIT_FSIZE, file_mib << 20),
        (Resource::RLIMIT_NOFILE, open_files),
        (Resource::RLIMIT_AS, memory_mib << 20),
    ] {
        setrlimit(resource, limit, limit).with_context(|| format!("{resource:?}"))?;
    }
    // The lower limit sends SIGXCPU, which can be told from the SIGKILL of a machine that is out of memory.
    setrlimit(Resource::RLIMIT_CPU, cpu_seconds, cpu_seconds.saturating_add(1))
        .context("RLIMIT_CPU")?;
    // This limit counts all processes of a user. Without a separate user, these include the grader's own programs.
    if uid.is_some() || options.own_users {
        setrlimit(Resource::RLIMIT_NPROC, processes, processes).context("RLIMIT_NPROC")?;
    }
    system::restrict_files(Some(Path::new(program)), &read, &write, cluster)?;
    let status = command.status().with_context(|| program.display().to_string())?;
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
        ABI, Access as _, AccessFs, AccessNet, Ruleset, RulesetAttr as _, RulesetCreatedAttr as _,
        RulesetStatus, Scope, path_beneath_rules,
    };
    use nix::sched::{CloneFlags, CpuSet, sched_getcpu, sched_setaffinity, unshare};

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
    /// write the paths in `write`. It can use TCP only if `tcp` is set. Returns whether the system supports that.
    pub(super) fn restrict_files(
        run: Option<&Path>,
        read: &[PathBuf],
        write: &[PathBuf],
        tcp: bool,
    ) -> Result<bool> {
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
        Ok(status.ruleset != RulesetStatus::NotEnforced)
    }
}

#[cfg(not(target_os = "linux"))]
mod system {
    use std::path::{Path, PathBuf};

    use anyhow::Result;

    pub(super) fn isolate() -> bool {
        false
    }

    pub(super) fn prepare_cluster() -> Result<()> {
        anyhow::bail!("only Linux has namespaces")
    }

    pub(super) fn end_with_parent() {}

    pub(super) fn restrict_files(
        _run: Option<&Path>,
        _read: &[PathBuf],
        _write: &[PathBuf],
        _tcp: bool,
    ) -> Result<bool> {
        Ok(false)
    }
}
