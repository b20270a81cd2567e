//! The subcommands. Each has a module with its `Options`, its `run` function and its private helpers.

pub mod book;
pub mod debug;
pub mod doctor;
pub mod lint;
pub mod merge;
pub mod points;
pub mod scan;
pub mod submit;
pub mod sweep;
pub mod switch;
pub mod watch;

use std::path::Path;
use std::process::ExitCode;

use anyhow::{Error, Result};
use labscan::simulated;
use labworkspace::files::workspace;
use labworkspace::labs::{Labs, crates_of};

#[derive(Debug, clap::Subcommand)]
pub enum Command {
    /// Show your points for each lab and what to do next.
    Points,
    Watch(watch::Options),
    Sweep(sweep::Options),
    Debug(debug::Options),
    Merge(merge::Options),
    /// Check the toolchain, system resources, test speed and reproducibility.
    Doctor,
    Submit(submit::Options),
    Use(switch::Options),
    /// List code that the grader may reject. `grade submit` and `grade run` use the same scan.
    Scan,
    /// Run rustfmt and clippy, and check for code that bypasses the simulation or that the grader rejects.
    Lint,
    /// Build the lab book in English and Chinese at target/book/index.html (needs mdBook).
    Book,
}

impl Command {
    /// Runs the command in the workspace that contains `root`.
    pub fn run(&self, root: &Path) -> Result<ExitCode> {
        if !matches!(self, Command::Merge(_) | Command::Use(_) | Command::Book) {
            check_solutions(root)?;
        }
        match self {
            Command::Points => points::run(root),
            Command::Watch(options) => watch::run(options, root),
            Command::Sweep(options) => sweep::run(options, root),
            Command::Debug(options) => debug::run(options, root),
            Command::Merge(options) => merge::run(options),
            Command::Doctor => doctor::run(root),
            Command::Submit(options) => submit::run(options, root),
            Command::Use(options) => switch::run(options, root),
            Command::Scan => scan::run(root),
            Command::Lint => lint::run(root),
            Command::Book => book::run(root),
        }
    }
}

/// Fails if a solution would get real threads or time here, and so other verdicts than in grading.
fn check_solutions(root: &Path) -> Result<()> {
    let root = workspace::find(root)?;
    let labs = Labs::read(&root)?;
    simulated::check_solutions(&root, &crates_of(labs.all())).map_err(Error::msg)
}
