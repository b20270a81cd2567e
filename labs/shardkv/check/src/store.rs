//! Wraps the clerk through which a controller accesses the configuration store. The wrapper lets the tester record the
//! clerk's calls, block them, and replace a put's result with `Maybe`.

use std::sync::Arc;

use kvapi::{KvClerk, PutError, Version, Versioned};
use labrt::rand::Rng;
use labrt::sim;
use labworld::choices::{Choices, Verb};
use parking_lot::Mutex;
use rand::RngExt;

use crate::journal::{Journal, Note};
use crate::picture::clip;
use crate::race::Holds;
use crate::service::Sharded;

/// A store clerk that records its calls. It can also be configured to return `Maybe` for half of its puts. Controllers
/// must cope with that, because any clerk may return `Maybe` after resending a put.
pub(crate) struct WatchedStore {
    store: Arc<dyn KvClerk>,
    controller: String,
    /// The RNG that picks which puts return `Maybe`, or `None` to pass all results through.
    doubts: Option<Mutex<Rng>>,
    choices: Arc<Choices>,
    journal: Arc<Mutex<Journal>>,
    is_recorded: bool,
    holds: Arc<Holds>,
}

impl WatchedStore {
    pub(crate) fn new(
        service: &Sharded,
        controller: String,
        store: Arc<dyn KvClerk>,
    ) -> WatchedStore {
        let Sharded { world, setting, journal, .. } = service;
        let rng = || Mutex::new(world.rng(&format!("doubts of {controller}")));
        WatchedStore {
            store,
            doubts: setting.doubtful_puts.then(rng),
            controller,
            choices: Arc::clone(world.choices()),
            journal: Arc::clone(journal),
            is_recorded: world.is_recorded(),
            holds: Arc::clone(&service.holds),
        }
    }

    fn wait_if_held(&self, is_put: bool) {
        self.holds.pass(&self.controller, is_put, || {
            let journal = self.journal.lock();
            let turn = journal.turn_of(&self.controller, sim::elapsed());
            turn.is_some_and(|turn| journal.has_called_a_group(&self.controller, turn.from))
        });
    }

    fn hides_result(&self, key: &str) -> bool {
        let about = || format!("{}'s put of {key:?} returns Maybe", self.controller);
        self.doubts.as_ref().is_some_and(|rng| !rng.lock().random::<bool>())
            && self.choices.fault(Verb::Doubt, about)
    }

    /// Records a store call that has just returned. Does nothing unless the controller is recovering or changing the
    /// configuration.
    fn record(&self, describe: impl FnOnce(&Journal) -> String) {
        if !self.is_recorded {
            return;
        }
        let mut journal = self.journal.lock();
        let at = sim::elapsed();
        if journal.turn_of(&self.controller, at).is_some_and(|turn| turn.to.is_none()) {
            let text = format!("{}: {}", self.controller, describe(&journal));
            journal.store_calls.push(Note {
                at,
                controller: self.controller.clone(),
                text,
                names_call: true,
            });
        }
    }
}

impl KvClerk for WatchedStore {
    fn get(&self, key: &str) -> Option<Versioned> {
        self.wait_if_held(false);
        let entry = self.store.get(key);
        self.record(|journal| match &entry {
            Some(Versioned { value, version }) => {
                format!("get({key:?}) → ({}, {version})", show(journal, value))
            }
            None => format!("get({key:?}) → None"),
        });
        entry
    }

    fn put(&self, key: &str, value: &str, version: Version) -> Result<(), PutError> {
        self.wait_if_held(true);
        let result = self.store.put(key, value, version);
        let is_hidden =
            matches!(result, Ok(()) | Err(PutError::WrongVersion)) && self.hides_result(key);
        self.record(|journal| {
            let truth = result.map_or_else(|error| format!("{error:?}"), |()| "Ok".to_owned());
            let doubt = if is_hidden { "Maybe, in place of " } else { "" };
            format!("put({key:?}, {}, {version}) → {doubt}{truth}", show(journal, value))
        });
        if is_hidden { Err(PutError::Maybe) } else { result }
    }
}

/// Formats a stored value, replacing each encoded configuration in it with a short name.
fn show(journal: &Journal, value: &str) -> String {
    let mut text = value.to_owned();
    for proposal in &journal.proposals {
        let name = format!("<{} of {}>", proposal.config.num, proposal.by);
        text = text.replace(&proposal.config.encode(), &name);
    }
    if text == value { clip(&format!("{value:?}")) } else { clip(&text) }
}
