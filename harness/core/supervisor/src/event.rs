//! What `cargo test` and its workers tell each other. Both are the same program, so none of this has a version.

use std::io;

use labrecord::{DoesNotRepeat, Order, RunRecord, Seed, Shrunk, ViewViolation};
use serde::{Deserialize, Serialize};

/// The line that a worker reads. Without a session, it is a plain [`Order`].
#[derive(Debug, Serialize, Deserialize)]
pub struct Job {
    #[serde(flatten)]
    pub order: Order,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub session: Option<Session>,
}

impl Job {
    /// Creates a job with a new token. In a session, a seed asks for the explanation of its failure, and no seed for
    /// the test's verdict.
    pub fn new(seeds: Vec<Seed>, session: Option<Session>) -> io::Result<Job> {
        let mut secret = [0; 16];
        getrandom::fill(&mut secret).map_err(io::Error::other)?;
        let token = format!("{:032x}", u128::from_ne_bytes(secret));
        let order = Order { token, seeds, keep_going: session.is_none(), check_determinism: false };
        Ok(Job { order, session })
    }
}

/// What a worker needs to know about the `cargo test` that has started it.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "independent options")]
pub struct Session {
    /// The filters that the user has typed.
    pub filters: Vec<String>,
    /// `true` if the user has passed `--include-ignored`.
    pub includes_ignored: bool,
    /// `true` if the filters select only this test.
    pub is_alone: bool,
    /// `false` if the worker prints directly to the user.
    pub is_captured: bool,
    /// The cores that the test may use for its seeds, besides its own.
    pub spare_cores: usize,
    /// The columns of the terminal, if there is one.
    pub columns: Option<usize>,
    pub has_colours: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub enum Event {
    /// A story begins. The record describes its test, and is of no run.
    Began(Box<RunRecord>),
    /// The solution is about to run on this seed.
    Seed(Running),
    /// The story has passed on all seeds. This is its line of measurements.
    Passed(String),
    /// The mean CPU time of those seeds.
    SecondsPerSeed(f64),
    /// It has failed. The event comes again once the failure is explained.
    Failed(Box<Failed>),
    /// The smallest run so far that fails alike, and the command that repeats it.
    Shrunk {
        shrunk: Shrunk,
        replay: String,
    },
    /// How far the explanation has come.
    Progress(String),
    /// The story is over, and its process has survived.
    Ended,
    /// The test does not run, for this reason.
    Skipped(String),
    Habit(Remark),
    Violation(ViewViolation),
    /// Text for the user. Of the texts with one key, only the first is printed.
    Said {
        text: String,
        key: Option<String>,
    },
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Running {
    pub seed: Seed,
    /// The command that repeats it.
    pub rerun: String,
    /// `true` if the seed may take any time, as that of a hunt does.
    pub is_open_ended: bool,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Failed {
    /// Its seed is that of the run which has failed.
    pub record: RunRecord,
    /// The variable that repeats the run, such as `LAB_SEED=0x5eed`.
    pub which: String,
    /// Where the code of the test begins, as `file:line`.
    pub place: Option<String>,
    /// The command that repeats the shrunk run.
    pub replay: Option<String>,
    pub pending: Option<Pending>,
}

/// What a worker leaves to another one.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Pending {
    /// A task was stuck, but the limit was short, or it may have waited for a slow reader of its output.
    Confirmation,
    /// The failure can be explained. The warning applies if the seed then gives another run.
    Explanation(DoesNotRepeat),
}

/// A line about a habit that makes a solution slow. Of those of a part, the greatest is printed.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Remark {
    /// How much the habit costs, in percent of what is worth a remark.
    pub percent: u64,
    pub line: String,
}
