//! Finds calls to the timed waits in `std::sync`. They wait in real time, which blocks the whole simulation.
//!
//! The waits are methods, and the scan does no type inference, so it cannot be sure which method a call refers to. It
//! reports a call if all of these hold:
//!
//! - The method has the name of a timed wait, such as `recv_timeout`.
//! - The submission's compiled code uses the std type that has this method.
//! - The receiver is not declared as a labrt channel.
//!
//! Such a finding is only a guess, so its message must not sound certain.

use std::collections::{BTreeMap, BTreeSet};

use super::library::is_listed;
use super::names::{Meaning, Meanings};
use super::{Certainty, Kind, Objection, Program, Site};
use crate::outline::{Code, Origin, Place, Usage};

struct Waits {
    /// The type or module in `std::sync` that provides `methods`. A submission cannot call those methods unless it
    /// mentions this type or module somewhere.
    source: &'static str,
    methods: &'static str,
    advice: &'static str,
}

const WAITS: [Waits; 2] = [
    Waits {
        source: "mpsc",
        methods: "recv_deadline recv_timeout",
        advice: "The channels in std wait in real time, which stops the whole simulation. If this is one, use \
                 `crossbeam_channel`.",
    },
    Waits {
        source: "Condvar",
        methods: "wait_timeout wait_timeout_ms wait_timeout_while",
        advice: "The `Condvar` in std waits in real time, which stops the whole simulation. If this is one, use \
                 `parking_lot::Condvar` and `wait_for`.",
    },
];

/// Identifies a field or a variable. Variables are local, so their key includes the file and the function's ID.
type Key<'a> = (&'a Place, Option<(&'a str, Option<usize>)>);

pub(super) fn objections(program: &Program) -> Vec<Objection> {
    let mut objections = Vec::new();
    for Waits { source, methods, advice } in WAITS {
        let compiled = program.sites.iter().filter(|site| site.is_compiled());
        if !compiled.flat_map(Site::used_items).any(|item| is_from(source, item)) {
            continue;
        }
        let channels = labrt_channels(program);
        for site in &program.sites {
            if let Some(method) = method_at(program, site, &channels)
                && is_listed(methods, method)
            {
                let (file, line) = (site.source.file, site.fact.line);
                let what = format!("{method} in a submission that uses std::sync::{source}");
                let objection = Objection::new(file, line, Kind::Foreign, &what, Certainty::Unsure);
                objections.push(Objection { advice, ..objection });
            }
        }
    }
    objections
}

/// Returns `true` if `item` is `std::sync::{source}` or an item inside it, other than an error type.
fn is_from(source: &str, item: &str) -> bool {
    let rest = item.strip_prefix("std::sync::");
    rest.is_some_and(|rest| rest.starts_with(source) && !rest.contains("Error"))
}

/// If the code at `site` could be a call to one of std's methods, returns the method's name. Returns `None` if the code
/// is not a method call, or if the method is known not to be std's.
fn method_at<'a>(program: &Program, site: &'a Site, channels: &BTreeSet<Key>) -> Option<&'a str> {
    match &site.fact.code {
        Code::Member { name, receiver: Some(place), .. } => {
            (!channels.contains(&key(place, site))).then_some(name)
        }
        Code::Path(path, usage) if !usage.is_import() && !is_labrt_channel(&site.meanings) => {
            // A path such as `Type::name` can refer to a method. A bare `name` is a variable or a function, except
            // inside a macro, which could turn it into a method call.
            let is_method = path.names.len() > 1 && !is_function(&site.meanings)
                || *usage != Usage::Method && program.macros.enclose(&site.fact.scope);
            is_method.then(|| path.last())
        }
        _ => None,
    }
}

/// Returns the variables and fields that are known to be labrt channels.
///
/// Several declarations can share a name, so all of them must qualify. A declaration qualifies if it names a labrt
/// channel type or constructor, or takes its value from a variable or field that is known to be such a channel.
fn labrt_channels<'a>(program: &'a Program) -> BTreeSet<Key<'a>> {
    let mut places = BTreeMap::new();
    let mut copies = Vec::new();
    for site in &program.sites {
        let Code::Binding(place, origin) = &site.fact.code else { continue };
        let is_channel = match &**origin {
            Origin::Path(path) => is_labrt_channel(&program.resolve(&site.fact.scope, path)),
            Origin::Copy(original) => {
                copies.push((key(place, site), key(original, site)));
                continue;
            }
        };
        *places.entry(key(place, site)).or_insert(true) &= is_channel;
    }
    // A variable or field that takes its value from another has the same type. Handle these cases last, because the
    // original may be a field that is declared further down.
    for (copy, original) in copies {
        let is_channel = places.get(&original) == Some(&true);
        *places.entry(copy).or_insert(true) &= is_channel;
    }
    places.into_iter().filter_map(|(key, is_channel)| is_channel.then_some(key)).collect()
}

fn key<'a>(place: &'a Place, site: &'a Site) -> Key<'a> {
    let function = (site.source.file, site.fact.scope.function);
    (place, matches!(place, Place::Variable(_)).then_some(function))
}

fn is_labrt_channel(meanings: &Meanings) -> bool {
    let items = || meanings.iter().filter_map(Meaning::in_library);
    items().any(|item| item.starts_with("labrt::channel::"))
        && !items().any(|item| is_from("mpsc", item))
}

fn is_function(meanings: &Meanings) -> bool {
    !meanings.is_empty() && meanings.iter().all(Meaning::is_value)
}
