//! Translates a run's calls into the specification's messages.

use serde_json::Value;
use timeline::Run;
use timeline::fields::{Entry, Fields};
use timeline::model::{Call, Leg};

/// The fields that a request may have, in lower case and without underscores. Any other field might change its meaning.
const REQUEST_FIELDS: &str = "term candidate candidateid leader leaderid from pre prevote isprevote \
    last lastlog lastindex lastterm lastlogindex lastlogterm \
    prev prevlog previndex prevterm prevlogindex prevlogterm entries log leadercommit commitindex commit \
    lastincluded lastincludedindex lastincludedterm data snapshot offset done";

/// The reply fields that are known not to signal that only some of the entries were accepted.
const REPLY_FIELDS: &str =
    "term success hint conflict conflictindex conflictterm xterm xindex xlen";

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Kind {
    PreVote,
    Vote,
    Append,
    Install,
}

/// A request between two servers, and its response. Any condition on an unknown (`None`) field is assumed to hold.
pub(crate) struct Message<'a> {
    pub(crate) call: &'a Call,
    pub(crate) kind: Kind,
    pub(crate) term: u64,
    pub(crate) request: &'a Fields,
    pub(crate) response: Option<&'a Fields>,
    /// `true` if success means that the follower has all entries of the request.
    pub(crate) is_all_or_nothing: bool,
}

impl Message<'_> {
    /// Returns `mvoteGranted` or `msuccess`.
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

    /// Returns the entry that precedes the new ones. If it is unknown, returns index 0, which every log has.
    pub(crate) fn prev(&self) -> Entry {
        self.request.prev.unwrap_or((0, 0))
    }

    /// Returns the last entry in the sender's log that the request refers to.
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

    /// Returns the highest index that the request may refer to.
    pub(crate) fn end(&self) -> u64 {
        self.last().unwrap_or((u64::MAX, 0)).0
    }

    /// Returns the term of the previous entry or of a new one.
    pub(crate) fn term_at(&self, index: u64) -> Option<u64> {
        let prev = self.request.prev?;
        match usize::try_from(index.checked_sub(prev.0)?).ok()? {
            0 => Some(prev.1),
            nth => self.request.entries.as_ref()?.get(nth - 1).copied(),
        }
    }

    /// Returns `true` if this entry may be among the new ones, or in the snapshot.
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

/// Returns the messages between servers, or why they cannot be parsed. `words` are the parsed [`Run::contents`].
pub(crate) fn read<'a>(run: &'a Run, words: &'a [Fields]) -> Result<Vec<Message<'a>>, String> {
    let mut messages = Vec::new();
    for (method, name) in run.methods.iter().enumerate() {
        // All messages of a method have the same fields, so one that was recorded in full is enough.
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
            // The previous index may be -1, for example, if messages number entries from 0 while views number them from
            // 1.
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

/// Whether a type of message has only known fields.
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
