//! Finds the exact points at which a debugger can show the steps that an analysis has named.

use std::collections::BTreeMap;

use labrecord::finding::{Finding, Source};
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

    /// Adds a stop at the failure itself, and moves each stop back to the message that may have caused its step. If the
    /// run panicked, the only stop is the panic.
    pub fn place(&self, findings: &mut Vec<Finding>) {
        findings.push(Finding { stop: self.at_failure.clone(), ..Finding::default() });
        for found in findings {
            if self.verdict == Verdict::Panic {
                found.stop.clone_from(&self.at_failure);
            } else if found.source != Source::Exit {
                found.stop = found.stop.take().map(|stop| self.at_cause(stop));
            }
        }
    }

    fn at_cause(&self, Stop { node, at }: Stop) -> Stop {
        let recently = at.saturating_sub(REACTION)..at;
        let arrivals = self.arrivals.get(&node).into_iter().flatten();
        let first = arrivals.filter(|arrival| recently.contains(arrival)).min();
        Stop { node, at: first.map_or(recently.start, |arrival| arrival + 1) }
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
