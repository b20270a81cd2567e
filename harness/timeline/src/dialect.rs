//! Understands messages whose methods and fields do not have the usual names.
//!
//! The role of a request follows from its shape, and the meaning of a field from its values in the run: the term is what
//! replies repeat, and an index and a term belong together if they name entries that exist. Names only break ties. What
//! stays ambiguous is left unknown, so that no rule relies on it.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::fields::{Entry, Fields, Method, is_yes, parse, plain};
use crate::model::{Call, EventKind, Run};

/// How many calls of each method are examined: the first ones, and as many from the rest of the run.
const SAMPLES: usize = 60;

/// How the messages of a run are read.
pub(crate) struct Dialect {
    /// By method, and by variant if its requests are an enum.
    layouts: BTreeMap<(usize, String), Layout>,
    /// The role of each method whose name and fields are the usual ones.
    usual: BTreeMap<usize, Method>,
}

/// The paths of the fields of one kind of request, and of its reply.
#[derive(Default)]
struct Layout {
    method: Option<Method>,
    term: Option<String>,
    /// The index and the term of the entry that the request names.
    entry: Option<(String, String)>,
    /// What must be added to that index: 1 in a log that begins at 0, and -1 if the request has the next index.
    offset: i64,
    entries: Option<String>,
    entry_term: Option<String>,
    commit: Option<String>,
    reply_term: Option<String>,
    outcome: Option<String>,
    /// The value of the outcome that means yes, if names do not show it.
    yes: Option<Leaf>,
}

/// The values of a message, each with its path.
#[derive(Default)]
struct Leaves(Vec<(String, Leaf)>);

#[derive(Clone, PartialEq)]
enum Leaf {
    Number(i64),
    Flag(bool),
    Variant(String),
    Null,
    /// A struct, whose fields follow.
    Nested,
    List(Vec<Value>),
    Data,
}

struct Sample {
    from: usize,
    request: Leaves,
    reply: Leaves,
}

impl Leaves {
    fn of(text: &str) -> Leaves {
        parse(text).map(|value| Leaves::of_value(&value)).unwrap_or_default()
    }

    fn of_value(value: &Value) -> Leaves {
        let mut leaves = Leaves::default();
        match value {
            Value::Array(parts) => leaves.add_tuple("", parts),
            _ => leaves.add("", value),
        }
        leaves
    }

    fn add(&mut self, path: &str, value: &Value) {
        let leaf = match value {
            Value::Object(object) => {
                // serde writes a variant with fields as an object with one key.
                if let Some((name, inner)) = object.iter().next()
                    && object.len() == 1
                    && is_variant(name)
                {
                    self.0.push((path.to_owned(), Leaf::Variant(name.clone())));
                    return self.add(path, inner);
                }
                self.0.push((path.to_owned(), Leaf::Nested));
                return object.iter().for_each(|(name, inner)| {
                    self.add(&format!("{path}.{}", plain(name)), inner);
                });
            }
            Value::Array(parts) if parts.len() == 2 && parts.iter().all(Value::is_number) => {
                self.0.push((path.to_owned(), Leaf::Nested));
                return self.add_tuple(path, parts);
            }
            Value::Array(parts) if parts.first().is_some_and(Value::is_number) => Leaf::Data,
            Value::Array(parts) => Leaf::List(parts.clone()),
            Value::String(name) if is_variant(name) => Leaf::Variant(name.clone()),
            Value::String(_) => Leaf::Data,
            Value::Number(number) => number.as_i64().map_or(Leaf::Data, Leaf::Number),
            Value::Bool(flag) => Leaf::Flag(*flag),
            Value::Null => Leaf::Null,
        };
        self.0.push((path.to_owned(), leaf));
    }

    fn add_tuple(&mut self, path: &str, parts: &[Value]) {
        for (place, part) in parts.iter().enumerate() {
            self.add(&format!("{path}.{place}"), part);
        }
    }

    fn get(&self, path: &str) -> Option<&Leaf> {
        self.0.iter().find(|(own, _)| own == path).map(|(_, leaf)| leaf)
    }

    fn number(&self, path: &str) -> Option<i64> {
        self.0.iter().find_map(|(own, leaf)| match leaf {
            Leaf::Number(number) if own == path => Some(*number),
            _ => None,
        })
    }

