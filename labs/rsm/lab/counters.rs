//! The cluster that the 4C tests drive: a counter replicated by the student's `rsm` layer, with helpers that submit
//! operations and check that they complete in time.

use std::fmt::Write;
use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use labrt::channel::{self, Receiver, RecvTimeoutError};
use labrt::guard::{Guarded, as_solution};
use labrt::node::Node;
use labrt::sim;
use labrt::time::Instant;
use labtester::KvCluster;
use labtester::kv::Incarnations;
use labworld::text::{at, span};
use labworld::{Env, Failure, ServerId, World};
use parking_lot::Mutex;
use raft::Term;
use rsm::Rsm;

use crate::generated::has_held_up_since;
use crate::ledger::{Counter, Increment, Ledger, Op, Record};
use crate::premises::CALL_IS_STRANDED;
use crate::servers::{self, Server, Shape};

/// The time limit for anything that a connected majority has to do, including an election.
pub(crate) const PATIENCE: Duration = Duration::from_secs(10);

/// The hint for a `submit` call that keeps waiting after its server has lost leadership.
pub(crate) const AFTER_STEPPING_DOWN: &str = "how submit detects that its server lost leadership: it is possible that no entry is ever \
     applied at its index";

/// The hint for a `submit` call that does not return its output, even though its server executed the operation.
const MISSED_OUTPUT: &str = "what happens if the entry is applied before submit has begun to wait \
                             for it, and that the apply loop wakes the right caller";

/// A cluster of replicated counters. It dereferences to the underlying `KvCluster`. Clones refer to the same cluster.
#[derive(Clone)]
pub(crate) struct Counters {
    cluster: KvCluster,
    ledger: Arc<Mutex<Ledger>>,
    /// The latest incarnation of each server.
    incarnations: Arc<Mutex<Vec<Option<Arc<Incarnation>>>>>,
}

struct Incarnation {
    node: Node,
    rsm: Guarded<Rsm<Counter>>,
}

/// A call to `submit`, running in a task on its server.
pub(crate) struct Submit {
    op: Increment,
    server: ServerId,
    since: Duration,
    /// Whether the server was the leader when the call began, or `None` if that could not be observed. This is used
    /// only in failure reports.
    was_leader: Option<bool>,
    /// A channel that is closed when the call returns or its server crashes.
    ended: Receiver<()>,
}

impl Submit {
    /// Waits for the call to end, but not past `deadline`. Returns whether it ended.
    pub(crate) fn ends_by(&self, deadline: Instant) -> bool {
        let left = deadline.saturating_duration_since(Instant::now());
        self.ended.recv_timeout(left) != Err(RecvTimeoutError::Timeout)
    }
}

impl Deref for Counters {
    type Target = KvCluster;

    fn deref(&self) -> &KvCluster {
        &self.cluster
    }
}

impl Counters {
    /// Runs a scenario on a new cluster, followed by the standard final checks.
    ///
    /// The final checks disconnect one minority after another, and the remaining servers must execute an operation each
    /// time. Operations are also submitted to the disconnected servers, so that an old leader rejoins with an entry
    /// that will be overwritten. At the end, all servers must catch up.
    pub(crate) fn play(world: &World, shape: Shape, scenario: impl FnOnce(&Counters)) {
        let counters = Counters::start(world, shape);
        scenario(&counters);
        counters.end(|absent| {
            counters.submit(absent);
            counters.sleep(Duration::from_millis(4));
        });
    }

    /// Runs the final checks described in [`play`](Self::play). Calls `visit` for each disconnected server just before
    /// it is reconnected.
    pub(crate) fn end(&self, visit: impl Fn(ServerId)) {
        self.expect_no_indispensable_server(|present, ballast| {
            self.submit_until_success(ballast);
            self.all_but(present).into_iter().for_each(&visit);
        });
        self.expect_agreement();
    }

