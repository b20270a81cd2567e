//! One server: submitting operations, waiting for entries, and the apply loop.

use std::time::{Duration, Instant};
use std::{convert::Infallible, fmt, sync::Arc, thread};

use crossbeam_channel::{Receiver, Sender, select};
use labrpc::ClientEnd;
use parking_lot::Mutex;
use raft::{ApplyMsg, EntryId, LogIndex, Persister, Raft};
use tracing::debug;

use super::{
    ClientId, Outcome, StateMachine, SubmitError,
    compaction::Compaction,
    isolation::Isolation,
    pending::{OpId, Pending, Ticket},
    reads::{self, Reader, Reads},
    replica::{Command, Replica},
    retries::Retries,
};

/// How often a waiting request checks that this server is still the leader: Raft does not report when it steps down.
const LEADERSHIP_POLL: Duration = Duration::from_millis(50);

/// How long a request waits for its entry. A partitioned leader does not notice that another was elected,
/// so after this time the client must ask another server.
const COMMIT_TIMEOUT: Duration = Duration::from_millis(500);

/// One server of a replicated state machine. A handle: clones are cheap and refer to the same server.
pub struct Rsm<M: StateMachine> {
    shared: Arc<Shared<M>>,
    pub(super) reader: Reader<M>,
}

struct Shared<M: StateMachine> {
    raft: Raft,
    isolation: Isolation,
    /// The pending requests. This is the only lock, apart from the one in each ticket.
    waiting: Mutex<Waiting<M::Output>>,
}

struct Waiting<T> {
    pending: Pending<T>,
    retries: Retries<T>,
    /// Dropping this ends the apply loop. `None` once this server is killed.
    running: Option<Sender<Infallible>>,
}

impl<T: Clone> Waiting<T> {
    /// Returns the output of a write that has been executed, unless this server is killed.
    fn earlier_output(&self, op: OpId) -> Option<T> {
        self.running.as_ref().and_then(|_| self.retries.output_of(op))
    }
}

impl<M: StateMachine> Rsm<M> {
    /// Starts a server together with its Raft, or restarts them with the state that they saved, and
    /// returns immediately.
    ///
    /// `ends` has a client end for each server, in the same order on all servers; `me` is this
    /// server's position among them. `machine` is the initial state, which must be the same on all
    /// servers. A server takes a snapshot when its saved Raft state approaches `max_raft_state` bytes. If
    /// that is `None`, it never does.
    ///
    /// # Panics
    ///
    /// Panics if `me` is not among the ends, or the contents of `persister` were not saved by this type.
    pub fn new(
        ends: Vec<ClientEnd>,
        me: usize,
        persister: Arc<Persister>,
        max_raft_state: Option<usize>,
        machine: M,
    ) -> Rsm<M> {
        let disk = Arc::clone(&persister);
        let isolation = Isolation::by_replies(&ends, me);
        let start_raft = |apply| Raft::new(ends, me, disk, apply);
        Rsm::with_raft(start_raft, isolation, persister, max_raft_state, machine)
    }

    /// Like [`Rsm::new`], but the caller starts the Raft, which may deliver empty commands without effect.
    pub(crate) fn with_raft(
        start_raft: impl FnOnce(Sender<ApplyMsg>) -> Raft,
        isolation: Isolation,
        persister: Arc<Persister>,
        max_raft_state: Option<usize>,
        machine: M,
    ) -> Rsm<M> {
        let snapshot = persister.read_snapshot();
        let replica =
            if snapshot.is_empty() { Replica::new(machine) } else { decode_snapshot(&snapshot) };
        // Unbounded: what waits here is also in Raft's log, in memory.
        let (apply, deliveries) = crossbeam_channel::unbounded();
        let raft = start_raft(apply);
        let compaction =
            max_raft_state.map(|limit| Compaction::new(limit, persister, raft.clone()));
        let (running, stopped) = crossbeam_channel::bounded(0);
        let retries = Retries::new(replica.sessions());
        let waiting = Waiting { pending: Pending::new(), retries, running: Some(running) };
        let shared = Arc::new(Shared { raft, isolation, waiting: Mutex::new(waiting) });
        let apply_loop = ApplyLoop { shared: Arc::clone(&shared), replica, compaction };
        let (reader, reads) = reads::channel();
        let spawned = thread::Builder::new()
            .name("apply loop".to_owned())
            .spawn(move || apply_loop.run(&deliveries, &stopped, reads));
        spawned.expect("the system can start another thread");
        Rsm { shared, reader }
    }

