//! Resolves paths by following modules and imports.
//!
//! Unlike the compiler, this module ignores blocks, visibility and `#[cfg]`. A path can therefore have several
//! meanings. The scan is certain that a path is forbidden only if every meaning is forbidden.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

use super::library::{is_listed, is_tracked};
use super::macros::Macros;
use super::rules::{Rule, Rules};
use super::{Source, facts};
use crate::forbidden::items_of;
use crate::outline::{Code, End, Fact, Item, Path, Scope, Usage, module_of};

/// A pseudo-module whose names are visible in every module. It holds the names from `extern crate` and from macros.
const EVERYWHERE: &str = "";

/// The limit on the total work of name resolution, in steps. It bounds the time needed to scan a hostile submission.
const MAX_STEPS: usize = 5_000_000;

/// The number of result bytes per step. Path resolution is charged for the size of its results, because they all stay
/// in memory. `MAX_STEPS` therefore limits memory use too.
const BYTES_PER_STEP: usize = 32;

/// The maximum number of segments kept in a resolved library path. No rule has a longer path. Without this limit, a
/// cyclic import such as `use log::log` would produce ever longer paths.
const LONGEST_RULE: usize = 6;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Meaning {
    /// The library item with this path.
    Library(String),
    /// The submission's module with this path.
    Module(String),
    /// The submission's type or trait with this path.
    Type(String),
    /// A variant or an associated item of one of the submission's types.
    Associated,
    /// The submission's function, constant or static with this path.
    Value(String),
    /// The library item with this path, or anything inside that item. The scan already reports the item's import, so it
    /// does not also report each use.
    Reported(String),
    /// An item whose import could not be resolved, so only its name is known. For example, the item may come from a
    /// crate that the scan has no rules for.
    Unresolved(String),
}

impl Meaning {
    /// Returns the path, if this is a library item.
    pub(super) fn in_library(&self) -> Option<&str> {
        match self {
            Meaning::Library(path) | Meaning::Reported(path) => Some(path),
            _ => None,
        }
    }

    pub(super) fn is_value(&self) -> bool {
        matches!(self, Meaning::Value(_))
    }

    fn bytes(&self) -> usize {
        match self {
            Meaning::Associated => 0,
            Meaning::Library(path)
            | Meaning::Module(path)
            | Meaning::Type(path)
            | Meaning::Value(path)
            | Meaning::Reported(path)
            | Meaning::Unresolved(path) => path.len(),
        }
    }
}

/// Returns the last segment of a path, such as `c` for `a::b::c`.
pub(super) fn last_name(path: &str) -> &str {
    path.rsplit_once("::").map_or(path, |(_, last)| last)
}

pub(super) type Meanings = BTreeSet<Meaning>;

#[derive(Default)]
struct Module {
    names: BTreeMap<String, Meanings>,
    /// The sources of this module's glob imports, such as `a::b` for `use a::b::*`. A source need not be a module.
    globs: Meanings,
    /// The names that shadow a glob-imported type or module throughout this module.
    hiding: BTreeSet<String>,
    /// `true` if a block in this module, such as a function body, has a glob import. Inside the block, that import
    /// takes precedence over the module's own names, so `hiding` cannot be relied on.
    has_glob_in_block: bool,
}

struct Import<'a> {
    module: &'a str,
    scope: &'a Scope,
    path: &'a Path,
}

pub(super) struct Names<'a> {
    rules: &'a Rules,
    modules: BTreeMap<String, Module>,
    /// The names of all items that the submission defines.
    pub(super) defined: BTreeSet<String>,
    /// The names of the types that the submission defines.
    pub(super) types: BTreeSet<String>,
    steps: Cell<usize>,
}

