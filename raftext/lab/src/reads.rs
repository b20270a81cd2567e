//! Part 6C: reads outside the log (dissertation 6.4). Every index that `read_index` returns is
//! checked, in every test.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use labrt::sim;
use labrt::time::Duration;
use labtester::applied::as_own_entry;
use labtester::choices::Verb;
use labtester::text::{at, span};
use labtester::{Failure, task, topic};
use parking_lot::Mutex;
use raftapi::harness::Disk as _;
use raftapi::{EntryId, LogIndex, ServerId, Term};

use crate::leaders::HEARTBEAT;
use crate::{ExtCluster, TIMEOUT};

/// How long a call of `read_index` may wait, by the clock of its server.
const READ_RETURNS: Duration = Duration::from_secs(10);

/// Less than any message takes, so a read that returns in this time has asked nobody.
pub const INSTANTLY: Duration = Duration::from_micros(100);

/// The last command that was applied when a read began, which the read must see.
struct Write {
    id: EntryId,
    by: ServerId,
    at: Duration,
}

/// A call of `read_index` that has returned an index.
struct Read {
    server: ServerId,
    /// The server's term before the call, and whether it led; `None` if it could not be observed.
    state: Option<(Term, bool)>,
    began: Duration,
    index: LogIndex,
}

impl ExtCluster {
    /// Calls `read_index`, waits for the answer, and checks it. Returns `None` if the server is
    /// down, crashes or refuses.
    pub fn read_index(&self, server: ServerId) -> Option<LogIndex> {
        let step = self.choices().command(Verb::Operation)?;
        let life = self.life(server)?;
        let write = self.last_write();
        let state = self.observe_state(server);
        let began = sim::elapsed();
        self.choices().given(step, || format!("a read at {server}"));
        let answer = life.node.run(|| life.raft.read_index()).ok()?;
        // Once `kill` has been called, the answer may be anything.
        if self.life(server).is_none_or(|now| now.node != life.node) {
            return None;
        }

        let index = answer.ok()?;
        tracing::debug!(target: topic::TEST, "{server} may read at {index}");
        if let Some(write) = write.filter(|write| index < write.id.index) {
            self.stale(&Read { server, state, began, index }, &write).always().raise();
        }
        Some(index)
    }

    /// Begins a [read](Self::read_index), and does not wait for it.
    pub fn begin_read(&self, server: ServerId) {
        let cluster = self.clone();
        task::start("read", move || _ = cluster.read_index(server));
    }

    /// Begins a read at this server after each `interval`, until the result is dropped.
    pub fn keep_reading(&self, server: ServerId, interval: Duration) -> crate::Repeated {
        self.repeat("reads", interval, move |cluster| cluster.begin_read(server))
    }

    /// Checks that a server returns a read index and applies it, without a further command. It may
    /// refuse a few times. `situation` completes "while".
    pub fn expect_read(&self, server: ServerId, situation: &str, hint: &str) {
        let _checking = self.recorder().check(&format!("a read at {server}"));
        let (began, patience) = (sim::elapsed(), 2 * TIMEOUT);
        let Some(outcome) = self.failed_read(server, patience) else { return };
        Failure::liveness("a read is not answered")
            .servers([server])
            .expected(format!(
                "read_index returns an index, which its server then applies, within {} while \
                 {situation} (dissertation 6.4)",
                span(patience)
            ))
            .observed(format!("{server} was asked {}; {outcome} {}", at(began), at(sim::elapsed())))
            .hint(hint)
            .raise();
    }

    /// Reads at a server, again if it refuses. Returns what went wrong unless it has applied a read
    /// index within `patience`.
    pub fn failed_read(&self, server: ServerId, patience: Duration) -> Option<String> {
        let deadline = sim::elapsed() + patience;
        while let Some(left) = deadline.checked_sub(sim::elapsed()) {
            match self.read_within(server, left) {
                Ok(Some(index)) if self.wait_until_applied(server, index, left) => return None,
                Ok(Some(index)) => {
                    return Some(format!("it returned {index}, but had not applied that"));
                }
                Ok(None) => self.sleep(HEARTBEAT / 6),
                Err(StillWaits) => return Some("the call had not returned".to_owned()),
            }
        }
        Some("it had refused every call".to_owned())
    }

