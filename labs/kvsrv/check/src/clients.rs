//! Test clients that record their operations in a history, and the checks on that history.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use kvapi::{KvClerk, PutError, Version, Versioned};
use labrpc::{NetEvent, NetEventKind};
use labrt::sim;
use labworld::{Begun, Client, Failure, World};
use linearize::OpId;
use linearize::model::Verdict;
use parking_lot::Mutex;

use crate::drawing;
use crate::mistake::{self, Mistake};
use crate::model::{Answer, History, Op, Operation, Output, Traffic, VersionedStore, describe};

/// The clients of one service, which record their operations in a shared history. Clones are
/// handles to the same clients.
///
/// The history is checked for linearizability when the scenario ends, and also before reporting
/// that a client missed a deadline.
#[derive(Clone)]
pub struct Clients {
    world: World,
    history: Arc<Mutex<History>>,
    /// The message counts for each client's latest operation, by client name.
    traffic: Arc<Mutex<BTreeMap<String, Traffic>>>,
    amend: Arc<OnceLock<Box<Amend>>>,
    on_acknowledged: Arc<OnceLock<Box<OnAcknowledged>>>,
    accepts_any_maybe: Arc<AtomicBool>,
    is_replicated: bool,
}

type Amend = dyn Fn(Failure, &History, &Mistake) -> Failure + Send + Sync;
type OnAcknowledged = dyn Fn(&Operation) + Send + Sync;

impl Clients {
    /// Starts an empty history for a replicated service.
    pub fn new(world: &World) -> Clients {
        Clients::start(world, true)
    }

    /// Starts an empty history for a single-server service. Failure hints do not mention logs or
    /// leaders.
    pub fn of_one_server(world: &World) -> Clients {
        Clients::start(world, false)
    }

    fn start(world: &World, is_replicated: bool) -> Clients {
        let clients = Clients {
            world: world.clone(),
            history: Arc::default(),
            traffic: Arc::default(),
            amend: Arc::default(),
            on_acknowledged: Arc::default(),
            accepts_any_maybe: Arc::default(),
            is_replicated,
        };

        let traffic = Arc::clone(&clients.traffic);
        world.network().observe(move |event| count(&traffic, event));
        let history = Arc::clone(&clients.history);
        world.record(move |run| drawing::add(&history.lock(), run));
        let on_failure = clients.clone();
        world.before_failing(move || on_failure.expect_linearizable());
        let at_end = clients.clone();
        world.at_end(move || at_end.expect_linearizable());
        clients
    }

