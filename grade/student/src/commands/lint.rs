//! `grade lint`: runs rustfmt, clippy and the scan on the student's crates.
//!
//! Style suggestions and notes of the scan cost no points, so they do not fail the command.

use std::path::Path;
use std::process::{ExitCode, Stdio};

use anyhow::{Context as _, Result};
use labscan::rubric::Action;
use labworkspace::files::workspace;
use labworkspace::labs::Labs;

use super::scan;
use crate::print::print;
use crate::testing::cargo::{self, Build};

/// The lints that detect code which bypasses the simulation. They are configured in `clippy.toml` and in the manifests
/// of the students' crates.
const BYPASSES: [&str; 3] =
    ["clippy::disallowed_methods", "clippy::disallowed_types", "unsafe_code"];

pub fn run(root: &Path) -> Result<ExitCode> {
    let build = Build { root: workspace::find(root)? };
    let labs = Labs::of_course(&build.root)?;
    let crates: Vec<&str> = labs.written().into_iter().flat_map(|name| ["-p", name]).collect();
    let run = |tool: &[&str], options: &[&str]| {
        let mut cargo = build.command_with(&[tool, &crates, &["--"], options].concat());
        cargo.stderr(Stdio::inherit()).output().context("failed to run cargo")
    };

    super::switch::remind(&build.root, &labs);
    eprintln!("checking your code (a minute or two the first time)");
    // Downgrade these lints to warnings: a denied lint would abort the build and hide the findings in later crates.
    // Lints that rustc denies by default are left alone, because they also fail the grader's build.
    let warnings: Vec<&str> =
        BYPASSES.into_iter().chain(["clippy::all"]).flat_map(|lint| ["-W", lint]).collect();
    let clippy = run(&["clippy", "--no-deps", cargo::JSON], &warnings)?;
    let (mut style, mut bypasses, mut errors) = (String::new(), String::new(), String::new());
    for line in cargo::messages(&clippy) {
        let message = &line["message"];
        let section = match message["code"]["code"].as_str() {
            Some(lint) if BYPASSES.contains(&lint) => &mut bypasses,
            _ if message["level"] == "error" => &mut errors,
            Some(_) => &mut style,
            None => continue,
        };
        section.extend(message["rendered"].as_str());
    }
    let rustfmt = run(&["fmt"], &["--check", "--files-with-diff"])?;
    if !rustfmt.stdout.is_empty() {
        style += "some files are not formatted; run `cargo fmt`\n\n";
    }

    // Print the most important section last, so that it does not scroll off the screen.
    for (heading, text) in [
        ("Style suggestions, which cost no points", &style),
        ("Code that bypasses the simulation", &bypasses),
        ("Compile errors", &errors),
    ] {
        if !text.is_empty() {
            print(&format!("---- {heading} ----\n\n{text}"));
        }
    }
    let is_accepted = scan::check(build.root.path())? != Action::Reject;
    if !is_accepted || !clippy.status.success() || !bypasses.is_empty() {
        return Ok(ExitCode::FAILURE);
    }
    if style.is_empty() && rustfmt.status.success() {
        print("no problems found\n");
    } else {
        print("no code bypasses the simulation; the findings above cost no points\n");
    }
    Ok(ExitCode::SUCCESS)
}
