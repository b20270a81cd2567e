//! Helpers with which scenes wait for a leader, or get a particular server elected.

use labrt::sim;
use labrt::time::Duration;
use raftapi::ServerId;

use super::clocks::hurry;
use super::stage::{Stage, TIMEOUT};

impl Stage {
    /// Waits up to `patience` for a server in `among` to be leader. A leader counts only if no server in `among` has a
    /// newer term. Returns as soon as the leader is elected, usually before its first heartbeats have arrived.
    pub(super) fn wait_for_leader(
        &self,
        among: &[ServerId],
        patience: Duration,
    ) -> Option<ServerId> {
        let deadline = sim::elapsed() + patience;
        loop {
            let state = |server: &ServerId| Some((self.cluster.look(*server)?, *server));
            if let Some(((_, true), leader)) = among.iter().filter_map(state).max() {
                return Some(leader);
            }
            let left = deadline.checked_sub(sim::elapsed())?;
            self.injector.wait_for_an_election(left)?;
        }
    }

    /// Tries to make a server the leader, and returns whether it succeeded. All servers must be connected.
    pub(super) fn make_leader(&self, server: ServerId) -> bool {
        let all = self.all();
        if self.wait_for_leader(&all, Duration::ZERO) == Some(server)
            || self.force_election(server, &all)
        {
            return true;
        }
        // Drop only the requests that are sent to this server. The others still hear from the leader, so this server is
        // the first to time out.
        let deaf = self.cluster.lose_requests_to(server);
        let mut leads = self.wait_for_leader(&[server], TIMEOUT).is_some();
        drop(deaf);
        if !leads {
            // In some solutions, a server refuses to vote while it hears from a leader. Drop all requests except those
            // that `server` sends, so that nobody hears from the current leader.
            let _mute = self.cluster.lose_requests_of(&self.cluster.all_but(&[server]));
            leads = self.wait_for_leader(&[server], 2 * TIMEOUT).is_some();
        }
        self.cluster.measures().count("chosen-leaders", u64::from(leads));
        leads
    }

    /// Returns a leader among these servers, or `None` if none is elected in time.
    ///
    /// If there is no leader yet and this run allows clock jumps, tries the servers in the given order until one wins.
    /// Each attempt advances that server's clock, so that the server starts an election.
    pub(super) fn elect(&self, among: &[ServerId]) -> Option<ServerId> {
        self.wait_for_leader(among, Duration::ZERO)
            .or_else(|| among.iter().copied().find(|server| self.force_election(*server, among)))
            .or_else(|| self.wait_for_leader(among, 2 * TIMEOUT))
    }

    /// Advances a server's clock so that it starts an election immediately. Returns `true` if it is then the leader,
    /// and no server in `among` has a newer term. If this run does not allow clock jumps, does nothing and returns
    /// `false`.
    pub(super) fn force_election(&self, server: ServerId, among: &[ServerId]) -> bool {
        // Try twice, because a server whose term is stale may only learn the newest term from its first attempt.
        self.setting.kind.is_hurried()
            && (0..2).any(|_| {
                hurry(&self.cluster, server);
                if self.cluster.leads(server) {
                    self.cluster.sleep(2 * self.round_trip());
                }
                self.wait_for_leader(&[server], 3 * self.round_trip());
                self.wait_for_leader(among, Duration::ZERO) == Some(server)
            })
    }
}