    /// Returns the entry whose index and term are at these paths.
    fn entry(&self, (index, term): (&str, &str), offset: i64) -> Option<Entry> {
        let index = u64::try_from(self.number(index)?.checked_add(offset)?).ok()?;
        // An empty log may have the term -1.
        Some((index, self.number(term)?.try_into().unwrap_or(0)))
    }

    fn variant(&self) -> String {
        match self.get("") {
            Some(Leaf::Variant(name)) => name.clone(),
            _ => String::new(),
        }
    }
}

fn is_variant(name: &str) -> bool {
    name.starts_with(char::is_uppercase) && name.chars().all(char::is_alphanumeric)
}

/// Returns the paths at which any of these messages has such a value.
fn paths<'a>(
    messages: impl Iterator<Item = &'a Leaves>,
    is_such: fn(&Leaf) -> bool,
) -> Vec<&'a str> {
    let mut paths = Vec::new();
    for (path, leaf) in messages.flat_map(|leaves| &leaves.0) {
        if is_such(leaf) && !paths.contains(&path.as_str()) {
            paths.push(path.as_str());
        }
    }
    paths
}

fn is_number(leaf: &Leaf) -> bool {
    matches!(leaf, Leaf::Number(_))
}

fn mentions(path: &str, stems: &str) -> bool {
    stems.split(' ').any(|stem| path.contains(stem))
}

/// Words for a term.
const TERM: &str = "term epoch round ballot generation";

impl Dialect {
    pub(crate) fn of(run: &Run) -> Dialect {
        let mut dialect = Dialect { layouts: BTreeMap::new(), usual: BTreeMap::new() };
        let known = known_entries(run);
        for (method, name) in run.methods.iter().enumerate() {
            let calls = run.calls.iter().filter(|call| call.from.max(call.to) < run.servers);
            let calls: Vec<&Call> = calls.filter(|call| call.method == method).collect();
            let step = calls.len().div_ceil(SAMPLES).max(1);
            let later = calls.iter().skip(SAMPLES).step_by(step);
            let text = |content: Option<usize>| run.contents.get(content?).map(String::as_str);
            let texts = calls.iter().take(SAMPLES).chain(later).filter_map(|call| {
                let reply = call.reply.as_ref().and_then(|reply| text(reply.content));
                Some((call.from, text(call.request.content)?, reply.unwrap_or_default()))
            });
            let texts: Vec<(usize, &str, &str)> = texts.collect();

            // The messages of an extension may have the shape of any other.
            let unknown = (!run.extensions.is_empty()).then_some(Method::Other);
            let named = Method::named(name).or(unknown);
            if let Some(named) = named.filter(|named| is_usual(*named, &texts)) {
                dialect.usual.insert(method, named);
                continue;
            }
            let mut kinds: BTreeMap<String, Vec<Sample>> = BTreeMap::new();
            for (from, request, reply) in texts {
                let (request, reply) = (Leaves::of(request), Leaves::of(reply));
                kinds.entry(request.variant()).or_default().push(Sample { from, request, reply });
            }
            for (variant, samples) in &kinds {
                let named = if variant.is_empty() { named } else { Method::named(variant) };
                let layout = Layout::of(named, samples, &known);
                dialect.layouts.insert((method, variant.clone()), layout);
            }
        }
        dialect.share_offset();
        dialect
    }

    /// A log that begins at 0 shows only while it is empty, which it never is when a snapshot is sent.
    fn share_offset(&mut self) {
        let begins_at_zero = self.layouts.values().any(|layout| layout.offset == 1);
        for layout in self.layouts.values_mut().filter(|it| it.method == Some(Method::Install)) {
            layout.offset = i64::from(begins_at_zero);
        }
    }

    /// Returns the role of a request to this method, and its contents.
    pub(crate) fn request(&self, method: usize, text: &str) -> (Method, Fields) {
        if let Some(usual) = self.usual.get(&method) {
            return (*usual, Fields::of(text));
        }
        let leaves = Leaves::of(text);
        match self.layouts.get(&(method, leaves.variant())) {
            Some(layout) => (layout.method.unwrap_or(Method::Other), layout.request(&leaves)),
            None => (Method::Other, Fields::default()),
        }
    }

    /// Returns the contents of the reply to a request to this method that has this role.
    pub(crate) fn reply(&self, method: usize, role: Method, text: &str) -> Fields {
        if self.usual.contains_key(&method) {
            return Fields::of(text);
        }
        let mut layouts = self.layouts.iter().filter(|((own, _), _)| *own == method);
        let layout = layouts.find(|(_, layout)| layout.method == Some(role));
        layout.map(|(_, layout)| layout.reply(&Leaves::of(text))).unwrap_or_default()
    }
}

