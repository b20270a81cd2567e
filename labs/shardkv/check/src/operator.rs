//! Runs each controller on a separate node, so that a test can pause, disconnect or kill it.

use std::panic::Location;
use std::sync::Arc;
use std::time::Duration;

use kvapi::KvClerk;
use labrpc::Dialer;

use labrt::{sim, time};
use labworld::choices::Verb;
use labworld::{Client, topic};

use shardapi::{Config, ConfigNum};

use crate::explain;
use crate::journal::{Proposal, Turn};
use crate::premises::{PAUSED, SUPERSEDED};
use crate::service::{Sharded, wait_until};
use crate::solution::Controller;
use crate::store::WatchedStore;

/// The time limit for a call to a controller method, while the configuration store and the groups are up. For
/// comparison, moving twelve shards takes about forty RPCs. On an unreliable network, a fifth of those RPCs fail.
const PATIENCE: Duration = Duration::from_secs(30);

/// How long the tester holds a reference to a controller, so that the controller is not dropped. No test runs this
/// long.
const LIFETIME: Duration = Duration::from_hours(24);

/// How long to wait after pausing a controller. This is enough for its last request to be executed on a reliable
/// network.
const TO_TAKE_EFFECT: Duration = Duration::from_millis(5);

/// How long a controller gets to finish its call if shrinking omits the controller's crash. This is enough for most
/// configuration changes, if the groups involved are up.
const TO_FINISH: Duration = Duration::from_secs(3);

/// A handle to a controller under test, which runs one method at a time. Clones refer to the same controller.
#[derive(Clone)]
pub struct Operator {
    pub(crate) client: Client,
    pub(crate) controller: Arc<dyn Controller>,
}

/// A handle to a `change_config_to` or `recover` call, which runs in a separate task.
#[must_use = "its controller must return, or be killed"]
pub struct Job {
    service: Sharded,
    client: Client,
    /// The index of this call in the journal's `turns`.
    turn: usize,
    /// The number of the configuration that the call proposes. For a `recover` call, this is the highest number that
    /// any earlier call proposed.
    num: ConfigNum,
}

impl Operator {
    /// Returns the client that the controller runs on, which gives access to its node and network links.
    pub fn client(&self) -> &Client {
        &self.client
    }
}

impl Sharded {
    /// Creates a controller on a new node, without calling any of its methods. Most scenarios
    /// should use [`controller`](Self::controller) instead.
    pub fn new_controller(&self) -> Operator {
        let client = self.world.client();
        let (service, name) = (self.clone(), client.name().to_owned());
        let controller = self.construct(&client, "Controller::new", move |dialer, store| {
            (service.solution.controller)(
                dialer,
                Arc::new(WatchedStore::new(&service, name, store)),
            )
        });

        // Keep the controller alive as long as its node. A solution may hand work to background
        // tasks that stop when the controller is dropped.
        let kept = Arc::clone(&controller);
        client.node().spawn_detached(
            "keeps the controller".into(),
            Location::caller(),
            move || {
                time::sleep(LIFETIME);
                drop(kept);
            },
        );
        Operator { client, controller }
    }

    /// Calls a constructor on a client's node, passing it a new clerk for the configuration store.
    pub(crate) fn construct<T: Send + 'static>(
        &self,
        client: &Client,
        what: &str,
        constructor: impl FnOnce(Dialer, Arc<dyn KvClerk>) -> T + Send + 'static,
    ) -> T {
        let (service, own) = (self.clone(), client.clone());
        let dialer = self.world.network().dialer(client.node());
        let began = sim::elapsed();
        let task = client.begin(move || constructor(dialer, service.store_clerk(&own)));
        if !wait_until(PATIENCE, || task.has_ended()) {
            self.world.fail(explain::stuck_constructor(client.name(), what, began));
        }
        task.wait()
    }

    /// Begins a `change_config_to` call. If `pause_at` is given, the controller is paused once it
    /// has sent that many RPCs.
    pub fn begin_change(&self, operator: &Operator, new: &Config, pause_at: Option<usize>) -> Job {
        let by = operator.client.name().to_owned();
        let proposal = Proposal { config: new.clone(), by, at: sim::elapsed() };
        self.journal.lock().proposals.push(proposal);

        let what = format!("change_config_to({})", new.num);
        let config = new.clone();
        self.begin_job(operator, what, new.num, pause_at, move |controller| {
            controller.change_config_to(&config);
        })
    }

    /// Like [`begin_change`](Self::begin_change), but begins a `recover` call.
    pub fn begin_recovery(&self, operator: &Operator, pause_at: Option<usize>) -> Job {
        let num = self.journal.lock().proposals.iter().map(|proposal| proposal.config.num).max();

        let num = num.unwrap_or(ConfigNum::FIRST);
        self.begin_job(operator, "recover()".to_owned(), num, pause_at, |controller| {
            controller.recover();
        })
    }

    fn begin_job(
        &self,
        operator: &Operator,
        what: String,
        num: ConfigNum,
        pause_at: Option<usize>,
        method: impl FnOnce(&dyn Controller) + Send + 'static,
    ) -> Job {
        let Operator { client, controller } = operator.clone();
        let name = client.name().to_owned();
        tracing::info!(target: topic::TEST, "{name} calls {what}");
        self.make_way_for(&name);
        self.wire.watch(client.node(), num, pause_at);

        let turn = {
            let turns = &mut self.journal.lock().turns;
            turns.push(Turn {
                controller: name,
                what,
                num,
                from: sim::elapsed(),
                to: None,
                was_killed: false,
            });
            turns.len() - 1
        };
        let journal = Arc::clone(&self.journal);
        // Spawn the task directly. With `Client::begin`, the scenario's own task would run on the controller's node for
        // a moment, and could be paused along with the controller.
        let task = move || {
            method(&*controller);
            journal.lock().turns[turn].to = Some(sim::elapsed());
        };
        client.node().spawn_detached("controller".into(), Location::caller(), task);
        Job { service: self.clone(), client, turn, num }
    }

    /// Calls a controller method that contacts only the configuration store, and returns its result.
    pub(crate) fn ask<T: Send + 'static>(
        &self,
        operator: &Operator,
        what: &str,
        method: impl FnOnce(&dyn Controller) -> T + Send + 'static,
    ) -> T {
        let Operator { client, controller } = operator.clone();
        let began = sim::elapsed();
        let task = client.begin(move || method(&*controller));
        if !wait_until(PATIENCE, || task.has_ended()) {
            self.world.fail(explain::stuck_in_store(client.name(), what, began));
        }
        task.wait()
    }
}

