//! The advice in failure reports agrees with the book and with the graded tests.

#![expect(clippy::unwrap_used, reason = "a test may panic")]

use std::path::{Path, PathBuf};
use std::{env, fs};

use regex::Regex;
use walkdir::WalkDir;

fn path(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(file)
}

fn read(file: &str) -> String {
    fs::read_to_string(path(file)).unwrap().replace('\r', "")
}

/// Returns the anchor of a line, if it is a section's heading.
fn anchor(line: &str) -> Option<String> {
    let heading = line.strip_prefix("## ")?.to_lowercase().replace(' ', "-");
    Some(heading.chars().filter(|c| c.is_alphanumeric() || *c == '-').collect())
}

/// Returns the titles and the advice in a table row or a list item.
fn entry(line: &str) -> Option<(Vec<&str>, String)> {
    if let Some(item) = line.strip_prefix("- **") {
        let (titles, text) = item.split_once("**: ")?;
        return Some((titles.split("**, **").collect(), text.to_owned()));
    }
    let mut cells = line.strip_prefix("| ")?.split(" | ");
    // A cell with bold text describes a special case, not a title.
    let titles =
        cells.next().filter(|cell| !["title", "---"].contains(cell) && !cell.contains("**"))?;
    let questions = cells.next()?.trim_end_matches(" |").to_owned();
    let titles = titles.split("<br>").filter_map(|title| title.split(", in ").next());
    Some((titles.flat_map(|title| title.split(", or ")).collect(), questions))
}

#[test]
fn general_advice_is_that_of_the_book() {
    const TABLE: &str = "harness/core/record/src/advice/symptoms.tsv";
    let page = read("book/en/src/debugging/symptoms.md").replace("\n  ", " ");
    let page = Regex::new(r"\[([^\]]*)\]\([^)]*\)").unwrap().replace_all(&page, "$1");

    let mut lines = vec!["# Generated from the book: see mod.rs.\n".to_owned()];
    let mut section = String::new();
    for line in page.lines() {
        section = anchor(line).unwrap_or(section);
        let Some((titles, text)) = entry(line) else { continue };
        for piece in text.replace('*', "").split("<br>") {
            let (text, when) =
                piece.trim_end_matches(" -->").split_once(" <!-- if ").unwrap_or((piece, ""));
            lines.push(format!("{}\t{when}\t{section}\t{text}\n", titles.join("|")));
        }
    }
    if env::var("SNAPSHOTS").is_ok_and(|value| value == "overwrite") {
        fs::write(path(TABLE), lines.concat()).unwrap();
    }
    assert!(read(TABLE) == lines.concat(), "{TABLE} is outdated: rerun with SNAPSHOTS=overwrite");
}

#[test]
fn advice_names_existing_tests_and_sections() {
    let files = WalkDir::new(path("tests/lab")).into_iter().flatten();
    let tests: String = files.filter_map(|file| fs::read_to_string(file.path()).ok()).collect();
    for line in read("harness/core/record/src/advice/tests.tsv").lines().skip(1) {
        let cells: Vec<&str> = line.split('\t').collect();
        let [test, _, link, _] = cells[..] else { panic!("expected four cells: {line}") };
        assert!(tests.contains(&format!("fn {test}()")), "no test is called {test}");
        let (page, section) = link.split_once('#').unwrap();
        assert!(
            read(page).lines().filter_map(anchor).any(|found| found == section),
            "broken link {link}"
        );
    }
}
