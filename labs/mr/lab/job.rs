//! Runs a MapReduce job, with the coordinator on `S0` and the workers on `S1`, `S2` and so on. They all share one
//! simulated file system.

mod rules;

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::panic::{self, AssertUnwindSafe};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use labfs::{Action, Operation, Volume};
use labrpc::{Decision, MessageKind, Service, harness};
use labrt::guard::{Guarded, as_solution};
use labrt::node::{self, Node};
use labrt::rand::Rng;
use labrt::{sim, thread, time};
use labrun::Test;
use labworld::{Env, Group, Requirement, Running, ServerId, World, names};
use mr::Coordinator;
use mrapi::{App, output_name, partition};
use parking_lot::Mutex;
use rand::RngExt as _;

use crate::calls::{self, Call, Misfit, Phase};
use crate::faults::{Faults, LONGEST, Moment, TASK_IS_TAKEN_OVER, Until};
use crate::files::Files;
use crate::journal::Journal;
use crate::output::Expected;
use crate::plan::Plan;

const COORDINATOR: ServerId = ServerId(0);

/// How often the tester calls the coordinator's `done` method.
const POLL: Duration = Duration::from_millis(100);

/// How long the coordinator keeps answering after the job is done.
const LINGER: Duration = Duration::from_secs(5);

/// The shortest delay after which a repeated task can be explained by a timeout. A task that runs again sooner than
/// this must have been handed out twice.
const SHORTEST_TIMEOUT: Duration = Duration::from_millis(900);

/// The requirement that a slow task gets 10 s before it is reassigned.
pub(crate) const LONG_TIMEOUT: Requirement = Requirement::new("a long timeout", "1A::job_count");

/// The requirement that workers keep running until the job is done, and then exit.
pub(crate) const WORKERS_EXIT: Requirement = Requirement::new("workers exit", "1A::early_exit");

/// Creates a test with the settings that all Lab 1 tests share.
#[track_caller]
pub(crate) const fn lab(part: &'static str, title: &'static str) -> Test {
    Test::new(part, title)
        .solution(&["mr"])
        .guarded()
        .time_limit(Duration::from_mins(40))
        .virtual_time_only()
}

/// The state of a running job.
///
/// The scenario owns the job, and the job owns the servers and the network. Their callbacks therefore hold only weak
/// references to the job.
pub(crate) struct Job {
    pub(crate) world: World,
    pub(crate) plan: Plan,
    pub(crate) tester: Node,
    pub(crate) faults: Mutex<Faults>,
    pub(crate) journal: Option<Journal>,
    /// The virtual time at which the latest `map` call, `reduce` call or fault ended. While a call is running, this is
    /// its future end time. Used to detect a job that has gone idle.
    pub(crate) active_at: Mutex<Duration>,
    group: OnceLock<Group>,
    volume: Volume,
    expected: Expected,
    calls: Mutex<Vec<Call>>,
    files: Mutex<Files>,
    /// The phase of every task attempt that has started so far, including retries.
    begun: Mutex<Vec<Phase>>,
    /// The tasks that the coordinator reassigned while they were still running, apparently because its timeout is too
    /// short.
    impatient: Mutex<BTreeSet<String>>,
    rng: Mutex<Rng>,
    done_at: OnceLock<Duration>,
}

/// Runs a job to completion, and checks its output and the workers' exits.
pub(crate) fn run(world: &World, plan: Plan) {
    world.tolerate_flaws();
    plan.demands.iter().for_each(|requirement| world.enforce(*requirement));
    for (name, contents) in &plan.inputs {
        labfs::write(name, contents).expect("the volume is new");
    }
    let job = Arc::new(Job {
        world: world.clone(),
        tester: Node::current(),
        faults: Mutex::default(),
        journal: Journal::of(world),
        active_at: Mutex::default(),
        group: OnceLock::new(),
        volume: Volume::of(&Node::current().name()),
        expected: Expected::of(&plan),
        calls: Mutex::default(),
        files: Mutex::default(),
        begun: Mutex::default(),
        impatient: Mutex::default(),
        rng: Mutex::new(world.rng("calls")),
        done_at: OnceLock::new(),
        plan,
    });
    job.start();
    job.expect_done();
    job.expect_exits();
    calls::witness(world, &job.calls.lock());
}

