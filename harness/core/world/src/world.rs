//! What all servers and clients of a run share.

use std::any::Any;
use std::sync::Arc;

use labrecord::model::Run;
use labrpc::{Conditions, Network};
use labrt::time::{self, Duration};
use labrt::{rand, sim};
use parking_lot::Mutex;

use crate::choices::{Choices, Verb};
use crate::client::Clients;
use crate::group::{Group, Monitor, Observers, Program};
use crate::measures::Measures;
use crate::note::Note;
use crate::premise::Premise;
use crate::recording::{Checking, Recording, Tape};
use crate::report::Failure;
use crate::{fault, topic};

/// The network of the tests that are called unreliable. As in the Go tests, one message in ten is lost, and
/// requests take up to 26 ms. In addition, one request in twenty arrives a second time, and one in fifty
/// arrives after its caller has given up, both up to 5 s later. Real networks do that, so receivers must tolerate it.
pub const UNRELIABLE: Conditions =
    Conditions::unreliable().with_duplicates(0.05).with_late_requests(0.02);

/// The servers and clients of one run, and the network between them. Clones are handles to the same world.
#[derive(Clone)]
pub struct World {
    pub(crate) shared: Arc<Shared>,
}

pub(crate) struct Shared {
    network: Network,
    weather: Mutex<Weather>,
    measures: Arc<Measures>,
    choices: Arc<Choices>,
    recording: Option<Arc<Recording>>,
    pub(crate) observers: Arc<Observers>,
    /// The names of all servers, in all groups.
    pub(crate) servers: Mutex<Vec<String>>,
    pub(crate) clients: Clients,
    endings: Mutex<Vec<Box<dyn FnOnce() + Send>>>,
    singletons: Mutex<Vec<Arc<dyn Any + Send + Sync>>>,
}

/// What happens to messages on the whole network.
struct Weather {
    /// The conditions in force, without long delays.
    conditions: Conditions,
    /// `false` while the story wants messages to be lost or late, even if that fault is left out.
    is_reliable: bool,
    has_long_delays: bool,
}

impl World {
    /// Creates a world without servers, whose network is reliable. Must be called in a run.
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
            observers: Arc::default(),
            servers: Mutex::default(),
            clients: Clients::new(),
            endings: Mutex::default(),
            singletons: Mutex::default(),
        };
        World { shared: Arc::new(shared) }
    }

    /// Plays a story, and then does what [`at_end`](Self::at_end) has asked for.
    pub fn play(&self, story: impl FnOnce(&World)) {
        /// Drops the callbacks even if the story fails. They own the world, which would never be freed.
        struct Cleanup<'a>(&'a Shared);

        impl Drop for Cleanup<'_> {
            fn drop(&mut self) {
                let endings = std::mem::take(&mut *self.0.endings.lock());
                drop(endings);
                self.0.clients.forget_checks();
            }
        }

        let _cleanup = Cleanup(&self.shared);
        story(self);
        let endings = std::mem::take(&mut *self.shared.endings.lock());
        for ending in endings {
            ending();
        }
    }

    /// Calls `ending` when the story has come to its end without a failure, after those that were added earlier.
    pub fn at_end(&self, ending: impl FnOnce() + Send + 'static) {
        self.shared.endings.lock().push(Box::new(ending));
    }

    /// Starts and connects a group of servers. They are called `S0`, `S1`, ... if `name` is empty, and otherwise
    /// `NAME.S0`, ... In a world with several groups, each needs a name.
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

    /// Returns what decides which faults and commands happen.
    pub fn choices(&self) -> &Arc<Choices> {
        &self.shared.choices
    }

    /// Returns the counters of the run.
    pub fn measures(&self) -> &Arc<Measures> {
        &self.shared.measures
    }

    /// Counts an occurrence of a situation, for the record of the run.
    pub fn count(&self, situation: &str) {
        self.shared.measures.count(situation, 1);
    }

    /// Lets virtual time pass. Shrinking may shorten that, if the broken rule holds in [every run](Failure::always).
    pub fn sleep(&self, length: Duration) {
        time::sleep(self.choices().wait(length));
    }

    /// Returns whether time is virtual. On the wall clock, long waits take too long.
    pub fn time_is_free(&self) -> bool {
        sim::active()
    }

    /// Returns a random number generator that depends on the seed and this name.
    pub fn dice(&self, name: &str) -> rand::Rng {
        rand::stream(&format!("test/{name}")).rng()
    }

    /// Returns this world's only value of a type. The first call creates it.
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

