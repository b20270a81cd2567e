//! The server's side of an RPC: a table of handlers, each wrapped to decode its request and encode its reply.

use std::{any::type_name, fmt, panic::Location, sync::Arc};

use labrt::guard::Guarded;

use crate::{Rpc, body::Body, delivery::Shared};

/// A server's RPC handlers, one per method.
///
/// A handler takes a request and returns the reply. Each request is handled in a separate task on the
/// server's node, so handlers may block, and several may run at the same time.
///
/// ```
/// use labrpc::{Rpc, Service};
/// use serde::{Deserialize, Serialize};
///
/// #[derive(Serialize, Deserialize)]
/// struct Double(u32);
///
/// impl Rpc for Double {
///     const METHOD: &'static str = "Calculator.Double";
///     type Reply = u32;
/// }
///
/// let service = Service::new().on(|Double(n)| 2 * n);
/// assert_eq!(service.methods().collect::<Vec<_>>(), ["Calculator.Double"]);
/// ```
#[derive(Clone, Default)]
pub struct Service {
    /// The handlers, in order of registration. There are only a few, so a linear search is enough.
    methods: Vec<Method>,
}

#[derive(Clone)]
pub(crate) struct Method {
    /// The method name. The handler's tasks are named after it, and share this string.
    pub(crate) name: Arc<str>,
    /// The line that registered the handler. Reports show it as the spawn location of the handler's tasks.
    pub(crate) at: &'static Location<'static>,
    pub(crate) handle: Arc<Handler>,
}

/// A type-erased handler, which decodes a request, handles it, and encodes the reply for the simulated network,
/// if there is one.
///
/// An error must be phrased to complete a message such as "S1 called METHOD of S2 with a REQUEST, but ...".
pub(crate) type Handler = dyn Fn(&[u8], Option<&Shared>) -> Result<Body, String> + Send + Sync;

impl Service {
    /// Creates a service without handlers.
    pub fn new() -> Service {
        Service::default()
    }

    /// Adds a handler for requests of type `R`.
    ///
    /// In reports, the tasks that run the handler are named after the method, and their spawn location is the line
    /// that called `on`.
    ///
    /// # Panics
    ///
    /// Panics if the service already has a handler for this method.
    #[must_use]
    #[track_caller]
    pub fn on<R: Rpc>(self, handler: impl Fn(R) -> R::Reply + Send + Sync + 'static) -> Service {
        let handle = Guarded::of_caller(move |bytes: &[u8], network: Option<&Shared>| {
            let request = labgob::from_bytes::<R>(bytes).map_err(|error| {
                let expected = type_name::<R>();
                format!("the server's handler takes a {expected} and cannot read it: {error}")
            })?;
            Body::of(&handler(request), network).map_err(|reason| {
                format!("the reply, a {}, cannot be encoded: {reason}", type_name::<R::Reply>())
            })
        });
        let handle =
            move |bytes: &[u8], network: Option<&Shared>| (*handle.enter())(bytes, network);
        let (name, at) = (Arc::from(R::METHOD), Location::caller());
        self.and(Service { methods: vec![Method { name, at, handle: Arc::new(handle) }] })
    }

    /// Merges in the handlers of `other`. For example, this lets a key/value server and its Raft peer share one
    /// name on the network.
    ///
    /// # Panics
    ///
    /// Panics if both services have a handler for the same method.
    #[must_use]
    #[track_caller]
    pub fn and(mut self, other: Service) -> Service {
        for method in other.methods {
            assert!(self.method(&method.name).is_err(), "{} has two handlers", method.name);
            self.methods.push(method);
        }
        self
    }

    /// Returns the names of the methods, in order of registration.
    pub fn methods(&self) -> impl Iterator<Item = &str> {
        self.methods.iter().map(|method| &*method.name)
    }

    /// Returns the method with this name, or an error that lists the methods of the service.
    pub(crate) fn method(&self, name: &str) -> Result<&Method, String> {
        self.methods.iter().find(|method| &*method.name == name).ok_or_else(|| {
            let answered: Vec<_> = self.methods().collect();
            match answered.join(", ") {
                none if none.is_empty() => "the server has no handlers".to_owned(),
                some => format!("the server has handlers only for {some}"),
            }
        })
    }
}

impl fmt::Debug for Service {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.methods()).finish()
    }
}
