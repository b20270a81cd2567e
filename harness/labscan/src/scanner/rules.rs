//! Looks up the path of a library item in the lists of allowed and forbidden items.

use std::collections::{BTreeMap, BTreeSet};

use crate::allowed::{self, ALLOWED};
use crate::forbidden::{FLAGGED, FORBIDDEN, HARNESS, MIXED_MODULES};
use crate::manifest::Lab;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Rule {
    /// The item is allowed, and so is everything inside it that has no separate rule.
    Allowed,
    /// The path is a crate or module that is not allowed as a whole, but may be named to reach its allowed items.
    Passage,
    Forbidden {
        is_module: bool,
        advice: &'static str,
    },
    /// A submission that uses the item keeps its points, but is flagged for manual review.
    Flagged {
        is_module: bool,
        advice: &'static str,
    },
    /// The item is not on any list.
    Unknown,
}

#[derive(Default)]
pub(super) struct Rules {
    by_path: BTreeMap<String, Rule>,
    /// The partly allowed modules (`Rule::Passage`) whose forbidden items are not listed. The scan knows only their
    /// allowed items. After a glob import from such a module, the scan could not recognize a use of a forbidden item.
    opaque: BTreeSet<String>,
    /// The names and methods that a manifest forbids wherever they appear.
    pub(super) words: BTreeSet<String>,
}

impl Rules {
    /// Returns the rules that apply to `file`, or the combined rules of all labs if `file` is `None`. `supplied` lists
    /// the lab crates that are not scanned. Those crates are treated as allowed libraries.
    pub(super) fn new(labs: &[Lab], file: Option<&str>, supplied: &[&str]) -> Rules {
        let mut rules = Rules::default();
        for (paths, advice) in FORBIDDEN {
            for path in paths.split_whitespace() {
                let rule = Rule::Forbidden { is_module: path.ends_with("::"), advice };
                rules.by_path.insert(path.trim_end_matches("::").to_owned(), rule);
            }
        }
        for (paths, advice) in FLAGGED {
            for path in paths.split_whitespace() {
                let rule = Rule::Flagged { is_module: path.ends_with("::"), advice };
                rules.by_path.insert(path.trim_end_matches("::").to_owned(), rule);
            }
        }
        // `core` performs no I/O, so all of it is allowed. It still needs a rule, because the scan resolves a path only
        // if the path's crate has a rule. The scan must resolve paths into `core` to recognize cells and atomics.
        rules.by_path.insert("core".to_owned(), Rule::Allowed);
        for name in supplied {
            rules.add_library(name, "self");
        }
        for (library, list) in allowed::allowed(labs, file) {
            rules.add_library(library, &list);
        }
        rules
    }

    fn add_library(&mut self, library: &str, list: &str) {
        let reserved = Rule::Forbidden { is_module: true, advice: HARNESS };
        self.by_path.insert(format!("{library}::harness"), reserved);
        self.words.extend(allowed::forbidden(list).map(str::to_owned));

        let is_opaque = !is_built_in(library) && !list.starts_with('*');
        self.add_passage(library, is_opaque);
        for item in list.split_whitespace().filter(|item| !item.starts_with(['-', '*'])) {
            let path =
                if item == "self" { library.to_owned() } else { format!("{library}::{item}") };
            for module in ancestors(&path).skip(1) {
                self.add_passage(module, is_opaque);
            }
            if MIXED_MODULES.contains(&&*path) {
                self.by_path.retain(|other, _| !ancestors(other).any(|module| module == path));
            }
            self.opaque.remove(&path);
            self.by_path.insert(path, Rule::Allowed);
        }
    }

    fn add_passage(&mut self, module: &str, is_opaque: bool) {
        match self.by_path.get(module) {
            Some(Rule::Allowed | Rule::Passage) => return,
            // This module is forbidden or flagged, but a lab allows one of its items. Add the module to `opaque`, so
            // that all its other items are forbidden.
            Some(Rule::Forbidden { .. } | Rule::Flagged { .. }) => {
                _ = self.opaque.insert(module.to_owned());
            }
            _ => self.opaque.extend(is_opaque.then(|| module.to_owned())),
        }
        self.by_path.insert(module.to_owned(), Rule::Passage);
    }

    /// Returns `true` if this exact path has a rule. Every known library has a rule for its bare crate name.
    pub(super) fn has(&self, path: &str) -> bool {
        self.by_path.contains_key(path)
    }

    pub(super) fn is_opaque(&self, module: &str) -> bool {
        self.opaque.contains(module)
    }

    /// Returns the rule for `path`, and the prefix of `path` that the rule applies to. The rule may be inherited from a
    /// parent module. For example, `std::fs::read` inherits the rule for the prefix `std::fs`.
    pub(super) fn find<'a>(&self, path: &'a str) -> (Rule, &'a str) {
        let mut item = path;
        for start in ancestors(path) {
            match self.by_path.get(start) {
                None => item = start,
                // A lab manifest lists every allowed item in this module. `path` is not listed, so it is forbidden.
                Some(Rule::Passage)
                    if start != path && (self.is_opaque(start) || !is_built_in(start)) =>
                {
                    let advice = "The lab does not allow this. `allowed` in its `lab.toml` lists what you may use.";
                    return (Rule::Forbidden { is_module: false, advice }, item);
                }
                Some(Rule::Passage) if start != path => break,
                Some(rule) => return (*rule, start),
            }
        }
        (Rule::Unknown, item)
    }
}

pub(super) fn is_built_in(path: &str) -> bool {
    ALLOWED.iter().any(|(library, _)| path.split("::").next() == Some(library))
}

/// Iterates over a path and its parents. For `a::b::c`, this yields `a::b::c`, `a::b` and `a`.
fn ancestors(path: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(path), |path| Some(path.rsplit_once("::")?.0))
}
