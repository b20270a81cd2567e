//! Chooses the point at which a report suggests stopping in a debugger.

use std::collections::BTreeMap;

use labrecord::model::{Micros, Run};
use labrecord::{Stop, Verdict};

use super::Subject;

/// The maximum time that the tester takes to observe a server's decision. The delay is a few scheduling steps.
const REACTION: Micros = 100;

/// The data needed to choose where a debugger should stop. It is collected from a run's recording.
pub struct Stops {
    at_failure: Option<Stop>,
    verdict: Verdict,
    /// The times at which requests and replies reached each node.
    arrivals: BTreeMap<String, Vec<Micros>>,
}

impl Stops {
    /// Reads a run's recording, and collects the facts needed to choose where a debugger should stop. Returns `None` if
    /// the run passed.
    pub fn of(run: &Run) -> Option<Stops> {
        let subject = Subject::of(run, &())?;
        let mut arrivals = BTreeMap::<_, Vec<_>>::new();
        for group in &subject.groups {
            for arrival in &group.arrivals {
                arrivals.entry(group.peer(arrival.receiver)).or_default().push(arrival.at);
            }
        }
        Some(Stops { at_failure: at_failure(&subject), verdict: subject.verdict.kind, arrivals })
    }

    /// Returns the best place to stop in a debugger: the arrival of the first message that may have caused
    /// `violation`. If `violation` is `None`, the test's failure takes its place. If the run panicked, the best place
    /// is the panic itself.
    pub fn best(self, violation: Option<Stop>) -> Option<Stop> {
        if self.verdict == Verdict::Panic {
            return self.at_failure;
        }
        let Stop { node, at } = violation.or(self.at_failure)?;
        let recently = at.saturating_sub(REACTION)..at;
        let arrivals = self.arrivals.get(&node).into_iter().flatten();
        let first = arrivals.filter(|arrival| recently.contains(arrival)).min();
        Some(Stop { node, at: first.map_or(recently.start, |arrival| arrival + 1) })
    }
}

/// Returns a debugger stop at the time of the failure. If the failure concerns a client, the stop is on that client.
/// Otherwise, it is on the last server that the failure names.
fn at_failure(subject: &Subject<'_>) -> Option<Stop> {
    let server = || {
        let group = subject.groups.iter().find(|group| !group.holders.is_empty())?;
        let blamed = group.run.verdict.as_ref().and(subject.verdict.subject.servers.last());
        Some(group.peer(*blamed.or(group.holders.first())?))
    };
    let client = subject.clients.first().map(ToString::to_string);
    Some(Stop { node: client.or_else(server)?, at: subject.end })
}
