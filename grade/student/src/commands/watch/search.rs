//! Tries fresh seeds on the parts before the one that fails.

use std::collections::BTreeSet;
use std::sync::OnceLock;
use std::sync::atomic::AtomicBool;

use anyhow::Result;
use labrecord::{RunRecord, Seed, Verdict};
use labworkspace::files::text::counted;
use parking_lot::Mutex;

use super::{Part, Watch};
use crate::commands::sweep::runner::Runner;
use crate::print::{phase, print};
use crate::testing::parallel;
use crate::testing::shard::Shard;
use crate::testing::tally::{Plan, Sweep, Tally};
use crate::{hash, scoring};

/// The most seeds that a test runs in one lap.
const SEEDS: u64 = 5;

/// The wall time that a test may take per lap, in microseconds. The few long tests therefore run fewer seeds, or sit
/// out some laps, and do not hold up the many short ones.
const ALLOWANCE: u64 = 200_000;

impl Watch<'_> {
    /// Runs the tests of the `earlier` parts on fresh seeds, until one fails or `stop` is set. Returns the failed run.
    ///
    /// `failing` is the part after them, if there is one. If the student is debugging it, each test gets only one
    /// seed, to show whether the edit broke an earlier part.
    pub(super) fn search(
        &self,
        earlier: &[Part],
        failing: Option<&Part>,
        stop: &AtomicBool,
    ) -> Result<Option<RunRecord>> {
        let names: Vec<String> = earlier.iter().map(|part| part.name.into()).collect();
        let built: Vec<String> =
            earlier.iter().chain(failing).map(|part| part.name.into()).collect();
        let labs = self.labs.clone().narrowed_to(&built);
        let runner = Runner::new(&labs, &self.variables, |lab| self.build.tests_of(lab))?;
        let mut tests = runner.select(&[], &scoring::course(&self.build.root, &labs)?)?;
        tests.retain(|about| names.contains(&about.part));
        if tests.is_empty() {
            return Ok(None);
        }
        let is_endless = failing.map_or(Ok(true), |part| is_unwritten(part, &runner, stop))?;

        let (fresh, variables) = (Some(hash::secret()?), self.variables.clone());
        let plan = Plan { fresh, variables, ..Plan::default() };
        let sweep = Mutex::new(Sweep::new(plan.clone(), Shard::WHOLE, &tests));
        let failure = OnceLock::new();
        let laps = 1..=if is_endless { u64::MAX } else { 1 };
        let turns = laps.flat_map(|lap| tests.iter().map(move |about| (lap, about)));
        let chunks = turns.take_while(|_| failure.get().is_none()).filter_map(|(lap, about)| {
            let count = seeds_in(lap, &sweep.lock().tests[&about.test]);
            let seeds = (0..count).map(|n| plan.seed(&about.test, lap * SEEDS + n));
            (count > 0).then(|| (about, seeds.collect()))
        });

        let which = match &*names {
            [first, .., last] => format!("{first} to {last}"),
            _ => names.concat(),
        };
        let status = phase(&format!("trying fresh seeds on {which}"), None);
        let warned = Mutex::new(BTreeSet::new());
        // Leave some cores of a large machine to the editor.
        let cores = parallel::jobs(None);
        runner.run(chunks, (cores / 2).max(2).min(cores), stop, |record| {
            if record.verdict != Verdict::Pass {
                failure.get_or_init(|| record);
                return Ok(());
            }
            let mut sweep = sweep.lock();
            sweep.add(&record);
            status.set_message(format!("{} passed", counted(sweep.runs(), "run")));
            for warning in sweep.warnings() {
                if is_endless && warned.lock().insert(warning.title.to_owned()) {
                    print(&warning.to_string());
                }
            }
            Ok(())
        })?;
        Ok(failure.into_inner().inspect(|record| runner.remember(&self.build.root, record)))
    }
}

/// Returns `true` if a test of this part ends at a `todo!`.
fn is_unwritten(part: &Part, runner: &Runner, stop: &AtomicBool) -> Result<bool> {
    let test = runner.suite.iter().find(|about| about.part == part.name);
    let chunk = test.map(|about| (about, vec![Seed::derived(&about.test, 0)]));
    let answer = OnceLock::new();
    runner.run(chunk.into_iter(), 1, stop, |record| {
        answer.get_or_init(|| record.is_unwritten());
        Ok(())
    })?;
    Ok(answer.into_inner().unwrap_or(false))
}

/// Returns the number of seeds that a test runs in a lap, which is counted from 1.
fn seeds_in(lap: u64, tally: &Tally) -> u64 {
    let Some(mean) = tally.wall_time.sum.checked_div(tally.runs) else { return 1 };
    let left = (lap * ALLOWANCE).saturating_sub(tally.wall_time.sum);
    (left / mean.max(1)).min(SEEDS)
}