impl<'a> Names<'a> {
    pub(super) fn of(sources: &[Source], macros: &Macros, rules: &'a Rules) -> Names<'a> {
        let mut names = Names {
            rules,
            modules: BTreeMap::new(),
            defined: BTreeSet::new(),
            types: BTreeSet::new(),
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
            imports.iter().filter(|import| import.scope.in_block && import.path.end == End::Glob)
        {
            names.modules.entry(import.module.to_owned()).or_default().has_glob_in_block = true;
        }
        names.follow(&imports);
        // Mark the names whose imports could not be resolved. The check for mutable statics trusts names such as `Vec`
        // to mean plain data, but an unresolved import could bind such a name to any type.
        for import in &imports {
            names.mark_unresolved(import);
        }
        names.follow(&imports);
        names
    }

    fn follow(&mut self, imports: &[Import]) {
        // An import can depend on any other import, so iterate to a fixed point. The loop terminates because it never
        // removes a meaning.
        let mut has_grown = true;
        while has_grown && !self.is_exhausted() {
            has_grown = false;
            for import in imports {
                has_grown |= self.import(import);
            }
        }
    }

    fn mark_unresolved(&mut self, &Import { module, path, .. }: &Import) {
        let name = match &path.end {
            End::Nothing => path.last(),
            End::Renamed(alias) => alias,
            End::Glob | End::Variable => return,
        };
        if self.resolve(module, module == EVERYWHERE, path).iter().all(Meaning::is_value) {
            let names = &mut self.modules.entry(module.to_owned()).or_default().names;
            let meaning = Meaning::Unresolved(path.last().to_owned());
            names.entry(name.to_owned()).or_default().insert(meaning);
        }
    }

    /// Returns `true` if resolution has hit the step limit, so that meanings may be missing.
    pub(super) fn is_exhausted(&self) -> bool {
        self.steps.get() > MAX_STEPS
    }

    fn note<'f>(&mut self, fact: &'f Fact, macros: &Macros, imports: &mut Vec<Import<'f>>) {
        let scope = &*fact.scope;
        let home = if macros.enclose(scope) { EVERYWHERE } else { &scope.module };
        match &fact.code {
            Code::Path(path, Usage::Import) => {
                imports.push(Import { module: home, scope, path });
            }
            Code::Path(path, Usage::ExternCrate) => {
                imports.push(Import { module: EVERYWHERE, scope, path });
            }
            Code::Definition(name, item) => {
                let path = format!("{}::{name}", scope.module);
                let meaning = match item {
                    Item::Module { .. } => Meaning::Module(path),
                    Item::Type(_) => {
                        self.types.insert(name.clone());
                        Meaning::Type(path)
                    }
                    Item::Value | Item::Macro => Meaning::Value(path),
                };
                let home = self.modules.entry(home.to_owned()).or_default();
                if can_hide(scope) && !meaning.is_value() {
                    home.hiding.insert(name.clone());
                }
                home.names.entry(name.clone()).or_default().insert(meaning);
                self.defined.insert(name.clone());
            }
            _ => {}
        }
    }

    /// Resolves an import with the information gathered so far, and adds the result to its module. Returns `true` if
    /// that added any new meanings.
    fn import(&mut self, &Import { module, scope, path }: &Import) -> bool {
        let meanings = self.resolve(module, module == EVERYWHERE, path);
        let last = path.last().to_owned();
        let module = self.modules.entry(module.to_owned()).or_default();

        let is_reported = |meaning: &Meaning| match meaning {
            Meaning::Library(path) => {
                !matches!(self.rules.find(path).0, Rule::Allowed | Rule::Passage)
            }
            _ => false,
        };
        // Ignore a one-segment import if the scan reports the imported item. For example, in `use std::*; use fs;`, the
        // glob provides `std::fs`, and `use fs` must not shadow that item.
        let has_reported = meanings.iter().any(is_reported);
        if has_reported && path.names.len() == 1 && path.end == End::Nothing {
            return false;
        }
        // Only an imported type or module can shadow a glob-imported type. An imported function cannot. Treat an import
        // as a type only if the type still has its original name. Otherwise, a chain of renaming imports could disguise
        // a function as a type.
        let is_type = |meaning: &Meaning| match meaning {
            Meaning::Library(path) | Meaning::Type(path) => last_name(path) == last,
            Meaning::Module(_) => true,
            _ => false,
        };
        if path.end == End::Nothing
            && can_hide(scope)
            && !has_reported
            && meanings.iter().any(is_type)
        {
            module.hiding.insert(last.clone());
        }

        let known = match &path.end {
            End::Nothing => module.names.entry(last).or_default(),
            End::Renamed(alias) => module.names.entry(alias.clone()).or_default(),
            End::Glob => &mut module.globs,
            End::Variable => return false,
        };
        let before = known.len();
        known.extend(meanings.into_iter().map(|meaning| match &meaning {
            Meaning::Library(path) if is_reported(&meaning) => Meaning::Reported(path.clone()),
            _ => meaning,
        }));
        known.len() > before
    }

    /// Returns the items that `path` may refer to when it is written in `module`. The result is empty if `path` is a
    /// variable, or leads into a crate that the scan has no rules for.
    pub(super) fn resolve(&self, module: &str, in_macro: bool, path: &Path) -> Meanings {
        // A macro can be expanded in any module.
        let mut meanings: Meanings = if in_macro && !self.is_exhausted() {
            self.modules.keys().cloned().map(Meaning::Module).collect()
        } else {
            [Meaning::Module(module.to_owned())].into()
        };
        for (position, name) in path.names.iter().enumerate() {
            meanings = meanings.iter().flat_map(|owner| self.member(owner, name)).collect();
            // If `name` is a member of the previous segment, then `name` does not refer to a crate. For example,
            // `crate::raft` is a module and not the `raft` crate.
            let is_member = position > 0 && !in_macro && !meanings.is_empty();
            // A crate name can appear after the first segment too. In a macro's tokens, `return ::std::fs` is read as
            // the path `return::std::fs`.
            let is_own =
                is_member && meanings.iter().any(|meaning| matches!(meaning, Meaning::Module(_)));
            // These crates only re-export a module. The simulated `rand` needs no rule: it lacks the forbidden items.
            let library = match &**name {
                "crossbeam_channel" => "labrt::channel",
                "parking_lot" => "labrt::sync",
                name => name,
            };
            if !is_own && self.rules.has(library) {
                meanings.insert(Meaning::Library(library.to_owned()));
            }
            if !is_member && self.modules.contains_key(name) {
                meanings.insert(Meaning::Module(name.clone()));
            }
        }
        let bytes: usize = meanings.iter().map(Meaning::bytes).sum();
        self.steps.update(|steps| steps + bytes / BYTES_PER_STEP);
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
            (Meaning::Type(_), _) => Meaning::Associated,
            (Meaning::Value(_), _) => return Meanings::new(),
            (Meaning::Unresolved(_), _) => Meaning::Unresolved(name.to_owned()),
            _ => owner.clone(),
        };
        [meaning].into()
    }

    /// Looks up a name in a module and its glob imports.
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
            if module.hiding.contains(name) && !module.has_glob_in_block {
                continue;
            }
            for glob in &module.globs {
                match glob {
                    Meaning::Module(other) => open.push(other),
                    Meaning::Library(library) => {
                        let item = format!("{library}::{name}");
                        let is_allowed = || self.rules.find(library).0 == Rule::Allowed;
                        if self.rules.has(&item) || is_tracked(name) && is_allowed() {
                            found.insert(Meaning::Library(item));
                        }
                    }
                    Meaning::Reported(library)
                        if items_of(library).is_some_and(|items| is_listed(items, name)) =>
                    {
                        found.insert(glob.clone());
                    }
                    _ => {}
                }
            }
        }
        found
    }
}

/// Returns `true` if a name declared here is certain to be in scope throughout its module.
fn can_hide(scope: &Scope) -> bool {
    !scope.in_block && !scope.is_conditional
}
