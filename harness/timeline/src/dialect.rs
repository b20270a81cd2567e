//! Parses the messages of any Raft implementation, as far as their field names are unambiguous.
//!
//! Students choose their own RPC and field names. A field is used if its name reveals its meaning, or if it is the only
//! field left that could have that meaning. Meanings are never guessed from values, because a buggy server sends wrong
//! values. Ambiguous fields are left unknown, so that no rule relies on them. If no field name shows whether a call
//! succeeded, that can still be inferred from the servers' behaviour: see [`outcomes`](crate::outcomes).

use serde_json::Value;

use crate::fields::{Entry, Fields, Method, is_yes, parse, plain};
use crate::model::Run;

/// The words that field names use for a Raft term.
const TERM: &[&str] = &["term", "epoch", "ballot", "generation"];

/// The words that field names use for a server. Such a word may be followed by `id`, as in `leader_id`, or by one of
/// the `TERM` words, as in `leader_term`.
const SERVER: &[&str] = &[
    "leader",
    "candidate",
    "follower",
    "voter",
    "sender",
    "server",
    "peer",
    "from",
    "to",
    "who",
    "origin",
    "src",
    "me",
    "my",
    "current",
    "cur",
    "reply",
];

/// The conventions that one run's messages follow.
pub(crate) struct Dialect {
    /// The Raft RPC that each of the run's methods implements.
    methods: Vec<Method>,
    /// `true` if log indexes start at 1, as in the paper, so that an empty log ends at 0.
    counts_from_one: bool,
}

impl Dialect {
    pub(crate) fn of(run: &Run) -> Dialect {
        let mut methods = Vec::new();
        let mut counts_from_one = true;
        for (number, name) in run.methods.iter().enumerate() {
            let first = run
                .calls
                .iter()
                .find(|call| call.method == number && call.from.max(call.to) < run.servers);
            let Some(text) = first.and_then(|call| run.contents.get(call.request.content?)) else {
                methods.push(Method::Other);
                continue;
            };
            let request = Leaves::of(text);
            // An extension's messages may have the same fields as a standard RPC. In a run with extensions, RPCs are
            // therefore identified only by their method names.
            let by_shape = if run.extensions.is_empty() { request.method() } else { Method::Other };
            let method = Method::named(name).unwrap_or(by_shape);
            methods.push(method);
            counts_from_one &= method == Method::Install
                || request.entry().is_none_or(|(index, term)| index == 0 || term > 0);
        }
        // If two methods look like the same Raft RPC, one of them may really be something else, such as a pre-vote or a
        // reply sent as a separate call. Classify both as `Method::Other`.
        let unique =
            |method: &Method| only(methods.iter().copied().filter(|other| other == method));
        let methods =
            methods.iter().map(|method| unique(method).unwrap_or(Method::Other)).collect();
        Dialect { methods, counts_from_one }
    }

    /// Parses the text of a request. Returns which Raft RPC the request is, and the fields that could be identified.
    /// `method` is an index into `self.methods`.
    pub(crate) fn request(&self, method: usize, text: &str) -> (Method, Fields) {
        let leaves = Leaves::of(text);
        let method = self.methods.get(method).copied().unwrap_or(Method::Other);
        let entry = leaves.entry().filter(|_| self.counts_from_one);
        // Some implementations use -1 as the last term of an empty log.
        let entry = entry
            .and_then(|(index, term)| Some((index.try_into().ok()?, term.try_into().unwrap_or(0))));
        let mut fields = Fields { term: leaves.term(), ..Fields::default() };
        match method {
            _ if fields.term.is_none() => return (Method::Other, fields),
            Method::Append => {
                fields.prev = entry;
                let list = only(leaves.0.iter().filter_map(|(_, value)| value.as_array()));
                fields.entries =
                    list.filter(|_| self.counts_from_one).and_then(|list| new_terms(entry, list));
                let commit = leaves.number(is_commit).filter(|_| self.counts_from_one);
                fields.commit = commit.and_then(|commit| commit.try_into().ok());
            }
            // A flag may mean that more chunks follow, so the snapshot counts as complete only if the request has no
            // flags other than `done: true`.
            Method::Install => {
                let is_whole = leaves.flags().all(|(name, is_set)| name == "done" && is_set);
                fields.snapshot = entry.filter(|_| is_whole);
            }
            Method::Vote => {
                let is_pre = |name: &str| mentions(name, &["pre", "trial"]);
                // A standard vote request has only numeric fields. A request with other fields may be a pre-vote, even
                // if it has no recognized pre-vote flag. Do not treat such a request as a real vote request.
                let is_plain = leaves.0.iter().all(|(_, value)| value.is_number());
                if !is_plain && leaves.flags().all(|(name, _)| !is_pre(name)) {
                    return (Method::Other, fields);
                }
                fields.last = entry;
                fields.pre = leaves.flags().any(|(name, is_set)| is_set && is_pre(name));
            }
            Method::Other => {}
        }
        (method, fields)
    }
}

/// Parses the text of a reply. `method` is the request's RPC, and `end` is the index at which the request's entries
/// end. `learned` is the call's outcome, if that outcome could be inferred from the servers' behaviour.
pub(crate) fn reply(method: Method, end: Option<u64>, text: &str, learned: Option<bool>) -> Fields {
    let leaves = Leaves::of(text);
    let outcome = leaves.outcome().or(learned);
    let mut fields = Fields { term: leaves.term(), ..Fields::default() };
    match method {
        Method::Vote => fields.granted = outcome,
        Method::Append => {
            // A follower may accept only some of the entries, and report how far it got. Such a reply does not
            // acknowledge the whole request, so its outcome is left unknown.
            let is_partial = leaves.0.iter().any(|(name, value)| {
                let is_reach = name == "index"
                    || (mentions(name, &["match", "last", "ack"]) && !mentions(name, TERM));
                is_reach
                    && value
                        .as_i64()
                        .is_some_and(|index| end.is_none_or(|end| index.cast_unsigned() < end))
            });
            fields.success = outcome.filter(|accepts| !(*accepts && is_partial));
        }
        Method::Install | Method::Other => {}
    }
    fields
}

