//! The interface through which the tester creates and calls the code under test.

use std::sync::Arc;

use kvapi::KvClerk;
use labrpc::{ClientEnd, Dialer, Service};
use labtester::system::{KvServer, System};
use labworld::Env;
use shardapi::{Config, GroupId};

/// The constructors for a solution's components. Each is called on the node where the component
/// will run.
#[derive(Debug, Clone, Copy)]
pub struct Solution {
    /// The Raft implementation that the groups use. The timeline also starts instances of it to decode the servers'
    /// disks.
    pub raft: System,
    /// Starts one server of a group. The last argument is the size limit for its Raft state.
    pub server: fn(Env, GroupId, Option<usize>) -> Arc<dyn KvServer>,
    /// Creates a controller, given a clerk for the configuration store.
    pub controller: fn(Dialer, Arc<dyn KvClerk>) -> Arc<dyn Controller>,
    /// Creates a clerk for the sharded service, along with a controller that only this clerk uses. The last argument is
    /// a clerk for the configuration store.
    pub clerk: fn(Dialer, Arc<dyn KvClerk>) -> Arc<dyn KvClerk>,
    /// Starts a Lab 2 server, to act as the single-server configuration store.
    pub single_store: fn() -> Service,
    /// Creates a Lab 2 clerk for the single-server store.
    pub single_store_clerk: fn(ClientEnd) -> Arc<dyn KvClerk>,
    /// Starts one server of the replicated store (part 4D). The last argument is the size limit for its Raft state.
    pub replicated_store: fn(Env, Option<usize>) -> Arc<dyn KvServer>,
    /// Creates a part 4D clerk for the replicated store.
    pub replicated_store_clerk: fn(Vec<ClientEnd>) -> Arc<dyn KvClerk>,
}

/// The tester's interface to the student's controller. It has the same methods as the lab's `Controller`.
pub trait Controller: Send + Sync {
    /// Stores the first configuration.
    fn init_config(&self, first: &Config);
    /// Returns the current configuration.
    fn query(&self) -> Config;
    /// Moves shards to their owners in `new`, and publishes that configuration.
    fn change_config_to(&self, new: &Config);
    /// Completes a change that another controller has begun.
    fn recover(&self);
}
