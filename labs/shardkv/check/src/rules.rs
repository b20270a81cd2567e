//! Checks that apply in every Lab 5 test, in addition to linearizability: a key must be served by
//! its shard's owner, and each group must really be replicated.

use kvapi::Versioned;
use labrpc::MessageKind;
use rand::RngExt;
use shardapi::{GroupId, SHARDS, Shard};

use crate::explain;
use crate::journal::Visit;
use crate::premises::{FOLLOWED, MOVED};
use crate::service::Sharded;

impl Sharded {
    /// Checks that an operation on `key` got a reply from a group that may have owned the key during the operation.
    /// Returns every such group that replied.
    ///
    /// `visit` gives the operation's client and time span. `read` is the result, if the operation was a get.
    pub(crate) fn expect_served_by_owner(
        &self,
        key: &str,
        visit: &Visit,
        read: Option<&Versioned>,
    ) -> Vec<GroupId> {
        let mut journal = self.journal.lock();
        let shard = Shard::of(key);
        let owners = journal.owners_since(shard, visit.from);
        let mut repliers = Vec::new();
        let mut longest = 0;
        for contact in journal.contacts_since(&visit.client, visit.from) {
            let owner = contact.group.filter(|group| owners.contains(group));
            if let (MessageKind::Reply, Some(owner)) = (contact.kind, owner) {
                repliers.push(owner);
                longest = longest.max(contact.bytes);
            }
        }
        let Some(&answerer) = repliers.last() else {
            let failure = explain::not_served_by_owner(&journal, key, visit, &owners);
            drop(journal);
            self.world.fail(failure);
        };
        let previous = journal.answerers.insert((visit.client.clone(), key.to_owned()), answerer);

        // Check that the owner's reply was long enough to contain the value. Do this only for the shard's `cold` key.
        // That key's value is random, so no encoding can halve its size. Check only a clerk's first read, since later
        // reads may just ask whether the value has changed.
        if let Some(Versioned { value, .. }) = read
            && *key == self.keys.of(shard).cold
            && previous.is_none()
        {
            if longest < value.len() / 2 {
                let failure =
                    explain::value_from_elsewhere(&journal, key, visit, value.len(), longest);
                drop(journal);
                self.world.fail(failure);
            }
            let written = journal.sightings.get(key).and_then(|sightings| sightings.first());
            let writer = written.and_then(|sighting| journal.answered_by(&sighting.visit));
            self.world.witness_if(writer.is_some_and(|group| group != answerer), MOVED);
        }

        self.world.witness_if(previous.is_some_and(|group| group != answerer), FOLLOWED);
        self.witness_answer(&journal, visit, answerer);
        repliers
    }

    /// Checks that one of `groups` committed an entry during a successful put. `visit` gives the put's client and time
    /// span.
    pub(crate) fn expect_committed(&self, key: &str, visit: &Visit, groups: &[GroupId]) {
        if groups.iter().any(|&group| self.group(group).has_committed_since(visit.from)) {
            return;
        }
        if let Some(&last) = groups.last() {
            let what = || format!("{}'s put of {key:?} was acknowledged", visit.client);
            self.group(last).expect_committed_since(visit.from, what);
        }
    }

    /// Checks that a group can still serve a shard when any one of its servers is missing. All groups run the same
    /// code, so testing one group is enough.
    pub(crate) fn expect_no_indispensable_server(&self) {
        let shard = Shard(self.world.rng("shard of the last check").random_range(0..SHARDS));
        let owner = self.journal.lock().current().owner(shard);
        let cluster = self.group(owner);
        let (service, clerk) = (self.clone(), self.new_clerk());
        self.group(owner).expect_no_indispensable_server(move |present, value| {
            let keys = service.keys.of(shard);
            clerk.client().reach(&cluster, present);
            service.put(&clerk, &keys.hot, value);
            service.get(&clerk, &keys.cold);
        });
    }
}
