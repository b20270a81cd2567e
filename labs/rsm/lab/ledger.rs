//! The tester's state machine, and the record of what happened to each operation.
//!
//! Every operation has an id, and is submitted once, except in a scene with equal operations. This lets the tester check
//! each call to `apply`, and each result of `submit`, as soon as it happens.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use labrecord::model::{Mark, Operation, Run, micros};
use labrt::sim;
use labtester::cluster::WeakCluster;
use labworld::text::at;
use labworld::{Failure, Premise, ServerId};
use parking_lot::Mutex;
use rsm::{StateMachine, SubmitError};
use serde::{Deserialize, Serialize};

use crate::premises::{
    CALLS_OVERLAP, LOG_IS_REPLAYED, RESTORED_AT_START, RESTORED_FROM_RAFT, SUBMIT_SUCCEEDS,
    TWO_SERVERS_SUCCEED,
};
use crate::servers::Shape;

/// The operation that tests submit: an increment, plus filler text that makes the log entry larger.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Op {
    pub(crate) increment: Increment,
    pub(crate) ballast: String,
}

/// Adds 1 to the counter. The field is the operation's id, assigned in order of submission.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Increment(pub(crate) usize);

/// The output of an [`Increment`].
#[derive(Debug, Clone, Copy)]
pub(crate) struct Receipt {
    op: Increment,
    /// The counter's value after the increment.
    pub(crate) count: usize,
}

/// The state machine of one server incarnation.
pub(crate) struct Counter {
    server: ServerId,
    count: usize,
    /// `true` if the server started with a snapshot on its disk, and has not called `restore` yet.
    lacks_snapshot: bool,
    has_restored: bool,
    ledger: Arc<Mutex<Ledger>>,
}

/// The record of what every server has executed, shared by all counters.
pub(crate) struct Ledger {
    /// What has happened to each operation, indexed by operation id.
    records: Vec<Record>,
    /// The operations in the order in which they were first executed. Every server must follow this order.
    order: Vec<Increment>,
    /// The counter values that `submit` calls have returned.
    claimed: BTreeSet<usize>,
    /// The current value of each server's counter.
    counts: Vec<usize>,
    /// The highest value that each server's counter has reached, in any incarnation.
    peaks: Vec<usize>,
    /// The server that handled the first successful `submit` call, or `None` if no call has succeeded yet.
    first_to_succeed: Option<ServerId>,
    /// Whether `submit` must distinguish `NotLeader` from `Unknown`. If `false`, either error is accepted, because the
    /// Go lab has only `ErrWrongLeader`.
    tells_errors_apart: bool,
    /// Filler that is appended to every snapshot to make it larger.
    padding: String,
    /// The cluster that runs the counters, or `None` until it has started. The ledger has to be created first, because
    /// the servers need it to start.
    pub(crate) cluster: Option<WeakCluster>,
}

/// What happened to one operation.
#[derive(Clone)]
pub(crate) struct Record {
    /// How the timeline highlights the operation if it is involved in a failure.
    mark: Option<Mark>,
    /// The server to which the operation was submitted.
    pub(crate) server: ServerId,
    pub(crate) submitted: Duration,
    /// When `server` first executed the operation, or `None` if it has not done so.
    pub(crate) executed_here: Option<Duration>,
    /// What `submit` returned and when, or `None` if it has not returned.
    pub(crate) returned: Option<Return>,
    /// The counter's value after the operation, or `None` if no server has executed it yet.
    pub(crate) count: Option<usize>,
    /// How many calls have submitted this operation. Each of them may get it executed once.
    pub(crate) calls: usize,
    executions: usize,
}

#[derive(Clone, Copy)]
pub(crate) struct Return {
    pub(crate) result: Result<Receipt, SubmitError>,
    pub(crate) at: Duration,
}

impl Counter {
    pub(crate) fn new(server: ServerId, has_snapshot: bool, ledger: Arc<Mutex<Ledger>>) -> Counter {
        ledger.lock().counts[server.0] = 0;
        Counter { server, count: 0, lacks_snapshot: has_snapshot, has_restored: false, ledger }
    }

    /// Builds the failure report for a server that executes `op` out of order.
    fn out_of_order(&self, op: Increment, ledger: &Ledger) -> Failure {
        let Counter { server, count, .. } = self;
        let (title, instead) = match ledger.records[op.0].count {
            Some(first) if first <= *count => {
                ("a server executed an operation twice", format!("it was number {first} already"))
            }
            Some(first) => (
                "a server skipped operations",
                format!("it was number {first} when it was first executed"),
            ),
            None => (
                "two operations were executed at one position",
                format!("that number belongs to operation {}", ledger.order[*count].0),
            ),
        };
        let (history, hint) = if self.lacks_snapshot {
            (
                ". It has restarted, and has not restored its snapshot",
                "that the constructor restores the persisted snapshot before any entry can be \
                 applied",
            )
        } else if self.has_restored {
            (
                ". It has restored a snapshot before",
                "that a snapshot is given to Raft with the index of its last operation, and that \
                 snapshots and commands are applied in the order of their delivery",
            )
        } else {
            ("", "")
        };
        Failure::safety(title)
            .servers([*server])
            .expected(
                "every server executes each committed operation once, in log order (Raft 5.3, 7)",
            )
            .observed(format!(
                "{server} executed operation {} as number {}, {}; {instead}{history}",
                op.0,
                count + 1,
                at(sim::elapsed())
            ))
            .hint(hint)
            .always()
    }
}

