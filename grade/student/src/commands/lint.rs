//! `grade lint`: rustfmt, clippy and the scan, on the student's crates.

use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context as _, Result};
use labworkspace::files::workspace;
use labworkspace::labs::Labs;

use super::scan;
use crate::print::print;
use crate::testing::cargo::Build;

pub fn run(root: &Path) -> Result<ExitCode> {
    let build = Build { root: workspace::find(root)? };
    let labs = Labs::of_course(&build.root)?;
    let crates: Vec<&str> = labs.written().into_iter().flat_map(|name| ["-p", name]).collect();

    eprintln!("checking your code (a minute or two the first time)");
    // All three run, so that a matter of format hides nothing that graders would reject.
    let mut is_clean = true;
    for (tool, options) in [("fmt", "--check"), ("clippy", "-Dwarnings")] {
        let mut cargo = build.command_with(&[tool]);
        let status = cargo.args(&crates).args(["--", options]).status();
        is_clean &= status.context("failed to run cargo")?.success();
    }
    let scanned = scan::run(&build.root)?;
    if is_clean && scanned == ExitCode::SUCCESS {
        print("no problems found\n");
    }
    Ok(if is_clean { scanned } else { ExitCode::FAILURE })
}
