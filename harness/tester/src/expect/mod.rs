//! What a test expects of a cluster. Each method reports a failure if its expectation is not met in time.
//!
//! Most deadlines are those of the Go tests. They are exact, because time is virtual.

mod accepted;
mod agreement;
mod applied;
mod leaders;
mod limits;
mod quiet;

use labrt::time::Duration;
use raftapi::{ServerId, Term};

pub use self::agreement::{AGREEMENT, COMMIT, PROGRESS};
use crate::cluster::Cluster;
use crate::report::Failure;

/// A generous election timeout: the unit in which tests wait, not the servers' own timeout.
pub const ELECTION_TIMEOUT: Duration = Duration::from_secs(1);

impl Cluster {
    /// Asserts something that the test relies on, and that no server can prevent.
    ///
    /// # Panics
    ///
    /// If it did not happen, which is a bug in the test.
    pub fn assert_premise(&self, happened: bool, what: &str) {
        assert!(happened, "the test's premise does not hold: {what}");
    }

    /// Reports that the test has not checked its claim, unless something that it relies on has happened. Use this
    /// instead of [`assert_premise`](Self::assert_premise) if the servers have any influence on it.
    pub fn note_premise(&self, happened: bool, what: &str) {
        if !happened && self.all_faults_applied() {
            self.not_checked(&format!("what happens if {what}: it did not occur"));
        }
    }

    /// Ends the run with a failure that presupposes all faults so far. Does nothing if shrinking has left one out.
    pub fn fail_given_the_faults(&self, failure: Failure) {
        if self.all_faults_applied() {
            failure.raise()
        }
    }

    fn states(&self) -> Vec<(ServerId, Term, bool)> {
        let state = |server| self.look(server).map(|(term, leads)| (server, term, leads));
        self.reachable().into_iter().filter_map(state).collect()
    }
}

fn show_state(term: Term, leads: bool) -> String {
    if leads { format!("leader in {term}") } else { format!("not leading in {term}") }
}

fn describe(states: &[(ServerId, Term, bool)]) -> String {
    let one = |(server, term, leads): &(ServerId, Term, bool)| {
        format!("{server} {}", show_state(*term, *leads))
    };
    states.iter().map(one).collect::<Vec<_>>().join(", ")
}
