use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use bincode::{Decode, Encode};
use raftapi::ServerId;
use serde::{Deserialize, Serialize};

/// The members of a cluster (§4). Any other peer is either a spare, which has not been added yet,
/// or has been removed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, Encode, Decode)]
pub struct Configuration {
    /// The voting members. Electing a leader or committing an entry requires a majority of them.
    /// During joint consensus, this is C<sub>new</sub>.
    pub voters: BTreeSet<ServerId>,
    /// C<sub>old</sub> during joint consensus, when a majority of these servers is needed as well
    /// (§4.3). Otherwise empty.
    pub old_voters: BTreeSet<ServerId>,
    /// The non-voting members (§4.2.1). Learners receive the log, but do not count towards a
    /// majority or start elections. A learner is never in `voters` or `old_voters`.
    pub learners: BTreeSet<ServerId>,
    /// The members' addresses on a real network. Raft only passes them along, and may drop the
    /// address of a server that has left. The tests ignore them.
    pub addresses: BTreeMap<ServerId, String>,
}

impl Configuration {
    /// Returns the configuration with these voters and no other members.
    pub fn of_voters(voters: impl IntoIterator<Item = ServerId>) -> Configuration {
        Configuration { voters: voters.into_iter().collect(), ..Configuration::default() }
    }

    /// Returns `true` if this is C<sub>old,new</sub> of joint consensus.
    pub fn is_joint(&self) -> bool {
        !self.old_voters.is_empty()
    }

    /// Returns `true` if `server` is among the voters or the old voters.
    pub fn is_voter(&self, server: ServerId) -> bool {
        self.voters.contains(&server) || self.old_voters.contains(&server)
    }

    /// Returns `true` if `server` is a voter, an old voter or a learner.
    pub fn is_member(&self, server: ServerId) -> bool {
        self.is_voter(server) || self.learners.contains(&server)
    }

    /// Returns the voters, the old voters and the learners.
    pub fn members(&self) -> BTreeSet<ServerId> {
        self.voters.iter().chain(&self.old_voters).chain(&self.learners).copied().collect()
    }
}

/// Formats as `{S0, S1}`, or as `{S0, S1} to {S1, S2} with learners {S3}` for a joint configuration
/// with learners.
impl fmt::Display for Configuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_joint() {
            write!(f, "{} to ", braced(&self.old_voters))?;
        }
        f.write_str(&braced(&self.voters))?;
        if !self.learners.is_empty() {
            write!(f, " with learners {}", braced(&self.learners))?;
        }
        Ok(())
    }
}

fn braced(servers: &BTreeSet<ServerId>) -> String {
    let names: Vec<String> = servers.iter().map(ServerId::to_string).collect();
    format!("{{{}}}", names.join(", "))
}

/// A request to change the [`Configuration`].
///
/// Requesting a change that is already in effect is not an error, and need not append an entry. A
/// caller can therefore safely retry a request whose outcome is unknown.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    /// Adds a peer as a learner. A server that is already a member keeps its role. A removed server
    /// may be added again, but only with its persistent state intact.
    AddLearner {
        /// The new member. Invalid if it is not among the peers.
        server: ServerId,
        /// The address to store in [`Configuration::addresses`].
        address: String,
    },
    /// Removes a learner from the cluster. Invalid for a voter.
    RemoveLearner(ServerId),
    /// Replaces the set of voters. Learners in the set are promoted, and current voters outside it
    /// leave the cluster. Invalid if the set is empty or contains a server that is not a member.
    SetVoters(BTreeSet<ServerId>),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_old_voter_votes_and_a_learner_is_only_a_member() {
        let mut configuration = Configuration::of_voters([1, 2].map(ServerId));
        assert_eq!(configuration.to_string(), "{S1, S2}");

        configuration.old_voters.extend([0, 1].map(ServerId));
        configuration.learners.insert(ServerId(3));
        assert_eq!(configuration.to_string(), "{S0, S1} to {S1, S2} with learners {S3}");
        let servers = [0, 1, 2, 3, 4].map(ServerId);
        assert_eq!(servers.map(|id| configuration.is_voter(id)), [true, true, true, false, false]);
        assert_eq!(servers.map(|id| configuration.is_member(id)), [true, true, true, true, false]);
        assert!(configuration.members().iter().eq(&servers[..4]));
    }
}
