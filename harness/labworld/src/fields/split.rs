//! Splits a `Debug` text into named fields, such as `role.votes` or `match_index[2]`.

use std::borrow::Cow;
use std::collections::BTreeMap;

use labrecord::fields::SERVICE;
use labrecord::model::Field;
use labrecord::words::clip;

/// What a lock prints while it is held.
pub(super) const LOCKED: &str = "<locked>";

/// Follows the name of a struct or variant, whose fields are listed separately.
const HAS_FIELDS: &str = " {..}";

/// A list is split if it may have one item for each server.
const MOST_ITEMS: usize = 9;
const MOST_ENTRIES: usize = 32;
const DEEPEST: usize = 12;
/// The longest value that is stored in full, in bytes.
const LONGEST: usize = 100;

/// The name and text of a field.
pub(super) type Part<'a> = (String, Cow<'a, str>);

/// Returns the fields in a text. Their names begin with `root`.
pub(super) fn fields<'a>(root: &str, text: &'a str) -> Vec<Part<'a>> {
    let mut fields = Vec::new();
    split(root, text, 0, &mut fields);
    // The whole server is not a field.
    fields.retain(|(name, value)| name != root || value == LOCKED);
    fields
}

/// Turns the text of `{:#?}` into that of `{:?}`.
pub(super) fn on_one_line(text: String) -> String {
    if !text.contains('\n') {
        return text;
    }
    let mut joined = String::new();
    for line in text.lines().map(str::trim) {
        if line.starts_with([')', ']', '}']) && joined.ends_with(',') {
            joined.pop();
        }
        // A map gets spaces within its braces too, which does no harm.
        if joined.ends_with([',', '{']) || line.starts_with('}') {
            joined.push(' ');
        }
        joined.push_str(line);
    }
    joined
}

/// Removes a Raft's text from that of the service that holds it. A lock that is held could be any lock, so it stays.
pub(super) fn without_raft<'a>(service: &'a str, raft: &str) -> Cow<'a, str> {
    if !raft.contains(" { ") || raft.contains(LOCKED) {
        return service.into();
    }
    service.replace(raft, "Raft").into()
}

/// Returns `true` if the field `inner` is `outer`, or a part of it. The empty name stands for the whole Raft.
pub(super) fn contains(outer: &str, inner: &str) -> bool {
    if outer.is_empty() {
        return !contains(SERVICE, inner);
    }
    inner.strip_prefix(outer).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
}

fn split<'a>(path: &str, text: &'a str, depth: usize, fields: &mut Vec<Part<'a>>) {
    let end_of_name = text.find(|c: char| !c.is_alphanumeric() && c != '_');
    let (kind, rest) = text.split_at(end_of_name.unwrap_or(text.len()));
    let within = |open, close| rest.strip_circumfix(open, close).filter(|_| depth < DEEPEST);

    if matches!(kind, "ClientEnd" | "Condvar" | "Persister" | "Rng")
        || kind == "Raft" && contains(SERVICE, path)
    {
        // These are not the solution's state, and a service's Raft is sampled separately.
    } else if let Some(inner) = within(" { ", '}') {
        let members = entries(&items(inner));
        let is_root = path.is_empty() || path == SERVICE;
        match members[..] {
            [("data", data), ..] if matches!(kind, "Mutex" | "RwLock") => {
                // std's `Mutex` puts the word in quotes.
                let data = if data.trim_matches('"') == LOCKED { LOCKED } else { data };
                split(path, data, depth + 1, fields);
            }
            // A handle, as in `Raft { shared: Shared { .. } }`.
            [(_, shared)] if is_root && shared.ends_with(" }") => {
                split(path, shared, depth + 1, fields);
            }
            _ => {
                fields.push((path.to_owned(), format!("{kind}{HAS_FIELDS}").into()));
                let dot = if path.is_empty() { "" } else { "." };
                for (name, value) in members {
                    split(&format!("{path}{dot}{name}"), value, depth + 1, fields);
                }
            }
        }
    } else if let Some(inner) = within("(", ')').map(|inner| inner.trim_end_matches(", Condvar"))
        && inner.ends_with(" }")
        && items(inner).len() == 1
    {
        // `Some`, a lock with its condition variable, or another wrapper of a struct.
        split(path, inner, depth + 1, fields);
    } else if let Some(inner) = within("{", '}').filter(|_| kind.is_empty()) {
        let mut items = items(inner);
        items.sort_unstable(); // the order of a hash table means nothing
        let entries = entries(&items);
        if (1..=MOST_ENTRIES).contains(&entries.len()) && entries.len() == items.len() {
            for (key, value) in entries {
                split(&format!("{path}[{}]", plain(key)), value, depth + 1, fields);
            }
        } else {
            fields.push((path.to_owned(), format!("{{{}}}", items.join(", ")).into()));
        }
    } else if let Some(items) = within("[", ']').filter(|_| !is_log(path)).map(items)
        && (1..=MOST_ITEMS).contains(&items.len())
    {
        for (index, item) in items.into_iter().enumerate() {
            split(&format!("{path}[{index}]"), item, depth + 1, fields);
        }
    } else if !text.is_empty() {
        fields.push((path.to_owned(), text.into()));
    }
}

