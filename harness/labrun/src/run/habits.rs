//! Detects patterns that make a solution slow: busy polling, retrying without a pause, saving too much data, and
//! encoding large values byte by byte.
//!
//! Detection uses only counts, not timings, so the result is the same on every machine.

use std::collections::BTreeMap;
use std::panic::Location;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use labrecord::model::micros;
use labrt::budget::{Share, Usage};
use labrt::place::file_line;
use labsupervisor::event::Remark;
use labworld::Measures;
use labworld::retries::{self, Burst};
use labworld::text::span;

use crate::explain::record::is_under_test;
use crate::run::TestCase;

/// Counting steps per task is expensive, so it is done in only one out of every `SAMPLED` intervals. An interval is the
/// time between two of labrt's periodic resource audits.
const SAMPLED: u64 = 32;

/// The threshold for busy polling: a task that waits longer than this between steps does not count as polling.
const PAUSE: Duration = Duration::from_millis(2);

/// The number of busy-polling steps that triggers a warning. Simulating this many takes about a tenth of a second.
const MANY_TURNS: u64 = 100_000;

/// The number of steps added to the busy-polling threshold (`MANY_TURNS`) for each command or client operation. The
/// threshold grows because a task with work to do is not expected to pause.
const TURNS_FOR_WORK: u64 = 100;

/// The number of bytes saved to disk that triggers a warning. Just encoding this many bytes of short log entries takes
/// a good fraction of a second.
const MANY_BYTES: u64 = 75_000_000;

/// The traffic that triggers a warning if large values are encoded byte by byte.
const MANY_SINGLE_BYTES: u64 = 5_000_000;

type Place = &'static Location<'static>;

/// Statistics on patterns that make a solution slow, such as busy polling. They are collected from labrt's periodic
/// audits of a run's resource usage.
#[derive(Default)]
pub(crate) struct Habits {
    audits: u64,
    /// The virtual time at which the current sample started, or `None` between samples.
    sampled_since: Option<Duration>,
    /// Tasks that ran without pausing, keyed by spawn location.
    loops: BTreeMap<Place, Loop>,
    saved: u64,
    saved_at: Option<Place>,
    burst: Option<Burst>,
}

struct Loop {
    turns: u64,
    waited_at: Option<Place>,
}

impl Habits {
    /// Records one of labrt's periodic reports of resource usage (an *audit*). Returns `true` to ask labrt to count
    /// steps per task until the next audit.
    ///
    /// `is_tallied` is `true` if labrt is already counting steps per task because the run is close to a limit. Those
    /// counts span many audits, so they cannot be used here. In that case, this function returns `false`.
    pub(crate) fn audit(&mut self, usage: Usage, shares: &[Share], is_tallied: bool) -> bool {
        (self.saved, self.saved_at) = (usage.saved, usage.saved_at);
        if let Some(since) = self.sampled_since.take() {
            let pauses = usage.elapsed.saturating_sub(since).as_nanos() / PAUSE.as_nanos();
            for share in shares {
                let with_pauses = share.alive.max(1) as u128 * (pauses + 1);
                if u128::from(share.steps) > with_pauses {
                    let new = Loop { turns: 0, waited_at: None };
                    let known = self.loops.entry(share.spawned_at).or_insert(new);
                    known.turns += share.steps * SAMPLED;
                    known.waited_at = share.waited_at.or(known.waited_at);
                }
            }
            return false;
        }
        self.audits += 1;
        let begins = self.audits.is_multiple_of(SAMPLED - 1) && !is_tallied;
        self.sampled_since = begins.then_some(usage.elapsed);
        begins
    }

    /// Keeps this burst of retries if it is the longest so far.
    pub(crate) fn add_burst(&mut self, burst: Option<Burst>) {
        self.burst = self.burst.take().into_iter().chain(burst).max_by_key(Burst::length);
    }

    /// Merges in the statistics from another run in the same batch.
    pub(crate) fn add(&mut self, other: Habits) {
        self.add_burst(other.burst);
        self.saved += other.saved;
        self.saved_at = self.saved_at.or(other.saved_at);
        for (spawned_at, more) in other.loops {
            self.loops
                .entry(spawned_at)
                .and_modify(|known| known.turns += more.turns)
                .or_insert(more);
        }
    }

    /// Returns a warning about the solution's most expensive pattern in this test, if any exceeds its threshold.
    ///
    /// Most patterns show on any seed, so only the first counts. Large values occur on just a few seeds.
    pub(crate) fn remark(
        &self,
        case: &TestCase,
        measures: &Measures,
        is_first_seed: bool,
    ) -> Option<Remark> {
        let is_own = |place: &Place| is_under_test(case.test.solution, place);
        let start = format!("Slow: on one seed of {},", case.name);
        let sent = measures.bytes.load(Relaxed);
        let bytewise = (sent >= MANY_SINGLE_BYTES && labgob::has_read_long_sequence()).then(|| Remark {
            percent: 100 * (sent + self.saved) / MANY_SINGLE_BYTES,
            line: format!(
                "{start} servers sent {} MB. A `Vec<u8>` is encoded byte by byte; keep commands and snapshots in \
                 `labgob::Bytes` instead.\n",
                sent / 1_000_000
            ),
        });
        if !is_first_seed {
            return bytewise;
        }
        let work = measures.commands.load(Relaxed).max(measures.operations.load(Relaxed));

        let polls = self.loops.iter().filter_map(|(spawned_at, Loop { turns, waited_at })| {
            // When a loop polls by RPC, the RPC handler runs as often as the loop, but the warning should blame the
            // loop. Such a loop waits in the solution's code, so a task whose last wait was in that code gets full
            // weight. A task that was merely spawned by the solution gets half weight.
            let (verb, place, weight) = match waited_at.filter(is_own) {
                Some(waited_at) => ("that wait", waited_at, 100),
                None => ("spawned", Some(*spawned_at).filter(is_own)?, 50),
            };
            let line = format!(
                "{start} the tasks {verb} at {} ran about {} thousand times. If they poll, add a pause; if they wait for messages, \
                 check what sends so many.\n",
                file_line(place),
                turns / 1000
            );
            Some(Remark { percent: weight * turns / (MANY_TURNS + TURNS_FOR_WORK * work), line })
        });
        let saves = self.saved_at.filter(is_own).map(|place| Remark {
            percent: 100 * self.saved / MANY_BYTES,
            line: format!(
                "{start} servers saved {} MB, for example at {}. Save only after a change, or use `save_appended`.\n",
                self.saved / 1_000_000,
                file_line(place)
            ),
        });
        let retries = self.burst.as_ref().map(|burst| {
            let Burst { caller, server, method, calls, .. } = burst;
            Remark {
                percent: 100 * micros(burst.length()) / micros(retries::SHORTEST),
                line: format!(
                    "{start} {caller} made {calls} failed {method} calls to {server} in {}, with no new command or \
                     operation to send. After a call fails, pause before you retry.\n",
                    span(burst.length())
                ),
            }
        });
        polls
            .chain(saves)
            .chain(retries)
            .chain(bytewise)
            .max()
            .filter(|remark| remark.percent >= 100)
    }
}
