//! Checks the points and test counts in the book's tables against the records of a run of all graded tests.

use std::collections::BTreeMap;
use std::{fs, path::Path};

use serde::Deserialize;

use crate::block::pages_and_documents;

#[derive(Deserialize)]
struct Record {
    test: String,
    part: String,
    points: usize,
}

/// The points of one part's tests, by their names within the part.
type Points = BTreeMap<String, usize>;

pub(crate) fn check(root: &Path, records: &Path) -> Vec<String> {
    let text = fs::read_to_string(records).unwrap_or_default();
    let mut parts: BTreeMap<String, Points> = BTreeMap::new();
    for Record { test, part, points } in text.lines().flat_map(serde_json::from_str) {
        let name = test.split_once("::").unwrap_or_default().1;
        parts.entry(part).or_default().insert(name.to_owned(), points);
    }
    if parts.is_empty() {
        return vec![format!("{}: no records", records.display())];
    }
    let mut problems = Vec::new();
    for page in pages_and_documents(root) {
        for (part, tests) in &parts {
            let is_own = page.name.ends_with(&format!("/{}.md", part.to_lowercase()));
            let wrong = differences(&page.text, is_own, part, tests);
            problems.extend(wrong.iter().map(|problem| format!("{}: {problem}", page.path)));
        }
    }
    problems
}

/// Compares a page with one part. Any page may have a row for the whole part, and its own page must list each test.
fn differences(page: &str, is_own: bool, part: &str, tests: &Points) -> Vec<String> {
    let mut problems = Vec::new();
    for (headers, actual) in
        [(["points", "分值"], tests.values().sum()), (["tests", "测试数"], tests.len())]
    {
        for (label, cell) in column(page, headers) {
            if label.starts_with(&format!("[{part}]")) && cell.parse() != Ok(actual) {
                problems.push(format!("{part} has {actual} {}, not {cell}", headers[0]));
            }
        }
    }
    if is_own {
        let mut unlisted = tests.clone();
        for (label, cell) in column(page, ["points", "分值"]) {
            for (name, points) in label.split('`').skip(1).step_by(2).zip(cell.split(" + ")) {
                if unlisted.remove(name).is_none_or(|actual| points.parse() != Ok(actual)) {
                    problems.push(format!("no test {name} is worth {points}"));
                }
            }
        }
        problems.extend(unlisted.keys().map(|name| format!("{name} is not listed")));
    }
    problems
}

/// Returns each table cell under one of `headers`, after the first cell of its row.
fn column<'a>(page: &'a str, headers: [&str; 2]) -> Vec<(&'a str, &'a str)> {
    let mut found = Vec::new();
    for table in page.split("\n\n").filter(|block| block.starts_with('|')) {
        let rows: Vec<Vec<_>> =
            table.lines().map(|row| row.split('|').map(str::trim).collect()).collect();
        if let Some(n) = rows[0].iter().position(|cell| headers.contains(cell)) {
            found.extend(rows.iter().filter_map(|row| Some((*row.get(1)?, *row.get(n)?))));
        }
    }
    found
}

#[test]
fn wrong_points_and_missing_tests_are_found() {
    let tests = Points::from(["a", "b", "c"].map(|name| (name.to_owned(), 1)));
    let page = "| test | points |\n| - | - |\n| `a`, `b` * | 1 + 2 |\n| [3A](3a.md) | 4 |\n";
    let expected = ["3A has 3 points, not 4", "no test b is worth 2", "c is not listed"];
    assert_eq!(differences(page, true, "3A", &tests), expected);
}