/// Returns the entries that `start` has returned or that were applied, and the one before the first.
fn known_entries(run: &Run) -> BTreeSet<Entry> {
    let entries = run.events.iter().filter_map(|event| match event.what {
        EventKind::Command { index, term, .. } | EventKind::Applied { index, term, .. } => {
            Some((index, term))
        }
        _ => None,
    });
    entries.chain([(0, 0)]).collect()
}

/// Returns `true` if every field of the first exchange has its usual name, or if there is nothing else to learn from it.
fn is_usual(method: Method, texts: &[(usize, &str, &str)]) -> bool {
    let answered = texts.iter().find(|(.., reply)| !reply.is_empty());
    let Some((_, first, _)) = texts.first() else { return true };
    let (request, leaves) = (Fields::of(first), Leaves::of(first));
    let numbers = paths([&leaves].into_iter(), is_number).len();
    let understood = usize::from(request.term.is_some()) + usize::from(request.commit.is_some());
    let entry = match method {
        Method::Vote | Method::Other => request.last,
        Method::Append => request.prev,
        Method::Install => request.snapshot,
    };
    // One number may be the sender.
    let is_complete = numbers <= understood + 2 * usize::from(entry.is_some()) + 1
        || (entry.is_some()
            && request.term.is_some()
            && (method != Method::Append || request.commit.is_some()));
    let has_list = leaves.0.iter().any(|(_, leaf)| matches!(leaf, Leaf::List(_)));
    let reads_entries = method != Method::Append || !has_list || {
        let mut loaded =
            texts.iter().filter(|(_, text, _)| !text.contains("[]") && text.ends_with('}'));
        request.entries.is_some()
            && loaded.next().is_none_or(|(_, text, _)| Fields::of(text).entries.is_some())
    };
    let reads_reply = answered.is_none_or(|(.., text)| {
        let (reply, leaves) = (Fields::of(text), Leaves::of(text));
        let outcome = reply.granted.or(reply.accepts());
        // The first field is the struct itself.
        let is_bare = leaves.0.len() <= 2;
        is_bare || (reply.term.is_some() && (outcome.is_some() || method == Method::Install))
    });
    is_complete && reads_entries && reads_reply
}

impl Layout {
    fn of(named: Option<Method>, samples: &[Sample], known: &BTreeSet<Entry>) -> Layout {
        let requests = || samples.iter().map(|sample| &sample.request);
        let mut numbers = paths(requests(), is_number);
        let Some((term, reply_term)) = terms(samples, &numbers) else {
            return Layout { method: named, ..Layout::default() };
        };
        numbers.retain(|path| *path != term);
        if let Some(sender) = sender(samples, &numbers) {
            numbers.retain(|path| *path != sender);
        }

        let lists = paths(requests(), |leaf| matches!(leaf, Leaf::List(_)));
        let has_data = !paths(requests(), |leaf| *leaf == Leaf::Data).is_empty();
        let outcome = outcome(samples);
        let method = named.unwrap_or(match (numbers.len(), outcome) {
            _ if has_data => Method::Install,
            _ if !lists.is_empty() => Method::Append,
            (2, Some(_)) => Method::Vote,
            // Its data was too long to be recorded.
            (2, None) => Method::Install,
            _ => Method::Other,
        });

        let commit = numbers.iter().copied().find(|path| mentions(path, "commit decided"));
        numbers.retain(|path| Some(*path) != commit && !mentions(path, "offset"));
        let entry = entry(samples, &numbers, known);
        numbers.retain(|path| entry.is_none_or(|(index, term, _)| ![index, term].contains(path)));
        let rest = numbers.first().copied().filter(|_| numbers.len() == 1 && entry.is_some());
        let mut layout = Layout {
            method: Some(method),
            term: Some(term.to_owned()),
            entry: entry.map(|(index, term, _)| (index.to_owned(), term.to_owned())),
            offset: entry.map_or(0, |(.., offset)| offset),
            entries: lists.first().map(|path| (*path).to_owned()),
            entry_term: lists.first().and_then(|list| entry_term(samples, list)),
            commit: commit.or(rest).filter(|_| method == Method::Append).map(str::to_owned),
            reply_term: reply_term.map(str::to_owned),
            outcome: outcome.map(str::to_owned),
            yes: None,
        };
        layout.yes = layout.first_answer(samples);
        layout
    }

