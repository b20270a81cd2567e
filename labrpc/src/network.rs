//! The test's handle to the network: registering servers, injecting faults and observing traffic.

use std::{fmt, sync::Arc};

use labrt::node::Node;

use crate::{
    Bandwidth, ClientEnd, Conditions, Decision, Dialer, MessageId, NetEvent, Outgoing, Service,
    delivery::{Shared, report_aborted},
    state::Server,
};

/// A simulated network: named servers, links between them, and messages in flight.
///
/// Every pair of names is connected by one link in each direction, and all links start out up. You can use a name
/// before a server is registered under it.
///
/// A `Network` is a handle: clones refer to the same network, which lives until the last clone is dropped. Client
/// ends do not keep it alive.
///
/// ```
/// # labrt::sim::run(labrt::sim::Config::with_seed(1), || {
/// use labrpc::{Conditions, Network};
///
/// let network = Network::new();
/// network.set_conditions(Conditions::unreliable());
/// // S0's messages, replies included, no longer reach S1; S1's still reach S0.
/// network.set_link("S0", "S1", false);
/// # }).result.unwrap();
/// ```
#[derive(Clone, Default)]
pub struct Network {
    pub(crate) shared: Arc<Shared>,
}

impl Network {
    /// Creates a [reliable](Conditions::reliable) network with no servers and all links up.
    #[track_caller]
    pub fn new() -> Network {
        labrt::harness_only!("Network::new");
        Network::default()
    }

    /// Creates a client end with which the node `from` can call the server `to`. The server need not be registered yet.
    ///
    /// All client ends between the same pair of names use the same links.
    ///
    /// # Panics
    ///
    /// Panics if called outside [`labrt::sim::run`].
    pub fn client_end(&self, from: &Node, to: &str) -> ClientEnd {
        self.dialer(from).end(to)
    }

    /// Creates a [`Dialer`] that lets the node `from` call any server by name.
    pub fn dialer(&self, from: &Node) -> Dialer {
        Dialer { network: Arc::downgrade(&self.shared), owner: from.clone() }
    }

    /// Registers `service` under the name of `node`. The handlers run as tasks on that node.
    ///
    /// This replaces any service already registered under the name. Pending calls that have reached the old service
    /// fail with [`NoReply`](crate::NoReply) within 100 ms.
    pub fn serve(&self, node: &Node, service: Service) {
        self.replace(&node.name(), Some(Server { node: node.clone(), service }));
    }

    /// Unregisters the server called `name`.
    ///
    /// Pending calls that have reached the server fail with [`NoReply`](crate::NoReply) within 100 ms. Handlers
    /// that are already running continue until the node is killed.
    pub fn remove(&self, name: &str) {
        self.replace(name, None);
    }

    fn replace(&self, name: &str, server: Option<Server>) {
        let mut state = self.shared.state.lock();
        let id = state.id(name);
        let earlier = state.replace_server(id, server.map(Arc::new));
        let aborted = state.calls.abort(|route| route.to == id);
        drop(state);
        // Drop the old server after unlocking, because its handlers may own values whose destructors call labrt.
        drop(earlier);
        report_aborted(&self.shared, aborted);
    }

    /// Sets whether the link from `from` to `to` is up. The other direction is a separate link.
    ///
    /// A request is delivered only if its link is up at two moments: when the request is sent, and when it arrives.
    ///
    /// A reply needs the return link to stay up from the request's arrival until the reply's arrival. If that link goes
    /// down even briefly, the reply is lost, and the caller gets [`NoReply`](crate::NoReply) within 100 ms. The
    /// exception is a delayed reply ([`Conditions::late_reply`]), which always arrives.
    ///
    /// # Panics
    ///
    /// Panics if called outside [`labrt::sim::run`].
    pub fn set_link(&self, from: &str, to: &str, up: bool) {
        let mut state = self.shared.state.lock();
        let (id, link) = state.link_between(from, to);
        let goes_down = std::mem::replace(&mut link.up, up) && !up;
        if !goes_down {
            return;
        }
        let aborted = state.calls.abort(|route| route.reply_link == id);
        drop(state);
        report_aborted(&self.shared, aborted);
    }

    /// Sets the network-wide conditions for messages sent from now on. Links configured with
    /// [`set_link_conditions`](Self::set_link_conditions) are not affected.
    pub fn set_conditions(&self, conditions: Conditions) {
        self.shared.state.lock().conditions = conditions;
    }

    /// Overrides the conditions on the link from `from` to `to`, for messages sent from now on. Pass `None` to
    /// return to the network-wide conditions.
    ///
    /// # Panics
    ///
    /// Panics if called outside [`labrt::sim::run`].
    pub fn set_link_conditions(&self, from: &str, to: &str, conditions: Option<Conditions>) {
        self.shared.state.lock().link_between(from, to).1.conditions = conditions;
    }

    /// Sets the bandwidth of each link, in each direction. This also applies to messages that are being transmitted.
    /// Links configured with [`set_link_bandwidth`](Self::set_link_bandwidth) are not affected.
    pub fn set_bandwidth(&self, bandwidth: Bandwidth) {
        self.shared.state.lock().bandwidth = bandwidth;
        self.update_pipes();
    }

