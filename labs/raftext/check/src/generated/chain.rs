//! Adds Lab 6 requests to Lab 3's [chained scenes](Chain), and checks that the requests complete even if no further
//! command arrives.

use labrt::channel::{self, Receiver, RecvTimeoutError};
use labrt::rand::Rng;
use labrt::sim;
use labrt::time::Duration;
use labstress::generated::{Background, Chain, Means, Requests, Traps, pick};
use labtester::expect::PROGRESS;
use labtester::task;
use raftapi::ServerId;
use rand::RngExt as _;

use super::Part;
use super::requests::{self, other_voters};
use crate::{ExtCluster, HEARTBEAT, add_learner, reads};

/// A read that a scene has begun.
struct Read {
    server: ServerId,
    began: Duration,
    /// A channel that is closed when the call returns or its server crashes.
    ended: Receiver<()>,
}

/// Makes Lab 6 requests on behalf of Lab 3's scenes, using only the kinds that the part under test supports.
pub(super) struct Visitor<'a> {
    pub(super) cluster: &'a ExtCluster,
    pub(super) part: Part,
    /// `true` if Lab 3's faults run in the background.
    pub(super) is_rough: bool,
    pub(super) traps: Option<Traps>,
    reads: Vec<Read>,
}

impl<'a> Visitor<'a> {
    pub(super) fn new(
        cluster: &'a ExtCluster,
        part: Part,
        background: Option<&Background>,
    ) -> Visitor<'a> {
        let traps = background.and_then(Background::traps);
        Visitor { cluster, part, is_rough: background.is_some(), traps, reads: Vec::new() }
    }

    pub(super) fn play(&mut self, rng: &mut Rng) {
        if self.part >= Part::Membership && rng.random_bool(0.6) {
            requests::try_to_add_learners(self.cluster);
        }
        Chain::play(self.cluster, self.means(), self, rng);
    }

    pub(super) fn means(&self) -> Means {
        Means { clock_jumps: self.cluster.clock_ratio().is_none(), restarts: true }
    }

    /// Checks that any membership changes and reads left unfinished by the scenes now complete, even though no new
    /// command is submitted. Call this only after all faults have ended.
    pub(super) fn expect_quiet_end(&self) {
        let cluster = self.cluster;
        if self.part >= Part::Membership {
            cluster.withhold_commands();
            let reached = cluster.configuration();
            let (voters, learners) = (reached.voters, reached.learners);
            cluster.expect_change_to(&Vec::from_iter(voters), &Vec::from_iter(learners));
            cluster.expect_members_to_catch_up();
        } else {
            cluster.expect_quiet_recovery();
        }
        for read in &self.reads {
            if read.ended.recv_timeout(PROGRESS) == Err(RecvTimeoutError::Timeout) {
                reads::never_returned(read.server, read.began).raise();
            }
        }
    }

    pub(super) fn read(&mut self, server: ServerId) {
        let (waits, ended) = channel::bounded::<()>(1);
        let cluster = self.cluster.clone();
        task::start("read", move || {
            cluster.read_index(server);
            drop(waits);
        });
        self.reads.push(Read { server, began: sim::elapsed(), ended });
    }

    /// Asks a leader to change a server's role: a non-member becomes a learner, a learner is promoted, and a voter is
    /// removed.
    fn change_role(&self, leader: ServerId, server: ServerId, rng: &mut Rng) {
        let (cluster, current) = (self.cluster, self.cluster.configuration());
        if !current.is_member(server) {
            cluster.change(leader, &add_learner(server));
            return;
        }
        let mut voters = cluster.other_voters(server);
        if !current.is_voter(server) {
            // Promote the learner. Sometimes it replaces one of the current voters.
            if rng.random_bool(0.3) {
                voters.remove(rng.random_range(0..voters.len()));
            }
            voters.push(server);
        }
        if !voters.is_empty() {
            cluster.change_voters(leader, &voters);
        }
    }
}

impl Requests for Visitor<'_> {
    fn give(&mut self, leader: ServerId, rng: &mut Rng) {
        if rng.random_bool(0.3) {
            requests::make_any(self.cluster, leader, self.part, rng);
        } else {
            self.cluster.propose(leader);
        }
    }

    fn visit(&mut self, server: ServerId, rng: &mut Rng) {
        if self.part >= Part::Reads && rng.random_bool(0.7) {
            self.read(server);
        }
        // `leaders()` includes deposed leaders that still believe they lead.
        for (_, leader) in self.cluster.leaders() {
            match rng.random_range(0..10) {
                0 if self.part >= Part::Transfer => _ = self.cluster.transfer(leader, server),
                1..4 if self.part == Part::Transfer => _ = self.cluster.transfer(leader, server),
                1..4 if self.part >= Part::Membership => self.change_role(leader, server, rng),
                1..6 if self.part >= Part::Reads => self.read(leader),
                6 => _ = self.cluster.propose(leader),
                _ => {}
            }
        }
    }

    fn promote(&mut self, server: ServerId) {
        let Some((_, leader)) = self.cluster.leaders().pop() else { return };
        if self.part >= Part::Transfer {
            self.cluster.try_transfer(leader, server, HEARTBEAT / 2);
        }
    }

    fn await_leader(&self, among: &[ServerId], patience: Duration) -> Option<ServerId> {
        self.cluster.wait_for_leader(among, patience)
    }
}

/// Makes a few membership changes in an idle cluster. Each must complete and reach all members, even though no new
/// command is submitted.
pub(super) fn change_quietly(cluster: &ExtCluster, rng: &mut Rng) {
    let leader = cluster.expect_calm();
    for _ in 0..4 {
        let (current, spare) = (cluster.configuration(), cluster.all_but(&cluster.voters()));
        let voters = match rng.random_range(0..10) {
            0..3 => vec![leader],
            3..6 => cluster.servers().filter(|server| *server == leader || rng.random()).collect(),
            _ => other_voters(&current, rng),
        };
        let learners = spare.into_iter().filter(|server| !voters.contains(server));
        let learners: Vec<_> = learners.take(pick(rng, &[(3, 0), (1, 1)])).collect();
        cluster.expect_change_to(&voters, &learners);
        cluster.expect_members_to_catch_up();
        if !voters.contains(&leader) {
            break;
        }
        cluster.expect_read_succeeds(leader, "all servers are connected, after a change");
    }
    cluster.expect_changes_to_end();
}
