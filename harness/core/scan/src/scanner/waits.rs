//! Finds the timed waits of `std::sync`. They wait in real time, during which the whole simulation stands still.
//!
//! They are methods, and the scan infers no types. A call is therefore reported if the submission uses the type that has
//! the method, unless the receiver is declared as one of labrt's channels.

use std::collections::{BTreeMap, BTreeSet};

use super::library::is_listed;
use super::names::{Meaning, Meanings};
use super::{Certainty, Kind, Objection, Program, Site};
use crate::outline::{Code, Owner, Place, Scope, Usage};

struct Waits {
    /// The type or module in `std::sync` that code must name to get a receiver for these methods.
    source: &'static str,
    owner: &'static str,
    methods: &'static str,
    advice: &'static str,
}

const WAITS: [Waits; 2] = [
    Waits {
        source: "mpsc",
        owner: "std::sync::mpsc::Receiver",
        methods: "recv_deadline recv_timeout",
        advice: "Use `labrt::channel`. The channels in std wait in real time, which stops the whole simulation.",
    },
    Waits {
        source: "Condvar",
        owner: "std::sync::Condvar",
        methods: "wait_timeout wait_timeout_ms wait_timeout_while",
        advice: "Use `labrt::sync::Condvar` and `wait_for`. The one in std waits in real time, which stops the whole \
                 simulation.",
    },
];

/// A field, or a variable together with its module and item.
type Key<'a> = (&'a Place, Option<(&'a str, &'a Option<Owner>)>);

pub(super) fn objections(program: &Program) -> Vec<Objection> {
    let mut objections = Vec::new();
    for Waits { source, owner, methods, advice } in WAITS {
        if !program.sites.iter().flat_map(Site::used_items).any(|item| is_from(source, item)) {
            continue;
        }
        let channels = labrt_channels(program);
        for site in &program.sites {
            if let Some(method) = method_at(program, site, &channels)
                && is_listed(methods, method)
            {
                let (file, line, what) =
                    (site.source.file, site.fact.line, format!("{owner}::{method}"));
                let objection = Objection::new(file, line, Kind::Foreign, &what, Certainty::Unsure);
                objections.push(Objection { advice, ..objection });
            }
        }
    }
    objections
}

/// Returns `true` for `std::sync::SOURCE` and its items, except the error types.
fn is_from(source: &str, item: &str) -> bool {
    let rest = item.strip_prefix("std::sync::");
    rest.is_some_and(|rest| rest.starts_with(source) && !rest.contains("Error"))
}

/// Returns the name of the method that a fact may call, unless that is known not to be one of std's.
fn method_at<'a>(program: &Program, site: &'a Site, channels: &BTreeSet<Key>) -> Option<&'a str> {
    let scope = &site.fact.scope;
    match &site.fact.code {
        Code::Member { name, receiver: Some(place), .. } => {
            (!channels.contains(&key(place, scope))).then_some(name)
        }
        Code::Path(path, usage) if !usage.is_import() && !is_labrt_channel(&site.meanings) => {
            // A single name is a variable or a function, except in a macro.
            let is_method = path.names.len() > 1 && !is_function(&site.meanings)
                || *usage != Usage::Other && !scope.macros.is_empty()
                || program.macros.enclose(scope);
            is_method.then(|| path.last())
        }
        _ => None,
    }
}

/// Returns the variables and fields of which every declaration names one of labrt's channels.
fn labrt_channels<'a>(program: &'a Program) -> BTreeSet<Key<'a>> {
    let mut places = BTreeMap::new();
    for Site { fact, .. } in &program.sites {
        if let Code::Binding(place, origin) = &fact.code {
            let meanings = origin.as_ref().map(|path| program.resolve(&fact.scope, path));
            *places.entry(key(place, &fact.scope)).or_insert(true) &=
                meanings.as_ref().is_some_and(is_labrt_channel);
        }
    }
    places.into_iter().filter_map(|(key, is_channel)| is_channel.then_some(key)).collect()
}

fn key<'a>(place: &'a Place, scope: &'a Scope) -> Key<'a> {
    (place, matches!(place, Place::Variable(_)).then_some((&scope.module, &scope.owner)))
}

fn is_labrt_channel(meanings: &Meanings) -> bool {
    let items = || meanings.iter().filter_map(Meaning::in_library);
    items().any(|item| item.starts_with("labrt::channel::"))
        && !items().any(|item| is_from("mpsc", item))
}

fn is_function(meanings: &Meanings) -> bool {
    !meanings.is_empty() && meanings.iter().all(Meaning::is_value)
}
