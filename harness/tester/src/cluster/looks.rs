//! Asks servers for their state, and checks it against the history.

use labrt::sim;
use raftapi::{ServerId, Term};

use super::Cluster;
use super::lives::Incarnation;
use crate::inspect::Observation;
use crate::topic;

impl Cluster {
    /// Asks a server for its term and whether it leads, and checks the answer against the history. Returns
    /// `None` if the server is down.
    pub fn look(&self, server: ServerId) -> Option<(Term, bool)> {
        let Incarnation { node, raft, .. } = &*self.running(server)?;
        // One at a time: otherwise an older answer could be recorded after a newer one.
        let _looking = self.shared.looking[server.0].lock();
        let state = node.run(|| raft.get_state()).ok()?;
        if self.checker().saw(server, node.incarnation(), state) {
            tracing::info!(target: topic::TEST, "{server} leads {}", state.0);
            // This adds no step to the run. It is possible only while the server's lock is free.
            if let Some(observed) = self.observe(server) {
                self.checker().observed_view(server, observed);
            }
        }
        Some(state)
    }

    /// Checks a server's log against the history, if the server is up and shows its log. This takes
    /// time in proportion to the log.
    pub fn look_at_log(&self, server: ServerId) {
        // On the wall clock, the time at which a view is recorded does not show when it was taken.
        let _looking = (!sim::active()).then(|| self.shared.looking[server.0].lock());
        if let Some(Incarnation { node, raft, .. }) = self.running(server).as_deref()
            && let Ok(view) = node.run(|| crate::views::of(&**raft))
        {
            let observed = self.observe(server).or_else(|| {
                // On the wall clock a server cannot be observed without calling it.
                let state = (!sim::active()).then(|| node.run(|| raft.get_state()).ok())??;
                Some(Observation { incarnation: node.incarnation(), state, view })
            });
            self.checker().saw_view(server, observed);
        }
    }
}
