//! Adds log output from the solution and the tester to a recording.

use std::sync::Arc;

use lablog::lines::{self, Line, Listener};
use labrecord::model::EventKind;
use labrt::node::Node;
use labrt::place::is_in_crates;
use labrt::{sim, thread};
use labworld::names;
use labworld::recording::Recording;
use labworld::topic::{CLIENT, FAULT, STALL, START, TEST};
use tracing::{Event, Metadata};

/// Records the log lines of one run. It must be the default subscriber on the thread that executes the run.
pub(super) struct Scribe {
    pub(super) recording: Arc<Recording>,
    /// The solution's crates, if their lines must not even be evaluated.
    pub(super) muted: Option<&'static [&'static str]>,
}

impl Listener for Scribe {
    fn wants(&self, metadata: &Metadata<'_>) -> bool {
        match self.muted {
            None => true,
            Some([]) => is_from_harness(metadata),
            Some(solution) => !metadata.file().is_some_and(|file| is_in_crates(file, solution)),
        }
    }

    fn hear(&self, event: &Event<'_>) {
        if !sim::active() {
            return; // skip lines that a server logs only because the harness is inspecting it
        }
        let metadata = event.metadata();
        let topic = lines::topic(event);
        // Until recording begins, keep only faults and the test's own messages.
        if !self.recording.main().is_recording() && ![FAULT, TEST].contains(&topic) {
            return;
        }
        let node = Node::current().name();
        let (group, name) = names::split(&node);
        let server = names::server(name);
        // Use the module path to decide whether the tester logged this line. The topic is not enough, because a server
        // may use the tester's topics. The node is not enough either, because harness crates also log on server nodes.
        let is_harness = is_from_harness(metadata);
        let is_testers = is_harness || (server.is_none() && !names::is_client(name));

        let text = Line::of(event);
        let task = thread::current().name().map(str::to_owned);
        match topic {
            TEST if is_testers => {
                self.recording.main().add_of_task(None, task, EventKind::Test(text));
            }
            // A fault can explain the behaviour of any group, so record it for all of them.
            FAULT if is_testers => {
                for tape in self.recording.tapes() {
                    tape.add_of_task(None, task.clone(), EventKind::Fault(text.clone()));
                }
            }
            // Skip the harness's lines on these topics, because the recording has separate event kinds for them.
            START | CLIENT | STALL | "apply" if is_harness => {}
            _ => {
                let line = EventKind::Log { topic: topic.to_owned(), text };
                self.recording.tape_of(group).add_of_task(server, task, line);
            }
        }
    }
}

fn is_from_harness(metadata: &Metadata<'_>) -> bool {
    metadata.module_path().is_some_and(|path| path.starts_with("lab"))
}
