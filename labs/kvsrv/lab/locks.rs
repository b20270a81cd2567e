//! Tracks who holds each lock and who is waiting for it, to check mutual exclusion and progress.
//!
//! A client holds a lock from the moment `acquire` returns until it calls `release`. The checks do not depend on how a
//! solution stores its locks on the server. The puts that a lock makes are inspected only to explain failures.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use kvcheck::{History, KvClient, Operation, Output, describe};
use kvsrv::{KvClerk, Lock, PutError};
use labrecord::model::{Run, micros};
use labrecord::words::list;
use labrt::guard::Guarded;
use labrt::{sim, time};
use labworld::text::{at, span};
use labworld::{Client, Failure, World, task};
use parking_lot::Mutex;

use crate::premises::CONTENDED;
use crate::service::{PATIENCE, Service};

/// The number of operations per second above which clients count as spinning. They reach this rate only if they poll
/// without sleeping and no messages are lost.
const SPINNING: u64 = 1000;

/// How long a lock may stay free while clients wait for it by polling without sleeping. With the usual limit of
/// [`PATIENCE`], the run would have to simulate a million operations.
const WHILE_SPINNING: Duration = Duration::from_secs(5);

/// Tracks and checks all the locks in a run. Clones share the same state.
#[derive(Clone)]
pub(crate) struct Locks {
    world: World,
    service: Service,
    by_name: Arc<Mutex<BTreeMap<String, State>>>,
    /// The time since which every client has been able to reach the server, or `None` during faults.
    calm_since: Arc<Mutex<Option<Duration>>>,
}

/// The recorded calls and the current holder of one lock.
#[derive(Default)]
struct State {
    /// All calls of `acquire`, in order.
    acquires: Vec<Call>,
    /// All calls of `release`, in order.
    releases: Vec<Call>,
    /// The `acquire` call of the client that currently holds the lock, or `None` if the lock is free.
    holder: Option<Call>,
}

/// A call of `acquire` or `release`.
#[derive(Clone)]
struct Call {
    client: String,
    began: Duration,
    ended: Option<Duration>,
}

impl Locks {
    /// Starts the server, and a watchdog task that detects clients stuck waiting for a free lock.
    pub(crate) fn start(world: &World) -> Locks {
        let locks = Locks {
            world: world.clone(),
            service: Service::start(world),
            by_name: Arc::default(),
            calm_since: Arc::new(Mutex::new(Some(Duration::ZERO))),
        };
        let by_name = Arc::clone(&locks.by_name);
        world.record(move |run| {
            by_name.lock().iter().for_each(|(name, state)| state.draw(name, run));
        });
        let watched = locks.clone();
        task::start("locks", move || watched.watch());
        locks
    }

    /// Creates a client. Shrinking never omits its operations, because the lock relies on every one of them.
    pub(crate) fn client(&self) -> KvClient {
        self.service.client().with(Client::unshrinkable)
    }

    /// Creates this client's handle to a lock. The lock's constructor may contact the server, so this can block while
    /// the client is cut off.
    pub(crate) fn handle(&self, client: &KvClient, name: &str) -> Handle {
        self.handle_with(client, Arc::new(client.clone()), name)
    }

    /// Like [`handle`](Self::handle), but the lock makes its calls through `clerk`.
    pub(crate) fn handle_with(
        &self,
        client: &KvClient,
        clerk: Arc<dyn KvClerk>,
        name: &str,
    ) -> Handle {
        let lock = client.client().run(|| Guarded::of_node(|| Lock::new(clerk, name)));
        Handle { locks: self.clone(), client: client.client().clone(), name: name.to_owned(), lock }
    }

    /// Returns the names of the locks that have been used.
    pub(crate) fn names(&self) -> Vec<String> {
        self.by_name.lock().keys().cloned().collect()
    }

    /// Returns `true` if this client holds the lock.
    pub(crate) fn is_held_by(&self, name: &str, client: &KvClient) -> bool {
        let is_its = |holder: &Call| holder.client == client.client().name();
        self.with_state(name, |state| state.holder.as_ref().is_some_and(is_its))
    }

    /// Returns `true` if the lock's most recent `acquire` has returned, and the acquiring client got a reply from the
    /// server. The reply must have arrived no earlier than `after`, and no later than the return of `acquire`.
    pub(crate) fn has_asked_while_acquiring(&self, name: &str, after: Duration) -> bool {
        let last = self.with_state(name, |state| state.acquires.last().cloned());
        let Some(Call { client, ended: Some(ended), .. }) = last else { return false };
        let history = self.service.clients.history();
        let own = history.operations().iter().filter(|operation| *operation.client == client);
        let mut answers = own.filter_map(|operation| operation.returned.as_ref());
        answers.any(|answer| (after..=ended).contains(&answer.at.time))
    }

