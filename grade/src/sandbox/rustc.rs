//! Confines rustc where cargo cannot be confined.
//!
//! The first version of Landlock (Linux 5.13 to 5.18) forbids moving a file to another folder, and rustc does that with
//! its results. There, cargo runs without Landlock, and calls [`wrap`] for each crate, which runs rustc twice:
//!
//! 1. With Landlock, it only expands macros and loads modules. No other stage opens a file that the sources name.
//! 2. If that succeeds, it compiles the crate without Landlock.
//!
//! No code of a submission runs during its build, so it can read no more than with a later version.

use std::env;
use std::ffi::{OsStr, OsString};
use std::fs::{self, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, ExitCode};

use anyhow::{Context as _, Result};

use super::{Sandbox, end_like, this_program};
use crate::files::scratch::Scratch;

/// What cargo runs in place of rustc. A copy of this program is beside it.
const WRAPPER: &str = r#"#!/bin/sh
exec "${0%/*}/grade" confine --compiler --sandbox "$GRADE_SANDBOX" -- "$@"
"#;

pub(crate) fn write_wrapper(work: &Path) -> Result<Scratch> {
    let folder = Scratch::new(work)?;
    let script = folder.0.join("rustc");
    fs::copy(this_program()?, folder.0.join("grade"))
        .and_then(|_| fs::write(&script, WRAPPER))
        .and_then(|()| fs::set_permissions(&script, Permissions::from_mode(0o700)))
        .with_context(|| folder.0.display().to_string())?;
    Ok(folder)
}

/// Runs a command line of rustc in the two steps that the module's documentation describes.
pub(super) fn wrap(sandbox: &Sandbox, rustc: &OsStr, arguments: &[OsString]) -> Result<ExitCode> {
    let is_emit = |argument: &&OsString| argument.as_encoded_bytes().starts_with(b"--emit=");
    let mut confined = sandbox.command_with(&["--inside"], Path::new(rustc))?;
    confined.envs(env::vars_os()).current_dir(env::current_dir()?);
    if !arguments.iter().any(|argument| is_emit(&argument)) {
        // Cargo only asks for the version or the target.
        return Err(confined.args(arguments).exec().into());
    }
    confined.args(arguments.iter().filter(|argument| !is_emit(argument)));
    let expanded = confined.arg("--emit=dep-info").output()?;
    if !expanded.status.success() {
        io::stderr().write_all(&expanded.stderr)?;
        return end_like(expanded.status);
    }
    Err(Command::new(rustc).args(arguments).exec().into())
}
