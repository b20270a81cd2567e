//! The sequential specification of a versioned store, and the types that make up its history.

use std::fmt;

use kvapi::{PutError, Version, Versioned};
use labworld::text::seconds;
use linearize::model::{self, Model, Verdict};
use linearize::{Budget, check_model};

/// The operations that clients called on a store, with their results and timing.
pub type History = model::History<Op, Answer>;

/// One operation of a [`History`].
pub type Operation = model::Operation<Op, Answer>;

/// A get or a put.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Op {
    /// The key that the operation reads or writes.
    pub key: String,
    /// For a put, the new value and the version that the key is expected to have. `None` for a get.
    pub put: Option<Versioned>,
}

/// The result that a clerk returned for an operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Output {
    /// The result of a get.
    Get(Option<Versioned>),
    /// The result of a put.
    Put(Result<(), PutError>),
}

/// The network traffic that one operation caused.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Traffic {
    /// The number of requests that the clerk sent.
    pub requests: u64,
    /// The number of replies that the clerk received.
    pub replies: u64,
    /// Whether the network duplicated any of the requests.
    pub duplicated: bool,
}

/// The outcome of a completed operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Answer {
    /// The result that the clerk returned.
    pub output: Output,
    /// The network traffic that the operation caused.
    pub traffic: Traffic,
}

impl Answer {
    /// Returns `true` if this is the answer to a put that may or may not have taken effect.
    pub(crate) fn is_ambiguous(&self) -> bool {
        match self.output {
            Output::Put(Err(PutError::Maybe)) => true,
            // If the network duplicated the request, the server may have executed the duplicate first and then rejected
            // the original. A clerk cannot detect this.
            Output::Put(Err(PutError::WrongVersion)) => self.traffic.duplicated,
            _ => false,
        }
    }
}

/// The sequential model of a versioned store. Its state is the value and version of one key.
///
/// A put that returns [`PutError::Maybe`] is modelled like any other put: it executes once, during its call, and only
/// its result is unknown. A duplicate of the request has no effect, however late it arrives, because the request's
/// version does not match the key's version by then.
///
/// The model assumes that each put's version is one that the key has already reached, or one that the key will never
/// reach. Otherwise, a late duplicate could succeed after the call has returned.
#[derive(Debug, Clone, Copy)]
pub struct VersionedStore;

impl VersionedStore {
    /// Checks whether a history is linearizable.
    pub fn check(history: &History) -> Verdict<Versioned> {
        // Longer histories get a larger budget. To linearize an operation, the search spends one step on each
        // overlapping operation.
        let steps = Budget::default().steps + 200 * history.len() as u64;
        check_model(&VersionedStore, history, Budget::of_steps(steps))
    }
}

impl Model for VersionedStore {
    type Op = Op;
    type Output = Answer;
    type State = Versioned;

    fn initial(&self) -> Versioned {
        Versioned::default()
    }

    fn step(&self, entry: &Versioned, op: &Op, answer: Option<&Answer>) -> Option<Versioned> {
        if let Some(answer) = answer
            && !answer.is_ambiguous()
            && answer.output != output_at(entry, op)
        {
            return None;
        }
        match &op.put {
            Some(put) if put.version == entry.version => {
                Some(Versioned { value: put.value.clone(), version: put.version.next() })
            }
            _ => Some(entry.clone()),
        }
    }

    fn key<'a>(&self, op: &'a Op) -> &'a str {
        &op.key
    }

    fn is_read_only(&self, entry: &Versioned, op: &Op, answer: &Answer) -> bool {
        let Some(put) = &op.put else { return true };
        if answer.is_ambiguous() {
            // Versions only increase, so a put at an older version than the key's can never take effect.
            return put.version < entry.version;
        }
        answer.output != Output::Put(Ok(()))
    }
}

/// Returns the correct result of `op` when the key's current value and version are `entry`.
pub(crate) fn output_at(entry: &Versioned, op: &Op) -> Output {
    let exists = entry.version != Version::ABSENT;
    match &op.put {
        None => Output::Get(exists.then(|| entry.clone())),
        Some(put) if put.version == entry.version => Output::Put(Ok(())),
        Some(_) if exists => Output::Put(Err(PutError::WrongVersion)),
        Some(_) => Output::Put(Err(PutError::NoKey)),
    }
}

/// Describes an operation for a report: `C1: get("k") → None, from 0.010 s to 0.011 s`.
pub fn describe(operation: &Operation) -> String {
    let Operation { client, op, called, returned } = operation;
    let from = seconds(called.time);
    let Some(returned) = returned else {
        return format!("{client}: {op}, called at {from} s and not returned");
    };
    let Answer { output, traffic } = &returned.output;
    let text =
        format!("{client}: {op} → {output}, from {from} s to {} s", seconds(returned.at.time));
    if traffic.requests == 1 && traffic.replies == 1 {
        return text;
    }
    format!("{text} ({traffic})")
}

/// Formats like `get("k")` or `put("k", "a", v3)`.
impl fmt::Display for Op {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let key = Quoted(&self.key);
        match &self.put {
            None => write!(f, "get({key})"),
            Some(put) => write!(f, "put({key}, {}, {})", Quoted(&put.value), put.version),
        }
    }
}

/// Formats like `("a", v4)`, `None`, `Ok` or `WrongVersion`.
impl fmt::Display for Output {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Output::Get(Some(entry)) => write!(f, "({}, {})", Quoted(&entry.value), entry.version),
            Output::Get(None) => f.write_str("None"),
            Output::Put(Ok(())) => f.write_str("Ok"),
            Output::Put(Err(error)) => write!(f, "{error:?}"),
        }
    }
}

/// Formats like `2 requests, 1 reply`.
impl fmt::Display for Traffic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let requests = if self.requests == 1 { "request" } else { "requests" };
        let replies = if self.replies == 1 { "reply" } else { "replies" };
        write!(f, "{} {requests}, {} {replies}", self.requests, self.replies)
    }
}

/// Formats a string in quotes, truncated if it is long.
pub(crate) struct Quoted<'a>(pub(crate) &'a str);

impl fmt::Display for Quoted<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const SHOWN: usize = 24;
        match self.0.char_indices().nth(SHOWN) {
            None => write!(f, "{:?}", self.0),
            Some((end, _)) => write!(f, "{:?}... ({} bytes)", &self.0[..end], self.0.len()),
        }
    }
}
