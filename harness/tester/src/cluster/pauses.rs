//! Servers that stand still for a while, as in a long garbage collection.

use labrt::node::Node;
use raftapi::ServerId;

use super::Cluster;
use crate::choices::Verb;
use crate::fault::Fault;
use crate::topic;

/// A pause of a server, which ends when this is dropped.
#[must_use = "dropping this resumes the server"]
pub struct Pause {
    cluster: Cluster,
    server: ServerId,
    /// `None` if the server was down, or the fault is left out.
    node: Option<Node>,
}

impl Cluster {
    /// Pauses all tasks of a server. Its timers still expire, so a follower campaigns as soon as it resumes. Meanwhile
    /// the tester does not call it. Its [hooks](crate::service::Hooks) must relax the deadlines.
    pub fn pause(&self, server: ServerId) -> Pause {
        let running = self.running(server);
        let running = running.filter(|_| self.choices().fault(Verb::Pause, || server.to_string()));
        let node = running.map(|running| running.node.clone());
        if let Some(node) = node.as_ref().filter(|_| !Fault::Pause.is_dead()) {
            tracing::info!(target: topic::FAULT, "{server} is paused");
            self.recorder().paused(server);
            self.shared.paused.set(server, true);
            node.pause();
        }
        Pause { cluster: self.clone(), server, node }
    }
}

impl Drop for Pause {
    fn drop(&mut self) {
        // If the run has ended, there is nothing to resume.
        let Some(node) = self.node.take().filter(|_| !std::thread::panicking()) else { return };
        tracing::info!(target: topic::FAULT, "{} resumes", self.server);
        self.cluster.recorder().resumed(self.server);
        self.cluster.shared.paused.set(self.server, false);
        node.resume();
    }
}
