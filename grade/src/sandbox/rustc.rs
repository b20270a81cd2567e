//! Sandboxes rustc on kernels where cargo cannot be sandboxed.
//!
//! The first version of Landlock (Linux 5.13 to 5.18) forbids moving a file to another folder, but rustc moves its
//! output that way. On those kernels, cargo runs without Landlock, and calls a wrapper for each crate. The wrapper runs
//! rustc twice:
//!
//! 1. With Landlock, only to expand macros and load modules. No later stage opens files named in the source code.
//! 2. If that succeeds, without Landlock, to compile the crate.
//!
//! None of a submission's code runs during a build. A submission therefore cannot read any more files this way than it
//! could under a later version of Landlock.

use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result};

use super::this_program;
use crate::files::scratch::{Scratch, set_mode};

/// The script that cargo runs in place of rustc. It calls a copy of `grade` that `write_wrapper` puts in the same
/// folder.
const WRAPPER: &str = r#"#!/bin/sh
exec "${0%/*}/grade" confine --compiler --sandbox "$GRADE_SANDBOX" -- "$@"
"#;

pub(crate) fn write_wrapper(work: &Path) -> Result<Scratch> {
    let folder = Scratch::new(work)?;
    let script = folder.0.join("rustc");
    fs::copy(this_program()?, folder.0.join("grade"))
        .and_then(|_| fs::write(&script, WRAPPER))
        .and_then(|()| set_mode(&script, 0o700))
        .with_context(|| folder.0.display().to_string())?;
    Ok(folder)
}
