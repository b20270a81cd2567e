//! One run of `cargo test real`: executes a schedule of faults and client commands, then checks the outcome.

use std::fs;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use crossbeam_channel::{Receiver, Sender};
use labhost::resp;
use labstress::real::{CLIENTS, KEYS, Op, Rank, Schedule, Step};
use labtester::report::Failure;
use linearize::{Budget, CheckResult, KvOp, KvOutput, Recorder};

use crate::{Cluster, patience};

/// How long an operation may take once all faults have ended. Lab 4 uses the same limit.
const PATIENCE: Duration = Duration::from_secs(10);

/// The result of a run.
pub struct Outcome {
    /// The rule that was broken, if any.
    pub failure: Option<Failure>,
    /// The number of operations that were answered.
    pub operations: usize,
    /// The number of log entries that were applied.
    pub entries: usize,
    /// The number of terms that had a leader.
    pub leaders: usize,
}

/// Runs a schedule on an empty cluster. Afterwards, heals the cluster, reads every key through every server, and kills
/// the servers.
///
/// If the run does not pass, two files are left in the cluster's folder: `history` lists the client operations, and
/// `schedule` lists the steps that were taken and their actual times. An error means that no verdict was reached.
pub fn run(cluster: &Cluster, schedule: &Schedule) -> Result<Outcome> {
    let (history, answered, is_over) = Default::default();
    let trial = &Trial { cluster, began: Instant::now(), history, answered, is_over };
    let mut taken = Schedule::default();
    let in_time = thread::scope(|scope| {
        let (mut queues, mut clients) = (Vec::new(), Vec::new());
        for number in 0..cluster.options.servers * CLIENTS {
            let (queue, commands) = crossbeam_channel::bounded(1);
            queues.push(queue);
            clients.push(scope.spawn(move || trial.client(number, &commands)));
        }
        let followed = trial.follow(schedule, &queues, &mut taken);
        drop(queues);
        let is_done = || clients.iter().all(thread::ScopedJoinHandle::is_finished);
        let in_time = followed.and_then(|()| trial.wait_until(is_done));
        trial.is_over.store(true, SeqCst);
        cluster.kill_all();
        in_time
    });
    let state = cluster.state.lock();
    let failure = match &state.failure {
        Some(failure) => Ok(Some(failure.clone())),
        None => in_time.and_then(|in_time| trial.judge(in_time)),
    };
    if !matches!(failure, Ok(None)) {
        let folder = &cluster.options.folder;
        fs::write(folder.join("schedule"), taken.to_string())?;
        fs::write(folder.join("history"), linearize::format::write(&trial.history.history()))?;
    }
    let (entries, leaders) = (state.applied.len(), state.leaders.len());
    Ok(Outcome { failure: failure?, operations: trial.answered.load(SeqCst), entries, leaders })
}

/// Executes a step that starts or ends a fault, and ignores other steps.
///
/// A step identifies servers by rank: rank 0 is `leader`, rank 1 is the next server, and so on.
pub fn inject(cluster: &Cluster, leader: usize, step: &Step) -> Result<()> {
    let server = |rank: &Rank| (leader + rank) % cluster.options.servers;
    match step {
        Step::Kill(rank) => cluster.kill(server(rank)),
        Step::PowerLoss => cluster.lose_power()?,
        Step::Pause(rank) => cluster.pause(server(rank)),
        Step::Links(from, to, link) => {
            for from in from.iter().map(server) {
                to.iter().map(server).for_each(|to| cluster.set_link(from, to, *link));
            }
        }
        Step::Heal => cluster.heal()?,
        Step::FindLeader | Step::Command(..) => {}
    }
    Ok(())
}

struct Trial<'a> {
    cluster: &'a Cluster,
    began: Instant,
    history: Recorder,
    answered: AtomicUsize,
    is_over: AtomicBool,
}

