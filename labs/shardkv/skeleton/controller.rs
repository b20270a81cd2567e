use std::{fmt, sync::Arc};

use kvapi::KvClerk;
use labrpc::Dialer;
use shardapi::Config;

use crate::group::Groups;

/// Reads and changes the configuration. It is a library, not a server: whatever must outlive a
/// controller belongs in the configuration store, under keys of your choice.
pub struct Controller {
    /// The configuration store, which is empty at first. Only one task at a time may call it.
    store: Arc<dyn KvClerk>,
    groups: Groups,
}

impl Controller {
    /// Creates a controller, which calls groups through `dialer`. Every clerk has one as well, so
    /// this must not change anything.
    pub fn new(dialer: Dialer, store: Arc<dyn KvClerk>) -> Controller {
        Controller { store, groups: Groups::new(dialer) }
    }

    /// Stores the first configuration. It is called once, before any other method of any controller.
    /// [`Config::encode`] turns a configuration into a string.
    pub fn init_config(&self, first: &Config) {
        let _ = (first, &self.store);
        todo!("Part 5A: store the first configuration")
    }

    /// Returns the current configuration.
    pub fn query(&self) -> Config {
        todo!("Part 5A: read the current configuration")
    }

    /// Moves the shards to their owners in `new` ([`Config::moves_to`]), and then makes it the
    /// current configuration. Blocks for as long as a group that it needs is down.
    ///
    /// `new` has the number after that of a configuration that [`query`](Self::query) returned.
    ///
    /// Part 5B: this controller may fail at any moment, so first record what it is about to do.
    ///
    /// Part 5C: if another controller was first to take that number, `new` must have no effect.
    /// If another controller completes this change, this must return, and do no harm.
    pub fn change_config_to(&self, new: &Config) {
        let _ = (new, &self.groups);
        todo!("Part 5A: move the shards, and publish the new configuration")
    }

    /// Completes a change that another controller has begun, if there is one. The tests of 5B and
    /// 5C call it when a controller starts. In 5C, the other controller may still be running.
    pub fn recover(&self) {
        todo!("Part 5B: complete a change that was recorded and not published")
    }
}

impl fmt::Debug for Controller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Controller").finish_non_exhaustive()
    }
}
