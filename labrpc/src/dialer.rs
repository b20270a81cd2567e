//! Creates client ends by name, for clients that do not know their servers in advance.

use std::fmt;
use std::sync::{Arc, Weak};

use labrt::node::Node;

use crate::{ClientEnd, delivery::Shared, end::Link, state::State};

/// Creates [`ClientEnd`]s by server name, for clients that discover servers at run time.
///
/// A dialer is cheap to clone. Like a client end, it belongs to one incarnation of the calling node.
///
/// ```
/// # labrt::sim::run(labrt::sim::Config::with_seed(1), || {
/// # let network = labrpc::Network::new();
/// let dialer = network.dialer(&labrt::node::Node::new("C0"));
/// let ends = ["G1.S0", "G1.S1", "G1.S2"].map(|server| dialer.end(server));
/// assert_eq!(format!("{:?}", ends[2]), "ClientEnd(C0 -> G1.S2)");
/// # }).result.unwrap();
/// ```
#[derive(Clone)]
pub struct Dialer {
    /// The network to call through. The reference is weak to avoid a cycle: the network owns its handlers, and they may
    /// own dialers.
    pub(crate) network: Weak<Shared>,
    pub(crate) owner: Node,
}

impl Dialer {
    /// Returns a client end for the server with this name. Sends nothing, and does not block.
    ///
    /// The server need not exist: calls return [`NoReply`](crate::NoReply) until it does.
    pub fn end(&self, server: &str) -> ClientEnd {
        let caller = self.owner.name();
        let route = match self.network.upgrade() {
            Some(network) => network.state.lock().route(&caller, server),
            // The test has dropped its network. Create a dummy route, which only holds the caller and server names.
            None => State::default().route(&caller, server),
        };
        let (network, owner) = (self.network.clone(), self.owner.clone());
        ClientEnd(Link { network, owner, route, transport: None, contact: Arc::default() })
    }
}

impl fmt::Debug for Dialer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Dialer({})", self.owner.name())
    }
}
