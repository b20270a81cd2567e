use std::{any::type_name, fmt, sync::Arc, sync::Weak, time::Duration};

use labrt::{node::Node, oneshot};
use serde::{Serialize, de::DeserializeOwned};

use crate::{
    calls::Answer,
    content,
    delivery::{Body, Message, Shared},
    harness::Transport,
    state::Route,
};

/// A request type, with the type of its reply.
pub trait Rpc: Serialize + DeserializeOwned + Send + 'static {
    /// The name of the method, such as `Raft.RequestVote`, by which a server finds the handler.
    const METHOD: &'static str;
    /// The type that the handler returns.
    type Reply: Serialize + DeserializeOwned + Send + 'static;
}

/// The error returned by a call that will never get a reply.
///
/// A lost request and a lost reply look the same, as in a real network. The server may have executed the
/// request, may still do so, or may never do so.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("no reply; the request may or may not have been executed")]
pub struct NoReply;

/// A handle with which one server calls another.
///
/// It is cheap to clone, and any number of calls may be in progress. It belongs to one incarnation of the
/// calling node: once that is dead, every call returns [`NoReply`].
#[derive(Clone)]
pub struct ClientEnd {
    /// Weak, because the handlers of a network own client ends of the same network.
    pub(crate) network: Weak<Shared>,
    pub(crate) owner: Node,
    pub(crate) route: Arc<Route>,
    /// Carries the calls of an end that has no network.
    pub(crate) transport: Option<Arc<dyn Transport>>,
}

impl ClientEnd {
    /// Sends a request, and blocks until the reply arrives or the network reports that there is none.
    ///
    /// A call takes about a millisecond without faults, and may take seconds with them. So do not hold a
    /// lock across a call, and call several servers from separate tasks. A call has no timeout: if the
    /// handler never returns, the caller waits until the server is gone or unreachable.
    ///
    /// # Errors
    ///
    /// Returns [`NoReply`] if a message was lost, the link is down, or the server is gone. The handler may
    /// still have run.
    ///
    /// # Panics
    ///
    /// Panics if the server has no handler for [`Rpc::METHOD`], or if the two sides disagree on its types.
    /// These are programming errors, so retrying cannot help.
    #[track_caller]
    pub fn call<R: Rpc>(&self, request: &R) -> Result<R::Reply, NoReply> {
        let bytes = labgob::to_bytes(request);
        let refusal = match self.exchange(R::METHOD, bytes, &|| content::show(request))? {
            Ok(reply) => match labgob::from_bytes(&reply) {
                Ok(reply) => return Ok(reply),
                Err(error) => {
                    format!("cannot read the reply as a {}: {error}", type_name::<R::Reply>())
                }
            },
            Err(refusal) => refusal,
        };
        self.panic_with(R::METHOD, type_name::<R>(), &refusal)
    }

    /// Sends an encoded request. `content` returns its contents as text, if observers want them. Returns the encoded
    /// reply, or the reason why the server could not handle the request.
    #[track_caller]
    fn exchange(
        &self,
        method: &'static str,
        bytes: Vec<u8>,
        content: &dyn Fn() -> Arc<str>,
    ) -> Result<Result<Vec<u8>, String>, NoReply> {
        let Some(network) = self.network.upgrade() else {
            if let Some(transport) = &self.transport {
                return transport.call(method, &bytes).map(Ok);
            }
            // The test has dropped its network. Sleep, so that a caller that retries does not spin.
            labrt::time::sleep(Duration::from_millis(100));
            return Err(NoReply);
        };
        match self.send(network, method, bytes, content).wait() {
            Some(Answer::Reply(bytes)) => Ok(Ok(bytes)),
            Some(Answer::Refused(refusal)) => Ok(Err(refusal)),
            Some(Answer::NoReply) | None => Err(NoReply),
        }
    }

    #[inline(never)] // keeps the frame of a waiting caller small, and so cheap to unwind
    fn send(
        &self,
        network: Arc<Shared>,
        method: &'static str,
        bytes: Vec<u8>,
        content: &dyn Fn() -> Arc<str>,
    ) -> oneshot::Receiver<Answer> {
        let (sender, receiver) = oneshot::channel();
        let content = network.watch.shows_contents().then(content);
        let message = Message {
            network,
            route: self.route.clone(),
            method,
            number: 0,
            on_link: 0,
            call: None,
            is_second_copy: false,
            body: Body { bytes, content },
        };
        Box::new(message).send_request(sender, self.owner.is_alive());
        receiver
    }

    #[track_caller]
    fn panic_with(&self, method: &str, request: &str, refusal: &str) -> ! {
        let Route { caller, server, .. } = &*self.route;
        panic!("{caller} called {method} of {server} with a {request}, but {refusal}");
    }
}

impl fmt::Debug for ClientEnd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ClientEnd({} -> {})", self.route.caller, self.route.server)
    }
}
