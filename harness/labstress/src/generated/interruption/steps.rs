//! The building blocks of an interruption scene: setting up links, electing leaders and committing entries.
//!
//! In such a scene, a server's term, role or configuration changes in the middle of a message exchange.

use labrt::rand::Rng;
use labrt::time::Duration;
use raftapi::{ServerId, Term};
use rand::{RngExt as _, SeedableRng as _};

use super::Interruption;
use crate::generated::clocks::{hurry, jump};
use crate::generated::links::{HEARTBEAT, HELD, MOMENT, deliver_early, links};
use crate::generated::stage::TIMEOUT;

/// The maximum number of rounds of message delivery in an election: the pre-vote requests, the vote requests, and the
/// replies to each.
const ELECTION_HOPS: u32 = 4;

/// How the network treats the messages within a group of servers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Traffic {
    Free,
    Held,
    /// Messages arrive normally, and a duplicate of each request is held back.
    Copied,
    /// Only this server's requests and their replies arrive.
    From(ServerId),
}

impl Interruption<'_> {
    /// Partitions a group from the other servers. Messages that are already held back stay held back.
    pub(super) fn link(&mut self, group: &[ServerId], traffic: Traffic) {
        let cluster = &self.cluster;
        let within = || links(cluster, |from, to| group.contains(&from) && group.contains(&to));
        self.cuts.clear(); // dropping the old cuts restores their links, so do that before making new ones
        self.cuts.extend(match traffic {
            _ if group.len() == 1 => None,
            Traffic::Free => None,
            Traffic::Held => Some(cluster.hold_back_messages_on(within(), HELD)),
            Traffic::Copied => Some(cluster.group().repeat_requests_on(within(), HELD)),
            Traffic::From(server) => Some(cluster.lose_requests_of(&cluster.all_but(&[server]))),
        });
        if group.len() < cluster.len() {
            let across = links(cluster, |from, to| group.contains(&from) != group.contains(&to));
            self.cuts.push(cluster.lose_messages_on(across));
        }
    }

    /// Delivers the held-back messages within a group, partly out of order. Returns whether there were any.
    pub(super) fn deliver(&mut self, group: &[ServerId]) -> bool {
        // Use a separate RNG, so that the scene's later random choices do not depend on the number of messages.
        let mut order = Rng::seed_from_u64(self.rng.random());
        let is_within = |from, to| group.contains(&from) && group.contains(&to);
        let first =
            deliver_early(&self.cluster, |_, from, to| is_within(from, to) && order.random());
        let rest = deliver_early(&self.cluster, |_, from, to| is_within(from, to));
        self.cluster.sleep(MOMENT);
        first + rest > 0
    }

    /// Makes a server send its next requests: heartbeats if it is the leader, otherwise vote requests.
    pub(super) fn expire_timer(&self, server: ServerId) {
        if self.means.clock_jumps {
            hurry(&self.cluster, server);
            self.cluster.sleep(MOMENT);
        } else {
            self.cluster.sleep(HEARTBEAT);
        }
    }

    /// Submits commands to a leader, and then gives the leader time to commit them on the reachable servers.
    pub(super) fn write(&mut self, leader: ServerId, commands: u32) {
        self.submit(leader, commands);
        self.cluster.sleep(MOMENT);
        self.send_heartbeats(leader, 2);
    }

    pub(super) fn submit(&mut self, leader: ServerId, commands: u32) {
        for _ in 0..commands {
            self.lab.command(leader, self.rng);
        }
    }

    /// Makes `leader` send `times` rounds of heartbeats, stopping early if it is no longer the leader.
    pub(super) fn send_heartbeats(&self, leader: ServerId, times: u32) {
        for _ in (0..times).take_while(|_| self.cluster.leads(leader)) {
            self.expire_timer(leader);
        }
    }

    /// Sleeps so that the leader can bring its reachable followers up to date. Making only the leader's clock jump
    /// ahead would not be enough, because the leader may be waiting for a call that was lost.
    pub(super) fn catch_up(&self) {
        self.cluster.sleep(HEARTBEAT);
    }

    /// Makes these servers time out without receiving any messages. With check-quorum a leader then steps down, and
    /// with pre-vote a follower becomes willing to vote.
    pub(super) fn fall_silent(&mut self, servers: &[ServerId]) {
        let cluster = &self.cluster;
        self.cuts.clear();
        self.cuts.push(cluster.lose_messages_on(links(cluster, |_, _| true)));
        if !self.means.clock_jumps {
            return cluster.sleep(TIMEOUT);
        }
        for &server in servers {
            if cluster.leads(server) {
                jump(cluster, server, TIMEOUT, || !cluster.leads(server));
            } else {
                hurry(cluster, server);
            }
        }
    }

    /// Returns the server in `group` that is leader of the newest term known to the group, if there is one.
    pub(super) fn leader_of(&self, group: &[ServerId]) -> Option<ServerId> {
        self.lab.await_leader(group, Duration::ZERO)
    }

    /// Elects the first server in the group that can win, and then lets messages flow within the group.
    pub(super) fn elect(&mut self, group: &[ServerId]) -> Option<ServerId> {
        let leader = group.iter().copied().find(|server| self.campaign(*server, group));
        self.link(group, Traffic::Free);
        self.deliver(group);
        leader
    }

    /// Makes `candidate` start an election within `group`, unless it is already the group's leader. Returns whether it
    /// ends up as the leader.
    ///
    /// If `means.clock_jumps` is set, the new leader's first heartbeats have not been delivered yet when this returns.
    pub(super) fn campaign(&mut self, candidate: ServerId, group: &[ServerId]) -> bool {
        let has_won = |this: &Self| this.leader_of(group) == Some(candidate);
        if has_won(self) {
            return true;
        }
        if !self.means.clock_jumps {
            self.link(group, Traffic::From(candidate));
            self.lab.await_leader(&[candidate], TIMEOUT);
            return has_won(self);
        }
        for _ in 0..2 {
            let newest = group.iter().filter_map(|server| self.term_of(*server)).max();
            if self.lab.protects_leaders() {
                self.fall_silent(group);
            }
            let is_informed = self.term_of(candidate) == newest;
            self.link(group, Traffic::Held);
            self.expire_timer(candidate);
            for _ in 0..ELECTION_HOPS {
                if has_won(self) || !self.deliver(group) {
                    break;
                }
            }
            // A candidate with a stale term may lose its first election, but learns the newest term from it. Only such
            // a candidate gets a second attempt.
            if is_informed || has_won(self) {
                break;
            }
        }
        has_won(self)
    }

    fn term_of(&self, server: ServerId) -> Option<Term> {
        self.cluster.look(server).map(|(term, _)| term)
    }
}
