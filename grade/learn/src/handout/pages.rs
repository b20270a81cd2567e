//! Adapts a handout's book, README and Makefile to the labs that it contains.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use labworkspace::files::{Files, has_extension};
use labworkspace::labs::{Labs, Place};
use labworkspace::links::{resolved, with_links};
use labworkspace::release;

/// Fills in the templates, and removes references to omitted pages and to mutants.
pub(super) fn adapt(tree: &mut Files, labs: &Labs) {
    let paths: BTreeSet<String> = tree.keys().cloned().collect();
    let release = release::described(release::of(tree));
    let mut book = String::new();
    for (path, contents) in tree.iter_mut() {
        let is_template = path == "Makefile" || path == "README.md";
        let is_page = has_extension(path, "md");
        if !is_template && !is_page {
            continue;
        }
        let mut text = String::from_utf8_lossy(contents).into_owned();
        if is_template {
            text = filled_in(text, labs, &paths).replace("{{release}}", &release);
        } else if path.starts_with("book/") {
            text = for_students(path, &text, labs, &paths);
            book.push_str(&text);
        } else {
            text = without_dead_links(&text, path, &paths);
        }
        *contents = text.into_bytes();
    }
    tree.retain(|path, _| {
        let figure = path.strip_prefix("book/").filter(|rest| rest.starts_with("figures/"));
        figure.is_none_or(|figure| book.contains(figure))
    });
}

/// Replaces a template's placeholders, such as `{{parts}}`, with their values for these labs.
fn filled_in(text: String, labs: &Labs, paths: &BTreeSet<String>) -> String {
    let used = labs.used();
    let parts: Vec<&str> = used.iter().flat_map(|lab| &lab.parts).map(String::as_str).collect();
    let mut libraries: BTreeSet<&str> =
        used.iter().flat_map(|lab| lab.allowed.keys()).map(String::as_str).collect();
    libraries.remove("std");
    libraries.extend(labs.placed(Place::Src));
    let (written, supplied) = (labs.written(), labs.supplied());
    let folders = |crates: &[&str]| format!("`{}/src`", crates.join("/src`, `"));

    let mut table =
        String::from("| lab | you build | parts | read first |\n| --- | --- | --- | --- |");
    for lab in &used {
        let mut crates = labworkspace::labs::crates_of([*lab]);
        crates.retain(|name| labs.is_chosen(lab) || !supplied.contains(name));
        if crates.is_empty() {
            continue;
        }
        let first = format!("book/en/src/{}", lab.page);
        let folder = format!("book/en/src/{}/", lab.folder);
        let page =
            paths.get(&first).or_else(|| paths.iter().find(|path| path.starts_with(&folder)));
        let links = page.map(|en| {
            let zh = paths.get(&en.replacen("/en/", "/zh/", 1)).map(|zh| format!(", [中文]({zh})"));
            format!("[English]({en}){}", zh.unwrap_or_default())
        });
        let cells = [&lab.name, &lab.title, &lab.parts.join(", "), &links.unwrap_or_default()];
        let _ = write!(table, "\n| {} |", cells.map(String::as_str).join(" | "));
    }
    [
        ("{{parts}}", parts.join(" ")),
        ("{{first part}}", labs.chosen()[0].parts[0].clone()),
        ("{{crates}}", written.join(" ")),
        ("{{libraries}}", Vec::from_iter(libraries).join(" ")),
        ("{{folders}}", folders(&written)),
        ("{{labs}}", table),
    ]
    .iter()
    .fold(text, |text, (name, value)| text.replace(name, value))
}

/// Returns the README's list of the files that students edit. `tree` must have the supplied crates, which a lab may extend.
pub(super) fn list_of_files(tree: &Files, labs: &Labs) -> String {
    let is_test =
        |file: &str| file.split(['/', '.']).any(|name| matches!(name, "tests" | "testing"));
    let line = |name: &str| {
        let folder = format!("{name}/src/");
        let files = tree.keys().filter_map(|path| path.strip_prefix(&folder));
        let links =
            files.filter(|file| !is_test(file)).map(|file| format!("[{file}]({folder}{file})"));
        format!("- `{folder}`: {}", links.collect::<Vec<_>>().join(", "))
    };
    labs.written().into_iter().map(line).collect::<Vec<_>>().join("\n")
}

