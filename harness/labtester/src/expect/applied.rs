//! Checks that enough servers apply a log index in time, or that no server ever applies it.

use labgob::Bytes;
use labrecord::raft::titles;
use labrt::sim;
use labrt::time::{Duration, Instant};
use raftapi::{LogIndex, Term};

use crate::cluster::Cluster;
use crate::report::Failure;
use crate::text::{at, command as show, span};

/// How long the Go tests wait for an index to be applied.
const APPLY: Duration = Duration::from_secs(31);

impl Cluster {
    /// Checks that at least `servers` of the running servers apply `index` within 31 s.
    pub fn expect_applied(&self, index: LogIndex, servers: usize) {
        let _checking = self.recorder().check(&format!("{index} on {servers} servers"));
        if !self.applied_within(index, servers, APPLY) {
            let progress: Vec<String> = self
                .servers()
                .map(|server| {
                    let applied = self.checker().ask(|h| h.applied.progress(server));
                    applied.map_or(format!("{server} is down"), |i| format!("{server} {i}"))
                })
                .collect();
            let (now, progress) = (at(sim::elapsed()), progress.join(", "));
            Failure::liveness(titles::NOT_APPLIED)
                .servers(self.laggards_and_leader(index))
                .index(index)
                .expected(format!("{servers} servers apply {index} within {}", span(APPLY)))
                .observed(format!("{now} the last applied indexes are: {progress}"))
                .raise();
        }
    }

    /// Waits up to `patience` for at least `servers` of the running servers to apply `index`. Returns whether they did.
    pub fn applied_within(&self, index: LogIndex, servers: usize, patience: Duration) -> bool {
        self.checker().wait_until(Instant::now() + patience, |history| {
            history.applied.count(index) >= servers
        })
    }

    /// Like [`expect_applied`](Self::expect_applied), but returns the applied command. Gives up and returns `None` if
    /// any server moves past `term` during the wait, since the entry may then have been overwritten.
    pub fn expect_applied_in(&self, term: Term, index: LogIndex, servers: usize) -> Option<Bytes> {
        let _checking = self.recorder().check(&format!("{index} of {term} on {servers} servers"));
        let deadline = Instant::now() + APPLY;
        while !self.applied_within(index, servers, Duration::from_millis(20)) {
            if self.newest_term() > term {
                return None;
            }
            if Instant::now() >= deadline {
                self.expect_applied(index, servers);
            }
        }
        self.checker().ask(|history| history.applied.at(index).cloned())
    }

    /// Checks that no server ever applied this index.
    pub fn expect_nothing_at(&self, index: LogIndex) {
        let _checking = self.recorder().check(&format!("nothing at {index}"));
        if !self.all_faults_applied() {
            return;
        }
        let first = self.checker().ask(|history| {
            let first = history.applied.first(index);
            first.zip(history.applied.at(index).cloned())
        });
        if let Some(((server, when), command)) = first {
            Failure::safety("a command was applied without a majority")
                .servers([server])
                .index(index)
                .expected(format!(
                    "nothing is applied at {index}: no majority can have stored it (Raft 5.3)"
                ))
                .observed(format!("{server} applied {} there {}", show(&command), at(when)))
                .raise();
        }
    }
}
