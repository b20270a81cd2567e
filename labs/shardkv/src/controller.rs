//! The controller, which takes the service from one configuration to the next.
//!
//! ```text
//!  record `next` ──▶ for each shard that moves: freeze, install, delete ──▶ publish as `current`
//! ```
//!
//! It may fail between any two steps, and others may run at the same time. There is no lock. The
//! versioned put of `next` picks one configuration for each number, before any shard moves. From
//! then on all controllers take the same steps, and groups carry out each step only once.

use std::{fmt, sync::Arc, thread::sleep};

use kvapi::{KvClerk, PutError, Version};
use labrpc::{Dialer, Rpc};
use rsm::SubmitError;
use shardapi::{Config, GroupId, Move};
use tracing::debug;

use crate::{
    group::{Groups, RETRY_PAUSE},
    message::{DeleteArgs, FreezeArgs, InstallArgs},
};

/// The key of the configuration that clerks use. All its moves are complete.
const CURRENT: &str = "current";

/// The key of the latest configuration that was decided. Its number is that of [`CURRENT`], or one
/// more during a change. Absent before the first change.
const NEXT: &str = "next";

/// Reads and changes the configuration. It is a library, not a server: all that it must remember is
/// in the configuration store, so a new controller can take the place of one that has failed.
pub struct Controller {
    store: Arc<dyn KvClerk>,
    groups: Groups,
}

/// A configuration in the store, with the version of its key.
struct Stored {
    config: Config,
    version: Version,
}

/// Another controller has completed the change that this one was working on.
struct Superseded;

impl Controller {
    /// Creates a controller, which calls groups through `dialer`. Sends nothing.
    pub fn new(dialer: Dialer, store: Arc<dyn KvClerk>) -> Controller {
        Controller { store, groups: Groups::new(dialer) }
    }

    /// Stores the first configuration. Call it once, before any other method of any controller.
    pub fn init_config(&self, first: &Config) {
        // Nobody else writes yet, so even `Maybe` means that this put took effect.
        let _ = self.store.put(CURRENT, &first.encode(), Version::ABSENT);
    }

    /// Returns the current configuration.
    ///
    /// # Panics
    ///
    /// Panics if [`init_config`](Self::init_config) has not been called.
    pub fn query(&self) -> Config {
        self.current().config
    }

    /// Moves the shards to their owners in `new`, and then makes it the current configuration.
    /// Blocks for as long as a group that it needs is down.
    ///
    /// `new` has the number after that of a configuration that [`query`](Self::query) returned. If
    /// another controller was first to take that number, this has no effect.
    pub fn change_config_to(&self, new: &Config) {
        let current = self.current();
        if new.num == current.config.num.next() && self.record(new) {
            self.complete(&current, new);
        }
    }

    /// Completes a change that was recorded and not published, if there is one. Call it when a
    /// controller starts. The controller that began the change may still be running.
    pub fn recover(&self) {
        let current = self.current();
        if let Some(next) = self.read(NEXT)
            && next.config.num == current.config.num.next()
        {
            debug!(target: "kv", "takes over the change to {}", next.config.num);
            self.complete(&current, &next.config);
        }
    }

    /// Tries to make `new` the one configuration with its number, and returns whether it is.
    fn record(&self, new: &Config) -> bool {
        let version = match self.read(NEXT) {
            Some(next) if next.config.num >= new.num => return next.config == *new,
            Some(previous) => previous.version,
            None => Version::ABSENT,
        };
        match self.store.put(NEXT, &new.encode(), version) {
            Ok(()) => true,
            Err(PutError::WrongVersion | PutError::NoKey) => false,
            // Either this put won or another one did. Only the stored value can tell.
            Err(PutError::Maybe) => self.read(NEXT).is_some_and(|next| next.config == *new),
        }
    }

    /// Carries out a recorded change, from its beginning: nobody knows how far others have got.
    fn complete(&self, current: &Stored, new: &Config) {
        for step in current.config.moves_to(new) {
            if let Err(Superseded) = self.move_shard(step, &current.config, new) {
                debug!(target: "kv", "another controller has published {}", new.num);
                return;
            }
        }
        // The version keeps a slow controller from overwriting a later configuration. If the put
        // fails, another controller has published the same one.
        let _ = self.store.put(CURRENT, &new.encode(), current.version);
    }

    fn move_shard(&self, step: Move, old: &Config, new: &Config) -> Result<(), Superseded> {
        let Move { shard, from, to } = step;
        let num = new.num;
        debug!(target: "kv", "moves {shard} from {from} to {to} for {num}");

        let frozen = self.call(old, from, &FreezeArgs { shard, num }, new)?;
        // Without keys, the old owner has seen the delete, which is the last step.
        let Some(data) = frozen else { return Ok(()) };
        self.call(new, to, &InstallArgs { shard, num, data }, new)?;
        // Only now: until the install, the old owner has the only copy.
        self.call(old, from, &DeleteArgs { shard, num }, new)
    }

    /// Sends one step of the change to `goal` to a group of `config`, until it is executed.
    fn call<T>(
        &self,
        config: &Config,
        group: GroupId,
        request: &impl Rpc<Reply = Result<T, SubmitError>>,
        goal: &Config,
    ) -> Result<T, Superseded> {
        loop {
            if let Some(answer) = self.groups.call(config, group, request) {
                return Ok(answer.output);
            }
            // Once the change is published, the group may leave and never answer again.
            if self.query().num >= goal.num {
                return Err(Superseded);
            }
            sleep(RETRY_PAUSE);
        }
    }

    fn current(&self) -> Stored {
        self.read(CURRENT).expect("init_config has stored the first configuration")
    }

    fn read(&self, key: &str) -> Option<Stored> {
        let entry = self.store.get(key)?;
        let config = Config::decode(&entry.value).expect("only controllers write to the store");
        Some(Stored { config, version: entry.version })
    }
}

impl fmt::Debug for Controller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Controller").finish_non_exhaustive()
    }
}
