//! The state that all servers and clients in a run share: the network, random streams, counters and recording.

use std::any::Any;
use std::mem::DropGuard;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, OnceLock, Weak};

use labdisk::Persister;
use labdisk::harness::Disk as _;
use labrecord::Exclusion;
use labrecord::model::Run;
use labrpc::{Conditions, Network};
use labrt::time::{self, Duration};
use labrt::{rand, sim};
use parking_lot::Mutex;

use crate::choices::{Choices, Verb};
use crate::client::Clients;
use crate::fields::Sampler;
use crate::group::{Group, Monitor, Observers, Program};
use crate::measures::Measures;
use crate::note::Note;
use crate::premise::Premise;
use crate::recording::{Checking, Recording, Tape};
use crate::report::Failure;
use crate::{fault, topic};

/// The network conditions used by the "unreliable" tests.
///
/// As in the Go tests, 10% of messages are lost and requests take up to 26 ms. In addition, 5% of requests are
/// delivered twice, and 2% arrive after the caller has given up. Duplicates and late requests are delayed by up to 5 s.
/// Real networks do this too, so receivers must tolerate it.
pub const UNRELIABLE: Conditions =
    Conditions::unreliable().with_duplicates(0.05).with_late_requests(0.02);

/// The servers, clients and network of one run.
///
/// The test runner creates a new world for each run and passes it to the scenario. A new world has
/// no servers or clients, and a reliable network. Add servers with
/// [`start_group`](Self::start_group) and clients with [`client`](Self::client). Take random
/// numbers from [`rng`](Self::rng), so that the seed reproduces the run. Clones refer to the same
/// world.
///
/// ```ignore
/// let servers = world.start_group("", 3, program);
/// world.set_conditions(UNRELIABLE);
/// servers.crash(ServerId(0)); // suspends client deadlines
/// world.sleep(Duration::from_secs(1));
/// servers.restart(ServerId(0));
/// servers.connect(ServerId(0));
/// world.settle(); // client deadlines apply again
/// ```
#[derive(Clone)]
pub struct World {
    pub(crate) shared: Arc<Shared>,
}

pub(crate) struct Shared {
    network: Network,
    weather: Mutex<Weather>,
    measures: Arc<Measures>,
    choices: Arc<Choices>,
    pub(crate) recording: Option<Arc<Recording>>,
    sampler: OnceLock<Arc<Sampler>>,
    pub(crate) observers: Arc<Observers>,
    /// The names of all servers, in all groups.
    pub(crate) servers: Mutex<Vec<String>>,
    /// The disks of all servers, including those of earlier incarnations.
    disks: Mutex<Vec<Weak<Persister>>>,
    pub(crate) clients: Clients,
    /// See [`World::crash_strictly_at_saves`].
    pub(crate) is_strict_at_saves: AtomicBool,
    endings: Mutex<Vec<Box<dyn FnOnce() + Send>>>,
    singletons: Mutex<Vec<Arc<dyn Any + Send + Sync>>>,
}

impl Shared {
    fn note_exclusions(&self) {
        let Shared { measures, disks, .. } = self;
        let disks: Vec<_> = disks.lock().iter().filter_map(Weak::upgrade).collect();
        if !disks.is_empty() && disks.iter().all(|disk| disk.snapshots() == 0) {
            measures.exclude(Exclusion::NoSnapshot);
        }
        if measures.lives.load(Relaxed) <= measures.servers.load(Relaxed) as u64 {
            measures.exclude(Exclusion::NoRestart);
        }
    }
}

/// The network-wide conditions.
struct Weather {
    /// The current conditions, before `has_long_delays` is applied to them.
    conditions: Conditions,
    /// `false` if the scenario's latest request was for conditions that allow lost or late messages. Shrinking may omit
    /// that request and leave the network reliable, but this field is still `false` then.
    is_reliable: bool,
    has_long_delays: bool,
}

impl World {
    /// Creates a world with no servers and a reliable network. Must be called inside a run.
    pub fn new(
        measures: Arc<Measures>,
        choices: Arc<Choices>,
        recording: Option<Arc<Recording>>,
    ) -> World {
        let network = Network::new();
        if let Some(messages) = &choices.kept.messages {
            network.keep_faults(messages.iter().cloned());
        }
        if choices.record {
            let choices = Arc::clone(&choices);
            network.observe(move |event| choices.message(event));
        }
        let counters = Arc::clone(&measures);
        network.observe(move |event| counters.count_message(event));

        let weather = Weather {
            conditions: Conditions::reliable(),
            is_reliable: true,
            has_long_delays: false,
        };
        let shared = Shared {
            network,
            weather: Mutex::new(weather),
            measures,
            choices,
            recording,
            sampler: OnceLock::new(),
            observers: Arc::default(),
            servers: Mutex::default(),
            disks: Mutex::default(),
            clients: Clients::default(),
            is_strict_at_saves: AtomicBool::new(false),
            endings: Mutex::default(),
            singletons: Mutex::default(),
        };
        World { shared: Arc::new(shared) }
    }

