//! Injects crashes, stalls and late messages. Each fault is triggered by a worker's observable behaviour, so the faults
//! work however the solution is designed.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use labfs::Action;
use labrpc::harness::deliver_early;
use labrt::{sim, time};
use labworld::choices::ScenarioFault;
use labworld::{Premise, ServerId};

use crate::calls::{Call, Phase};
use crate::job::Job;

pub(crate) const TASK_IS_TAKEN_OVER: Premise = Premise::new(
    "a task is run again after its worker has crashed or paused",
    "that the coordinator hands a task out again if it is unfinished after 10 s",
);

/// The longest time that a stall or a delay can last. It ends then, even if the event it waits for has not happened.
pub(crate) const LONGEST: Duration = Duration::from_secs(40);

/// A planned fault. It targets one *attempt*, which is one execution of a task. The fault hits whichever worker starts
/// that attempt.
///
/// The `phase` and `task` fields identify the attempt. Despite its name, `task` is an attempt number. The attempts of a
/// phase, including retries, are numbered from 0 in the order in which they start.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Fault {
    pub(crate) phase: Phase,
    pub(crate) task: usize,
    pub(crate) when: When,
    pub(crate) effect: Effect,
}

/// A kind of worker action that can trigger a fault: a call to `map` or `reduce`, a file operation, or an RPC request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Moment {
    Call,
    File(Action),
    Request,
}

/// The point at which a fault strikes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum When {
    /// The fault strikes the next time that the worker is about to perform this kind of action.
    At(Moment),
    /// The fault lets this many file operations through, and strikes just before the next one.
    Files(usize),
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Effect {
    /// The worker crashes, and a replacement starts after the given delay.
    Crash(Duration),
    /// The worker crashes, and is replaced only if no other worker is left.
    Loss,
    /// The worker freezes until the given event occurs, and then resumes. If a `When` is given, the worker later
    /// crashes at that point.
    Stall(Until, Option<When>),
    /// The network holds back the worker's request until the given event occurs.
    Late(Until),
}

/// The event that ends a stall or a delay.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Until {
    Time(Duration),
    /// Another worker starts the same task as the affected worker.
    TakenOver,
    /// Another worker that is running the same task is about to write to a file.
    RivalWrites,
    /// Any worker starts a reduce task.
    Reducing,
    Done,
}

#[derive(Default)]
pub(crate) struct Faults {
    /// Faults that have been assigned to a worker, but have not struck yet.
    armed: Vec<(ServerId, When, Effect)>,
    /// The stalls and delays in progress. Each entry holds the affected worker's last `map` or `reduce` call, the event
    /// that will end the wait, and a channel sender. Dropping the sender ends the wait.
    waiting: Vec<(Call, Until, labrt::channel::Sender<()>)>,
    /// The workers with a fault in progress.
    pub(crate) busy: BTreeSet<ServerId>,
    /// The workers that have crashed, or are about to crash, and have not been restarted.
    pub(crate) down: BTreeSet<ServerId>,
    /// The workers that have had at least one fault during this job.
    pub(crate) hit: BTreeSet<ServerId>,
    /// For each fault assigned so far, the time at which the affected attempt began. Sorted from earliest to latest.
    pub(crate) began: Vec<Duration>,
    /// `true` once `pauses.rs` has paused at least one of the solution's threads.
    pub(crate) has_paused: bool,
}

impl Faults {
    /// If one of the worker's assigned faults is due at this moment, marks it as started and returns its effect.
    fn due(&mut self, worker: ServerId, moment: Moment) -> Option<Effect> {
        if self.busy.contains(&worker) {
            return None;
        }
        let is_due = |(victim, when, _): &mut (ServerId, When, Effect)| match (when, moment) {
            _ if *victim != worker => false,
            (When::Files(0), Moment::File(_)) => true,
            (When::Files(left), Moment::File(_)) => {
                *left -= 1;
                false
            }
            (when, _) => *when == When::At(moment),
        };
        let (_, _, effect) = self.armed.extract_if(.., is_due).next()?;
        self.busy.insert(worker);
        self.hit.insert(worker);
        Some(effect)
    }
}