/// Returns `true` for a list that stays one field even while it is short.
fn is_log(path: &str) -> bool {
    ["log", "entries", "snapshot", "command", "data"].iter().any(|name| path.ends_with(name))
}

/// Splits a list at its commas.
fn items(mut text: &str) -> Vec<&str> {
    let mut items = Vec::new();
    while let Some(comma) = find_outside(text, b',') {
        items.push(text[..comma].trim());
        text = &text[comma + 1..];
    }
    items.extend(Some(text.trim()).filter(|last| !last.is_empty()));
    items
}

/// Returns the items that have the form `key: value`.
fn entries<'a>(items: &[&'a str]) -> Vec<(&'a str, &'a str)> {
    let entry = |item: &&'a str| {
        let (key, value) = item.split_at(find_outside(item, b':')?);
        Some((key, value.strip_prefix(": ")?))
    };
    items.iter().filter_map(entry).collect()
}

/// Finds the first `wanted` that is outside all brackets and strings.
fn find_outside(text: &str, wanted: u8) -> Option<usize> {
    let (mut depth, mut is_quoted, mut is_escaped) = (0_usize, false, false);
    for (at, byte) in text.bytes().enumerate() {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'\\' => is_escaped = true,
            b'"' => is_quoted = !is_quoted,
            _ if is_quoted => {}
            b'(' | b'[' | b'{' => depth += 1,
            b')' | b']' | b'}' => depth = depth.saturating_sub(1),
            _ if byte == wanted && depth == 0 => return Some(at),
            _ => {}
        }
    }
    None
}

/// Removes the names of the id types, so that `Some(ServerId(2))` becomes `Some(S2)`, and `LogIndex(5)` becomes `i5`.
fn plain(text: &str) -> String {
    let mut text = text.to_owned();
    for (long, short) in [("ServerId(", "S"), ("Term(", "T"), ("LogIndex(", "i"), ("ClientId(", "")]
    {
        let mut pieces = text.split(long);
        let mut plain = pieces.next().unwrap_or_default().to_owned();
        for piece in pieces {
            let is_whole_name = !plain.ends_with(char::is_alphanumeric);
            match piece.split_once(')').filter(|_| is_whole_name) {
                Some((number, rest)) => plain.extend([short, number, rest]),
                None => plain.extend([long, piece]),
            }
        }
        text = plain;
    }
    text
}

/// Returns a value in the form in which it is stored. Of a long one, the end is kept, since that is where it grows.
pub(super) fn shortened(value: &str) -> String {
    if value.len() <= LONGEST {
        return plain(value);
    }
    if let Some(list) = value.strip_circumfix(['[', '{'], [']', '}']) {
        let items = items(list);
        let last = plain(&clip(items.last().unwrap_or(&""), LONGEST));
        return format!("[{} items, last: {last}]", items.len());
    }
    let end = &value[value.ceil_char_boundary(value.len() - LONGEST / 2)..];
    plain(&format!("{}{end} ({} bytes)", clip(value, LONGEST / 4), value.len()))
}

