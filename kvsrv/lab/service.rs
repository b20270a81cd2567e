//! The server under test, and its clients.

use std::sync::Arc;
use std::time::Duration;

use kvcheck::{Clients, KvClient};
use kvsrv::{Clerk, KvServer};
use labrun::Test;
use labworld::{Client, Env, Group, Running, World};

/// The limit for an operation, and for a lock that is free while a client waits for it. It is
/// enough for a clerk that pauses for a second after each lost message.
pub(crate) const PATIENCE: Duration = Duration::from_secs(30);

/// Creates a test of this lab.
#[track_caller]
pub(crate) const fn lab(part: &'static str, title: &'static str) -> Test {
    Test::new(part, title).solution(&["kvsrv"]).time_limit(Duration::from_mins(10))
}

struct Adapter(KvServer);

impl Running for Adapter {
    fn service(&self) -> labrpc::Service {
        self.0.service()
    }
}

/// The server `S0`, and the history of its clients.
#[derive(Clone)]
pub(crate) struct Service {
    pub(crate) server: Group,
    pub(crate) clients: Clients,
}

impl Service {
    pub(crate) fn start(world: &World) -> Service {
        let boot = |_: Env| Arc::new(Adapter(KvServer::new())) as Arc<dyn Running>;
        world.set_patience(PATIENCE);
        world.set_deadline_hint(
            "that the clerk resends after a call without a reply, and that every handler returns",
        );
        Service { server: world.start_group("", 1, boot), clients: Clients::of_one_server(world) }
    }

    /// Creates a client with a clerk of its own.
    pub(crate) fn client(&self) -> KvClient {
        self.clients.client(new_clerk)
    }
}

pub(crate) fn new_clerk(client: &Client) -> Clerk {
    Clerk::new(client.end("S0"))
}
