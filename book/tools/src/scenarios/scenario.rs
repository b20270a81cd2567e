//! A scenario, and functions to inspect its recorded run.

use labrunner::Lab;
use labtester::Cluster;
use timeline::Run;
use timeline::model::{Call, EventKind, Micros, Role};
use timeline::replay::{Replay, Server};

/// A scenario in the language of the graded tests, and its figures.
pub(crate) struct Scenario {
    /// The name of its files: the figures are `NAME-<figure>.svg`, the timeline is `NAME.html`.
    pub(crate) name: &'static str,
    /// A seed with the required outcome. `labbook scenarios seek NAME` finds another one.
    pub(crate) seed: u64,
    /// Runs the scenario once, with the settings in the environment.
    pub(crate) play: fn(),
    /// Draws the figures of a run, or returns a condition that the run does not meet.
    pub(crate) draw: fn(&Run) -> Drawn,
}

/// The figures as SVG, each with the last part of its file name; or a condition that the run does not meet.
pub(crate) type Drawn = Result<Vec<(&'static str, String)>, String>;

/// Creates a test for a scenario. It belongs to no part and has no points.
pub(crate) const fn lab(title: &'static str) -> Lab {
    labsystem::lab("book", title)
}

/// Marks a moment that a figure shows. It waits first, until messages in flight have arrived.
pub(crate) fn moment(cluster: &Cluster, name: &str) {
    cluster.sleep(SETTLED);
    tracing::info!(target: MOMENT, "{name}");
}

/// Longer than any message is in flight.
pub(crate) const SETTLED: std::time::Duration = std::time::Duration::from_millis(5);
const MOMENT: &str = "moment";

/// An instant of a run. It is identified by its last event, because several events can have the same time.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Instant {
    pub(crate) event: usize,
    pub(crate) at: Micros,
}

/// Returns the instant of a marked moment.
pub(crate) fn when(run: &Run, name: &str) -> Result<Instant, String> {
    let is_it = |what: &EventKind| matches!(what, EventKind::Log { topic, text } if topic == MOMENT && text == name);
    let found = run.events.iter().position(|event| is_it(&event.what));
    let event = found.ok_or_else(|| format!("the scenario has no moment {name}"))?;
    Ok(Instant { event, at: run.events[event].at })
}

pub(crate) fn servers(run: &Run, then: Instant) -> Vec<Server> {
    let mut replay = Replay::new(run.servers);
    run.events[..=then.event].iter().for_each(|event| replay.step(event));
    replay.servers
}

/// An event in which a server took a role.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Taken {
    pub(crate) then: Instant,
    pub(crate) server: usize,
    pub(crate) term: u64,
}

pub(crate) fn all_who_took(run: &Run, role: Role) -> Vec<Taken> {
    let mut replay = Replay::new(run.servers);
    let mut taken = Vec::new();
    for (place, event) in run.events.iter().enumerate() {
        replay.step(event);
        let (Some(server), EventKind::State(change)) = (event.server, &event.what) else {
            continue;
        };
        let state = &replay.servers[server].memory;
        if state.role == role && (change.role.is_some() || change.term.is_some()) {
            let then = Instant { event: place, at: event.at };
            taken.push(Taken { then, server, term: state.term });
        }
    }
    taken
}

pub(crate) fn is_linked(run: &Run, then: Instant, one: usize, other: usize) -> bool {
    let mut before = run.events[..=then.event].iter().rev();
    before
        .find_map(|event| match event.what {
            EventKind::Link { to, up } if (event.server, to) == (Some(one), other) => Some(up),
            _ => None,
        })
        .unwrap_or(true)
}

pub(crate) fn calls<'a>(
    run: &'a Run,
    method: &'a str,
    from: Micros,
    to: Micros,
) -> impl Iterator<Item = &'a Call> {
    let is_it = move |call: &&Call| {
        run.methods[call.method].ends_with(method) && (from..to).contains(&call.request.sent)
    };
    run.calls.iter().filter(is_it)
}

/// Returns an error if a run does not meet a condition that the text of the book states.
pub(crate) fn must(holds: bool, what: &str) -> Result<(), String> {
    if holds { Ok(()) } else { Err(format!("this does not occur: {what}")) }
}

/// Returns the terms of the entries in a log.
pub(crate) fn log(server: &Server) -> &[u64] {
    &server.memory.log
}
