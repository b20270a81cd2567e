//! Completes a cluster's recording after the run, by decoding saves and inferring the state that servers do not expose.

use labrecord::model::{Event, EventKind, Run};
use labrecord::raft::NO_VIEW;
use labtester::system::System;

use super::Tape;

const NO_LOG: &str = "Raft::view shows no log.";
const NO_TIMERS: &str = "Election timers cannot be observed. The page shows instead how long ago each server last received a request.";

impl Tape {
    pub(super) fn complete(&self, system: System, run: &mut Run) {
        let hides_view = self.views.lock().hidden;
        let clients = self.history.lock().clone();
        // Commands that a student's service submits to Raft are not recorded, so assume that there were some if the run
        // had clients.
        let has_commands = clients.is_some() || run.events.iter().any(is_about_a_command);
        let hides_log = !hides_view && has_commands && !run.events.iter().any(shows_log);

        if hides_view {
            run.gaps.push(NO_VIEW.to_owned());
        } else if hides_log {
            run.gaps.push(NO_LOG.to_owned());
        }
        run.gaps.push(NO_TIMERS.to_owned());

        if hides_view || hides_log {
            self.saves.lock().repeat_restarts(system, run);
        }
        if !hides_view {
            self.saves.lock().read_into(system, run);
        }
        if let Some(clients) = clients {
            clients.add_to(run, &self.deliveries.lock().commands);
        }
        if hides_view {
            timeline::add_derived_states(run);
        } else if hides_log {
            run.derived = (0..run.servers).collect();
        }

        // Insert the `Closed` events last. Inserting shifts later events, and the steps above refer to events by index.
        let closed = self.views.lock().blocked(run.end);
        for blocked in closed {
            let place = run.events.partition_point(|event| event.at <= blocked.since);
            let what = EventKind::Closed { until: blocked.until };
            run.events.insert(
                place,
                Event { at: blocked.since, server: Some(blocked.server.0), task: None, what },
            );
        }
    }
}

fn is_about_a_command(event: &Event) -> bool {
    matches!(event.what, EventKind::Command { .. } | EventKind::Applied { .. })
}

fn shows_log(event: &Event) -> bool {
    matches!(&event.what, EventKind::State(change) if change.log.is_some() || change.base.is_some())
}