    pub(crate) fn start(world: &World, shape: Shape) -> Counters {
        let ledger = Arc::new(Mutex::new(Ledger::new(shape)));
        let incarnations = Arc::new(Mutex::new(vec![None; shape.servers]));
        let drawn = Arc::clone(&ledger);
        world.record(move |run| drawn.lock().draw(run));

        let shared_ledger = Arc::clone(&ledger);
        let shared_incarnations = Arc::clone(&incarnations);
        let boot = move |Env { me, node, peers, persister }| {
            let counter =
                Counter::new(me, persister.snapshot_size() > 0, Arc::clone(&shared_ledger));
            let limit = shape.max_raft_state;
            let rsm = Guarded::of_node(|| Rsm::new(peers, me.0, persister, limit, counter));
            let incarnation = Arc::new(Incarnation { node, rsm });
            // Dropping an incarnation runs the student's code, which must not happen under the tester's lock.
            let earlier = shared_incarnations.lock()[me.0].replace(Arc::clone(&incarnation));
            drop(earlier);

            let raft = incarnation.rsm.enter().raft().clone();
            let served = raft.clone();
            let service = move || as_solution(|| served.service());
            let shown = Arc::clone(&incarnation);
            let describe =
                move |out: &mut dyn Write| labtester::describe!(&*shown.rsm.enter(), out);
            Server::new(raft, service, describe, move || incarnation.rsm.enter().kill())
        };
        let cluster = servers::start(world, shape, boot);
        ledger.lock().cluster = Some(cluster.downgrade());
        Counters { cluster, ledger, incarnations }
    }

    /// Submits a new operation to a server, and returns immediately.
    pub(crate) fn submit(&self, server: ServerId) -> Submit {
        self.submit_with(server, String::new())
    }

    /// Submits an operation that equals that of an `earlier` call.
    pub(crate) fn submit_again(&self, server: ServerId, earlier: &Submit) -> Submit {
        self.ledger.lock().repeat(earlier.op);
        self.call(server, earlier.op, String::new())
    }

    fn submit_with(&self, server: ServerId, ballast: String) -> Submit {
        let op = self.ledger.lock().add(server);
        self.call(server, op, ballast)
    }

    fn call(&self, server: ServerId, op: Increment, ballast: String) -> Submit {
        let incarnation =
            self.incarnations.lock()[server.0].clone().expect("every server has been started");
        let ledger = Arc::clone(&self.ledger);
        self.world().measures().commands.fetch_add(1, Ordering::Relaxed);
        let was_leader = self.observe_state(server).map(|(_, is_leader)| is_leader);
        let (running, ended) = channel::bounded(0);
        incarnation.node.clone().spawn(move || {
            let result = incarnation.rsm.enter().submit(Op { increment: op, ballast });
            ledger.lock().returned(server, op, result);
            drop(running);
        });
        Submit { op, server, since: sim::elapsed(), was_leader, ended }
    }

    /// Submits `count` operations to a server at the same time.
    pub(crate) fn submit_many(&self, server: ServerId, count: usize) -> Vec<Submit> {
        (0..count).map(|_| self.submit(server)).collect()
    }

    /// Submits `count` operations to a leader that is disconnected, and gives the calls a moment to begin.
    pub(crate) fn strand(&self, leader: ServerId, count: usize) -> Vec<Submit> {
        let submits = self.submit_many(leader, count);
        self.sleep(Duration::from_millis(1));
        if submits.iter().any(|submit| self.record(submit).returned.is_none()) {
            self.world().witness(CALL_IS_STRANDED);
        }
        submits
    }

    /// Submits operations padded with `ballast` to the leader until one succeeds. The unsuccessful `submit` calls are
    /// not required to return.
    fn submit_until_success(&self, ballast: &str) {
        let has_succeeded = |submit: &Submit| {
            self.record(submit).returned.is_some_and(|returned| returned.result.is_ok())
        };
        let mut submits = Vec::new();
        while !submits.iter().any(has_succeeded) {
            if let Some((_, leader)) = self.leader_now() {
                let submit = self.submit_with(leader, ballast.to_owned());
                submit.ends_by(Instant::now() + Duration::from_secs(1));
                submits.push(submit);
            }
            self.sleep(Duration::from_millis(20));
        }
    }

    /// Submits `count` operations, each padded with `bytes` bytes, one after another to whichever server leads. They
    /// need not succeed.
    pub(crate) fn offer(&self, count: usize, bytes: usize) {
        for _ in 0..count {
            let leader =
                self.leader_now().map_or_else(|| self.expect_one_leader(), |(_, leader)| leader);
            let submit = self.submit_with(leader, ".".repeat(bytes));
            submit.ends_by(Instant::now() + Duration::from_millis(200));
        }
    }

