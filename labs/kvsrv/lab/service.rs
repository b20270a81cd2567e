//! Starts the server under test, and creates its clients.

use std::sync::Arc;
use std::time::Duration;

use kvcheck::{Clients, GuardedClerk, History, KvClient, Operation, Output, describe};
use kvsrv::{Clerk, KvServer, PutError};
use labrt::guard::Guarded;
use labrun::Test;
use labworld::{Client, Env, Failure, Group, Running, World};

use crate::premises;

/// How long an operation may take, and how long a waiting client may take to acquire a free lock. This is long enough
/// even if the clerk sleeps for a second after each lost message.
pub(crate) const PATIENCE: Duration = Duration::from_secs(30);

/// Creates a test with the settings that all Lab 2 tests share.
#[track_caller]
pub(crate) const fn lab(part: &'static str, title: &'static str) -> Test {
    Test::new(part, title).solution(&["kvsrv"]).guarded().time_limit(Duration::from_mins(10))
}

struct Adapter(Guarded<KvServer>);

impl Running for Adapter {
    fn service(&self) -> labrpc::Service {
        self.0.enter().service()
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
        let boot = |_: Env| Arc::new(Adapter(Guarded::of_node(KvServer::new))) as Arc<dyn Running>;
        world.set_patience(PATIENCE);
        let server = world.start_group("", 1, boot);
        let clients = Clients::of_one_server(world);

        let (at_end, ended) = (clients.clone(), world.clone());
        world.at_end(move || {
            let history = at_end.history();
            expect_answers_from_the_server(&history);
            premises::witness_history(&ended, &history);
        });
        Service { server, clients }
    }

    /// Creates a client with a new clerk.
    pub(crate) fn client(&self) -> KvClient {
        self.clients.client(new_clerk)
    }
}

/// Checks that no clerk returned a result without getting a reply from the server. The exception is `WrongVersion`,
/// which a clerk may return by itself if it knows that the put's version is out of date.
fn expect_answers_from_the_server(history: &History) {
    let is_made_up = |operation: &&Operation| {
        operation.output().is_some_and(|answer| {
            answer.traffic.replies == 0 && answer.output != Output::Put(Err(PutError::WrongVersion))
        })
    };
    if let Some(operation) = history.operations().iter().find(is_made_up) {
        Failure::safety("a clerk answered without asking the server")
            .expected(
                "a clerk returns the server's answer, since other clerks may have changed the key",
            )
            .observed(describe(operation))
            .hint("that the keys are in the server, and that every get and put sends a request")
            .always()
            .raise();
    }
}

pub(crate) fn new_clerk(client: &Client) -> GuardedClerk<Clerk> {
    GuardedClerk::new(|| Clerk::new(client.end("S0")))
}
