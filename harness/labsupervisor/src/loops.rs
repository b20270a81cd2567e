//! Detects known infinite loops early, so that one loop does not cost three seconds in every test of a submission.
//!
//! A task counts as stuck if one of its steps exceeds a timeout. Each run starts with a short timeout, a twelfth of the
//! usual one. If a step exceeds the short timeout, the result is discarded and the run is retried with the usual
//! timeout. If the retry gets stuck too, the source location is recorded as an infinite loop. A later run is not
//! retried if it exceeds the short timeout at that location.
//!
//! If all of a submission's steps finish within the usual timeout, the short timeout never changes its results.

use std::collections::BTreeSet;
use std::process::Command;

use labrecord::{Order, RunRecord, Verdict};
use parking_lot::Mutex;

/// The short timeout for one step of a task, in milliseconds. Each run is first tried with this timeout instead of the
/// usual one. A correct server's steps take microseconds, so even the short timeout is ample.
const SHORT_MS: u64 = 250;

/// The places in a submission's code where a task's step has exceeded the short timeout. Each place is identified by
/// the `signature` in the record of the run that got stuck there.
#[derive(Debug, Default)]
pub struct Loops {
    endless: Mutex<BTreeSet<Option<String>>>,
    /// The locations where a run exceeded the short timeout, but did not get stuck again with the usual timeout.
    slow: Mutex<BTreeSet<Option<String>>>,
}

/// Decides which of a test's runs to retry with the usual timeout.
pub struct Watch<'a> {
    /// The infinite loops found so far in the submission. If `None`, the short timeout is never used.
    loops: Option<&'a Loops>,
    /// `true` if the most recently prepared worker process uses the short timeout.
    is_short: bool,
    /// The record of a run that exceeded the short timeout. It is kept until that run has been retried.
    suspect: Option<RunRecord>,
}

impl<'a> Watch<'a> {
    pub fn new(loops: Option<&'a Loops>) -> Watch<'a> {
        Watch { loops, is_short: false, suspect: None }
    }

    /// Sets the step timeout for the worker process that `command` will start.
    pub fn prepare(&mut self, command: &mut Command) {
        self.is_short = self.loops.is_some() && self.suspect.is_none();
        if self.is_short {
            command.env(Order::PATIENCE_MS, SHORT_MS.to_string());
        } else {
            command.env_remove(Order::PATIENCE_MS);
        }
    }

    /// Returns `true` if `record` is the run's final result, and `false` if the run must be retried in a new process.
    pub fn accepts(&mut self, record: &RunRecord) -> bool {
        let Some(Loops { endless, slow }) = self.loops else { return true };
        if let Some(suspect) = self.suspect.take() {
            let is_endless =
                record.verdict == Verdict::Stuck && record.signature == suspect.signature;
            let places = if is_endless { endless } else { slow };
            places.lock().insert(suspect.base.signature);
            return true;
        }
        // Running out of memory does not depend on the step timeout, so a retry would not help.
        if !self.is_short || record.verdict != Verdict::Stuck || record.is_out_of_memory() {
            return true;
        }
        let place = &record.signature;
        let is_known = endless.lock().contains(place) && !slow.lock().contains(place);
        if !is_known {
            self.suspect = Some(record.clone());
        }
        is_known
    }

    /// Records an infinite loop at the location where the last run exceeded the short timeout.
    ///
    /// Call this if the retry of that run ran out of memory. A loop that allocates can exhaust memory before the usual
    /// timeout expires.
    pub fn confirm(&mut self) {
        if let Some((loops, suspect)) = self.loops.zip(self.suspect.take()) {
            loops.endless.lock().insert(suspect.base.signature);
        }
    }
}

#[cfg(test)]
mod tests {
    use labrecord::{About, Record, Seed};

    use super::*;

    fn run(verdict: Verdict, place: &str) -> RunRecord {
        let (test, lab, part, title) = Default::default();
        let record = Record::new(&About { test, lab, part, title, points: 5 }, Seed(1));
        RunRecord::new(Record { verdict, signature: Some(place.to_owned()), ..record })
    }

    /// Simulates a test. Under the short timeout, the test gets stuck at `place`. Under the usual timeout, the test's
    /// verdict is `finally`. Returns the accepted verdict and the number of processes used.
    fn test(loops: &Loops, place: &str, finally: Verdict) -> (Verdict, u32) {
        let mut watch = Watch::new(Some(loops));
        let process = |count| {
            let mut command = Command::new("lab");
            watch.prepare(&mut command);
            let is_short = command.get_envs().any(|(_, value)| value.is_some());
            let verdict = if is_short { Verdict::Stuck } else { finally };
            watch.accepts(&run(verdict, place)).then_some((verdict, count))
        };
        (1..=2).find_map(process).unwrap()
    }

    #[test]
    fn only_a_known_loop_is_cut_short() {
        let loops = Loops::default();
        assert_eq!(test(&loops, "here", Verdict::Stuck), (Verdict::Stuck, 2));
        assert_eq!(test(&loops, "here", Verdict::Stuck), (Verdict::Stuck, 1));
        assert_eq!(test(&loops, "there", Verdict::Pass), (Verdict::Pass, 2));
        assert_eq!(test(&loops, "there", Verdict::Pass), (Verdict::Pass, 2));
    }

    #[test]
    fn a_place_where_a_long_step_has_ended_always_gets_the_usual_time() {
        let loops = Loops::default();
        for finally in [Verdict::Pass, Verdict::Stuck, Verdict::Pass] {
            assert_eq!(test(&loops, "here", finally), (finally, 2));
        }
    }
}
