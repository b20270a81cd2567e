//! Part 6C: reads that bypass the log (dissertation 6.4). For every read in every test, this module checks that the
//! index returned by `read_index` is not stale.

mod reports;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use labrt::sim;
use labrt::time::Duration;
use labtester::applied::as_own_entry;
use labtester::choices::Verb;
use labtester::text::{at, span};
use labtester::{Extension, Failure, task, topic};
use parking_lot::Mutex;
use raftapi::harness::Disk as _;
use raftapi::{EntryId, LogIndex, ServerId};

use self::reports::{Read, Write, reader, unconfirmed};
use crate::leaders::HEARTBEAT;
use crate::premises::{PROMPT_READ, READ_AT_OLD_LEADER, READ_FROM_LEASE, READS_OUTSIDE_THE_LOG};
use crate::{ExtCluster, TIMEOUT};

/// How long a `read_index` call may block, measured by its server's clock.
const READ_RETURNS: Duration = Duration::from_secs(10);

/// The time within which a read must return to meet `PROMPT_READ`. It allows the read to wait for two heartbeat
/// intervals of at most 150 ms each.
const PROMPTLY: Duration = Duration::from_millis(350);

/// A duration shorter than any message delay. A read that returns within this time cannot have contacted another
/// server.
pub const INSTANTLY: Duration = Duration::from_micros(100);

impl ExtCluster {
    /// Calls `read_index`, waits for the answer, and checks it. Returns `None` if the server is
    /// down, crashes or refuses.
    pub fn read_index(&self, server: ServerId) -> Option<LogIndex> {
        let step = self.choices().command(Verb::Operation)?;
        let incarnation = self.incarnation(server)?;
        let write = self.last_write();
        let state = self.observe_state(server);
        let (began, received) = (sim::elapsed(), self.traffic(server).received);
        self.history().asked.read = true;
        self.choices().given(step, || format!("a read at {server}"));
        let recorded = self.record_read(server);
        self.measures().count_direct_call();
        let raft = incarnation.raft.clone();
        let answer =
            labrt::dying::run_owned(&incarnation.node, move || raft.read_index()).ok()?.ok();
        let missed = write.filter(|write| answer.is_some_and(|index| index < write.id.index));
        // Ignore the answer if the server crashed during the call. After `kill`, it is allowed to return anything.
        if self.incarnation(server).is_none_or(|now| now.node != incarnation.node) {
            return None;
        }

        if let Some(position) = recorded {
            self.record_answer(position, answer, missed.is_some());
        }
        let index = answer?;
        tracing::debug!(target: topic::TEST, "{server} may read at {index}");
        let read = Read { server, state, began, index };
        if let Some(write) = missed {
            self.stale(&read, &write).always().raise();
        }
        self.world().witness_if(sim::elapsed() <= began + PROMPTLY, PROMPT_READ);
        // If the server received no message during the read, it must be relying on a lease. The exception is a cluster
        // that may have fewer than three voters. There, the server may know that no other leader can be elected
        // without its vote.
        let can_be_outvoted = self.len() > 2 && !self.allows(Extension::Membership);
        if can_be_outvoted && self.traffic(server).received == received {
            if self.clock_ratio().is_none() {
                unconfirmed(&read).always().raise();
            }
            self.witness(READ_FROM_LEASE);
        }
        Some(index)
    }

    /// Begins a [read](Self::read_index), and does not wait for it.
    pub fn begin_read(&self, server: ServerId) {
        let cluster = self.clone();
        task::start("read", move || _ = cluster.read_index(server));
    }

    /// Begins a read at this server every `interval`, until the returned guard is dropped.
    pub fn keep_reading(&self, server: ServerId, interval: Duration) -> crate::Repeated {
        self.repeat("reads", interval, move |cluster| cluster.begin_read(server))
    }

    /// Checks that a server returns a read index and then applies its log up to that index. The tester submits no new
    /// command meanwhile. The server may refuse a few times first. `situation` is as in
    /// [`expect_leader_stays`](Self::expect_leader_stays).
    pub fn expect_read_succeeds(&self, server: ServerId, situation: &str) {
        self.expect_read(server, situation, "");
    }

    /// Like [`expect_read_succeeds`](Self::expect_read_succeeds), with a [hint](Failure::hint).
    pub fn expect_read(&self, server: ServerId, situation: &str, hint: &str) {
        let _checking = self.recorder().check(&format!("a read at {server}"));
        let (began, patience) = (sim::elapsed(), 2 * TIMEOUT);
        let Some(outcome) = self.failed_read(server, patience) else { return };
        let situation = self.describe_situation(situation);
        Failure::liveness("a read does not succeed")
            .servers([server])
            .about(&reader(server))
            .expected(format!(
                "read_index returns an index, which its server then applies, within {} \
                 {situation} (dissertation 6.4)",
                span(patience)
            ))
            .observed(format!("{server} was asked {}; {outcome} {}", at(began), at(sim::elapsed())))
            .hint(hint)
            .raise();
    }

    /// Checks that an idle leader answers reads. If the reads add no log entries, records the coverage condition
    /// [`READS_OUTSIDE_THE_LOG`]. Before this call, the leader must have committed a command, and must be able to reach
    /// a majority.
    pub(crate) fn expect_reads_outside_the_log(&self, leader: ServerId) {
        const SITUATION: &str = "a majority answers the leader";
        self.expect_read_succeeds(leader, SITUATION);
        let highest = self.highest_applied();
        // Read twice more. If the first read appends an entry, the leader applies that entry before the second read
        // ends.
        for _ in 0..2 {
            self.expect_read_succeeds(leader, SITUATION);
        }
        self.world().witness_if(self.highest_applied() == highest, READS_OUTSIDE_THE_LOG);
    }

