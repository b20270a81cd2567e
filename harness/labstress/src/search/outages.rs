//! Network faults that outlast the event that triggered them: isolated servers, held messages and cut links.

use labrpc::Decision;
use labrt::time::Duration;
use labtester::forced::{Choice, Trigger};
use raftapi::ServerId;

use super::scope;

/// How much faster held-back messages arrive than they were sent. When an outage ends, the messages arrive in order,
/// and the gaps between them are divided by this factor.
const CATCH_UP: u32 = 32;

#[derive(Default)]
pub(super) struct Outages(Vec<Outage>);

struct Outage {
    kind: Kind,
    since: Duration,
    until: Duration,
}

#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Isolated(ServerId),
    Held(ServerId),
    Cut { from: ServerId, to: ServerId },
}

impl Outages {
    /// Begins or ends an outage for a forced fault. Does nothing if the fault does not concern an outage. `choice` is
    /// the fault, and `what` is the event that triggered it.
    pub(super) fn choose(&mut self, choice: Choice, what: Trigger, now: Duration) {
        let isolated = Kind::Isolated(what.server());
        let kind = match (choice, what) {
            (Choice::Isolate, _) => isolated,
            (Choice::Hold, Trigger::Message { to, .. }) => Kind::Held(to),
            (Choice::Cut, Trigger::Message { from, to, .. }) => Kind::Cut { from, to },
            (Choice::Rejoin, _) => return self.0.retain(|outage| outage.kind != isolated),
            _ => return,
        };
        self.0.push(Outage { kind, since: now, until: now + scope::outage(what) });
    }

    /// Forgets the outages that have ended.
    pub(super) fn expire(&mut self, now: Duration) {
        self.0.retain(|outage| outage.until > now);
    }

    /// Returns the time at which the last outage ends, or `None` if there are no outages.
    pub(super) fn end(&self) -> Option<Duration> {
        self.0.iter().map(|outage| outage.until).max()
    }

    pub(super) fn isolates(&self, server: ServerId) -> bool {
        self.0.iter().any(|outage| outage.kind == Kind::Isolated(server))
    }

    /// Decides what happens to a message sent at `now`. Returns `None` if no outage affects it. If several do, the most
    /// severe one wins.
    pub(super) fn decide(&self, from: ServerId, to: ServerId, now: Duration) -> Option<Decision> {
        let mut arrival = None;
        for &Outage { kind, since, until } in &self.0 {
            match kind {
                _ if until <= now => {}
                Kind::Held(server) if server == from || server == to => {
                    arrival = arrival.max(Some(until + now.saturating_sub(since) / CATCH_UP));
                }
                Kind::Isolated(server) if server == from || server == to => {
                    return Some(Decision::Lost);
                }
                _ if kind == (Kind::Cut { from, to }) => return Some(Decision::Lost),
                _ => {}
            }
        }
        arrival.map(|arrival| Decision::Late(arrival.saturating_sub(now)))
    }
}

#[cfg(test)]
mod tests;
