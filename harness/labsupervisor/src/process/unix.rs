//! Process control on Unix. Each worker runs in a separate process group, with a socket as its standard input.

#![expect(unsafe_code, reason = "std can neither replace a standard stream nor kill a group")]

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read, Write};
use std::os::fd::{AsFd, AsRawFd, OwnedFd};
use std::os::unix::fs::MetadataExt as _;
use std::os::unix::net::UnixStream;
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::process::{self, Child, Command, ExitStatus};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Once};
use std::time::Duration;
use std::{mem, ptr, thread};

use parking_lot::Mutex;
use signal_hook::iterator::Signals;

/// The process groups of the running workers.
static GROUPS: Mutex<BTreeSet<u32>> = Mutex::new(BTreeSet::new());

pub(crate) const NOWHERE: &str = "/dev/null";

/// Sets up `command` so that the worker is connected to this process, its supervisor. Returns two streams: one for
/// sending the worker its instructions, and one for reading its replies.
pub(crate) fn connect(
    command: &mut Command,
) -> io::Result<(impl Write + use<>, impl Read + use<>)> {
    let (ours, theirs) = UnixStream::pair()?;
    command.stdin(OwnedFd::from(theirs));
    Ok((ours.try_clone()?, ours))
}

/// Takes over the worker's connection to its supervisor, which arrives as standard input. Returns two streams: one for
/// reading the supervisor's instructions, and one for sending replies. Standard input is redirected to `/dev/null`, so
/// that other code cannot reach the connection through it.
pub(crate) fn accept() -> io::Result<(File, File)> {
    // A worker is in a background process group, so with `stty tostop` set, SIGTTOU would stop it when it prints.
    // SAFETY: ignoring a signal installs no handler.
    unsafe { libc::signal(libc::SIGTTOU, libc::SIG_IGN) };
    let socket = copy(&io::stdin())?;
    redirect(&io::stdin(), &File::open(NOWHERE)?)?;
    Ok((socket.try_clone()?, socket))
}

/// Duplicates a stream. The duplicate is not inherited by programs that this process starts.
pub(crate) fn copy(stream: &impl AsFd) -> io::Result<File> {
    stream.as_fd().try_clone_to_owned().map(File::from)
}

/// Replaces standard output and standard error.
pub(crate) fn set_output(stdout: &File, stderr: &File) -> io::Result<()> {
    redirect(&io::stdout(), stdout)?;
    redirect(&io::stderr(), stderr)
}

fn redirect(stream: &impl AsRawFd, file: &File) -> io::Result<()> {
    // SAFETY: both descriptors are open, and remain so.
    if unsafe { libc::dup2(file.as_raw_fd(), stream.as_raw_fd()) } < 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(())
}

/// Returns `true` if standard output and standard error are the same pipe or file.
pub(crate) fn is_output_merged() -> bool {
    let identity = |stream: io::Result<File>| {
        let metadata = stream.ok()?.metadata().ok()?;
        Some((metadata.dev(), metadata.ino()))
    };
    identity(copy(&io::stdout())) == identity(copy(&io::stderr()))
}

/// Starts a child process in a new process group. Ctrl-C does not reach the child, but Ctrl-Z suspends both the child
/// and this process.
pub(crate) fn spawn(command: &mut Command) -> io::Result<Child> {
    static FORWARDING: Once = Once::new();
    // If this fails, the only effect is that workers keep running while this process is suspended.
    FORWARDING.call_once(|| _ = forward_suspensions());
    // Use `pre_exec` rather than `Command::process_group`, to avoid a race with Ctrl-Z. `process_group` starts the
    // child with `posix_spawn`. A Ctrl-Z just before that child leaves our group would stop it in its new group, where
    // `fg` would never resume it. `pre_exec` forces a fork instead. A forked child does not stop, because it keeps our
    // signal handler until after it has left the group.
    let leave_group = || {
        // SAFETY: the call takes no pointer.
        if unsafe { libc::setpgid(0, 0) } == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
    };
    // SAFETY: the closure makes one system call, which is allowed after a fork.
    unsafe { command.pre_exec(leave_group) };
    let mut groups = GROUPS.lock();
    let child = command.spawn()?;
    groups.insert(child.id());
    Ok(child)
}

fn forward_suspensions() -> io::Result<()> {
    const SUSPENDED: usize = 1;
    let latest = Arc::new(AtomicUsize::new(0));
    signal_hook::flag::register_usize(libc::SIGTSTP, Arc::clone(&latest), SUSPENDED)?;
    signal_hook::flag::register_usize(libc::SIGCONT, Arc::clone(&latest), 0)?;
    let mut signals = Signals::new([libc::SIGTSTP])?;
    thread::Builder::new().spawn(move || {
        for _ in &mut signals {
            let groups = GROUPS.lock();
            let signal_all = |signal| groups.iter().for_each(|group| signal_group(*group, signal));
            signal_all(libc::SIGTSTP);
            // Suspend only if no SIGCONT has arrived in the meantime. The shell shows a prompt as soon as cargo stops,
            // so on a busy machine the user may already have run `fg`.
            if latest.load(Ordering::SeqCst) == SUSPENDED {
                suspend_self();
            }
            signal_all(libc::SIGCONT);
        }
    })?;
    Ok(())
}

