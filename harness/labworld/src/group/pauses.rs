//! Pausing a whole server, as a long garbage collection would.

use labdisk::ServerId;
use labrt::node::Node;

use super::Group;
use crate::choices::Verb;
use crate::fault;
use crate::topic;

/// A guard that keeps a server paused. Dropping it resumes the server.
#[must_use = "dropping this resumes the server"]
pub struct Pause {
    group: Group,
    server: ServerId,
    /// The node to resume. `None` if the server was down, or if shrinking omitted the pause.
    node: Option<Node>,
}

/// # Pauses
impl Group {
    /// Pauses all of a server's tasks until the returned guard is dropped.
    ///
    /// Timers that expire during the pause fire as soon as the server resumes. The scenario must
    /// not call into a paused server.
    pub fn pause(&self, server: ServerId) -> Pause {
        self.world().await_stalled_lock_holders(self.name_of(server));
        let about = || self.name_of(server).to_owned();
        let node =
            self.node_if_up(server).filter(|_| self.world().choices().fault(Verb::Pause, about));
        if let Some(node) = node.as_ref().filter(|_| !fault::is_dead("Pause")) {
            tracing::info!(target: topic::FAULT, "{} is paused", self.name_of(server));
            self.shared.monitor.paused(server);
            self.shared.paused.set(server, true);
            node.pause();
        }
        Pause { group: self.clone(), server, node }
    }
}

impl Drop for Pause {
    fn drop(&mut self) {
        // Do not resume the server if the guard is being dropped during unwinding, since the run is over.
        let Some(node) = self.node.take().filter(|_| !std::thread::panicking()) else { return };
        tracing::info!(target: topic::FAULT, "{} resumes", self.group.name_of(self.server));
        self.group.shared.monitor.resumed(self.server);
        self.group.shared.paused.set(self.server, false);
        node.resume();
    }
}
