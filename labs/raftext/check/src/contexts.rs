//! Puts followers in the contexts in which a rule is easily forgotten: after a lost election, after a failed transfer,
//! and behind the leader's snapshot.

use labstress::generated::{hurry, pick};
use labtester::cluster::LinkConditions;
use labtester::topic;
use raftapi::ServerId;

use crate::faults::IN_TRANSIT;
use crate::{ExtCluster, HEARTBEAT, TIMEOUT};

/// What makes a follower campaign.
#[derive(Clone, Copy, PartialEq)]
enum Cause {
    Timeout,
    Transfer,
}

impl ExtCluster {
    /// On most seeds, makes each follower lose an election. All servers must be voters.
    pub(crate) fn draw_lost_elections(&self, has_transfers: bool) {
        let transfers = if has_transfers { 3 } else { 0 };
        let causes = [(1, None), (2, Some(Cause::Timeout)), (transfers, Some(Cause::Transfer))];
        let Some(cause) = pick(&mut self.rng("lost elections"), &causes) else { return };
        for server in self.servers() {
            let leader = self.expect_calm();
            if server != leader {
                self.lose_election(server, leader, cause);
            }
        }
        self.expect_calm();
    }

    /// Ends any partition, and lets `server` be the next to campaign. Keep the result until it has.
    pub(crate) fn favour(&self, server: ServerId) -> Option<LinkConditions> {
        if !self.answers_are_calls() {
            self.heal();
            return Some(self.lose_requests_of(&self.all_but(&[server])));
        }
        // The others must be able to answer. Once no server leads, a clock can jump without breaking a lease.
        self.link_only(&[]);
        self.sleep(3 * TIMEOUT);
        self.heal();
        if self.leaders().is_empty() {
            hurry(self, server);
        }
        None
    }

    fn lose_election(&self, loser: ServerId, leader: ServerId, cause: Cause) {
        tracing::info!(target: topic::TEST, "{loser} is to campaign, and will then be cut off");
        let term = self.term_of(loser);
        let mute = (cause == Cause::Timeout).then(|| self.favour(loser));
        if cause == Cause::Transfer {
            self.begin_transfer(leader, loser);
        }
        let campaigns = self.wait_for(3 * TIMEOUT, || (self.term_of(loser) > term).then_some(()));
        self.world().count_moment("a follower campaigns, to lose", campaigns.is_some());
        self.disconnect(loser);
        drop(mute);
        // It misses an entry, so that it cannot win when it returns.
        self.expect_progress_while(&format!("only {loser} is cut off"));
        self.connect(loser);
    }

    /// Makes a follower miss two commands. If the leader takes a snapshot after every entry, it will usually send that
    /// follower InstallSnapshot next.
    #[doc(hidden)]
    pub fn leave_behind(&self, leader: ServerId, follower: ServerId) {
        let _cut = self.cut_between(&[(leader, follower)]);
        self.propose(leader);
        if let Some(id) = self.propose(leader) {
            self.wait_until_applied(leader, id.index, HEARTBEAT);
        }
        self.sleep(IN_TRANSIT);
    }
}
