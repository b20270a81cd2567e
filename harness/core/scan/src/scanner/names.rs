//! Follows modules and imports, to find out what a path may stand for.
//!
//! Unlike the compiler, this ignores blocks, visibility and `#[cfg]`. So a path can have several meanings, and the scan
//! is sure of a path only if all of them are forbidden.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

use super::macros::Macros;
use super::rules::{Rule, Rules};
use super::{Source, facts};
use crate::outline::{Code, End, Fact, Item, Path, Usage, module_of};

/// A module whose names all others see. It has those of `extern crate` and of macros.
const EVERYWHERE: &str = "";

/// Bounds the time that a hostile submission can take.
const MAX_STEPS: usize = 5_000_000;

/// No rule has a path of more names. The limit ends cycles, as in `use log::log`.
const LONGEST_RULE: usize = 6;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Meaning {
    /// The item of a library with this path.
    Library(String),
    /// The module of the submission with this path.
    Module(String),
    /// A type of the submission or anything in it, or an item that is reported where it is imported.
    Settled,
    /// A function or constant of the submission.
    Value,
}

pub(super) type Meanings = BTreeSet<Meaning>;

#[derive(Default)]
struct Module {
    names: BTreeMap<String, Meanings>,
    /// What it imports with `*`.
    globs: Meanings,
    /// The names that hide, in the whole module, a type or module that `*` imports.
    hiding: BTreeSet<String>,
    /// `true` if a block imports with `*`, which in turn hides the names of the module.
    has_glob_in_block: bool,
}

struct Import<'a> {
    module: &'a str,
    in_block: bool,
    path: &'a Path,
}

pub(super) struct Names<'a> {
    rules: &'a Rules,
    modules: BTreeMap<String, Module>,
    /// The names of all items that the submission defines.
    pub(super) defined: BTreeSet<String>,
    /// `true` if `#[cfg]` may remove any definition, so that none is sure to hide another.
    is_conditional: bool,
    steps: Cell<usize>,
}

impl<'a> Names<'a> {
    pub(super) fn of(sources: &[Source], macros: &Macros, rules: &'a Rules) -> Names<'a> {
        let mut names = Names {
            rules,
            modules: BTreeMap::new(),
            defined: BTreeSet::new(),
            is_conditional: false,
            steps: Cell::new(0),
        };
        let mut imports = Vec::new();
        for source in sources {
            names.modules.entry(module_of(source.file)).or_default();
        }
        for fact in facts(sources) {
            names.note(fact, macros, &mut imports);
        }
        for import in
            imports.iter().filter(|import| import.in_block && import.path.end == End::Glob)
        {
            names.modules.entry(import.module.to_owned()).or_default().has_glob_in_block = true;
        }
        // An import can depend on any other. Meanings are only added, so this ends.
        let mut has_grown = true;
        while has_grown && !names.is_exhausted() {
            has_grown = false;
            for import in &imports {
                has_grown |= names.import(import);
            }
        }
        names
    }

    /// Returns `true` if it has given up, so that meanings may be missing.
    pub(super) fn is_exhausted(&self) -> bool {
        self.steps.get() > MAX_STEPS
    }

    fn note<'f>(&mut self, fact: &'f Fact, macros: &Macros, imports: &mut Vec<Import<'f>>) {
        let in_block = fact.scope.in_block;
        let home = if macros.enclose(&fact.scope) { EVERYWHERE } else { &fact.scope.module };
        match &fact.code {
            Code::Conditional => self.is_conditional = true,
            Code::Path(path, Usage::Import) => {
                imports.push(Import { module: home, in_block, path });
            }
            Code::Path(path, Usage::ExternCrate) => {
                imports.push(Import { module: EVERYWHERE, in_block, path });
            }
            Code::Definition(name, item) => {
                let meaning = match item {
                    Item::Module { .. } => {
                        Meaning::Module(format!("{}::{name}", fact.scope.module))
                    }
                    Item::Type(_) => Meaning::Settled,
                    Item::Value | Item::Macro => Meaning::Value,
                };
                let home = self.modules.entry(home.to_owned()).or_default();
                if !in_block && meaning != Meaning::Value {
                    home.hiding.insert(name.clone());
                }
                home.names.entry(name.clone()).or_default().insert(meaning);
                self.defined.insert(name.clone());
            }
            _ => {}
        }
    }

