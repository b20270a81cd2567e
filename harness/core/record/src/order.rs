//! The protocol between a test process and the supervisor that started it (`LAB_SUPERVISOR=stdin`).
//!
//! Standard input is a socket. The supervisor writes one line, the order; the process answers, for
//! each test that it runs, with one line that describes the test, and one line for each seed.
//!
//! Every answer starts with the order's token. Before any server starts, the tester reads the order and
//! replaces standard input. So a server cannot forge an answer by writing to the descriptors it finds.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::record::About;
use crate::run_record::RunRecord;
use crate::seed::Seed;

/// A request from a supervisor to a test process.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Order {
    /// A secret shared by this process and its supervisor, without spaces.
    pub token: String,
    /// The seeds to run each test on, in this order. If there are none, the tests are described but not run.
    pub seeds: Vec<Seed>,
    /// `true` to continue after a failure, which otherwise ends the test.
    pub keep_going: bool,
    /// `true` to run each seed twice and compare the runs, as `LAB_CHECK=determinism` does.
    #[serde(default)]
    pub check_determinism: bool,
}

impl Order {
    /// The environment variable with which a supervisor sets how many milliseconds of CPU time make a task count as
    /// stuck.
    pub const PATIENCE_MS: &str = "SUPERVISOR_PATIENCE_MS";
}

/// A message from a test process to its supervisor.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Answer {
    /// This test is about to run.
    About(About),
    /// The result of a run.
    Record(Box<RunRecord>),
}

impl Answer {
    /// Returns the line that carries this answer, authenticated by `token`.
    #[must_use]
    pub fn to_line(&self, token: &str) -> String {
        to_line(self, token)
    }

    /// Parses a line. Returns `None` if the token differs, or the rest is not an answer.
    #[must_use]
    pub fn from_line(line: &str, token: &str) -> Option<Answer> {
        from_line(line, token)
    }
}

pub(crate) fn to_line(answer: &impl Serialize, token: &str) -> String {
    let json = serde_json::to_string(answer).expect("plain data");
    format!("{token} {json}\n")
}

pub(crate) fn from_line<T: DeserializeOwned>(line: &str, token: &str) -> Option<T> {
    let json = line.strip_prefix(token)?.strip_prefix(' ')?;
    serde_json::from_str(json).ok()
}
