//! Expands one seed into a batch of runs. This serves two purposes: a generated test makes many short runs per seed,
//! and a test that has not yet met all of its coverage conditions makes extra runs until it does.

use std::sync::atomic::Ordering;

use labrecord::Seed;
use labrt::sim::Engine;

use crate::run::{Run, RunOptions, TestCase};
use crate::settings::Timelines;

/// The maximum number of extra runs that a seed gets to meet the test's coverage conditions. If each run misses a
/// condition with probability 0.2, fewer than one seed in 10^13 misses it in every run.
const FURTHER_RUNS: u64 = 19;

/// The name of the coverage counter that records how many extra runs were needed to meet the coverage conditions.
const FURTHER: &str = "runs-for-a-premise";

impl TestCase {
    /// Expands `seed` into a batch of runs, and executes them. Returns one of the runs, along with that run's seed:
    ///
    /// - If a run fails, the batch stops and that run is returned.
    /// - If all runs pass, the first run is returned. Its statistics normally include those of the other runs.
    /// - If all runs pass but a coverage condition was never met, the first run is returned, marked as failed.
    ///
    /// The first run uses `seed` itself. If you pass the seed of a failing run, the batch begins with that run.
    pub(crate) fn play_batch(&self, seed: Seed, options: &RunOptions) -> (Seed, Run) {
        let mut total = self.play_with_log(seed, options);
        if total.failure.is_some() {
            return (seed, total);
        }
        // Coverage conditions are not enforced under `LAB_CLOCK=real`, where the tester can observe less of each server
        // and extra runs would take minutes.
        let mut unmet = match options.settings.engine {
            Engine::Simulated => self.test.premises.to_vec(),
            Engine::Real => Vec::new(),
        };
        unmet.retain(|premise| !total.measures.has_witnessed(*premise));

        let sampled = self.test.runs_per_seed.max(1);
        let planned = sampled + self.test.cases;
        let mut runs = 1;
        let mut sizes = vec![total.measures.servers.load(Ordering::Relaxed)];
        while runs < planned || !unmet.is_empty() {
            if runs >= planned + FURTHER_RUNS {
                // Report the first run as the failure. `total` now includes the later runs' statistics, so it no longer
                // matches the first run's timeline. Repeat the first run to get an unmodified result.
                let first = self.play_with_log(seed, options);
                return (seed, first.into_vacuous(unmet[0].never_happened(runs)));
            }
            let seed = if (sampled..planned).contains(&runs) {
                seed.with_case(runs - sampled)
            } else {
                Seed::derived(&seed.to_string(), runs)
            };
            let run = self.play_with_log(seed, options);
            if run.failure.is_some() {
                return (seed, run);
            }
            unmet.retain(|premise| !run.measures.has_witnessed(*premise));
            runs += 1;
            // With `LAB_TRACE=always`, the first run is later replayed to draw its timeline. The replay must have the
            // same trace hash as `total`. `add` would change the hash in `total`, so skip the call in that case.
            if options.settings.timelines != Timelines::Always {
                sizes.push(run.measures.servers.load(Ordering::Relaxed));
                total.add(run);
            }
        }
        total.mean_servers = Some((sizes.iter().sum::<usize>() + sizes.len() / 2) / sizes.len());
        if runs > planned {
            total.situations.insert(FURTHER.to_owned(), runs - planned);
        }
        (seed, total)
    }
}

impl Run {
    fn add(&mut self, other: Run) {
        let (own, more) = (&self.measures, &other.measures);
        let counters =
            [(&own.rpcs, &more.rpcs), (&own.bytes, &more.bytes), (&own.commands, &more.commands)];
        for (sum, part) in counters {
            sum.fetch_add(part.load(Ordering::Relaxed), Ordering::Relaxed);
        }
        for note in more.noted() {
            own.note(note);
        }
        let mut notes = own.notes.lock();
        for note in more.notes.lock().iter() {
            if !notes.contains(note) {
                notes.push(note.clone());
            }
        }
        for (situation, times) in &other.situations {
            *self.situations.entry(situation.clone()).or_default() += times;
        }
        *own.environment.lock() = None;
        self.report.virtual_time += other.report.virtual_time;
        self.report.switches += other.report.switches;
        self.report.trace_hash = self.report.trace_hash.rotate_left(1) ^ other.report.trace_hash;
        self.wall += other.wall;
        self.habits.add(other.habits);
        // CPU time is compared with an estimate for the reference solution, and there is no such estimate for a batch.
        self.cpu = None;
    }
}