    /// Submits an operation and returns its output. Every server executes it once; a read-only operation is
    /// executed only here.
    ///
    /// `seq` is the operation's number. A client runs one operation at a time, with increasing numbers. A
    /// retry has the same number, and returns the same output, except that read-only operations may be executed
    /// again. For how long clients are remembered, see [`MAX_SESSIONS`](super::MAX_SESSIONS).
    ///
    /// Blocks until the operation is executed, leadership is lost, or no majority has answered for half a second. A
    /// retry goes on waiting for the same entry.
    ///
    /// # Errors
    ///
    /// [`SubmitError`] if it was not executed, or if this server does not know whether it will be.
    pub fn submit(&self, client: ClientId, seq: u64, op: M::Op) -> Result<M::Output, SubmitError> {
        if !M::is_read_only(&op)
            && let Some(output) = self.shared.waiting.lock().earlier_output(OpId { client, seq })
        {
            return Ok(output);
        }
        let command = labgob::to_bytes(&Command { client, seq, op });
        let ticket = self.shared.start(OpId { client, seq }, command)?;
        self.shared.wait(&ticket)
    }

    /// Returns this server's Raft.
    pub fn raft(&self) -> &Raft {
        &self.shared.raft
    }

    /// Stops this server's tasks and its Raft's. Pending calls of [`submit`](Self::submit) return
    /// [`SubmitError::Unknown`].
    pub fn kill(&self) {
        self.shared.raft.kill();
        let mut waiting = self.shared.waiting.lock();
        let running = waiting.running.take();
        let lost = waiting.pending.skip_to(LogIndex(u64::MAX));
        drop(waiting);
        drop(running);
        lost.fail_all();
    }
}

impl<M: StateMachine> Clone for Rsm<M> {
    fn clone(&self) -> Rsm<M> {
        Rsm { shared: Arc::clone(&self.shared), reader: self.reader.clone() }
    }
}

impl<M: StateMachine> fmt::Debug for Rsm<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.shared.waiting.fmt(f)
    }
}

// Not derived, which would require the outputs to be `Debug`.
impl<T: Clone> fmt::Debug for Waiting<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Waiting")
            .field("pending", &self.pending.by_op)
            .field("executed", &self.retries.sessions.last_seqs())
            .finish_non_exhaustive()
    }
}

impl<M: StateMachine> Shared<M> {
    /// Appends an operation to the log; a retry waits for the entry that is already there.
    ///
    /// The lock is held until the ticket is added, since the entry may be applied immediately. Raft's
    /// `start` does not block.
    fn start(&self, op: OpId, command: Vec<u8>) -> Result<Arc<Ticket<M::Output>>, SubmitError> {
        let mut waiting = self.waiting.lock();
        if waiting.running.is_none() {
            return Err(SubmitError::NotLeader { leader: None });
        }
        if let Some(ticket) = waiting.retries.take(op).or_else(|| waiting.pending.find(op))
            && self.leads(&ticket)
        {
            return Ok(ticket);
        }
        let started = self.raft.start(command);
        let entry = started.map_err(|refusal| SubmitError::NotLeader { leader: refusal.leader })?;
        let (ticket, lost) = waiting.pending.add(entry, op);
        drop(waiting);
        lost.fail_all();
        Ok(ticket)
    }

