//! The handout's version of `grade`, which includes only the student commands.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use labstudent::commands::Command;

/// Show your points, run tests on many seeds, and check your work.
///
/// Instructor commands, such as `run` and `handout`, are only available in the raftlab repository.
#[derive(Debug, Parser)]
#[command(version = labstudent::VERSION.as_str())]
struct Options {
    /// Path to the workspace, or to any directory inside it.
    #[arg(long, default_value = ".", global = true)]
    root: PathBuf,
    #[command(subcommand)]
    command: Command,
}

fn main() -> ExitCode {
    let Options { root, command } = Options::parse();
    command.run(&root).unwrap_or_else(|error| {
        eprintln!("grade: {error:#}");
        ExitCode::from(2)
    })
}
