//! Finds uses of std's randomly keyed hashers. Using them costs no points. However, the seed controls their keys only
//! on Linux and on x86-64 Windows with MSVC, so a failure may not be reproducible on other systems.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use super::Program;
use crate::outline::{Code, Path};

/// The uses of std's `HashMap`, `HashSet` and `RandomState`, as a map from type name to files and line numbers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HashOrder(BTreeMap<&'static str, BTreeSet<(String, usize)>>);

impl HashOrder {
    pub(super) fn of(program: &Program) -> HashOrder {
        let mut found = HashOrder::default();
        for site in program.sites.iter().filter(|site| site.is_compiled()) {
            let Code::Path(path, _) = &site.fact.code else { continue };
            if site.used_items().any(|item| item.starts_with("labrt::collections::")) {
                continue;
            }
            for name in site.used_items().filter_map(|item| random_type(item, path)) {
                found
                    .0
                    .entry(name)
                    .or_default()
                    .insert((site.source.file.to_owned(), site.fact.line));
            }
        }
        found
    }

    pub fn merge(&mut self, other: HashOrder) {
        for (name, lines) in other.0 {
            self.0.entry(name).or_default().extend(lines);
        }
    }

    /// Returns a note that advises the student to replace std's randomly keyed types, with one line for each type
    /// used. Returns `None` if the code uses none of them.
    pub fn note(&self) -> Option<String> {
        let mut note =
            "note: where the seed cannot decide std's hash order, as on macOS and some Windows \
                        systems, a failure may not be reproducible. This costs no points."
                .to_owned();
        for (name, lines) in &self.0 {
            let (file, line) = lines.first()?;
            let _ = write!(note, "\n  {file}:{line}");
            if lines.len() > 1 {
                let _ = write!(note, " and {} more", lines.len() - 1);
            }
            // Not `labrt::collections`, which lacks `from`, and whose order depends on the processor.
            let replacement = match *name {
                "HashMap" => "`BTreeMap` (keys need `Ord`)",
                "HashSet" => "`BTreeSet` (elements need `Ord`)",
                _ => "`rand`, or with a `BTreeMap` or `BTreeSet`",
            };
            let _ = write!(note, ": replace `{name}` with {replacement}");
        }
        (!self.0.is_empty()).then_some(note)
    }

    /// Returns the note for a tool that does not link labrt, and so assumes that labrt finds the keys on every system
    /// where it searches for them.
    pub fn local_note(&self) -> String {
        self.note_unless(cfg!(any(
            target_os = "linux",
            all(target_env = "msvc", target_arch = "x86_64")
        )))
    }

    /// Returns the note to print on a student's machine. It is empty if the seed controls the hash keys.
    pub fn note_unless(&self, is_seeded: bool) -> String {
        self.note().filter(|_| !is_seeded).map_or_default(|note| note + "\n")
    }
}

/// If `item` is a std type with a randomly keyed hasher, returns the type's name. A function that creates such a type
/// counts too. `item` is the resolved path, and `path` is the path as written in the source.
fn random_type(item: &str, path: &Path) -> Option<&'static str> {
    let item = item.strip_prefix("std::collections::").or(item.strip_prefix("std::hash::"))?;
    let mut names = item.split("::").skip_while(|name| name.starts_with("hash_"));
    let (name, parameters) = match names.next()? {
        "RandomState" => return Some("RandomState"),
        "HashMap" => ("HashMap", 2),
        "HashSet" => ("HashSet", 1),
        _ => return None,
    };
    let is_random = match names.next() {
        // An extra type argument specifies the hasher.
        None => path.arguments <= parameters,
        Some("new" | "with_capacity" | "from") => true,
        // Any other function, such as `default`, works with any hasher. The call selects the random hasher only if it
        // gives type arguments and omits the hasher. With no type arguments, the hasher is inferred from elsewhere.
        Some(_) => path.arguments == parameters,
    };
    is_random.then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Files;
    use crate::scanner::report;

    fn scan(text: &str) -> HashOrder {
        let report = report(&Files::from([("raft/src/lib.rs".to_owned(), text.into())]), &[]);
        assert_eq!(report.objections, [], "{text}");
        report.hash_order
    }

    #[test]
    fn only_random_keys_are_noted() {
        for (text, expected) in [
            ("use std::collections::HashMap; struct S(HashMap<u8, u8>);", "HashMap"),
            ("use std::collections::*; fn f() { HashSet::new() }", "HashSet"),
            (
                "use std::collections::hash_map::HashMap as M; fn f() { vec![M::from(x)] }",
                "HashMap",
            ),
            ("use std::collections as c; fn f() { c::HashSet::<u8>::default() }", "HashSet"),
            ("fn f() { std::hash::RandomState::new().hash_one(0) }", "RandomState"),
            (
                "use std::collections::{hash_map::*, HashSet}; type S = HashSet<u8, RandomState>;",
                "RandomState",
            ),
            ("use std::collections::HashMap; type M = HashMap<u8, u8, Fixed>;", ""),
            (
                "use std::collections::HashSet; fn f() { (HashSet::with_hasher(h), HashSet::default()) }",
                "",
            ),
            ("use labrt::collections::*; fn f() { HashMap::new() }", ""),
            (
                "use std::collections::*; use labrt::collections::HashMap; fn f() { HashMap::new() }",
                "",
            ),
            ("use std::collections::{HashMap, hash_map::Entry}; fn f(e: Entry<u8, u8>) {}", ""),
            ("#[test] fn f() { std::collections::HashMap::new() }", ""),
        ] {
            assert_eq!(scan(text).0.into_keys().collect::<String>(), expected, "{text}");
        }
    }

    #[test]
    fn the_note_is_short_and_appears_only_where_the_seed_does_not_decide() {
        let found = scan(&"\ntype M = std::collections::HashMap<u8, u8>;".repeat(50));
        assert_eq!(found.note_unless(true), "");
        let note = found.note_unless(false);
        let line =
            "  raft/src/lib.rs:2 and 49 more: replace `HashMap` with `BTreeMap` (keys need `Ord`)";
        assert_eq!(note.lines().skip(1).collect::<Vec<_>>(), [line]);
        assert_eq!(HashOrder::default().note_unless(false), "");
    }
}
