//! `grade book`: builds the lab book in both languages.
//!
//! mdBook builds one language at a time and needs all its inputs in one folder. The pages, theme and figures are
//! therefore copied there first, and their links are adjusted to match.

use std::fs;
use std::path::Path;
use std::process::{Command, ExitCode};

use anyhow::{Context as _, Result, ensure};
use labworkspace::files::{Files, has_extension, workspace};
use labworkspace::labs::Labs;
use labworkspace::links;

use crate::print::print;

pub fn run(root: &Path) -> Result<ExitCode> {
    let root = workspace::find(root)?;
    let (files, labs) = (workspace::as_handed_out(&root)?, Labs::read(&root)?);
    let (book, theme) = (root.join("target/book"), root.join("book/theme"));
    fs::create_dir_all(book.join("runs")).with_context(|| book.display().to_string())?;

    for language in ["en", "zh"] {
        let sources = sources(&files, &labs, language);
        let folder = root.join("target/book-source").join(language);
        workspace::write(&sources, &folder)?;
        let mut mdbook = Command::new("mdbook");
        let status =
            mdbook.arg("build").arg(folder).arg("--dest-dir").arg(book.join(language)).status();
        let status = status
            .context("failed to run mdbook; install it with `cargo install mdbook --locked`")?;
        ensure!(status.success(), "`mdbook build` failed");

        // The book's figures link to timeline pages. Generating those pages requires the reference solution, so they
        // may be missing. Put a placeholder in place of each missing page.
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
    let place = |path: &str| match path.strip_prefix("book/") {
        Some(rest) if rest.starts_with("theme/") => format!("book/{language}/{rest}"),
        Some(rest) if rest.starts_with("figures/") => format!("book/{language}/src/{rest}"),
        _ => links::place(path, labs),
    };
    let folder = format!("book/{language}/");
    let mut sources = Files::new();
    for (path, contents) in files {
        let Some(name) = place(path).strip_prefix(&folder).map(str::to_owned) else { continue };
        let mut contents = links::relocated(path, contents.clone(), files, place);
        if has_extension(path, "md") {
            // The built book is published without the repository, so a link to any other file there becomes its path.
            let keep = |file: &str| {
                let target = links::resolved(&place(path), file);
                (target.starts_with(&folder) || !files.contains_key(&target))
                    .then(|| file.to_owned())
            };
            let name = |words: &str, link: &str| match links::resolved(&place(path), link) {
                target if target.starts_with(words.trim_matches('`')) => format!("`{target}`"),
                target => format!("{words} (`{target}`)"),
            };
            let page = links::with_links_or(&String::from_utf8_lossy(&contents), keep, name);
            contents = with_inline_figures(&page).into_bytes();
        }
        sources.insert(name, contents);
    }
    sources
}

/// Inlines the SVG figures from `book/figures`, so that they pick up the colours of the reader's theme.
fn with_inline_figures(page: &str) -> String {
    let inline = |line: &str| {
        let (_, file) = line.strip_circumfix("![", ')')?.split_once("](")?;
        let is_ours = file.trim_start_matches("../").starts_with("figures/");
        (is_ours && has_extension(file, "svg"))
            .then(|| format!("<div class=\"figure\">\n{{{{#include {file}}}}}\n</div>"))
    };
    page.lines().map(|line| inline(line).unwrap_or_else(|| line.to_owned()) + "\n").collect()
}

/// Returns the names of the runs whose timelines the book's pages link to.
fn runs(sources: &Files) -> impl Iterator<Item = &str> {
    let pages = sources.iter().filter(|(path, _)| has_extension(path, "md"));
    let pages = pages.filter_map(|(_, page)| str::from_utf8(page).ok());
    pages
        .flat_map(|page| page.split("data-run=\"").skip(1))
        .filter_map(|rest| rest.split('"').next())
}

#[cfg(test)]
mod tests {
    use super::*;
    use labworkspace::fixtures::files;

    #[test]
    fn figures_are_beside_the_pages_of_each_language() {
        let workspace = files([
            ("book/en/src/a.md", "![A](../../figures/a.svg)\n\n![B](../../figures/b.png)\n"),
            ("book/zh/src/a.md", ""),
            ("book/figures/a.svg", ""),
            ("book/figures/b.png", ""),
        ]);
        let page =
            "<div class=\"figure\">\n{{#include figures/a.svg}}\n</div>\n\n![B](figures/b.png)\n";
        let expected =
            files([("src/a.md", page), ("src/figures/a.svg", ""), ("src/figures/b.png", "")]);
        assert_eq!(sources(&workspace, &Labs::default(), "en"), expected);
    }

    #[test]
    fn a_link_that_leaves_the_book_keeps_its_path() {
        let page = "[a](../../../b/C.md#d) [`b/C.md`](../../../b/C.md) [e](a.md) [f](typo.md)\n";
        let workspace = files([("book/en/src/a.md", page), ("b/C.md", "")]);
        let expected = files([("src/a.md", "a (`b/C.md#d`) `b/C.md` [e](a.md) [f](typo.md)\n")]);
        assert_eq!(sources(&workspace, &Labs::default(), "en"), expected);
    }
}
