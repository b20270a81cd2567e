//! The caller's side of an RPC: encoding a request, waiting for the answer, and decoding the reply.

use std::{
    any::type_name, fmt, ops::Deref, panic::Location, sync::Arc, sync::Weak, time::Duration,
};

use labrt::sim::{StallPoints, may_stall};
use labrt::{node::Node, oneshot, time::Instant};
use parking_lot::Mutex;
use serde::{Serialize, de::DeserializeOwned};

use crate::{
    body::Body,
    calls::Answer,
    delivery::{Message, Shared},
    outbox::Outbox,
    state::Route,
};

/// An RPC request type, which specifies the method name and the reply type.
///
/// Implement this trait for the arguments of each RPC. See [`Service`](crate::Service) for an example.
pub trait Rpc: Serialize + DeserializeOwned + Send + 'static {
    /// The method name, such as `Raft.RequestVote`. The server uses it to look up the handler.
    const METHOD: &'static str;
    /// The type that the handler returns.
    type Reply: Serialize + DeserializeOwned + Send + 'static;
}

/// The error returned by a call that will never get a reply.
///
/// As in a real network, the caller cannot tell a lost request from a lost reply. The server may have executed the
/// request already, may execute it later, or may never see it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("no reply; the request may or may not have been executed")]
pub struct NoReply;

/// A handle for sending RPCs to one server.
///
/// A client end is cheap to clone, and supports any number of concurrent calls. It belongs to one incarnation of
/// the calling node: once that incarnation is killed, every call returns [`NoReply`], even if the node restarts.
/// See the [crate documentation](crate) for an example, and for the ways in which a call can fail.
#[derive(Clone)]
pub struct ClientEnd(pub(crate) Link);

/// The state behind a [`ClientEnd`]. This type also provides the method that `end.send(..)` calls.
///
/// `send` is defined here because a solution may add its own `send` to `ClientEnd` through a trait. An inherent method
/// on `ClientEnd` would silently shadow the solution's method, whereas a method behind [`Deref`] is looked up last.
#[derive(Clone)]
pub struct Link {
    /// The network to call through. The reference is weak to avoid a cycle: the network owns its handlers, and they own
    /// client ends.
    pub(crate) network: Weak<Shared>,
    pub(crate) owner: Node,
    pub(crate) route: Arc<Route>,
    /// The transport, such as TCP, that carries calls in place of a simulated network. `None` for a simulated network.
    pub(crate) transport: Option<Arc<Outbox>>,
    pub(crate) contact: Arc<Mutex<Contact>>,
}

/// What the clones of an end know about their server; see [`LastReply`].
#[derive(Default)]
pub(crate) struct Contact {
    last_reply: Option<Instant>,
    has_failed: bool,
}

/// Tells whether a server has been answering, without calling it.
///
/// A service can keep clones of the ends that it gives to a protocol, and so tell a slow network from a partition. No
/// lab needs this.
pub trait LastReply {
    /// Returns when a call through this end or one of its clones last returned a reply, on the caller's clock. Returns
    /// `None` if none has.
    fn last_reply(&self) -> Option<Instant>;

    /// Returns `true` if a call has failed since then. Otherwise a silent server may just be busy.
    fn has_failed_since_last_reply(&self) -> bool;
}

impl LastReply for ClientEnd {
    fn last_reply(&self) -> Option<Instant> {
        self.contact.lock().last_reply
    }

    fn has_failed_since_last_reply(&self) -> bool {
        self.contact.lock().has_failed
    }
}

impl ClientEnd {
    /// Sends a request, and blocks until the reply arrives or the network reports that the call failed.
    ///
    /// A call takes about a millisecond on a reliable network, but can take seconds when there are faults. Do not
    /// hold a lock across a call, and use a separate task for each server you call. There is no timeout: if the
    /// handler never returns, the caller blocks until the server goes down or becomes unreachable.
    ///
    /// # Errors
    ///
    /// Returns [`NoReply`] if a message was lost, the link is down, or the server is gone. The handler may
    /// still have run.
    ///
    /// # Panics
    ///
    /// Panics if the server has no handler for [`Rpc::METHOD`], or if the caller and the server disagree on the
    /// request or reply type. These are programming errors, so retrying would not help.
    #[track_caller]
    pub fn call<R: Rpc>(&self, request: &R) -> Result<R::Reply, NoReply> {
        // Block here rather than in a helper function. When a caller is killed, its stack unwinds from this wait, and
        // each extra stack frame would cost thousands of instructions to unwind.
        let answer = match self.network.upgrade() {
            Some(network) => self.begin(network, request).wait(),
            None => self.call_without_network(R::METHOD, &labgob::to_bytes(request)),
        };
        self.finish::<R>(answer)
    }

