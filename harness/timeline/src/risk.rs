//! When a run was lost: the probability of its failure, over its time.
//!
//! A [`Sample`] repeats the run up to an instant, and continues it several times with other random choices. Where the
//! share of failures jumps, the run made a choice that the failure depends on. That may be well before its effect: a
//! timeout is chosen when the timer is set, and the fate of a message when it is sent.

use std::cmp::Reverse;
use std::fmt;
use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::diagnosis;
use crate::model::{Call, EventKind, Fate, Leg, Micros, Role, Run};
use crate::rules::Finding;
use crate::why::describe;

/// The least rise between two samples that is a jump, in percentage points. With 30 runs, less may be noise.
const JUMP: u32 = 25;

/// Samples are taken at multiples of this time.
const RESOLUTION: Micros = 1000;

/// Samples divide a run into at least this many intervals.
const INTERVALS: u64 = 15;

/// The probability of a failure, over the time of a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Risk {
    /// The measurements, by time. The last one is the failure itself.
    pub samples: Vec<Sample>,
    /// At most three jumps, the largest first.
    pub jumps: Vec<Jump>,
}

/// The result of continuing a run from one instant.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sample {
    /// The instant.
    pub at: Micros,
    /// The number of continuations.
    pub runs: u32,
    /// How many of them ended with the same failure.
    pub failures: u32,
}

impl Sample {
    fn percent(self) -> u32 {
        100 * self.failures / self.runs.max(1)
    }

    fn rise_to(self, later: Sample) -> u32 {
        later.percent().saturating_sub(self.percent())
    }
}

/// An interval in which the failure became much more likely.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Jump {
    /// When it begins.
    pub from: Micros,
    /// When it ends.
    pub to: Micros,
    /// The probability at its beginning, in percent.
    pub before: u32,
    /// The probability at its end, in percent.
    pub after: u32,
    /// The most notable event in it.
    pub what: String,
}

/// Samples a run that failed at `end`: jumps first, by bisection, then the rest. `measure` returns `None` when time is up.
pub fn sample(end: Micros, mut measure: impl FnMut(Micros) -> Option<Sample>) -> Vec<Sample> {
    let Some(first) = measure(0) else { return Vec::new() };
    let mut samples = vec![first, Sample { at: end, runs: 1, failures: 1 }];
    // If every run fails, no choice matters.
    while first.failures < first.runs
        && let Some(next) = next_instant(&samples, end).and_then(&mut measure)
    {
        samples.insert(samples.partition_point(|sample| sample.at < next.at), next);
    }
    samples
}

fn next_instant(samples: &[Sample], end: Micros) -> Option<Micros> {
    let intervals = samples.array_windows().filter_map(|&[from, to]| {
        let (jump, width) = (Some(from.rise_to(to)).filter(|rise| *rise >= JUMP), to.at - from.at);
        let middle = from.at.midpoint(to.at).next_multiple_of(RESOLUTION);
        let is_open = width > RESOLUTION && (jump.is_some() || width > end / INTERVALS);
        is_open.then_some((jump, width, middle))
    });
    intervals.max().map(|(_, _, middle)| middle)
}

impl Risk {
    /// Finds the jumps in the samples of a run. Returns `None` if there are no samples.
    pub fn of(run: &Run, findings: &[Finding], samples: Vec<Sample>) -> Option<Risk> {
        let mut pairs: Vec<[Sample; 2]> = samples.array_windows().copied().collect();
        pairs.retain(|&[from, to]| from.rise_to(to) >= JUMP);
        pairs.sort_by_key(|&[from, to]| Reverse((from.rise_to(to), to.at)));
        let jump = |[from, to]: [Sample; 2]| Jump {
            from: from.at,
            to: to.at,
            before: from.percent(),
            after: to.percent(),
            what: most_notable(run, findings, &(from.at..to.at + 1)),
        };
        let jumps = pairs.into_iter().take(3).map(jump).collect();
        (!samples.is_empty()).then_some(Risk { samples, jumps })
    }
}

/// Formats the line `lost` of a report.
impl fmt::Display for Risk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(Jump { from, to, before, after, what }) = self.jumps.first() {
            let (from, to) = (diagnosis::at(*from), diagnosis::at(*to));
            return write!(f, "between {from} ({before} %) and {to} ({after} %): {what}");
        }
        let Some(first @ Sample { runs, failures, .. }) = self.samples.first() else {
            return Ok(());
        };
        let when = if first.percent() + JUMP > 100 { "from the start" } else { "gradually" };
        write!(f, "{when}: with other random choices, {failures} of {runs} runs fail like this")
    }
}