    /// Like [`expect_calm`](Self::expect_calm), but also performs two reads at the leader. If the test allows leases,
    /// this ensures that the leader holds one, even in a solution that renews its lease only when it serves a read.
    pub fn expect_reading_leader(&self) -> ServerId {
        let leader = self.expect_calm();
        for _ in 0..2 {
            self.expect_read_succeeds(leader, "nothing fails");
        }
        leader
    }

    /// Reads from a server, retrying if it refuses. Returns `None` if the server applies a read
    /// index within `patience`, and a description of the problem otherwise.
    pub fn failed_read(&self, server: ServerId, patience: Duration) -> Option<String> {
        let deadline = sim::elapsed() + patience;
        let mut refused = 0;
        while let Some(left) = deadline.checked_sub(sim::elapsed()) {
            let called = sim::elapsed();
            match self.read_within(server, left) {
                Ok(Some(index)) if self.wait_until_applied(server, index, left) => return None,
                Ok(Some(index)) => {
                    return Some(format!("it returned {index}, but had not applied that index"));
                }
                Ok(None) => {
                    refused += 1;
                    self.sleep(HEARTBEAT / 6);
                }
                Err(StillWaits) if refused == 0 => {
                    return Some("the call had not returned".to_owned());
                }
                // The deadline may have cut the last call short.
                Err(StillWaits) => {
                    return Some(format!(
                        "it refused {refused} of {} calls, and the last one, made {}, was still under way",
                        refused + 1,
                        at(called)
                    ));
                }
            }
        }
        Some("it had refused every call".to_owned())
    }

    /// Checks that a read does not block forever on a server that cannot confirm a leader.
    pub fn expect_read_to_return(&self, server: ServerId) {
        let _checking = self.recorder().check(&format!("a read at {server} returns"));
        let began = sim::elapsed();
        if self.read_within(server, READ_RETURNS).is_ok() {
            return;
        }
        never_returned(server, began).raise();
    }

    pub(crate) fn read_within(
        &self,
        server: ServerId,
        patience: Duration,
    ) -> Result<Option<LogIndex>, StillWaits> {
        let (answer, answered) = labrt::channel::bounded(1);
        let cluster = self.clone();
        task::start("read", move || _ = answer.send(cluster.read_index(server)));
        answered.recv_timeout(patience).or(Err(StillWaits))
    }

    /// Commits a command through a new leader, and then issues the reads that are most likely to be stale. `old` is the
    /// previous leader, which still believes that it leads.
    ///
    /// First waits for another server to become leader. Then immediately starts a read at the new leader, and submits a
    /// command there. As soon as the command is applied, starts a read at each of the other servers. Returns early,
    /// without failing, if no leader is elected or the command is not applied.
    pub fn write_behind(&self, old: ServerId) {
        let new = self.wait_for_leader(&self.all_but(&[old]), 3 * TIMEOUT).filter(|&new| {
            self.begin_read(new);
            let id = self.wait_for(TIMEOUT, || self.propose(new));
            id.is_some_and(|id| self.applied_within(id.index, 1, TIMEOUT))
        });
        if self.is_majority(&self.all_but(&[old])) {
            self.world().count_moment("a write commits behind an old leader", new.is_some());
        }
        let Some(new) = new else { return };
        for server in self.all_but(&[new]) {
            self.begin_read(server);
        }
        self.witness(READ_AT_OLD_LEADER);
        // Let the reads start before the scenario continues.
        self.sleep(INSTANTLY);
    }

    /// Starts counting the saves that change a disk's contents, and returns a function that reads the count. A save
    /// that changes nothing is not counted, because some solutions save the same state on every request.
    pub fn count_changes_of_disks(&self) -> impl Fn() -> u64 + use<> {
        let changes = Arc::new(AtomicU64::new(0));
        for disk in self.servers().map(|server| self.persister(server)) {
            let (changes, last) = (Arc::clone(&changes), Mutex::new(disk.read_raft_state()));
            disk.on_save(move |disk| {
                let state = disk.read_raft_state();
                let mut last = last.lock();
                changes.fetch_add(u64::from(*last != state), Ordering::Relaxed);
                *last = state;
            });
        }
        move || changes.load(Ordering::Relaxed)
    }

    fn last_write(&self) -> Option<Write> {
        self.checker().ask(|history| {
            let applied = &history.applied;
            let mut indexes = (1..=applied.highest().0).rev().map(LogIndex);
            let index = indexes.find(|index| {
                applied.at(*index).is_some_and(|command| as_own_entry(command).is_none())
            })?;
            let (by, at) = applied.first(index)?;
            Some(Write { id: EntryId { term: applied.term_at(index)?, index }, by, at })
        })
    }
}

/// Reports a read that has waited for too long.
pub(crate) fn never_returned(server: ServerId, began: Duration) -> Failure {
    Failure::liveness("read_index does not return")
        .servers([server])
        .about(&reader(server))
        .expected(format!(
            "a read that cannot be confirmed is refused within {}",
            span(READ_RETURNS)
        ))
        .observed(format!(
            "{server} was asked {}, and the call was still waiting {}",
            at(began),
            at(sim::elapsed())
        ))
        .hint("what ends a waiting read when its leader steps down, or when no reply comes")
}

/// The error for a read that has not returned in time.
pub(crate) struct StillWaits;
