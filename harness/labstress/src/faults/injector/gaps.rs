//! Pauses a task before a critical section until its server's state has had a chance to change.
//!
//! This exposes code that acts on stale data: what the task read in its previous critical section, or the event that
//! woke it, may be out of date when it resumes.

use std::sync::Arc;

use labrpc::NetEventKind;
use labrt::channel::{self, Receiver, Sender};
use labrt::node::Node;
use labrt::rand::{Rng, stream};
use labrt::sim::{self, Opening, PausePoint};
use labrt::time::{self, Duration};
use labtester::choices::Verb;
use labtester::coverage::Situation;
use labtester::nemesis::server;
use labtester::sites::Sites;
use parking_lot::Mutex;
use raftapi::ServerId;
use raftapi::harness::Disk as _;
use rand::RngExt as _;

use super::crashes::{ONE_STEP, Order};
use super::pauses::{PauseBudget, PauseFaults};
use super::{FaultInjector, Shared};

/// The longest time that a paused task waits for its server's next message. It spans a few heartbeat intervals.
const NEXT_MESSAGE: Duration = Duration::from_millis(300);

/// The probability that a trap pauses a task at its start or after an unlock. It is low because every task gets there,
/// and a scene needs most of them to keep working.
const TRAPPED_UNLOCKS: f64 = 0.1;

struct Stops {
    shared: Arc<Shared>,
    faults: PauseFaults,
    budget: Mutex<PauseBudget>,
    sites: Sites,
    /// For each server, the channel that wakes its paused task when the next message arrives.
    bells: Mutex<Vec<Option<Sender<()>>>>,
    /// For each server, when a paused task last resumed, unless the server has saved since.
    resumed_at: Mutex<Vec<Option<Duration>>>,
}

/// Lets a scene of a generated run set a trap, which pauses some of a server's tasks.
#[derive(Clone)]
pub struct Traps {
    shared: Arc<Shared>,
    wakeups: f64,
}

/// A guard for the tasks that a trap has paused. Dropping it resumes them.
pub(crate) type StoppedTasks = Sender<()>;

/// Pauses some of one server's tasks until the scene releases them. At each place in the code where a task can be
/// paused, only the first task to arrive is considered.
pub(crate) struct Trap {
    shared: Arc<Shared>,
    release: Sender<()>,
}

pub(super) struct OpenTrap {
    server: ServerId,
    wakeups: f64,
    /// The places that tasks have passed, each with its `PausePoint::is_unlock`.
    passed: Vec<(Opening, bool)>,
    rng: Rng,
    release: Receiver<()>,
}

impl Trap {
    /// Stops catching tasks. Those already caught stay paused until the result is dropped.
    pub(crate) fn close(self) -> StoppedTasks {
        let open = self.shared.trap.lock().take();
        drop(open); // drop it outside the lock, because closing its channel may let other tasks run
        self.release
    }
}

impl Traps {
    pub(crate) fn set(self, server: ServerId, rng: &mut Rng) -> Trap {
        let Traps { shared, wakeups } = self;
        let (sender, release) = channel::bounded(0);
        let rng = stream("torture/traps").at(rng.random());
        *shared.trap.lock() = Some(OpenTrap { server, wakeups, passed: Vec::new(), rng, release });
        Trap { shared, release: sender }
    }
}

impl FaultInjector {
    /// Returns a handle for setting traps, which pause a server's tasks. A trap pauses a task with probability 0.5
    /// between critical sections, and with probability `wakeups` when the task wakes up. Returns `None` if the
    /// environment does not pause tasks.
    pub(crate) fn traps(&self, wakeups: f64) -> Option<Traps> {
        let stops_tasks = self.shared.environment.paused_gap_fraction > 0.0;
        stops_tasks.then(|| Traps { shared: Arc::clone(&self.shared), wakeups })
    }

