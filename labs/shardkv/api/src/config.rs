use std::{cmp::Reverse, collections::BTreeMap};

use bincode::{Decode, Encode};
use serde::{Deserialize, Serialize};

use crate::{ConfigNum, GroupId, SHARDS, Shard};

/// A configuration: the current groups, and the assignment of shards to them.
///
/// Every shard has exactly one owner. [`Config::first`] creates the initial configuration, and
/// [`Config::join`] and [`Config::leave`] derive the next one, rebalancing so that the groups'
/// shard counts differ by at most 1. [`Config::moves_to`] lists the shards that change owner. See
/// the [crate documentation](crate) for an example.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, Encode, Decode)]
pub struct Config {
    /// One more than the number of the configuration that this one replaces.
    pub num: ConfigNum,
    /// The owner of each shard. Every owner is among the `groups`.
    pub owners: [GroupId; SHARDS],
    /// The names of each group's servers. A group does not necessarily own any shards.
    pub groups: BTreeMap<GroupId, Vec<String>>,
}

/// A shard that has different owners in two configurations.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Move {
    /// The shard that moves.
    pub shard: Shard,
    /// The shard's owner in the old configuration. This group might not be listed in the new one.
    pub from: GroupId,
    /// The shard's owner in the new configuration.
    pub to: GroupId,
}

/// The error returned by [`Config::decode`].
#[derive(Debug, thiserror::Error)]
#[error("the text is not an encoded configuration")]
pub struct DecodeError(#[from] serde_json::Error);

impl Config {
    /// Returns the first configuration, in which [`GroupId::FIRST`] consists of `servers` and owns
    /// all shards.
    pub fn first(servers: Vec<String>) -> Config {
        Config {
            num: ConfigNum::FIRST,
            owners: [GroupId::FIRST; SHARDS],
            groups: BTreeMap::from([(GroupId::FIRST, servers)]),
        }
    }

    /// Returns the group that owns a shard.
    #[track_caller]
    pub fn owner(&self, shard: Shard) -> GroupId {
        self.owners[shard.0]
    }

    /// Returns the shards that a group owns, in order.
    pub fn shards_of(&self, group: GroupId) -> impl Iterator<Item = Shard> {
        Shard::all().filter(move |&shard| self.owner(shard) == group)
    }

    /// Returns the names of a group's servers.
    ///
    /// # Panics
    ///
    /// Panics if the group is not in this configuration.
    #[track_caller]
    pub fn servers(&self, group: GroupId) -> &[String] {
        let Some(servers) = self.groups.get(&group) else {
            panic!("{group} is not in {}", self.num)
        };
        servers
    }

    /// Returns the moves needed to get from this configuration to `new`, ordered by shard.
    pub fn moves_to(&self, new: &Config) -> Vec<Move> {
        Shard::all()
            .map(|shard| Move { shard, from: self.owner(shard), to: new.owner(shard) })
            .filter(|step| step.from != step.to)
            .collect()
    }

    /// Returns the next configuration, in which a group has joined and the shards are balanced.
    ///
    /// # Panics
    ///
    /// Panics if the group is in this configuration already.
    #[must_use]
    #[track_caller]
    pub fn join(&self, group: GroupId, servers: Vec<String>) -> Config {
        assert!(!self.groups.contains_key(&group), "{group} is in {} already", self.num);
        let mut next = Config { num: self.num.next(), ..self.clone() };
        next.groups.insert(group, servers);
        next.balance();
        next
    }

    /// Returns the next configuration, in which a group has left and the shards are balanced.
    ///
    /// # Panics
    ///
    /// Panics if the group is not in this configuration, or is the only one.
    #[must_use]
    #[track_caller]
    pub fn leave(&self, group: GroupId) -> Config {
        let mut next = Config { num: self.num.next(), ..self.clone() };
        assert!(next.groups.remove(&group).is_some(), "{group} is not in {}", self.num);
        assert!(!next.groups.is_empty(), "{group} is the only group of {}", self.num);
        next.balance();
        next
    }

    /// Gives each shard without an owner to the least loaded group. Then the most loaded group gives
    /// its lowest shard to the least loaded, until they differ by at most 1. Ties go to the lowest id.
    fn balance(&mut self) {
        for shard in Shard::all() {
            if !self.groups.contains_key(&self.owner(shard)) {
                self.owners[shard.0] = self.first_by(|load| load);
            }
        }
        loop {
            let least = self.first_by(|load| load);
            let most = self.first_by(Reverse);
            if self.load(most) <= self.load(least) + 1 {
                return;
            }
            let lowest = self.shards_of(most).next().expect("it owns at least two shards");
            self.owners[lowest.0] = least;
        }
    }

    fn load(&self, group: GroupId) -> usize {
        self.shards_of(group).count()
    }

    /// Returns the first group in this order of their loads.
    fn first_by<K: Ord>(&self, order: impl Fn(usize) -> K) -> GroupId {
        let groups = self.groups.keys().copied();
        groups.min_by_key(|&group| order(self.load(group))).expect("there is a group")
    }

    /// Encodes this configuration as JSON. Equal configurations produce identical strings.
    #[expect(clippy::missing_panics_doc, reason = "numbers and strings can always be encoded")]
    pub fn encode(&self) -> String {
        serde_json::to_string(self).expect("a configuration consists of numbers and strings")
    }

    /// Decodes a string produced by [`encode`](Self::encode).
    ///
    /// # Errors
    ///
    /// Returns [`DecodeError`] if `text` is not an encoded configuration.
    pub fn decode(text: &str) -> Result<Config, DecodeError> {
        Ok(serde_json::from_str(text)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assert_balanced(config: &Config) {
        let loads: Vec<usize> = config.groups.keys().map(|&group| config.load(group)).collect();
        assert_eq!(loads.iter().sum::<usize>(), SHARDS, "{config:?}");
        assert!(loads.iter().max().unwrap() - loads.iter().min().unwrap() <= 1, "{config:?}");
    }

    #[test]
    fn only_the_shards_of_the_group_that_joins_or_leaves_move() {
        let mut config = Config::first(Vec::new());
        for group in (2..=30).map(GroupId) {
            let next = config.join(group, Vec::new());
            assert_balanced(&next);
            assert!(config.moves_to(&next).iter().all(|step| step.to == group));
            config = next;
        }
        for group in (1..30).map(GroupId) {
            let next = config.leave(group);
            assert_balanced(&next);
            assert!(config.moves_to(&next).iter().all(|step| step.from == group));
            config = next;
        }
        assert_eq!((config.num, config.owners), (ConfigNum(59), [GroupId(30); SHARDS]));
    }

    #[test]
    fn ties_go_to_the_lowest_group_and_the_lowest_shard() {
        let config = Config::first(Vec::new());
        let config = config.join(GroupId(2), Vec::new()).join(GroupId(3), Vec::new());
        assert_eq!(config.owners.map(|group| group.0), [3, 3, 2, 2, 2, 2, 3, 3, 1, 1, 1, 1]);
    }

    #[test]
    #[should_panic(expected = "G1 is the only group of config 1")]
    fn the_last_group_cannot_leave() {
        let _ = Config::first(Vec::new()).leave(GroupId::FIRST);
    }
}