/// Returns the term of each entry in `list`. `prev` is the entry just before them in the log. Returns `None` if an
/// entry's term cannot be read, or if the entries' indexes are not consecutive.
///
/// If the entries include their indexes, the list may start with `prev` itself. That entry is then skipped.
pub(crate) fn new_terms(prev: Option<Entry>, list: &[Value]) -> Option<Vec<u64>> {
    let mut terms = Vec::new();
    for entry in list {
        let mut leaves = Leaves::default();
        leaves.add(String::new(), entry.clone());
        let term = leaves.number(|name| mentions(name, TERM))?.try_into().ok()?;
        let index = leaves.number(|name| !mentions(name, TERM));
        if let (Some(index), Some(prev)) = (index, prev) {
            let index = u64::try_from(index).ok()?;
            if (index, term) == prev {
                continue;
            }
            if index.checked_sub(prev.0)? != terms.len() as u64 + 1 {
                return None;
            }
        }
        terms.push(term);
    }
    Some(terms)
}

/// A message flattened into named values. A nested value is named by concatenating the field names on its path.
#[derive(Default)]
struct Leaves(Vec<(String, Value)>);

impl Leaves {
    fn of(text: &str) -> Leaves {
        let mut leaves = Leaves::default();
        leaves.add(String::new(), parse(text).unwrap_or_default());
        leaves
    }

    fn add(&mut self, path: String, value: Value) {
        let Value::Object(fields) = value else { return self.0.push((path, value)) };
        let is_single = fields.len() == 1;
        for (name, inner) in fields {
            // serde writes a variant with fields as an object with one key.
            if is_single && name.starts_with(char::is_uppercase) && is_yes(&name).is_some() {
                self.0.push((path.clone(), Value::String(name)));
                self.add(path.clone(), inner);
            } else {
                self.add(path.clone() + &plain(&name), inner);
            }
        }
    }

    /// Returns the numeric field whose name satisfies `is_such`, if there is exactly one.
    fn number(&self, is_such: impl Fn(&str) -> bool) -> Option<i64> {
        only(self.0.iter().filter(|(name, value)| value.is_number() && is_such(name)))?.1.as_i64()
    }

    fn flags(&self) -> impl Iterator<Item = (&str, bool)> {
        self.0.iter().filter_map(|(name, value)| Some((name.as_str(), value.as_bool()?)))
    }

    /// Returns the sender's term.
    fn term(&self) -> Option<u64> {
        self.number(is_own_term)?.try_into().ok()
    }

    /// Returns the index and term of the log entry that a request refers to: the entry before the new ones, the
    /// candidate's last entry, or the snapshot's last entry.
    fn entry(&self) -> Option<(i64, i64)> {
        let term = self.number(|name| mentions(name, TERM) && !is_own_term(name))?;
        let is_left = |name: &str| !mentions(name, TERM) && !is_server(name) && !is_commit(name);
        let is_index = |name: &str| {
            mentions(name, &["index", "idx", "slot", "prev", "last", "upto"])
                && !mentions(name, &["next", "first", "start"])
        };
        Some((self.number(|name| is_left(name) && is_index(name))?, term))
    }

    /// Infers which RPC a request belongs to from the names and types of its fields.
    fn method(&self) -> Method {
        let has_commit = self.number(is_commit).is_some();
        let others: Vec<_> = self.0.iter().filter(|(_, value)| !value.is_number()).collect();
        match others[..] {
            _ if self.entry().is_none() => Method::Other,
            [(_, Value::Array(_))] if has_commit => Method::Append,
            [(name, _)] if !has_commit && mentions(name, &["data", "snap", "image", "state"]) => {
                Method::Install
            }
            [] if !has_commit => Method::Vote,
            _ => Method::Other,
        }
    }

    /// Returns whether a reply grants or accepts the request, or `None` if no field or variant name reveals that.
    fn outcome(&self) -> Option<bool> {
        let flag = |names: &[&str]| only(self.flags().filter(|(name, _)| names.contains(name)));
        if let Some((_, yes)) = flag(&[
            "success",
            "ok",
            "accepted",
            "agreed",
            "granted",
            "votegranted",
            "grant",
            "voted",
        ]) {
            return Some(yes);
        }
        if let Some((_, no)) = flag(&["reject", "rejected", "refused", "denied"]) {
            return Some(!no);
        }
        is_yes(only(self.0.iter().filter_map(|(_, value)| value.as_str()))?)
    }
}

fn is_own_term(name: &str) -> bool {
    let whose = TERM.iter().find_map(|word| name.strip_suffix(word));
    whose.is_some_and(is_server)
}

fn is_server(name: &str) -> bool {
    let name = name.trim_suffix("id");
    name.is_empty() || SERVER.contains(&name)
}

fn is_commit(name: &str) -> bool {
    mentions(name, &["commit", "decided", "stable"]) && !mentions(name, TERM)
}

fn mentions(name: &str, words: &[&str]) -> bool {
    words.iter().any(|word| name.contains(word))
}

/// Returns the iterator's only item, or `None` if it has no items or several.
fn only<T>(mut items: impl Iterator<Item = T>) -> Option<T> {
    items.next().filter(|_| items.next().is_none())
}