    /// Sends a one-way message and returns immediately. The sender is not told whether the message arrives.
    ///
    /// Call this as `end.send(&message)`. If one of your own traits adds a `send` method to `ClientEnd`, your
    /// method takes precedence; write `ClientEnd::send(&end, &message)` to call this function instead.
    ///
    /// # Panics
    ///
    /// The programming errors that make [`call`](Self::call) panic also cause a panic here. That panic happens later,
    /// when the message arrives at the server.
    #[track_caller]
    pub fn send<R: Rpc<Reply = ()>>(this: &ClientEnd, message: &R) {
        this.0.send(message);
    }
}

impl Deref for ClientEnd {
    type Target = Link;

    #[inline]
    fn deref(&self) -> &Link {
        &self.0
    }
}

impl Link {
    /// Sends a one-way message: see [`ClientEnd::send`].
    #[track_caller]
    pub fn send<R: Rpc<Reply = ()>>(&self, message: &R) {
        if let Some(network) = self.network.upgrade() {
            let body = encode(&network, message);
            self.dispatch(network, R::METHOD, body, None);
        } else if let Some(outbox) = self.transport.clone() {
            outbox.send(R::METHOD, labgob::to_bytes(message));
        }
    }

    #[inline(never)]
    #[track_caller]
    fn begin<R: Rpc>(&self, network: Arc<Shared>, request: &R) -> oneshot::Receiver<Answer> {
        let body = encode(&network, request);
        self.request(network, R::METHOD, body)
    }

    #[inline(never)]
    #[track_caller]
    fn finish<R: Rpc>(&self, answer: Option<Answer>) -> Result<R::Reply, NoReply> {
        let refusal = match answer {
            Some(Answer::Reply(bytes)) => match labgob::from_bytes(&bytes) {
                Ok(reply) => {
                    let last_reply = labrt::time::try_now();
                    *self.contact.lock() = Contact { last_reply, has_failed: false };
                    return Ok(reply);
                }
                Err(error) => {
                    format!("cannot read the reply as a {}: {error}", type_name::<R::Reply>())
                }
            },
            Some(Answer::Refused(refusal)) => refusal,
            Some(Answer::NoReply) | None => {
                self.contact.lock().has_failed = true;
                return Err(NoReply);
            }
        };
        self.panic_with(R::METHOD, type_name::<R>(), &refusal)
    }

    #[track_caller]
    fn call_without_network(&self, method: &str, request: &[u8]) -> Option<Answer> {
        let Some(outbox) = &self.transport else {
            // The test has dropped its network. Sleep, so that a caller that retries does not spin.
            labrt::time::sleep(Duration::from_millis(100));
            return None;
        };
        outbox.transport.call(method, request).ok().map(Answer::Reply)
    }

    #[track_caller]
    pub(crate) fn request(
        &self,
        network: Arc<Shared>,
        method: &'static str,
        body: Body,
    ) -> oneshot::Receiver<Answer> {
        let (sender, receiver) = oneshot::channel();
        self.dispatch(network, method, body, Some(sender));
        receiver
    }

    #[inline]
    #[track_caller]
    fn dispatch(
        &self,
        network: Arc<Shared>,
        method: &'static str,
        body: Body,
        answer: Option<oneshot::Sender<Answer>>,
    ) {
        // A call is about to wait, but a one-way message never switches tasks.
        may_stall(if answer.is_some() { StallPoints::BothSides } else { StallPoints::Everywhere });
        let message = Message {
            network,
            route: self.route.clone(),
            method,
            called_at: Location::caller(),
            number: 0,
            on_link: 0,
            call: None,
            is_second_copy: false,
            is_one_way: answer.is_none(),
            turn: None,
            body,
        };
        Box::new(message).send_request(answer, self.owner.is_alive());
    }

    #[track_caller]
    fn panic_with(&self, method: &str, request: &str, refusal: &str) -> ! {
        let Route { caller, server, .. } = &*self.route;
        panic!("{caller} called {method} of {server} with a {request}, but {refusal}");
    }
}

#[track_caller]
fn encode<R: Rpc>(network: &Shared, request: &R) -> Body {
    match Body::of(request, Some(network)) {
        Ok(body) => body,
        Err(reason) => panic!("a value of type {} cannot be encoded: {reason}", type_name::<R>()),
    }
}

impl fmt::Debug for ClientEnd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ClientEnd({} -> {})", self.route.caller, self.route.server)
    }
}