/// The conditions of the network.
impl World {
    /// Changes the conditions of the network.
    pub fn set_conditions(&self, conditions: Conditions) {
        let before = self.shared.weather.lock().conditions;
        self.begin_with(conditions);
        let now = self.shared.weather.lock().conditions;
        if now != before {
            tracing::info!(target: topic::FAULT, "the network now {}", fault::describe(&now));
        }
    }

    /// Like [`set_conditions`](Self::set_conditions), for those with which a run begins: no change is logged.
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

    /// Returns `false` while messages may be lost or late on the whole network.
    pub fn is_reliable(&self) -> bool {
        self.shared.weather.lock().is_reliable
    }

    /// Sets whether calls over a dead link take seconds to fail. This exposes servers that call their peers one after
    /// the other.
    pub fn set_long_delays(&self, has_long_delays: bool) {
        self.shared.weather.lock().has_long_delays = has_long_delays;
        self.apply_conditions();
    }

    fn apply_conditions(&self) {
        let conditions = self.shared.weather.lock().conditions;
        self.network().set_conditions(self.in_effect(conditions));
    }

    /// Returns what these conditions amount to in this world.
    pub(crate) fn in_effect(&self, conditions: Conditions) -> Conditions {
        let has_long_delays = self.shared.weather.lock().has_long_delays;
        fault::that_work(if has_long_delays { conditions.with_long_delays() } else { conditions })
    }
}

/// What a story expects.
impl World {
    /// Returns whether all faults of the story really happened. If not, a run is being repeated without some of
    /// them, and the story must not expect what only they cause.
    pub fn all_faults_applied(&self) -> bool {
        self.choices().all_faults_applied()
    }

    /// Ends the run with a failure that presupposes all faults so far. Does nothing if shrinking has left one out.
    pub fn fail_given_the_faults(&self, failure: Failure) {
        if self.all_faults_applied() {
            failure.raise()
        }
    }

    /// Records that a premise has happened. This is not a step of the run.
    pub fn witness(&self, premise: Premise) {
        self.measures().witness(premise);
    }

    /// Reports that the test has not checked its claim, unless something that it relies on has happened.
    #[deprecated = "declare a `Premise` with `worth`, and call `witness`"]
    pub fn note_premise(&self, happened: bool, what: &str) {
        if !happened && self.all_faults_applied() {
            self.not_checked(&format!("what happens if {what}: it did not occur"));
        }
    }

    /// Reports that a check could not be made. `what` names it, and says why.
    pub fn not_checked(&self, what: &str) {
        self.measures().note(Note::NotChecked(what.to_owned()));
    }
}

/// The timeline. Only the repetition of a run is recorded, so none of this may be a step of the run.
impl World {
    /// Returns `true` if this run is recorded.
    pub fn is_recorded(&self) -> bool {
        self.shared.recording.is_some()
    }

    /// Shows that the story waits for something, until the result is dropped.
    pub fn check(&self, what: &str) -> Option<Checking> {
        Some(self.shared.recording.as_ref()?.main().check(what))
    }

    /// If this run is recorded, calls `add` after its end, even if it fails, to add what only the story knows.
    pub fn record(&self, add: impl FnOnce(&mut Run) + Send + 'static) {
        if let Some(recording) = &self.shared.recording {
            recording.after_all(add);
        }
    }

    /// Returns the tape for a new group, if this run is recorded.
    pub fn tape(&self, group: &str, servers: usize) -> Option<Tape> {
        let recording = self.shared.recording.as_ref()?;
        if recording.main().has_begun() {
            self.network().show_contents();
        } else {
            let (tape, world) = (recording.main().clone(), Arc::downgrade(&self.shared));
            self.network().observe(move |_| {
                if let Some(world) = tape.has_begun().then(|| world.upgrade()).flatten() {
                    world.network.show_contents();
                }
            });
        }
        Some(recording.add_group(group, servers))
    }

    pub(crate) fn blame(&self, group: &str) {
        if let Some(recording) = &self.shared.recording {
            recording.blame(group);
        }
    }
}