    /// Runs a scenario, followed by the callbacks registered with [`at_end`](Self::at_end).
    pub fn play(&self, scenario: impl FnOnce(&World)) {
        // A guard that drops the world's callbacks, even if the scenario fails. The callbacks hold references to the
        // world, so keeping them would leak it through a reference cycle.
        let _cleanup = DropGuard::new(&self.shared, |shared| {
            shared.note_exclusions();
            let endings = std::mem::take(&mut *shared.endings.lock());
            drop(endings);
            shared.clients.forget_checks();
        });
        scenario(self);
        let endings = std::mem::take(&mut *self.shared.endings.lock());
        for ending in endings {
            ending();
        }
    }

    /// Notes that the test's own scenario has passed, which the record of a later failure then says.
    #[doc(hidden)]
    pub fn begin_ending(&self) {
        self.measures().exclude(Exclusion::InEnding);
    }

    /// Registers a callback that runs if the scenario finishes without a failure. Callbacks run in
    /// registration order.
    pub fn at_end(&self, ending: impl FnOnce() + Send + 'static) {
        self.shared.endings.lock().push(Box::new(ending));
    }

    /// Starts a group of servers and connects them to each other.
    ///
    /// The servers are named `S0`, `S1`, ... if `name` is empty, and `NAME.S0`, `NAME.S1`, ...
    /// otherwise. If a world has several groups, each needs a unique name.
    ///
    /// `program` is usually a closure, which must spell out its argument and return types:
    ///
    /// ```
    /// # use {labrpc::Service, labworld::{Env, Running, World}, std::sync::Arc};
    /// # fn scenario(world: &World) {
    /// let boot = |env: Env| -> Arc<dyn Running> { Arc::new(Service::new()) };
    /// let backups = world.start_group("backups", 3, boot);
    /// # }
    /// ```
    pub fn start_group(&self, name: &str, servers: usize, program: impl Program) -> Group {
        let tape = self.tape(name, servers);
        let monitor: Arc<dyn Monitor> = match &tape {
            Some(tape) => Arc::new(tape.clone()),
            None => Arc::new(()),
        };
        let group = Group::new(self, name, servers, Box::new(program), monitor);
        if let Some(tape) = tape {
            tape.watch(&group);
        }
        group.start();
        let ended = group.clone();
        self.at_end(move || ended.leave_network());
        group
    }

    /// Returns the network that links servers and clients.
    pub fn network(&self) -> &Network {
        &self.shared.network
    }

    /// Returns the [`Choices`] that decide which faults and commands this run includes.
    pub fn choices(&self) -> &Arc<Choices> {
        &self.shared.choices
    }

    /// Returns the run's counters.
    pub fn measures(&self) -> &Arc<Measures> {
        &self.shared.measures
    }

    /// Increments the counter named `situation`, which is saved in the run's record.
    pub fn count(&self, situation: &str) {
        self.shared.measures.count(situation, 1);
    }

    /// Sleeps in virtual time. Shrinking may shorten the sleep if the failure is marked with
    /// [`Failure::always`].
    pub fn sleep(&self, length: Duration) {
        time::sleep(self.choices().wait(length));
    }

    /// Returns `true` if time is virtual. Use this to avoid long waits when running on the wall
    /// clock.
    pub fn time_is_free(&self) -> bool {
        sim::active()
    }

    /// Returns a random number generator derived from the run's seed and `name`.
    pub fn rng(&self, name: &str) -> rand::Rng {
        rand::stream(&format!("test/{name}")).rng()
    }

    /// Returns this world's shared instance of `T`, calling `create` on first use.
    pub fn singleton<T: Any + Send + Sync>(&self, create: impl FnOnce() -> Arc<T>) -> Arc<T> {
        let downcast = |value: &Arc<dyn Any + Send + Sync>| Arc::clone(value).downcast().ok();
        let known = self.shared.singletons.lock().iter().find_map(downcast);
        known.unwrap_or_else(|| {
            let value = create();
            self.shared.singletons.lock().push(value.clone());
            value
        })
    }
}

/// # Network conditions
impl World {
    /// Sets the conditions, such as message loss and delay, for the whole network.
    pub fn set_conditions(&self, conditions: Conditions) {
        let before = self.shared.weather.lock().conditions;
        self.begin_with(conditions);
        let now = self.shared.weather.lock().conditions;
        if now != before {
            tracing::info!(target: topic::FAULT, "the network now {}", fault::describe(&now));
        }
    }

    /// Makes every late message and duplicate that is still in flight arrive `delay` from now.
    ///
    /// To deliver a stale message at a chosen moment, delay it for a long time, and call this when
    /// the moment comes. A duplicate never overtakes the original.
    pub fn deliver_early(&self, delay: Duration) {
        labrpc::harness::deliver_early(self.network(), |_| Some(delay));
    }

    /// Sets the initial network conditions. Unlike [`set_conditions`](Self::set_conditions), this
    /// does not log a change.
    pub fn begin_with(&self, conditions: Conditions) {
        let is_reliable = conditions == Conditions::reliable();
        let happens =
            is_reliable || self.choices().fault(Verb::Conditions, || "of the network".to_owned());
        {
            let mut weather = self.shared.weather.lock();
            weather.is_reliable = is_reliable;
            weather.conditions = if happens { conditions } else { Conditions::reliable() };
        }
        self.apply_conditions();
    }

