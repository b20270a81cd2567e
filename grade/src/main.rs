//! The command line of `grade`.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use grade::commands::{
    book, debug, diff, doctor, handout, learn, lint, luck, merge, points, run, scan, similar,
    submit, sweep, switch, term,
};
#[cfg(unix)]
use grade::sandbox;

/// Sweep many seeds, compute scores, and grade submissions that may cheat.
#[derive(Debug, Parser)]
#[command(version)]
struct Options {
    /// The workspace, or a folder in it.
    #[arg(long, default_value = ".", global = true)]
    root: PathBuf,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Learn(learn::Options),
    /// Show your points in all labs, and what to do next.
    Points,
    Handout(handout::Options),
    Sweep(sweep::Options),
    Debug(debug::Options),
    Merge(merge::Options),
    Run(Box<run::Options>),
    Term(term::Options),
    Diff(diff::Options),
    Similar(similar::Options),
    Luck(luck::Options),
    /// Check the toolchain, the machine, its speed, and whether runs repeat.
    Doctor,
    #[cfg(unix)]
    #[command(hide = true)]
    Confine(sandbox::Options),
    Submit(submit::Options),
    Use(switch::Options),
    /// List code that graders may reject. `grade submit` and `grade run` use the same scan.
    Scan,
    /// Check format and clippy, and find code that escapes the simulation, or that graders reject.
    Lint,
    /// Build the lab book in both languages: target/book/index.html (needs mdBook).
    Book,
}

fn main() -> ExitCode {
    let Options { root, command } = Options::parse();
    let result = match command {
        Command::Learn(options) => learn::run(&options, &root),
        Command::Points => points::run(&root),
        Command::Handout(options) => handout::run(&options, &root),
        Command::Sweep(options) => sweep::run(&options, &root),
        Command::Debug(options) => debug::run(&options, &root),
        Command::Merge(options) => merge::run(&options),
        Command::Run(options) => run::run(&options, &root),
        Command::Term(options) => term::run(&options, &root),
        Command::Diff(options) => diff::run(&options),
        Command::Similar(options) => similar::run(&options, &root),
        Command::Luck(options) => luck::run(&options, &root),
        Command::Doctor => doctor::run(&root),
        #[cfg(unix)]
        Command::Confine(options) => sandbox::run(&options),
        Command::Submit(options) => submit::run(&options, &root),
        Command::Use(options) => switch::run(&options, &root),
        Command::Lint => lint::run(&root),
        Command::Book => book::run(&root),
        Command::Scan => scan::run(&root),
    };
    result.unwrap_or_else(|error| {
        eprintln!("grade: {error:#}");
        ExitCode::from(2)
    })
}