// A solution's `Debug` may print its state machine.
impl fmt::Debug for Counter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Counter").field("count", &self.count).finish_non_exhaustive()
    }
}

impl StateMachine for Counter {
    type Op = Op;
    type Output = Receipt;

    fn apply(&mut self, Op { increment: op, .. }: Op) -> Receipt {
        let mut ledger = self.ledger.lock();
        let Some(record) = ledger.records.get(op.0) else {
            Failure::safety("a server executed an operation that nobody submitted")
                .servers([self.server])
                .expected(
                    "the state machine gets exactly the operations that were passed to submit",
                )
                .observed(format!("{} executed {op:?}, {}", self.server, at(sim::elapsed())))
                .hint("that commands are encoded and decoded with the same type")
                .raise()
        };
        if self.count == ledger.order.len() && record.executions < record.calls {
            ledger.expect_committed(op, self.server);
            ledger.records[op.0].executions += 1;
            ledger.order.push(op);
        }
        if ledger.order.get(self.count) != Some(&op) {
            let expected = ledger.order.get(self.count).copied();
            ledger.mark(op, expected);
            self.out_of_order(op, &ledger).raise();
        }

        self.count += 1;
        if self.count <= ledger.peaks[self.server.0] {
            ledger.witness(LOG_IS_REPLAYED);
        }
        ledger.set_count(self.server, self.count);
        let record = &mut ledger.records[op.0];
        record.count = Some(self.count);
        if record.server == self.server {
            record.executed_here.get_or_insert(sim::elapsed());
        }
        ledger.expect_refusal_to_hold(op);
        Receipt { op, count: self.count }
    }

    fn snapshot(&self) -> Vec<u8> {
        format!("count {}{}", self.count, self.ledger.lock().padding).into_bytes()
    }

    fn restore(&mut self, snapshot: &[u8]) {
        let mut ledger = self.ledger.lock();
        let text = String::from_utf8_lossy(snapshot);
        let count = text.strip_prefix("count ").and_then(|rest| rest.strip_suffix(&ledger.padding));
        let count = count.and_then(|count| count.parse().ok());
        let Some(count) = count.filter(|count| *count <= ledger.order.len()) else {
            Failure::safety("restore got bytes that are no snapshot")
                .servers([self.server])
                .expected(
                    "restore receives exactly the bytes that a state machine's snapshot \
                     method returned",
                )
                .observed(format!(
                    "{} restored {} bytes that match no snapshot, {}",
                    self.server,
                    snapshot.len(),
                    at(sim::elapsed())
                ))
                .hint(
                    "that an empty snapshot in the persister is treated as no snapshot, and \
                     whether anything is added to a snapshot's bytes",
                )
                .always()
                .raise()
        };
        if self.lacks_snapshot {
            ledger.witness(RESTORED_AT_START);
        } else if count > self.count {
            ledger.witness(RESTORED_FROM_RAFT);
        }
        self.count = count;
        self.lacks_snapshot = false;
        self.has_restored = true;
        ledger.set_count(self.server, count);
    }
}

impl Ledger {
    pub(crate) fn new(shape: Shape) -> Ledger {
        Ledger {
            records: Vec::new(),
            order: Vec::new(),
            claimed: BTreeSet::new(),
            counts: vec![0; shape.servers],
            peaks: vec![0; shape.servers],
            first_to_succeed: None,
            tells_errors_apart: !shape.as_in_go,
            padding: " ".repeat(shape.padding),
            cluster: None,
        }
    }

    /// Registers and returns a new operation that is about to be submitted to `server`.
    pub(crate) fn add(&mut self, server: ServerId) -> Increment {
        let submitted = sim::elapsed();
        self.records.push(Record {
            mark: None,
            server,
            submitted,
            executed_here: None,
            returned: None,
            count: None,
            calls: 1,
            executions: 0,
        });
        Increment(self.records.len() - 1)
    }

    /// Registers another call that submits `op`. The operation's record then mixes up the times and results of its calls.
    pub(crate) fn repeat(&mut self, op: Increment) {
        self.records[op.0].calls += 1;
    }