    /// Returns `false` while the network-wide conditions allow lost or late messages.
    pub fn is_reliable(&self) -> bool {
        self.shared.weather.lock().is_reliable
    }

    /// Sets whether calls over a disconnected link take seconds to fail. This exposes servers that
    /// call their peers sequentially.
    pub fn set_long_delays(&self, has_long_delays: bool) {
        self.shared.weather.lock().has_long_delays = has_long_delays;
        self.apply_conditions();
    }

    fn apply_conditions(&self) {
        let conditions = self.shared.weather.lock().conditions;
        self.network().set_conditions(self.in_effect(conditions));
    }

    /// Returns these conditions adjusted for the world's long-delay setting and for any disabled faults.
    pub(crate) fn in_effect(&self, conditions: Conditions) -> Conditions {
        let has_long_delays = self.shared.weather.lock().has_long_delays;
        fault::that_work(if has_long_delays { conditions.with_long_delays() } else { conditions })
    }
}

/// # Expectations
impl World {
    /// Returns `true` if every fault that the scenario has requested was injected.
    ///
    /// Shrinking omits some faults. When this returns `false`, the scenario must not expect
    /// outcomes that depend on them.
    pub fn all_faults_applied(&self) -> bool {
        self.choices().all_faults_applied()
    }

    /// Fails the run, unless shrinking has omitted a fault. Use this for checks that are valid only
    /// if every fault so far was injected.
    pub fn fail_given_the_faults(&self, failure: Failure) {
        if self.all_faults_applied() {
            failure.raise()
        }
    }

    /// Records that a coverage condition was met. This does not affect scheduling.
    pub fn witness(&self, premise: Premise) {
        self.measures().witness(premise);
    }

    /// Calls [`witness`](Self::witness) if `has_happened` is `true`.
    #[doc(hidden)]
    pub fn witness_if(&self, has_happened: bool, premise: Premise) {
        if has_happened {
            self.witness(premise);
        }
    }

    /// Reports that a check was skipped. `what` should name the check and give the reason.
    pub fn not_checked(&self, what: &str) {
        self.measures().note(Note::NotChecked(what.to_owned()));
    }
}

/// # Timeline recording
///
/// A timeline is recorded by rerunning a seed. The rerun must match the original run, so recording
/// must not affect scheduling.
impl World {
    /// Returns `true` if this run is recorded.
    pub fn is_recorded(&self) -> bool {
        self.shared.recording.is_some()
    }

    /// Shows in the timeline that the scenario is waiting for `what`, until the returned guard is
    /// dropped.
    pub fn check(&self, what: &str) -> Option<Checking> {
        Some(self.shared.recording.as_ref()?.main().check(what))
    }

    /// Registers a callback that adds scenario-specific data to the timeline. It runs after a
    /// recorded run ends, even if the run fails.
    pub fn record(&self, add: impl FnOnce(&mut Run) + Send + 'static) {
        if let Some(recording) = &self.shared.recording {
            recording.after_all(add);
        }
    }

    /// Like [`record`](Self::record), but `add` runs after all of that method's callbacks, and sees their data.
    #[doc(hidden)]
    pub fn record_last(&self, add: impl FnOnce(&mut Run) + Send + 'static) {
        if let Some(recording) = &self.shared.recording {
            recording.last_additions.lock().push(Box::new(add));
        }
    }

    /// Returns the event recorder for a new group, or `None` if this run is not being recorded.
    pub fn tape(&self, group: &str, servers: usize) -> Option<Tape> {
        let recording = self.shared.recording.as_ref()?;
        labrpc::harness::record_contents(self.network(), recording.main().is_recording());
        // Rendering the messages of a loop that never waits would exhaust its time limit.
        let (tape, world) = (recording.main().clone(), Arc::downgrade(&self.shared));
        self.network().observe(move |_| {
            if let Some(world) = world.upgrade() {
                labrpc::harness::record_contents(&world.network, tape.is_recording());
            }
        });
        Some(recording.add_group(group, servers))
    }

    /// Makes `sampler` read the fields of the servers that start from now on.
    #[doc(hidden)]
    pub fn sample_with(&self, sampler: &Arc<Sampler>) {
        labrt::debugger::attach(self.shared.sampler.get_or_init(|| Arc::clone(sampler)).clone());
    }

    /// Returns the sampler, if this is the replay in which the servers' fields are read.
    #[doc(hidden)]
    pub fn sampler(&self) -> Option<&Sampler> {
        self.shared.sampler.get().map(Arc::as_ref)
    }

    pub(crate) fn add_disk(&self, disk: Persister) -> Arc<Persister> {
        let disk = Arc::new(disk);
        self.shared.disks.lock().push(Arc::downgrade(&disk));
        disk
    }

    pub(crate) fn blame(&self, group: &str) {
        if let Some(recording) = &self.shared.recording {
            recording.blame(group);
        }
    }
}
