//! Checks that Markdown files work where they are, as GitHub and editors show them: links lead to a file and to a heading
//! in it, and no figure needs mdBook.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use labbase::Root;
use percent_encoding::percent_decode_str;
use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};
use walkdir::{DirEntry, WalkDir};

/// Folders of generated files, and the one whose links are written for a handout.
const SKIPPED: [&str; 4] = [".git", "node_modules", "target", "staff/handout"];

/// What a file refers to, and what can be referred to in it.
#[derive(Default)]
struct Document {
    /// The target of each link and image, with its line.
    links: Vec<(usize, String)>,
    anchors: BTreeSet<String>,
    /// The lines with a directive of mdBook.
    includes: Vec<usize>,
}

/// Returns what does not work in the Markdown files below a folder. Links to other sites are not checked.
pub(crate) fn check(root: &Root) -> Vec<String> {
    let is_searched = |entry: &DirEntry| {
        entry.depth() == 0 || !SKIPPED.iter().any(|folder| entry.path().ends_with(folder))
    };
    let mut documents = BTreeMap::new();
    for entry in WalkDir::new(root.path()).into_iter().filter_entry(is_searched).flatten() {
        if entry.path().extension().is_some_and(|kind| kind == "md")
            && let Ok(path) = entry.path().canonicalize()
            && let Ok(text) = fs::read_to_string(&path)
        {
            documents.insert(path, parse(&text));
        }
    }
    if documents.is_empty() {
        return vec![format!("{} has no Markdown files", root.path().display())];
    }

    let mut problems = Vec::new();
    for (path, document) in &documents {
        for line in &document.includes {
            problems.push(format!("{}:{line}: only mdBook can include a file", path.display()));
        }
        for (line, target) in &document.links {
            let decoded = percent_decode_str(target).decode_utf8_lossy();
            let (file, anchor) = decoded.split_once('#').unwrap_or((&decoded, ""));
            let to = if file.is_empty() { path.clone() } else { path.with_file_name(file) };
            let lacks_anchor = |to: &Document| !anchor.is_empty() && !to.anchors.contains(anchor);
            let problem = match to.canonicalize() {
                Err(_) => "there is no such file",
                Ok(to) if documents.get(&to).is_some_and(lacks_anchor) => {
                    "there is no such heading"
                }
                Ok(_) => continue,
            };
            problems.push(format!("{}:{line}: {target}: {problem}", path.display()));
        }
    }
    problems
}

fn parse(text: &str) -> Document {
    let mut document = Document::default();
    let mut heading: Option<String> = None;
    for (event, place) in Parser::new_ext(text, Options::ENABLE_TABLES).into_offset_iter() {
        match event {
            Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. })
                if !dest_url.contains([':', '@']) =>
            {
                let line = text[..place.start].matches('\n').count() + 1;
                document.links.push((line, dest_url.into_string()));
            }
            Event::Start(Tag::Heading { .. }) => heading = Some(String::new()),
            Event::Text(words) | Event::Code(words) => {
                if let Some(heading) = &mut heading {
                    heading.push_str(&words);
                }
            }
            Event::End(TagEnd::Heading(_)) => {
                let name = anchor_of(&heading.take().unwrap_or_default());
                // Headings with the same words are numbered.
                let mut unique = name.clone();
                for number in 1.. {
                    if document.anchors.insert(unique) {
                        break;
                    }
                    unique = format!("{name}-{number}");
                }
            }
            _ => {}
        }
    }
    let includes = (1..).zip(text.lines()).filter(|(_, line)| line.trim().starts_with("{{#"));
    document.includes = includes.map(|(number, _)| number).collect();
    document
}

/// Returns the anchor that GitHub gives a heading.
fn anchor_of(heading: &str) -> String {
    let words = heading.to_lowercase().replace(' ', "-");
    words.chars().filter(|c| c.is_alphanumeric() || matches!(c, '-' | '_')).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_needs_the_built_book_is_found() {
        let scratch = tempfile::tempdir().unwrap();
        let root = scratch.path();
        let page = "[a](b.md#图-8) [b](b.md#whats-in-view-1) [c](https://raft.github.io) `[d](code.md)`\n\
                    [e](b.md#gone)\n![f](f.svg)\n\n{{#include f.svg}}\n";
        fs::write(root.join("a.md"), page).unwrap();
        fs::write(root.join("b.md"), "# 图 8\n## What's in `view`?\n## What's in `view`\n")
            .unwrap();
        let problems = check(&Root::new(root));
        let found: Vec<&str> =
            problems.iter().filter_map(|problem| problem.split("a.md:").nth(1)).collect();
        let expected = [
            "5: only mdBook can include a file",
            "2: b.md#gone: there is no such heading",
            "3: f.svg: there is no such file",
        ];
        assert_eq!(found, expected);
    }
}
