//! Generates the gdb and lldb scripts.
//!
//! At the requested step and every later one, the test calls `labrt_stop` with a message and an address in the
//! student's code. A breakpoint on that function prints the message, disables itself, and continues to the address.
//! The `onward` command enables the breakpoint again.
//!
//! The address may be in the middle of a source line, or in a helper function that takes a lock, so the debugger has to
//! step a little further. The test writes the commands for this to a file, which the debugger reads at each stop.
//!
//! On a panic, the test calls `labrt_panic` instead. The debugger stops there and does not continue, because the stack
//! is about to unwind.

use std::env::consts::{ARCH, OS};
use std::path::Path;

use anyhow::{Result, bail};
use labrecord::Stop;

pub(super) const GDB: &str = "start.gdb";
pub(super) const LLDB: &str = "start.lldb";
const ONWARD: &str = "onward.lldb";

/// A regular expression that matches the library functions which the debugger's `step` command should skip.
const LIBRARIES: &str =
    "^<?(std|core|alloc|labrt|labrt_std|labrpc|labgob|bincode|tracing|tracing_core)::";

/// Returns the file name and contents of each script to be written to `folder`.
pub(super) fn all(
    folder: &Path,
    program: &Path,
    arguments: &[&str],
) -> Result<[(&'static str, String); 5]> {
    let (address, text) = match (ARCH, OS) {
        ("x86_64", "windows") => ("$rcx", "$rdx"),
        ("x86_64", _) => ("$rdi", "$rsi"),
        ("aarch64", _) => ("$x0", "$x1"),
        _ => bail!("debugging requires an x86-64 or ARM64 processor"),
    };
    let further = folder.join(Stop::GDB_FILE).display().to_string();
    let gdb = format!(
        r#"set print thread-events off
skip -rfunction {LIBRARIES}
skip -gfile *.S
define locked
  print $arg0.inner.0.mutex.data.value
end
define arrive
  tbreak *{address}
  continue
  source {further}
end
break labrt_stop
set $step = $bpnum
commands
  silent
  printf "%s\n", {text}
  disable $step
  arrive
end
break labrt_panic
commands
  silent
  printf "%s\n", {text}
  set $caller = {address}
  while $caller != 0 && $pc != $caller
    up-silently
  end
  frame
end
define onward
  enable $step
  continue
end
"#
    );

    let [program, onward, arrive] = [program, &folder.join(ONWARD), &folder.join(Stop::LLDB_FILE)]
        .map(|path| quoted(&path.to_string_lossy()));
    let arguments = arguments.iter().map(|argument| quoted(argument)).collect::<Vec<_>>().join(" ");
    let lldb = format!(
        "target create {program}\n\
         settings set -- target.run-args {arguments}\n\
         settings set target.process.thread.step-avoid-regexp {LIBRARIES}\n\
         command alias arrive command source -s true {arrive}\n\
         breakpoint set --name labrt_stop --skip-prologue false --breakpoint-name step --auto-continue true \
         -C 'memory read --format c-string {text}' -C 'breakpoint disable step' \
         -C arrive\n\
         breakpoint set --name labrt_panic --skip-prologue false \
         -C 'memory read --format c-string {text}' -C 'thread backtrace'\n\
         command alias onward command source -s true {onward}\n"
    );
    let onward = "breakpoint enable step\ncontinue\n".to_owned();
    // The initial contents of `arrive.lldb` are only a fallback. The test overwrites that file at each stop, provided
    // that the test's working directory is the workspace.
    let arrive = format!("breakpoint set --one-shot true --address {address}\n");
    Ok([
        (GDB, gdb),
        (LLDB, lldb),
        (ONWARD, onward),
        (Stop::LLDB_FILE, arrive),
        (Stop::GDB_FILE, String::new()),
    ])
}

/// Quotes `text` as a single lldb argument.
fn quoted(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', r"\\").replace('"', "\\\""))
}