    /// Returns the outcome of the first request that follows no entry: nothing can conflict with it, and no log is better.
    fn first_answer(&self, samples: &[Sample]) -> Option<Leaf> {
        samples.iter().find_map(|Sample { request, reply, .. }| {
            let fields = self.request(request);
            let is_current = self.reply(reply).term <= fields.term;
            let outcome = reply.get(self.outcome.as_ref()?);
            outcome.filter(|_| fields.prev == Some((0, 0)) && is_current).cloned()
        })
    }

    fn request(&self, leaves: &Leaves) -> Fields {
        let number = |path: &Option<String>| leaves.number(path.as_ref()?);
        let entry = self.entry.as_ref();
        let entry = entry.and_then(|(index, term)| leaves.entry((index, term), self.offset));
        let has_flag = |wanted| leaves.0.iter().any(|(_, leaf)| *leaf == Leaf::Flag(wanted));
        let term = number(&self.term).and_then(|term| term.try_into().ok());
        let mut fields = Fields { term, ..Fields::default() };
        match self.method {
            Some(Method::Append) => {
                fields.prev = entry;
                fields.entries = self.terms_of_entries(leaves);
                // Where a request has the next index, the commit index may be either.
                let commit = number(&self.commit).filter(|_| self.offset >= 0);
                fields.commit = commit.and_then(|commit| (commit + self.offset).try_into().ok());
            }
            // More chunks follow.
            Some(Method::Install) => fields.snapshot = entry.filter(|_| !has_flag(false)),
            _ => (fields.last, fields.pre) = (entry, has_flag(true)),
        }
        fields
    }

    fn terms_of_entries(&self, leaves: &Leaves) -> Option<Vec<u64>> {
        let Leaf::List(entries) = leaves.get(self.entries.as_ref()?)? else { return None };
        let term =
            |entry| Leaves::of_value(entry).number(self.entry_term.as_ref()?)?.try_into().ok();
        entries.iter().map(term).collect()
    }

    fn reply(&self, leaves: &Leaves) -> Fields {
        let term = self.reply_term.as_ref().and_then(|path| leaves.number(path)?.try_into().ok());
        let agrees = self.outcome.as_ref().and_then(|path| match leaves.get(path)? {
            Leaf::Flag(flag) => Some(*flag != mentions(path, "reject refus deni fail conflict")),
            Leaf::Variant(name) => {
                let is_first_answer = self.yes == Some(Leaf::Variant(name.clone()));
                is_yes(name).or(is_first_answer.then_some(true))
            }
            // An option, which may be empty in an outdated request as well.
            leaf => Some((*leaf == Leaf::Null) == (*self.yes.as_ref()? == Leaf::Null)),
        });
        let is_empty_option = self.yes == Some(Leaf::Null);
        match self.method {
            Some(Method::Append) if is_empty_option => {
                Fields { term, no_conflict: agrees, ..Fields::default() }
            }
            Some(Method::Append) => Fields { term, success: agrees, ..Fields::default() },
            Some(Method::Install) => Fields { term, ..Fields::default() },
            _ => Fields { term, granted: agrees, ..Fields::default() },
        }
    }
}

/// Returns the paths of the term in requests, and in replies if there are any: the two numbers that agree most often.
fn terms<'a>(samples: &'a [Sample], numbers: &[&'a str]) -> Option<(&'a str, Option<&'a str>)> {
    let is_named = |path: &str| mentions(path, TERM) && !mentions(path, "prev last conflict");
    let agreements = |own: &str, other: &str| {
        let agrees = |sample: &&Sample| {
            let term = sample.request.number(own);
            term > Some(0) && term == sample.reply.number(other)
        };
        samples.iter().filter(agrees).count()
    };
    let replies = paths(samples.iter().map(|sample| &sample.reply), is_number);
    // A server's number agrees with every reply of servers that are stuck in the term of that number.
    let is_sender = |path: &&str| !is_named(path) && sender(samples, &[path]).is_some();
    let has_one_sender = numbers.iter().copied().filter(is_sender).count() == 1;
    let own = numbers.iter().copied().filter(|path| !(has_one_sender && is_sender(path)));
    let pairs = own.flat_map(|own| replies.iter().map(move |other| (own, *other)));
    let best = pairs.max_by_key(|&(own, other)| {
        let shortness = usize::MAX - own.len() - other.len();
        (
            own == ".term",
            other == ".term",
            agreements(own, other),
            is_named(own),
            is_named(other),
            shortness,
        )
    });
    match best.filter(|(own, other)| *other == ".term" || agreements(own, other) > 0) {
        Some((own, other)) => Some((own, Some(other))),
        None => Some((
            numbers.iter().filter(|path| is_named(path)).min_by_key(|path| path.len())?,
            None,
        )),
    }
}

