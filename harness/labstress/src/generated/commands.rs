//! The workload of a Lab 3 generated run: commands that are submitted directly to Raft.

use labgob::Bytes;
use labrt::rand::Rng;
use labrt::time::Duration;
use labtester::Cluster;
use labtester::expect::{COMMIT, PROGRESS};
use raftapi::{EntryId, LogIndex, ServerId};
use rand::RngExt as _;

use super::links::HEARTBEAT;
use super::setting::{Payload, Setting};
use super::stage::Load;

/// The maximum number of large commands in a run with a [`Payload::Large`].
const LARGE_COMMANDS: u32 = 2;

/// The traffic, in bytes, after which the scenes get no more large commands, and failed calls cannot be retried at once.
const MAX_TRAFFIC: u64 = 5_000_000;

pub(super) struct Commands {
    cluster: Cluster,
    /// The kind of commands to submit. `None` in 3A, which has no commands.
    payload: Option<Payload>,
    large_ones: u32,
    last: Option<EntryId>,
}

impl Commands {
    pub(super) fn new(cluster: &Cluster, setting: &Setting) -> Commands {
        labrpc::harness::throttle_failures(cluster.network(), MAX_TRAFFIC, HEARTBEAT);
        let payload = setting.part.has_commands().then_some(setting.payload);
        Commands { cluster: cluster.clone(), payload, large_ones: 0, last: None }
    }

    fn has_room(&self) -> bool {
        self.large_ones < LARGE_COMMANDS && self.cluster.stats().bytes < MAX_TRAFFIC
    }

    /// Returns `true` if some server has applied a command of at least this size.
    fn has_applied(&self, bytes: usize) -> bool {
        self.cluster.checker().ask(|history| {
            (1..)
                .map_while(|index| history.applied.at(LogIndex(index)))
                .any(|command| command.len() >= bytes)
        })
    }

    fn next(&mut self, rng: &mut Rng) -> Option<Bytes> {
        Some(match self.payload? {
            Payload::Odd => match rng.random_range(0..8) {
                0..3 => Bytes::from(Vec::new()),
                3 => Bytes::from(vec![0]),
                4 => Bytes::from(vec![0xff; 3]),
                5 => self.cluster.command_of(rng.random_range(100..3000)),
                _ => self.cluster.command(),
            },
            Payload::Large(bytes) if self.has_room() && rng.random_bool(0.4) => {
                self.large_ones += 1;
                self.cluster.command_of(bytes / self.large_ones as usize)
            }
            _ => self.cluster.command(),
        })
    }
}

impl Load for Commands {
    fn give(&mut self, server: ServerId, count: u64, rng: &mut Rng) {
        self.last = None;
        for _ in 0..count {
            let Some(command) = self.next(rng) else { return };
            self.last = self.cluster.start(server, &command).or(self.last);
        }
    }

    fn wait(&mut self, patience: Duration) {
        if let Some(last) = self.last {
            self.cluster.applied_within(last.index, 1, patience);
        }
    }

    fn expect_progress(&mut self, servers: &[ServerId], rng: &mut Rng) {
        let Some(mut command) = self.next(rng) else { return };
        let cluster = &self.cluster;
        // Later leaders may have overwritten the large commands, and so hidden that they could not be sent.
        if let Some(Payload::Large(bytes)) = self.payload
            && !self.has_applied(bytes / 2)
        {
            command = cluster.command_of(bytes / 2);
        }
        // Submit only one command. A buggy leader may replicate only when a new command arrives, and a second command
        // would hide that bug. A leader change can lose the command, so `expect_agreement_on` below resubmits it as a
        // fallback.
        let accepted = cluster.leader_now().and_then(|(_, leader)| cluster.start(leader, &command));
        if let Some(id) = accepted {
            let term = || cluster.checker().ask(|history| history.applied.term_at(id.index));
            if cluster.applied_within(id.index, servers.len(), COMMIT) && term() == Some(id.term) {
                return;
            }
            cluster.expect_quiet_recovery();
        }
        cluster.expect_agreement_on(&command, servers.len(), PROGRESS);
    }
}
