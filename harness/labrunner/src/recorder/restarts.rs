//! Infers the state that a server recovered after a restart, for solutions that do not implement `Raft::view`. See
//! [`Restart`].

use std::sync::Arc;

use labrpc::{NetEventKind, Network};
use labrt::time::{self, Duration};
use labtester::disk::{self, Disk};
use labtester::system::System;
use labworld::task::poll;
use parking_lot::Mutex;
use raftapi::ServerId;
use timeline::model::{Micros, Restart};

/// How long to wait for an isolated copy of a restarted server to send its first request. An isolated server starts an
/// election within this time.
const PATIENCE: Duration = Duration::from_secs(5);

/// Replays the restart at time `at` by starting an isolated copy of the server from the `saved` disk. Returns the
/// copy's term and first request, or `None` if the copy fails or sends nothing.
pub(super) fn repeat(
    system: System,
    server: ServerId,
    servers: usize,
    at: Micros,
    saved: Disk,
) -> Option<Restart> {
    disk::aside(0, move || {
        let network = Network::new();
        network.show_contents();
        let first = Arc::new(Mutex::new(None));
        let heard = Arc::clone(&first);
        network.observe(move |event| {
            if let (NetEventKind::RequestSent, Some(text)) = (event.kind, event.content) {
                heard.lock().get_or_insert_with(|| (event.method.to_owned(), text.to_owned()));
            }
        });

        let (node, raft, _applies) = disk::start(system, &network, server, servers, saved)?;
        // Wait briefly before asking for the term, because some solutions read their disk in a separate task.
        time::sleep(Duration::from_millis(1));
        let (term, _) = node.run(|| raft.get_state()).ok()?;
        poll(PATIENCE, Duration::from_millis(100), || first.lock().is_some());
        node.kill();

        let (method, request) = first.lock().take()?;
        Some(Restart { at, server: server.0, term: term.0, method, request })
    })
}
