//! Tracks the macros that a submission defines. The scan does not expand macros, so it can only estimate their effects.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::rules::is_built_in;
use super::{Source, facts};
use crate::outline::{Ability, CFG_SELECT, Code, End, Fact, Gate, Item, Path, Scope, Usage};
use crate::syntax::METAVARIABLE;

/// The maximum number of modules that `Macros::expansions` lists for one macro. The limit bounds the time needed to
/// scan a hostile submission.
const MAX_EXPANSIONS: usize = 32;

#[derive(Debug, Default)]
pub(super) struct Macros {
    names: BTreeSet<String>,
    /// The aliases declared with `use .. as`.
    aliases: BTreeSet<String>,
    /// `true` if some macro names may be unknown to the scan. This happens when a metavariable supplies the name in a
    /// macro definition, or the alias in an import.
    has_unnamed: bool,
    abilities: BTreeSet<Ability>,
    /// Maps each macro's name to the modules that expand it, directly or through other macros. Code is ignored here if
    /// the grader does not compile it.
    expansions: BTreeMap<String, BTreeSet<Arc<str>>>,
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
        macros.follow_calls(sources);
        macros
    }

    fn follow_calls(&mut self, sources: &[Source]) {
        // Build the call graph of the macros. An alias from `use .. as` is treated as a macro that calls the original.
        let mut callees: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
        let mut open = Vec::new();
        for source in sources {
            for Fact { code, scope, .. } in source.facts.iter().filter(|fact| source.compiles(fact))
            {
                let Code::Path(path, usage) = code else { continue };
                let is_call = *usage == Usage::MacroCall
                    || self.can(Ability::CallAnyMacro) && self.enclose(scope);
                let caller = match &path.end {
                    // Skip library macros: `log::debug!` never refers to the submission's own `debug!` macro.
                    _ if path.names.len() > 1 && is_built_in(&path.names[0]) => continue,
                    End::Renamed(alias) => Some(alias.as_str()),
                    _ if is_call => scope.definition.as_deref(),
                    _ => continue,
                };
                match caller {
                    Some(caller) => _ = callees.entry(caller).or_default().insert(path.last()),
                    None => open.push((path.last(), &scope.module)),
                }
            }
        }
        while let Some((name, module)) = open.pop() {
            let modules = self.expansions.entry(name.to_owned()).or_default();
            if modules.len() < MAX_EXPANSIONS && modules.insert(Arc::clone(module)) {
                open.extend(callees.get(name).into_iter().flatten().map(|name| (*name, module)));
            }
        }
    }

    /// Returns the modules that expand the macro `name`. Only code that the grader compiles is considered.
    pub(super) fn expansions(&self, name: &str) -> impl Iterator<Item = &Arc<str>> {
        self.expansions.get(name).into_iter().flatten()
    }

    pub(super) fn can(&self, ability: Ability) -> bool {
        self.abilities.contains(&ability)
    }

    /// Returns `true` if one of the submission's macros could rearrange the tokens in `scope`. This is the case inside
    /// a macro definition, and inside the arguments of any macro that the submission may have defined.
    pub(super) fn enclose(&self, scope: &Scope) -> bool {
        scope.macros.iter().any(|name| &**name == "macro_rules" || self.may_include(name))
    }

    /// Returns `true` if `scope` is inside a macro call and is certain to remain test-only code. This requires that no
    /// enclosing macro can remove the code's `cfg` attribute.
    pub(super) fn keep_test_mark(&self, scope: &Scope) -> bool {
        let Gate::TestInMacros(count) = scope.gate else { return false };
        // If another library's macro is imported as `cfg_select`, it could compile any arm, whatever the condition.
        let is_impostor = |name: &str| name == CFG_SELECT && self.aliases.contains(name);
        !scope.macros[..count].iter().any(|name| self.may_include(name) || is_impostor(name))
    }

    fn may_include(&self, name: &str) -> bool {
        let may_be_renamed =
            self.has_unnamed || name == METAVARIABLE || self.aliases.contains(name);
        self.names.contains(name) || may_be_renamed && !self.names.is_empty()
    }
}
