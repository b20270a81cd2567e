//! Calls that bypass the simulated network, for the harness only. Submissions cannot use this module.

use std::sync::{Arc, Weak};

use labrt::node::Node;

use crate::{ClientEnd, Network, NoReply, Service};

/// A way to reach one server, such as TCP.
pub trait Transport: Send + Sync {
    /// Sends an encoded request, and blocks until the encoded reply arrives.
    ///
    /// # Errors
    ///
    /// [`NoReply`] if no reply will arrive. The handler may still have run.
    fn call(&self, method: &str, request: &[u8]) -> Result<Vec<u8>, NoReply>;
}

/// Creates a client end with which the current node calls `server` through `transport`.
pub fn client_end(server: &str, transport: Arc<dyn Transport>) -> ClientEnd {
    let end = Network::new().client_end(&Node::current(), server);
    ClientEnd { network: Weak::new(), transport: Some(transport), ..end }
}

/// Runs the handler of an encoded request in the current task, and returns the encoded reply.
///
/// # Errors
///
/// Returns a message if the service has no such method, or cannot decode the request.
pub fn dispatch(service: &Service, method: &str, request: &[u8]) -> Result<Vec<u8>, String> {
    (service.method(method)?.handle)(request, false).map(|reply| reply.bytes)
}