    /// Checks that a read at a server that cannot confirm a leader returns at all.
    pub fn expect_read_to_return(&self, server: ServerId) {
        let _checking = self.recorder().check(&format!("a read at {server} returns"));
        let began = sim::elapsed();
        if self.read_within(server, READ_RETURNS).is_ok() {
            return;
        }
        Failure::liveness("read_index does not return")
            .servers([server])
            .expected(format!(
                "a read that cannot be confirmed is refused within {}",
                span(READ_RETURNS)
            ))
            .observed(format!(
                "{server} was asked {}, and the call still waits {}",
                at(began),
                at(sim::elapsed())
            ))
            .hint("what ends a waiting read when its leader steps down, or when no reply comes")
            .raise();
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

    /// Waits until another server than `old` leads, and lets it commit a command. Reads at the new
    /// leader as soon as it is elected, and at every other server as soon as the command is applied:
    /// these are the reads that are most likely to be stale.
    pub fn write_behind(&self, old: ServerId) {
        let others = self.all_but(&[old]);
        let Some(new) = self.wait_for_leader(&others, 3 * TIMEOUT) else { return };
        self.begin_read(new);
        let Some(id) = self.wait_for(TIMEOUT, || self.propose(new)) else { return };
        if !self.applied_within(id.index, 1, TIMEOUT) {
            return;
        }
        for server in self.all_but(&[new]) {
            self.begin_read(server);
        }
        // The reads begin before the story goes on.
        self.sleep(INSTANTLY);
    }

    /// Returns a function that returns how many saves have changed what a disk holds, from now on.
    /// Some servers save the same state again at every request.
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

    /// Names what to check first if a read is stale from now on.
    pub fn suspect(&self, hint: &'static str) {
        self.history().suspicion = Some(hint);
    }

    fn last_write(&self) -> Option<Write> {
        self.checker().ask(|history| {
            let applied = &history.applied;
            let mut indexes = (1..=applied.highest().0).rev().map(LogIndex);
            let index = indexes
                .find(|index| applied.at(*index).is_some_and(|it| as_own_entry(it).is_none()))?;
            let (by, at) = applied.first(index)?;
            Some(Write { id: EntryId { term: applied.term_at(index)?, index }, by, at })
        })
    }

    fn stale(&self, read: &Read, write: &Write) -> Failure {
        let Read { server, began, index, .. } = *read;
        let role = match read.state {
            Some((term, true)) => format!(", which led {term},"),
            Some((term, false)) => format!(", which was in {term} and did not lead,"),
            None => String::new(),
        };
        let took = sim::elapsed().saturating_sub(began);
        let answered = if took < INSTANTLY {
            "without waiting".to_owned()
        } else {
            at(sim::elapsed()).to_string()
        };
        let (circumstances, hint) = self.explain_stale(read, write, took);
        Failure::safety("a read index is stale")
            .servers([write.by, server])
            .index(write.id.index)
            .expected(
                "a read index is at least the index of every command that was applied anywhere \
                 before the read began (dissertation 6.4)",
            )
            .observed(format!(
                "{} applied {} {}; {server}{role} was asked {}, and returned {index} \
                 {answered}{circumstances}",
                write.by,
                write.id,
                at(write.at),
                at(began),
            ))
            .hint(hint)
    }

    /// Returns what else matters about a stale read, as a clause, and what to check.
    fn explain_stale(&self, read: &Read, write: &Write, took: Duration) -> (String, String) {
        let plain = |hint: &str| (String::new(), hint.to_owned());
        let Some((term, leads)) = read.state else { return plain(CONFIRMED) };
        if !leads {
            return plain(FOLLOWER);
        }
        if term >= write.id.term {
            return plain(OWN_TERM);
        }
        // The server is a leader that has been replaced.
        if took >= INSTANTLY && self.clock_ratio().is_none() {
            return plain(CONFIRMED);
        }
        let Some(ratio) = self.clock_ratio() else { return plain(NO_LEASE) };

        let history = self.history();
        let mut own =
            history.transfers.iter().filter(|it| (it.leader, it.term) == (read.server, term));
        if let Some(transfer) = own.next_back() {
            let accepted =
                format!("; it had begun a transfer to {} {}", transfer.target, at(transfer.at));
            return (accepted, AFTER_TRANSFER.to_owned());
        }
        let bound = format!("; no clock ran more than {ratio} times as fast as another");
        let waited = (took >= INSTANTLY).then_some(CONFIRMED);
        let hints: Vec<&str> = waited.into_iter().chain(history.suspicion).chain([LEASE]).collect();
        (bound, hints.join("\ncheck "))
    }
}

/// A read has not returned in time.
pub(crate) struct StillWaits;

const OWN_TERM: &str = "that a leader takes its commit index for a read only after it has \
    committed an entry of its own term, even under a lease: before that, its commit index may be \
    behind; and that it returns its commit index, not lastApplied";
const CONFIRMED: &str = "which replies confirm a read: those of a majority of the voters, in the \
    leader's term, to requests that were sent after the read arrived";
const NO_LEASE: &str = "that a leader asks a majority before it answers; without max_clock_ratio, \
    no earlier reply can stand in for that";
const FOLLOWER: &str = "that a follower returns an index that the leader has confirmed after this \
    read arrived, and neither its own commit index nor the answer to an earlier read; and how the \
    leader confirms the reads of followers";
const AFTER_TRANSFER: &str = "that a leader uses no lease from a transfer until the end of its \
    term, even if the transfer seems to have failed: TimeoutNow may still arrive, and voters do \
    not wait for the lease then";
const LEASE: &str = "the whole argument for a lease: it starts when the acknowledged requests \
    were sent, lasts E / max_clock_ratio, and is compared with the clock at each read; and no \
    voter grants a vote within E of hearing from a leader, or of its own start";
