//! Checks that the lab book and other Markdown pages agree with the code and have no broken links.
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

use std::{path::PathBuf, process::ExitCode};

use clap::{Parser, Subcommand};

#[derive(Debug, Parser)]
#[command(about = "Check the lab book for outdated content and broken links.")]
struct Options {
    /// Path to the workspace.
    #[arg(long, default_value = ".")]
    root: PathBuf,
    #[command(subcommand)]
    what: Check,
}

#[derive(Debug, Subcommand)]
enum Check {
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
}

fn main() -> ExitCode {
    let options = Options::parse();
    let problems = match &options.what {
        Check::Pages => pages::check(&options.root),
        Check::Points { records } => points::check(&options.root, records),
        Check::Quotes => [quotes::check(&options.root), reports::check(&options.root)].concat(),
        Check::Links => links::check(&options.root.join("target/book")),
        Check::Markdown => markdown::check(&options.root),
        Check::Rows { write } => rows::check(&options.root, *write),
        Check::Run { page } => run::check(&options.root, page.as_deref()),
    };
    for problem in &problems {
        eprintln!("{problem}");
    }
    if problems.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
