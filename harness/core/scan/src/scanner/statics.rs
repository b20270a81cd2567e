//! Decides whether a `static` can change. If so, all servers of a cluster can talk through it.

use std::collections::{BTreeMap, BTreeSet};

use super::macros::Macros;
use super::{Source, facts};
use crate::outline::{Ability, Code, End, Item, Scope, Static, TypeNames, Usage};

/// The types that can change behind a shared reference, besides the atomic ones. `LazyLock` is on neither list: it may
/// hold a table, or a random number that all servers then agree on.
const MUTABLE: &str =
    "Barrier Cell Condvar Mutex Once OnceCell OnceLock Persister Receiver RefCell RwLock Sender
    SyncSender UnsafeCell";

/// The types that are plain data if their parameters are.
const PLAIN: &str = "bool char str f32 f64 i8 i16 i32 i64 i128 isize u8 u16 u32 u64 u128 usize
    BTreeMap BTreeSet Box Cow Duration NonZero NonZeroU32 NonZeroU64 NonZeroUsize Option Range RangeInclusive Result
    String Vec VecDeque EntryId Level LevelFilter LogIndex ServerId Term Version";

/// The number of types that are followed for one `static`.
const MAX_TYPES: usize = 64;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Contents {
    Plain,
    Unknown,
    Mutable,
}

pub(super) struct Statics<'a> {
    macros: &'a Macros,
    /// The submission's types and aliases by name, with the contents of each definition.
    types: BTreeMap<&'a str, BTreeSet<TypeNames>>,
    /// The names that are used in files that read environment variables or arguments.
    possible_settings: BTreeSet<&'a str>,
}

impl<'a> Statics<'a> {
    pub(super) fn of(sources: &'a [Source], macros: &'a Macros) -> Statics<'a> {
        let mut types: BTreeMap<&str, BTreeSet<TypeNames>> = BTreeMap::new();
        for fact in facts(sources) {
            if let Code::Definition(name, Item::Type(contents)) = &fact.code {
                types.entry(name).or_default().insert(contents.clone());
            } else if let Code::Path(path, _) = &fact.code
                && let End::Renamed(alias) = &path.end
            {
                let names = [path.last().to_owned()].into();
                types.entry(alias).or_default().insert(TypeNames { names, has_opaque: false });
            }
        }
        Statics { macros, types, possible_settings: possible_settings(sources) }
    }

    pub(super) fn judge(&self, declaration: &Static, scope: &Scope) -> Contents {
        if declaration.is_mut {
            return Contents::Mutable;
        }
        let mut types = declaration.types.clone();
        // The usual way to read a debug switch once. It is flagged, like the same code with a `LazyLock`.
        if self.possible_settings.contains(&*declaration.name) && types.names.remove("OnceLock") {
            types.has_opaque = true;
        }
        // A macro can use the word for another declaration, or give a type the name of a plain one.
        types.has_opaque |= !scope.macros.is_empty()
            || self.macros.can(Ability::DefineTypes) && !declaration.has_literal_value;
        self.contents(&types, &mut Vec::new())
    }

    fn contents(&self, types: &TypeNames, seen: &mut Vec<String>) -> Contents {
        let mut worst = if types.has_opaque { Contents::Unknown } else { Contents::Plain };
        for name in &types.names {
            if seen.len() > MAX_TYPES {
                return worst.max(Contents::Unknown);
            }
            if seen.contains(name) {
                continue;
            }
            seen.push(name.clone());
            let own = self.types.get(&**name).into_iter().flatten().take(MAX_TYPES);
            let mut possible: BTreeSet<_> = own.map(|types| self.contents(types, seen)).collect();
            possible.extend(of_library(name));
            let is_decided = possible.len() == 1
                && self.types.get(&**name).is_none_or(|own| own.len() <= MAX_TYPES);
            worst =
                worst.max(possible.pop_first().filter(|_| is_decided).unwrap_or(Contents::Unknown));
        }
        worst
    }
}

fn of_library(name: &str) -> Option<Contents> {
    let is_in = |list: &str| list.split_whitespace().any(|listed| listed == name);
    if is_in(MUTABLE) || name.starts_with("Atomic") {
        Some(Contents::Mutable)
    } else if name == "LazyLock" {
        Some(Contents::Unknown)
    } else {
        is_in(PLAIN).then_some(Contents::Plain)
    }
}

fn possible_settings<'a>(sources: &'a [Source]) -> BTreeSet<&'a str> {
    let paths = |source: &'a Source| {
        source.facts.iter().filter_map(|fact| match &fact.code {
            Code::Path(path, usage) => Some((path.last(), *usage)),
            _ => None,
        })
    };
    let reads_setting = |path| {
        matches!(
            path,
            ("args" | "args_os" | "var" | "var_os" | "vars" | "vars_os", Usage::Call)
                | ("option_env", Usage::MacroCall)
        )
    };
    let readers = sources.iter().filter(|source| paths(source).any(reads_setting));
    readers.flat_map(paths).map(|(name, _)| name).collect()
}
