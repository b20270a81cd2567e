//! Records a run for its timeline: messages, faults, saves, and whatever a story or a kit adds.
//!
//! Recording does not affect the run: it sets no timer, starts no task, and acquires locks of labrt only within
//! [`labrt::sim::observe`].

mod calls;
mod tape;

use labrecord::model::{self, Run};
use parking_lot::Mutex;

pub use self::tape::{Checking, Tape};

/// Something to add to a run after its end.
type Addition = Box<dyn FnOnce(&mut Run) + Send>;

/// The recording of one run.
pub struct Recording {
    /// What the story does, and what happens in a group without a name.
    main: Tape,
    groups: Mutex<Vec<Tape>>,
    /// The group whose servers have broken a rule, if it has a name.
    blamed: Mutex<Option<String>>,
    additions: Mutex<Vec<Addition>>,
}

impl Default for Recording {
    fn default() -> Recording {
        Recording::after(0)
    }
}

impl Recording {
    /// Creates a recording that leaves out the messages and the work of servers during these first steps.
    #[doc(hidden)]
    pub fn after(steps: u64) -> Recording {
        Recording {
            main: Tape::new("", steps),
            groups: Mutex::default(),
            blamed: Mutex::default(),
            additions: Mutex::default(),
        }
    }

    /// Returns the tape of the story.
    pub fn main(&self) -> &Tape {
        &self.main
    }

    /// Returns the tape of the story, and those of all groups.
    pub fn tapes(&self) -> Vec<Tape> {
        let mut tapes = vec![self.main.clone()];
        tapes.extend_from_slice(&self.groups.lock());
        tapes
    }

    /// Returns the tape of the group with this name, or else that of the story.
    pub fn tape_of(&self, group: &str) -> Tape {
        let groups = self.groups.lock();
        groups.iter().find(|tape| tape.group() == group).unwrap_or(&self.main).clone()
    }

    pub(crate) fn add_group(&self, name: &str, servers: usize) -> Tape {
        let tape = if name.is_empty() {
            self.main.clone()
        } else {
            Tape::new(name, self.main.first_step())
        };
        tape.set_servers(servers);
        if !name.is_empty() {
            self.groups.lock().push(tape.clone());
        }
        tape
    }

    pub(crate) fn blame(&self, group: &str) {
        self.blamed.lock().get_or_insert_with(|| group.to_owned());
    }

    pub(crate) fn after_all(&self, add: impl FnOnce(&mut Run) + Send + 'static) {
        self.additions.lock().push(Box::new(add));
    }

    /// Returns the run, after its end. `complete` gets the name and the run of each group, and those of the story,
    /// before anything else is added to them. Of the groups, only one that is blamed keeps a verdict.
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
        let additions = std::mem::take(&mut *self.additions.lock());
        for add in additions {
            add(&mut whole);
        }
        // With several groups, the calls of clients are in the groups' runs.
        for operation in &whole.operations {
            if !whole.groups.is_empty() && !whole.peers.contains(&operation.client) {
                whole.peers.push(operation.client.clone());
            }
        }
        whole
    }
}
