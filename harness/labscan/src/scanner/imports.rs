//! Determines which forbidden imports are actually used. Editors add imports automatically, and an unused one is
//! harmless.
//!
//! This analysis can miss a use, for example if a macro builds the path from pieces. To cover that case, a forbidden
//! import that seems unused is flagged for manual review.

use std::collections::BTreeSet;

use super::names::{Meaning, last_name};
use super::rules::{Rule, Rules, is_built_in};
use super::{Program, Site};
use crate::forbidden::{TRAIT_METHODS, items_of};
use crate::outline::{Code, End, Path, Usage};

/// Returns the forbidden items and modules that are used at these sites. Each is identified by the path prefix that
/// [`Rules::find`] returns for it.
pub(super) fn used(program: &Program, sites: &[Site], rules: &Rules) -> BTreeSet<String> {
    let mut used = BTreeSet::new();
    let mut variables = BTreeSet::new();
    for site in sites.iter().filter(|site| site.is_compiled()) {
        let scope = &site.fact.scope;
        let name = match &site.fact.code {
            Code::Variable(name) => {
                variables.insert((site.source.file, scope.function, name));
                continue;
            }
            Code::Member { name, .. } => name,
            Code::Path(path, usage) => {
                let is_variable = path.names.len() == 1
                    && path.names[0].starts_with(char::is_lowercase)
                    && variables.contains(&(site.source.file, scope.function, &path.names[0]));
                if !is_variable || *usage != Usage::Other {
                    used.extend(used_by_path(program, rules, site, path, *usage));
                }
                path.last()
            }
            _ => continue,
        };
        let traits = TRAIT_METHODS.iter().filter(|(_, method)| *method == name);
        used.extend(traits.map(|(module, _)| (*module).to_owned()));
    }
    used
}

fn used_by_path(
    program: &Program,
    rules: &Rules,
    site: &Site,
    path: &Path,
    usage: Usage,
) -> Vec<String> {
    let is_forbidden = |meaning: &Meaning| {
        meaning
            .in_library()
            .is_some_and(|item| matches!(rules.find(item).0, Rule::Forbidden { .. }))
    };
    if !site.meanings.iter().any(is_forbidden) {
        return Vec::new();
    }
    // A path inside a macro was resolved against every module, since the macro could be expanded anywhere. If only some
    // of the resulting meanings are forbidden, resolve it again in just the modules that actually expand the macro.
    let scope = &site.fact.scope;
    let in_macro = program.macros.enclose(scope);
    let resolve = |module: &str| program.names.resolve(module, false, path);
    let meanings = match &scope.definition {
        _ if !in_macro || site.meanings.iter().all(is_forbidden) => &site.meanings,
        Some(name) => {
            let expanded = program.macros.expansions(name).map(|module| resolve(module));
            &expanded.filter(|meanings| meanings.iter().all(is_forbidden)).flatten().collect()
        }
        None => &resolve(&scope.module),
    };

    let is_word = path.names.len() == 1
        && path.end == End::Nothing
        && path.last().starts_with(char::is_lowercase);
    let mut used = Vec::new();
    for item in meanings.iter().filter_map(Meaning::in_library) {
        let (Rule::Forbidden { is_module, .. }, what) = rules.find(item) else { continue };
        let is_use = match usage {
            Usage::Import | Usage::ExternCrate => works_unnamed(path, what),
            _ if !is_word => true,
            // A macro or method is unrelated to a forbidden item of the same name. For example, neither `write!` nor
            // `.write()` calls `std::fs::write`.
            Usage::MacroCall | Usage::Method => false,
            // The identifier is the forbidden module's own name, such as `fs`. That counts as a use only inside a
            // macro, which could extend it to a path such as `fs::write`.
            _ if is_module && last_name(item) == path.last() && item == what => in_macro,
            // Inside a macro, a bare identifier could be a field or a variable rather than the forbidden function. The
            // scan cannot tell which, so it does not count this as a use.
            Usage::Other if !scope.macros.is_empty() => false,
            // The identifier may name a function from a glob import of the forbidden module. Count it as a use, unless
            // the submission defines a function that shadows the imported one.
            _ if is_module && item == what => !meanings.iter().any(Meaning::is_value),
            Usage::Call | Usage::Other => true,
        };
        used.extend(is_use.then(|| what.to_owned()));
    }
    used
}

/// Returns `true` if the scan could miss a use of `import`. This can happen if the import brings unknown names or trait
/// methods into scope. `what` is the forbidden path from which it imports.
fn works_unnamed(import: &Path, what: &str) -> bool {
    let may_have_traits = what.ends_with("::harness") || !is_built_in(what);
    match import.end {
        End::Glob => items_of(what).is_none(),
        End::Variable => true,
        End::Nothing | End::Renamed(_) => {
            may_have_traits && import.last().starts_with(char::is_uppercase)
        }
    }
}