impl Job {
    /// Handles the start of a task attempt. `number` is the attempt's number within its phase. `call` is the attempt's
    /// first call to `map` or `reduce`.
    ///
    /// Assigns the faults planned for this attempt to its worker. Also ends each stall or delay that was waiting for
    /// another worker to take over this task. A reduce attempt also ends those that were waiting for reducing to begin.
    pub(crate) fn arm(&self, call: &Call, number: usize) {
        let own = self
            .plan
            .faults
            .iter()
            .filter(|fault| (fault.phase, fault.task) == (call.phase, number));
        for fault in own {
            let mut faults = self.faults.lock();
            faults.armed.push((call.worker, fault.when, fault.effect));
            faults.began.push(call.began);
        }
        self.release(|stalled, until| match until {
            Until::TakenOver => stalled.task == call.task,
            until => until == Until::Reducing && call.phase == Phase::Reduce,
        });
    }

    /// Ends each stall or delay for which `is_over` returns `true`.
    pub(crate) fn release(&self, is_over: impl Fn(&Call, Until) -> bool) {
        let over: Vec<_> = self
            .faults
            .lock()
            .waiting
            .extract_if(.., |waiter| is_over(&waiter.0, waiter.1))
            .collect();
        drop(over);
    }

    /// Handles an action that `worker` is about to perform. `moment` is the kind of action. If a fault is due at this
    /// action, starts the fault. Returns `true` if the network must delay the request that the worker is sending.
    pub(crate) fn offer(self: &Arc<Job>, worker: ServerId, moment: Moment) -> bool {
        if moment == Moment::File(Action::Write)
            && let Some(own) = self.last_call(worker)
        {
            self.release(|stalled, until| until == Until::RivalWrites && stalled.task == own.task);
        }
        let Some(effect) = self.faults.lock().due(worker, moment) else { return false };
        let is_late = matches!(effect, Effect::Late(_))
            && self
                .world
                .injects(ScenarioFault::HOLD_UP, &format!("a request of {worker} is delayed"));
        self.world.count(&format!("faults-at-{moment:?}").to_lowercase());

        let job = Arc::clone(self);
        self.tester.spawn(move || {
            job.inflict(worker, effect);
            job.faults.lock().busy.remove(&worker);
            *job.active_at.lock() = sim::elapsed();
        });
        if moment != Moment::Request {
            time::sleep(Duration::from_millis(1)); // wait for the fault to take effect
        }
        is_late
    }

    fn inflict(&self, worker: ServerId, effect: Effect) {
        match effect {
            Effect::Crash(length) => self.crash(worker, Some(length)),
            Effect::Loss => {
                let is_last = self.faults.lock().down.len() + 1 >= self.plan.workers;
                self.crash(worker, is_last.then_some(Duration::ZERO));
            }
            Effect::Stall(until, crash) => {
                let _pause = self.group().pause(worker);
                self.wait(worker, until);
                self.faults
                    .lock()
                    .armed
                    .extend(crash.map(|when| (worker, when, Effect::Crash(Duration::ZERO))));
            }
            Effect::Late(until) => {
                self.wait(worker, until);
                let name = worker.to_string();
                deliver_early(self.world.network(), |message| {
                    (message.from == name).then_some(Duration::ZERO)
                });
            }
        }
    }

    fn crash(&self, worker: ServerId, length: Option<Duration>) {
        self.faults.lock().down.insert(worker);
        self.group().crash(worker);
        if self.group().node_if_up(worker).is_some() {
            // The worker is still up, which means that shrinking has removed this crash from the run.
            self.group().bring_up(worker);
            self.faults.lock().down.remove(&worker);
            return;
        }
        self.journal.iter().for_each(|journal| journal.end(worker, "crashes"));
        if let Some(length) = length {
            time::sleep(length);
            // As in MIT's tests, a crashed worker is not replaced once the job is done.
            if !self.is_done() {
                self.faults.lock().down.remove(&worker);
                self.group().bring_up(worker);
            }
        }
    }

    fn wait(&self, worker: ServerId, until: Until) {
        let (Some(call), false) = (self.last_call(worker), self.is_done()) else { return };
        let (sender, ended) = labrt::channel::bounded(0);
        self.faults.lock().waiting.push((call, until, sender));
        let _ = ended.recv_timeout(if let Until::Time(length) = until { length } else { LONGEST });
    }
}
