//! Estimates how the probability of a failure changed over the course of a run.
//!
//! Each [`Sample`] replays the run up to some instant, then continues it several times with
//! different random choices. A jump in the failure rate marks a choice that the failure depends on.
//! The choice may come well before its effect: a timeout is chosen when the timer is set, and a
//! message's loss or delay when it is sent.

use std::cmp::Reverse;
use std::ops::Range;

use labrecord::model::{Call, EventKind, Fate, Leg, Micros, Run};
pub use labrecord::model::{Jump, Risk, Sample};

/// The sampling resolution, in microseconds. Samples are taken at multiples of it.
const RESOLUTION: Micros = 1000;

/// The minimum number of intervals into which the samples divide a run.
const INTERVALS: u64 = 15;

/// Samples the failure probability at several points in a run that failed at time `end`.
///
/// Jumps in the failure rate are located first, by bisection. The rest of the run is sampled afterwards. `measure`
/// takes one sample at the given time, or returns `None` if the time allowed for sampling has run out.
pub fn sample(end: Micros, mut measure: impl FnMut(Micros) -> Option<Sample>) -> Vec<Sample> {
    let Some(first) = measure(0) else { return Vec::new() };
    let mut samples = vec![first, Sample { at: end, runs: 1, failures: 1 }];
    // If every continuation from time 0 fails, no random choice matters. In that case, take no more samples.
    while first.failures < first.runs
        && let Some(next) = next_instant(&samples, end).and_then(&mut measure)
    {
        samples.insert(samples.partition_point(|sample| sample.at < next.at), next);
    }
    samples
}

fn next_instant(samples: &[Sample], end: Micros) -> Option<Micros> {
    let intervals = samples.array_windows().filter_map(|&[from, to]| {
        let (jump, width) = (from.jump_to(to), to.at - from.at);
        let middle = from.at.midpoint(to.at).next_multiple_of(RESOLUTION);
        let is_open = width > RESOLUTION && (jump.is_some() || width > end / INTERVALS);
        is_open.then_some((jump, width, middle))
    });
    intervals.max().map(|(_, _, middle)| middle)
}

/// Finds the largest jumps in the failure rate between consecutive samples. Returns `None` if `samples` is empty.
pub fn of(run: &Run, samples: Vec<Sample>) -> Option<Risk> {
    let mut pairs: Vec<[Sample; 2]> = samples.array_windows().copied().collect();
    // Ignore a jump in the failure rate that starts at time 0. A run makes many random choices at that instant, so
    // the jump cannot be attributed to a single event.
    pairs.retain(|&[from, to]| from.at > 0 && from.jump_to(to).is_some());
    pairs.sort_by_key(|&[from, to]| Reverse((from.jump_to(to), to.at)));
    let jump = |[from, to]: [Sample; 2]| Jump {
        from: from.at,
        to: to.at,
        before: from.percent(),
        after: to.percent(),
        what: most_notable(run, &(from.at..to.at + 1)),
    };
    let jumps = pairs.into_iter().take(3).map(jump).collect();
    (!samples.is_empty()).then_some(Risk { samples, jumps })
}

/// Returns `true` if an interval lasts at most 50 ms. If the failure rate jumps within so short an interval, the jump
/// can be attributed to a single event.
pub fn is_narrow(within: &Range<Micros>) -> bool {
    within.end - within.start <= 50_000
}

/// Describes the event in an interval that is most likely to matter.
fn most_notable(run: &Run, within: &Range<Micros>) -> String {
    if !is_narrow(within) {
        return "there was no time to narrow this down (LAB_WHEN=60 allows a minute)".to_owned();
    }
    let events = || run.events.iter().filter(|event| within.contains(&event.at));
    let messages = || run.calls.iter().flat_map(|call| messages(run, call, within));
    let fault = events().find_map(|event| match &event.what {
        EventKind::Fault(text) => Some(format!("a fault of the test ({text})")),
        _ => None,
    });
    let unlucky = || messages().find_map(|(message, fault)| Some(format!("{message} {}", fault?)));
    unlucky()
        .or(fault)
        .or_else(|| events().find_map(|event| event.what.describe(event.server?)))
        .or_else(|| messages().next().map(|(message, _)| format!("{message} is sent")))
        .unwrap_or_else(|| "a server or the test chooses how long to wait".to_owned())
}

/// Describes the request and the reply of a call, if they were sent within the interval. Each description is paired
/// with the network fault that affected the message, if any.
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

#[cfg(test)]
mod tests {
    use super::*;
    use labrecord::model::Event;

    fn measured(failures: impl Fn(Micros) -> u32) -> Risk {
        let crash = Event { at: 3_412_500, server: Some(2), task: None, what: EventKind::Crashed };
        let run = Run { events: vec![crash], ..Run::default() };
        let samples = sample(9_000_123, |at| Some(Sample { at, runs: 30, failures: failures(at) }));
        of(&run, samples).unwrap()
    }

    #[test]
    fn a_jump_is_narrowed_down_to_a_millisecond() {
        let risk = measured(|at| if at < 3_412_500 { 3 } else { 30 });
        assert_eq!(
            risk.to_string(),
            "from 3.412 s to 3.413 s, the chance of this failure rose from 10 % to 100 %: S2 crashes"
        );
        assert!((20..30).contains(&risk.samples.len()), "{risk:?}");
    }

    #[test]
    fn a_jump_at_the_start_is_not_reported() {
        assert_eq!(measured(|at| if at == 0 { 3 } else { 30 }).jumps, []);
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
