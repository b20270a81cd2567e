//! Parses messages into the fields defined in Figures 2 and 13 of the Raft paper. The parser looks for the field names
//! that implementations usually use.

use std::fmt;

use raftapi::{EntryId, LogIndex, Term};
use serde_json::{Map, Value};

use crate::dialect::new_terms;

/// The index and term of a log entry, in that order.
pub type Entry = (u64, u64);

/// Converts an entry from the `(index, term)` pair that recordings use.
pub(crate) fn entry_id((index, term): Entry) -> EntryId {
    EntryId { term: Term(term), index: LogIndex(index) }
}

/// Returns the indexes after `index`, without overflowing if a buggy server uses `u64::MAX`.
pub(crate) fn indexes_after(index: u64) -> impl Iterator<Item = u64> {
    (index..=u64::MAX).skip(1)
}

/// A placeholder for an unknown log index. It is the largest possible index, so it is a safe upper bound.
pub(crate) const UNBOUNDED: LogIndex = LogIndex(u64::MAX);

/// The Raft RPC (Figures 2 and 13) that a method implements.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Method {
    Vote,
    Append,
    Install,
    Other,
}

impl Method {
    /// Identifies an RPC from its method name. Returns `None` if the name is not recognized.
    pub(crate) fn named(name: &str) -> Option<Method> {
        let name = plain(name.rsplit('.').next().unwrap_or(name));
        let words = [
            ("prevote", Method::Other), // a pre-vote changes no state
            ("append", Method::Append),
            ("install", Method::Install),
            ("snap", Method::Install),
            ("vote", Method::Vote),
        ];
        words.into_iter().find(|(word, _)| name.contains(word)).map(|(_, method)| method)
    }

    /// Returns `true` if only leaders make this call.
    pub(crate) fn is_of_leader(self) -> bool {
        matches!(self, Method::Append | Method::Install)
    }
}

/// The fields of a request or a reply. A field is `None` if it is missing from the message or could not be parsed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Fields {
    /// The sender's term.
    pub term: Option<u64>,
    /// The entry that precedes the new entries.
    pub prev: Option<Entry>,
    /// The terms of the new entries.
    pub entries: Option<Vec<u64>>,
    /// The leader's commit index.
    pub commit: Option<u64>,
    /// The candidate's last entry.
    pub last: Option<Entry>,
    /// The last entry that the request's snapshot includes. If a snapshot is sent in chunks, this is `None` for all but
    /// the final chunk.
    pub snapshot: Option<Entry>,
    /// `true` if the request is a pre-vote, which only asks whether a vote would be granted.
    pub pre: bool,
    /// `true` if the vote is granted.
    pub granted: Option<bool>,
    /// `true` if the entries are accepted.
    pub success: Option<bool>,
    /// Whether the reply's `conflict` field is empty. Some implementations report success this way instead of with a
    /// `success` field.
    pub no_conflict: Option<bool>,
}

/// Formats the known fields, as in `T3 prev T2:i5 +1 commit i5`.
impl fmt::Display for Fields {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let entry = |name: &str, entry: Option<Entry>| {
            entry.map(|entry| format!("{name} {}", entry_id(entry)))
        };
        let parts = [
            self.term.map(|term| format!("T{term}")),
            self.pre.then(|| "pre-vote".to_owned()),
            entry("last", self.last),
            entry("prev", self.prev),
            self.entries.as_ref().map(|entries| format!("+{}", entries.len())),
            entry("snapshot", self.snapshot),
            self.commit.map(|commit| format!("commit i{commit}")),
            self.granted.map(|granted| if granted { "granted" } else { "denied" }.to_owned()),
            self.accepts().map(|accepts| if accepts { "accepted" } else { "rejected" }.to_owned()),
        ];
        f.write_str(&parts.into_iter().flatten().collect::<Vec<_>>().join(" "))
    }
}

