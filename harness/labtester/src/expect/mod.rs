//! Expectations that a test can state about a cluster. Each method fails the run if its expectation is not met in time.
//!
//! Most deadlines are the same as in the Go tests. They are enforced exactly, because time is virtual.

mod accepted;
mod agreement;
mod applied;
mod leaders;
mod limits;
mod quiet;

pub use self::limits::SMALL_COMMAND;
use labrt::time::Duration;
use raftapi::{LogIndex, ServerId, Term};

pub use self::agreement::{AGREEMENT, COMMIT, PROGRESS};
use crate::cluster::Cluster;

/// A generous election timeout, which tests use as a unit for waiting. Servers choose their own timeouts.
pub const ELECTION_TIMEOUT: Duration = Duration::from_secs(1);

impl Cluster {
    /// Asserts a condition that the test relies on, and that should hold no matter how the servers behave.
    ///
    /// # Panics
    ///
    /// Panics if `happened` is `false`, which indicates a bug in the test.
    pub fn assert_premise(&self, happened: bool, what: &str) {
        assert!(happened, "the test's premise does not hold: {what}");
    }

    /// Returns the most recent leader, followed by the other connected servers that have not applied `index`.
    fn laggards_and_leader(&self, index: LogIndex) -> Vec<ServerId> {
        let mut servers = self.reachable();
        self.checker().ask(|history| {
            let leader = history.elections.leaders().last().map(|(_, server, _)| *server);
            servers.retain(|server| {
                history.applied.progress(*server) < Some(index) && Some(*server) != leader
            });
            leader.into_iter().chain(servers).collect()
        })
    }

    fn states(&self) -> Vec<(ServerId, Term, bool)> {
        let state = |server| self.look(server).map(|(term, leads)| (server, term, leads));
        let members = self.reachable().into_iter().filter(|server| self.is_member(*server));
        members.filter_map(state).collect()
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