/// Describes the event in an interval that is most likely to matter.
fn most_notable(run: &Run, findings: &[Finding], within: &Range<Micros>) -> String {
    /// In a longer interval, too much happens to pick one event.
    const LONGEST: Micros = 50_000;
    if let Some(finding) = findings.iter().find(|finding| within.contains(&finding.at)) {
        return finding.text.clone();
    }
    if within.end - within.start > LONGEST {
        return "there was no time to narrow this down (LAB_WHEN=60 allows a minute)".to_owned();
    }
    let events = || run.events.iter().filter(|event| within.contains(&event.at));
    let messages = || run.calls.iter().flat_map(|call| messages(run, call, within));
    let fault = events().find_map(|event| match &event.what {
        EventKind::Fault(text) => Some(format!("a fault of the test ({text})")),
        _ => None,
    });
    let unlucky = || messages().find_map(|(message, fault)| Some(format!("{message} {}", fault?)));
    timeout(run, within)
        .or_else(unlucky)
        .or(fault)
        .or_else(|| events().find_map(|event| describe(event.server?, &event.what)))
        .or_else(|| messages().next().map(|(message, _)| format!("{message} is sent")))
        .unwrap_or_else(|| "a server or the test chooses how long to wait".to_owned())
}

/// Returns the messages of a call that were sent in an interval, each with its fault, if it has one.
fn messages(run: &Run, call: &Call, within: &Range<Micros>) -> Vec<(String, Option<&'static str>)> {
    let (from, to) = (&run.peers[call.from], &run.peers[call.to]);
    let method = run.methods[call.method].rsplit('.').next().unwrap_or_default();
    let fault = |leg: &Leg| match leg.fate {
        Fate::Lost => Some("is lost"),
        Fate::Late => Some("is held back"),
        _ => None,
    };
    let twice = (!call.copies.is_empty()).then_some("will arrive twice");
    let mut messages = Vec::new();
    if within.contains(&call.request.sent) {
        messages.push((format!("{method} from {from} to {to}"), fault(&call.request).or(twice)));
    }
    if let Some(reply) = call.reply.as_ref().filter(|reply| within.contains(&reply.sent)) {
        messages.push((format!("the reply of {to} to {method} from {from}"), fault(reply)));
    }
    messages
}

/// Describes the first election whose timeout was probably chosen in an interval: the candidate started, or
/// received its last request, in it.
fn timeout(run: &Run, within: &Range<Micros>) -> Option<String> {
    let later = run.events.iter().filter(|event| event.at >= within.end);
    let mut campaigns = later.filter(
        |event| matches!(&event.what, EventKind::State(change) if change.role == Some(Role::Candidate)),
    );
    let campaign = campaigns.next()?;
    let server = campaign.server?;
    let requests = run.calls.iter().filter(|call| call.to == server && call.from < run.servers);
    let starts = run
        .events
        .iter()
        .filter(|event| event.server == Some(server) && event.what == EventKind::Started);
    let resets =
        requests.filter_map(|call| call.request.arrived).chain(starts.map(|start| start.at));
    let reset = resets.filter(|at| *at < campaign.at).max()?;
    let when = diagnosis::at(campaign.at);
    within
        .contains(&reset)
        .then(|| format!("S{server} picks the timeout after which it asks for votes, at {when}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::Event;

    fn measured(failures: impl Fn(Micros) -> u32) -> Risk {
        let crash = Event { at: 3_412_500, server: Some(2), task: None, what: EventKind::Crashed };
        let run = Run { events: vec![crash], ..Run::default() };
        let samples = sample(9_000_123, |at| Some(Sample { at, runs: 30, failures: failures(at) }));
        Risk::of(&run, &[], samples).unwrap()
    }

    #[test]
    fn a_jump_is_narrowed_down_to_a_millisecond() {
        let risk = measured(|at| if at < 3_412_500 { 3 } else { 30 });
        assert_eq!(risk.to_string(), "between 3.412 s (10 %) and 3.413 s (100 %): S2 crashes");
        assert!((20..30).contains(&risk.samples.len()), "{risk:?}");
    }

    #[test]
    fn no_moment_is_named_without_a_jump() {
        let certain = measured(|_| 30);
        assert!(certain.to_string().starts_with("from the start"));
        assert_eq!(certain.samples.len(), 2);
        let slope = measured(|at| u32::try_from(at / 300_000).unwrap());
        assert!(slope.to_string().starts_with("gradually"));
    }
}
