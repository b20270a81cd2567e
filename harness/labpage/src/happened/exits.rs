//! Finds exited background tasks that may explain a liveness failure. A report shows them on its `earlier` line.
//!
//! A task may end by design, so an exit is reported as a plain fact, without a hint.

use labrecord::finding::{Finding, Source};
use labrecord::model::{Event, EventKind, Micros, Run};
use labrecord::words::list;

use super::exchange::{Exchange, SLOW};
use super::replies::{Meaning, meaning};
use super::{EXITED, Group, RECENTLY, Subject};

/// The length of a server's startup period. A task that exits within it may be just a startup task, and is ignored.
const STARTUP: Micros = 1_000;

/// Two steps of a server that are at most this far apart count as one moment.
const PROMPTLY: Micros = 1_000;

/// The maximum number of a server's exited tasks to name.
const NAMED_EXITS: usize = 3;

/// Describes the exited tasks of the first server that meets two conditions. The server must be involved in the
/// failure, and it must have stopped some of its usual work after one of its tasks exited.
///
/// The finding is conclusive if the server was doing some kind of work until one of these tasks exited.
pub(super) fn first(run: &Run) -> Option<Finding> {
    let subject = &Subject::of(run, &())?;
    let all = &subject.exchanges();
    subject.groups.iter().find_map(|group| {
        let is_at_startup = |exit: &Event| {
            let mut own = group.run.events.iter().filter(|event| event.server == exit.server);
            own.any(|event| event.what == EventKind::Started && event.at + STARTUP > exit.at)
        };
        let exits = || {
            group.logged(EXITED).filter(|(exit, _)| {
                group.holds(exit)
                    && !is_at_startup(exit)
                    && !keeps_working(subject, group, all, exit)
            })
        };
        let (first, _) = exits().next()?;
        let node = group.peer(first.server?);
        // Name several exited tasks. The first exit may be harmless, and the last may just result from an earlier one.
        let own = || exits().filter(|(exit, _)| exit.server == first.server).take(NAMED_EXITS);
        let text = format!("on {node}, {}", list(own().map(|(_, text)| text)));
        let is_conclusive = own().any(|(exit, _)| ends_work(group, exit));
        Some(Finding { is_conclusive, ..Finding::shown(Source::Exit, "", text).on(node, first.at) })
    })
}

/// Returns `true` if a task exited at the very moment when its server stopped applying entries or calling a peer.
fn ends_work(group: &Group<'_>, exit: &Event) -> bool {
    let (run, Some(server)) = (group.run, exit.server) else { return false };
    let last_apply = run.events.iter().rfind(|event| {
        event.server == exit.server && matches!(event.what, EventKind::Applied { .. })
    });
    let last_apply = last_apply.map(|event| event.at);
    // An applier may also exit before its next entry, when the message that commits that entry wakes it.
    let was_woken =
        group.arrivals_at(server, exit.at.saturating_sub(PROMPTLY), exit.at).count() > 0;
    if was_woken && last_apply.is_some_and(|at| at <= exit.at) {
        return true;
    }
    let last_calls = (0..run.servers)
        .filter_map(|peer| run.calls.iter().rfind(|call| (call.from, call.to) == (server, peer)));
    let mut times = last_calls.map(|call| call.request.sent).chain(last_apply);
    times.any(|at| at.abs_diff(exit.at) <= PROMPTLY)
}

/// Returns `true` if a server kept doing all of its usual work after one of its tasks exited. In that case, the task
/// may have ended by design. For example, an election timer may stop when its server becomes leader.
fn keeps_working(
    subject: &Subject<'_>,
    group: &Group<'_>,
    all: &[Exchange<'_>],
    exit: &Event,
) -> bool {
    let (run, Some(server)) = (group.run, exit.server) else { return false };
    let since =
        || all.iter().filter(|later| later.group.name == group.name && later.sent() > exit.at);

    // The server must be acting as a leader or as a follower. A leader calls all its peers and receives no calls from
    // them. A follower accepts calls from its peers and does not call them.
    let recent = || {
        since()
            .filter(|later| later.call.from < run.servers && later.sent() + RECENTLY > subject.end)
    };
    let calls = |peer| recent().any(|later| (later.call.from, later.call.to) == (server, peer));
    let mut peers = (0..run.servers).filter(|peer| *peer != server);
    let received =
        recent().rfind(|later| later.call.to == server && later.call.request.arrived.is_some());
    let has_role = match received {
        None => peers.all(calls),
        Some(last) => meaning(last) == Meaning::Success && !peers.any(calls),
    };
    // Ignore requests sent just after the exit, because the exited task may have started them.
    let has_called =
        since().any(|later| later.call.from == server && later.sent() > exit.at + SLOW);

    let has_commands =
        run.events.iter().any(|event| matches!(event.what, EventKind::Command { .. }));
    let has_applied = run.events.iter().any(|event| {
        event.server == exit.server
            && event.at > exit.at
            && matches!(event.what, EventKind::Applied { .. })
    });

    let last_request =
        since().rfind(|later| later.call.from >= run.servers && later.call.to == server);
    let serves = last_request
        .is_none_or(|last| last.call.reply.is_some() && meaning(last) != Meaning::Error);

    has_called && has_role && (has_applied || !has_commands) && serves
}
