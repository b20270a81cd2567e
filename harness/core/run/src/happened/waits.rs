//! Quotes where the tasks of a server wait, when a run has made no progress.

use labrecord::Verdict;
use labrecord::model::{Awaited, Waiting};

use super::Line;
use super::focus::{Focus, Group};

/// The most places that are listed.
const PLACES: usize = 4;

/// Lists the waits without a timeout, of the server in the focus that has the most. Its oldest tasks come first.
pub(super) fn of(focus: &Focus<'_>) -> Vec<Line> {
    let verdict = focus.verdict;
    if verdict.kind != Verdict::Liveness && verdict.title != crate::budget::TOO_MANY_TASKS {
        return Vec::new();
    }
    let servers = focus.groups.iter().flat_map(|group| {
        group.servers.iter().map(|server| (group.peer(*server), places(group, *server)))
    });
    let Some((server, places)) = servers.max_by_key(|(_, places)| places.len()) else {
        return Vec::new();
    };
    let line = |(Waiting { task, what, at, holds, .. }, tasks): (&Waiting, usize)| {
        let lock = holds.first().map(|lock| format!(", holding the lock taken at {lock}"));
        let others = (tasks > 1).then(|| format!("; {tasks} tasks wait there"));
        let mut text = format!("{server}: the task '{task}' is waiting for {what} at {at}");
        text.extend(lock.into_iter().chain(others));
        Line { at: verdict.at, text }
    };
    places.into_iter().take(PLACES).map(line).collect()
}

/// Returns the first task that waits at each line, and how many do. A call ends by itself, so it counts only under a lock.
fn places<'a>(group: &Group<'a>, server: usize) -> Vec<(&'a Waiting, usize)> {
    let mut places: Vec<(&Waiting, usize)> = Vec::new();
    for wait in group.run.waiting.iter().filter(|wait| wait.server == server) {
        if wait.awaited == Some(Awaited::Reply) && wait.holds.is_empty() {
            continue;
        }
        match places.iter_mut().find(|(first, _)| first.at == wait.at) {
            Some((_, tasks)) => *tasks += 1,
            None => places.push((wait, 1)),
        }
    }
    places.sort_by_key(|(wait, _)| wait.holds.is_empty());
    places
}
