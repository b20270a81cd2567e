//! A test whose seed stands for many short runs.

use std::sync::atomic::Ordering;

use labrecord::Seed;

use crate::run::{Case, How, Run};
use crate::settings::Timelines;

impl Case {
    /// Makes the runs of a seed until one fails, and returns that one with its own seed. If all pass, returns the first
    /// with the totals of all.
    ///
    /// The first run has the seed itself. So the seed of any run that failed repeats that run first.
    pub(crate) fn run_batch(&self, seed: Seed, how: &How) -> (Seed, Run) {
        let mut total = self.run_alone(seed, how);
        if total.failure.is_some() {
            return (seed, total);
        }
        for n in 1..self.test.runs_per_seed {
            let seed = Seed::derived(&seed.to_string(), n);
            let run = self.run_alone(seed, how);
            if run.failure.is_some() {
                return (seed, run);
            }
            // A timeline shows the first run, and compares its trace.
            if how.settings.timelines == Timelines::Always {
                continue;
            }
            total.add(&run);
        }
        (seed, total)
    }
}

impl Run {
    fn add(&mut self, other: &Run) {
        let (own, more) = (&self.measures, &other.measures);
        let counters =
            [(&own.rpcs, &more.rpcs), (&own.bytes, &more.bytes), (&own.commands, &more.commands)];
        for (sum, part) in counters {
            sum.fetch_add(part.load(Ordering::Relaxed), Ordering::Relaxed);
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
        // There is no estimate of what the reference needs for such runs.
        self.cpu = None;
    }
}
