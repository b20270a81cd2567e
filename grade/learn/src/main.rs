//! The binary behind `make learn`. It is equivalent to `grade learn`, but avoids building the grader.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use lablearn::learn;

#[derive(Debug, Parser)]
#[command(name = "learn", version = labworkspace::release::VERSION.as_str())]
struct Options {
    /// Path to your raftlab clone, or to any directory inside it.
    #[arg(long, default_value = ".")]
    root: PathBuf,
    #[command(flatten)]
    learn: learn::Options,
}

fn main() -> ExitCode {
    let options = Options::parse();
    learn::run(&options.learn, &options.root).unwrap_or_else(|error| {
        eprintln!("learn: {error:#}");
        ExitCode::from(2)
    })
}
