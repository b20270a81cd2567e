//! Records what the tester has done and observed in a run, for use in checks, reports and the
//! timeline. This is plain data: accessing it is not a simulation step.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use kvapi::Version;
use labrpc::MessageKind;
use labrt::sim;
use labworld::ServerId;
use labworld::topic;
use shardapi::{Config, ConfigNum, GroupId, Move, Shard};

use crate::wire::OldRequest;

#[derive(Default)]
pub(crate) struct Journal {
    /// Every configuration that was passed to a controller, in chronological order.
    pub(crate) proposals: Vec<Proposal>,
    /// The configurations that `query` has returned, sorted by number.
    pub(crate) published: Vec<Published>,
    /// The restarts and leader faults that the tester has injected into groups, in order. A fault is listed even if
    /// shrinking has removed it.
    pub(crate) events: Vec<Event>,
    /// The events that have affected controllers, such as pauses and kills, in order.
    pub(crate) notes: Vec<Note>,
    /// The gets and puts that controllers sent to the configuration store, in order. Empty unless the run is recorded.
    pub(crate) store_calls: Vec<Note>,
    /// The requests that the tester has replayed, in order.
    pub(crate) resent: Vec<OldRequest>,
    /// The calls to `change_config_to` and `recover`, in the order in which they began.
    pub(crate) turns: Vec<Turn>,
    /// The messages to and from each clerk and controller, in order, keyed by node name.
    pub(crate) contacts: BTreeMap<String, Vec<Contact>>,
    /// For each key, the gets and puts that revealed the key's version, in order. An operation is left out if an
    /// earlier one had already revealed a higher version.
    pub(crate) sightings: BTreeMap<String, Vec<Sighting>>,
    /// The operation that each clerk began most recently, keyed by node name. The entry remains after the operation
    /// returns.
    pub(crate) awaited: BTreeMap<String, Awaited>,
    /// For each client and key, the group that answered the client's latest operation on that key.
    pub(crate) answerers: BTreeMap<(String, String), GroupId>,
    /// The groups that were restarted at a time when each of their servers had a saved snapshot.
    pub(crate) restored: BTreeSet<GroupId>,
}

pub(crate) struct Proposal {
    pub(crate) config: Config,
    pub(crate) by: String,
    pub(crate) at: Duration,
}

pub(crate) struct Published {
    pub(crate) config: Config,
    /// When `query` first returned this configuration.
    pub(crate) seen: Duration,
}

pub(crate) struct Event {
    pub(crate) at: Duration,
    pub(crate) kind: EventKind,
    pub(crate) group: GroupId,
}

pub(crate) struct Note {
    pub(crate) at: Duration,
    pub(crate) controller: String,
    pub(crate) text: String,
    /// `true` if the text names one of the controller's RPCs.
    pub(crate) names_call: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum EventKind {
    /// All servers of a group restarted from their disks.
    Restarted,
    /// A group's leader crashed, or was cut off from its followers.
    LeaderLost,
}

/// One call to a controller's `change_config_to` or `recover` method.
pub(crate) struct Turn {
    pub(crate) controller: String,
    pub(crate) what: String,
    /// For `change_config_to`, the number of the proposed configuration. For `recover`, the highest configuration
    /// number that had been proposed before the call.
    pub(crate) num: ConfigNum,
    pub(crate) from: Duration,
    /// The time at which the call ended, or `None` while it is running. A call ends when it returns, or when its
    /// controller is killed.
    pub(crate) to: Option<Duration>,
    pub(crate) was_killed: bool,
}

/// A request from a client, or a reply to one, recorded at the time it is sent.
pub(crate) struct Contact {
    pub(crate) at: Duration,
    pub(crate) kind: MessageKind,
    /// The group that the client is talking to, or `None` for the configuration store.
    pub(crate) group: Option<GroupId>,
    pub(crate) server: Option<ServerId>,
    pub(crate) bytes: usize,
}

/// Identifies an operation by its client and time span. `Journal::answered_by` uses this to find the group that
/// answered the operation.
#[derive(Clone)]
pub(crate) struct Visit {
    pub(crate) client: String,
    pub(crate) from: Duration,
    pub(crate) to: Duration,
}

/// A get or a successful put, together with the key version that it observed or created.
#[derive(Clone)]
pub(crate) struct Sighting {
    pub(crate) version: Version,
    pub(crate) is_put: bool,
    pub(crate) visit: Visit,
}

pub(crate) struct Awaited {
    pub(crate) key: String,
    pub(crate) is_put: bool,
    pub(crate) since: Duration,
}

/// A shard move, with the times at which its configuration was proposed and published.
pub(crate) struct Journey {
    pub(crate) step: Move,
    pub(crate) num: ConfigNum,
    pub(crate) proposed: Duration,
    /// When `query` first returned configuration `num`, or `None` if that has not happened yet.
    pub(crate) published: Option<Duration>,
}

impl Journal {
    /// Records and logs an event that affects a controller, such as `is killed`.
    pub(crate) fn note(&mut self, controller: &str, what: &str) {
        self.add_note(controller, what, false);
    }

    /// Like [`note`](Self::note), for a fault that hits one of the controller's RPCs.
    pub(crate) fn note_call(&mut self, controller: &str, what: &str) {
        self.add_note(controller, what, true);
    }

