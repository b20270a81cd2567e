//! Runs a test's remembered seeds once it has passed the requested ones, and keeps that list up to date.
//!
//! The test function is called again for each remembered seed. It then decides the verdict as usual, and the requested seeds'
//! result, which decides the points, is already known.

use std::io;

use labrun::{Seeds, Settings};
use labsupervisor::outcome::{Outcome, Status};
use labsupervisor::remembered::Remembered;

use crate::attempt::{Supervisor, Task};

pub(crate) struct Recheck {
    remembered: Remembered,
    /// `false` if the user has asked for one particular run.
    runs_them: bool,
}

impl Recheck {
    pub(crate) fn new(settings: &Settings) -> Recheck {
        let runs_them = settings.replay.is_none() && matches!(settings.seeds, Seeds::Derived(_));
        Recheck { remembered: labrun::remembered(), runs_them }
    }

    /// Runs a test on the requested seeds, and then on its remembered ones until one fails. Returns `None` if it was
    /// interrupted before reaching a verdict.
    pub(crate) fn verdict(
        &self,
        supervisor: &Supervisor,
        test: &str,
    ) -> io::Result<Option<Outcome>> {
        let Some(mut outcome) = supervisor.verdict(test, Task::Requested)? else { return Ok(None) };
        self.remember(&outcome);
        let Some(about) = outcome.about.as_ref().filter(|_| outcome.status == Status::Passed)
        else {
            return Ok(Some(outcome));
        };

        for seed in self.remembered.seeds(&about.test) {
            let has_run = outcome.seeds.contains(&seed);
            if !has_run && !self.runs_them {
                continue;
            }
            outcome.remembered_seeds += 1;
            if !has_run {
                let Some(again) = supervisor.verdict(test, Task::Remembered(seed))? else {
                    return Ok(None);
                };
                if again.status == Status::Failed {
                    self.remember(&again);
                    return Ok(Some(combined(outcome, again)));
                }
            }
            self.remembered.note_pass(&about.test, seed);
        }
        Ok(Some(outcome))
    }

    fn remember(&self, outcome: &Outcome) {
        let is_seeds_fault = !outcome.seeds.is_empty() && !outcome.is_harness_error();
        if let Some(failed) = outcome.failed.as_ref().filter(|_| is_seeds_fault) {
            self.remembered.remember(&failed.record);
        }
    }
}

/// Returns the outcome of a test that has passed the requested seeds, and failed a remembered one.
fn combined(passed: Outcome, failed: Outcome) -> Outcome {
    Outcome {
        status: Status::Failed,
        fails_remembered_seed: true,
        passes: String::new(),
        failed: failed.failed,
        lacks_verdict: failed.lacks_verdict,
        printed: failed.printed,
        took: passed.took + failed.took,
        ..passed
    }
}