impl Trial<'_> {
    /// Fails if a server has exited or a rule has been violated, so that the run can end early.
    fn ensure_intact(&self) -> Result<()> {
        self.cluster.ensure_running()?;
        anyhow::ensure!(self.cluster.state.lock().failure.is_none(), "a rule was broken");
        Ok(())
    }

    fn follow(
        &self,
        schedule: &Schedule,
        queues: &[Sender<Op>],
        taken: &mut Schedule,
    ) -> Result<()> {
        let (cluster, mut leader) = (self.cluster, 0);
        for (at, step) in &schedule.0 {
            thread::sleep(Duration::from_millis(*at).saturating_sub(self.began.elapsed()));
            self.ensure_intact()?;
            taken.0.push((self.began.elapsed().as_millis().try_into()?, step.clone()));
            match step {
                Step::FindLeader => leader = cluster.leader().map_or(leader, |(_, leader)| leader),
                Step::Command(rank, client, op) => {
                    let server = (leader + rank) % cluster.options.servers;
                    let _ = queues[server * CLIENTS + client].try_send(op.clone());
                }
                fault => inject(cluster, leader, fault)?,
            }
        }
        cluster.heal()
    }

    /// Runs one client, which executes commands until the channel is closed, and then reads all keys.
    fn client(&self, number: usize, commands: &Receiver<Op>) {
        let mut connection = None;
        // The number of connections lost so far, which is part of the client's name in the history. A lost connection
        // leaves an operation pending forever, so the client has to continue under a new name.
        let mut lost = 0;
        let mut execute = |op: &Op| {
            let open = connection.take().or_else(|| self.cluster.connect(number / CLIENTS).ok());
            let Some(mut open) = open else { return false };
            let (words, call) = match op {
                Op::Get(key) => (vec!["GET", key], KvOp::get(&**key)),
                Op::Put(key, value) => (vec!["SET", key, value], KvOp::put(&**key, &**value)),
                Op::Append(key, value) => {
                    (vec!["APPEND", key, value], KvOp::append(&**key, &**value))
                }
            };
            let id = self.history.call(format!("C{number}.{lost}"), self.began.elapsed(), call);
            let Ok(reply) = resp::call(&mut open, &words) else {
                lost += 1;
                return false;
            };
            let output =
                if matches!(op, Op::Get(_)) { KvOutput::value(reply) } else { KvOutput::Done };
            self.history.returned(id, self.began.elapsed(), output);
            self.answered.fetch_add(1, SeqCst);
            connection = Some(open);
            true
        };
        for op in commands {
            execute(&op);
        }
        for key in KEYS {
            while !self.is_over.load(SeqCst) && !execute(&Op::Get(key.to_owned())) {
                thread::sleep(Duration::from_millis(20));
            }
        }
    }

    /// Waits until `is_done` returns `true`. Returns `false` if the cluster stops answering operations first.
    fn wait_until(&self, is_done: impl Fn() -> bool) -> Result<bool> {
        while !is_done() {
            let before = self.answered.load(SeqCst);
            let has_progressed = || {
                self.ensure_intact()?;
                Ok(is_done() || self.answered.load(SeqCst) > before)
            };
            if !patience::wait(&self.cluster.options.folder, PATIENCE, has_progressed)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn judge(&self, in_time: bool) -> Result<Option<Failure>> {
        let history = self.history.history();
        Ok(Some(match linearize::check(&history, Budget::default()) {
            CheckResult::Linearizable(_) if in_time => return Ok(None),
            CheckResult::Linearizable(_) => Failure::liveness("the service did not recover")
                .expected(format!(
                    "the service responds within {PATIENCE:?} once all servers are up and \
                     connected"
                ))
                .observed(format!("clients were still waiting at {:.1?}", self.began.elapsed())),
            CheckResult::NotLinearizable(violation) => {
                Failure::safety("what clients saw is not linearizable")
                    .expected("each operation takes effect once, between its call and its return")
                    .observed(violation.explain(&history))
            }
            CheckResult::Unknown(_) => bail!("no verdict: the history is too hard to check"),
        }))
    }
}
