//! Periodically reports the run's resource usage to an auditor, which decides whether the run may continue. On request,
//! usage is broken down by the source line that spawned each task. See [`crate::budget`].

use std::panic::Location;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Weak};
use std::thread;
use std::time::Duration;

use parking_lot::Mutex;

use super::{Kernel, State};
use crate::budget::{Auditor, Ruling, Share, Usage, heap};
use crate::watchdog::Progress;

/// The number of steps from one audit to the next.
const INTERVAL: u64 = 256;

/// A run is *large* if it uses more than this many bytes of memory. Only one large run may proceed at a time.
/// Otherwise, all the parallel runs in a process could use their full memory budgets at once.
const LARGE: i64 = 96 << 20;

pub(super) struct Audits {
    auditor: Option<Auditor>,
    /// The maximum growth in memory use between two audits, in bytes.
    surge: u64,
    /// The number of the next step that must end with a call to [`Kernel::audit`].
    pub(super) next: u64,
    /// The run's memory use at the end of the previous step, in bytes. This is `None` unless the auditor has asked for
    /// a breakdown with `Ruling::Tally`.
    tallied: Option<i64>,
    shares: Vec<Share>,
    saved: u64,
    saved_at: Option<&'static Location<'static>>,
    /// `held` and `ceiling` are copies of the thread-local variables in [`heap`]. They carry those values along when
    /// the kernel moves to another OS thread.
    pub(super) held: i64,
    pub(super) ceiling: i64,
}

impl Audits {
    pub(super) fn new() -> Audits {
        Audits {
            auditor: None,
            surge: u64::MAX,
            next: u64::MAX,
            tallied: None,
            shares: Vec::new(),
            saved: 0,
            saved_at: None,
            held: heap::held(),
            ceiling: i64::MAX,
        }
    }
}

impl Kernel {
    pub(crate) fn begin_audits(&mut self, surge: u64, auditor: Auditor) {
        self.audits.surge = surge;
        self.move_ceiling();
        self.audits.auditor = Some(auditor);
        self.audits.next = self.switches.next_multiple_of(INTERVAL);
    }

    pub(crate) fn count_saved(&mut self, bytes: usize, at: &'static Location<'static>) {
        self.audits.saved += bytes as u64;
        self.audits.saved_at = Some(at);
    }

    /// Records the resource usage of the step that is ending, and calls the auditor if an audit is due.
    #[cold]
    pub(super) fn audit(&mut self) {
        self.tally();
        if self.switches.is_multiple_of(INTERVAL) && self.failure.is_none() {
            self.ask_auditor();
            self.move_ceiling();
            if heap::held() > LARGE {
                self.wait_for_turn();
            }
        }
        let interval = if self.audits.tallied.is_some() { 1 } else { INTERVAL };
        self.audits.next = (self.switches + 1).next_multiple_of(interval);
    }

    fn move_ceiling(&self) {
        heap::CEILING.set(heap::held().max(0).saturating_add_unsigned(self.audits.surge));
    }

    /// Blocks this OS thread until no other large run is under way in this process; see `LARGE`.
    fn wait_for_turn(&self) {
        static LARGE_RUN: Mutex<Weak<Progress>> = Mutex::new(Weak::new());
        let is_other = |run: Arc<Progress>| {
            // A run that waits for its turn may be waiting for this one.
            let is_running = !run.abandoned.load(Relaxed) && !run.is_waiting_for_another_run();
            is_running && !Arc::ptr_eq(&run, &self.progress)
        };
        loop {
            let mut large_run = LARGE_RUN.lock();
            if !large_run.upgrade().is_some_and(is_other) {
                *large_run = Arc::downgrade(&self.progress);
                return;
            }
            drop(large_run);
            let _waiting = self.progress.wait_for_another_run();
            thread::sleep(Duration::from_millis(10));
        }
    }

    fn tally(&mut self) {
        let Some(before) = self.audits.tallied else { return };
        self.audits.tallied = Some(heap::held());
        let Some(slot) = self.current else { return };

        let task = &self.tasks[slot as usize];
        let spawned_at = task.spawned_at;
        let shares = &mut self.audits.shares;
        let known = shares.iter().position(|share| share.spawned_at == spawned_at);
        let place = known.unwrap_or_else(|| {
            shares.push(Share { spawned_at, waited_at: None, alive: 0, steps: 0, memory: 0 });
            shares.len() - 1
        });
        let share = &mut shares[place];
        share.steps += 1;
        share.memory += heap::held() - before;
        share.waited_at = task.wait.location.or(share.waited_at);
    }

    fn ask_auditor(&mut self) {
        let Audits { auditor: Some(auditor), shares, tallied, saved, saved_at, .. } =
            &mut self.audits
        else {
            return;
        };
        for share in shares.iter_mut() {
            let alive = self.tasks.iter().filter(|task| task.state != State::Free);
            share.alive = alive.filter(|task| task.spawned_at == share.spawned_at).count();
        }
        let usage = Usage {
            elapsed: Duration::from_nanos(self.now),
            steps: self.switches,
            tasks: self.live,
            memory: u64::try_from(heap::held()).unwrap_or(0),
            saved: *saved,
            saved_at: *saved_at,
        };
        match auditor(usage, shares) {
            Ruling::Continue => {
                *tallied = None;
                shares.clear();
            }
            Ruling::Tally => *tallied = Some(heap::held()),
            Ruling::Fail(payload) => {
                // No single task is to blame, and the one that just ran may already have ended.
                self.current = None;
                self.fail_with_panic(Some(payload));
            }
        }
    }
}
