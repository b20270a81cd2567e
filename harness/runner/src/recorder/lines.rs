//! Lines that lab code and the tester log, while a run is recorded.

use std::sync::Arc;

use labrt::node::Node;
use labrt::{sim, thread};
use labtester::nemesis::server;
use labtester::topic::{CLIENT, FAULT, START, TEST};
use timeline::model::EventKind;
use tracing::{Event, Metadata};

use super::Tape;
use crate::lines::{Line, Listener};

/// Records the log lines of one run. It must be the default subscriber of the thread that runs it.
pub(super) struct Scribe(pub(super) Arc<Tape>);

impl Listener for Scribe {
    fn wants(&self, _: &Metadata<'_>) -> bool {
        true
    }

    fn hear(&self, event: &Event<'_>) {
        if !sim::active() {
            return; // logged while the harness observes a server, and not by the server's own work
        }
        let metadata = event.metadata();
        let topic = metadata.target();
        let testers = metadata.file().is_some_and(|file| file.starts_with("harness"));
        let text = Line::of(event);
        let (server, what) = match topic {
            TEST if testers => (None, EventKind::Test(text)),
            FAULT if testers => (None, EventKind::Fault(text)),
            // These are recorded as events of their own kind.
            START | CLIENT | "apply" if testers => return,
            _ => {
                let node = Node::current().name();
                (server(&node), EventKind::Log { topic: topic.to_owned(), text })
            }
        };
        let task = thread::current().name().map(str::to_owned);
        self.0.add_of_task(server, task, what);
    }
}
