//! Shrinks a failing run: finds a small set of faults, commands and message faults that still causes the same failure,
//! and shortens the scenario's waits.
//!
//! Each fault and message has a name that stays the same when others are removed ([`labworld::choices`]), so a run can
//! be replayed with any subset of them. Shrinking handles faults, commands and message faults separately. It tries to
//! remove halves, then quarters, and so on down to single events. It keeps a removal if the run still fails with the
//! same title. This is delta debugging (Zeller and Hildebrandt, IEEE TSE 2002). Candidates run in parallel, but the
//! result is the same as if they ran sequentially.

use std::collections::BTreeSet;
use std::time::Instant;

use labrecord::{Cause, Reduction, RunRecord, SHRINK_MORE, Seed, Shrunk};
use labsupervisor::event::Event;
use labsupervisor::worker;
use labworld::choices::{Events, Happened, Subset, Verb};
use labworld::report::Failure;

use crate::output::artefacts;
use crate::replay::{Replay, holds_at_any_pace};
use crate::run::repeat::{Allowance, in_parallel, now, workers};
use crate::run::{Run, RunOptions, TestCase};

const NEEDS_NO_FAULT: &str = "because the scenario also fails without any fault. Either the bug \
    needs no faults, or the scenario relies on a fault's effect";

/// The result of shrinking.
pub(crate) struct Smaller {
    /// The options that reproduce the shrunk run.
    pub(crate) options: RunOptions,
    pub(crate) run: Run,
    pub(crate) shrunk: Shrunk,
}

/// Shrinks a failed run. Returns `None` if shrinking does not apply to this kind of failure, or finds no smaller run. In
/// the latter case a warning in the record says why, unless there was nothing to remove.
pub(crate) fn shrink(
    case: &TestCase,
    seed: Seed,
    options: &RunOptions,
    run: &Run,
    allowance: &Allowance,
    record: &mut RunRecord,
) -> Option<Smaller> {
    let failure = run.failure.as_ref().filter(|_| run.is_worth_analysing())?;
    // A stored record has no `dig deeper` line.
    let advice = options.settings.records.as_ref().map_or("", |_| SHRINK_MORE);
    let options = RunOptions { record: true, ..options.repeating(run) };
    // Rerun the failing seed, this time recording the faults that are injected.
    let best = case.play_with_spec(seed, &RunOptions { time_limit: None, ..options.clone() });
    if best.failure != run.failure {
        return None;
    }
    allowance.charge(&best);

    let all = best.happened.clone();
    let mut search = Search {
        case,
        seed,
        failure,
        record,
        all,
        fixed_commands: best.fixed_commands,
        options,
        best,
        allowance,
        runs: 0,
        began: now(),
    };
    search.try_without_stalls();
    let is_shrinkable = !search.may_presuppose_a_fault();
    if is_shrinkable {
        search.run();
    }
    let is_minimal = !search.allowance.is_used_up();
    let shrunk = search.save(is_minimal);
    let smaller =
        shrunk.map(|shrunk| Smaller { options: search.options, run: search.best, shrunk });
    if !is_shrinkable {
        let what =
            smaller.as_ref().map_or("the run was not shrunk", |_| "only stalls were removed");
        record.add_aside(format!("{what}, {NEEDS_NO_FAULT}"));
    } else if smaller.is_none() && !is_minimal {
        let warning = format!("shrinking stopped before it found a smaller run. {advice}");
        record.add_aside(warning.trim_end().to_owned());
    }
    smaller
}

struct Search<'a> {
    case: &'a TestCase,
    seed: Seed,
    failure: &'a Failure,
    record: &'a RunRecord,
    /// The faults, commands and message faults of the original run.
    all: Happened,
    /// The number of commands in the original run that cannot be omitted.
    fixed_commands: usize,
    /// The options that reproduce `best`, the smallest failing run so far.
    options: RunOptions,
    best: Run,
    allowance: &'a Allowance,
    runs: u64,
    began: Instant,
}

