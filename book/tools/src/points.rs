//! Checks the points and test counts in the book's tables against the records of a run of all graded tests.

use std::collections::BTreeMap;
use std::{fs, path::Path};

use labbase::Root;
use serde::Deserialize;

use crate::block::{Page, pages_and_documents};

#[derive(Deserialize)]
struct Record {
    test: String,
    part: String,
    points: usize,
}

/// The points of one part's tests, by their names within the part.
type Points = BTreeMap<String, usize>;

pub(crate) fn check(root: &Root, records: &Path) -> Vec<String> {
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
    let pages: Vec<Page> = pages_and_documents(root).collect();
    for page in &pages {
        for (part, tests) in &parts {
            let mut report = |page: &Page, wrong: Vec<String>| {
                problems.extend(wrong.iter().map(|problem| format!("{}: {problem}", page.path)));
            };
            report(page, wrong_totals(&page.text, part, tests));
            if let Some((reference, table)) = table_of(part, page, &pages) {
                report(reference, wrong_tests(table, tests));
            }
        }
    }
    problems
}

/// If `page` is the part's own page, returns the page and the text that must list its tests: the part's section of the
/// lab's `tests.md`, or the page itself if the lab has no such file.
fn table_of<'a>(part: &str, page: &'a Page, pages: &'a [Page]) -> Option<(&'a Page, &'a str)> {
    let folder = page.path.strip_suffix(&format!("/{}.md", part.to_lowercase()))?;
    let path = format!("{folder}/tests.md");
    let Some(reference) = pages.iter().find(|page| page.path == path) else {
        return Some((page, &page.text));
    };
    let mut sections = reference.text.split("\n## ");
    let section = sections.find(|section| section.lines().next() == Some(part));
    Some((reference, section.unwrap_or_default()))
}

/// Checks the rows for a whole part, which any page may have.
fn wrong_totals(page: &str, part: &str, tests: &Points) -> Vec<String> {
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
    problems
}

/// Checks that `table` lists each test once, with its points.
fn wrong_tests(table: &str, tests: &Points) -> Vec<String> {
    let mut problems = Vec::new();
    let mut unlisted = tests.clone();
    for (label, cell) in column(table, ["points", "分值"]) {
        for (name, points) in label.split('`').skip(1).step_by(2).zip(cell.split(" + ")) {
            if unlisted.remove(name).is_none_or(|actual| points.parse() != Ok(actual)) {
                problems.push(format!("no test {name} is worth {points}"));
            }
        }
    }
    problems.extend(unlisted.keys().map(|name| format!("{name} is not listed")));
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
    assert_eq!(wrong_totals(page, "3A", &tests), ["3A has 3 points, not 4"]);
    assert_eq!(wrong_tests(page, &tests), ["no test b is worth 2", "c is not listed"]);
}

#[test]
fn a_part_is_listed_in_its_section_of_the_reference_or_else_on_its_page() {
    let pages = [
        ("a/3a.md", ""),
        ("a/3c.md", ""),
        ("a/tests.md", "# Tests\n## 3A\nfirst\n## 3B\nsecond"),
        ("b/7a.md", "own"),
    ]
    .map(|(path, text)| Page { name: path.into(), path: path.into(), text: text.into() });
    let table = |part, n: usize| table_of(part, &pages[n], &pages).map(|(_, text)| text);
    assert_eq!(table("3A", 0), Some("3A\nfirst"));
    assert_eq!(table("3B", 0), None);
    assert_eq!(table("3C", 1), Some(""));
    assert_eq!(table("7A", 3), Some("own"));
}
