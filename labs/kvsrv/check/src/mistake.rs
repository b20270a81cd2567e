//! Classifies the mistake in a non-linearizable history, so that the report can explain it.
//!
//! The linearizability checker only finds the *culprit*: the first operation that fits no valid order. Version numbers
//! let us say more, because most violations are a contradiction between the culprit and one other operation, the
//! *witness*.

use kvapi::{PutError, Version, Versioned};
use linearize::OpId;
use linearize::model::Counterexample;

use crate::model::{History, Operation, Output, Quoted, output_at};

/// The kind of linearizability violation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A put took effect, but the clerk resent it and then reported it as rejected.
    RejectedAfterResend,
    /// A put was reported as rejected, but it either took effect or should have been accepted.
    WronglyRejected,
    /// Two operations show different values for the same version of a key, or two puts at that version both succeeded.
    Fork,
    /// An operation saw an old version of a key, after an earlier operation had shown that the key was newer.
    Stale,
    /// A put returned `Maybe`, but a later operation found that the key still had the put's expected version.
    MaybeUnsent,
    /// A put succeeded at a version that the key did not have.
    WronglyAccepted,
    /// A put returned `NoKey` when it should have returned `WrongVersion`, or the reverse.
    WrongError,
    /// A get returned a value and a version, but no put wrote that pair.
    Invented,
    /// A violation that fits none of the other kinds.
    Other,
}

/// A linearizability violation, as shown in the failure report and the timeline.
#[derive(Debug)]
pub struct Mistake {
    /// What kind of mistake it is.
    pub kind: Kind,
    /// The first operation that cannot be linearized.
    pub culprit: OpId,
    /// The operation that the culprit contradicts, or `None` if no single operation shows the contradiction.
    pub witness: Option<OpId>,
    /// A sentence that explains the contradiction.
    pub reason: String,
}

impl Kind {
    pub(crate) fn title(self) -> &'static str {
        match self {
            Kind::RejectedAfterResend => "a resent put took effect, but returned WrongVersion",
            Kind::WronglyRejected => "a put was wrongly rejected",
            Kind::Fork => "replies give one version of a key two values",
            Kind::Stale => "a key went back to an older version",
            Kind::MaybeUnsent => "a put returned Maybe, but the key is still at its version",
            Kind::WronglyAccepted => "a put succeeded at the wrong version",
            Kind::WrongError => "a put returned the wrong error",
            Kind::Invented => "a get returned what no put wrote",
            Kind::Other => "what clients saw is not linearizable",
        }
    }

    pub(crate) fn rule(self) -> &'static str {
        match self {
            Kind::RejectedAfterResend => {
                "WrongVersion means that the put had no effect; if an earlier attempt may have had \
                 one, the result is Maybe"
            }
            Kind::WronglyRejected | Kind::WronglyAccepted => {
                "a put takes effect and returns Ok if and only if its version matches the \
                 key's; an absent key is at v0"
            }
            Kind::Fork => "of all puts at one version of a key, at most one takes effect",
            Kind::Stale => {
                "an operation sees the effect of every operation that returned before it began"
            }
            Kind::MaybeUnsent => {
                "a clerk retries until it gets a reply, so even after Maybe the key is no \
                 longer at the put's version"
            }
            Kind::WrongError => {
                "a put with the wrong version returns NoKey if the key is absent, and \
                 WrongVersion if it exists"
            }
            Kind::Invented => {
                "a get returns the value of the latest put that took effect, and that put's \
                 version plus 1; or None if there was none"
            }
            Kind::Other => {
                "each operation appears to take effect at one instant between its call and its \
                 return (Herlihy and Wing 1990)"
            }
        }
    }

    /// Returns the report's hint. A replicated service has more possible causes than a single server.
    pub(crate) fn hint(self, is_replicated: bool) -> &'static str {
        match (self, is_replicated) {
            (Kind::RejectedAfterResend, false) => {
                "what the clerk returns if a put's first reply is lost, and the second says \
                 WrongVersion"
            }
            (Kind::RejectedAfterResend, true) => {
                "when the clerk returns Maybe: an attempt may have taken effect if it got no \
                 reply, or if the server abandoned it on losing leadership"
            }
            (Kind::WrongError, _) => {
                "that a put tests for an absent key before it tests for a version mismatch"
            }
            // The other kinds could be caused by the clerk, the server or its snapshots, so there is no specific hint.
            _ => "",
        }
    }
}

