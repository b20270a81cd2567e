//! Records a run for its timeline: messages, faults, saves, and anything that a scenario or a kit adds.
//!
//! Recording must not affect the run. It sets no timers, spawns no tasks, and acquires labrt locks only within
//! [`labrt::sim::observe`].

mod calls;
mod tape;
mod window;

use std::sync::Arc;

use labrecord::model::{self, Run};
use parking_lot::Mutex;

pub use self::tape::{Checking, Tape};
use self::window::Window;

/// A callback that adds data to the recording after the run ends.
type Addition = Box<dyn FnOnce(&mut Run) + Send>;

/// The recording of one run.
pub struct Recording {
    /// The scenario's own events. If the run has an unnamed group of servers, that group's events are here too.
    main: Tape,
    groups: Mutex<Vec<Tape>>,
    /// The named group whose servers broke a rule, if any.
    blamed: Mutex<Option<String>>,
    additions: Mutex<Vec<Addition>>,
    pub(crate) last_additions: Mutex<Vec<Addition>>,
}

impl Recording {
    /// Creates a recording that starts in full only after `steps` steps. Messages and frequent server events, such as
    /// saves, are omitted until then.
    #[doc(hidden)]
    pub fn after(steps: u64) -> Recording {
        Recording {
            main: Tape::new("", Arc::new(Window::after(steps))),
            groups: Mutex::default(),
            blamed: Mutex::default(),
            additions: Mutex::default(),
            last_additions: Mutex::default(),
        }
    }

    /// Limits the number of events at time `at`, when a loop that never waits ends the run.
    #[doc(hidden)]
    pub fn bound(&self, at: model::Micros) {
        self.main.window().bound(at);
    }

    /// Returns `true` if the recording has stopped at its [bound](Self::bound).
    #[doc(hidden)]
    pub fn is_full(&self) -> bool {
        self.main.window().is_full()
    }

    /// Returns the tape (event list) on which the scenario's own events are recorded.
    pub fn main(&self) -> &Tape {
        &self.main
    }

    /// Returns the scenario's tape, followed by the tape of each named group.
    pub fn tapes(&self) -> Vec<Tape> {
        let mut tapes = vec![self.main.clone()];
        tapes.extend_from_slice(&self.groups.lock());
        tapes
    }

    /// Returns the named group's tape, or the scenario's tape if there is no such group.
    pub fn tape_of(&self, group: &str) -> Tape {
        let groups = self.groups.lock();
        groups.iter().find(|tape| tape.group() == group).unwrap_or(&self.main).clone()
    }

    pub(crate) fn add_group(&self, name: &str, servers: usize) -> Tape {
        let mut tape = self.main.clone();
        if !name.is_empty() {
            tape = Tape::new(name, Arc::clone(self.main.window()));
            self.groups.lock().push(tape.clone());
        }
        tape.set_servers(servers);
        tape
    }

    pub(crate) fn blame(&self, group: &str) {
        self.blamed.lock().get_or_insert_with(|| group.to_owned());
    }

    pub(crate) fn after_all(&self, add: impl FnOnce(&mut Run) + Send + 'static) {
        self.additions.lock().push(Box::new(add));
    }

    /// Assembles the recording after the run has ended.
    ///
    /// `complete` is called once for the scenario itself and once for each named group, before any other callback adds
    /// data. Its arguments are the group's name (empty for the scenario) and the group's recording.
    ///
    /// After `complete` returns, a named group's recording keeps the verdict only if that group was blamed for the
    /// failure.
    pub fn finish(&self, complete: impl Fn(&str, &mut Run)) -> Run {
        let mut whole = self.main.finish(|run| complete("", run));
        let blamed = self.blamed.lock().take();
        let groups = std::mem::take(&mut *self.groups.lock());
        for tape in groups {
            let name = tape.group().to_owned();
            let run = tape.finish(|run| {
                complete(&name, run);
                run.verdict.take_if(|_| blamed.as_ref() != Some(&name));
            });
            whole.groups.push(model::Group { name, run });
        }
        let additions =
            [&self.additions, &self.last_additions].map(|all| std::mem::take(&mut *all.lock()));
        for add in additions.into_iter().flatten() {
            add(&mut whole);
        }
        // If there are named groups, a client's RPCs are recorded on their tapes, so the client may be missing from the
        // top-level list of peers.
        for operation in &whole.operations {
            if !whole.groups.is_empty() && !whole.peers.contains(&operation.client) {
                whole.peers.push(operation.client.clone());
            }
        }
        whole
    }
}
