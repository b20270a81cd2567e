//! Forces two writes to race. Starting them together is not enough, since clerks and servers may sleep.

use labrpc::DelayRange;
use labrt::time::Duration;
use raftapi::ServerId;

use crate::kv::KvCluster;

/// How long a write may take to reach the log.
const TURN: Duration = Duration::from_secs(3);

impl KvCluster {
    /// Makes two writes race, by keeping the first from committing until the second is also in the leader's log.
    ///
    /// Calls `begin` twice, and returns both results. `begin` is passed a list of all servers, with the leader first,
    /// and must start a write in the background. Call this method only after the scenario's faults have ended.
    pub fn overlap<T>(&self, mut begin: impl FnMut(&[ServerId]) -> T) -> [T; 2] {
        let leader = self.leader_now().map_or(ServerId(0), |(_, leader)| leader);
        let followers = self.all_but(&[leader]);
        let servers = [&[leader], &followers[..]].concat();
        let held = DelayRange { min: 2 * TURN, max: 2 * TURN };

        self.disturb();
        let late: Vec<_> =
            followers.iter().map(|follower| self.delay_replies(*follower, leader, held)).collect();
        let writes = [(); 2].map(|()| {
            let size = || self.persister(leader).raft_state_size();
            let before = size();
            let write = begin(&servers);
            self.world().await_moment("racing writes reach the log", TURN, &|| size() != before);
            write
        });
        drop(late);
        self.deliver_early(Duration::ZERO);
        self.world().settle();
        writes
    }
}