impl Job {
    /// Returns the name of the controller's node.
    pub fn controller(&self) -> &str {
        self.client.name()
    }

    /// Returns `true` if this job's controller call has returned.
    pub fn has_returned(&self) -> bool {
        self.service.journal.lock().turns[self.turn].to.is_some()
    }

    /// Returns `true` if the controller has sent a request to a group during this call.
    pub fn has_called_a_group(&self) -> bool {
        let journal = self.service.journal.lock();
        journal.has_called_a_group(self.controller(), journal.turns[self.turn].from)
    }

    /// Waits until the controller has sent a request to a group, or has returned.
    pub fn await_call_to_a_group(&self) {
        self.expect(|| self.has_called_a_group() || self.has_returned());
    }

    /// Waits until the controller has sent this many calls, or has returned.
    pub(crate) fn await_calls(&self, count: usize) {
        self.expect(|| {
            self.service.wire.calls_of(self.controller()) >= count || self.has_returned()
        });
    }

    /// Waits until the controller is paused and its last request has had time to take effect. Returns `false` if the
    /// controller's call returned before it had sent `pause_at` RPCs. If shrinking omits the pause, this waits until
    /// the call returns.
    pub fn await_pause(&self) -> bool {
        let is_paused = || self.service.wire.has_paused(self.controller());
        self.expect(|| is_paused() || self.has_returned());
        self.service.world.sleep(TO_TAKE_EFFECT);
        self.service.world.witness_if(is_paused() && self.has_called_a_group(), PAUSED);
        self.service.wire.has_reached_pause(self.controller())
    }

    /// Lets a paused controller continue. It does not know how much time has passed.
    pub fn resume(&self) {
        if self.service.wire.has_paused(self.controller()) {
            self.note("is resumed");
        }
        self.service.make_way_for(self.controller());
        self.service.wire.cancel_pause(self.controller());
        self.client.node().resume();
    }

    /// Cuts the controller off from the store and from all groups.
    pub fn disconnect(&self) {
        self.client.disconnect();
    }

    /// Reconnects the controller after a [`disconnect`](Self::disconnect).
    pub fn reconnect(&self) {
        self.service.make_way_for(self.controller());
        self.client.connect();
    }

    /// Kills the controller immediately. Requests that it has already sent may still arrive.
    ///
    /// If shrinking omits this fault, the controller gets time to finish its call before it is killed. It is still
    /// killed, because part 5B does not require solutions to handle two controllers that run at the same time.
    pub fn kill(self) {
        let about = || format!("controller {}", self.controller());
        if !self.service.world.choices().fault(Verb::KillClient, about) {
            self.resume();
            self.give_time(TO_FINISH);
        }
        if !self.has_returned() {
            self.note("is killed");
            let turn = &mut self.service.journal.lock().turns[self.turn];
            turn.to = Some(sim::elapsed());
            turn.was_killed = true;
        }
        self.service.dismiss(self.controller());
        self.client.node().kill();
    }

    /// Waits up to `limit` for the method to return, but does not require it to.
    pub fn give_time(&self, limit: Duration) {
        wait_until(limit, || self.has_returned());
    }

    /// Waits until the method returns, after resuming the controller if it is paused.
    pub fn expect_return(self) {
        let Sharded { journal, wire, .. } = &self.service;
        let is_published = journal.lock().published(self.num).is_some();
        let is_superseded = is_published && wire.has_paused(self.controller());
        self.resume();
        self.expect(|| self.has_returned());

        self.service.world.witness_if(is_superseded, SUPERSEDED);
        let journal = journal.lock();
        self.service.witness_return(&journal, &journal.turns[self.turn]);
    }

    fn expect(&self, has_progressed: impl FnMut() -> bool) {
        let Sharded { world, journal, .. } = &self.service;
        let _checking = world.check(&format!("controller {}", self.controller()));
        if !wait_until(PATIENCE, has_progressed) {
            let failure = explain::stuck_controller(&journal.lock(), self.turn, PATIENCE);
            world.fail(failure);
        }
    }

    fn note(&self, what: &str) {
        self.service.journal.lock().note(self.controller(), what);
    }
}
