//! The checks that run at the end of the graded key/value tests. They do not depend on how the service is designed, or
//! on what the scenario did.

use std::collections::BTreeSet;

use labrt::sim;
use labrt::time::Duration;
use labworld::client::PATIENCE;
use labworld::task::poll;
use raftapi::ServerId;
use raftapi::harness::Disk as _;

use crate::kv::KvCluster;
use crate::kv::premises::SNAPSHOT_RESTORED;
use crate::report::Failure;
use crate::text::at;

/// How many times the final check overwrites a single key. Each value is `VALUE_BYTES` long, so the writes add up to
/// far more than a log may hold.
const OVERWRITES: usize = 48;
const VALUE_BYTES: usize = 600;

/// How long servers may take to save a snapshot once it is due.
const SNAPSHOT_WITHIN: Duration = Duration::from_secs(1);

impl KvCluster {
    /// Checks, at the end of a scenario, that the service does not depend on any single server. See
    /// [`expect_no_indispensable_server`](crate::Cluster::expect_no_indispensable_server).
    pub fn expect_any_majority_to_serve(&self) {
        self.witness_scenario();
        self.world().begin_ending();
        let [mut writer, mut reader] = [(); 2].map(|()| self.client().unshrinkable());
        self.expect_no_indispensable_server(|present, value| {
            writer.reach(present);
            reader.reach(present);
            writer.append("majority", value);
            reader.get("majority");
        });
    }

    /// Checks log compaction: logs stay short, snapshots do not retain overwritten values, and servers that restart
    /// from a snapshot still have every key. All servers must be up and connected.
    pub fn expect_snapshots_to_replace_the_log(&self) {
        self.witness_scenario();
        self.expect_short_logs_at_rest();
        self.world().begin_ending();
        self.allow_long_logs();
        self.set_patience(PATIENCE);
        let history = self.shared.history.history();
        let keys: BTreeSet<&str> = history.operations().iter().map(|op| &**op.op.key()).collect();

        let renewed = self.overwrite_one_key();
        self.restart_all();
        self.settle();
        let mut reader = self.client();
        for key in keys {
            reader.get(key);
        }
        self.world().witness_if(self.is_majority(&renewed), SNAPSHOT_RESTORED);
    }

    /// Fills the logs by overwriting one key, so that earlier operations survive only in snapshots. Returns the servers
    /// that saved a new snapshot.
    fn overwrite_one_key(&self) -> Vec<ServerId> {
        let saved = |server| {
            let persister = self.persister(server);
            persister.raft_state_size() + persister.snapshot_size()
        };
        let before = self.servers().map(saved).max().unwrap_or_default();
        let snapshots: Vec<u64> =
            self.servers().map(|server| self.persister(server).snapshots()).collect();
        let is_renewed =
            |server: &ServerId| self.persister(*server).snapshots() > snapshots[server.0];

        let mut client = self.client();
        for n in 0..OVERWRITES {
            client.put("overwritten", &format!("{n:.<VALUE_BYTES$}"));
        }
        poll(SNAPSHOT_WITHIN, Duration::from_millis(10), || {
            self.servers().all(|server| is_renewed(&server))
        });

        for server in self.servers() {
            let bytes = self.persister(server).snapshot_size();
            if bytes > before + OVERWRITES * VALUE_BYTES / 2 {
                self.fail(keeps_old_values(server, bytes, before));
            }
        }
        self.servers().filter(is_renewed).collect()
    }
}

fn keeps_old_values(server: ServerId, bytes: usize, before: usize) -> Failure {
    Failure::budget("a snapshot is too large")
        .servers([server])
        .expected("a snapshot contains the current state, not the history of operations (Raft 7)")
        .observed(format!(
            "a client wrote one key {OVERWRITES} times, with {VALUE_BYTES} bytes each time. \
             Before that, no persister held more than {before} bytes; {server}'s snapshot is \
             {bytes} bytes {}",
            at(sim::elapsed())
        ))
        .hint("what a snapshot holds besides the keys and their values, and whether that is still needed")
}
