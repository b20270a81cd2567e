//! Simulates a slow service by keeping the service from reading its apply channel for a while. Raft must keep running
//! in the meantime, and must still deliver everything in order.

use std::sync::Arc;

use labrt::sync::{Condvar, Mutex};
use raftapi::ServerId;

/// The servers whose services are stalled. Each server has a flag that is set once a message arrives during its stall.
#[derive(Default)]
pub(crate) struct Stalls {
    servers: Mutex<Vec<(ServerId, bool)>>,
    changed: Condvar,
}

impl Stalls {
    /// Starts a stall. `happens` is `false` if shrinking omits this fault. The returned guard then has no effect, and
    /// the scenario can use it as usual.
    pub(crate) fn begin(stalls: &Arc<Stalls>, server: ServerId, happens: bool) -> Stall {
        if happens {
            stalls.servers.lock().push((server, false));
        }
        Stall { stalls: Arc::clone(stalls), server }
    }

    pub(crate) fn wait(&self, server: ServerId) {
        let mut servers = self.servers.lock();
        while let Some((_, waits)) = servers.iter_mut().find(|(stalled, _)| *stalled == server) {
            *waits = true;
            self.changed.wait(&mut servers);
        }
    }
}

/// A guard that keeps a service from reading its apply channel until the guard is dropped.
#[must_use = "it ends when it is dropped"]
pub struct Stall {
    stalls: Arc<Stalls>,
    server: ServerId,
}

impl Stall {
    /// Returns whether a message has arrived for the service since the stall began.
    pub fn kept_it_waiting(&self) -> bool {
        self.stalls.servers.lock().contains(&(self.server, true))
    }
}

impl Drop for Stall {
    fn drop(&mut self) {
        self.stalls.servers.lock().retain(|(stalled, _)| *stalled != self.server);
        self.stalls.changed.notify_all();
    }
}
