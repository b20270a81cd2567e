//! Adds the waits of a blocked server to a recording.
//!
//! A channel has no owner, so its waiters cannot be followed to a holder as a lock's can. But a chain of waits forms from
//! its root, so listing a server's waits from the oldest puts the root, or the whole cycle, first.

use labpage::happened::BLOCKED;
use labrecord::model::{Event, EventKind, Micros, Run, micros, seconds};
use labrt::blame::Waits;
use labrt::node::LiveTask;
use labrt::place::file_line;
use labworld::names;

use super::{is_under_test, label};

/// A wait this long is enough to miss a heartbeat.
const LONG: Micros = 100_000;

/// The tester's task that receives from `apply`, and calls `snapshot`.
const SERVICE: &str = "tester: service";

/// Adds an event for each line at which a blocked server's tasks wait. A server is blocked if a call from a peer or
/// from the test is stuck in it, and one of its own tasks is stuck too, other than for lack of work. It is
/// also blocked if its service is stuck in `snapshot`, and only that event names its task.
pub(super) fn add_to(solution: &[&str], waits: &Waits, group: &str, run: &mut Run) {
    for server in 0..run.servers {
        let is_here = |task: &LiveTask| {
            let (own_group, name) = names::split(&task.info.node);
            own_group == group && names::server(name).is_some_and(|id| id.0 == server)
        };
        let method = |task: &LiveTask| {
            run.methods.iter().position(|method| task.info.name.as_ref() == Some(method))
        };
        let is_own = |task: &LiveTask| {
            method(task).is_none() && is_under_test(solution, task.info.spawned_at)
        };
        // A client's request may rightly wait for a long time.
        let is_urgent =
            |method| run.calls.iter().any(|call| call.method == method && call.from < run.servers);
        // After it has received a command, the service may also call `start` or `get_state`.
        let mut steps = run.events.iter().rev().filter(|event| event.server == Some(server));
        let call = steps.find_map(|event| match event.what {
            EventKind::Applied { .. } | EventKind::Installed { .. } => Some(None),
            EventKind::Snapshot { .. } => Some(Some(event.at)),
            _ => None,
        });
        let is_in_snapshot =
            |task: &LiveTask| call != Some(None) && task.info.name.as_deref() == Some(SERVICE);
        // `snapshot` may be woken in vain, so its wait begins with the call.
        let began = |task: &LiveTask| call.flatten().filter(|_| is_in_snapshot(task));

        // The first task at each line, with the start of its wait and the number of tasks there.
        let mut lines: Vec<(Micros, &LiveTask, usize)> = Vec::new();
        let mut stuck: Vec<_> = waits
            .iter()
            .map(|(since, task)| (began(task).unwrap_or(micros(*since)), task))
            .collect();
        stuck.sort_by_key(|(since, _)| *since);
        for (since, task) in stuck {
            let is_idle = is_own(task) && task.is_idle();
            let counts = is_here(task) && since + LONG <= run.end && !is_idle;
            if counts && task.at.is_some_and(|at| is_under_test(solution, at)) {
                let kind = |task: &LiveTask| {
                    (task.at, is_own(task), is_in_snapshot(task), method(task).is_some())
                };
                match lines.iter_mut().find(|(_, other, _)| kind(other) == kind(task)) {
                    Some((.., count)) => *count += 1,
                    None => lines.push((since, task, 1)),
                }
            }
        }
        lines.retain(|(_, task, _)| method(task).is_none_or(is_urgent));
        if lines.iter().any(|line| is_in_snapshot(line.1)) {
            // Other calls have merely piled up behind these.
            lines.retain(|line| is_own(line.1) || is_in_snapshot(line.1));
        } else if lines.iter().all(|line| is_own(line.1))
            || !lines.iter().any(|line| is_own(line.1))
        {
            continue;
        }

        let describe = |(since, task, count): (Micros, &LiveTask, usize)| {
            let who = match method(task) {
                Some(_) => format!("the handler of {}", label(&task.info)),
                None if is_own(task) => {
                    format!("the task spawned at {}", file_line(task.info.spawned_at))
                }
                None if is_in_snapshot(task) => "nobody reads `apply` while snapshot()".to_owned(),
                None => "a call from the test".to_owned(),
            };
            let (what, at) = (task.waits_for?.trim_end_matches(','), file_line(task.at?));
            let more = if count > 1 { &format!(" (with {} more)", count - 1) } else { "" };
            let task = is_in_snapshot(task).then(|| SERVICE.to_owned());
            let date = if task.is_some() { "" } else { &format!(", since {}", seconds(since)) };
            let text = format!("{who} waits for {what} at {at}{date}{more}");
            let what = EventKind::Log { topic: BLOCKED.to_owned(), text };
            Some(Event { at: since, server: Some(server), task, what })
        };
        for event in lines.into_iter().filter_map(describe).collect::<Vec<_>>() {
            run.events.insert(run.events.partition_point(|other| other.at <= event.at), event);
        }
    }
}
