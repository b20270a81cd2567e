//! Finds the public items of the workspace, following re-exports across crates, and chooses a name for each.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, Result};
use rustdoc_types::{Attribute, Crate, Id, Item, ItemEnum, ItemSummary};

/// An item, and the crate to which its IDs refer.
#[derive(Clone, Copy)]
pub struct Definition<'a> {
    pub krate: &'a Crate,
    pub item: &'a Item,
}

/// A path by which other crates can import an item.
pub struct Export<'a> {
    pub path: String,
    pub is_documented: bool,
    /// `None` for an item from outside the workspace.
    pub definition: Option<Definition<'a>>,
}

/// Identifies an item across crates: the path of its definition, and its kind.
type Key<'a> = (&'a [String], u8);

fn key(summary: &ItemSummary) -> Key<'_> {
    (&summary.path, summary.kind as u8)
}

pub struct Api<'a> {
    pub crates: BTreeMap<&'a str, &'a Crate>,
    pub exports: Vec<Export<'a>>,
    definitions: BTreeMap<Key<'a>, Definition<'a>>,
    /// For each item that the generated code may name, the index of its preferred export.
    names: BTreeMap<Key<'a>, usize>,
}

impl<'a> Api<'a> {
    /// Collects the API of the `documented` crates. `earlier` is the code generated for earlier releases.
    pub fn new(crates: &'a [Crate], documented: &[String], earlier: &str) -> Result<Self> {
        let mut api = Api {
            crates: crates
                .iter()
                .map(|krate| (&*krate.paths[&krate.root].path[0], krate))
                .collect(),
            exports: Vec::new(),
            definitions: BTreeMap::new(),
            names: BTreeMap::new(),
        };
        for krate in crates {
            for (id, summary) in krate.paths.iter().filter(|(_, summary)| summary.crate_id == 0) {
                if let Some(item) = krate.index.get(id) {
                    api.definitions.insert(key(summary), Definition { krate, item });
                }
            }
        }
        for name in documented {
            api.crates.get(&**name).with_context(|| format!("no rustdoc JSON for `{name}`"))?;
        }
        for (name, krate) in api.crates.clone() {
            let root = Definition { krate, item: &krate.index[&krate.root] };
            api.export(name.to_owned(), documented.iter().any(|other| other == name), Some(root));
        }
        api.choose_names(earlier);
        Ok(api)
    }

    fn export(&mut self, path: String, is_documented: bool, definition: Option<Definition<'a>>) {
        if let Some(definition) = definition {
            self.export_contents(&path, is_documented, definition);
        }
        self.exports.push(Export { path, is_documented, definition });
    }

    fn export_contents(&mut self, path: &str, is_documented: bool, parent: Definition<'a>) {
        let Definition { krate, item } = parent;
        let ItemEnum::Module(module) = &item.inner else { return };
        for item in module.items.iter().map(|id| &krate.index[id]) {
            let is_documented = is_documented && !is_hidden(item);
            match (&item.inner, &item.name) {
                (ItemEnum::Use(import), _) => {
                    let target = import.id.and_then(|id| self.definition(krate, id));
                    if !import.is_glob {
                        let is_shown = !target.is_some_and(|target| is_hidden(target.item));
                        let path = format!("{path}::{}", import.name);
                        self.export(path, is_documented && is_shown, target);
                    } else if let Some(target) = target {
                        self.export_contents(path, is_documented, target);
                    }
                }
                (ItemEnum::Module(private), _) if private.is_stripped => {}
                (_, Some(name)) => {
                    let definition = Definition { krate, item };
                    self.export(format!("{path}::{name}"), is_documented, Some(definition));
                }
                (_, None) => {}
            }
        }
    }

    /// Prefers a documented path, then one in the defining crate, then the one that earlier releases chose, then a short one.
    ///
    /// An undocumented path qualifies only if an earlier release imports it. Using any other would commit later releases
    /// to an internal name.
    fn choose_names(&mut self, earlier: &str) {
        let imported: BTreeSet<&str> = earlier
            .lines()
            .filter_map(|line| line.split_once("= { use ")?.1.strip_suffix("; };"))
            .collect();
        let chosen: BTreeSet<&str> = earlier
            .lines()
            .filter_map(|line| line.strip_prefix("/* ")?.split_once(": Send */"))
            .map(|(path, _)| path)
            .collect();
        let mut candidates = Vec::new();
        for (index, Export { path, is_documented, definition }) in self.exports.iter().enumerate() {
            let Some(Definition { krate, item }) = *definition else { continue };
            let Some(summary) = krate.paths.get(&item.id) else { continue };
            if *is_documented || imported.contains(&**path) {
                let is_elsewhere = path.split("::").next() != Some(&summary.path[0]);
                let (is_new, length) = (!chosen.contains(&**path), path.matches("::").count());
                let rank = (!is_documented, is_elsewhere, is_new, length, path);
                candidates.push((rank, key(summary), index));
            }
        }
        candidates.sort_unstable();
        for (_, key, index) in candidates {
            self.names.entry(key).or_insert(index);
        }
    }

    /// Returns the definition of a workspace item, which may be in another crate.
    pub fn definition(&self, krate: &'a Crate, id: Id) -> Option<Definition<'a>> {
        self.definitions.get(&key(krate.paths.get(&id)?)).copied()
    }

    /// Returns the preferred export of a workspace item, if the generated code may name it.
    pub fn preferred(&self, krate: &'a Crate, id: Id) -> Option<&Export<'a>> {
        Some(&self.exports[*self.names.get(&key(krate.paths.get(&id)?))?])
    }
}

pub fn is_hidden(item: &Item) -> bool {
    item.attrs.contains(&Attribute::Other("#[doc(hidden)]".to_owned()))
}

/// Returns the public path of an item from outside the workspace.
///
/// Rustdoc gives the path of the definition, which usually passes through private modules. If the result is wrong for
/// a new item, the generated code fails to compile, and the item needs a rule here.
pub fn foreign_path(definition: &[String]) -> String {
    let segments: Vec<&str> = definition.iter().map(String::as_str).collect();
    match segments[..] {
        ["core", "sync", "atomic", name] => format!("std::sync::atomic::{name}"),
        ["core" | "alloc" | "std", module, .., name] => format!("std::{module}::{name}"),
        ["serde_core", module, .., name] => format!("serde::{module}::{name}"),
        ["rand", "distr", "uniform", .., name] => format!("rand::distr::uniform::{name}"),
        ["rand", module @ ("distr" | "rngs"), .., name] => format!("rand::{module}::{name}"),
        ["rand_core", .., name] => format!("rand::rand_core::{name}"),
        [library, .., name] => format!("{library}::{name}"),
        _ => segments.concat(),
    }
}
