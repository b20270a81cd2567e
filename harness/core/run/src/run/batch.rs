//! The runs that one seed stands for: many short ones in a generated test, and further ones while a premise is unmet.

use std::sync::atomic::Ordering;

use labrecord::Seed;
use labrt::sim::Engine;

use crate::run::{Run, RunOptions, TestCase};
use crate::settings::Timelines;

/// How many more runs a test makes for its premises. If each run misses one with a probability of 0.2, all do so less
/// than once in 10^13 seeds.
const FURTHER_RUNS: u64 = 19;

/// The name under which records count these runs.
const FURTHER: &str = "runs-for-a-premise";

impl TestCase {
    /// Makes the runs of a seed until one fails, and returns that one with its own seed. If all pass, returns the first
    /// with the totals of all; or the first as a failure, if a premise has happened in none of them.
    ///
    /// The first run has the seed itself. So the seed of any run that failed repeats that run first.
    pub(crate) fn run_batch(&self, seed: Seed, options: &RunOptions) -> (Seed, Run) {
        let mut total = self.run_alone(seed, options);
        if total.failure.is_some() {
            return (seed, total);
        }
        // On the wall clock the tester sees less of a server, and further runs would take minutes.
        let mut unmet = match options.settings.engine {
            Engine::Simulated => self.test.premises.to_vec(),
            Engine::Real => Vec::new(),
        };
        unmet.retain(|premise| !total.measures.has_witnessed(*premise));

        let sampled = self.test.runs_per_seed.max(1);
        let planned = sampled + self.test.cases;
        let mut runs = 1;
        while runs < planned || !unmet.is_empty() {
            if runs >= planned + FURTHER_RUNS {
                // Without the totals, because its timeline must match it.
                let first = self.run_alone(seed, options);
                return (seed, first.into_vacuous(unmet[0].never_happened(runs)));
            }
            let seed = if (sampled..planned).contains(&runs) {
                seed.with_case(runs - sampled)
            } else {
                Seed::derived(&seed.to_string(), runs)
            };
            let run = self.run_alone(seed, options);
            if run.failure.is_some() {
                return (seed, run);
            }
            unmet.retain(|premise| !run.measures.has_witnessed(*premise));
            runs += 1;
            // A timeline shows the first run, and compares its trace.
            if options.settings.timelines != Timelines::Always {
                total.add(run);
            }
        }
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
        // There is no estimate of what the reference needs for such runs.
        self.cpu = None;
    }
}