    /// Records and checks what `submit` has returned.
    pub(crate) fn returned(
        &mut self,
        server: ServerId,
        op: Increment,
        result: Result<Receipt, SubmitError>,
    ) {
        self.records[op.0].returned = Some(Return { result, at: sim::elapsed() });
        self.expect_refusal_to_hold(op);

        let Ok(receipt) = result else { return };
        if receipt.op == op && self.claimed.insert(receipt.count) {
            return self.witness_success(op);
        }
        if receipt.op == op {
            self.mark(op, None);
            Failure::safety("submit returned the output of another operation")
                .servers([server])
                .expected("each call gets the output of its own entry, even if operations are equal (Raft 8)")
                .observed(format!(
                    "operation {} was submitted several times. A call on {server} returned the count {} {}, \
                     but another call had already returned that count",
                    op.0,
                    receipt.count,
                    at(sim::elapsed())
                ))
                .hint("how submit recognizes its entry: another caller may submit an equal operation")
                .always()
                .raise();
        }
        self.mark(op, Some(receipt.op));
        let record = &self.records[op.0];
        let other = &self.records[receipt.op.0];
        Failure::safety("submit returned the output of another operation")
            .servers([other.server, record.server])
            .expected("submit returns the output of its own operation, or an error (Raft 8)")
            .observed(format!(
                "operation {} was submitted to {} {}. It returned {} with the output of operation {}, \
                 which was submitted to {} {}",
                op.0,
                record.server,
                at(record.submitted),
                at(sim::elapsed()),
                receipt.op.0,
                other.server,
                at(other.submitted)
            ))
            // If both operations were submitted to the same server, that server may simply have mixed up two waiting
            // callers. Omit the hint about another leader in that case, because it could mislead.
            .hint(if other.server == record.server {
                ""
            } else {
                "how submit recognizes its entry: another leader may put a different entry at \
                 that index"
            })
            .always()
            .raise()
    }

    /// Highlights operations in the timeline. `culprit` is the operation that caused the failure. `against`, if given,
    /// is an operation that `culprit` contradicts.
    pub(crate) fn mark(&mut self, culprit: Increment, against: Option<Increment>) {
        self.records[culprit.0].mark = Some(Mark::Culprit);
        if let Some(against) = against {
            self.records[against.0].mark = Some(Mark::Against);
        }
    }

    /// Adds the `submit` calls to the timeline, with one row per server.
    pub(crate) fn draw(&self, run: &mut Run) {
        for (id, record) in self.records.iter().enumerate() {
            let answer = record.returned.map(|returned| match returned.result {
                Ok(receipt) => format!("the count {}", receipt.count),
                Err(error) => format!("{error:?}"),
            });
            run.operations.push(Operation {
                client: format!("on {}", record.server),
                key: "counter".to_owned(),
                call: format!("submit operation {id}"),
                reads: false,
                replaces: false,
                value: None,
                answer,
                from: micros(record.submitted),
                to: record.returned.map(|returned| micros(returned.at)),
                point: record.executed_here.map(micros),
                mark: record.mark,
                entries: Vec::new(),
            });
        }
    }

    pub(crate) fn record(&self, op: Increment) -> Record {
        self.records[op.0].clone()
    }

    pub(crate) fn count_of(&self, server: ServerId) -> usize {
        self.counts[server.0]
    }

    fn set_count(&mut self, server: ServerId, count: usize) {
        self.counts[server.0] = count;
        self.peaks[server.0] = count.max(self.peaks[server.0]);
    }

    fn witness(&self, premise: Premise) {
        if let Some(cluster) = self.cluster.as_ref().and_then(WeakCluster::upgrade) {
            cluster.world().witness(premise);
        }
    }

    fn witness_success(&mut self, op: Increment) {
        let server = self.records[op.0].server;
        self.witness(SUBMIT_SUCCEEDS);
        if self.records.get(op.0 + 1).is_some_and(|next| next.server == server) {
            self.witness(CALLS_OVERLAP);
        }
        if *self.first_to_succeed.get_or_insert(server) != server {
            self.witness(TWO_SERVERS_SUCCEED);
        }
    }

    /// Checks that Raft could have committed `op` by now. Called when `server` is the first to execute it.
    fn expect_committed(&self, op: Increment, server: ServerId) {
        if let Some(cluster) = self.cluster.as_ref().and_then(WeakCluster::upgrade) {
            let executed = || format!("{server} executed operation {}", op.0);
            cluster.expect_committed_since(self.records[op.0].submitted, executed);
        }
    }

    /// Checks that the operation was not both rejected with `NotLeader` and executed.
    fn expect_refusal_to_hold(&mut self, op: Increment) {
        let Record { server, returned, count, calls, .. } = self.records[op.0];
        let Some(Return { result: Err(SubmitError::NotLeader), at: refused }) = returned else {
            return;
        };
        let Some(count) = count.filter(|_| self.tells_errors_apart && calls == 1) else { return };
        self.mark(op, None);
        Failure::safety("an operation was executed although submit returned NotLeader")
            .servers([server])
            .expected("NotLeader means that the operation is in no log; otherwise the error is Unknown")
            .observed(format!(
                "{server} returned NotLeader for operation {} {}, and it was executed as number {count}",
                op.0,
                at(refused)
            ))
            .hint("which error submit returns once start has accepted the operation: the next leader may commit it")
            .always()
            .raise()
    }
}