    /// Creates a client on a new node. `new_clerk` runs on that node.
    pub fn client<C: KvClerk + 'static>(&self, new_clerk: impl FnOnce(&Client) -> C) -> KvClient {
        let client = self.world.client();
        let clerk = client.run(|| new_clerk(&client));
        self.wrap(client, Arc::new(clerk))
    }

    /// Wraps an existing clerk that belongs to `client`, so that its operations are recorded in the history.
    pub fn wrap(&self, client: Client, clerk: Arc<dyn KvClerk>) -> KvClient {
        KvClient { clients: self.clone(), client, clerk }
    }

    /// Returns a copy of the history so far.
    pub fn history(&self) -> History {
        self.history.lock().clone()
    }

    /// Registers a callback that adds lab-specific details to the report of a violation.
    ///
    /// # Panics
    ///
    /// If this was called before.
    pub fn amend_with(
        &self,
        amend: impl Fn(Failure, &History, &Mistake) -> Failure + Send + Sync + 'static,
    ) {
        assert!(self.amend.set(Box::new(amend)).is_ok(), "reports are amended only once");
    }

    /// Registers a callback that runs in the client's task whenever a put returns `Ok`.
    ///
    /// # Panics
    ///
    /// If this was called before.
    #[doc(hidden)]
    pub fn on_acknowledged(&self, check: impl Fn(&Operation) + Send + Sync + 'static) {
        assert!(self.on_acknowledged.set(Box::new(check)).is_ok(), "puts have only one such check");
    }

    /// Accepts `Maybe` even for a put that was sent only once, as MIT's Go tests do for replicated services.
    pub fn accept_any_maybe(&self) {
        self.accepts_any_maybe.store(true, Ordering::Relaxed);
    }

    /// Checks an operation that has just returned.
    fn check_answer(&self, operation: &Operation) {
        let Some(answer) = operation.output() else { return };
        if let Some(failure) = unfounded(answer, self.accepts_any_maybe.load(Ordering::Relaxed)) {
            failure.observed(describe(operation)).always().raise();
        }
        if answer.output == Output::Put(Ok(()))
            && let Some(check) = self.on_acknowledged.get()
        {
            check(operation);
        }
    }

    /// Fails the test if the history so far is not linearizable, or if the checker runs out of budget before deciding.
    pub fn expect_linearizable(&self) {
        let history = self.history.lock();
        let failure = match VersionedStore::check(&history) {
            Verdict::Linearizable(_) => return,
            Verdict::NotLinearizable(found) => {
                self.violation(&history, &mistake::find(&history, &found))
            }
            Verdict::Unknown { key, used_up } => Failure::undecided_history()
                .observed(format!("the check of the key {key:?} used up its {used_up}")),
        };
        let lines = history.operations().iter().map(|operation| describe(operation) + "\n");
        let text = lines.collect();
        drop(history);
        failure.with_history(text).raise()
    }

    fn violation(&self, history: &History, mistake: &Mistake) -> Failure {
        let mut involved: Vec<OpId> =
            mistake.witness.into_iter().chain([mistake.culprit]).collect();
        involved.sort();
        let mut lines: Vec<String> = involved.iter().map(|&id| describe(&history[id])).collect();
        lines.push(mistake.reason.clone());
        let failure = Failure::safety(mistake.kind.title())
            .expected(mistake.kind.rule())
            .observed(lines.join("\n"))
            .hint(mistake.kind.hint(self.is_replicated));
        match self.amend.get() {
            Some(amend) => amend(failure, history, mistake),
            None => failure,
        }
    }
}

/// Counts a network event towards the traffic of the client that made the call, if any.
fn count(traffic: &Mutex<BTreeMap<String, Traffic>>, event: &NetEvent<'_>) {
    let add: fn(&mut Traffic) = match event.kind {
        NetEventKind::RequestSent => |traffic| traffic.requests += 1,
        NetEventKind::ReplyDelivered => |traffic| traffic.replies += 1,
        NetEventKind::RequestDuplicated => |traffic| traffic.duplicated = true,
        _ => return,
    };
    if let Some(traffic) = traffic.lock().get_mut(event.from) {
        add(traffic);
    }
}

/// Wraps a clerk to record its operations and enforce their deadlines. Clones are handles to the
/// same client, which runs one operation at a time.
///
/// If shrinking omits an operation, a get returns `None`, and a put returns `Maybe`.
#[derive(Clone)]
pub struct KvClient {
    clients: Clients,
    client: Client,
    clerk: Arc<dyn KvClerk>,
}

impl KvClient {
    /// Returns the underlying `Client`, which controls this client's node and network links.
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// Applies `change` to the underlying `Client`, to configure its time limits or shrinking. For example,
    /// `with(Client::unshrinkable)` stops shrinking from omitting this client's operations.
    #[must_use]
    pub fn with(self, change: impl FnOnce(Client) -> Client) -> KvClient {
        KvClient { client: change(self.client), ..self }
    }

