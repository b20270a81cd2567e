//! Checks that the lab book and other Markdown pages agree with the code and have no broken links.
//! `scenarios` draws the book's diagrams.
//!
//! ```text
//!  book/en, book/zh ─┬─ pages    both languages have the same pages, heading levels and code
//!                    ├─ points   the tables list every graded test, with its points
//!                    ├─ quotes   code quoted `from=` a file matches that file; sample reports are current
//!                    ├─ rows     tables and outputs that pages copy from book/figures are current
//!                    └─ run      commands marked `run` print what the book shows
//!  README, docs ─────── quotes, run
//!  every *.md ───────── markdown links, anchors and images resolve, in the workspace or a handout
//!  target/book ──────── links    link targets and images exist
//! ```
//!
//! A code block's info string (the text after the opening fence) selects which checks apply to it;
//! see `block.rs`. External links are not checked.

mod block;
mod links;
mod markdown;
mod pages;
mod points;
mod quotes;
mod reports;
mod rows;
mod run;
mod scenarios;

use std::{path::PathBuf, process::ExitCode};

use clap::builder::{PathBufValueParser, TypedValueParser as _};
use clap::{Parser, Subcommand};
use labbase::Root;

#[derive(Debug, Parser)]
#[command(
    about = "Check the lab book for outdated content and broken links, and draw its diagrams."
)]
struct Options {
    /// Path to the workspace.
    #[arg(long, default_value = ".", value_parser = PathBufValueParser::new().map(Root::new))]
    root: Root,
    #[command(subcommand)]
    what: Task,
}

#[derive(Debug, Subcommand)]
enum Task {
    /// Check that both languages have the same pages, heading levels and code.
    Pages,
    /// Check the points in the book's tables against a file that `LAB_RECORDS` wrote.
    Points { records: PathBuf },
    /// Check that quoted code matches its source file, and that sample reports match what the tests print.
    Quotes,
    /// Check the links within the built book.
    Links,
    /// Check the links, anchors and images in all Markdown files, as rendered by GitHub. Also works on a handout.
    Markdown,
    /// Check that table rows copied from book/figures are up to date.
    Rows {
        /// Update the rows from book/figures.
        #[arg(long)]
        write: bool,
    },
    /// Check that commands print what the book shows.
    Run {
        /// Check only pages whose path contains this text.
        page: Option<String>,
    },
    /// Generate the book's diagrams of Raft runs.
    #[command(subcommand)]
    Scenarios(scenarios::Action),
}

fn main() -> ExitCode {
    let options = Options::parse();
    let problems = match &options.what {
        Task::Pages => pages::check(&options.root),
        Task::Points { records } => points::check(&options.root, records),
        Task::Quotes => [quotes::check(&options.root), reports::check(&options.root)].concat(),
        Task::Links => links::check(&options.root.join("target/book")),
        Task::Markdown => markdown::check(&options.root),
        Task::Rows { write } => rows::check(&options.root, *write),
        Task::Run { page } => run::check(&options.root, page.as_deref()),
        Task::Scenarios(action) => Vec::from_iter(scenarios::run(&options.root, action).err()),
    };
    for problem in &problems {
        eprintln!("{problem}");
    }
    if problems.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
