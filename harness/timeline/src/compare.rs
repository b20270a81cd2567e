//! Finds the first event or message that differs between two runs, and describes it in words.
//!
//! Log lines and saves are not compared, so that adding a log line or a saved field does not count as a difference.

use labpage::happened::short;
use serde::Serialize;

use crate::messages::is_partial;
use crate::model::{Call, Change, Event, EventKind, Fate, Micros, Run};

/// The first difference between two runs.
#[derive(Debug, Serialize)]
pub struct Difference {
    /// How long the runs agree, and anything that limits the comparison.
    pub summary: String,
    /// What each run does next; `None` for a run that has ended.
    pub next: [Option<Moment>; 2],
}

/// An event, or the departure or arrival of a message.
#[derive(Debug, Clone, Serialize)]
pub struct Moment {
    /// When it happened.
    pub at: Micros,
    /// What happened.
    pub text: String,
    /// The whole contents of a message that is sent, if they were recorded.
    #[serde(skip)]
    json: Option<String>,
}

impl Difference {
    /// Compares two runs. Times are compared only if the runs have the same test and seed.
    pub fn between(run: &Run, other: &Run) -> Difference {
        let same_seed = run.test == other.test && run.seed == other.seed;
        let is_equal = |(a, b): &(&Moment, &Moment)| {
            let same_json = a.json.is_none() || b.json.is_none() || a.json == b.json;
            a.text == b.text && same_json && (a.at == b.at || !same_seed)
        };
        // A state that was inferred from messages would differ from an observed one, even in the same run.
        let with_states = parts(run).chain(parts(other)).all(|(_, part)| part.derived.is_empty());
        let both = [run, other].map(|run| moments(run, with_states));
        let equal = both[0].iter().zip(&both[1]).take_while(is_equal).count();
        let next = both.map(|moments| moments.into_iter().nth(equal).map(Moment::with_contents));

        let mut summary = match &next {
            [None, None] => format!("The runs have the same {equal} events."),
            [Some(a), Some(b)] if a.text == b.text && a.json != b.json => {
                format!("After {equal} equal events, a message differs in a part that is left out.")
            }
            _ => format!("The runs differ after {equal} equal events."),
        };
        if !same_seed {
            summary += " Their tests or seeds differ, so times are not compared, and the first \
                        difference may not matter.";
        }
        if is_partial(run) || is_partial(other) {
            summary += " Only a part of a long run was recorded, which may be all that differs.";
        }
        Difference { summary, next }
    }
}

impl Moment {
    fn with_contents(mut self) -> Moment {
        if let Some(json) = &self.json {
            self.text = format!("{}: {}", self.text, short(json));
        }
        self
    }
}

/// Returns a run and each of its groups, with the prefix that names the group in a sentence.
pub fn parts(run: &Run) -> impl Iterator<Item = (String, &Run)> {
    let prefix = |name: &str| if name.is_empty() { String::new() } else { format!("{name}: ") };
    let groups = run.groups.iter().map(move |group| (prefix(&group.name), &group.run));
    [(String::new(), run)].into_iter().chain(groups)
}

fn moments(run: &Run, with_states: bool) -> Vec<Moment> {
    let mut all = Vec::new();
    for (prefix, part) in parts(run) {
        let (mut arrivals, mut departures) = (Vec::new(), Vec::new());
        for call in &part.calls {
            add_call(part, call, &mut departures, &mut arrivals);
        }
        let is_compared =
            |event: &&Event| with_states || !matches!(event.what, EventKind::State(_));
        let events = part.events.iter().filter(is_compared).filter_map(|event| {
            Some(Moment { at: event.at, text: describe(part, event)?, json: None })
        });
        // Within a microsecond, a message causes events, which cause further messages. The sort keeps this order.
        let own = arrivals.into_iter().chain(events).chain(departures);
        all.extend(own.map(|moment| Moment { text: format!("{prefix}{}", moment.text), ..moment }));
    }
    all.sort_by_key(|moment| moment.at);
    all
}

fn add_call(run: &Run, call: &Call, departures: &mut Vec<Moment>, arrivals: &mut Vec<Moment>) {
    let (caller, callee) = (&run.peers[call.from], &run.peers[call.to]);
    let method = run.methods[call.method].rsplit('.').next().unwrap_or_default();
    let request = (&call.request, caller, callee, method.to_owned(), &call.copies[..]);
    let reply = call
        .reply
        .iter()
        .map(|leg| (leg, callee, caller, format!("the reply to {method}"), &[][..]));
    for (leg, from, to, name, copies) in [request].into_iter().chain(reply) {
        // The other fates can depend on what happens later, so they show as an arrival that is missing.
        let fate = match leg.fate {
            Fate::Lost => ", which is lost",
            Fate::Late => ", which is held back",
            _ => "",
        };
        let text = format!("{from} sends {name} to {to}{fate}");
        let json = leg.content.map(|content| run.contents[content].clone());
        departures.push(Moment { at: leg.sent, text, json });
        for &at in leg.arrived.iter().chain(copies) {
            let text = format!("{to} receives {name} from {from}");
            arrivals.push(Moment { at, text, json: None });
        }
    }
}

/// Describes an event, or returns `None` if it is not compared.
fn describe(run: &Run, event: &Event) -> Option<String> {
    if let EventKind::Fault(text) = &event.what {
        return Some(format!("test: {text}"));
    }
    let server = event.server?;
    let predicate = match &event.what {
        EventKind::Killed => "is killed".to_owned(),
        EventKind::Paused => "is paused".to_owned(),
        EventKind::Resumed => "is resumed".to_owned(),
        EventKind::Refused => "refuses a command, although it leads".to_owned(),
        EventKind::Snapshot { index } => format!("is given a snapshot up to i{index}"),
        EventKind::Installed { index, term } => {
            format!("delivers a snapshot up to T{term}:i{index}")
        }
        EventKind::Link { to, up } => {
            format!("{} its link to {}", if *up { "gains" } else { "loses" }, run.peers.get(*to)?)
        }
        EventKind::State(change) => {
            let start = event.what.describe(server);
            let rest = rest_of(change).join(", ");
            return Some(match start {
                Some(start) if rest.is_empty() => start,
                Some(start) => format!("{start}, {rest}"),
                None => format!("S{server} {rest}"),
            });
        }
        other => return other.describe(server),
    };
    Some(format!("S{server} {predicate}"))
}

/// Describes the parts of a change that [`EventKind::describe`] leaves out.
fn rest_of(change: &Change) -> Vec<String> {
    let mut parts = Vec::new();
    parts.extend(change.vote.filter(|vote| *vote < 0).map(|_| "has no vote".to_owned()));
    parts.extend(change.leader.map(|leader| match leader {
        0.. => format!("takes S{leader} as the leader"),
        _ => "knows no leader".to_owned(),
    }));
    parts.extend(change.base.map(|(index, term)| format!("has a snapshot up to T{term}:i{index}")));
    parts.extend(change.applied.map(|index| format!("has applied up to i{index}")));
    for (follower, next, matched) in change.followers.iter().flatten() {
        parts.push(format!("has next i{next} and match i{matched} for S{follower}"));
    }
    parts
}