    /// Overrides the bandwidth of the link from `from` to `to`. Pass `None` to return to the network-wide bandwidth.
    ///
    /// # Panics
    ///
    /// Panics if called outside [`labrt::sim::run`].
    pub fn set_link_bandwidth(&self, from: &str, to: &str, bandwidth: Option<Bandwidth>) {
        self.shared.state.lock().link_between(from, to).1.bandwidth = bandwidth;
        self.update_pipes();
    }

    fn update_pipes(&self) {
        let pipes = self.shared.state.lock().pipes();
        for (pipe, bandwidth) in pipes {
            pipe.set_bandwidth(bandwidth);
        }
    }

    /// Enables or disables in-order delivery of subsequent requests and one-way messages on each link.
    ///
    /// With ordering enabled, these messages can still be lost, but are never duplicated, and a late message delays
    /// the ones behind it. The handler for a [one-way message](ClientEnd::send) returns before the next handler
    /// starts. Handlers for calls still run concurrently, and replies can arrive in any order.
    pub fn keep_order(&self, keeps_order: bool) {
        self.shared.state.lock().keeps_order = keeps_order;
    }

    /// Restricts random faults to the given messages.
    ///
    /// Use this to replay a run with some of its faults removed. The given messages suffer the same faults as in the
    /// original run, and normal latency is unchanged. Other messages are never duplicated or delivered late. They are
    /// lost only if the network conditions make loss certain.
    pub fn keep_faults(&self, messages: impl IntoIterator<Item = MessageId>) {
        self.shared.state.lock().faulty = Some(messages.into_iter().collect());
    }

    /// Calls `interceptor` before each message is sent. The [`Decision`] it returns overrides the random faults.
    ///
    /// The interceptor is called even if the destination is unreachable. It runs in the sending task: the caller's
    /// for a request, and the handler's for a reply. Like an [observer](Self::observe), it must not block.
    ///
    /// # Panics
    ///
    /// Panics if the network already has an interceptor.
    pub fn intercept(
        &self,
        interceptor: impl Fn(&Outgoing<'_>) -> Decision + Send + Sync + 'static,
    ) {
        let is_set = self.shared.interceptor.set(Box::new(interceptor));
        assert!(is_set.is_ok(), "the network already has an interceptor");
    }

    /// Returns the number of requests that the server `name` has received across all of its incarnations, including
    /// duplicates.
    pub fn requests_served(&self, name: &str) -> u64 {
        self.shared.state.lock().served(name)
    }

    /// Returns the statistics of this network so far.
    pub fn stats(&self) -> Stats {
        self.shared.state.lock().stats
    }

    /// Adds an observer that is called for every subsequent [`NetEvent`]. Existing observers stay registered.
    ///
    /// The observer runs wherever the event occurs, possibly outside any task, so it must not block. It should not
    /// own a handle to this network, because the reference cycle would keep the network from being dropped.
    ///
    /// On labrt's real engine, which uses OS threads and the wall clock, several threads may call the observer at once.
    /// Events from different RPCs may then be reported out of order. The events of a single RPC stay in order, unless
    /// it is cut off because its server disappears or its reply link goes down.
    pub fn observe(&self, observer: impl Fn(&NetEvent<'_>) + Send + Sync + 'static) {
        self.shared.watch.observe(Box::new(observer));
    }

    /// Adds the contents of messages to events, as text ([`NetEvent::content`]). This takes a few
    /// microseconds per message, and does not change the run.
    pub fn show_contents(&self) {
        self.shared.watch.show_contents();
    }
}

impl fmt::Debug for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Network({:?})", self.stats())
    }
}

/// Traffic counters for a [`Network`](crate::Network), accumulated since it was created.
///
/// Each request counts towards at most one of `requests_lost`, `late_requests`, `replies`, `replies_lost`,
/// `no_path` and `cut_off`. These requests count towards none of the six:
///
/// - One-way messages.
/// - Requests that are still in flight or being handled.
/// - Late requests that arrived after the server was gone.
///
/// The second copy of a duplicated request counts only towards `duplicates`. `replies` includes `late_replies`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Stats {
    /// Requests sent.
    pub requests: u64,
    /// Bytes of all requests sent and all replies delivered.
    pub bytes: u64,
    /// Replies that reached their callers.
    pub replies: u64,
    /// Requests lost at random.
    pub requests_lost: u64,
    /// Replies lost at random.
    pub replies_lost: u64,
    /// Delayed replies that reached their callers.
    pub late_replies: u64,
    /// Requests delivered a second time.
    pub duplicates: u64,
    /// Requests delivered after the caller had stopped waiting.
    pub late_requests: u64,
    /// Requests and replies that could not be delivered, because the link was down or no live server was registered
    /// under the destination name.
    pub no_path: u64,
    /// Calls that were interrupted because the server disappeared or the reply link went down.
    pub cut_off: u64,
}
