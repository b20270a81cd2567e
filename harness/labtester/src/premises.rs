//! The [coverage conditions](Premise) that a [`Cluster`] detects automatically.
//!
//! A coverage condition is an event that must occur for a pass to count. Conditions about commands are detected only
//! when the cluster runs the tester's own service.

use labrt::sim;
pub use labworld::Premise;
use raftapi::harness::Disk as _;

use crate::cluster::Cluster;

/// A server has become leader. A solution cannot pass by merely claiming to lead: every test also checks that a new
/// leader's messages have reached a majority.
pub const LEADER_ELECTED: Premise = Premise::that("a leader is elected");

/// Two different servers have been leader.
pub const LEADER_REPLACED: Premise = Premise::that("a leader is replaced by another server");

/// A server has applied a command.
pub const COMMAND_APPLIED: Premise = Premise::that("a command is committed and applied");

/// At least two different leaders have each accepted a command that was later applied.
pub const TWO_LEADERS_COMMIT: Premise =
    Premise::that("commands are committed under two different leaders");

/// An entry that `start` returned was lost, and a different entry was applied at its index.
pub const ENTRY_REPLACED: Premise =
    Premise::that("an entry of an old leader is replaced by that of a newer one");

/// A server has applied a command after a restart.
pub const RESTARTED_SERVER_APPLIES: Premise =
    Premise::that("a server applies commands after a restart");

/// A server has saved a snapshot.
pub const SNAPSHOT_SAVED: Premise = Premise::that("a server saves a snapshot");

/// A server has discarded log entries. The tester infers this when the server's saved Raft state is too small to hold
/// all the commands that the server has applied.
pub const ENTRIES_DISCARDED: Premise = Premise::new(
    "a server's saved Raft state is smaller than the commands that it has applied",
    "what snapshot() drops from the log, and that the shorter log is saved (Raft 7). Or does the \
     saved state hold something else that is large, such as the snapshot?",
);

/// A service has received a snapshot. The snapshot that its server loaded at startup does not count.
pub const SNAPSHOT_INSTALLED: Premise =
    Premise::that("a follower is brought up to date by a snapshot");

/// [`Cluster::restart_on_answer`] has crashed a server in time.
pub const SLOW_SERVER_CRASHED: Premise =
    Premise::that("a server with a slow disk crashes right after its answer");

/// The network has lost a request or a reply.
pub const MESSAGE_LOST: Premise =
    Premise::new("the network loses a message", "that the servers send messages");

/// A reply that the network had delayed has arrived.
pub const REPLY_LATE: Premise = Premise::new(
    "a reply arrives late",
    "that the servers send requests, and wait for the replies",
);

impl Cluster {
    /// Returns `true` if a coverage condition has been met so far. A scenario can use this to loop until it is met.
    pub fn has_witnessed(&self, premise: Premise) -> bool {
        self.witness_history();
        self.measures().has_witnessed(premise)
    }

    /// Records the coverage conditions that the run's history satisfies. This does not affect scheduling.
    pub(crate) fn witness_history(&self) {
        let witness = || {
            let stats = self.stats();
            let has_snapshot = |server| self.persister(server).snapshots() > 0;
            let (of_entries, leaders) = self
                .checker()
                .ask(|history| (history.applied.premises(), history.elections.leaders()));
            let has_discarded = |server| {
                let applied = self.checker().ask(|history| history.applied.bytes_applied(server));
                self.persister(server).raft_state_size() < applied
            };
            let others = [
                (LEADER_ELECTED, !leaders.is_empty()),
                (LEADER_REPLACED, leaders.iter().any(|(_, server, _)| *server != leaders[0].1)),
                (ENTRIES_DISCARDED, self.servers().any(has_discarded)),
                (SNAPSHOT_SAVED, self.servers().any(has_snapshot)),
                (MESSAGE_LOST, stats.requests_lost + stats.replies_lost > 0),
                (REPLY_LATE, stats.late_replies > 0),
            ];
            for (premise, has_happened) in of_entries.into_iter().chain(others) {
                self.world().witness_if(has_happened, premise);
            }
        };
        sim::observe(witness).unwrap_or_else(witness);
    }
}
