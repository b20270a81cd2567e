//! Servers that answer late or never, and clients that keep asking a server that cannot help.

use std::collections::BTreeMap;

use super::super::Act;
use super::super::timers::ms;
use super::Clients;
use crate::hints;
use crate::model::{Call, Event, EventKind, Micros, Operation};
use crate::titles::Symptom;

/// A server answers or refuses a request within this time.
const ANSWER_LIMIT: Micros = 1_200_000;

/// A server that has applied an operation answers within this time.
const AT_ONCE: Micros = 30_000;

/// This many calls in a row to the same silent server are reported.
const STICKY: usize = 6;

/// A client that is refused by all servers several times within this time does not pause between attempts.
const HASTE: Micros = 30_000;

/// This many operations in a row are reported if each is first sent to a server other than the one that answered the
/// previous operation.
const ASTRAY: usize = 3;

/// Maximum number of late answers that are reported.
const LATE_ANSWERS: usize = 10;

/// A violation by a server, or by a client.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Delay {
    at: Micros,
    peer: usize,
    text: String,
    hint: &'static str,
}

impl Clients<'_> {
    /// Reports requests that wait although the server could answer.
    pub(super) fn check_answers(&mut self) {
        let end = self.run.verdict.as_ref().map_or(self.run.end, |verdict| verdict.at);
        let mut delays = Vec::new();
        let mut refusals: BTreeMap<(usize, usize, &str), usize> = BTreeMap::new();
        for call in self.calls.values().flatten() {
            let Some(came) = call.request.arrived else { continue };
            let Some(operation) = self.operation(call).filter(|op| self.matters(op)) else {
                continue;
            };
            let left = call.reply.as_ref().map_or(end, |reply| reply.sent);
            let server = call.to;
            let name = &self.run.peers[call.from];
            let later = &self.run.events[self.run.events.partition_point(|it| it.at < came)..];
            let meanwhile = later.iter().take_while(|event| event.at <= left);
            let mut own = meanwhile.filter(|event| event.server == Some(server));
            let crashes =
                |it: &Event| it.what == EventKind::Crashed && (came + 1..left).contains(&it.at);
            if left < came || own.clone().any(crashes) {
                continue;
            }

            let is_asked = |event: &&Event| match event.what {
                EventKind::Applied { index, term, .. } => {
                    operation.entries.contains(&(index, term))
                }
                _ => false,
            };
            // The entry of a get is not known. And if other entries are applied instead, the server should answer that
            // the operation may be lost.
            let asked = own.clone().find(is_asked);
            let applied =
                asked.or_else(|| own.find(|it| matches!(it.what, EventKind::Applied { .. })));
            let mut add = |at, text, hint| delays.push(Delay { at, peer: server, text, hint });
            if let Some(applied) = applied.map(|event| event.at).filter(|at| at + AT_ONCE < left) {
                let what = match asked {
                    Some(_) => format!("what {name} asked for"),
                    None => format!("an entry since {name} asked"),
                };
                let text = format!(
                    "S{server} has applied {what} at {:.6} s, but does not answer for {} ms",
                    ms(applied) / 1000.0,
                    (left - applied) / 1000
                );
                add(applied + AT_ONCE, text, hints::WAKES);
            } else if came + ANSWER_LIMIT < left {
                let text = format!(
                    "S{server} was asked by {name} at {:.6} s, and neither answers nor refuses \
                     for {:.1} s",
                    ms(came) / 1000.0,
                    ms(left - came) / 1000.0
                );
                add(came + ANSWER_LIMIT, text, hints::WAKES);
            }
            if let Some(reply) = self.refusal(call).filter(|_| applied.is_some()) {
                let times = refusals.entry((call.from, server, reply)).or_default();
                *times += 1;
                if *times == 3 {
                    let text = format!(
                        "S{server} applies an entry after {name}'s request arrives, but answers \
                         with {reply}, for the third time"
                    );
                    add(left, text, hints::WRONG_REFUSAL);
                }
            }
        }
        delays.sort_unstable();
        for Delay { at, peer, text, hint } in delays.into_iter().take(LATE_ANSWERS) {
            self.report(at, peer, Act::Answer, text).hint(hint);
        }
    }

    fn refusal(&self, call: &Call) -> Option<&str> {
        self.reply(call).filter(|text| self.refusals.contains(text))
    }

    /// Returns `true` if the failure can be about this operation. A deadline is missed by one that is under way.
    fn matters(&self, operation: &Operation) -> bool {
        self.run.verdict.as_ref().is_none_or(|verdict| {
            Symptom::of(verdict) != Symptom::SlowOperation
                || operation.to.is_none_or(|to| to + AT_ONCE > verdict.at)
        })
    }

    /// Reports clerks that keep asking a server that cannot help, or ask without a pause.
    pub(super) fn check_clerks(&mut self) {
        let mut delays = Vec::new();
        for (&peer, calls) in &self.calls {
            let name = &self.run.peers[peer];
            let mut add = |call: &Call, text, hint| {
                delays.push(Delay { at: call.request.sent, peer, text, hint });
            };
            let mut sticky = 0;
            for [before, call] in calls.array_windows() {
                let is_unanswered = before.reply.as_ref().is_none_or(|it| it.arrived.is_none());
                sticky = if is_unanswered && before.to == call.to { sticky + 1 } else { 0 };
                if sticky == STICKY && self.operation(call).is_some_and(|op| self.matters(op)) {
                    let text = format!(
                        "{name} calls S{} again, although it has not answered the last {STICKY} \
                         calls",
                        call.to
                    );
                    add(call, text, hints::NEXT_SERVER);
                }
            }

            let round = 4 * self.run.servers;
            let hasty = calls.windows(round).find(|calls| {
                calls[round - 1].request.sent - calls[0].request.sent < HASTE
                    && calls.iter().filter_map(|call| self.refusal(call)).count() + 1 >= round
            });
            if let Some(calls) = hasty {
                let text =
                    format!("{name} asks {round} times within 30 ms, and is refused each time");
                add(calls[round - 1], text, hints::CLERK_PAUSES);
            }

            let mut astray = 0;
            let mut leader = None;
            for operation in self.run.operations.iter().filter(|op| op.client == *name) {
                let Some(first) = self.calls_of(operation).first().copied() else { continue };
                astray = if leader.is_some_and(|it| it != first.to) { astray + 1 } else { 0 };
                if astray == ASTRAY {
                    let text = format!(
                        "{name} first asks S{}, although another server answered its previous \
                         operation, for the {ASTRAY}rd time in a row",
                        first.to
                    );
                    add(first, text, hints::REMEMBERS_LEADER);
                }
                leader = self.answer(operation).map(|answer| answer.server).or(leader);
            }
        }
        for Delay { at, peer, text, hint } in delays {
            self.report(at, peer, Act::Request, text).hint(hint);
        }
    }
}