    pub(super) fn stop_at_gaps(&self) {
        if self.shared.environment.paused_gap_fraction == 0.0 {
            return;
        }
        let stops = Arc::new(Stops {
            shared: Arc::clone(&self.shared),
            faults: PauseFaults::new(&self.cluster),
            budget: Mutex::default(),
            sites: Sites::new(stream("torture/gaps"), self.shared.environment.paused_gap_fraction),
            bells: Mutex::new(vec![None; self.cluster.len()]),
            resumed_at: Mutex::new(vec![None; self.cluster.len()]),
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
        if self.shared.environment.crash_after_pauses > 0.0 {
            self.cluster.servers().for_each(|server| self.crash_after_pauses(server, &stops));
        }
        let sources = self.shared.environment.paused_sources.unwrap_or(crate::PREEMPTED_SOURCES);
        sim::at_every_pause_point(sources, move |point| stops.reach(point));
    }

    /// Sometimes crashes a server at the save that follows a pause. The paused task may have saved stale state, which
    /// the next save would repair.
    fn crash_after_pauses(&self, server: ServerId, stops: &Arc<Stops>) {
        let (stops, choices) = (Arc::clone(stops), Arc::clone(self.cluster.choices()));
        let fate = stream(&format!("torture/saves after pauses of {server}"));
        self.cluster.persister(server).on_save(move |disk| {
            let resumed_at = stops.resumed_at.lock()[server.0].take();
            let shared = &stops.shared;
            if resumed_at.is_some_and(|at| sim::elapsed() <= at + ONE_STEP)
                && !shared.is_over()
                && fate.at(disk.saves()).random_bool(shared.environment.crash_after_pauses)
                && choices.fault(Verb::Strike, || format!("{server}, at a save after a pause"))
            {
                shared.crash_here(server, Situation::CrashesAtSave);
            }
        });
    }
}

fn time_until(deadline: Duration) -> Duration {
    deadline.saturating_sub(sim::elapsed())
}

impl Stops {
    fn reach(&self, point: PausePoint) {
        if self.shared.is_over() {
            // Fault injection has ended. Remove the pause hook, because it slows down every lock operation.
            return sim::remove_pause_hook();
        }
        if let Some((server, release)) = self.is_trapped(point)
            && self.pause(server, point, |deadline| _ = release.recv_timeout(time_until(deadline)))
        {
            return;
        }
        let Some(mut rng) = self.sites.draw_stop(point.site(), point.is_unlock) else { return };
        let Some(server) = server(&Node::current().name()) else { return };
        self.pause(server, point, |deadline| self.wait_for_changes(server, deadline, &mut rng));
    }

    /// Pauses the running task by calling `wait` with the time by which the pause must end. Returns `false`, without
    /// calling `wait`, if the task may not be paused.
    fn pause(&self, server: ServerId, point: PausePoint, wait: impl FnOnce(Duration)) -> bool {
        let deadline = self.budget.lock().deadline(point.task, sim::elapsed());
        let Some(deadline) = deadline.filter(|end| self.faults.pause(server, point, || wait(*end)))
        else {
            return false;
        };
        self.resumed_at.lock()[server.0] = Some(sim::elapsed());
        self.budget.lock().on_resumed(point.task, deadline, sim::elapsed());
        true
    }

    /// Waits until the server has handled a few messages.
    fn wait_for_changes(&self, server: ServerId, deadline: Duration, rng: &mut Rng) {
        let limited = |length: Duration| length.min(time_until(deadline));
        if rng.random_bool(0.3) {
            // Isolate the server for long enough that the others can elect a leader, commit and take snapshots.
            let length = limited(Duration::from_millis(rng.random_range(200..1200)));
            let _ = self.shared.orders.send(Order::CutOff(server, length));
            time::sleep(length);
        }
        for _ in 0..rng.random_range(1..4) {
            if self.shared.environment.commands > 0 && rng.random_bool(0.4) {
                let _ = self.shared.orders.send(Order::Propose);
            }
            self.wait_for_a_message(server, limited(NEXT_MESSAGE));
        }
        time::sleep(limited(Duration::from_micros(200))); // let the server handle the last message
    }

    /// Decides whether the current trap, if one is set, pauses the running task. If so, returns the task's server and
    /// the channel on which the task must wait.
    fn is_trapped(&self, point: PausePoint) -> Option<(ServerId, Receiver<()>)> {
        let (opening, is_unlock) = (point.site(), point.is_unlock);
        let mut trap = self.shared.trap.lock();
        let trap = trap.as_mut().filter(|trap| !trap.passed.contains(&(opening, is_unlock)))?;
        if server(&Node::current().name()) != Some(trap.server) {
            return None;
        }
        trap.passed.push((opening, is_unlock));
        let probability = if is_unlock || point.opening.is_none() {
            TRAPPED_UNLOCKS
        } else if opening.is_wakeup {
            trap.wakeups
        } else {
            0.5
        };
        trap.rng.random_bool(probability).then(|| (trap.server, trap.release.clone()))
    }

    fn wait_for_a_message(&self, server: ServerId, timeout: Duration) {
        let (bell, rings) = channel::bounded(1);
        // Another task of this server may already be waiting here. Dropping its sender wakes it. That earlier task was
        // paused to let a later task overtake it, and the current task has just done so.
        let earlier = self.bells.lock()[server.0].replace(bell);
        drop(earlier);
        let _ = rings.recv_timeout(timeout);
    }
}