/// Classifies a violation, choosing the most specific kind that the history proves.
pub(crate) fn find(history: &History, found: &Counterexample<Versioned>) -> Mistake {
    let case = Case { history, found, culprit: &history[found.operation] };
    case.unwritten_read()
        .or_else(|| case.fork())
        .or_else(|| case.stale())
        .unwrap_or_else(|| case.wrong_result())
}

struct Case<'a> {
    history: &'a History,
    found: &'a Counterexample<Versioned>,
    culprit: &'a Operation,
}

impl<'a> Case<'a> {
    /// Checks whether the culprit is a get that returned a value and version that were never written. Either no put
    /// tried to write that pair, or every such put was rejected.
    fn unwritten_read(&self) -> Option<Mistake> {
        let Some(Output::Get(Some(read))) = output(self.culprit) else { return None };
        let wrote_value =
            |put: &Operation| put.op.put.as_ref().is_some_and(|p| p.value == read.value);
        let wrote_both = |put: &Operation| written(put).as_ref() == Some(read);

        let writers: Vec<_> = self.others().filter(|(_, put)| wrote_both(put)).collect();
        let Some(&(id, writer)) = writers.last() else {
            let witness = self.others().rfind(|(_, put)| wrote_value(put)).map(|(id, _)| id);
            let reason = match witness {
                _ if read.version == Version::ABSENT => "A key that exists is at least at v1.",
                Some(id)
                    if written(&self.history[id])
                        .is_some_and(|write| write.version < read.version) =>
                {
                    "That put has the same value, but would have produced a lower version."
                }
                Some(_) => "That put has the same value, but cannot have produced this version.",
                None => "No put on this key had that value by then.",
            };
            return Some(self.mistake(Kind::Invented, witness, reason));
        };
        if !writers.iter().all(|(_, put)| is_rejected(put)) {
            return None;
        }
        let reason = "The get returned that put's value and version, but the put was rejected.";
        Some(self.mistake(rejection(writer), Some(id), reason))
    }

    /// Looks for an operation that disagrees with the culprit about one version of the key. Either the two show
    /// different values for that version, or both are successful puts that created it.
    fn fork(&self) -> Option<Mistake> {
        let own = shown(self.culprit)?;
        let (id, other) = self.others().find(|(_, other)| {
            let Some(theirs) = shown(other) else { return false };
            let are_both_puts = other.op.put.is_some() && self.culprit.op.put.is_some();
            theirs.version == own.version && (theirs.value != own.value || are_both_puts)
        })?;
        let reason = if other.op.put.is_some() && self.culprit.op.put.is_some() {
            "Both puts had the same version, and both were told Ok.".to_owned()
        } else {
            format!("They show different values for {} of this key.", own.version)
        };
        Some(self.mistake(Kind::Fork, Some(id), &reason))
    }

    /// Checks whether the culprit saw a stale version. The proof is an earlier operation showing that the key already
    /// had a newer version.
    fn stale(&self) -> Option<Mistake> {
        let seen = match (output(self.culprit)?, &self.culprit.op.put) {
            (Output::Get(entry), _) => entry.as_ref().map_or(Version::ABSENT, |e| e.version),
            (Output::Put(Ok(())), Some(put)) => put.version,
            (Output::Put(Err(PutError::NoKey)), _) => Version::ABSENT,
            _ => return None,
        };
        let earlier = || self.others().filter(|(_, other)| other.precedes(self.culprit));
        let state = match seen {
            Version::ABSENT => "absent".to_owned(),
            version => format!("at {version}"),
        };

        let is_newer = |other: &Operation| shown(other).is_some_and(|entry| entry.version > seen);
        if let Some((id, _)) = earlier().rfind(|(_, other)| is_newer(other)) {
            let reason = format!("So the key was found {state} after it had a newer version.");
            return Some(self.mistake(Kind::Stale, Some(id), &reason));
        }

        let (id, _) = earlier().find(|(_, other)| {
            let is_at_seen = other.op.put.as_ref().is_some_and(|put| put.version == seen);
            is_at_seen && output(other) == Some(&Output::Put(Err(PutError::Maybe)))
        })?;
        let reason =
            format!("Whether or not that put took effect, the key cannot be {state} after it.");
        Some(self.mistake(Kind::MaybeUnsent, Some(id), &reason))
    }

