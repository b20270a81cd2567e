//! Stops a task before a critical section, until something has happened to its server. What the task has read in its
//! last one, or what has woken it, may then be out of date.

use std::sync::Arc;

use labrpc::NetEventKind;
use labrt::channel::{self, Receiver, Sender};
use labrt::node::Node;
use labrt::rand::{Rng, stream};
use labrt::sim::{self, Gap, Opening};
use labrt::time::{self, Duration};
use labrunner::StoppedTask;
use labtester::checker::Measures;
use labtester::choices::{Choices, Verb};
use labtester::fault;
use labtester::nemesis::server;
use labtester::sites::Sites;
use labtester::topic;
use parking_lot::Mutex;
use raftapi::ServerId;
use rand::RngExt as _;

use super::crashes::Order;
use super::{FaultInjector, Shared};

/// The longest wait for a message: some heartbeat intervals.
const NEXT_MESSAGE: Duration = Duration::from_millis(300);

/// The limit that the book states.
const LONGEST_STOP: Duration = Duration::from_secs(2);

struct Stops {
    shared: Arc<Shared>,
    choices: Arc<Choices>,
    measures: Arc<Measures>,
    sites: Sites,
    /// For each server, what wakes its stopped task at the next message.
    bells: Mutex<Vec<Option<Sender<()>>>>,
}

/// Lets a scene stop the tasks of a server.
#[derive(Clone)]
pub struct Traps {
    shared: Arc<Shared>,
    wakeups: f64,
}

/// The tasks in a trap go on when this is dropped.
pub(crate) type StoppedTasks = Sender<()>;

/// Stops some tasks of one server, each at the first visit of a gap, for as long as a scene wants.
pub(crate) struct Trap {
    shared: Arc<Shared>,
    release: Sender<()>,
}

pub(super) struct OpenTrap {
    server: ServerId,
    wakeups: f64,
    passed: Vec<Opening>,
    dice: Rng,
    release: Receiver<()>,
}

impl Trap {
    /// Stops no further task.
    pub(crate) fn close(self) -> StoppedTasks {
        let open = self.shared.trap.lock().take();
        drop(open); // not under the lock, because its channel may let other tasks run
        self.release
    }
}

impl Traps {
    pub(crate) fn set(self, server: ServerId, dice: &mut Rng) -> Trap {
        let Traps { shared, wakeups } = self;
        let (sender, release) = channel::bounded(0);
        let dice = stream("torture/traps").at(dice.random());
        *shared.trap.lock() = Some(OpenTrap { server, wakeups, passed: Vec::new(), dice, release });
        Trap { shared, release: sender }
    }
}

impl FaultInjector {
    /// Returns traps at half of the gaps and at this share of the wake-ups, if the environment stops tasks at all.
    pub(crate) fn traps(&self, wakeups: f64) -> Option<Traps> {
        let stops_tasks = self.shared.environment.stopping_gaps > 0.0;
        stops_tasks.then(|| Traps { shared: Arc::clone(&self.shared), wakeups })
    }

    pub(super) fn stop_at_gaps(&self) {
        if self.shared.environment.stopping_gaps == 0.0 {
            return;
        }
        let stops = Arc::new(Stops {
            shared: Arc::clone(&self.shared),
            choices: Arc::clone(self.cluster.choices()),
            measures: Arc::clone(self.cluster.measures()),
            sites: Sites::new(stream("torture/gaps"), self.shared.environment.stopping_gaps),
            bells: Mutex::new(vec![None; self.cluster.len()]),
        });
        let ringing = Arc::clone(&stops);
        self.cluster.network().observe(move |event| {
            let receiver = match event.kind {
                NetEventKind::RequestDelivered => event.to,
                NetEventKind::ReplyDelivered => event.from,
                _ => return,
            };
            let bell = server(receiver).and_then(|server| ringing.bells.lock()[server.0].take());
            if let Some(bell) = bell {
                let _ = bell.send(());
            }
        });
        sim::at_openings(crate::PREEMPTED_SOURCES, move |opening| stops.reach(opening));
    }
}

impl Stops {
    fn reach(&self, opening: Opening) {
        if self.shared.is_over() {
            return;
        }
        if let Some((server, release)) = self.is_trapped(opening)
            && self.begins_a_stop(server, opening.gap)
        {
            let _ = release.recv_timeout(LONGEST_STOP);
            return;
        }
        let Some(mut dice) = self.sites.draw_stop(opening) else { return };
        let Some(server) = server(&Node::current().name()) else { return };
        if !self.begins_a_stop(server, opening.gap) {
            return;
        }
        if dice.random_bool(0.3) {
            // The others may elect a leader, commit and take snapshots meanwhile.
            let length = Duration::from_millis(dice.random_range(200..1200));
            let _ = self.shared.orders.send(Order::CutOff(server, length));
            time::sleep(length);
        }
        for _ in 0..dice.random_range(1..4) {
            if self.shared.environment.commands > 0 && dice.random_bool(0.4) {
                let _ = self.shared.orders.send(Order::Propose);
            }
            self.wait_for_a_message(server);
        }
        time::sleep(Duration::from_micros(200)); // until it has been handled
    }

    /// Records the fault, and returns `false` if it is left out.
    fn begins_a_stop(&self, server: ServerId, gap: Gap) -> bool {
        let place = || match gap {
            Gap { after, before } if after == before => format!("before {before}"),
            Gap { after, before } => format!("between {after} and {before}"),
        };
        let about = || format!("a task of {server}, {}", place());
        if fault::is_dead("StopAtGaps") || !self.choices.fault(Verb::Pause, about) {
            return false;
        }
        tracing::info!(target: topic::FAULT, "{}", StoppedTask { server, place: place() });
        self.measures.count("stops-between-locks", 1);
        true
    }

    /// Decides whether an open trap catches the running task. If so, returns its server, and what it must wait for.
    fn is_trapped(&self, opening: Opening) -> Option<(ServerId, Receiver<()>)> {
        let mut trap = self.shared.trap.lock();
        let trap = trap.as_mut().filter(|trap| !trap.passed.contains(&opening))?;
        if server(&Node::current().name()) != Some(trap.server) {
            return None;
        }
        trap.passed.push(opening);
        let probability = if opening.is_wakeup { trap.wakeups } else { 0.5 };
        trap.dice.random_bool(probability).then(|| (trap.server, trap.release.clone()))
    }

    fn wait_for_a_message(&self, server: ServerId) {
        let (bell, rings) = channel::bounded(1);
        // A task that waited before goes on: it has seen a competitor.
        let earlier = self.bells.lock()[server.0].replace(bell);
        drop(earlier);
        let _ = rings.recv_timeout(NEXT_MESSAGE);
    }
}
