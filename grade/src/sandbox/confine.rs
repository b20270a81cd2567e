//! `grade confine`: the process that enforces a sandbox.

use std::ffi::OsString;
use std::io::{self, Write as _};
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::Path;
use std::process::{Command, ExitCode, ExitStatus, Output};
use std::{env, fs};

use anyhow::{Context as _, Result};
use nix::sys::resource::{Resource, setrlimit};
use nix::sys::signal::{Signal, raise};
use nix::unistd::{getegid, geteuid};
use serde::Serialize;

use super::rustc::Expansion;
use super::{Barrier, Confinement, Options, Probe, Sandbox, jail, this_program, user};
use crate::files::scratch::Scratch;
use crate::print::print;

/// Applies the sandbox's restrictions to this process, then runs the program, which inherits them. If no program is
/// given, prints a JSON report on what this machine supports instead.
pub fn run(options: &Options) -> Result<ExitCode> {
    if let Some(expansion) = &options.compiler {
        return wrap_rustc(serde_json::from_str(expansion)?, &options.command);
    }
    let Some(sandbox) = &options.sandbox else {
        let (user, namespaces) = (user::is_root(), system::isolate());
        let mut barrier = system::restrict_files(None, &[], &[], false)?;
        let files = barrier != Barrier::Missing;
        if !files && system::enter_jail(Path::new("/")).is_ok() {
            barrier = Barrier::Jail;
        }
        return report(&Probe { confinement: Confinement { user, namespaces, files }, barrier });
    };
    let mut sandbox: Sandbox = serde_json::from_str(sandbox)?;
    let Some((program, arguments)) = options.command.split_first() else {
        return report(&sandbox.apply_limits(options.own_users)?);
    };
    if !options.inside {
        return run_isolated(&sandbox);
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
    sandbox.apply_limits(options.own_users)?;
    let Sandbox { read, write, cluster, jail, .. } = &sandbox;
    match jail {
        _ if options.any_files => {}
        Some(jail) => system::enter_jail(jail)?,
        None => drop(system::restrict_files(Some(Path::new(program)), read, write, *cluster)?),
    }
    let status = command.status().with_context(|| program.display().to_string())?;
    Ok(ExitCode::from(code(status)))
}

/// Runs a rustc command line in the two steps that [`rustc`](super::rustc) describes.
fn wrap_rustc(expansion: Expansion, command: &[OsString]) -> Result<ExitCode> {
    let (rustc, arguments) = command.split_first().context("no compiler")?;
    let (emit, others): (Vec<_>, Vec<_>) =
        arguments.iter().partition(|argument| argument.as_encoded_bytes().starts_with(b"--emit="));
    // Without `--emit`, cargo is only querying the version or the target. A downloaded crate is built in its own folder.
    if !emit.is_empty() && env::current_dir()?.starts_with(&expansion.workspace) {
        let expanded = expand(expansion, Path::new(rustc), &others)?;
        if !expanded.status.success() {
            io::stderr().write_all(&expanded.stderr)?;
            return end_like(expanded.status);
        }
    }
    Err(Command::new(rustc).args(arguments).exec().into())
}

/// Runs the first of those steps.
fn expand(expansion: Expansion, rustc: &Path, arguments: &[&OsString]) -> Result<Output> {
    let Expansion { mut sandbox, workspace, submitted } = expansion;
    let package = env::var("CARGO_PKG_NAME").unwrap_or_default();
    // The workspace may contain the reference solution of a crate that the submission builds on.
    let sources = if submitted.contains(&package) { &submitted[..] } else { &[".".to_owned()] };
    let mut visible: Vec<_> = sources.iter().map(|folder| workspace.join(folder)).collect();
    visible.push(workspace.join("target"));
    sandbox.read.extend(visible.clone());

    let mut confined = sandbox.command_with(&["--inside"], rustc)?;
    confined.args(arguments).arg("--emit=dep-info=-");
    confined.envs(env::vars_os()).current_dir(env::current_dir()?);
    let Some(jail) = &sandbox.jail else { return Ok(confined.output()?) };

    // Other builds share the jail, but cannot guess the name of this workspace.
    let _view = Scratch(jail::inside(jail, &workspace));
    jail::add(jail, &visible)?;
    confined.current_dir(jail::inside(jail, &env::current_dir()?));
    // Without `/proc`, the loader cannot find libraries relative to rustc.
    Ok(confined.env("LD_LIBRARY_PATH", &sandbox.read[0]).output()?)
}

fn report(answer: &impl Serialize) -> Result<ExitCode> {
    print(&format!("{}\n", serde_json::to_string(answer)?));
    Ok(ExitCode::SUCCESS)
}

/// Runs this `grade confine` command again as a child process with `--inside`, in new namespaces if the system allows
/// creating them.
fn run_isolated(sandbox: &Sandbox) -> Result<ExitCode> {
    let users = || fs::read_link("/proc/self/ns/user").ok();
    let (before, uid, gid) = (users(), geteuid(), getegid());
    system::isolate();
    system::end_with_parent();
    // The child becomes the namespace's init process. When it exits, the kernel kills everything else in the namespace.
    let mut inside = Command::new(this_program()?);
    inside.args(["confine", "--inside"]);
    if users() != before {
        inside.arg("--own-users");
        // Entering the jail takes another user namespace, which only a mapped user may create.
        if sandbox.jail.is_some() {
            fs::write("/proc/self/setgroups", "deny")?;
            fs::write("/proc/self/gid_map", format!("{gid} {gid} 1"))?;
            fs::write("/proc/self/uid_map", format!("{uid} {uid} 1"))?;
        }
    }
    end_like(inside.args(env::args_os().skip(2)).status()?)
}

/// Passes on the exit status of the sandboxed program. If a signal killed the program, raises the same signal in this
/// process.
fn end_like(status: ExitStatus) -> Result<ExitCode> {
    // `grade confine --inside` is the namespace's init process, which cannot kill itself with a signal. It reports the
    // signal in its exit code instead.
    if let Ok(signal) = Signal::try_from(i32::from(code(status)) - 128) {
        setrlimit(Resource::RLIMIT_CORE, 0, 0)?;
        raise(signal)?;
    }
    Ok(ExitCode::from(code(status)))
}

/// Returns the exit status as a shell reports it: the exit code, or 128 plus the signal number if a signal killed the
/// process.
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
    use nix::unistd::chroot;

    use super::Barrier;

    /// System libraries, and the files that every program opens.
    const LIBRARIES: [&str; 6] =
        ["/lib", "/lib64", "/usr/lib", "/usr/lib64", "/etc/ld.so.cache", "/nix"];

    /// Isolates this process from the network and from other processes. Returns whether that worked.
    pub(super) fn isolate() -> bool {
        let flags = CloneFlags::CLONE_NEWNET | CloneFlags::CLONE_NEWPID | CloneFlags::CLONE_NEWIPC;
        unshare(flags).or_else(|_| unshare(flags | CloneFlags::CLONE_NEWUSER)).is_ok()
    }

    /// Makes `jail` the root folder. A user other than root gains the right to do so in a new user namespace, and loses
    /// it again by running a program.
    pub(super) fn enter_jail(jail: &Path) -> Result<()> {
        let as_user = |_| unshare(CloneFlags::CLONE_NEWUSER).and_then(|()| chroot(jail));
        chroot(jail).or_else(as_user).context("chroot")
    }

    /// Gives this process one core, a network with nothing but loopback, and an empty `/tmp` in memory.
    pub(super) fn prepare_cluster() -> Result<()> {
        ensure!(std::process::id() == 1, "not running in a PID namespace");
        // Pin the process to one core, so that a submission with a thousand busy threads cannot starve the tests of
        // other submissions.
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
            ensure!(status.success(), "`{program} {arguments}` failed");
        }
        Ok(())
    }

    /// Asks the kernel to kill this process when its parent exits, so that the sandbox does not outlive a killed
    /// grader.
    pub(super) fn end_with_parent() {
        let _ = nix::sys::prctl::set_pdeathsig(super::Signal::SIGKILL);
    }

    /// Uses Landlock to restrict this process and its children to the following access:
    ///
    /// - They can execute the program at the path `run`.
    /// - They can read and execute the system libraries and the paths in `read`.
    /// - They have full access to the paths in `write`.
    /// - They can use TCP only if `tcp` is set.
    pub(super) fn restrict_files(
        run: Option<&Path>,
        read: &[PathBuf],
        write: &[PathBuf],
        tcp: bool,
    ) -> Result<Barrier> {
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
            // Executing a file under Landlock requires `ReadFile` too. Landlock therefore cannot keep the program `run`
            // from being read, and only the file's permission bits do.
            .add_rules(path_beneath_rules(run, AccessFs::Execute | AccessFs::ReadFile))?
            .add_rules(path_beneath_rules(read, reading))?
            .add_rules(path_beneath_rules(write, everything))?
            .add_rules(path_beneath_rules(["/dev/null"], everything))?
            .restrict_self()?;
        Ok(match status.landlock {
            _ if status.ruleset == RulesetStatus::NotEnforced => Barrier::Missing,
            LandlockStatus::Available { effective_abi: ABI::V1, .. } => Barrier::FirstLandlock,
            _ => Barrier::Landlock,
        })
    }
}

#[cfg(not(target_os = "linux"))]
mod system {
    use std::path::{Path, PathBuf};

    use anyhow::Result;

    use super::Barrier;

    pub(super) fn isolate() -> bool {
        false
    }

    pub(super) fn prepare_cluster() -> Result<()> {
        anyhow::bail!("only Linux has namespaces")
    }

    pub(super) fn enter_jail(_jail: &Path) -> Result<()> {
        anyhow::bail!("only Linux has jails")
    }

    pub(super) fn end_with_parent() {}

    #[expect(clippy::unnecessary_wraps, reason = "it can fail on Linux")]
    pub(super) fn restrict_files(
        _run: Option<&Path>,
        _read: &[PathBuf],
        _write: &[PathBuf],
        _tcp: bool,
    ) -> Result<Barrier> {
        Ok(Barrier::Missing)
    }
}