    fn add_note(&mut self, controller: &str, what: &str, names_call: bool) {
        let text = format!("controller {controller} {what}");
        tracing::info!(target: topic::TEST, "{text}");
        self.notes.push(Note {
            at: sim::elapsed(),
            controller: controller.to_owned(),
            text,
            names_call,
        });
    }

    /// Returns the last `change_config_to` or `recover` call that a controller had begun by time `at`.
    pub(crate) fn turn_of(&self, controller: &str, at: Duration) -> Option<&Turn> {
        self.turns.iter().rfind(|turn| turn.controller == controller && turn.from <= at)
    }

    /// Returns the shard moves of every proposal for configuration `num`.
    pub(crate) fn proposed_moves(&self, num: ConfigNum) -> Vec<Move> {
        let Some(old) = self.published.iter().rfind(|old| old.config.num < num) else {
            return Vec::new();
        };
        self.proposals_for(num).flat_map(|new| old.config.moves_to(&new.config)).collect()
    }

    /// Returns the latest configuration that `query` has returned.
    pub(crate) fn current(&self) -> &Config {
        &self.published.last().expect("the service has been started").config
    }

    /// Returns the configuration with this number, if `query` has returned it.
    pub(crate) fn published(&self, num: ConfigNum) -> Option<&Published> {
        self.published.iter().rfind(|published| published.config.num == num)
    }

    pub(crate) fn proposals_for(&self, num: ConfigNum) -> impl Iterator<Item = &Proposal> {
        self.proposals.iter().filter(move |proposal| proposal.config.num == num)
    }

    /// Returns the groups that may have served `shard` since the given time.
    ///
    /// These are the shard's owners in the latest configuration known at that time and in every later proposal. A
    /// proposal is ignored if a different configuration was published with the same number.
    pub(crate) fn owners_since(&self, shard: Shard, since: Duration) -> BTreeSet<GroupId> {
        let known = self.published.iter().rfind(|published| published.seen <= since);
        let oldest = known.map_or(ConfigNum::FIRST, |known| known.config.num);
        let has_lost = |config: &Config| {
            self.published(config.num).is_some_and(|published| published.config != *config)
        };
        let configs = self.proposals.iter().map(|proposal| &proposal.config);
        let possible = configs.filter(|config| config.num >= oldest && !has_lost(config));
        possible.map(|config| config.owner(shard)).collect()
    }

    /// Returns `true` if a change that is not published yet would move this shard.
    pub(crate) fn is_moving(&self, shard: Shard) -> bool {
        let current = self.current();
        let mut pending = self.proposals_for(current.num.next());
        pending.any(|proposal| proposal.config.owner(shard) != current.owner(shard))
    }

    /// Returns a shard's published moves in order, followed by its proposed move, if any.
    pub(crate) fn journeys(&self, shard: Shard) -> Vec<Journey> {
        let mut journeys = Vec::new();
        for Published { config: old, .. } in &self.published {
            let num = old.num.next();
            let published = self.published(num);
            let proposal = self.proposals_for(num).find(|proposal| {
                let has_lost = published.is_some_and(|winner| winner.config != proposal.config);
                !has_lost && proposal.config.owner(shard) != old.owner(shard)
            });
            if let Some(Proposal { config, at, .. }) = proposal {
                journeys.push(Journey {
                    step: Move { shard, from: old.owner(shard), to: config.owner(shard) },
                    num,
                    proposed: *at,
                    published: published.map(|published| published.seen),
                });
            }
        }
        journeys
    }

    pub(crate) fn add_contact(&mut self, client: &str, contact: Contact) {
        // Avoid the `entry` API, which would copy the name for every message.
        match self.contacts.get_mut(client) {
            Some(contacts) => contacts.push(contact),
            None => drop(self.contacts.insert(client.to_owned(), vec![contact])),
        }
    }

    /// Returns a client's messages since the given time.
    pub(crate) fn contacts_since(&self, client: &str, since: Duration) -> &[Contact] {
        let all = self.contacts.get(client).map_or(&[][..], Vec::as_slice);
        &all[all.partition_point(|contact| contact.at < since)..]
    }

    /// Returns `true` if `client` has exchanged a message with a group, rather than only the store, since that time.
    pub(crate) fn has_called_a_group(&self, client: &str, since: Duration) -> bool {
        self.contacts_since(client, since).iter().any(|contact| contact.group.is_some())
    }

    /// Returns the last group that replied during an operation.
    pub(crate) fn answered_by(&self, visit: &Visit) -> Option<GroupId> {
        let contacts = self.contacts_since(&visit.client, visit.from).iter().rev();
        let mut replies =
            contacts.filter(|contact| contact.kind == MessageKind::Reply && contact.at <= visit.to);
        replies.find_map(|reply| reply.group)
    }

    /// Among the operations that observed a key's highest known version, returns the latest one.
    pub(crate) fn latest_sighting(&self, key: &str) -> Option<&Sighting> {
        self.sightings.get(key)?.last()
    }

    /// Returns the highest version of a key that any client has seen.
    pub(crate) fn version_of(&self, key: &str) -> Version {
        self.latest_sighting(key).map_or(Version::ABSENT, |sighting| sighting.version)
    }

    pub(crate) fn add_sighting(&mut self, key: &str, sighting: Sighting) {
        if sighting.version >= self.version_of(key) {
            self.sightings.entry(key.to_owned()).or_default().push(sighting);
        }
    }
}
