//! Translates a run's calls into the specification's messages.

use serde_json::Value;
use timeline::Run;
use timeline::fields::{Entry, Fields};
use timeline::model::{Call, Leg};

/// The known request fields, in lower case and without underscores. A run whose requests have any other field is not
/// checked, because that field might change a request's meaning.
const REQUEST_FIELDS: &str = "term candidate candidateid leader leaderid from pre prevote isprevote \
    last lastlog lastindex lastterm lastlogindex lastlogterm \
    prev prevlog previndex prevterm prevlogindex prevlogterm entries log leadercommit commitindex commit \
    lastincluded lastincludedindex lastincludedterm data snapshot offset done";

/// The known reply fields. An unknown field might say that the follower accepted only some of the entries. So a
/// successful reply with an unknown field does not prove that the follower stored every entry.
const REPLY_FIELDS: &str =
    "term success hint conflict conflictindex conflictterm xterm xindex xlen";

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Kind {
    PreVote,
    Vote,
    Append,
    Install,
}

/// A request between two servers, and its response. A field is `None` if its value is unknown, and any of the
/// specification's conditions on that field are then assumed to hold.
pub(crate) struct Message<'a> {
    pub(crate) call: &'a Call,
    pub(crate) kind: Kind,
    pub(crate) term: u64,
    pub(crate) request: &'a Fields,
    pub(crate) response: Option<&'a Fields>,
    /// `true` if a successful response means that the follower has stored every entry in the request.
    pub(crate) is_all_or_nothing: bool,
}

impl Message<'_> {
    /// Returns whether the response grants the vote or reports success (`mvoteGranted` or `msuccess` in the
    /// specification). Returns `None` if there is no response, or if the result cannot be read from it.
    pub(crate) fn succeeds(&self) -> Option<bool> {
        let response = self.response?;
        let no_conflict = response.no_conflict.map(|none| none && !self.is_outdated());
        response.granted.or(response.success).or(no_conflict)
    }

    pub(crate) fn response_term(&self) -> u64 {
        self.response.and_then(|response| response.term).unwrap_or(0)
    }

    /// Returns `true` if the response has a newer term than the request.
    pub(crate) fn is_outdated(&self) -> bool {
        self.response_term() > self.term
    }

    /// Returns the entry that precedes the request's new entries. If it is unknown, returns index 0, which matches
    /// every log.
    pub(crate) fn prev(&self) -> Entry {
        self.request.prev.unwrap_or((0, 0))
    }

    /// Returns the highest log entry that the request refers to, or `None` if that entry is unknown.
    pub(crate) fn last(&self) -> Option<Entry> {
        match self.kind {
            Kind::PreVote | Kind::Vote => self.request.last,
            Kind::Install => self.request.snapshot,
            Kind::Append => {
                let end = self.request.end()?;
                Some((end, self.term_at(end)?))
            }
        }
    }

    /// Returns the highest index that the request refers to, or `u64::MAX` if that is unknown.
    pub(crate) fn end(&self) -> u64 {
        self.last().unwrap_or((u64::MAX, 0)).0
    }

    /// Returns the term of the entry at `index` according to the request, or `None` if the request does not say. A
    /// request gives the terms of its new entries and of the entry just before them.
    pub(crate) fn term_at(&self, index: u64) -> Option<u64> {
        let prev = self.request.prev?;
        match usize::try_from(index.checked_sub(prev.0)?).ok()? {
            0 => Some(prev.1),
            nth => self.request.entries.as_ref()?.get(nth - 1).copied(),
        }
    }

    /// Returns `true` if the request may contain this entry, either among its new entries or in its snapshot.
    pub(crate) fn carries(&self, (index, term): Entry) -> bool {
        match (self.kind, self.last()) {
            (Kind::PreVote | Kind::Vote, _) => false,
            (_, None) => index > self.prev().0,
            (Kind::Install, Some(last)) => index < last.0 || last == (index, term),
            (Kind::Append, _) => index > self.prev().0 && self.term_at(index) == Some(term),
        }
    }

    /// Returns `true` if every field of the specification's message is known.
    pub(crate) fn is_complete(&self) -> bool {
        self.last().is_some()
            && (self.kind != Kind::Append || self.request.commit.is_some())
            && (self.kind == Kind::Install || self.response.is_none() || self.succeeds().is_some())
    }
}

/// Returns the messages that the servers sent each other, or the reason why they cannot be parsed. `words` holds the
/// parsed fields of each item in [`Run::contents`].
pub(crate) fn read<'a>(run: &'a Run, words: &'a [Fields]) -> Result<Vec<Message<'a>>, String> {
    let mut messages = Vec::new();
    for (method, name) in run.methods.iter().enumerate() {
        // All messages of a method have the same fields, so it is enough to check the field names of the first request
        // and the first reply that were recorded in full.
        let (mut asked, mut answered) = (FieldNames::Unread, FieldNames::Unread);
        let kind = kind_of(name);
        for call in &run.calls {
            if call.method != method || call.from.max(call.to) >= run.servers {
                continue;
            }
            let Some(kind) = kind else { return Err(format!("it has no message like {name}")) };
            let with_term = |leg: &Leg| match leg.content.map(|content| &words[content]) {
                Some(words @ Fields { term: Some(term), .. }) => Ok((*term, words)),
                _ => Err(format!("a message of {name} has no field `term`")),
            };
            let (term, request) = with_term(&call.request)?;
            asked.read(run, &call.request, REQUEST_FIELDS);
            if let FieldNames::Unknown(field) = asked {
                return Err(format!("it does not know the field `{field}` of {name}"));
            }
            // The previous entry can be unreadable. For example, its index may be -1 if a solution numbers entries from
            // 0 in its messages but from 1 in its views.
            if request.entries.is_some() && request.prev.is_none() {
                return Err(format!("it cannot read the previous entry in {name}"));
            }
            let mut response = None;
            if let Some(reply) = &call.reply {
                response = Some(with_term(reply)?.1);
                answered.read(run, reply, REPLY_FIELDS);
            }
            let kind = if request.pre { Kind::PreVote } else { kind };
            let is_all_or_nothing = matches!(answered, FieldNames::Known);
            messages.push(Message { call, kind, term, request, response, is_all_or_nothing });
        }
    }
    Ok(messages)
}

fn kind_of(method: &str) -> Option<Kind> {
    match plain(method).strip_prefix("raft.")? {
        "prevote" | "requestprevote" => Some(Kind::PreVote),
        "requestvote" => Some(Kind::Vote),
        "appendentries" => Some(Kind::Append),
        "installsnapshot" => Some(Kind::Install),
        _ => None,
    }
}

/// The result of comparing a message type's field names with the known names. `Unknown` holds the first name that was
/// not recognized.
enum FieldNames {
    Unread,
    Known,
    Unknown(String),
}

impl FieldNames {
    fn read(&mut self, run: &Run, leg: &Leg, known: &str) {
        let (FieldNames::Unread, Some(content)) = (&self, leg.content) else { return };
        let Ok(Value::Object(fields)) = run.contents[content].parse() else { return };
        let is_unknown = |field: &&String| !known.split(' ').any(|name| name == plain(field));
        *self =
            fields.keys().find(is_unknown).cloned().map_or(FieldNames::Known, FieldNames::Unknown);
    }
}

fn plain(name: &str) -> String {
    name.replace('_', "").to_ascii_lowercase()
}
