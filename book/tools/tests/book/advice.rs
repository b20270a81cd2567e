//! The advice in failure reports agrees with the book and with the testers.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::{env, fs};

use labbase::Root;
use regex::Regex;
use walkdir::WalkDir;

const TABLE: &str = "harness/labrecord/src/advice/symptoms.tsv";

fn path(file: &str) -> PathBuf {
    Root::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../..")).join(file)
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

/// Returns the testers' source code, without comments, unit tests, the list of former titles, the library and the trial
/// of real processes, whose failures the book does not cover.
fn testers() -> String {
    let folders = "harness tests/lab mr/lab kvsrv/lab \
        kvsrv/check rsm/lab shardkv/check shardkv/lab raftext/check raftext/lab";
    let files =
        folders.split(' ').flat_map(|folder| WalkDir::new(path(folder))).map(Result::unwrap);
    let sources = files.filter(|file| {
        file.path().extension().is_some_and(|end| end == "rs")
            && !file.path().to_string_lossy().contains("src/former_titles")
            && !file.path().starts_with(path("harness/raftlab"))
            && !file.path().ends_with("labreal/src/trial.rs")
    });
    let code: String =
        sources.map(|file| fs::read_to_string(file.path()).unwrap() + "\0").collect();
    let unused = Regex::new(r"(?m)^\s*//.*|\\\s*\n\s*|^#\[cfg\(test\)\]\s*mod \w+ \{[^\x00]*");
    unused.unwrap().replace_all(&code, "").into_owned()
}

#[test]
fn advice_and_testers_use_the_same_titles() {
    let (code, table) = (testers(), read(TABLE));
    let keys = table.lines().skip(1).filter_map(|line| line.split('\t').next());
    let titles: BTreeSet<&str> = keys.flat_map(|key| key.split('|')).collect();

    // A number may be a placeholder in the code, and two kinds of title are put together from a name.
    let number = Regex::new(r"\d+|(\\\.){3}").unwrap();
    let is_raised = |title: &str| {
        let name = title.strip_prefix("too many ").or(title.strip_suffix(" decreased"));
        [title].into_iter().chain(name).any(|text| {
            let pattern = number.replace_all(&regex::escape(text), r"(\d+|\{\w+\})").into_owned();
            Regex::new(&format!("\"{pattern}[\":]")).unwrap().is_match(&code)
        })
    };
    let unused: Vec<_> = titles.iter().filter(|title| !is_raised(title)).collect();
    assert!(unused.is_empty(), "the book has advice for titles that no tester raises: {unused:?}");

    let raised = Regex::new(
        r#"Failure::(?:safety|liveness|budget)\(\s*"([^"]*)"\)(?s)(.*?)(?:;|\n *\})\r?\n"#,
    )
    .unwrap();
    let bare = raised.captures_iter(&code).map(|found| found.extract().1);
    let bare: Vec<_> =
        bare.filter(|[title, rest]| !titles.contains(title) && !rest.contains(".hint(")).collect();
    assert!(bare.is_empty(), "these failures have neither a hint nor advice: {bare:#?}");
}
