//! Keeps an endless loop from costing three seconds in each test of a submission.
//!
//! A run is first given a twelfth of the usual time for one step. If it needs more, its result is discarded, and it is
//! repeated with the usual limit. If it does not end then either, the place of the loop is known, and other runs that
//! exceed the short limit at this very place are not repeated.
//!
//! So a submission without an endless loop, however slow, gets the same results as with the usual limit.

use std::collections::BTreeSet;
use std::process::Command;

use labrecord::{Order, Record, TOO_MUCH_MEMORY, Verdict};
use parking_lot::Mutex;

/// The short limit. A step of a correct server takes microseconds.
const SHORT_MS: u64 = 250;

/// What is known about the long steps of a submission. A place is the signature of a stuck run.
#[derive(Debug, Default)]
pub struct Loops {
    endless: Mutex<BTreeSet<Option<String>>>,
    /// Places where a long step has ended after all.
    slow: Mutex<BTreeSet<Option<String>>>,
}

/// Decides which runs of one test are repeated.
pub struct Watch<'a> {
    /// `None` if every run gets the usual limit.
    loops: Option<&'a Loops>,
    /// `true` if the current process has the short limit.
    is_short: bool,
    /// The result that was discarded, until its run has been repeated.
    suspect: Option<Record>,
}

impl<'a> Watch<'a> {
    pub fn new(loops: Option<&'a Loops>) -> Watch<'a> {
        Watch { loops, is_short: false, suspect: None }
    }

    /// Sets the limit of the next process.
    pub fn prepare(&mut self, command: &mut Command) {
        self.is_short = self.loops.is_some() && self.suspect.is_none();
        if self.is_short {
            command.env(Order::PATIENCE_MS, SHORT_MS.to_string());
        } else {
            command.env_remove(Order::PATIENCE_MS);
        }
    }

    /// Returns `false` if the run must be repeated in a new process.
    pub fn accepts(&mut self, record: &Record) -> bool {
        let Some(Loops { endless, slow }) = self.loops else { return true };
        if let Some(suspect) = self.suspect.take() {
            let is_endless =
                record.verdict == Verdict::Stuck && record.signature == suspect.signature;
            let places = if is_endless { endless } else { slow };
            places.lock().insert(suspect.signature);
            return true;
        }
        // The limit on memory does not depend on the time that a step gets.
        let is_out_of_memory = record.report.as_ref().is_some_and(|it| it.title == TOO_MUCH_MEMORY);
        if !self.is_short || record.verdict != Verdict::Stuck || is_out_of_memory {
            return true;
        }
        let place = &record.signature;
        let is_known = endless.lock().contains(place) && !slow.lock().contains(place);
        if !is_known {
            self.suspect = Some(record.clone());
        }
        is_known
    }

    /// Notes that the process ran out of memory. A loop that allocates does so before the usual limit.
    pub fn confirm(&mut self) {
        if let Some((loops, suspect)) = self.loops.zip(self.suspect.take()) {
            loops.endless.lock().insert(suspect.signature);
        }
    }
}

#[cfg(test)]
mod tests {
    use labrecord::{About, Seed};

    use super::*;

    fn run(verdict: Verdict, place: &str) -> Record {
        let (test, lab, part, title) = Default::default();
        let record = Record::new(&About { test, lab, part, title, points: 5 }, Seed(1));
        Record { verdict, signature: Some(place.to_owned()), ..record }
    }

    /// Runs a test that exceeds the short limit at `place`, and has the verdict `finally` with the usual limit. Returns
    /// the verdict that counts, and the number of processes.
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
