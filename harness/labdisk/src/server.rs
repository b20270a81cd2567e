//! The argument and the result of a server's start function, which are the same in a simulation and in a real process.

use std::any::Any;
use std::sync::Arc;

use labrpc::{ClientEnd, Service};
use labrt::node::Node;

use crate::{Persister, ServerId};

/// The environment passed to a server each time it starts.
pub struct Env {
    /// The server's id within its group.
    pub me: ServerId,
    /// The node that this incarnation runs on. Each restart creates a new node.
    pub node: Node,
    /// Handles for calling every server in the group, including this one.
    pub peers: Vec<ClientEnd>,
    /// The server's disk, which holds whatever was saved before the last crash.
    pub persister: Arc<Persister>,
}

/// One incarnation of a server, which lasts from a start to the next crash.
pub trait Running: Any + Send + Sync {
    /// Returns the server's RPC handlers.
    fn service(&self) -> Service;

    /// Called just before a crash. The server is stopped afterwards, regardless of what this method
    /// does.
    fn kill(&self) {}
}

/// A `Service` can be used as a server directly, if the test accesses the server only over the network.
impl Running for Service {
    fn service(&self) -> Service {
        self.clone()
    }
}