    /// Adds what is known of an import by now. Returns `true` if any of it is new.
    fn import(&mut self, &Import { module, in_block, path }: &Import) -> bool {
        let meanings = self.resolve(module, module == EVERYWHERE, path);
        let last = path.last().to_owned();
        let module = self.modules.entry(module.to_owned()).or_default();

        let is_reported = |meaning: &Meaning| match meaning {
            Meaning::Library(path) => {
                !matches!(self.rules.find(path).0, Rule::Allowed | Rule::Passage)
            }
            _ => false,
        };
        // In `use std::*; use fs;`, the second import must not hide what it imports.
        let has_reported = meanings.iter().any(is_reported);
        if has_reported && path.names.len() == 1 && path.end == End::Nothing {
            return false;
        }
        // A function hides no type, and a chain of imports could give it the name of one.
        let is_type = |meaning: &Meaning| match meaning {
            Meaning::Library(path) => path.rsplit("::").next() == Some(&last),
            Meaning::Module(_) => true,
            Meaning::Settled | Meaning::Value => false,
        };
        if path.end == End::Nothing && !in_block && !has_reported && meanings.iter().any(is_type) {
            module.hiding.insert(last.clone());
        }

        let known = match &path.end {
            End::Nothing => module.names.entry(last).or_default(),
            End::Renamed(alias) => module.names.entry(alias.clone()).or_default(),
            End::Glob => &mut module.globs,
            End::Variable => return false,
        };
        let before = known.len();
        known.extend(
            meanings
                .into_iter()
                .map(|meaning| if is_reported(&meaning) { Meaning::Settled } else { meaning }),
        );
        known.len() > before
    }

    /// Returns what a path may stand for. That is nothing for a variable, or for a crate without rules.
    pub(super) fn resolve(&self, module: &str, in_macro: bool, path: &Path) -> Meanings {
        // A macro can be expanded in any module.
        let mut meanings: Meanings = if in_macro && !self.is_exhausted() {
            self.modules.keys().cloned().map(Meaning::Module).collect()
        } else {
            [Meaning::Module(module.to_owned())].into()
        };
        for name in &path.names {
            meanings = meanings.iter().flat_map(|owner| self.member(owner, name)).collect();
            // A crate can begin at any name: in a macro's `return ::std::fs`, the keyword looks like a module.
            if self.rules.has(name) {
                meanings.insert(Meaning::Library(name.clone()));
            }
            if self.modules.contains_key(name) {
                meanings.insert(Meaning::Module(name.clone()));
            }
        }
        meanings
    }

    /// Returns the meanings of `owner::name`.
    fn member(&self, owner: &Meaning, name: &str) -> Meanings {
        self.steps.update(|steps| steps + 1);
        let part = |module: &str, end: Option<usize>| {
            Meaning::Module(module[..end.unwrap_or(module.len())].to_owned())
        };
        let meaning = match (owner, name) {
            (Meaning::Module(module), "crate") => part(module, module.find("::")),
            (Meaning::Module(module), "super") => part(module, module.rfind("::")),
            (Meaning::Module(module), _) if name != "self" => return self.look_up(module, name),
            (Meaning::Library(path), _) if path.split("::").count() < LONGEST_RULE => {
                Meaning::Library(format!("{path}::{name}"))
            }
            (Meaning::Value, _) => return Meanings::new(),
            _ => owner.clone(),
        };
        [meaning].into()
    }

    /// Looks for a name in a module, and in all that it imports with `*`.
    fn look_up(&self, start: &str, name: &str) -> Meanings {
        let mut found = Meanings::new();
        let mut open = vec![start, EVERYWHERE];
        let mut seen = BTreeSet::new();
        while let Some(path) = open.pop().filter(|_| !self.is_exhausted()) {
            let Some(module) = self.modules.get(path).filter(|_| seen.insert(path)) else {
                continue;
            };
            found.extend(module.names.get(name).into_iter().flatten().cloned());
            self.steps.update(|steps| steps + found.len() + module.globs.len());
            if module.hiding.contains(name) && !module.has_glob_in_block && !self.is_conditional {
                continue;
            }
            for glob in &module.globs {
                match glob {
                    Meaning::Module(other) => open.push(other),
                    Meaning::Library(library) => {
                        let item = format!("{library}::{name}");
                        found.extend(self.rules.has(&item).then_some(Meaning::Library(item)));
                    }
                    Meaning::Settled | Meaning::Value => {}
                }
            }
        }
        found
    }
}