impl Fields {
    /// Parses the text of a message.
    pub fn of(text: &str) -> Fields {
        let Some(Value::Object(object)) = parse(text) else { return Fields::default() };
        let fields: Map<String, Value> =
            object.into_iter().map(|(name, value)| (plain(&name), value)).collect();
        let get = |names: &[&str]| names.iter().find_map(|name| fields.get(*name));
        let number = |names: &[&str]| get(names)?.as_u64();
        let entry = |name: &str| {
            // Most messages lack most entries, and `LAB_LOG` parses every message.
            fields.keys().find(|key| key.starts_with(name))?;
            let whole = get(&[name, &format!("{name}log")]).and_then(Value::as_object);
            match whole {
                Some(id) => Some((id.get("index")?.as_u64()?, id.get("term")?.as_u64()?)),
                None => Some((
                    number(&[&format!("{name}logindex"), &format!("{name}index")])?,
                    number(&[&format!("{name}logterm"), &format!("{name}term")])?,
                )),
            }
        };
        let entries = get(&["entries", "log"]).and_then(Value::as_array);
        let outcome = get(&["success", "outcome"]);
        let prev = entry("prev");
        Fields {
            term: number(&["term"]),
            prev,
            entries: entries.and_then(|entries| new_terms(prev, entries)),
            commit: number(&["leadercommit", "commitindex", "commit"]),
            last: entry("last"),
            snapshot: entry("lastincluded").filter(|_| get(&["done"]) != Some(&Value::Bool(false))),
            pre: get(&["pre", "prevote", "isprevote"]).and_then(Value::as_bool) == Some(true),
            granted: get(&["votegranted", "granted"]).and_then(Value::as_bool),
            no_conflict: get(&["conflict"]).map(Value::is_null),
            success: outcome.and_then(|value| match value {
                Value::Bool(yes) => Some(*yes),
                Value::String(word) => is_yes(word),
                // serde writes a variant with fields as an object whose only key is the variant's name.
                Value::Object(fields) if fields.len() == 1 => is_yes(fields.keys().next()?),
                _ => None,
            }),
        }
    }

    /// Returns whether the entries are accepted, if that is known.
    pub(crate) fn accepts(&self) -> Option<bool> {
        self.success.or(self.no_conflict)
    }

    /// Returns `true` if the request carries entries, or if its entries are unknown.
    pub(crate) fn has_entries(&self) -> bool {
        self.entries.as_ref().is_none_or(|entries| !entries.is_empty())
    }

    pub(crate) fn term(&self) -> Option<Term> {
        self.term.map(Term)
    }

    pub(crate) fn prev(&self) -> Option<EntryId> {
        self.prev.map(entry_id)
    }

    pub(crate) fn commit(&self) -> Option<LogIndex> {
        self.commit.map(LogIndex)
    }

    pub(crate) fn last(&self) -> Option<EntryId> {
        self.last.map(entry_id)
    }

    pub(crate) fn snapshot(&self) -> Option<EntryId> {
        self.snapshot.map(entry_id)
    }

    pub(crate) fn end_index(&self) -> Option<LogIndex> {
        self.end().map(LogIndex)
    }

    /// Returns the entries that the request carries. The iterator is empty if `self.entries` or `self.prev` is unknown.
    pub(crate) fn new_entries(&self) -> impl Iterator<Item = EntryId> {
        let known = self.prev.into_iter().zip(&self.entries);
        known
            .flat_map(|((prev, _), terms)| indexes_after(prev).zip(terms.iter().copied()))
            .map(entry_id)
    }

    /// Returns the entries that the request mentions, which its sender must therefore have:
    ///
    /// - For AppendEntries, the previous entry and the new entries.
    /// - For InstallSnapshot, the last entry in the snapshot.
    /// - For RequestVote, the last entry in the candidate's log.
    pub(crate) fn named(&self) -> impl Iterator<Item = EntryId> {
        let first = self.prev().or(self.snapshot()).or(self.last());
        first.into_iter().chain(self.new_entries()).filter(|entry| entry.index.0 > 0)
    }

    /// Returns the index up to which a follower's log will match the leader's log if the follower accepts this request.
    /// Returns [`UNBOUNDED`] if that index is unknown, for example because the message was too long to be recorded.
    pub(crate) fn reach(&self) -> LogIndex {
        self.end_index().or(self.snapshot().map(|last| last.index)).unwrap_or(UNBOUNDED)
    }

    /// Returns the index of the request's last entry, or of the previous entry if the request carries no entries.
    /// Returns `None` if the entries or the previous entry are unknown.
    pub fn end(&self) -> Option<u64> {
        Some(self.prev?.0.saturating_add(self.entries.as_ref()?.len() as u64))
    }
}

