//! `grade book`: builds the lab book in both languages.
//!
//! mdBook builds one language at a time, from a folder with all that it needs. So the pages, the theme and the figures are
//! copied to one place first.

use std::fs;
use std::path::Path;
use std::process::{Command, ExitCode};

use anyhow::{Context as _, Result, ensure};

use crate::files::{Files, has_extension, workspace};
use crate::labs::Labs;
use crate::print::print;

pub fn run(root: &Path) -> Result<ExitCode> {
    let root = workspace::find(root)?;
    let (files, labs) = (workspace::read(&root)?, Labs::read(&root)?);
    let (book, theme) = (root.join("target/book"), root.join("book/theme"));
    fs::create_dir_all(book.join("runs")).with_context(|| book.display().to_string())?;

    for language in ["en", "zh"] {
        let sources = sources(&files, &labs, language);
        let folder = root.join("target/book-source").join(language);
        workspace::write(&sources, &folder)?;
        let mut mdbook = Command::new("mdbook");
        let status =
            mdbook.arg("build").arg(folder).arg("--dest-dir").arg(book.join(language)).status();
        let status =
            status.context("mdbook cannot be run; `cargo install mdbook --locked` builds it")?;
        ensure!(status.success(), "mdbook has failed");

        // Timelines of the runs in figures need the solution. Without it, a page says so.
        for page in runs(&sources).map(|run| book.join(format!("runs/{run}.html"))) {
            if !page.exists() {
                fs::copy(theme.join("no-run.html"), page).context("book/theme/no-run.html")?;
            }
        }
    }
    fs::copy(theme.join("index.html"), book.join("index.html")).context("book/theme/index.html")?;
    print("the book is at target/book/index.html\n");
    Ok(ExitCode::SUCCESS)
}

fn sources(files: &Files, labs: &Labs, language: &str) -> Files {
    let mut sources = Files::new();
    let mut add = |from: &str, to: &str| {
        let found = workspace::below(files, from);
        sources.extend(found.map(|(path, contents)| (format!("{to}{path}"), contents.to_vec())));
    };
    add(&format!("book/{language}"), "");
    add("book/theme", "theme/");
    add("book/figures", "src/figures/");
    for lab in labs.all() {
        add(&format!("{}/book/{language}", lab.folder), &format!("src/{}/", lab.folder));
    }
    sources
}

/// Returns the names of the runs to which the pages link.
fn runs(sources: &Files) -> impl Iterator<Item = &str> {
    let pages = sources.iter().filter(|(path, _)| has_extension(path, "md"));
    let pages = pages.filter_map(|(_, page)| str::from_utf8(page).ok());
    pages.flat_map(|page| page.split("data-run=\"").skip(1)).filter_map(|it| it.split('"').next())
}
