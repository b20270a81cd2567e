//! Makes configuration changes, checks every configuration that `query` returns, and replays old
//! controller requests.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use labrpc::harness::resend;
use labrt::sim;
use labworld::choices::Verb;
use labworld::topic;
use rand::seq::IndexedRandom;
use shardapi::{Config, ConfigNum, GroupId, Shard};

use crate::journal::{Proposal, Published};
use crate::premises::REPEATED;
use crate::service::{Sharded, wait_until};
use crate::wire::OldRequest;
use crate::{Operator, explain};

impl Sharded {
    /// Stores the first configuration, and checks that another controller's `query` returns it.
    pub fn init_config(&self, first: &Config) {
        let operator = self.new_controller();
        let by = operator.client.name().to_owned();
        let proposal = Proposal { config: first.clone(), by, at: sim::elapsed() };
        self.journal.lock().proposals.push(proposal);
        let config = first.clone();
        self.ask(&operator, "init_config", move |controller| controller.init_config(&config));
        self.put_in_charge(&operator);
        self.query();
    }

    /// Calls a controller's `query`, and checks that the result is linearizable.
    ///
    /// Configuration numbers only increase, so three checks suffice: the configuration was proposed, no different
    /// configuration has been returned with the same number, and it is at least as new as every configuration returned
    /// before this call began.
    pub fn query_of(&self, operator: &Operator) -> Config {
        let known = self.journal.lock().published.last().map(|latest| latest.config.num);
        let began = sim::elapsed();
        let config = self.ask(operator, "query", |controller| controller.query());

        let mut journal = self.journal.lock();
        let name = operator.client.name();
        let earlier = journal.published(config.num).map(|earlier| earlier.config.clone());
        let failure = if !journal.proposals.iter().any(|proposal| proposal.config == config) {
            explain::invented_config(name, &config)
        } else if let Some(known) = known.filter(|&known| config.num < known) {
            explain::old_config(name, config.num, known)
        } else if let Some(earlier) = earlier.as_ref().filter(|&earlier| *earlier != config) {
            explain::two_configs(&journal, earlier, &config)
        } else {
            if earlier.is_none() {
                // Concurrent queries may return in any order, so this configuration is not always the newest. Insert it
                // in sorted position.
                let position = journal
                    .published
                    .partition_point(|published| published.config.num < config.num);
                let published = Published { config: config.clone(), seen: sim::elapsed() };
                journal.published.insert(position, published);
            }
            self.witness_query(&journal, journal.contacts_since(name, began), &config);
            return config;
        };
        drop(journal);
        failure.raise()
    }

    /// Checks that configuration `num` has been published, and returns the current configuration.
    ///
    /// `when` is used in the failure report. It describes the event by which the configuration should have been
    /// published, such as "its controller has returned". A shrunk run's report omits it, since it may mention a fault.
    pub fn expect_published(&self, num: ConfigNum, when: &str) -> Config {
        let config = self.query();
        if config.num < num {
            let when = if self.world.is_shrunk() {
                "the last call that should publish it has returned"
            } else {
                when
            };
            let failure = explain::not_published(&self.journal.lock(), num, when);
            failure.raise();
        }
        config
    }

    /// Performs a configuration change without interruptions or competing proposals.
    pub fn change_to(&self, new: &Config) {
        self.begin_change(&self.controller(), new, None).expect_return();
        self.expect_published(new.num, "change_config_to has returned, and had no rival");
    }

    /// Returns the successor of the latest known configuration, with `group` added.
    pub fn with_joined(&self, group: GroupId) -> Config {
        self.journal.lock().current().join(group, Sharded::servers_of(group))
    }

    /// Returns the successor of the latest known configuration, with `group` removed.
    pub fn with_left(&self, group: GroupId) -> Config {
        self.journal.lock().current().leave(group)
    }

    /// Returns the successor of the latest known configuration, with `shards` assigned to the given group. That group
    /// must already exist.
    pub fn with_moved(&self, shards: &[Shard], to: GroupId) -> Config {
        let mut config = self.journal.lock().current().clone();
        config.num = config.num.next();
        for shard in shards {
            config.owners[shard.0] = to;
        }
        config
    }

    /// Starts a group if it is not up, and adds it to the configuration.
    pub fn join(&self, group: GroupId) {
        self.start_group(group);
        self.change_to(&self.with_joined(group));
    }

    /// Removes a group from the configuration, and shuts it down.
    pub fn leave(&self, group: GroupId) {
        self.change_to(&self.with_left(group));
        self.stop(group);
    }

    /// Returns the RPC methods that controllers have called on groups, in order of first use.
    pub fn methods_of_controllers(&self) -> Vec<&'static str> {
        let mut methods = Vec::new();
        for request in self.wire.old_requests() {
            if !methods.contains(&request.method) {
                methods.push(request.method);
            }
        }
        methods
    }

    /// Replays up to `most` of the `method` requests that controllers have sent so far, in random
    /// order. This simulates a slow network or a slow controller.
    pub fn resend_old_requests(&self, method: &str, most: usize) {
        let mut requests = self.wire.old_requests();
        requests.retain(|request| request.method == method);
        let mut rng = self.world.rng(&format!("old requests at {:?}", sim::elapsed()));
        self.resend(requests.sample(&mut rng, most));
    }

    /// Replays every request that controllers sent to groups while changing to configuration `num`.
    pub fn resend_change(&self, num: ConfigNum) {
        self.resend(self.wire.old_requests().iter().filter(|request| request.num == num));
    }

    fn resend<'a>(&self, requests: impl Iterator<Item = &'a OldRequest>) {
        let mut batches = BTreeMap::<_, Vec<&OldRequest>>::new();
        for request in requests.filter(|request| self.is_up(request.group)) {
            let OldRequest { num, group, method, .. } = *request;
            let about = || format!("{method} to {group}, of the change to {num}");
            if self.world.choices().fault(Verb::Resend, about) {
                batches.entry((group, method)).or_default().push(request);
            }
        }
        let echo = &self.echo;
        for ((group, method), batch) in batches {
            let leader = echo.end(self.group(group).name_of(self.leader_of(group)));

            for request in batch {
                self.world.count("an old request is delivered");
                tracing::info!(target: topic::TEST, "{group} gets a {method} of {} again", request.by);
                self.journal.lock().resent.push(request.clone());
                let leader = leader.clone();
                let bytes = Arc::clone(&request.bytes);
                // The reply is not checked, and need not arrive. Later operations show whether the
                // request did harm.
                let call = echo.begin(move || resend(&leader, method, &bytes));
                let has_ended = wait_until(Duration::from_secs(1), || call.has_ended());
                self.world.witness_if(has_ended && call.wait().is_ok(), REPEATED);
            }
        }
    }
}
