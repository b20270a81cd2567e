//! The macros that a submission defines. The scan does not expand them, so it only asks what they could do.

use std::collections::BTreeSet;

use super::graph::Graph;
use super::{Source, facts};
use crate::outline::{Ability, CFG_SELECT, Code, End, Gate, Item, Path, Scope};
use crate::syntax::METAVARIABLE;

#[derive(Debug, Default)]
pub(super) struct Macros {
    names: BTreeSet<String>,
    /// The names after `as` in imports.
    aliases: BTreeSet<String>,
    /// `true` if a macro defines or imports something under a name that only the compiler can tell.
    has_unnamed: bool,
    abilities: BTreeSet<Ability>,
}

impl Macros {
    pub(super) fn of(sources: &[Source]) -> Macros {
        let mut macros = Macros::default();
        for fact in facts(sources) {
            match &fact.code {
                Code::Definition(name, Item::Macro) => {
                    macros.has_unnamed |= name == METAVARIABLE;
                    macros.names.insert(name.clone());
                }
                Code::Path(Path { end: End::Renamed(alias), .. }, _) => {
                    macros.aliases.insert(alias.clone());
                }
                Code::Ability(Ability::RenameItems) => macros.has_unnamed = true,
                _ => {}
            }
        }
        for fact in facts(sources) {
            if let Code::Ability(ability) = fact.code
                && macros.enclose(&fact.scope)
            {
                macros.abilities.insert(ability);
            }
        }
        macros
    }

    pub(super) fn can(&self, ability: Ability) -> bool {
        self.abilities.contains(&ability)
    }

    /// Returns `true` in the body or the arguments of one of these macros, which can rearrange any tokens.
    pub(super) fn enclose(&self, scope: &Scope) -> bool {
        scope.macros.iter().any(|name| &**name == "macro_rules" || self.may_include(name))
    }

    /// Returns `true` for code in a macro that is marked as test-only, if none of these macros can remove the mark.
    pub(super) fn keep_test_mark(&self, scope: &Scope) -> bool {
        let Gate::TestInMacros(count) = scope.gate else { return false };
        // Another library's macro, imported under this name, would run any arm.
        let is_impostor = |name: &str| name == CFG_SELECT && self.aliases.contains(name);
        !scope.macros[..count].iter().any(|name| self.may_include(name) || is_impostor(name))
    }

    fn may_include(&self, name: &str) -> bool {
        let may_be_renamed =
            self.has_unnamed || name == METAVARIABLE || self.aliases.contains(name);
        self.names.contains(name) || may_be_renamed && !self.names.is_empty()
    }
}

/// Returns the names of the macros that no compiled code mentions, so that they are never expanded.
pub(super) fn unused(sources: &[Source]) -> BTreeSet<String> {
    let mut unused: BTreeSet<&str> =
        facts(sources).filter_map(|fact| fact.scope.definition.as_deref()).collect();
    // `None` stands for all code outside of macro definitions.
    let mut calls = Graph::default();
    for fact in facts(sources) {
        let Code::Path(path, usage) = &fact.code else { continue };
        // After `pub(crate) use name;`, a call still has that name.
        if usage.is_import() && path.end == End::Nothing {
            continue;
        }
        for name in path.names.iter().filter(|name| unused.contains(name.as_str())) {
            calls.add(fact.scope.definition.as_deref(), Some(name.as_str()));
        }
    }
    let used = calls.reachable([None]);
    unused.retain(|name| !used.contains(&Some(*name)));
    unused.into_iter().map(str::to_owned).collect()
}