fn for_students(path: &str, page: &str, labs: &Labs, paths: &BTreeSet<String>) -> String {
    let is_contents = path.ends_with("/SUMMARY.md");
    // In `symptoms.md`, the last column of each table lists mutant IDs. The loop below removes that column.
    let has_numbers = path.ends_with("debugging/symptoms.md");
    let mut lines: Vec<String> = Vec::new();
    for line in page.lines() {
        let mut kept = without_dead_links(line, path, paths);
        let is_staffs = line.contains("](staff/") || line.contains("/mutants/");
        let has_lost_its_links = kept != line && !kept.contains("](");
        if is_staffs || (has_lost_its_links && (is_contents || line.starts_with('|'))) {
            continue;
        }
        if has_numbers
            && line.starts_with('|')
            && let Some((rest, _)) = kept.trim_end().trim_end_matches('|').rsplit_once('|')
        {
            kept = format!("{rest}|");
        }
        // A figure's `data-run` attribute identifies the simulation run shown in the figure. Remove the attribute,
        // because replaying that run requires the reference solution.
        if let Some((tag, _)) = kept.split_once(" data-run=") {
            kept = format!("{tag}>");
        }
        lines.push(kept);
    }
    let mut text = lines.join("\n") + "\n";
    if is_contents {
        // Keep the title, which is the first section, and drop any other section that has no pages left.
        let sections =
            text.split("\n# ").enumerate().filter(|(n, section)| *n == 0 || section.contains("]("));
        text = sections.map(|(_, section)| section).collect::<Vec<_>>().join("\n# ");
    }
    // In the book, a code block uses `from=PATH` to name the quoted file. A handout moves each crate's skeleton code to
    // the crate's `src` folder, so update the paths of skeleton files.
    for (name, folder) in labs.all().iter().flat_map(|lab| &lab.skeleton) {
        text = text.replace(&format!(",from={folder}/"), &format!(",from={name}/src/"));
    }
    text
}

/// Turns each link to a page that is not in `paths` into plain text.
fn without_dead_links(text: &str, page: &str, paths: &BTreeSet<String>) -> String {
    with_links(text, |file| {
        let is_dead = has_extension(file, "md") && !paths.contains(&resolved(page, file));
        (!is_dead).then(|| file.to_owned())
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use labworkspace::fixtures::files;

    #[test]
    fn the_list_of_files_omits_unit_tests() {
        let paths = ["log.rs", "log/tests.rs", "testing.rs"].map(|file| format!("raft/src/{file}"));
        let tree = paths.map(|path| (path, Vec::new())).into();
        let list = list_of_files(&tree, &Labs::default());
        assert_eq!(list.lines().next(), Some("- `raft/src/`: [log.rs](raft/src/log.rs)"));
    }

    #[test]
    fn nothing_refers_to_pages_that_are_left_out() {
        let contents = "# Summary\n\n[A](a.md)\n\n# Gone\n\n- [B](b.md)\n\n# More\n\n- [B](b.md)\n- [C](x/c.md)\n";
        let mut tree = files([
            ("book/en/src/SUMMARY.md", contents),
            ("book/en/src/a.md", "![](figures/shown.svg)\n| row | [B](b.md) |\n"),
            (
                "book/en/src/x/c.md",
                "See [A](../a.md#top), [B](../b.md#top) and [D](https://d/d.md).\n",
            ),
            ("book/figures/shown.svg", ""),
            ("book/figures/unused.svg", ""),
        ]);
        adapt(&mut tree, &Labs::default());
        let expected = files([
            ("book/en/src/SUMMARY.md", "# Summary\n\n[A](a.md)\n\n# More\n\n- [C](x/c.md)\n"),
            ("book/en/src/a.md", "![](figures/shown.svg)\n"),
            ("book/en/src/x/c.md", "See [A](../a.md#top), B and [D](https://d/d.md).\n"),
            ("book/figures/shown.svg", ""),
        ]);
        assert_eq!(tree, expected);
    }
}
