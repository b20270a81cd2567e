//! Decides whether a `static` can change. If it can, all servers in a cluster could communicate through it.

use std::collections::{BTreeMap, BTreeSet};

use super::library::{self, Contents};
use super::names::{Meaning, last_name};
use super::{Program, Site, facts};
use crate::outline::{Ability, Code, End, Item, Path, Scope, Static, TypeNames, Usage};

/// Maximum number of types examined for one `static`.
const MAX_TYPES: usize = 256;

pub(super) struct Statics<'a> {
    program: &'a Program<'a>,
    /// The definitions of the submission's types and aliases, keyed by path. A path can have several definitions, in
    /// different blocks or under different `cfg` conditions.
    types: BTreeMap<String, Vec<(&'a Scope, &'a TypeNames)>>,
    /// `true` if the submission reads environment variables or arguments anywhere. Any `OnceLock` might then be a
    /// harmless cache for a debug flag. The scan does not track values, so it cannot tell what a `OnceLock` holds.
    ///
    /// This is `true` even if the reading code is probably not compiled. Students often remove the last call to a
    /// logging macro, but leave behind the `static` that holds the debug flag.
    pub(super) may_be_settings: bool,
}

/// The state of the search through one `static`'s types.
#[derive(Default)]
struct Search {
    /// The results so far for the submission's types, keyed by path. A type counts as `Plain` while it is being
    /// examined, so that a recursive reference does not affect its result.
    known: BTreeMap<String, Contents>,
    steps: usize,
}

impl<'a> Statics<'a> {
    pub(super) fn of(program: &'a Program) -> Statics<'a> {
        let mut types: BTreeMap<String, Vec<_>> = BTreeMap::new();
        for fact in facts(program.sources) {
            if let Code::Definition(name, Item::Type(contents)) = &fact.code {
                let path = format!("{}::{name}", fact.scope.module);
                types.entry(path).or_default().push((&*fact.scope, contents));
            }
        }
        Statics { program, types, may_be_settings: program.sites.iter().any(reads_environment) }
    }

    pub(super) fn judge(&self, declaration: &Static, scope: &Scope) -> Contents {
        if declaration.is_mut {
            return Contents::Mutable;
        }
        let contents = self.contents(scope, &declaration.types, &mut Search::default());
        // Macros make the result uncertain in two ways. An enclosing macro may give the word `static` another meaning.
        // A macro may also define a mutable type that has the same name as a plain data type.
        let is_opaque = !scope.macros.is_empty()
            || self.program.macros.can(Ability::DefineTypes) && !declaration.has_literal_value;
        if is_opaque { contents.max(Contents::Unknown) } else { contents }
    }

    fn contents(&self, scope: &Scope, types: &TypeNames, search: &mut Search) -> Contents {
        let mut worst = if types.has_opaque { Contents::Unknown } else { Contents::Plain };
        for path in &types.paths {
            search.steps += 1;
            if search.steps > MAX_TYPES || self.program.names.is_exhausted() {
                return worst.max(Contents::Unknown);
            }
            worst = worst.max(self.of_path(scope, path, search));
        }
        worst
    }

    fn of_path(&self, scope: &Scope, path: &Path, search: &mut Search) -> Contents {
        let meanings = self.program.resolve(scope, path);
        let is_own = |name: &str| {
            meanings
                .iter()
                .any(|other| matches!(other, Meaning::Type(own) if last_name(own) == name))
        };
        let mut possible = BTreeSet::new();
        for meaning in &meanings {
            match meaning {
                Meaning::Type(own) => _ = possible.insert(self.of_own(own, search)),
                Meaning::Library(item) | Meaning::Reported(item) => {
                    // A path can resolve to both the submission's own type and a library item: with a local `mod log`,
                    // `log::Entry` also resolves to the `log` crate. Do not count that item as an unknown type.
                    let name = last_name(item);
                    let unknown = (!is_own(name)).then_some(Contents::Unknown);
                    possible.extend(library::contents(name).or(unknown));
                }
                Meaning::Unresolved(name) => _ = possible.insert(self.of_unresolved(name)),
                Meaning::Associated => _ = possible.insert(Contents::Unknown),
                Meaning::Module(_) | Meaning::Value(_) => {}
            }
        }
        agreement(&possible).unwrap_or_else(|| self.of_unresolved(path.last()))
    }

    fn of_own(&self, path: &str, search: &mut Search) -> Contents {
        if let Some(known) = search.known.get(path) {
            return *known;
        }
        let definitions = &self.types[path];
        search.steps += definitions.len();
        if search.steps > MAX_TYPES {
            return Contents::Unknown;
        }
        search.known.insert(path.to_owned(), Contents::Plain);
        let possible = definitions.iter().map(|(scope, types)| self.contents(scope, types, search));
        let contents = agreement(&possible.collect()).unwrap_or(Contents::Unknown);
        search.known.insert(path.to_owned(), contents);
        contents
    }

    /// Classifies a type by its name alone. This is for types from the prelude, or from a crate that the scan has no
    /// rules for.
    ///
    /// Returns `Unknown` if the submission also defines a type with this name. The name may refer to that type, because
    /// the scan can lose track of the submission's modules, for example with `#[path]`.
    fn of_unresolved(&self, name: &str) -> Contents {
        let contents = library::contents(name).filter(|_| !self.program.names.types.contains(name));
        contents.unwrap_or(Contents::Unknown)
    }
}

fn reads_environment(site: &Site) -> bool {
    let Code::Path(path, usage) = &site.fact.code else { return false };
    let is_macro = *usage == Usage::MacroCall || matches!(path.end, End::Renamed(_));
    let is_reader =
        |item: &str| item.starts_with("std::env::var") || item.starts_with("std::env::args");
    is_macro && path.last() == "option_env" || site.used_items().any(is_reader)
}

/// Returns the least severe of an ambiguous type's possible classifications. If the classifications differ, returns
/// `Unknown` in place of `Plain`. Returns `None` if the set is empty.
fn agreement(possible: &BTreeSet<Contents>) -> Option<Contents> {
    let least = *possible.first()?;
    Some(if possible.len() == 1 { least } else { least.max(Contents::Unknown) })
}