    /// Suspends all time limits while `faults` runs, since clients may be unable to reach the server.
    pub(crate) fn during<T>(&self, faults: impl FnOnce() -> T) -> T {
        *self.calm_since.lock() = None;
        self.world.disturb();
        let result = faults();
        self.world.settle();
        *self.calm_since.lock() = Some(sim::elapsed());
        result
    }

    fn with_state<T>(&self, name: &str, action: impl FnOnce(&mut State) -> T) -> T {
        action(self.by_name.lock().entry(name.to_owned()).or_default())
    }

    /// Checks every second that no client waits for a free lock for too long.
    fn watch(&self) {
        let operations = || self.world.measures().operations.load(Ordering::Relaxed);
        loop {
            let before = operations();
            time::sleep(Duration::from_secs(1));
            let is_spinning = operations() - before > SPINNING;
            self.expect_progress(if is_spinning { WHILE_SPINNING } else { PATIENCE });
        }
    }

    fn expect_progress(&self, limit: Duration) {
        if self.calm_since.lock().is_none_or(|since| sim::elapsed() <= since + limit) {
            return;
        }
        let by_name = self.by_name.lock();
        let Some((name, state)) = by_name.iter().find(|(_, state)| state.is_stuck(limit)) else {
            return;
        };
        let held = by_name.iter().find(|(_, other)| other.holder.is_some());
        let failure =
            state.stuck(name, limit, held.map(|(name, _)| name), &self.service.clients.history());
        drop(by_name);
        self.world.fail(failure);
    }
}

/// Wraps the student's lock to record and check its calls.
pub(crate) struct Handle {
    locks: Locks,
    client: Client,
    name: String,
    lock: Guarded<Lock>,
}

impl Handle {
    /// Acquires the lock, and checks that nobody else holds it.
    pub(crate) fn acquire(&mut self) {
        let Handle { locks, client, name, lock } = self;
        let number = locks.with_state(name, |state| Call::begin(&mut state.acquires, client));
        client.run(|| lock.enter_mut().acquire());
        let failure = locks.with_state(name, |state| {
            state.acquires[number].ended = Some(sim::elapsed());
            if state.waiters().next().is_some() {
                locks.world.witness(CONTENDED);
            }
            let second = state.acquires[number].clone();
            let first = state.holder.replace(second.clone())?;
            Some(state.two_holders(name, &first, &second, &locks.service.clients.history()))
        });
        if let Some(failure) = failure {
            locks.world.fail(failure);
        }
    }

    /// Releases the lock, within the time limit for one operation.
    pub(crate) fn release(&mut self) {
        let Handle { locks, client, name, lock } = self;
        let number = locks.with_state(name, |state| {
            state.holder = None;
            Call::begin(&mut state.releases, client)
        });
        client.operation(format!("release of {name:?}"), || lock.enter_mut().release());
        locks.with_state(name, |state| state.releases[number].ended = Some(sim::elapsed()));
    }
}

impl Call {
    /// Records a call that begins now, and returns its index.
    fn begin(calls: &mut Vec<Call>, client: &Client) -> usize {
        calls.push(Call { client: client.name().to_owned(), began: sim::elapsed(), ended: None });
        calls.len() - 1
    }

    /// Returns the puts that were made during this call.
    fn puts<'a>(&self, history: &'a History) -> Vec<&'a Operation> {
        let during = self.began..self.ended.unwrap_or(Duration::MAX);
        let is_own_put = |operation: &&Operation| {
            *operation.client == self.client
                && operation.op.put.is_some()
                && during.contains(&operation.called.time)
        };
        history.operations().iter().filter(is_own_put).collect()
    }

    /// Returns `true` if the last put of this call returned `Maybe`.
    fn ended_in_doubt(&self, history: &History) -> bool {
        let answer = self.puts(history).last().and_then(|put| put.output());
        answer.is_some_and(|answer| answer.output == Output::Put(Err(PutError::Maybe)))
    }

    /// Returns `true` if this call made no put, or only puts that were rejected.
    fn changed_nothing(&self, history: &History) -> bool {
        let mut answers = self.puts(history).into_iter().filter_map(Operation::output);
        !answers.any(|answer| matches!(answer.output, Output::Put(Ok(()) | Err(PutError::Maybe))))
    }

    /// Returns a report line that quotes this call's last put. `verb` is the name of the call.
    fn quote(&self, verb: &str, history: &History) -> String {
        match self.puts(history).last() {
            Some(put) => format!("Last put of the {verb} by {}", describe(put)),
            None => format!("The {verb} by {} made no put", self.client),
        }
    }
}

impl State {
    fn waiters(&self) -> impl Iterator<Item = &Call> {
        self.acquires.iter().filter(|call| call.ended.is_none())
    }

    /// Returns `true` if a client has waited longer than `limit` for the lock while the lock was free.
    fn is_stuck(&self, limit: Duration) -> bool {
        let Some(waiter) = self.waiters().next() else { return false };
        let free_since = match self.releases.last() {
            None => Duration::ZERO,
            Some(Call { ended: Some(ended), .. }) => *ended,
            // A release is still in progress. It has its own time limit, so it is not checked here.
            Some(_) => return false,
        };
        self.holder.is_none() && sim::elapsed() > waiter.began.max(free_since) + limit
    }

