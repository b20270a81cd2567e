//! Tells a `OnceLock` that caches a setting, such as a debug switch, from one through which servers share a value.
//!
//! The scan follows calls but not values, so it assumes a setting wherever the environment is within reach.

use std::collections::BTreeSet;

use super::graph::Graph;
use super::names::Meaning;
use super::{Program, Site};
use crate::outline::{Code, Input, Owner, Usage};

pub(super) struct Settings {
    reads_environment: bool,
    /// The paths of the statics that receive a value that cannot come from the environment.
    shared: BTreeSet<String>,
}

impl Settings {
    pub(super) fn of(program: &Program) -> Settings {
        let readers = program.sites.iter().filter(|site| reads_environment(site));
        let readers: Vec<_> = readers.map(|site| site.fact.scope.owner.clone()).collect();
        let reads_environment = !readers.is_empty();
        // The items that a macro generates have no owner, so calls to them cannot be followed.
        let readers: Option<Vec<Owner>> = readers.into_iter().collect();
        let shared = readers.filter(|_| reads_environment).map(|readers| shared(program, readers));
        Settings { reads_environment, shared: shared.unwrap_or_default() }
    }

    /// Returns `true` if the static with this path may hold nothing but a setting.
    pub(super) fn may_include(&self, path: &str) -> bool {
        self.reads_environment && !self.shared.contains(path)
    }
}

fn reads_environment(site: &Site) -> bool {
    let is_reader =
        |item: &str| item.starts_with("std::env::var") || item.starts_with("std::env::args");
    site.used_items().any(is_reader)
        || matches!(&site.fact.code, Code::Path(path, _) if path.last() == "option_env")
}

fn shared(program: &Program, readers: Vec<Owner>) -> BTreeSet<String> {
    let (mut callers, mut callees) = (Graph::default(), Graph::default());
    for site in &program.sites {
        let Some(owner) = &site.fact.scope.owner else { continue };
        for callee in callees_at(site) {
            callers.add(callee.clone(), owner.clone());
            callees.add(owner.clone(), callee);
        }
    }
    let informed = callers.reachable(readers);
    let called_by_informed: BTreeSet<&Owner> =
        informed.iter().flat_map(|owner| callees.successors(owner)).collect();

    let mut shared = BTreeSet::new();
    for Site { fact, .. } in program.sites.iter().filter(|site| site.is_compiled()) {
        let (Code::Store(target, input), Some(owner)) = (&fact.code, &fact.scope.owner) else {
            continue;
        };
        let may_be_setting = match input {
            Input::Initializer => true,
            Input::Parameters => called_by_informed.contains(owner),
            Input::Other => called_by_informed.contains(owner) || informed.contains(owner),
        };
        if may_be_setting {
            continue;
        }
        for meaning in program.resolve(&fact.scope, target) {
            if let Meaning::Value(path) = meaning {
                shared.insert(path);
            }
        }
    }
    shared
}

/// Returns the items of the submission that a fact may call or read.
fn callees_at(site: &Site) -> Vec<Owner> {
    let member = |name: &str| Owner::Member(name.into());
    match &site.fact.code {
        Code::Member { name, receiver: Some(_), .. } => vec![member(name)],
        Code::Path(path, usage) => {
            let is_member = matches!(usage, Usage::MacroCall | Usage::Method)
                || path.names[0] == "Self"
                || site.meanings.contains(&Meaning::Associated);
            let values = site.meanings.iter().filter_map(|meaning| match meaning {
                Meaning::Value(path) => Some(Owner::Value(path.as_str().into())),
                _ => None,
            });
            values.chain(is_member.then(|| member(path.last()))).collect()
        }
        _ => Vec::new(),
    }
}
