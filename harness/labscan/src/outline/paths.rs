//! Defines the scan's representation of a path, and flattens `use` trees into one path per import.

use proc_macro2::Ident;
use syn::{ItemExternCrate, PathArguments, UseTree};

use super::{Ability, Code, Collector};
use crate::syntax::{METAVARIABLE, name_of};

/// Paths are truncated to this many segments. Without a limit, a `use` tree could take quadratic memory.
pub(crate) const MAX_SEGMENTS: usize = 24;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Path {
    /// The names of the path's segments. There is always at least one.
    pub(crate) names: Vec<String>,
    pub(crate) end: End,
    /// The number of generic arguments, such as 2 for `Map::<K, V>::new`. Inside macros, it is always 0.
    pub(crate) arguments: usize,
}

/// The syntax that follows the last segment of a path.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum End {
    Nothing,
    /// The path is imported under this name, as in `path as name`.
    Renamed(String),
    /// The path is a glob import, as in `path::*`.
    Glob,
    /// The path continues with something that a macro fills in, as in `path::$item`.
    Variable,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Usage {
    Import,
    ExternCrate,
    Call,
    MacroCall,
    /// The `name` of a method call `x.name(..)` inside a macro. The macro could remove the dot and so turn `name` into
    /// a path. The scan therefore records `name` as a path.
    Method,
    Other,
}

impl Path {
    pub(crate) fn new(names: Vec<String>) -> Path {
        Path { names, end: End::Nothing, arguments: 0 }
    }

    pub(super) fn of(path: &syn::Path) -> Path {
        let segments = || path.segments.iter().take(MAX_SEGMENTS);
        let arguments = segments().find_map(|segment| match &segment.arguments {
            PathArguments::AngleBracketed(list) => Some(list.args.len()),
            _ => None,
        });
        let names = segments().map(|segment| name_of(&segment.ident)).collect();
        Path { arguments: arguments.unwrap_or(0), ..Path::new(names) }
    }

    pub(crate) fn last(&self) -> &str {
        &self.names[self.names.len() - 1]
    }
}

impl Usage {
    pub(crate) fn is_import(self) -> bool {
        matches!(self, Usage::Import | Usage::ExternCrate)
    }
}

impl Collector {
    /// Records a path. If it contains metavariables such as `$name`, the pieces between them are recorded separately.
    pub(super) fn path(&mut self, segments: &[&Ident], end: End, usage: Usage) {
        let mut rest = &segments[..segments.len().min(MAX_SEGMENTS)];
        while let Some(position) = rest.iter().position(|name| *name == METAVARIABLE) {
            let span = rest[position].span();
            // In a call such as `tracing::$level!(..)`, the metavariable can only be the name of a macro. So just
            // record that the code can call any macro. Ignore the module path, because the scan recognizes a forbidden
            // macro by its name alone.
            if usage == Usage::MacroCall && position + 1 == rest.len() {
                return self.add(span, Code::Ability(Ability::CallAnyMacro));
            }
            if segments.len() > 1 || usage.is_import() {
                self.add(span, Code::Ability(Ability::BuildPaths));
            }
            self.path(&rest[..position], End::Variable, Usage::Other);
            rest = &rest[position + 1..];
        }
        if let Some(last) = rest.last() {
            let names = rest.iter().copied().map(name_of).collect();
            self.add(last.span(), Code::Path(Path { names, end, arguments: 0 }, usage));
        }
    }

    pub(super) fn use_tree(&mut self, prefix: &[&Ident], tree: &UseTree, usage: Usage) {
        match tree {
            UseTree::Path(path) => self.use_tree(&joined(prefix, &path.ident), &path.tree, usage),
            UseTree::Name(name) => self.path(&joined(prefix, &name.ident), End::Nothing, usage),
            UseTree::Rename(alias) => {
                if alias.ident == METAVARIABLE || alias.rename == METAVARIABLE {
                    self.add(alias.rename.span(), Code::Ability(Ability::RenameItems));
                }
                self.path(&joined(prefix, &alias.ident), renamed(&alias.rename), usage);
            }
            UseTree::Glob(_) => self.path(prefix, End::Glob, usage),
            UseTree::Group(group) => {
                for branch in &group.items {
                    self.use_tree(prefix, branch, usage);
                }
            }
        }
    }

    pub(super) fn extern_crate(&mut self, item: &ItemExternCrate) {
        let end = item.rename.as_ref().map_or(End::Nothing, |(_, alias)| renamed(alias));
        self.path(&[&item.ident], end, Usage::ExternCrate);
    }
}

fn joined<'a>(prefix: &[&'a Ident], name: &'a Ident) -> Vec<&'a Ident> {
    let mut segments = prefix.to_vec();
    if (name != "self" || prefix.is_empty()) && prefix.len() < MAX_SEGMENTS {
        segments.push(name);
    }
    segments
}

fn renamed(alias: &Ident) -> End {
    if alias == METAVARIABLE { End::Variable } else { End::Renamed(name_of(alias)) }
}
