//! Describes a call in words, using the solution's own method and field names.

use labrecord::model::{Call, Fate, Leg, Micros, seconds};

use super::content::{self, Gist};
use super::{Group, Step, Weight};

/// The delay above which a message counts as slow. A slow message is quoted with its arrival time.
pub(super) const SLOW: Micros = 50_000;

/// An RPC call, together with the server group whose recording contains the call.
#[derive(Clone, Copy)]
pub(super) struct Exchange<'a> {
    pub(super) group: &'a Group<'a>,
    pub(super) call: &'a Call,
}

/// The outcome of a call, from the caller's point of view.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Outcome {
    Answered(Gist),
    /// The request arrived and got no reply. No other call to its method got one either, so it may be a one-way
    /// message. Holds a summary of the request.
    Delivered(Gist),
    /// The request arrived, but its handler has not returned.
    Unanswered,
    ReplyMissing,
    NotDelivered,
}

impl<'a> Exchange<'a> {
    pub(super) fn sent(&self) -> Micros {
        self.call.request.sent
    }

    pub(super) fn caller(&self) -> String {
        self.group.peer(self.call.from)
    }

    pub(super) fn callee(&self) -> String {
        self.group.peer(self.call.to)
    }

    /// Returns the method's name, without the service prefix.
    pub(super) fn method(&self) -> &'a str {
        let method = &self.group.run.methods[self.call.method];
        method.rsplit('.').next().unwrap_or(method)
    }

    /// Returns the request, and the reply if there is one.
    pub(super) fn legs(&self) -> impl Iterator<Item = &'a Leg> {
        [&self.call.request].into_iter().chain(&self.call.reply)
    }

    pub(super) fn bytes(&self) -> usize {
        self.legs().map(|leg| leg.bytes).sum()
    }

    pub(super) fn content(&self, leg: &Leg) -> &'a str {
        leg.content.map_or("", |content| &self.group.run.contents[content])
    }

    pub(super) fn outcome(&self) -> Outcome {
        let Call { request, reply, method, .. } = self.call;
        match reply {
            Some(reply) if reply.arrived.is_none() => Outcome::ReplyMissing,
            Some(reply) => Outcome::Answered(content::gist(self.content(reply))),
            None if request.arrived.is_none() => Outcome::NotDelivered,
            None if self.group.answered_methods.contains(method) => Outcome::Unanswered,
            None => Outcome::Delivered(content::gist(self.content(request))),
        }
    }

    /// Returns a key that is equal for calls with the same request and the same outcome.
    pub(super) fn likeness(&self) -> impl Ord + use<'a> {
        let of_leg =
            |leg: &Leg| (self.content(leg), leg.bytes, leg.arrived.is_some(), leg.fate as u8);
        // A long message is recorded only in part, so we cannot tell whether it equals any other.
        let unique = self.content(&self.call.request).ends_with(" ...").then_some(self.sent());
        (unique, self.method(), self.legs().map(of_leg).collect::<Vec<_>>())
    }

    /// Returns `true` if this message was sent so shortly before the end of the run that it could not arrive.
    pub(super) fn is_in_flight(&self, leg: &Leg) -> bool {
        leg.arrived.is_none() && leg.fate == Fate::Usual && leg.sent + SLOW > self.group.end
    }

    /// Describes this call's request and reply as one step of a report. The step's time is when the request was sent.
    pub(super) fn quote(&self, weight: Weight) -> Step {
        let link = format!("{} to {}", self.caller(), self.callee());
        let fate = self.fate(&self.call.request);
        let text = format!("{link}: {}{fate}{}", self.request(), self.reply());
        self.step(self.call.from, self.sent(), weight, text)
    }

    /// Describes the arrival of a late or duplicate message at time `at`, and its effect on the receiver. If no such
    /// message of this call arrived at that time, describes the whole call instead.
    pub(super) fn quote_arrival(&self, at: Micros, weight: Weight) -> Step {
        let Call { from, to, request, reply, copies, .. } = self.call;
        let (caller, callee) = (self.caller(), self.callee());
        let asked = format!("{} of {}", self.request(), seconds(self.sent()));

        let late_reply = reply.as_ref().filter(|reply| late_arrival(reply) == Some(at));
        let (receiver, text) = if let Some(reply) = late_reply {
            let reply = content::short(self.content(reply));
            (*from, format!("{caller} gets a late reply {reply} from {callee}, to its {asked}"))
        } else if copies.contains(&at) {
            (*to, format!("{callee} gets a copy of {caller}'s {asked}"))
        } else if late_arrival(request) == Some(at) {
            (*to, format!("{callee} gets {caller}'s late {asked}{}", self.reply()))
        } else {
            return self.quote(weight);
        };

        // A message that was only a little late is routine.
        let is_stale = copies.contains(&at) || self.sent() + SLOW < at;
        let step = self.step(receiver, at, weight, text).clue_if(is_stale);
        match self.group.effect(receiver, self.call, at) {
            Some(effect) => step.with(&format!("then {effect}")),
            None => step,
        }
    }

    fn step(&self, peer: usize, at: Micros, weight: Weight, text: String) -> Step {
        let call = self.group.run.calls.element_offset(self.call);
        Step { call, ..self.group.step(peer, at, weight, text) }
    }

    fn request(&self) -> String {
        let json = self.content(&self.call.request);
        let fields = self.group.protocol.brief(json).unwrap_or_else(|| content::short(json));
        format!("{} {fields}", self.method())
    }

    fn reply(&self) -> String {
        let Call { request, reply, .. } = self.call;
        let Some(reply) = reply else {
            // Do not say "no reply" for a late request. Its caller has given up, so a reply would not be recorded.
            let is_missed = self.outcome() == Outcome::Unanswered && request.fate != Fate::Late;
            return if is_missed { "; no reply".to_owned() } else { String::new() };
        };
        let is_slow = request.arrived.is_some_and(|arrived| arrived + SLOW < reply.sent);
        let when = if is_slow { &format!(" at {}", seconds(reply.sent)) } else { "" };
        format!("; reply{when} {}{}", content::short(self.content(reply)), self.fate(reply))
    }

    /// Returns a note such as ` (lost)` if a message was late or did not arrive, and an empty string otherwise.
    fn fate(&self, leg: &Leg) -> String {
        if let Some(at) = late_arrival(leg) {
            return format!(" (arrives at {})", seconds(at));
        }
        if leg.arrived.is_some() || self.is_in_flight(leg) {
            return String::new();
        }
        match leg.fate {
            Fate::Lost => " (lost)".to_owned(),
            Fate::NoPath => " (no connection)".to_owned(),
            _ => " (has not arrived)".to_owned(),
        }
    }
}

fn late_arrival(leg: &Leg) -> Option<Micros> {
    leg.arrived.filter(|at| leg.sent + SLOW < *at || leg.fate == Fate::Late)
}