    /// Waits for the outcome of an entry, unless this server may have lost its majority.
    fn wait(&self, ticket: &Arc<Ticket<M::Output>>) -> Outcome<M::Output> {
        let deadline = Instant::now() + COMMIT_TIMEOUT;
        loop {
            let next_poll = Instant::now() + LEADERSHIP_POLL;
            if let Some(outcome) = ticket.wait_until(next_poll) {
                return outcome;
            }
            if !self.leads(ticket) {
                debug!(target: "kv", "no longer leads {}", ticket.entry.term);
                let lost = self.waiting.lock().pending.fail_through_term(ticket.entry.term);
                lost.fail_all();
                return Err(SubmitError::Unknown);
            }
            if Instant::now() >= deadline && self.isolation.is_suspected(COMMIT_TIMEOUT) {
                debug!(target: "kv", "{} was not committed in time", ticket.entry);
                self.waiting.lock().retries.keep(Arc::clone(ticket));
                return Err(SubmitError::Unknown);
            }
        }
    }

    /// Returns `true` if this server still leads the term of the ticket's entry. If so, the entry is in its log.
    fn leads(&self, ticket: &Ticket<M::Output>) -> bool {
        self.raft.get_state() == (ticket.entry.term, true)
    }
}

/// Applies what Raft has committed, in log order.
struct ApplyLoop<M: StateMachine> {
    shared: Arc<Shared<M>>,
    replica: Replica<M>,
    /// `None` if no snapshots are taken.
    compaction: Option<Compaction<M>>,
}

impl<M: StateMachine> ApplyLoop<M> {
    fn run(
        mut self,
        deliveries: &Receiver<ApplyMsg>,
        stopped: &Receiver<Infallible>,
        mut reads: Reads<M>,
    ) {
        loop {
            reads.answer(&mut self.replica);
            let message = select! {
                recv(deliveries) -> message => message,
                recv(stopped) -> _ => return,
                recv(reads.arrivals) -> read => {
                    reads.waiting.extend(read);
                    continue;
                },
            };
            match message {
                Ok(ApplyMsg::Command { index, command, .. }) if command.is_empty() => {
                    self.replica.skip(index);
                }
                Ok(ApplyMsg::Command { index, term, command }) => {
                    let more = !deliveries.is_empty();
                    self.command(EntryId { term, index }, &command, more);
                }
                Ok(ApplyMsg::Snapshot { index, data, .. }) => self.install(index, &data),
                Err(_) => return,
            }
        }
    }

    fn command(&mut self, entry: EntryId, command: &[u8], more: bool) {
        if entry.index <= self.replica.applied() {
            return; // the state includes it
        }
        let (ticket, lost) = self.shared.waiting.lock().pending.apply(entry);
        let outcome = self.replica.apply(entry.index, command, ticket.is_some());
        self.shared.waiting.lock().retries.on_applied(self.replica.sessions());
        if let Some(ticket) = ticket {
            ticket.complete(outcome);
        }
        lost.fail_all();
        if let Some(compaction) = &mut self.compaction {
            compaction.applied(command, &self.replica, more);
        }
    }

    /// Replaces the state with another server's snapshot (§7).
    fn install(&mut self, index: LogIndex, snapshot: &[u8]) {
        if index <= self.replica.applied() {
            return; // the state includes it
        }
        self.replica = decode_snapshot(snapshot);
        let applied = self.replica.applied();
        assert!(applied == index, "the snapshot of {index} includes all up to {applied}");
        self.shared.waiting.lock().retries.on_applied(self.replica.sessions());
        debug!(target: "kv", "installs the snapshot of {index}");
        if let Some(compaction) = &mut self.compaction {
            compaction.installed();
        }
        let lost = self.shared.waiting.lock().pending.skip_to(index);
        lost.fail_all();
    }
}

fn decode_snapshot<M: StateMachine>(bytes: &[u8]) -> Replica<M> {
    Replica::decode(bytes).expect("all snapshots were encoded by a replica")
}
