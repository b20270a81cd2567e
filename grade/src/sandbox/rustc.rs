//! Restricts the files that a submission can read while it is compiled.
//!
//! Cargo and the linker need files that a submission must not see, such as cargo's home and `/proc`. Cargo therefore
//! calls a wrapper, which runs rustc twice for each crate of the workspace:
//!
//! 1. With access only to the toolchain, the submitted crates and the compiled ones, to expand macros and load modules.
//!    No later stage opens files named in the source code, and none of a submission's code runs during a build.
//! 2. If that succeeds, with cargo's own access, to compile the crate.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use anyhow::{Context as _, Result};
use serde::{Deserialize, Serialize};

use super::{Sandbox, jail};
use crate::files::scratch::{Scratch, create_folder, set_mode};

/// The script that cargo runs in place of rustc.
const SCRIPT: &str = r#"#!/bin/sh
exec "$GRADE_PROGRAM" confine --compiler "$GRADE_EXPANSION" -- "$@"
"#;

/// The settings of the first step.
#[derive(Serialize, Deserialize)]
pub(super) struct Expansion {
    /// The sandbox, in which only the toolchain is readable so far.
    pub(super) sandbox: Sandbox,
    pub(super) workspace: PathBuf,
    /// The crates that come from the submission.
    pub(super) submitted: Vec<String>,
}

pub(crate) struct Wrapper {
    /// Holds the script and the jail.
    folder: Scratch,
    grade: PathBuf,
    rustc: PathBuf,
    sandbox: Sandbox,
}

impl Wrapper {
    /// Prepares the toolchain at `sysroot` to run with the limits of `usual`. `work` is a folder for temporary files.
    pub(crate) fn new(sysroot: &Path, usual: &Sandbox, in_jail: bool, work: &Path) -> Result<Self> {
        let folder = Scratch::new(work)?;
        let script = folder.0.join("rustc");
        fs::write(&script, SCRIPT)
            .and_then(|()| set_mode(&script, 0o700))
            .with_context(|| script.display().to_string())?;

        let rustc = sysroot.join("bin/rustc");
        let jail = in_jail.then(|| folder.0.join("jail"));
        if let Some(jail) = &jail {
            create_folder(jail, 0o700)?;
            jail::add(jail, &[rustc.clone(), print(&rustc, "target-libdir", work)?])?;
            jail::add(jail, &jail::libraries(&rustc)?)?;
        }
        let sandbox = Sandbox { read: vec![sysroot.join("lib")], jail, ..usual.clone() };
        Ok(Wrapper { folder, grade: env::current_exe()?, rustc, sandbox })
    }

    /// Lets a cargo in `sandbox` run the wrapper.
    pub(crate) fn admit(&self, sandbox: &mut Sandbox) {
        sandbox.read.extend([self.folder.0.clone(), self.grade.clone()]);
        sandbox.jail.clone_from(&self.sandbox.jail);
    }

    /// Makes `cargo` use the wrapper for the workspace at `root`.
    pub(crate) fn apply(&self, cargo: &mut Command, root: &Path, submitted: &[&str]) -> Result<()> {
        let expansion = Expansion {
            sandbox: self.sandbox.clone(),
            workspace: fs::canonicalize(root)?,
            submitted: submitted.iter().map(ToString::to_string).collect(),
        };
        cargo.env("RUSTC", &self.rustc).env("RUSTC_WRAPPER", self.folder.0.join("rustc"));
        cargo.env("GRADE_PROGRAM", &self.grade);
        cargo.env("GRADE_EXPANSION", serde_json::to_string(&expansion)?);
        Ok(())
    }
}

/// Returns the path that `rustc --print WHAT` prints in `folder`. Another folder may select a different toolchain.
pub(crate) fn print(rustc: &Path, what: &str, folder: &Path) -> Result<PathBuf> {
    let output = Command::new(rustc).args(["--print", what]).current_dir(folder).output();
    Ok(String::from_utf8_lossy(&output.context("rustc")?.stdout).trim().into())
}
