//! Servers that answer late or never, and clients that keep asking a server that cannot help.

use crate::hints;
use crate::model::{Call, Event, EventKind, Micros, Operation};
use crate::table::Table;
use crate::titles;

use super::super::Act;
use super::super::timers::ms;
use super::Clients;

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

impl Clients<'_> {
    /// Reports requests that wait although the server could answer.
    pub(super) fn slow(&mut self) {
        let end = self.run.verdict.as_ref().map_or(self.run.end, |verdict| verdict.at);
        let mut late: Vec<(Micros, usize, String, &str)> = Vec::new();
        let mut again: Table<(usize, usize, &str), usize> = Table::default();
        for call in self.calls.values().flatten() {
            let Some(came) = call.request.arrived else { continue };
            let left = call.reply.as_ref().map_or(end, |reply| reply.sent);
            let (server, name) = (call.to, &self.run.peers[call.from]);
            let events =
                &self.run.events[self.run.events.partition_point(|event| event.at < came)..];
            let meanwhile = events.iter().take_while(|event| event.at <= left);
            let mut own = meanwhile.filter(|event| event.server == Some(server));
            let crashes = |event: &Event| {
                event.what == EventKind::Crashed && (came + 1..left).contains(&event.at)
            };
            if left < came || own.clone().any(crashes) {
                continue;
            }
            let operation = self.operation(call);
            if !operation.is_some_and(|operation| self.matters(operation)) {
                continue;
            }
            let is_asked = |event: &&Event| match event.what {
                EventKind::Applied { index, term, .. } => {
                    operation.is_some_and(|operation| operation.entries.contains(&(index, term)))
                }
                _ => false,
            };
            // The entry of a get is not known. And if other entries are applied instead, the server should answer that
            // the operation may be lost.
            let asked = own.clone().find(is_asked);
            let applied =
                asked.or_else(|| own.find(|event| matches!(event.what, EventKind::Applied { .. })));
            let applied = applied.map(|event| event.at);
            if let Some(applied) = applied.filter(|at| at + AT_ONCE < left) {
                let what = if asked.is_some() {
                    format!("what {name} asked for")
                } else {
                    format!("an entry since {name} asked")
                };
                let text = format!(
                    "S{server} has applied {what} at {:.6} s, but does not answer for {} ms",
                    ms(applied) / 1000.0,
                    (left - applied) / 1000
                );
                late.push((applied + AT_ONCE, server, text, hints::WAKES));
            } else if came + ANSWER_LIMIT < left {
                let text = format!(
                    "S{server} was asked by {name} at {:.6} s, and neither answers nor refuses for {:.1} s",
                    ms(came) / 1000.0,
                    ms(left - came) / 1000.0
                );
                late.push((came + ANSWER_LIMIT, server, text, hints::WAKES));
            }
            if applied.is_some()
                && let Some(text) = self.reply(call).filter(|text| self.refusals.contains(text))
            {
                let times = again.or_default((call.from, server, text));
                *times += 1;
                if *times == 3 {
                    let text = format!(
                        "S{server} applies an entry after {name}'s request arrives, but answers with {text}, for the third time"
                    );
                    late.push((left, server, text, hints::WRONG_REFUSAL));
                }
            }
        }
        late.sort_unstable();
        for (at, server, text, hint) in late.into_iter().take(10) {
            self.add(at, server, Act::Answer, None, text).hint(hint);
        }
    }

    /// Returns `true` if the failure can be about this operation. A deadline is missed by one that is under way.
    fn matters(&self, operation: &Operation) -> bool {
        self.run.verdict.as_ref().is_none_or(|verdict| {
            verdict.title != titles::SLOW_OPERATION
                || operation.to.is_none_or(|to| to + AT_ONCE > verdict.at)
        })
    }

    pub(super) fn wasteful(&mut self) {
        let mut found = Vec::new();
        for (client, calls) in self.calls.iter() {
            let name = &self.run.peers[*client];
            let mut sticky = 0;
            for pair in calls.windows(2) {
                let silent = pair[0].reply.as_ref().is_none_or(|reply| reply.arrived.is_none());
                let to = pair[1].to;
                sticky = if silent && pair[0].to == to { sticky + 1 } else { 0 };
                if sticky == STICKY && self.operation(pair[1]).is_some_and(|op| self.matters(op)) {
                    let text = format!(
                        "{name} calls S{to} again, although it has not answered the last {STICKY} calls"
                    );
                    found.push((pair[1].request.sent, *client, text, hints::NEXT_SERVER));
                }
            }
            let round = 4 * self.run.servers;
            let refused =
                |call: &&&Call| self.reply(call).is_some_and(|text| self.refusals.contains(text));
            let hasty = calls.windows(round).find(|calls| {
                calls[round - 1].request.sent - calls[0].request.sent < HASTE
                    && calls.iter().filter(refused).count() + 1 >= round
            });
            if let Some(calls) = hasty {
                let text =
                    format!("{name} asks {round} times within 30 ms, and is refused each time");
                found.push((calls[round - 1].request.sent, *client, text, hints::CLERK_PAUSES));
            }
            let (mut astray, mut last) = (0, None);
            for operation in self.run.operations.iter().filter(|op| op.client == *name) {
                let Some(first) = self.of(operation).first().copied() else { continue };
                astray = if last.is_some_and(|last| last != first.to) { astray + 1 } else { 0 };
                if astray == ASTRAY {
                    let text = format!(
                        "{name} first asks S{}, although another server answered its previous operation, for the {ASTRAY}rd time in a row",
                        first.to
                    );
                    found.push((first.request.sent, *client, text, hints::REMEMBERS_LEADER));
                }
                last = self.answer(operation).map(|answer| answer.server).or(last);
            }
        }
        for (at, client, text, hint) in found {
            self.add(at, client, Act::Request, None, text).hint(hint);
        }
    }
}
