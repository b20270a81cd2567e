//! Process control on Windows. A worker reads the supervisor's instructions (its *order*) from standard input, and
//! answers on its original standard output. Everything that the worker prints is redirected to standard error.

#![expect(unsafe_code, reason = "std cannot replace a standard stream")]

use std::fs::File;
use std::io::{self, Read, Write};
use std::os::windows::io::{AsHandle, IntoRawHandle as _};
use std::os::windows::process::CommandExt as _;
use std::process::{self, Child, Command, ExitStatus};
use std::time::Duration;

use windows_sys::Win32::Foundation::FILETIME;
use windows_sys::Win32::System::Console::{
    STD_ERROR_HANDLE, STD_HANDLE, STD_INPUT_HANDLE, STD_OUTPUT_HANDLE, SetStdHandle,
};
use windows_sys::Win32::System::Threading::{GetCurrentProcess, GetProcessTimes};

pub(crate) const NOWHERE: &str = "NUL";

/// Connects a worker's standard input and output to this process. `command` is the command that will start the worker.
/// Returns the supervisor's ends of the pipes: one for sending instructions, and one for reading answers.
pub(crate) fn connect(
    command: &mut Command,
) -> io::Result<(impl Write + use<>, impl Read + use<>)> {
    let ((stdin, orders), (answers, stdout)) = (io::pipe()?, io::pipe()?);
    command.stdin(stdin).stdout(stdout);
    Ok((orders, answers))
}

/// Returns the worker's ends of the pipes: one for reading the supervisor's instructions, and one for writing answers.
/// Also redirects standard input and standard output away from those pipes.
pub(crate) fn accept() -> io::Result<(File, File)> {
    // libtest may have printed a partial line. End it, so that the first answer starts on a new line.
    writeln!(io::stdout())?;
    let ends = (copy(&io::stdin())?, copy(&io::stdout())?);
    redirect(STD_INPUT_HANDLE, &File::open(NOWHERE)?)?;
    redirect(STD_OUTPUT_HANDLE, &copy(&io::stderr())?)?;
    Ok(ends)
}

pub(crate) fn copy(stream: &impl AsHandle) -> io::Result<File> {
    stream.as_handle().try_clone_to_owned().map(File::from)
}

/// Replaces standard output and standard error.
pub(crate) fn set_output(stdout: &File, stderr: &File) -> io::Result<()> {
    redirect(STD_OUTPUT_HANDLE, stdout)?;
    redirect(STD_ERROR_HANDLE, stderr)
}

fn redirect(stream: STD_HANDLE, file: &File) -> io::Result<()> {
    let handle = file.try_clone()?.into_raw_handle();
    // SAFETY: the handle is open, and is never closed.
    if unsafe { SetStdHandle(stream, handle) } == 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(())
}

/// Starts a process that Ctrl-C does not reach.
pub(crate) fn spawn(command: &mut Command) -> io::Result<Child> {
    const CREATE_NEW_PROCESS_GROUP: u32 = 0x200;
    command.creation_flags(CREATE_NEW_PROCESS_GROUP).spawn()
}

/// Does nothing: Windows has no such limit.
pub(crate) fn widen_address_space(_bytes: u64) {}

/// Always `true`, because a worker prints everything to standard error.
pub(crate) fn is_output_merged() -> bool {
    true
}

pub(crate) fn ignore_suspensions() {}

pub(crate) fn kill(child: &mut Child) {
    // Ignore the error, since the process may have exited already.
    let _ = child.kill();
}

/// Ends the current process, as [`kill`] does for a child.
pub(crate) fn die() -> ! {
    process::exit(1)
}

/// Returns `true` if a debugger is attached.
pub fn is_debugged() -> bool {
    // SAFETY: the call has no preconditions.
    unsafe { windows_sys::Win32::System::Diagnostics::Debug::IsDebuggerPresent() != 0 }
}

pub(crate) fn signal(_: ExitStatus) -> Option<&'static str> {
    None
}

/// Returns the CPU time that all threads of this process have used.
pub fn cpu_time() -> Duration {
    let mut times = [FILETIME { dwLowDateTime: 0, dwHighDateTime: 0 }; 4];
    let [created, exited, kernel, user] = &mut times;
    // SAFETY: the handle of the current process is always valid, and the pointers point to live locals.
    unsafe { GetProcessTimes(GetCurrentProcess(), created, exited, kernel, user) };
    let ticks =
        |time: &FILETIME| u64::from(time.dwHighDateTime) << 32 | u64::from(time.dwLowDateTime);
    Duration::from_nanos(100 * (ticks(kernel) + ticks(user)))
}
