//! Pages, and the code blocks in them.
//!
//! Words after the language of a block select a check:
//!
//! | first line | the block contains |
//! | --- | --- |
//! | `sh,run` | a script that succeeds |
//! | `console,run` | `$ command` and its output; `...` stands for any number of lines. The exit status is ignored |
//! | `console,run,scratch` | the same, but it runs in a copy of the workspace that all blocks of the page share |
//! | `text,report` | reports; their titles, rules and hints have the words that the tests print |
//! | `rust,from=harness/raftapi/src/apply.rs` | lines of that file; an empty line stands for any number of lines |

use std::fs;

use labbase::Root;
use walkdir::{DirEntry, WalkDir};

pub(crate) const LANGUAGES: [&str; 2] = ["en", "zh"];

pub(crate) struct Page {
    /// The path below `src`, such as `raft/3a.md`.
    pub(crate) name: String,
    /// The path in the workspace.
    pub(crate) path: String,
    pub(crate) text: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Block {
    /// The line where it starts, counted from 1.
    pub(crate) line: usize,
    /// The words of its first line: the language, and the checks.
    pub(crate) words: Vec<String>,
    pub(crate) text: String,
}

impl Block {
    pub(crate) fn has(&self, word: &str) -> bool {
        self.words.iter().any(|each| each == word)
    }

    /// Returns the value of `name=`.
    pub(crate) fn value(&self, name: &str) -> Option<&str> {
        self.words.iter().find_map(|word| word.strip_prefix(name)?.strip_prefix('='))
    }
}

/// Returns the folders of the labs: those with a manifest.
pub(crate) fn labs(root: &Root) -> Vec<String> {
    let folders = WalkDir::new(root.path()).max_depth(2).sort_by_file_name().into_iter().flatten();
    let is_lab = |folder: &DirEntry| {
        folder.path().join("lab.toml").is_file() && root.join(folder.file_name()) == folder.path()
    };
    folders.filter(is_lab).map(|folder| folder.file_name().display().to_string()).collect()
}

/// Returns all pages of a language, with those in the folders of the labs.
pub(crate) fn pages(root: &Root, language: &str) -> Vec<Page> {
    let mut pages = pages_in(root, &format!("book/{language}/src"), "");
    for lab in labs(root) {
        pages.extend(pages_in(root, &format!("{lab}/book/{language}"), &format!("{lab}/")));
    }
    pages
}

/// Returns the pages in a folder, sorted by name. Their names begin with `prefix`.
fn pages_in(root: &Root, folder: &str, prefix: &str) -> Vec<Page> {
    let (source, folder) = (root.join(folder), root.locate(folder));
    let folder = folder.display();
    let page = |entry: DirEntry| {
        let name = entry.path().strip_prefix(&source).ok()?.to_str()?;
        let text = fs::read_to_string(entry.path()).ok()?;
        Some(Page { path: format!("{folder}/{name}"), name: format!("{prefix}{name}"), text })
    };
    let files = WalkDir::new(&source).sort_by_file_name().into_iter().flatten();
    let is_page = |entry: &DirEntry| entry.path().extension().is_some_and(|kind| kind == "md");
    files.filter(is_page).filter_map(page).collect()
}

/// Returns the pages of both languages, and the documents outside the book whose blocks are also checked.
pub(crate) fn pages_and_documents(root: &Root) -> impl Iterator<Item = Page> {
    let document = |path: &str| {
        let text = fs::read_to_string(root.join(path)).ok()?;
        Some(Page { name: path.to_owned(), path: path.to_owned(), text })
    };
    let documents = ["README.md", "staff/handout/README.md"].into_iter().filter_map(document);
    let book = LANGUAGES.into_iter().flat_map(|language| pages(root, language));
    book.chain(documents).chain(pages_in(root, "docs", "docs/"))
}

pub(crate) fn blocks(text: &str) -> Vec<Block> {
    let mut blocks = Vec::new();
    let mut open: Option<Block> = None;
    for (line, number) in text.lines().zip(1..) {
        match (&mut open, line.trim_start().strip_prefix("```")) {
            (None, Some(info)) => {
                let words = info.split(',').map(|word| word.trim().to_owned()).collect();
                open = Some(Block { line: number, words, text: String::new() });
            }
            (Some(_), Some(_)) => blocks.extend(open.take()),
            (Some(block), None) => {
                block.text.push_str(line);
                block.text.push('\n');
            }
            (None, None) => {}
        }
    }
    blocks
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_have_words_and_text() {
        let text = "a\n```console,run,scratch\n$ ls\nx\n```\n```rust,from=a/b.rs\nfn f\n```\n";
        let blocks = blocks(text);
        assert_eq!(blocks.len(), 2);
        assert_eq!((blocks[0].line, blocks[0].text.as_str()), (2, "$ ls\nx\n"));
        assert!(blocks[0].has("scratch") && !blocks[0].has("ru"));
        assert_eq!(blocks[1].value("from"), Some("a/b.rs"));
    }
}
