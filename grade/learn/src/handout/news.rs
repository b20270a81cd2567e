//! Tells students what each release changes for them, using the `Students` sections of raftlab's changelog.
//!
//! A note that begins like `**Lab 3:**` or `**Labs 2, 4:**` is only for students who write one of those labs.

use labworkspace::files::Files;
use labworkspace::labs::Labs;
use labworkspace::links::with_links;
use labworkspace::release;

/// The handout's changelog. A course may have its own `CHANGELOG.md`.
const FILE: &str = "RELEASES.md";

/// Adds the changelog to a handout.
pub(super) fn add(tree: &mut Files, staff: &Files, labs: &Labs) {
    let is_chosen = |name: &str| labs.chosen().iter().any(|lab| lab.name == name);
    let is_relevant = |note: &&str| {
        let label = note.strip_prefix("**Lab").and_then(|rest| rest.split_once(":**"));
        label.is_none_or(|(names, _)| names.split([' ', ',']).any(is_chosen))
    };
    let mut page = "# What each release of raftlab changes\n".to_owned();
    for (title, body) in releases(staff, "CHANGELOG.md") {
        if let Some(news) = body.split("\n### ").find_map(|part| part.strip_prefix("Students\n")) {
            let notes = Vec::from_iter(news.trim_end().split("\n- ").filter(is_relevant));
            // Drop the links, because a handout lacks many of their targets.
            page.extend(["\n## ", title, "\n", &with_links(&notes.join("\n- "), |_| None), "\n"]);
        }
    }
    tree.insert(FILE.to_owned(), page.into());
}

/// Describes an update from the handout `old` to `new`, or returns `None` if both are of the same release.
pub(super) fn between(old: &Files, new: &Files) -> Option<String> {
    let name = release::of(new).filter(|name| release::of(old) != Some(name))?;
    let was = release::described(release::of(old));
    let mut text = format!("  release   raftlab {name}, was {was}; see {FILE}\n");
    // A title gains its commit after the release. The section on unnamed releases is never news.
    let is_new = |(title, _): &(&str, &str)| {
        title.starts_with(char::is_numeric)
            && releases(old, FILE)
                .all(|(seen, _)| seen.split(' ').next() != title.split(' ').next())
    };
    for (_, news) in releases(new, FILE).take_while(is_new) {
        text.extend(news.trim().lines().flat_map(|line| ["    ", line, "\n"]));
    }
    Some(text)
}

/// Returns the title and body of each release in a changelog, newest first.
fn releases<'a>(files: &'a Files, path: &str) -> impl Iterator<Item = (&'a str, &'a str)> {
    let text = files.get(path).and_then(|text| str::from_utf8(text).ok()).unwrap_or_default();
    text.split("\n## ").skip(1).filter_map(|section| section.split_once('\n'))
}

#[test]
fn an_update_shows_only_what_is_new_for_students() {
    let handout = |name, changelog| {
        let staff =
            labworkspace::fixtures::files([(release::FILE, name), ("CHANGELOG.md", changelog)]);
        let mut tree = staff.clone();
        add(&mut tree, &staff, &Labs::default());
        tree
    };
    let old = handout("1", "\n## 1\n\n### Students\n\n- old\n");
    let new = "\n## 2\n\n### Students\n\n- [new](a.md)\n\n### Instructors\n\n- other\n\
               \n## 1 (abc)\n\n### Students\n\n- old\n";
    let said = between(&old, &handout("2", new)).unwrap();
    assert_eq!(said, "  release   raftlab 2, was raftlab 1; see RELEASES.md\n    - new\n");
    assert_eq!(between(&old, &old), None);
}
