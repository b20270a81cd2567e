//! Adapts Lab 3's [interrupted exchanges](Interruption) to the requests and majority rules of Lab
//! 6.

use labrt::rand::Rng;
use labstress::generated::{Interruption, Majorities, Requests as _, Traps};
use labtester::text::list;
use raftapi::{EntryId, LogIndex, ServerId};
use raftext::Change;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;

use super::Part;
use super::chain::Visitor;
use super::requests::try_to_add_learners;
use crate::configurations::can_decide;
use crate::faults::IN_TRANSIT;
use crate::{add_learner, configuration};

impl Visitor<'_> {
    pub(super) fn interrupt(&mut self, rng: &mut Rng) {
        let cluster = self.cluster;
        // This scene makes clocks jump forward, including the leader's, so a leader may step down at any time.
        cluster.relax_deadlines();
        if self.part >= Part::Membership {
            // Add removed servers back as learners, so that there is always one to promote.
            try_to_add_learners(cluster);
        }
        let subject = Interruption::play(cluster, self.means(), self, rng);
        // `subject` is the server whose exchange was interrupted. The tester can observe a server's configuration only
        // while that server is the leader, so try to make `subject` the leader.
        if let Some(subject) = subject.filter(|_| self.part >= Part::Membership) {
            if !cluster.leads(subject) {
                self.promote(subject);
            }
            cluster.propose(subject);
            cluster.sleep(2 * IN_TRANSIT);
            self.change_around(subject, &cluster.all_but(&[]), rng);
            cluster.sleep(2 * IN_TRANSIT);
        }
    }

    /// Requests a new voter set in which the servers in `majority` still form a majority. If no such set is found, adds
    /// or removes a learner instead.
    fn change_around(&self, leader: ServerId, majority: &[ServerId], rng: &mut Rng) {
        let (cluster, current) = (self.cluster, self.cluster.configuration());
        let members = current.members();
        let draw = |_| members.iter().copied().filter(|_| rng.random_bool(0.7)).collect();
        // Use three voters, so that two majorities can overlap in a single server. Other scenes
        // cover other sizes.
        let fits = |voters: &Vec<ServerId>| {
            let next = configuration(voters, &[]);
            voters.len() == 3 && next.voters != current.voters && can_decide(&next, majority)
        };
        if let Some(voters) = (0..20).map(draw).find(fits) {
            cluster.change_voters(leader, &voters);
        } else if let Some(&server) = cluster.all_but(&cluster.voters()).choose(rng) {
            let is_learner = current.is_member(server);
            let change =
                if is_learner { Change::RemoveLearner(server) } else { add_learner(server) };
            cluster.change(leader, &change);
        }
    }
}

impl Majorities for Visitor<'_> {
    fn can_decide(&self, servers: &[ServerId]) -> bool {
        can_decide(&self.cluster.configuration(), servers)
    }

    fn protects_leaders(&self) -> bool {
        true
    }

    fn command(&mut self, leader: ServerId, _: &mut Rng) {
        self.cluster.propose(leader);
    }

    fn request(&mut self, leader: ServerId, majority: &[ServerId], rng: &mut Rng) {
        match self.part {
            Part::Transfer if rng.random_bool(0.5) => {
                self.cluster.transfer(leader, *majority.choose(rng).unwrap_or(&leader));
            }
            Part::PreVote | Part::Transfer => self.command(leader, rng),
            Part::Reads => self.read(leader),
            Part::Membership | Part::Rivals => self.change_around(leader, majority, rng),
        }
    }

    fn expect_commit(&mut self, majority: &[ServerId]) {
        let cluster = self.cluster;
        // Find an entry that has taken effect on all of these servers. Subtract one from the index, because the last
        // delivered entry may not have taken effect yet.
        let known = cluster.checker().ask(|history| {
            let least = majority.iter().map(|server| history.applied.progress(*server)).min();
            let index = LogIndex(least.flatten().unwrap_or_default().0.saturating_sub(1));
            EntryId { index, term: history.applied.term_at(index).unwrap_or_default() }
        });
        let must_decide = cluster.history().configurations.always_decide(majority, known);
        if must_decide && !self.is_rough {
            cluster.split_off(majority);
            cluster.expect_progress_while(&format!(
                "{} reach each other, and are a majority of every configuration in their logs",
                list(majority)
            ));
            cluster.heal();
        }
    }

    fn traps(&self) -> Option<Traps> {
        self.traps.clone()
    }
}