    /// Increments the counter until every server has taken a new snapshot, and checks that no log grows too large in
    /// the meantime.
    pub(crate) fn expect_new_snapshots(&self, incarnations: Incarnations) {
        self.expect_compaction(incarnations, &mut || {
            self.increment();
        });
    }

    /// Returns what has happened to a call so far.
    pub(crate) fn record(&self, submit: &Submit) -> Record {
        self.ledger.lock().record(submit.op)
    }

    /// Submits operations to the leader until one succeeds, and returns the counter's new value.
    pub(crate) fn increment(&self) -> usize {
        self.increment_in_a_term().0
    }

    /// Like [`increment`](Self::increment), but also returns the term of the leader whose call succeeded.
    fn increment_in_a_term(&self) -> (usize, Term) {
        let deadline = Instant::now() + PATIENCE;
        let mut last = "no connected server led".to_owned();
        while Instant::now() < deadline {
            if let Some((term, leader)) = self.leader_now() {
                let submit = self.submit(leader);
                self.expect_call_returns(&submit, PATIENCE, "on a connected server");
                match self.record(&submit).returned.map(|returned| returned.result) {
                    Some(Ok(receipt)) => return (receipt.count, term),
                    Some(Err(error)) => last = format!("the last, to {leader}, returned {error:?}"),
                    None => {}
                }
                self.expect_no_missed_output(&submit, term);
            }
            self.sleep(Duration::from_millis(20));
        }
        Failure::liveness("no submit succeeds")
            .expected(format!(
                "with a connected majority, a submit to the leader succeeds within {}",
                span(PATIENCE)
            ))
            .observed(format!("none had {}; {last}", at(sim::elapsed())))
            .raise()
    }

    /// Checks that a `submit` call did not return an error without a reason. Fails the run if the server executed the
    /// operation well before the call returned, and the server remained the leader of `term` throughout.
    fn expect_no_missed_output(&self, submit: &Submit, term: Term) {
        /// A `submit` call may still return an error this long after its operation was executed, because its timeout
        /// can race with the execution.
        const RACE: Duration = Duration::from_millis(50);
        let Record { server, executed_here: Some(executed), returned: Some(returned), .. } =
            self.record(submit)
        else {
            return;
        };
        // Excuse the error if the call returned within `RACE` of the execution. Also excuse it if the tester has paused
        // a task since the execution. The paused task may have been the caller, or the task that delivers the output.
        let is_excused = returned.at < executed + RACE || has_held_up_since(self.world(), executed);
        if is_excused || self.look(server) != Some((term, true)) {
            return;
        }
        Failure::liveness("submit missed the output of its operation")
            .servers([server])
            .expected("submit returns the output if its server executes the operation, and still leads")
            .observed(format!(
                "{server} executed operation {} {}, but submit returned an error {}. {server} led {term} throughout",
                submit.op.0,
                at(executed),
                at(returned.at)
            ))
            .hint(MISSED_OUTPUT)
            .raise()
    }

    /// Checks that a call returns within `limit` from now. `when` describes the situation in the report.
    pub(crate) fn expect_call_returns(&self, submit: &Submit, limit: Duration, when: &str) {
        self.expect_return(submit, limit, when, "");
    }

    /// Like [`expect_call_returns`](Self::expect_call_returns), with a [hint](Failure::hint).
    pub(crate) fn expect_return(&self, submit: &Submit, limit: Duration, when: &str, hint: &str) {
        self.expect_returns(std::slice::from_ref(submit), limit, when, hint);
    }

    /// Checks that all of these calls return within `limit` from now. `when` describes the situation in the report.
    pub(crate) fn expect_all_return(&self, submits: &[Submit], limit: Duration, when: &str) {
        self.expect_returns(submits, limit, when, "");
    }