    /// Classifies the culprit by comparing its answer with the one that the model gives after the longest linearizable
    /// prefix of the history.
    fn wrong_result(&self) -> Mistake {
        let entry = &self.found.state;
        let correct = output_at(entry, &self.culprit.op);
        let kind = match (output(self.culprit), &correct) {
            (Some(Output::Put(Ok(()))), _) => Kind::WronglyAccepted,
            (Some(Output::Put(Err(_))), Output::Put(Ok(()))) if self.is_ever_read() => {
                rejection(self.culprit)
            }
            (Some(Output::Put(Err(_))), Output::Put(Ok(()))) => Kind::WronglyRejected,
            (Some(Output::Put(Err(_))), _) => Kind::WrongError,
            _ => Kind::Other,
        };
        let state = match entry.version {
            Version::ABSENT => "absent".to_owned(),
            version => format!("at ({}, {version})", Quoted(&entry.value)),
        };
        let mut reason = format!(
            "The earlier operations leave the key {state}, so the result should be {correct}. \
             No other order fits either."
        );
        let is_source = |(_, other): &(OpId, &Operation)| written(other).as_ref() == Some(entry);
        if kind == Kind::WronglyRejected && rejection(self.culprit) == Kind::RejectedAfterResend {
            reason += " It was resent, so Maybe would fit as well.";
        }
        let source = self.others().rfind(is_source);
        if source.is_some_and(|(_, put)| output(put) == Some(&Output::Put(Err(PutError::Maybe)))) {
            reason += " A put that returns Maybe took effect, unless another put got there first.";
        }
        self.mistake(kind, source.map(|(id, _)| id), &reason)
    }

    /// Returns `true` if a get proves that the culprit, a put, took effect. The get must have returned the culprit's
    /// value and new version, and no other put may have tried to write the same pair.
    fn is_ever_read(&self) -> bool {
        let own = written(self.culprit);
        let on_key = || {
            self.history
                .operations()
                .iter()
                .filter(|operation| operation.op.key == self.culprit.op.key)
        };
        on_key().any(|get| shown(get) == own)
            && on_key().filter(|put| written(put) == own).count() == 1
    }

    /// Returns the other operations on the key that were called before the culprit returned.
    fn others(&self) -> impl DoubleEndedIterator<Item = (OpId, &'a Operation)> {
        let all = self.history.operations().iter().enumerate();
        all.map(|(index, other)| (OpId(index), other)).filter(|(id, other)| {
            *id != self.found.operation
                && other.op.key == self.culprit.op.key
                && !self.culprit.precedes(other)
        })
    }

    fn mistake(&self, kind: Kind, witness: Option<OpId>, reason: &str) -> Mistake {
        Mistake { kind, culprit: self.found.operation, witness, reason: reason.to_owned() }
    }
}

fn output(operation: &Operation) -> Option<&Output> {
    operation.output().map(|answer| &answer.output)
}

/// Returns the value and version that the key has if this put takes effect. Returns `None` for a get.
fn written(operation: &Operation) -> Option<Versioned> {
    let put = operation.op.put.as_ref()?;
    Some(Versioned { value: put.value.clone(), version: put.version.next() })
}

/// Returns the value and version that the key must have had, judging by this operation's answer. Returns `None` unless
/// it is a get that found the key or a put that returned `Ok`.
fn shown(operation: &Operation) -> Option<Versioned> {
    match output(operation)? {
        Output::Get(entry) => entry.clone(),
        Output::Put(Ok(())) => written(operation),
        Output::Put(Err(_)) => None,
    }
}

/// Returns `true` if the caller of a put was told that it had no effect.
fn is_rejected(put: &Operation) -> bool {
    put.output()
        .is_some_and(|answer| answer.output != Output::Put(Ok(())) && !answer.is_ambiguous())
}

/// Classifies a put that should not have been reported as rejected.
fn rejection(put: &Operation) -> Kind {
    let was_resent = put.output().is_some_and(|answer| answer.traffic.requests > 1);
    if was_resent && output(put) == Some(&Output::Put(Err(PutError::WrongVersion))) {
        Kind::RejectedAfterResend
    } else {
        Kind::WronglyRejected
    }
}
