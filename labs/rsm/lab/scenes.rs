//! Runs the scenes (scripted fault situations) of Lab 4's generated runs against the replicated counter of 4C. While
//! the scenes run, the solution's tasks are also paused for seconds at a time.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use labrt::rand::Rng;
use labrt::time::Instant;
use labstress::generated::{Load, OtherService, pick};
use labtester::kv::Incarnations;
use labworld::{ServerId, World};
use rand::RngExt as _;

use crate::counters::{Counters, PATIENCE, Submit};
use crate::generated::{hold_up_tasks, with_pauses};
use crate::servers::Shape;

/// The maximum time for which a task is paused. It is long enough for a few leader changes.
const LONGEST_STOP: Duration = Duration::from_secs(5);

/// Executes one generated run.
pub(crate) fn play(world: &World, run: OtherService) {
    // An increment is much smaller than a key/value operation, so scale the log limit down to match.
    let max_raft_state = run.max_raft_state().map(|limit| limit / 24);
    let padding = pick(&mut world.rng("padding"), &[(7, 0), (1, 12_000)]);
    let shape = Shape { max_raft_state, padding, ..Shape::of(run.servers()) };
    Counters::play(world, shape, |counters| {
        play_with_stops(counters, run);
        counters.expect_new_snapshots(Incarnations::Long);
    });
}

fn play_with_stops(counters: &Counters, mut run: OtherService) {
    let world = counters.world();
    let share = pick(&mut world.rng("stops"), &[(1, 0.0), (1, 0.03), (2, 0.3)]);
    let is_stopping = Arc::new(AtomicBool::new(share > 0.0));
    let goes_on = Arc::clone(&is_stopping);
    if share > 0.0 {
        hold_up_tasks(world, move |rng| {
            let stops = goes_on.load(Ordering::Relaxed) && rng.random_bool(share);
            if stops { LONGEST_STOP.mul_f64(rng.random()) } else { Duration::ZERO }
        });
    } else {
        run = with_pauses(world, run);
    }
    run.play(
        counters,
        Calls { counters: counters.clone(), open: Vec::new(), last: 0, is_stopping },
    );
}

/// The scenes' workload: calls to `submit` on whichever servers a scene chooses.
struct Calls {
    counters: Counters,
    /// The calls that may still be waiting.
    open: Vec<Submit>,
    /// The index in `open` at which the latest batch of calls starts.
    last: usize,
    is_stopping: Arc<AtomicBool>,
}

impl Load for Calls {
    fn give(&mut self, server: ServerId, count: u64, _: &mut Rng) {
        self.last = self.open.len();
        self.open.extend((0..count).map(|_| self.counters.submit(server)));
    }

    fn wait(&mut self, patience: Duration) {
        let deadline = Instant::now() + patience;
        for submit in &self.open[self.last..] {
            submit.ends_by(deadline);
        }
    }

    /// Submits an operation to every server. This includes any old leader that has yet to learn that it was replaced.
    fn release(&mut self) {
        self.open.extend(self.counters.servers().map(|server| self.counters.submit(server)));
    }

    fn end_faults(&mut self) {
        self.release();
        if self.is_stopping.swap(false, Ordering::Relaxed) {
            self.counters.sleep(LONGEST_STOP);
        }
    }

    fn expect_progress(&mut self, servers: &[ServerId], _: &mut Rng) {
        self.counters.expect_agreement();
        // A `submit` call on an isolated leader may keep waiting. So check for unfinished calls only if the whole
        // cluster is free of faults. `servers` lists the fault-free servers.
        if servers.len() == self.counters.len() {
            let when = "once the faults are over";
            self.counters.expect_all_return(&self.open, PATIENCE, when);
            (self.open, self.last) = (Vec::new(), 0);
        }
    }
}