/// Returns the job and the ID of the calling server. Returns `None` if the run is over or the caller is not a server.
fn here(job: &Weak<Job>) -> Option<(Arc<Job>, ServerId)> {
    job.upgrade().zip(names::server(&Node::current().name()))
}

impl Job {
    fn start(self: &Arc<Job>) {
        let servers = 1 + self.plan.workers;
        self.volume.add_temporary_folder();
        (0..servers).for_each(|n| self.volume.share_with(&ServerId(n).to_string()));
        let [before, after, sending, booting] = [(); 4].map(|()| Arc::downgrade(self));
        self.volume.before_operations(move |operation| {
            let Some((job, server)) = here(&before) else { return };
            job.files.lock().begins(server, operation);
            job.offer(server, Moment::File(operation.action));
            // A worker may rightly check whether an output exists already.
            let is_output = || operation.path.to_string_lossy().contains("mr-out-");
            if operation.action == Action::Open
                && job
                    .volume
                    .peek(operation.path)
                    .is_err_and(|error| error.kind() == ErrorKind::NotFound)
                && !is_output()
            {
                job.files.lock().misses(server, operation.path);
            }
        });
        self.volume.after_operations(move |operation| {
            here(&after).inspect(|(job, server)| job.after_operation(*server, operation));
        });
        harness::await_late_requests(self.world.network(), 1.0);
        self.world.network().intercept(move |message| {
            let sender = here(&sending).filter(|_| message.kind == MessageKind::Request);
            let Some((job, worker)) = sender else { return Decision::Default };
            job.files.lock().sends_request(worker);
            job.journal
                .iter()
                .for_each(|journal| journal.end(worker, &format!("sends {}", message.method)));
            if job.offer(worker, Moment::Request) {
                Decision::Late(LONGEST)
            } else {
                Decision::Default
            }
        });
        let boot = move |env: Env| -> Arc<dyn Running> {
            let job = booting.upgrade().expect("servers start during the job");
            Arc::new(if env.me == COORDINATOR { job.coordinator() } else { job.worker(env) })
        };
        if self.plan.has_pauses {
            self.pause_threads();
        }
        let group = self.world.start_group("", servers, boot);
        self.group.get_or_init(|| group);
    }

    fn coordinator(self: Arc<Job>) -> Service {
        let files = self.plan.inputs.iter().map(|(name, _)| name.clone()).collect();
        let coordinator = Guarded::of_node(|| Coordinator::new(files, self.plan.reduces));
        let service = coordinator.enter().service();
        thread::spawn(move || {
            while !coordinator.enter().done() {
                time::sleep(POLL);
            }
            self.expect_output("`done` returned true", COORDINATOR);
            self.done_at.get_or_init(sim::elapsed);
            // Give the running workers time to clean up their files, and only then resume the stalled workers.
            time::sleep(LINGER / 2);
            self.release(|_, until| !matches!(until, Until::Time(_)));
            time::sleep(LINGER / 2);
            node::exit()
        });
        service
    }

    fn worker(self: Arc<Job>, Env { me, peers, .. }: Env) -> Service {
        thread::spawn(move || {
            time::sleep(Duration::from_millis(5)); // wait for the worker to be connected
            let app: Arc<dyn App> = Arc::new(Watched(Arc::downgrade(&self)));
            let work = AssertUnwindSafe(|| as_solution(|| mr::worker(&peers[COORDINATOR.0], &app)));
            let result = panic::catch_unwind(work).unwrap_or_else(|payload| {
                // Once the job is done, a worker may exit by panicking, for example by unwrapping a failed call to a
                // coordinator that is gone. MIT's skeleton does the same with `log.Fatal`.
                let is_its_own = payload.is::<String>() || payload.is::<&str>();
                if is_its_own && self.is_done() { Ok(()) } else { panic::resume_unwind(payload) }
            });
            // When the tester crashes a worker, the worker's RPCs fail first, so `mr::worker` may still return. That
            // does not count as an exit.
            if !self.faults.lock().down.contains(&me) {
                self.before_exit(me, result);
            }
            node::exit()
        });
        Service::new()
    }

    pub(crate) fn group(&self) -> &Group {
        self.group.get().expect("workers wait until the group has started")
    }

    pub(crate) fn is_done(&self) -> bool {
        self.done_at.get().is_some()
    }

