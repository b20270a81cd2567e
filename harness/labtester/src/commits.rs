//! Checks that a service acknowledges a write only after Raft has committed it.
//!
//! Only the service can decode its commands, so the tester looks for side effects that a commit has in any design.
//! Between the call and its result, a majority of servers must save something, and some server must receive a new
//! command on its apply channel. Under load, another client's command can satisfy this check by coincidence, but not
//! for every write in a run.

use std::sync::Arc;

use labrt::sim;
use labrt::time::Duration;
use labworld::Group;
use labworld::text::{at, list};
use parking_lot::Mutex;
use raftapi::harness::Disk as _;
use raftapi::{ApplyMsg, LogIndex, ServerId};

use crate::cluster::Cluster;
use crate::report::Failure;

/// Records the times at which a cluster's servers deliver commands and save their state. Using this type does not
/// affect scheduling.
#[derive(Default)]
pub(crate) struct Commits(Mutex<Seen>);

#[derive(Default)]
struct Seen {
    /// The highest index of a command that any server has delivered.
    highest: LogIndex,
    /// The time at which the command at `highest` was first delivered, or `None` if no command has been delivered.
    delivered: Option<Duration>,
    /// The total size in bytes of the commands up to `highest`.
    bytes: usize,
    /// The time of each server's last save, or `None` if it has never saved.
    saved: Vec<Option<Duration>>,
}

impl Commits {
    /// Starts recording the saves of a group's servers.
    pub(crate) fn watch_saves(self: &Arc<Self>, group: &Group) {
        self.0.lock().saved = vec![None; group.len()];
        for server in group.servers() {
            let commits = Arc::clone(self);
            group.persister(server).on_save(move |_| {
                commits.0.lock().saved[server.0] = Some(sim::elapsed());
            });
        }
    }

    /// Records a message that a service has received from its Raft.
    pub(crate) fn delivered(&self, message: &ApplyMsg) {
        let mut seen = self.0.lock();
        if let ApplyMsg::Command { index, command, .. } = message
            && *index > seen.highest
        {
            seen.highest = *index;
            seen.delivered = Some(sim::elapsed());
            seen.bytes += command.len();
        }
    }

    /// Returns the total size of the commands that have been delivered. Each index counts once.
    pub(crate) fn bytes(&self) -> usize {
        self.0.lock().bytes
    }

    fn has_delivered_since(&self, since: Duration) -> bool {
        self.0.lock().delivered >= Some(since)
    }

    fn savers_since(&self, since: Duration) -> Vec<ServerId> {
        let saved = &self.0.lock().saved;
        (0..saved.len()).filter(|server| saved[*server] >= Some(since)).map(ServerId).collect()
    }
}

/// These methods require the cluster to be running the service under test
/// ([`ServiceKind::Kv`](crate::cluster::ServiceKind::Kv)).
impl Cluster {
    /// Returns `true` if a command could have been appended and committed since the given time.
    #[doc(hidden)]
    pub fn has_committed_since(&self, since: Duration) -> bool {
        self.missing_commit(since).is_none()
    }

    /// Checks that a successful write had the side effects of a commit. The write began at time `called`, and has just
    /// finished. During that interval, a majority must have saved something. In a simulation, some server must also
    /// have received a new command on its apply channel.
    ///
    /// `success` returns a description of the event for the report, such as "put x of C0 was acknowledged".
    #[doc(hidden)]
    pub fn expect_committed_since(&self, called: Duration, success: impl FnOnce() -> String) {
        let Some(Missing { what, hint }) = self.missing_commit(called) else { return };
        let failure = Failure::safety("an operation took effect before Raft had committed it")
            .expected(
                "a write takes effect only after a majority has saved it, and Raft has delivered \
                 it (Raft 5.3, 8)",
            )
            .observed(format!(
                "{} {}. It was called {}; since then, {what}",
                success(),
                at(sim::elapsed()),
                at(called)
            ))
            .hint(hint);
        self.world().fail(self.accuser()(failure).always());
    }

    fn missing_commit(&self, since: Duration) -> Option<Missing> {
        // Check deliveries only in a simulation. On the wall clock, the tester cannot observe apply channels.
        if sim::active() && !self.commits().has_delivered_since(since) {
            return Some(Missing {
                what: "no server has received a new command on its apply channel".to_owned(),
                hint: "that a write succeeds only when its own entry is applied",
            });
        }
        let savers = self.commits().savers_since(since);
        let only = if savers.is_empty() { "" } else { "only " };
        (!self.is_majority(&savers)).then(|| Missing {
            what: format!("{only}{} saved anything, which is not a majority", list(&savers)),
            hint: "",
        })
    }
}

/// Text for a failure report, saying which side effect of a commit is missing. Either no command was delivered on an
/// apply channel, or too few servers saved anything.
struct Missing {
    what: String,
    hint: &'static str,
}

#[cfg(test)]
mod tests {
    use labrt::sim::Config;
    use labrt::time;
    use raftapi::Term;

    use super::*;

    #[test]
    fn a_command_is_new_only_when_it_is_first_delivered() {
        let outcome = sim::run(Config::with_seed(1), || {
            let commits = Commits::default();
            let command = |index| ApplyMsg::Command {
                index: LogIndex(index),
                term: Term(1),
                command: vec![0; 10],
            };
            assert!(!commits.has_delivered_since(Duration::ZERO));
            commits.delivered(&command(1));

            time::sleep(Duration::from_millis(1));
            let called = sim::elapsed();
            commits.delivered(&command(1)); // on a follower, or after a restart
            assert!(!commits.has_delivered_since(called));
            commits.delivered(&command(2));
            assert!(commits.has_delivered_since(called));
            assert_eq!(commits.bytes(), 20);
        });
        assert!(outcome.result.is_ok());
    }
}
