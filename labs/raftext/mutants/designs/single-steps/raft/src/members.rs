//! Majorities, and changes of one server at a time.

use std::{collections::BTreeSet, sync::Arc};

use raftapi::{NotLeader, ServerId};
use raftext::{Change, Configuration, Refused};

use crate::{
    peer::Peer,
    rpc::Op,
    state::{ELECTION_TIMEOUT, Inner, NodeState, Tracker},
};

impl Inner {
    /// Returns the last configuration up to `index`, and its own index. The dummy item has one.
    pub(crate) fn members_at(&self, index: u64) -> (u64, &Configuration) {
        let found =
            self.items[..=self.offset(index)].iter().rev().find_map(|item| match &item.op {
                Op::Members(members) => Some((item.id.index.0, members)),
                Op::Command(_) | Op::Noop => None,
            });
        found.expect("the dummy item has a configuration")
    }

    /// Must be called whenever the log has changed.
    pub(crate) fn refresh_members(&mut self) {
        let (index, members) = self.members_at(self.last().index.0);
        (self.members_index, self.members) = (index, members.clone());
    }

    pub(crate) fn is_voter(&self, server: usize) -> bool {
        self.members.is_voter(ServerId(server))
    }

    pub(crate) fn other_voters(&self) -> Vec<usize> {
        self.members.voters.iter().map(|voter| voter.0).filter(|&voter| voter != self.me).collect()
    }

    /// A server whose removal is not committed may be the only one that can win.
    pub(crate) fn may_campaign(&self) -> bool {
        self.is_voter(self.me)
            || self.members_index > self.committed
                && self.members_at(self.members_index - 1).1.is_voter(ServerId(self.me))
    }

    fn is_majority(&self, counts: impl Fn(usize) -> bool) -> bool {
        let voters = &self.members.voters;
        2 * voters.iter().filter(|voter| counts(voter.0)).count() > voters.len()
    }

    /// Returns `true` if this leader and the peers whose trackers `agree` are a majority.
    pub(crate) fn majority(&self, agrees: impl Fn(&Tracker) -> bool) -> bool {
        self.is_majority(|voter| voter == self.me || agrees(&self.trackers[voter]))
    }

    /// Counts a vote or a pre-vote.
    pub(crate) fn has_won_with(&mut self, voter: usize) -> bool {
        self.granted.insert(voter);
        self.is_majority(|voter| self.granted.contains(&voter))
    }

    pub(crate) fn has_committed_own_item(&self) -> bool {
        self.id_at(self.committed).is_some_and(|id| id.term == self.term)
    }

    fn members_after(&self, change: Change) -> Result<Configuration, Refused> {
        let mut members = self.members.clone();
        match change {
            Change::AddLearner { server, .. } if server.0 >= self.trackers.len() => {
                return Err(Refused::Invalid("there is no such peer"));
            }
            Change::AddLearner { server, address } => {
                if !members.is_member(server) {
                    members.learners.insert(server);
                    members.addresses.insert(server, address);
                }
            }
            Change::RemoveLearner(server) if members.is_voter(server) => {
                return Err(Refused::Invalid("the server is a voter"));
            }
            Change::RemoveLearner(server) => drop(members.learners.remove(&server)),
            Change::SetVoters(voters) => {
                self.check_step(&voters)?;
                members.learners.retain(|learner| !voters.contains(learner));
                members.voters = voters;
            }
        }
        Ok(members)
    }

    fn check_step(&self, voters: &BTreeSet<ServerId>) -> Result<(), Refused> {
        if voters.is_empty() || !voters.is_subset(&self.members.members()) {
            return Err(Refused::Invalid("the voters must be some of the members"));
        }
        if voters.symmetric_difference(&self.members.voters).count() > 1 {
            return Err(Refused::OneAtATime);
        }
        let lags = |learner: &&ServerId| {
            self.trackers[learner.0].level_at.is_none_or(|at| at.elapsed() > ELECTION_TIMEOUT)
        };
        match voters.difference(&self.members.voters).find(lags) {
            Some(&learner) => Err(Refused::Lagging(learner)),
            None => Ok(()),
        }
    }
}

impl Peer {
    pub(crate) fn change_members(self: &Arc<Self>, change: Change) -> Result<(), Refused> {
        let mut inner = self.inner.lock();
        if inner.state != NodeState::Leader {
            return Err(NotLeader { leader: inner.leader.map(ServerId) }.into());
        }
        if inner.handover.is_some() || inner.members_index > inner.committed {
            return Err(Refused::Busy);
        }
        // Otherwise this change and one of an earlier leader could have disjoint majorities.
        if !inner.has_committed_own_item() {
            self.ensure_own_item(&mut inner);
            return Err(Refused::Busy);
        }
        let members = inner.members_after(change)?;
        if members != inner.members {
            self.propose(&mut inner, Op::Members(members));
        }
        Ok(())
    }

    /// Appends a no-op, unless the log has an item of this term.
    pub(crate) fn ensure_own_item(self: &Arc<Self>, inner: &mut Inner) {
        if inner.last().term != inner.term {
            self.propose(inner, Op::Noop);
        }
    }

    /// Once its removal is committed, a leader invites the voter with the longest log, and resigns.
    pub(crate) fn leave_if_removed(self: &Arc<Self>, inner: &mut Inner) {
        if inner.is_voter(self.me) || inner.members_index > inner.committed {
            return;
        }
        let heir =
            inner.other_voters().into_iter().max_by_key(|&peer| inner.trackers[peer].matched);
        self.invite(inner, heir.expect("there is always a voter"));
        inner.resign();
    }
}