    pub(crate) fn last_call(&self, worker: ServerId) -> Option<Call> {
        self.calls.lock().iter().rfind(|call| call.worker == worker).cloned()
    }

    /// Records and checks a call to `map` or `reduce`, then sleeps to simulate the time that the call takes.
    ///
    /// `misfit` describes what is wrong with the arguments, if anything.
    fn call(
        self: &Arc<Job>,
        worker: ServerId,
        phase: Phase,
        argument: &str,
        misfit: Option<Misfit>,
    ) {
        let (task, millis, shares) = if phase == Phase::Map {
            (argument.to_owned(), &self.plan.map_ms, 1)
        } else {
            let reduce = partition(argument, self.plan.reduces);
            (output_name(reduce), &self.plan.reduce_ms, self.expected.lines[reduce].len().max(1))
        };
        let length =
            Duration::from_millis(self.rng.lock().random_range(millis.clone()) / shares as u64);
        let call = Call {
            worker,
            phase,
            argument: argument.to_owned(),
            task,
            misfit,
            began: sim::elapsed(),
            length,
        };
        self.journal.iter().for_each(|journal| journal.call(&call));

        let is_first =
            self.last_call(worker).is_none_or(|last| last.task != call.task || last.repeats(&call));
        if is_first && self.overtakes(&call) {
            self.impatient.lock().insert(call.task.clone());
        }
        let earlier = self.calls.lock().iter().rfind(|other| other.repeats(&call)).cloned();
        if let Some(earlier) = &earlier {
            let hit = self.faults.lock().hit.clone();
            if hit.contains(&earlier.worker) {
                self.world.witness(TASK_IS_TAKEN_OVER);
            } else if !hit.contains(&worker) {
                let failure = calls::repeated(earlier, &call);
                if !self.impatient.lock().contains(&call.task) {
                    failure.raise();
                }
                self.world
                    .report_violation(LONG_TIMEOUT, failure)
                    .unwrap_or_else(|failure| failure.raise());
            }
        }
        self.calls.lock().push(call.clone());
        let active_at = (*self.active_at.lock()).max(call.began + length);
        *self.active_at.lock() = active_at;
        if is_first {
            let number = self.begun.lock().iter().filter(|begun| **begun == phase).count();
            self.begun.lock().push(phase);
            self.arm(&call, number);
        }
        self.offer(worker, Moment::Call);
        time::sleep(length);
    }

    /// Returns `true` if `call` appears to repeat a running task because of a timeout. That is, another attempt at the
    /// task is still running, and the first attempt began at least `SHORTEST_TIMEOUT` ago.
    fn overtakes(&self, call: &Call) -> bool {
        let calls = self.calls.lock();
        let mut same = calls.iter().filter(|other| other.task == call.task);
        same.clone().next().is_some_and(|first| first.began + SHORTEST_TIMEOUT <= call.began)
            && same.any(|other| call.began <= other.began + other.length + POLL)
    }

    fn after_operation(&self, server: ServerId, operation: Operation<'_>) {
        if let Some(journal) = &self.journal {
            let path = operation.to.unwrap_or(operation.path);
            let output = (0..self.plan.reduces).map(output_name).find(|name| path.ends_with(name));
            journal.operation(server, operation, output);
        }
        if matches!(operation.action, Action::Open | Action::Read | Action::Sync) {
            return;
        }
        self.files.lock().has_changed(server, operation);
        if self.is_done() {
            let event = format!("{server} {operation}");
            self.expect_output(&event, server);
        }
    }
}

/// Wraps the job's MapReduce application, so that the tester sees every call to `map` and `reduce`.
struct Watched(Weak<Job>);

impl App for Watched {
    fn map(&self, file: &str, contents: &str) -> Vec<(String, String)> {
        let Some((job, worker)) = here(&self.0) else { return Vec::new() };
        let is_input = job.plan.inputs.iter().any(|input| input.0 == file && input.1 == contents);
        let misfit = || Misfit::Foreign("no input has this name and these contents".to_owned());
        job.call(worker, Phase::Map, file, (!is_input).then(misfit));
        job.plan.app.map(file, contents)
    }

    fn reduce(&self, key: &str, values: &[String]) -> String {
        let Some((job, worker)) = here(&self.0) else { return String::new() };
        job.call(worker, Phase::Reduce, key, job.expected.misfit(key, values));
        job.plan.app.reduce(key, values)
    }
}