/// Returns the path of the sender's number.
fn sender<'a>(samples: &[Sample], numbers: &[&'a str]) -> Option<&'a str> {
    let is_sender = |path: &&str| {
        let mut values =
            samples.iter().filter_map(|sample| Some((sample.request.number(path)?, sample.from)));
        values.all(|(value, from)| usize::try_from(value) == Ok(from))
    };
    let is_other =
        |path: &str| mentions(path, TERM) || mentions(path, "index idx len commit last prev");
    // While S0 is the only sender, any number that stays 0 fits as well.
    let is_named =
        |path: &&str| mentions(path, "from who origin leader candidate sender server peer");
    numbers.iter().copied().filter(is_sender).filter(|path| !is_other(path)).max_by_key(is_named)
}

/// Returns the path of what says yes or no in replies.
fn outcome(samples: &[Sample]) -> Option<&str> {
    let such = |is_such| paths(samples.iter().map(|sample| &sample.reply), is_such);
    let flags = such(|leaf| matches!(leaf, Leaf::Flag(_)));
    let named = flags.iter().find(|path| mentions(path, "success grant accept reject ok"));
    let only = |paths: Vec<_>| paths.first().copied().filter(|_| paths.len() == 1);
    if !flags.is_empty() {
        return named.copied().or_else(|| only(flags));
    }
    only(such(|leaf| matches!(leaf, Leaf::Variant(_))))
        .or_else(|| such(|leaf| *leaf == Leaf::Null).into_iter().min_by_key(|path| path.len()))
}

/// Returns the paths of the index and the term that name an entry, and the offset of the index.
fn entry<'a>(
    samples: &[Sample],
    numbers: &[&'a str],
    known: &BTreeSet<Entry>,
) -> Option<(&'a str, &'a str, i64)> {
    let pairs = numbers.iter().flat_map(|index| numbers.iter().map(move |term| (*index, *term)));
    let candidates = pairs.filter(|(index, term)| index != term).map(|(index, term)| {
        // The first request of a run comes from an empty log.
        let first = &samples[0].request;
        let is_empty = first.number(term).is_some_and(|term| term <= 0);
        let offset = first.number(index).filter(|index| is_empty && index.abs() == 1);
        let offset = -offset.unwrap_or(0);
        let entries =
            samples.iter().filter_map(|sample| sample.request.entry((index, term), offset));
        let exist = entries.filter(|entry| known.contains(entry)).count();
        let is_named = mentions(term, TERM) && !mentions(index, TERM);
        let parent = |path: &'a str| path.rsplit_once('.').map(|(parent, _)| parent);
        let are_siblings = parent(index) == parent(term);
        (is_named, are_siblings, exist, mentions(index, "prev last"), (index, term, offset))
    });
    let (is_named, _, exist, _, entry) = candidates.max()?;
    (is_named || 2 * exist > samples.len()).then_some(entry)
}

/// Returns the path of the term within each entry of a list.
fn entry_term(samples: &[Sample], list: &str) -> Option<String> {
    let first = samples.iter().find_map(|sample| match sample.request.get(list)? {
        Leaf::List(entries) => entries.first().map(Leaves::of_value),
        _ => None,
    })?;
    let numbers = paths([&first].into_iter(), is_number);
    let named = numbers.iter().find(|path| mentions(path, TERM));
    named.or(numbers.first().filter(|_| numbers.len() == 1)).map(|path| (*path).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_number_of_a_sender_is_not_taken_for_its_term() {
        let sample = |reply: &str| Sample {
            from: 2,
            request: Leaves::of(r#"{"a":1,"b":2}"#),
            reply: Leaves::of(&format!(r#"{{"c":{reply}}}"#)),
        };
        // S2 leads T1, and ignores that the others are in T2.
        let samples = ["1", "2", "2"].map(sample);
        assert_eq!(terms(&samples, &[".a", ".b"]), Some((".a", Some(".c"))));
    }
}
