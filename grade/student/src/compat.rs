//! Functions kept for compatibility with earlier releases. They return the version 1 record type, `Record`.

use std::process::Command;

use anyhow::Result;
use labrecord::{About, Record, Seed};
use labsupervisor::outcome::Culprit;

use crate::testing::process;
use crate::testing::suite::TestBinary;
use crate::testing::trial::{Notes, Trial, lost_run, run_each};

impl Trial<'_> {
    /// Like `run_each`, but passes version 1 records to `record`.
    pub fn run(
        &self,
        command: impl Fn() -> Result<Command>,
        mut record: impl FnMut(Record),
    ) -> Result<Notes> {
        self.run_each(command, |next| record(next.into()))
    }
}

/// Runs each graded test on one seed, on all cores, and returns the records in the order of the tests.
pub fn run_graded(binary: &TestBinary) -> Result<Vec<Record>> {
    run_all(&process::describe(binary.command(), &binary.graded()?)?, 1, false, || binary.command())
}

/// Like `run_each`, but returns version 1 records.
pub fn run_all(
    tests: &[About],
    seeds: u64,
    check_determinism: bool,
    command: impl Fn() -> Command + Sync,
) -> Result<Vec<Record>> {
    Ok(run_each(tests, seeds, check_determinism, command)?.into_iter().map(Record::from).collect())
}

/// Creates a failure record for a run that ended without producing a record.
pub fn no_record(about: &About, seed: Seed, why: &str) -> Record {
    lost_run(about, seed, why, Culprit::Solution).into()
}