/// Parses a message as JSON. If the message was truncated, only its complete fields are returned.
pub(crate) fn parse(text: &str) -> Option<Value> {
    serde_json::from_str(text).or_else(|_| serde_json::from_str(&repair_truncated(text))).ok()
}

/// Normalizes a name, so that `prev_log_index`, `prevLogIndex` and `PrevLogIndex` are equal.
pub(crate) fn plain(name: &str) -> String {
    name.chars().filter(|c| *c != '_').map(|c| c.to_ascii_lowercase()).collect()
}

/// Classifies a word that names an outcome, such as `Accepted` or `Refused`. Returns `Some(true)` for success,
/// `Some(false)` for failure, and `None` if the word is not recognized.
pub(crate) fn is_yes(word: &str) -> Option<bool> {
    const YES: &str = "accept success ok matched appended agree grant yes";
    const NO: &str =
        "refus reject fail conflict mismatch stale deni old inconsisten behind retry rewind";
    let word = plain(word);
    let begins = |stems: &str| stems.split(' ').any(|stem| word.starts_with(stem));
    (begins(YES) || begins(NO) || word == "no").then(|| begins(YES))
}

/// Turns a truncated message into valid JSON by dropping its last, incomplete field.
fn repair_truncated(text: &str) -> String {
    let (mut depth, mut quoted, mut escaped, mut end) = (0_usize, false, false, 0);
    for (place, c) in text.char_indices() {
        match c {
            _ if escaped => escaped = false,
            '\\' if quoted => escaped = true,
            '"' => quoted = !quoted,
            _ if quoted => {}
            '{' | '[' => depth += 1,
            '}' | ']' => depth = depth.saturating_sub(1),
            ',' if depth == 1 => end = place,
            _ => {}
        }
    }
    format!("{}}}", &text[..end])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_many_kinds() {
        let fields = Fields::of(
            r#"{"term":3,"leader":2,"prev":{"term":1,"index":9},"entries":[{"term":3,"command":"x"}],"leader_commit":8}"#,
        );
        let prev = (fields.prev, fields.entries.clone(), fields.commit, fields.end());
        assert_eq!(
            (fields.term, prev),
            (Some(3), (Some((9, 1)), Some(vec![3]), Some(8), Some(10)))
        );
        let fields = Fields::of(r#"{"Term":3,"PrevLogIndex":9,"PrevLogTerm":1,"Entries":[]}"#);
        assert_eq!((fields.term, fields.prev, fields.end()), (Some(3), Some((9, 1)), Some(9)));
        let fields = Fields::of(r#"{"term":2,"last_log_index":4,"last_log_term":1}"#);
        assert_eq!(fields.last, Some((4, 1)));
        assert_eq!(Fields::of(r#"{"term":2,"vote_granted":false}"#).granted, Some(false));
        assert_eq!(Fields::of(r#"{"outcome":{"Refused":{"newest":0}}}"#).success, Some(false));
        assert_eq!(Fields::of(r#"{"outcome":"Accepted"}"#).success, Some(true));
        assert_eq!(Fields::of(r#"{"outcome":{"Accepted":{"last":7}}}"#).success, Some(true));
        assert_eq!(Fields::of(r#"{"term":1,"conflict":null}"#).accepts(), Some(true));
        assert_eq!(Fields::of(r#"{"term":1,"conflict":{"index":4}}"#).accepts(), Some(false));
        assert!(Fields::of(r#"{"term":2,"preVote":true}"#).pre);
        // An outcome that is not understood does not count as a refusal.
        assert_eq!(Fields::of(r#"{"outcome":{"Ahead":{"last":7}}}"#).success, None);
        assert_eq!(Fields::of(r#"{"outcome":{"last":7,"term":2}}"#).success, None);
    }

    #[test]
    fn a_truncated_message_keeps_its_earlier_fields() {
        assert_eq!(Fields::of(r#"{"term":7,"entries":[{"ter ..."#).term, Some(7));
        let fields =
            Fields::of(r#"{"term":7,"prev":{"term":1,"index":9},"entries":["a\",",{"ter ..."#);
        assert_eq!((fields.term, fields.prev, fields.entries), (Some(7), Some((9, 1)), None));
        assert_eq!(Fields::of("nothing"), Fields::default());
    }
}
