//! Turns the scheduler's stalls into named faults, so that shrinking can omit them and reports can show them.

use std::collections::BTreeMap;
use std::sync::Arc;

use labrecord::model::{Run, micros};
use labrecord::words::STALLS;
use labrt::place::file_line;
use labrt::sim::{self, Stall, StallPlace, StallPoints};
use labrt::time::{self, Duration};
use parking_lot::Mutex;

use crate::choices::Verb;
use crate::recording::Recording;
use crate::task::is_testers;
use crate::{World, names, topic};

/// For each node, when the last stall of a task that holds a lock ends.
#[derive(Default)]
struct LockHolders(Mutex<BTreeMap<String, Duration>>);

/// Time for a resumed task, and those that have queued behind it, to leave a critical section.
const CRITICAL_SECTION: Duration = Duration::from_micros(100);

impl World {
    /// Lets the seed take tasks off their core for up to a millisecond, for the rest of the run.
    #[doc(hidden)]
    pub fn stall_tasks(&self) {
        let (choices, recording) = (Arc::clone(self.choices()), self.shared.recording.clone());
        let holders: Arc<LockHolders> = self.singleton(Arc::default);
        let measures = Arc::clone(self.measures());
        sim::stall_tasks(move |stall| {
            // The tester's own tasks inject faults at exact moments.
            let happens =
                !is_testers(&stall.task) && choices.fault(Verb::Preempt, || describe(stall));
            if happens {
                tracing::debug!(target: topic::STALL, "{}", describe(stall));
                if let Some(recording) = &recording {
                    draw(recording, stall);
                }
            }
            if happens && stall.points == StallPoints::Everywhere {
                *measures.nonblocking_stall.lock() = Some(describe(stall));
            }
            if happens && stall.holds_a_lock {
                let mut ends = holders.0.lock();
                let end = ends.entry(stall.task.node.clone()).or_default();
                *end = (*end).max(sim::elapsed() + stall.length + CRITICAL_SECTION);
            }
            happens
        });
    }

    /// Waits until no task of a node is stalled with a lock. Pausing the node during such a stall would block a scenario
    /// that then reads the server's state.
    pub(crate) fn await_stalled_lock_holders(&self, node: &str) {
        let holders: Arc<LockHolders> = self.singleton(Arc::default);
        let end = || holders.0.lock().get(node).copied();
        while let Some(end) = end().filter(|end| *end > sim::elapsed()) {
            time::sleep(end.saturating_sub(sim::elapsed()));
        }
    }
}

/// Describes a stall, as in ``S0: task `Next` stalls for 250 µs before src/lib.rs:23``.
fn describe(Stall { task, length, place, .. }: &Stall) -> String {
    let name = match &task.name {
        Some(name) => format!("`{name}`"),
        None => format!("from {}", file_line(task.spawned_at)),
    };
    let place = match place {
        StallPlace::Before(at) => format!("before {}", file_line(at)),
        StallPlace::After(at) => format!("after {}", file_line(at)),
        StallPlace::Other(moment) => (*moment).to_owned(),
        StallPlace::AfterUnlock(at) => format!("after it releases the lock of {}", file_line(at)),
    };
    format!("{}: task {name} stalls for {} µs {place}", task.node, length.as_micros())
}

fn draw(recording: &Recording, stall: &Stall) {
    if !recording.main().is_recording() {
        return;
    }
    let (from, to) = (micros(sim::elapsed()), micros(sim::elapsed() + stall.length));
    let text = describe(stall);
    // The timeline has rows only for the servers of a group without a name.
    let server = names::server(&stall.task.node);
    recording.after_all(move |run: &mut Run| {
        let end = run.end;
        let row = match server.filter(|server| server.0 < run.servers) {
            Some(server) => run.server_track(server.0, STALLS),
            None => run.track(STALLS),
        };
        row.begin(from, "stalled");
        row.end(to.min(end));
        row.mark(from, text);
    });
}
