//! Three-way merges of a single file. Files are merged line by line, TOML files also key by key, and lists of
//! patterns also as sets.

use std::collections::BTreeSet;

use labworkspace::files::has_extension;
use toml_edit::{Array, DocumentMut, Item, TableLike};

/// Returns `true` if two files are equal apart from their line endings.
pub(super) fn same(a: &[u8], b: &[u8]) -> bool {
    a == b || text(a).is_some_and(|a| Some(a) == text(b))
}

/// Returns `ours`, converted to CRLF if most lines in `theirs` use CRLF.
pub(super) fn with_line_ends_of(theirs: &[u8], ours: &[u8]) -> Vec<u8> {
    let theirs = String::from_utf8_lossy(theirs);
    match text(ours) {
        Some(ours) if 2 * theirs.matches("\r\n").count() > theirs.matches('\n').count() => {
            ours.replace('\n', "\r\n").into_bytes()
        }
        _ => ours.to_vec(),
    }
}

/// Returns `true` if each line of this file is a pattern for paths, so that any two versions can be merged.
pub(super) fn has_patterns(path: &str) -> bool {
    matches!(path, ".gitattributes" | ".gitignore" | ".ignore")
}

/// Merges the user's changes (`theirs`) with the handout's (`ours`). Returns `None` if they conflict.
pub(super) fn merged(path: &str, [base, theirs, ours]: [&[u8]; 3]) -> Option<Vec<u8>> {
    let texts = Versions { base: &text(base)?, theirs: &text(theirs)?, ours: &text(ours)? };
    let merged = if has_extension(path, "toml") {
        // A line merge can produce invalid TOML if both sides added the same key in different places.
        let is_valid = |merged: &String| merged.parse::<DocumentMut>().is_ok();
        texts.by_lines().filter(is_valid).or_else(|| texts.by_keys())
    } else if path == "Cargo.lock" {
        // Cargo refuses a lock file that lists a package twice.
        let is_valid = |merged: &String| {
            locked(merged).collect::<BTreeSet<_>>().len() == locked(merged).count()
        };
        texts.by_lines().filter(is_valid).or_else(|| Some(texts.by_packages()))
    } else {
        texts.by_lines().or_else(|| has_patterns(path).then(|| texts.by_patterns()))
    };
    Some(with_line_ends_of(theirs, merged?.as_bytes()))
}

/// Decodes a file and normalizes its line endings to LF. Returns `None` if it is not UTF-8 text.
fn text(contents: &[u8]) -> Option<String> {
    let text = str::from_utf8(contents).ok().filter(|text| !text.contains('\0'))?;
    Some(text.replace("\r\n", "\n"))
}

#[derive(Clone, Copy)]
struct Versions<'a> {
    base: &'a str,
    theirs: &'a str,
    ours: &'a str,
}

impl Versions<'_> {
    fn by_lines(self) -> Option<String> {
        diffy::merge(self.base, self.theirs, self.ours).ok()
    }

    /// Returns our patterns, without those that the user deleted. The user's own come last, where they override ours.
    fn by_patterns(self) -> String {
        let has = |text: &str, line: &str| text.lines().any(|other| other == line);
        // Git skips a byte order mark only at the start of the file.
        let theirs = self.theirs.trim_prefix('\u{feff}');
        let ours = self.ours.lines().filter(|line| has(theirs, line) || !has(self.base, line));
        let own = theirs.lines().filter(|line| !has(self.base, line) && !has(self.ours, line));
        ours.chain(own).flat_map(|line| [line, "\n"]).collect()
    }

    /// Adds the packages that the user's lock file lacks. Cargo keeps their versions when it completes the file.
    fn by_packages(self) -> String {
        let present: Vec<_> = locked(self.theirs).collect();
        let ours = self.ours.split(PACKAGE).skip(1).zip(locked(self.ours));
        let new = ours.filter(|(_, package)| !present.contains(package));
        new.fold(self.theirs.to_owned(), |text, (entry, _)| text + PACKAGE + entry)
    }

    /// Merges a TOML file key by key. Unlike a line merge, this can combine changes to adjacent keys or to the same
    /// list, such as the workspace members.
    fn by_keys(self) -> Option<String> {
        let parse = |text: &str| text.parse::<DocumentMut>().ok();
        let mut merged = parse(self.theirs)?;
        let (base, ours) = (parse(self.base)?, parse(self.ours)?);
        merge_tables(base.as_table(), merged.as_table_mut(), ours.as_table())?;
        let merged = merged.to_string();
        // Removing or replacing a key also drops its comments, so reject the merge if one of the user's comments was
        // lost.
        comments(self.theirs)
            .all(|comment| merged.contains(comment) || self.base.contains(comment))
            .then_some(merged)
    }
}

const PACKAGE: &str = "\n[[package]]\n";

/// Identifies each package in a lock file by its name and the start of its version, which compatible versions share.
fn locked(lock: &str) -> impl Iterator<Item = String> {
    lock.split(PACKAGE).skip(1).map(|entry| {
        let mut lines = entry.lines();
        let (name, version) = (lines.next().unwrap_or_default(), lines.next().unwrap_or_default());
        let parts = if version.contains("\"0.") { 2 } else { 1 };
        [name].into_iter().chain(version.split('.').take(parts)).collect()
    })
}

/// Returns the comments in a TOML file.
pub(super) fn comments(text: &str) -> impl Iterator<Item = &str> {
    text.lines().filter_map(|line| Some(&line[line.find('#')?..]))
}

fn merge_tables(
    base: &dyn TableLike,
    theirs: &mut dyn TableLike,
    ours: &dyn TableLike,
) -> Option<()> {
    let keys: BTreeSet<&str> = base.iter().chain(ours.iter()).map(|(key, _)| key).collect();
    for key in keys {
        let (base, ours) = (base.get(key), ours.get(key));
        let present = meaning(theirs.get(key));
        if meaning(ours) == meaning(base) || meaning(ours) == present {
            continue;
        }
        match (base, theirs.get_mut(key), ours) {
            (Some(base), Some(theirs), Some(ours))
                if base.is_table_like() && ours.is_table_like() =>
            {
                merge_tables(
                    base.as_table_like()?,
                    theirs.as_table_like_mut()?,
                    ours.as_table_like()?,
                )?;
            }
            _ if present == meaning(base) => match ours {
                Some(ours) => drop(theirs.insert(key, ours.clone())),
                None => drop(theirs.remove(key)),
            },
            (Some(base), Some(theirs), Some(ours)) => {
                merge_names(base.as_array()?, theirs.as_array_mut()?, ours.as_array()?)?;
            }
            _ => return None,
        }
    }
    Some(())
}

/// Merges lists of strings as if they were sets. Finds the additions and removals that turn `base` into `ours`, and
/// applies them to `theirs`.
fn merge_names(base: &Array, theirs: &mut Array, ours: &Array) -> Option<()> {
    fn names(list: &Array) -> Option<Vec<&str>> {
        list.iter().map(|name| name.as_str()).collect()
    }
    let (base, ours) = (names(base)?, names(ours)?);
    theirs.retain(|item| {
        item.as_str().is_none_or(|item| ours.contains(&item) || !base.contains(&item))
    });
    for name in ours.into_iter().filter(|name| !base.contains(name)) {
        if !names(theirs)?.contains(&name) {
            theirs.push(name);
        }
    }
    Some(())
}

/// Returns an item's value, ignoring formatting and comments.
fn meaning(item: Option<&Item>) -> Option<toml::Value> {
    let value = item?.clone().into_value().ok()?;
    value.decorated("", "").to_string().parse().ok()
}