    /// Runs operations in a separate task on the client's node.
    pub fn begin<T: Send + 'static>(
        &self,
        action: impl FnOnce(&KvClient) -> T + Send + 'static,
    ) -> Begun<T> {
        let this = self.clone();
        self.client.begin(move || action(&this))
    }

    /// Reads a key, then puts `value` at the version that was read. The put takes effect unless another client writes
    /// the key in between.
    pub fn overwrite(&self, key: &str, value: &str) {
        let read = self.get(key).unwrap_or_default();
        // Whatever the result is, the linearizability check decides whether it is correct.
        let _ = self.put(key, value, read.version);
    }

    /// Gets a key, and checks its value and version. `None` stands for an absent key.
    pub fn expect_get(&self, key: &str, expected: Option<(&str, Version)>) {
        let expected =
            expected.map(|(value, version)| Versioned { value: value.to_owned(), version });
        if self.get(key) != expected {
            self.fail_last("a get returned the wrong result", &Output::Get(expected));
        }
    }

    /// Puts a value, and checks the result.
    pub fn expect_put(
        &self,
        key: &str,
        value: &str,
        version: Version,
        expected: Result<(), PutError>,
    ) {
        if self.put(key, value, version) != expected {
            self.fail_last("a put returned the wrong result", &Output::Put(expected));
        }
    }

    /// Fails the test because the client's last operation had an unexpected result.
    fn fail_last(&self, title: &str, expected: &Output) {
        self.clients.expect_linearizable();
        let history = self.clients.history();
        let last = history.operations().iter().rfind(|op| *op.client == *self.client.name());
        let failure = Failure::safety(title)
            .expected(format!("the result is {expected}"))
            .observed(last.map_or_default(describe));
        // The expected result may depend on the scenario's faults: `Maybe`, for example, needs a lost message.
        self.clients.world.fail_given_the_faults(failure);
    }

    /// Runs one of the clerk's operations, and records it. Returns `None` if shrinking omits the operation.
    fn perform<T: Clone>(
        &self,
        op: Op,
        action: impl FnOnce() -> T,
        as_output: fn(T) -> Output,
    ) -> Option<T> {
        let Clients { history, traffic, .. } = &self.clients;
        let name = self.client.name();
        self.client.operation(op.to_string(), || {
            traffic.lock().insert(name.to_owned(), Traffic::default());
            let id = history.lock().call(name, sim::elapsed(), op);
            let result = action();

            let traffic = traffic.lock()[name];
            let answer = Answer { output: as_output(result.clone()), traffic };
            history.lock().returned(id, sim::elapsed(), answer);
            // Clone the operation, so that the history is not locked while the `on_acknowledged` callback runs.
            let operation = history.lock()[id].clone();
            self.clients.check_answer(&operation);
            result
        })
    }
}

impl KvClerk for KvClient {
    fn get(&self, key: &str) -> Option<Versioned> {
        let op = Op { key: key.to_owned(), put: None };
        self.perform(op, || self.clerk.get(key), Output::Get).flatten()
    }

    fn put(&self, key: &str, value: &str, version: Version) -> Result<(), PutError> {
        let op =
            Op { key: key.to_owned(), put: Some(Versioned { value: value.to_owned(), version }) };
        let result = self.perform(op, || self.clerk.put(key, value, version), Output::Put);
        result.unwrap_or(Err(PutError::Maybe))
    }
}

/// Returns a failure if the clerk's answer is not justified by the messages that it sent and received.
///
/// The linearizability check can miss this, because a guessed answer may be right, and `Maybe` is consistent with any
/// outcome.
fn unfounded(answer: &Answer, accepts_any_maybe: bool) -> Option<Failure> {
    let Traffic { requests, replies, .. } = answer.traffic;
    if requests > 0 && replies == 0 {
        let failure = Failure::safety("an operation returned without any reply")
            .expected("a clerk retries a request until it gets a reply, however long that takes")
            .hint("what the clerk does when a call gets no reply, even many times in a row");
        return Some(failure);
    }
    if requests == 1 && answer.output == Output::Put(Err(PutError::Maybe)) && !accepts_any_maybe {
        let failure = Failure::safety("a put returned Maybe, but was sent only once")
            .expected("a put returns Maybe only if it was resent, and then got WrongVersion");
        return Some(failure);
    }
    None
}