/// Removes the fields that only ever hold the name of their struct. Those of an enum's variants stay.
pub(super) fn remove_struct_names(fields: &mut Vec<Field>) {
    let mut is_struct = BTreeMap::new();
    for field in &*fields {
        let mut values = field.changes.iter().filter_map(|change| change.value.clone()).peekable();
        let (name, is_same) =
            is_struct.entry(field.name.clone()).or_insert((values.peek().cloned(), true));
        *is_same &=
            values.all(|value| value.ends_with(HAS_FIELDS) && Some(&value) == name.as_ref());
    }
    fields.retain(|field| !is_struct[&field.name].1);
}

#[cfg(test)]
mod tests {
    use labrecord::model::FieldChange;

    use super::*;

    fn listed(root: &str, text: &str) -> String {
        let fields = fields(root, text).into_iter();
        fields
            .map(|(name, value)| format!("{name}={}", shortened(&value)))
            .collect::<Vec<_>>()
            .join(" ")
    }

    #[test]
    fn a_derived_text_is_split_into_paths() {
        for (text, expected) in [
            ("Raft(S0)", ""),
            ("Raft { .. }", ""),
            ("Mutex { data: <locked> }", "=<locked>"),
            (
                "Raft { shared: Shared { a: Mutex { data: 1, poisoned: false, .. }, b: 2 } }",
                "a=1 b=2",
            ),
            (
                "S { next: [LogIndex(4), LogIndex(2)], log: [1, 2] }",
                "next[0]=i4 next[1]=i2 log=[1, 2]",
            ),
            ("S { votes: {ServerId(2), ServerId(0)}, none: {} }", "votes={S0, S2} none={}"),
            ("S { poll: Some(Poll { round: 1 }), .. }", "poll=Poll {..} poll.round=1"),
            (r#"S { map: {"a: b, \"}": 1}, é: "é" }"#, r#"map["a: b, \"}"]=1 é="é""#),
            ("S { by_op: {Op { seq: 1 }: 5}, n: 0 }", "by_op[Op { seq: 1 }]=5 n=0"),
            ("S { disk: Persister { saves: 1 }, n: ] }", "n=]"),
            ("S { ends: [ClientEnd(S0 -> S1)], why: OldTerm(Term(3)) }", "why=OldTerm(T3)"),
            ("(Mutex { data: S { a: 1, b: 2 } }, Condvar)", "a=1 b=2"),
            (r#"Mutex { data: "<locked>", poisoned: false, .. }"#, "=<locked>"),
        ] {
            assert_eq!(listed("", text), expected, "{text}");
        }
    }

    #[test]
    fn a_service_does_not_repeat_its_raft() {
        for raft in ["Raft { a: 1 }", "Mutex { data: State { a: 1 } }"] {
            let service = format!("Kv {{ raft: {raft}, b: 2 }}");
            assert_eq!(listed(SERVICE, &without_raft(&service, raft)), "service.b=2");
        }
    }

    #[test]
    fn a_pretty_text_has_the_same_fields() {
        let change =
            FieldChange { after: 1, at: 2, term: Some(3), value: Some("a,\n}".to_owned()) };
        let value = Field { node: "S0".to_owned(), name: "é".to_owned(), changes: vec![change] };
        let value = BTreeMap::from([(1, value)]);
        assert_eq!(
            listed("s", &on_one_line(format!("{value:#?}"))),
            listed("s", &format!("{value:?}"))
        );
    }

    #[test]
    fn a_long_value_keeps_its_end() {
        assert_eq!(
            shortened(&format!("{:?}", (0..100).collect::<Vec<_>>())),
            "[100 items, last: 99]"
        );
        assert!(shortened(&format!("{}end", "é".repeat(100))).ends_with("éend (203 bytes)"));
    }
}