/// Suspends this process by raising SIGTSTP with its default action. Unlike SIGSTOP, this does nothing if there is no
/// shell to resume the process.
fn suspend_self() {
    // SAFETY: a zeroed `sigaction` is valid and selects the default action, and the pointers point to live locals.
    unsafe {
        let [default, mut ours]: [libc::sigaction; 2] = mem::zeroed();
        libc::sigaction(libc::SIGTSTP, &raw const default, &raw mut ours);
        libc::raise(libc::SIGTSTP);
        libc::sigaction(libc::SIGTSTP, &raw const ours, ptr::null_mut());
    }
}

/// Makes this process and its children ignore Ctrl-Z.
pub(crate) fn ignore_suspensions() {
    // SAFETY: ignoring a signal installs no handler.
    unsafe { libc::signal(libc::SIGTSTP, libc::SIG_IGN) };
}

/// Raises the soft limit on this process's address space by up to `bytes`, as far as the hard limit allows.
pub(crate) fn widen_address_space(bytes: u64) {
    let mut limit = libc::rlimit { rlim_cur: 0, rlim_max: 0 };
    // SAFETY: both pointers are to the live local `limit`.
    unsafe {
        if libc::getrlimit(libc::RLIMIT_AS, &raw mut limit) == 0 {
            limit.rlim_cur = limit.rlim_cur.saturating_add(bytes).min(limit.rlim_max);
            libc::setrlimit(libc::RLIMIT_AS, &raw const limit);
        }
    }
}

/// Kills a process and its whole process group.
pub(crate) fn kill(child: &mut Child) {
    GROUPS.lock().remove(&child.id());
    signal_group(child.id(), libc::SIGKILL);
}

/// Kills the current process and its whole process group, as [`kill`] does for a child.
pub(crate) fn die() -> ! {
    signal_group(process::id(), libc::SIGKILL);
    // This line is reached in the grader's sandbox. There, this process does not lead its group, so the signal above
    // misses it.
    process::exit(1)
}

fn signal_group(leader: u32, signal: libc::c_int) {
    // SAFETY: the call takes no pointer. It does nothing if there is no such group.
    unsafe { libc::killpg(leader.cast_signed(), signal) };
}

/// Returns `true` if gdb or lldb is attached, in which case tests should run in this process. Other tracers, such as
/// strace, are ignored because they can follow child processes.
#[cfg(not(target_os = "macos"))]
pub fn is_debugged() -> bool {
    let read = |path: &str| std::fs::read_to_string(path).unwrap_or_default();
    let status = read("/proc/self/status");
    let tracer = status.lines().find_map(|line| line.strip_prefix("TracerPid:")).unwrap_or("0");
    let name = read(&format!("/proc/{}/comm", tracer.trim()));
    name.contains("gdb") || name.contains("lldb")
}

/// Returns `true` if a debugger is attached.
#[cfg(target_os = "macos")]
pub fn is_debugged() -> bool {
    const PROC_FLAG_TRACED: u32 = 2;
    let size = size_of::<libc::proc_bsdinfo>().try_into().unwrap_or(0);
    // SAFETY: an all-zero `proc_bsdinfo` is valid. The pointer points to the live local `info`, and `size` is its size.
    unsafe {
        let mut info: libc::proc_bsdinfo = mem::zeroed();
        libc::proc_pidinfo(libc::getpid(), libc::PROC_PIDTBSDINFO, 0, (&raw mut info).cast(), size);
        info.pbi_flags & PROC_FLAG_TRACED != 0
    }
}

/// Returns the CPU time that all threads of this process have used.
pub fn cpu_time() -> Duration {
    // SAFETY: all zeros are a valid `timespec`, and the pointer points to this live local.
    let time = unsafe {
        let mut time: libc::timespec = mem::zeroed();
        libc::clock_gettime(libc::CLOCK_PROCESS_CPUTIME_ID, &raw mut time);
        time
    };
    Duration::new(time.tv_sec.try_into().unwrap_or(0), time.tv_nsec.try_into().unwrap_or(0))
}

/// Returns the name of the signal that killed a process, if any.
pub(crate) fn signal(status: ExitStatus) -> Option<&'static str> {
    Some(signal_hook::low_level::signal_name(status.signal()?).unwrap_or("a signal"))
}