    /// Like [`expect_all_return`](Self::expect_all_return), but adds `hint` to the failure report.
    ///
    /// The report uses a more specific hint in two cases: the server has executed the stuck call's operation, or the
    /// server was not the leader when the call began. If `when` mentions a fault, pass it through
    /// [`circumstances`](labworld::Group::circumstances) first.
    pub(crate) fn expect_returns(
        &self,
        submits: &[Submit],
        limit: Duration,
        when: &str,
        hint: &str,
    ) {
        let deadline = Instant::now() + limit;
        let Some(submit) = submits.iter().find(|submit| !submit.ends_by(deadline)) else { return };
        let (server, submitted, record) = (submit.server, submit.since, self.record(submit));
        let executed_here = record.executed_here.filter(|_| record.calls == 1);
        let (fate, hint) = match executed_here {
            Some(executed) => (format!("executed it {}", at(executed)), MISSED_OUTPUT),
            None if submit.was_leader == Some(false) => (
                "was not the leader when it was submitted, and has not executed it".to_owned(),
                "what submit does when Raft's `start` returns `NotLeader`: there is no entry to wait for",
            ),
            None => ("has not executed it".to_owned(), hint),
        };
        self.ledger.lock().mark(submit.op, None);
        Failure::liveness("submit does not return")
            .servers([server])
            .expected(format!("submit returns within {} {when}", span(limit)))
            .observed(format!(
                "operation {} was submitted to {server} {}, and was still waiting {}. \
                 {server} {fate}",
                submit.op.0,
                at(submitted),
                at(sim::elapsed())
            ))
            .hint(hint)
            .raise()
    }

    /// Increments the counter, and checks that every connected server's counter reaches the new value.
    pub(crate) fn expect_agreement(&self) {
        let (count, mut term) = self.increment_in_a_term();
        let _check = self.world().check(&format!("all connected counters reach {count}"));
        let mut deadline = Instant::now() + PATIENCE;
        for server in self.reachable() {
            while self.ledger.lock().count_of(server) < count {
                if Instant::now() > deadline {
                    self.falls_behind(server, count).raise();
                }
                self.sleep(Duration::from_millis(10));
                // A new leader may not know what is committed until it commits an entry in its own term (Raft 5.4.2),
                // so submit another operation.
                if self.leader_now().is_some_and(|(newest, _)| newest > term) {
                    term = self.increment_in_a_term().1;
                    deadline = Instant::now() + PATIENCE;
                }
            }
        }
    }

    /// Checks that each server's `kill` has also stopped that server's Raft. Call this after killing all servers.
    ///
    /// If the servers still send requests, the tester kills the Raft instances directly. If the requests then stop, the
    /// `rsm` layer is at fault and the check fails. If they continue, the bug is in Raft. The check then passes,
    /// because it covers only the `rsm` layer.
    pub(crate) fn expect_rafts_to_stop(&self) {
        let killed = sim::elapsed();
        if self.falls_silent() {
            return;
        }
        let looked = sim::elapsed();
        let incarnations = self.incarnations.lock().clone();
        for incarnation in incarnations.iter().flatten() {
            let _ = incarnation.node.run(|| incarnation.rsm.enter().raft().kill());
        }
        if self.falls_silent() {
            Failure::liveness("kill does not stop Raft")
                .expected("kill stops the server and its Raft")
                .observed(format!(
                    "all servers were killed {}, but sent requests until the tester killed their Rafts, {}",
                    at(killed),
                    at(looked)
                ))
                .hint("that the server's kill also kills its Raft")
                .raise();
        }
    }

    /// Gives tasks time to end, and returns `true` if no server sends a request after that.
    fn falls_silent(&self) -> bool {
        /// How long to watch for requests. This is longer than any election timeout, so a running Raft would send one.
        const SILENCE: Duration = Duration::from_secs(3);
        self.sleep(PATIENCE);
        let sent = self.stats().requests;
        self.sleep(SILENCE);
        self.stats().requests == sent
    }

    fn falls_behind(&self, server: ServerId, count: usize) -> Failure {
        let own = self.ledger.lock().count_of(server);
        Failure::liveness("a server does not execute committed operations")
            .servers([server])
            .expected(format!(
                "every connected server executes a committed operation within {}",
                span(PATIENCE)
            ))
            .observed(format!(
                "the leader's counter reached {count}, but {server}'s counter is {own}, {}",
                at(sim::elapsed())
            ))
    }

    pub(crate) fn restart_all(&self) {
        crate::servers::restart_all(self);
    }
}