impl Search<'_> {
    /// Drops all stalls if the failure does not need them. Most failures do not, and no scenario can rely on one.
    fn try_without_stalls(&mut self) {
        if !self.all.faults.iter().any(|(step, ..)| step.verb == Verb::Preempt) {
            return;
        }
        let options = RunOptions { may_stall: false, ..self.options.clone() };
        let run = self.case.play_with_spec(self.seed, &options);
        self.runs += 1;
        if self.fails_alike(&run) {
            (self.best, self.options) = (run, options);
        }
    }

    /// Returns `true` if the scenario may rely on a fault happening, as in `assert!(has_noticed_the_crash)`. Removing
    /// faults from such a scenario could make correct code fail.
    ///
    /// Lab scenarios check which faults actually happened, so they are safe to shrink. Any other scenario is run once
    /// without faults. If that run passes, the scenario's assertions do not depend on any fault.
    fn may_presuppose_a_fault(&self) -> bool {
        if self.failure.always
            || self.case.test.is_lab()
            || self.best.happened.faults.len() + self.best.happened.messages.len() == 0
        {
            return false;
        }
        let no_faults = Subset {
            faults: Some(BTreeSet::new()),
            messages: Some(BTreeSet::new()),
            ..Subset::EVERYTHING
        };
        let trial = RunOptions {
            kept: no_faults,
            time_limit: None,
            step_limit: None,
            ..self.options.clone()
        };
        self.case.play_with_spec(self.seed, &trial).failure.is_some()
    }

    fn run(&mut self) {
        // Repeat until nothing changes, because removing one event can make another unnecessary.
        loop {
            let before = self.options.kept.clone();
            self.leave_out_faults();
            if holds_at_any_pace(self.failure) {
                self.shorten_waits();
            }
            // Remove commands only if the broken rule is an invariant that holds in any scenario. For other rules, a
            // missing command could itself cause the failure.
            if self.failure.always {
                let commands = names(&self.best.happened.commands);
                self.reduce(commands, |kept, left| kept.commands = Some(left));
            }
            let messages = names(&self.best.happened.messages);
            self.reduce(messages, |kept, left| kept.messages = Some(left));
            if self.options.kept == before {
                return;
            }
        }
    }

    fn leave_out_faults(&mut self) {
        let mut short_waits = self.options.kept.faults.clone().unwrap_or_default();
        short_waits.retain(|step| step.verb == Verb::ShortWait);
        // Stalls can outnumber the other faults a hundred to one, so each kind is reduced by itself.
        for is_stall in [false, true] {
            let (faults, others): (Vec<_>, Vec<_>) = names(&self.best.happened.faults)
                .into_iter()
                .partition(|step| (step.verb == Verb::Preempt) == is_stall);
            if is_stall && faults.is_empty() {
                return;
            }
            let fixed = &BTreeSet::from_iter(others) | &short_waits;
            self.reduce(faults, |kept, left| kept.faults = Some(&left | &fixed));
        }
    }

    fn shorten_waits(&mut self) {
        let Some(faults) = self.options.kept.faults.clone() else { return };
        let waits = self.best.full_waits.clone();
        let all = BTreeSet::from_iter(waits.clone());
        self.reduce(waits, |kept, still_full| kept.faults = Some(&faults | &(&all - &still_full)));
    }

    /// Removes as many events as possible while preserving the failure. `left` lists the events that still remain.
    /// `keep` sets up a trial run: it receives the events to retain, and updates the run's `Subset` to match.
    fn reduce<T: Clone + Ord>(
        &mut self,
        mut left: Vec<T>,
        keep: impl Fn(&mut Subset, BTreeSet<T>),
    ) {
        let base = self.options.kept.clone();
        let with = |events: &[T]| {
            let mut subset = base.clone();
            keep(&mut subset, events.iter().cloned().collect());
            subset
        };

        // First try keeping only the last 0, 1, 2, 4, ... events, because often few or none are needed. Finally try
        // keeping all of them, so that the replay file lists the events even if none can be removed.
        let count = left.len();
        let sizes = std::iter::once(0)
            .chain((0..).map(|power| 1 << power))
            .take_while(|size| *size < count);
        let starts: Vec<usize> = sizes.map(|size| count - size).chain([0]).collect();
        if let Some(start) = self.first_that_fails(&starts, |start| with(&left[start..])) {
            left.drain(..start);
        }

        let mut chunk = left.len();
        while chunk > 1 {
            chunk = chunk.min(left.len()).div_ceil(2).max(1);
            // Work backwards, because removing a late event changes less of the run.
            let mut end = left.len();
            loop {
                let starts: Vec<usize> = (0..end).step_by(chunk).rev().collect();
                let without =
                    |start: usize| [&left[..start], &left[end.min(start + chunk)..]].concat();
                let Some(start) = self.first_that_fails(&starts, |start| with(&without(start)))
                else {
                    break;
                };
                (left, end) = (without(start), start);
            }
        }
    }

    /// Tries the candidates in order. The first one that reproduces the failure becomes the best run.
    fn first_that_fails(
        &mut self,
        candidates: &[usize],
        subset: impl Fn(usize) -> Subset,
    ) -> Option<usize> {
        for batch in candidates.chunks(workers()) {
            if self.allowance.is_used_up() {
                return None;
            }
            let options = batch
                .iter()
                .map(|candidate| RunOptions { kept: subset(*candidate), ..self.options.clone() });
            let tried = in_parallel(options, |options| {
                (self.case.play_with_spec(self.seed, &options), options)
            });

            // Count only the runs that a sequential search would make, so the result does not depend on the core count.
            for (candidate, (run, options)) in batch.iter().zip(tried) {
                if self.allowance.is_used_up() {
                    return None;
                }
                self.runs += 1;
                self.allowance.charge(&run);
                if run.cause == Some(Cause::StuckTask) {
                    // Stop shrinking, because each stuck run leaves a spinning thread behind.
                    self.allowance.use_up();
                } else if self.fails_alike(&run) {
                    (self.best, self.options) = (run, options);
                    self.save(false);
                    return Some(*candidate);
                }
            }
            self.show_progress();
        }
        None
    }

    fn fails_alike(&self, run: &Run) -> bool {
        // Reruns have lower step and time limits than the original run, so hitting one of those limits does not count
        // as reproducing the failure.
        let is_cut_short = Some(run.report.switches) > self.options.step_limit
            || Some(run.report.virtual_time) >= self.options.time_limit;
        run.signature == self.best.signature && !is_cut_short
    }

    fn show_progress(&self) {
        let Happened { faults, commands, messages, .. } = &self.best.happened;
        let (faults, commands) = (faults.len() + messages.len(), commands.len());
        let runs = self.runs;
        worker::progress(&format!(
            "shrinking, run {runs}: {faults} faults, {commands} commands left (Ctrl-C to stop \
             here)"
        ));
    }

    /// Writes a replay file for the best run and notifies the supervisor, so that progress survives an interrupt.
    /// Returns `None` if the best run is no smaller than the original.
    fn save(&self, minimal: bool) -> Option<Shrunk> {
        let (all, left) = (&self.all, &self.best.happened);
        let virtual_seconds = self.best.report.virtual_time.as_secs_f64();
        // Compare faults before commands. Removing faults can give clients time to send more commands, but such a run
        // should still count as smaller.
        let size = |happened: &Happened| {
            (happened.faults.len() + happened.messages.len(), happened.commands.len())
        };
        if (size(left), virtual_seconds) >= (size(all), self.record.virtual_seconds) {
            return None;
        }

        let observed = self.best.failure.as_ref()?.observed.clone();
        let replay = Replay::of(self.case, self.seed, &self.options, self.failure);
        let replay =
            artefacts::replay(&replay.test, self.seed, &replay.annotated(&observed, all, left));
        let number = |from: usize, to: usize| Reduction { from, to };
        let shrunk = Shrunk {
            faults: number(all.faults.len(), left.faults.len()),
            commands: number(
                all.commands.len() + self.fixed_commands,
                left.commands.len() + self.best.fixed_commands,
            ),
            messages: number(all.messages.len(), left.messages.len()),
            virtual_seconds,
            runs: self.runs,
            seconds: self.began.elapsed().as_secs_f64(),
            minimal,
            observed,
            replay,
        };
        if let Some((link, _)) = worker::session() {
            let replay = self.case.replay_command(&shrunk, self.record);
            link.send(&Event::Shrunk { shrunk: shrunk.clone(), replay });
        }
        Some(shrunk)
    }
}

/// Returns the events' names in order, without duplicates. A single message can have several faults.
fn names<T: Clone + Ord>(events: &Events<T>) -> Vec<T> {
    let mut seen = BTreeSet::new();
    events.iter().map(|(name, ..)| name).filter(|name| seen.insert(*name)).cloned().collect()
}
