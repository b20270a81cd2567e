use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use raftapi::ServerId;
use serde::{Deserialize, Serialize};

/// The servers that form a cluster (§4). All other peers are spare, or have been removed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Configuration {
    /// The servers whose majority elects a leader and commits an entry; C<sub>new</sub> during
    /// joint consensus.
    pub voters: BTreeSet<ServerId>,
    /// C<sub>old</sub> during joint consensus, when a majority of these servers is needed as well
    /// (§4.3). Otherwise empty.
    pub old_voters: BTreeSet<ServerId>,
    /// The servers that receive the log, but count towards no majority and start no election
    /// (§4.2.1). None of them is in the other two sets.
    pub learners: BTreeSet<ServerId>,
    /// Where a real network finds the members. Raft only carries these along, and may forget the
    /// address of a server that has left. The tests do not look at them.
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

/// Writes `{S0, S1}`, or with all sets `{S0, S1} to {S1, S2} with learners {S3}`.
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

/// A request for another [`Configuration`]. Asking for what is already so is not an error, and
/// need not append anything, so a caller may repeat a request whose outcome it does not know.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    /// Makes a peer a learner. A server that is a member already keeps its role. A server that was
    /// removed may be added again, but only with the disk that it had.
    AddLearner {
        /// The new member. Invalid if it is not among the peers.
        server: ServerId,
        /// For [`Configuration::addresses`].
        address: String,
    },
    /// Removes a learner from the cluster. Invalid for a voter.
    RemoveLearner(ServerId),
    /// Makes exactly these servers the voters. Learners among them are promoted, and voters that
    /// are not among them leave the cluster. Invalid if the set is empty, or one of its servers is
    /// not a member.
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