    /// Builds the failure report for a lock that [is stuck](Self::is_stuck). `held` names another lock that is held, if
    /// any.
    fn stuck(
        &self,
        name: &str,
        limit: Duration,
        held: Option<&String>,
        history: &History,
    ) -> Failure {
        // Prefer to report a waiting client whose last put returned `Maybe`. That put may have taken the lock, which
        // makes it the likely cause.
        let in_doubt = self.waiters().filter(|waiter| waiter.ended_in_doubt(history));
        let in_doubt =
            in_doubt.max_by_key(|waiter| waiter.puts(history).last().map(|put| put.called));
        let waiter = in_doubt.or(self.waiters().next()).expect("a client waits");
        let mut lines = vec![
            format!(
                "{} tried to acquire lock {name:?} {}, and was still waiting {}",
                waiter.client,
                at(waiter.began),
                at(sim::elapsed())
            ),
            waiter.quote("acquire", history),
        ];
        lines.extend(self.releases.last().map(|release| release.quote("release", history)));
        let is_its_get = |operation: &&Operation| {
            *operation.client == waiter.client
                && matches!(operation.output().map(|reply| &reply.output), Some(Output::Get(_)))
        };
        let last_get = history.operations().iter().rfind(is_its_get);
        lines.extend(last_get.map(|get| format!("Last get by {}", describe(get))));
        lines.extend(held.map(|other| format!("The lock {other:?} is held")));

        let hint = match (in_doubt, held) {
            _ if self.releases.last().is_some_and(|release| release.changed_nothing(history)) => {
                "that release writes to the lock's key, using the key's current version"
            }
            (Some(_), _) => {
                "what acquire does after Maybe: the put may have taken the lock, and then the client \
                 waits for itself"
            }
            _ if self.releases.last().is_some_and(|release| release.ended_in_doubt(history)) => {
                "what release does after Maybe: the put may not have taken effect"
            }
            (None, Some(_)) => "that each lock name uses a separate key",
            (None, None) => "",
        };
        Failure::liveness("nobody acquires a lock that no client holds")
            .about(&waiter.client)
            .expected(format!(
                "if nobody holds a lock, a waiting client acquires it within {}",
                span(limit)
            ))
            .observed(lines.join("\n"))
            .hint(hint)
    }

    fn two_holders(&self, name: &str, first: &Call, second: &Call, history: &History) -> Failure {
        let mut lines = vec![
            format!(
                "{} acquired lock {name:?} {}, while {} held it",
                second.client,
                at(sim::elapsed()),
                first.client
            ),
            first.quote("acquire", history),
            second.quote("acquire", history),
        ];

        // A `release` needs only one put. An extra put may have freed the lock while the first holder held it. So look
        // for a `release` that made several puts, and that was still making puts after the first holder's last put.
        let first_put = first.puts(history).last().map(|put| put.called);
        let repeated = self.releases.iter().rfind(|release| {
            let puts = release.puts(history);
            puts.len() > 1 && puts.last().map(|put| put.called) > first_put
        });
        let hint = if let Some(release) = repeated {
            lines.push(release.quote("release", history));
            "why that release writes twice, as after Maybe: its first put may have freed the lock, and \
             another client may hold it by now"
        } else if first.ended_in_doubt(history) || second.ended_in_doubt(history) {
            "what acquire does after Maybe: another client's put may have won, so it must read \
             the key and compare it with a value that only this handle writes"
        } else {
            ""
        };
        Failure::safety("two clients hold one lock")
            .about(&second.client)
            .about(&first.client)
            .expected("at most one client holds a lock at a time")
            .observed(lines.join("\n"))
            .hint(hint)
            .always()
    }

    /// Adds a timeline row that shows the lock's holders over time.
    fn draw(&self, name: &str, run: &mut Run) {
        let acquired = self.acquires.iter().filter_map(|call| Some((call.ended?, call, true)));
        let released = self.releases.iter().map(|call| (call.began, call, false));
        let mut changes: Vec<_> = acquired.chain(released).collect();
        changes.sort_by_key(|(when, ..)| *when);

        let track = run.track(&format!("lock {name:?}"));
        // The row names all current holders. Otherwise, two simultaneous holders would look like a normal handover.
        let mut holders: Vec<&str> = Vec::new();
        for (when, call, is_acquire) in changes {
            holders.retain(|holder| *holder != call.client);
            holders.extend(is_acquire.then_some(&*call.client));
            match holders[..] {
                [] => track.end(micros(when)),
                [holder] => track.begin(micros(when), format!("{holder} holds it")),
                _ => track.begin(micros(when), format!("{} hold it together", list(&holders))),
            }
        }
    }
}
