//! Rewrites the book's links when its pages are moved.
//!
//! Each lab keeps its pages in its own folder, with links relative to that location. Handouts and the built book
//! collect all the pages in one place, so those links have to be adjusted.

use crate::files::workspace::below;
use crate::files::{Files, has_extension};
use crate::labs::{Lab, Labs};

/// Returns a file's path in a handout: `raft/book/en/3a.md` becomes `book/en/src/raft/3a.md`. Other paths are
/// unchanged.
pub fn place(path: &str, labs: &Labs) -> String {
    let moved = labs.all().iter().find_map(|Lab { folder, .. }| {
        let (language, page) =
            path.strip_prefix(folder)?.strip_prefix("/book/")?.split_once('/')?;
        Some(format!("book/{language}/src/{folder}/{page}"))
    });
    moved.unwrap_or_else(|| path.to_owned())
}

/// Rewrites each path to a lab's English page in `text` to its handout location, as given by [`place`].
pub fn with_handout_paths(text: &str) -> String {
    let moved = |word: &str| match word.split_once("/book/en/") {
        Some((folder, page)) if !page.starts_with("src/") => {
            format!("book/en/src/{}/{page}", folder.trim_prefix("labs/"))
        }
        _ => word.to_owned(),
    };
    text.split_inclusive(char::is_whitespace).map(moved).collect()
}

/// Rewrites the links in the file at `path`, so that they still work after all `files` have moved. `place` maps a
/// file's old path to its new one.
///
/// A link that does not resolve to one of `files` is left unchanged, because its author may have written it relative to
/// the page's final location in the book.
pub fn relocated(
    path: &str,
    contents: Vec<u8>,
    files: &Files,
    place: impl Fn(&str) -> String,
) -> Vec<u8> {
    if !has_extension(path, "md") {
        return contents;
    }
    let page = with_links(&String::from_utf8_lossy(&contents), |file| {
        Some(after_move(path, file, files, &place).unwrap_or_else(|| file.to_owned()))
    });
    page.into_bytes()
}

/// Returns the link that replaces `link` in the file at `path`, or `None` if neither end has moved, or it leads
/// nowhere.
pub(crate) fn after_move(
    path: &str,
    link: &str,
    files: &Files,
    place: impl Fn(&str) -> String,
) -> Option<String> {
    let target = resolved(path, link);
    let (from, to) = (place(path), place(&target));
    let exists = || files.contains_key(&target) || below(files, &target).next().is_some();
    ((from != path || to != target) && exists()).then(|| relative(&from, &to))
}

/// Replaces the target of each local link or image with the result of `change`. If `change` returns `None`, the link
/// becomes plain text.
///
/// This uses no Markdown parser, which `make learn` would have to compile first.
pub fn with_links(text: &str, change: impl Fn(&str) -> Option<String>) -> String {
    with_links_or(text, change, |words, _| words.to_owned())
}

/// Like [`with_links`], but `plain` makes the text that replaces a link, from its words and its target.
pub fn with_links_or(
    text: &str,
    change: impl Fn(&str) -> Option<String>,
    plain: impl Fn(&str, &str) -> String,
) -> String {
    let mut kept = String::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once("](")
        && let Some((target, after)) = after.split_once(')')
    {
        let (file, anchor) = target.split_at(target.find('#').unwrap_or(target.len()));
        let is_local = !file.is_empty() && !file.contains("://");
        let changed = if is_local { change(file) } else { Some(file.to_owned()) };
        match (changed, split_at_link(before)) {
            (Some(file), _) => kept.extend([before, "](", &file, anchor, ")"]),
            (None, Some((before, words))) => kept.extend([before, &plain(words, target)]),
            (None, None) => kept.extend([before, "](", target, ")"]),
        }
        rest = after;
    }
    kept + rest
}

/// Splits the text before a link's closing bracket at the matching opening one. The link's words may contain brackets.
fn split_at_link(text: &str) -> Option<(&str, &str)> {
    let mut depth = 1;
    let (start, _) = text.rmatch_indices(['[', ']']).find(|(_, bracket)| {
        depth += if *bracket == "]" { 1 } else { -1 };
        depth == 0
    })?;
    Some((&text[..start], &text[start + 1..]))
}

/// Returns the relative link that leads from `page` to `file`.
fn relative(page: &str, file: &str) -> String {
    let folders: Vec<&str> =
        page.split_inclusive('/').filter(|segment| segment.ends_with('/')).collect();
    let names: Vec<&str> = file.split_inclusive('/').collect();
    let shared = folders.iter().zip(&names).take_while(|(ours, theirs)| ours == theirs).count();
    "../".repeat(folders.len() - shared) + &names[shared..].concat()
}

/// Resolves a relative `link` on `page`, and returns the path of the file that it points to.
pub fn resolved(page: &str, link: &str) -> String {
    let mut names: Vec<&str> = page.split('/').collect();
    names.pop();
    for name in link.split('/') {
        match name {
            "." => {}
            ".." => drop(names.pop()),
            name => names.push(name),
        }
    }
    names.join("/")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::files;

    #[test]
    fn only_the_pages_of_labs_move_in_a_text() {
        let moved = with_handout_paths("a\traft/book/en/3b.md#api\n  book/en/src/a.md\n");
        assert_eq!(moved, "a\tbook/en/src/raft/3b.md#api\n  book/en/src/a.md\n");
        assert_eq!(with_handout_paths("labs/kvsrv/book/en/2a.md"), "book/en/src/kvsrv/2a.md");
    }

    #[test]
    fn a_dropped_link_keeps_the_brackets_in_its_words() {
        let text = with_links("[a] [Replace `#[test_case]`](a.md#b) and [c](c.md)", |_| None);
        assert_eq!(text, "[a] Replace `#[test_case]` and c");
    }

    #[test]
    fn links_follow_the_pages_of_a_lab() {
        let workspace = files([
            ("book/en/src/a.md", ""),
            ("book/figures/f.svg", ""),
            ("lab/book/en/b.md", ""),
            ("lab/book/en/c.md", ""),
        ]);
        let moved = |path, page: &str| {
            let place =
                |path: &str| path.trim_prefix("x/").replace("lab/book/en", "book/en/src/lab");
            String::from_utf8(relocated(path, page.into(), &workspace, place)).unwrap()
        };
        for (path, link, expected) in [
            ("book/en/src/a.md", "../../../lab/book/en/b.md#top", "lab/b.md#top"),
            ("lab/book/en/b.md", "../../../book/en/src/a.md", "../a.md"),
            ("lab/book/en/b.md", "../../../book/figures/f.svg", "../../../figures/f.svg"),
            ("lab/book/en/b.md", "c.md", "c.md"),
            // This link would still lead to the file, but through a folder that the built book lacks.
            ("x/lab/book/en/b.md", "../../../../book/en/src/a.md", "../a.md"),
            ("lab/book/en/b.md", "#top", "#top"),
            // These links are already written for the page's location in the book.
            ("book/en/src/a.md", "lab/b.md", "lab/b.md"),
            ("lab/book/en/b.md", "../a.md", "../a.md"),
        ] {
            assert_eq!(moved(path, &format!("[x]({link})")), format!("[x]({expected})"));
        }
    }
}
